"""Execute one run: start a cluster and workloads, inject faults, read the final state.

This module records the history and does not check it.

Invariant: whatever happens, faults are healed, every request gets a response or an `unknown`
outcome, no process outlives the run, and a history is produced.
"""

import asyncio
import random
import secrets
import signal
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from chaos.faults import membership, upgrades
from chaos.faults.base import Fault, NotConfirmed, VictimRole, may_overlap, select_victims
from chaos.faults.registry import KINDS
from chaos.git_commit import current_commit
from chaos.runner import disk_inspection, final_reads, resource_usage, servers, socket_owners
from chaos.runner.client import ENVIRONMENT
from chaos.runner.cluster_under_test import (
    ClusterUnderTest,
    Requirement,
    deploy,
    log_lines,
    open_cluster,
)
from chaos.runner.fault_plan import FaultPlan, PlannedFault
from chaos.runner.recording_target import RecordingTarget
from chaos.workloads import ticks
from chaos.workloads.base import (
    EFFECT_TIMEOUT_MAX_S,
    STEP_TIMEOUT_S,
    LeavesFailures,
    StoresEffects,
    Workload,
    WorkloadContext,
    repository_files,
)
from chaos.workloads.registry import MEMBERS, create_workloads, servers_of
from molecule import __version__
from molecule.chaos.history import records as r
from molecule.chaos.history.external_records import Trouble
from molecule.chaos.history.header import Bounds, DeclaredProcess, Demands, Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import Outcome, Phase

_LEASE_AND_MARGIN_MS: Final = 2_750
_RECOVERY_MS_MAX: Final = 4_000
_GOALS_TIMES: Final = 2
"""The factor by which an outage may exceed its recovery goal."""
_RELAXED: Final = 8
"""The factor by which the recovery limit is relaxed if the nodes lack dedicated CPUs."""
_WARM_UP_S: Final = 5.0
_CALM_S: Final = 5.0
_BETWEEN_S: Final = (0.3, 1.5)
_INTO_CHANGE_S: Final = (0.1, 4.0)
_RECOVERED_WITHIN_S: Final = 60.0
_POLL_S: Final = 0.1
_PAIR_PROBABILITY: Final = 0.2
"""The probability that two faults are injected at the same time."""


@dataclass(frozen=True, slots=True)
class RunOptions:
    """The parameters of a run."""

    seed: int
    minutes: float
    """The duration of fault injection. The run continues until enough faults have been injected."""
    shows_minutes: float
    """The number of minutes by which the required coverage is scaled."""
    workloads: tuple[str, ...]
    faults: tuple[str, ...]
    voters: int
    folder: Path = Path()
    """The directory of the cluster, which is empty and dedicated to this run."""
    named: tuple[str, ...] = ()
    """The fault kinds requested by name. The run continues until each has been injected."""
    strikes_max: int | None = None
    faults_min: int | None = None
    """The number of faults that must take effect, however long that takes. By default it is derived
    from the duration.
    """
    is_fair: bool = False
    """The machine has enough CPUs for all nodes, so slowness is attributed to the product."""
    begins_with_release: bool = False
    """The nodes start on the last release, and the last fault finalizes their upgrade."""


@dataclass(slots=True)
class Run:
    """A single-use chaos run."""

    options: RunOptions
    report: Callable[[str], None]
    recorder: HistoryRecorder = field(default_factory=HistoryRecorder)
    trouble: list[str] = field(default_factory=list)
    """Problems that invalidate the run and that no checker would detect. They are appended to the
    history.
    """
    plan: FaultPlan = field(init=False)
    confirmed: int = 0
    """The number of faults confirmed so far."""

    def __post_init__(self) -> None:
        self.plan = FaultPlan(
            random.Random(self.options.seed), self.options.faults, self.options.named
        )

    async def execute(self) -> History:
        """Execute the run and return its history."""
        options, rng = self.options, random.Random(self.options.seed)
        workloads = create_workloads(options.workloads)
        target = RecordingTarget(self.recorder, random.Random(rng.random()))
        self._write_header(workloads)
        await target.start()
        try:
            needs = {need for name in options.faults for need in KINDS[name].needs}
            if options.begins_with_release:
                needs.add(Requirement.RELEASE)
            async with (
                servers.running(servers_of(workloads)) as used,
                open_cluster(options.folder, target, voters=options.voters, needs=needs) as cluster,
            ):
                cluster.servers = used
                await self._execute_on(cluster, workloads, rng)
        except Exception as error:  # noqa: BLE001  # the history so far is still checked
            self.trouble.append(f"the run was aborted: {_describe_error(error)}")
        finally:
            await target.stop()
        for what in self.trouble:
            self.recorder.add(Trouble, what=what)
        self.recorder.close()
        return self.recorder.history()

    def _write_header(self, workloads: Sequence[Workload]) -> None:
        demands: Counter[str] = Counter()
        processes: dict[str, DeclaredProcess] = {}
        for workload in workloads:
            demands.update(workload.demands(self.options.shows_minutes))
            processes.update(workload.declared())
        faults = self.options.faults_min or max(1, int(3 * self.options.shows_minutes))
        demands.update(faults=faults, unknown_answers=1)
        changes = MEMBERS in self.options.workloads
        self.recorder.add(
            Header,
            seed=self.options.seed,
            software=__version__,
            commit=current_commit(),
            workload=",".join([one.name for one in workloads] + [MEMBERS] * changes),
            nodes=tuple(f"n{number}" for number in range(1, self.options.voters + 1)),
            processes=processes,
            bounds=Bounds(
                late_effect_ms=_LEASE_AND_MARGIN_MS + EFFECT_TIMEOUT_MAX_S * 1000,
                recovery_ms_max=_RECOVERY_MS_MAX * (1 if self.options.is_fair else _RELAXED),
                goals_times=_GOALS_TIMES if self.options.is_fair else None,
                # Half the step timeout, because a busy target notices the first arrival late.
                timed_out_ms=None if self.options.is_fair else STEP_TIMEOUT_S * 500,
            ),
            kinds=self.options.faults,
            kinds_demanded=self.options.named + (membership.LEAVE_AND_JOIN,) * changes,
            names_senders=socket_owners.is_supported(),
            demands=Demands(**{"moved_executions": 1, **demands}),
        )

    async def _execute_on(
        self, cluster: ClusterUnderTest, workloads: list[Workload], rng: random.Random
    ) -> None:
        began_ms = _wall_ms()
        files = repository_files(workloads, target=cluster.target.url, servers=cluster.servers)
        await deploy(cluster, files, ENVIRONMENT)
        on_ms = (began_ms, _wall_ms())
        stopping = asyncio.Event()
        context = WorkloadContext(
            cluster, self.recorder, random.Random(rng.random()), stopping, self.trouble
        )
        usage_monitor = resource_usage.ProcessMonitor(cluster, self.recorder)
        watching = [
            asyncio.create_task(self._watch_leaders(cluster)),
            asyncio.create_task(usage_monitor.watch()),
        ]
        working = [asyncio.create_task(workload.run(context)) for workload in workloads]
        try:
            await asyncio.sleep(_WARM_UP_S)
            resource_usage.record_disk_usage(cluster, self.recorder, "base")
            self.recorder.add(r.PhaseBegan, phase=Phase.FAULTS)
            if MEMBERS in self.options.workloads:
                await self._inject_during_membership_changes(cluster, rng)
            else:
                await self._inject_all(cluster, rng)
            if self.options.begins_with_release:
                last = PlannedFault(upgrades.FINISH, VictimRole.ALL)
                await self._inject(cluster, last, await self._build_fault(cluster, last, rng))
                await self._wait_for_recovery()
            self.recorder.add(r.PhaseBegan, phase=Phase.CALM)
            await asyncio.sleep(_CALM_S)
        finally:
            stopping.set()
            # Wait for every workload, so that each request gets its response record.
            self.trouble += await collect_failures(working, "a workload")
        await self._disable_triggers(cluster, workloads, on_ms=on_ms)
        self.report("fault injection has finished; waiting for the remaining work")
        for workload in workloads:
            if isinstance(workload, LeavesFailures):
                await workload.finish(context)
        if not await final_reads.wait_until_drained(cluster):
            self.report("the backlog did not drain in time")
        self.recorder.add(r.PhaseBegan, phase=Phase.FINAL)
        await final_reads.read_all(cluster, self.recorder)
        for workload in workloads:
            if isinstance(workload, StoresEffects):
                await workload.read(cluster, self.recorder)
        await usage_monitor.end()
        resource_usage.record_disk_usage(cluster, self.recorder, "end")
        for task in watching:
            task.cancel()
        # A monitor that failed early would silently leave gaps in the history.
        self.trouble += await collect_failures(watching, "a node monitor")
        # Kill all nodes at once, so that none advances without the others.
        for node in cluster.nodes:
            cluster.signal(node, signal.SIGKILL)
        for node in cluster.nodes:
            await cluster.wait_until_exited(node)
        resource_usage.search_for_canary(cluster, self.recorder, cluster.local.files.token)
        await disk_inspection.record_disks(cluster, self.recorder)

    async def _disable_triggers(
        self, cluster: ClusterUnderTest, workloads: list[Workload], *, on_ms: tuple[int, int]
    ) -> None:
        """Disable all triggers, and record the times at which the schedule had to fire."""
        began_ms = _wall_ms()
        has_schedule = any(isinstance(workload, ticks.Ticks) for workload in workloads)
        if has_schedule and not await ticks.wait_until_caught_up(cluster, began_ms):
            self.report("the schedule did not catch up in time")
        off = repository_files(
            workloads,
            target=cluster.target.url,
            servers=cluster.servers,
            edition=-1,
            triggers_on=False,
        )
        await deploy(cluster, off, ENVIRONMENT)
        if has_schedule:
            ticks.record_due_times(self.recorder, on_ms=on_ms, off_ms=(began_ms, _wall_ms()))

    # --- faults -------------------------------------------------------------------------------

    async def _inject_all(self, cluster: ClusterUnderTest, rng: random.Random) -> None:
        until_s = time.monotonic() + self.options.minutes * 60
        plan, count = self.plan, 0
        while self._should_continue(count, until_s):
            first, count = plan.next(), count + 1
            fault = await self._build_fault(cluster, first, rng)
            if rng.random() < _PAIR_PROBABILITY and count != self.options.strikes_max:
                second, count = plan.next(), count + 1
                another = await self._build_fault(cluster, second, rng)
                is_alone = first.kind.is_exclusive or second.kind.is_exclusive
                if not is_alone and may_overlap(fault, another):
                    await self._inject_together(cluster, (first, fault), (second, another))
                else:
                    await self._inject(cluster, first, fault)
                    await self._wait_for_recovery()
                    # Roles may have changed during the first fault, so select the victims again.
                    await self._inject(
                        cluster, second, await self._build_fault(cluster, second, rng)
                    )
            else:
                await self._inject(cluster, first, fault)
            await self._wait_for_recovery()
            await asyncio.sleep(rng.uniform(*_BETWEEN_S))

    def _should_continue(self, count: int, until_s: float) -> bool:
        needs_more = self.plan.has_pending or self.confirmed < (self.options.faults_min or 0)
        return count != self.options.strikes_max and (time.monotonic() < until_s or needs_more)

    async def _inject_during_membership_changes(
        self, cluster: ClusterUnderTest, rng: random.Random
    ) -> None:
        """Inject faults during continuous membership changes; incompatible faults wait."""
        until_s, count = time.monotonic() + self.options.minutes * 60, 0
        leaves = KINDS[membership.LEAVE_AND_JOIN]
        while self._should_continue(count, until_s):
            change = PlannedFault(leaves, rng.choice(leaves.aims))
            leaving = await self._build_fault(cluster, change, rng)
            leaving.unseats = False
            waiting: PlannedFault | None = None
            async with asyncio.TaskGroup() as group:
                changing = group.create_task(self._inject(cluster, change, leaving, counts=False))
                while waiting is None and self._should_continue(count, until_s):
                    if (await asyncio.wait([changing], timeout=rng.uniform(*_INTO_CHANGE_S)))[0]:
                        break
                    planned, count = self.plan.next(), count + 1
                    fault = await self._build_fault(cluster, planned, rng)
                    if planned.kind.is_exclusive or not may_overlap(fault, leaving):
                        waiting = planned
                    else:
                        fault.unseats = False
                        await self._inject(cluster, planned, fault)
            await self._wait_for_recovery()
            if waiting is not None:
                await self._inject(cluster, waiting, await self._build_fault(cluster, waiting, rng))
                await self._wait_for_recovery()

    async def _inject_together(
        self, cluster: ClusterUnderTest, *faults: tuple[PlannedFault, Fault]
    ) -> None:
        """Inject two faults at once. No election is expected, since the quorum may be lost."""
        async with asyncio.TaskGroup() as group:
            for planned, fault in faults:
                fault.unseats = False
                group.create_task(self._inject(cluster, planned, fault))

    async def _build_fault(
        self, cluster: ClusterUnderTest, planned: PlannedFault, rng: random.Random
    ) -> Fault:
        return planned.kind.make(rng, await select_victims(cluster, planned.aim, rng), planned.aim)

    async def _inject(
        self, cluster: ClusterUnderTest, planned: PlannedFault, fault: Fault, *, counts: bool = True
    ) -> None:
        number, nodes = self.recorder.next_fault(), fault.nodes
        self.report(f"{number}: {planned} {' '.join(nodes)}")
        self.recorder.add(
            r.FaultBegan,
            fault=number,
            fault_kind=fault.kind,
            nodes=nodes,
            aim=str(planned.aim),
            unseats=fault.unseats,
            delays_words=planned.kind.delays_words,
        )
        try:
            await fault.begin(cluster)
            # The record needs at least one entry, but a fault may have no details to add.
            evidence = await fault.confirm(cluster) or {"observed": True}
            self.recorder.add(r.FaultConfirmed, fault=number, evidence=evidence)
            self.confirmed += counts
        except NotConfirmed as reason:
            self.report(f"   {number} not confirmed: {reason}")
            self.recorder.add(r.FaultUnconfirmed, fault=number, why=str(reason))
            self.plan.mark_unconfirmed(planned)
        finally:
            await self._heal(cluster, fault, number)
            self.recorder.add(r.FaultEnded, fault=number)

    async def _heal(self, cluster: ClusterUnderTest, fault: Fault, number: int) -> None:
        """Heal a fault. On failure, record the problem and let the run continue."""
        try:
            await fault.end(cluster)
        # a node that does not recover fails the run
        except Exception as error:  # noqa: BLE001
            text = f"fault {number} ({fault.kind}) is not healed: {_describe_error(error)}"
            self.trouble.append(text)
            self.report(text)

    async def _wait_for_recovery(self) -> None:
        """Wait until a submission that was sent after the fault is accepted."""
        since_us = self.recorder.now_us()
        end_s = time.monotonic() + _RECOVERED_WITHIN_S
        while time.monotonic() < end_s:
            if _accepted_since(self.recorder, since_us):
                return
            await asyncio.sleep(_POLL_S)
        self.trouble.append(
            f"no submission was accepted for {_RECOVERED_WITHIN_S:.0f} s after a fault"
        )

    async def _watch_leaders(self, cluster: ClusterUnderTest) -> None:
        """Record every leadership change that the nodes log, until cancelled."""
        offsets = dict.fromkeys(cluster.nodes, 0)
        while True:
            for node in cluster.nodes:
                lines, offsets[node] = log_lines(cluster.local.node(node).log, offsets[node])
                for line in lines:
                    if line.get("msg") == "leadership_gained":
                        self.recorder.add(r.Led, node=node, term=line["term"], epoch=line["epoch"])
            await asyncio.sleep(_POLL_S)


async def collect_failures(tasks: Sequence[asyncio.Task[None]], who: str) -> list[str]:
    """Await all tasks and return a message for each failure, ignoring cancellations."""
    ended = await asyncio.gather(*tasks, return_exceptions=True)
    return [f"{who} failed: {_describe_error(one)}" for one in ended if isinstance(one, Exception)]


def _describe_error(error: BaseException) -> str:
    """Describe an exception, flattening nested exception groups."""
    if isinstance(error, BaseExceptionGroup):
        return "; ".join(_describe_error(each) for each in error.exceptions)
    return f"{type(error).__name__}: {error}"


def fresh_seed() -> int:
    """Return a new random seed."""
    return secrets.randbits(32)


def _accepted_since(recorder: HistoryRecorder, since_us: int) -> bool:
    sent: set[int] = set()
    for record in recorder.records[-2_000:]:
        if isinstance(record, r.Invoked) and isinstance(record.ask, r.Submit):
            if record.at_us >= since_us:
                sent.add(record.operation)
        elif (
            isinstance(record, r.Answered)
            and record.outcome is Outcome.OK
            and record.operation in sent
        ):
            return True
    return False


def _wall_ms() -> int:
    return time.time_ns() // 1_000_000
