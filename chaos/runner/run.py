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

from chaos import records as r
from chaos.commit import commit
from chaos.declared import Bounds, DeclaredProcess, Demands, Header
from chaos.faults import membership, upgrades
from chaos.faults.fault import Aim, Fault, NotConfirmed, may_strike_together, victims
from chaos.faults.kinds import KINDS
from chaos.history import History
from chaos.outside import Trouble
from chaos.records import Outcome, Phase
from chaos.runner import disks, final, senders, servers, usage
from chaos.runner.client import ENVIRONMENT
from chaos.runner.plan import Plan, Strike
from chaos.runner.recording import Recording
from chaos.runner.site import Need, Site, deploy, log_lines, open_site
from chaos.runner.target import Target
from chaos.workloads import ticks
from chaos.workloads.all import MEMBERS, made, servers_of
from chaos.workloads.workload import (
    EFFECT_TIMEOUT_MAX_S,
    STEP_TIMEOUT_S,
    Keeping,
    Scene,
    Workload,
    repository,
)

_LEASE_AND_MARGIN_MS: Final = 2_750
_RECOVERY_MS_MAX: Final = 4_000
_GOALS_TIMES: Final = 2
"""The factor by which an outage may exceed its recovery goal."""
_RELAXED: Final = 8
"""The factor by which the recovery limit is relaxed if the nodes lack dedicated CPUs."""
_BASE_S: Final = 5.0
_CALM_S: Final = 5.0
_BETWEEN_S: Final = (0.3, 1.5)
_INTO_CHANGE_S: Final = (0.1, 4.0)
_RECOVERED_WITHIN_S: Final = 60.0
_LOOK_S: Final = 0.1
_PAIRS: Final = 0.2
"""The probability that two faults are injected at the same time."""


@dataclass(frozen=True, slots=True)
class Order:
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

    order: Order
    say: Callable[[str], None]
    recording: Recording = field(default_factory=Recording)
    trouble: list[str] = field(default_factory=list)
    """Problems that invalidate the run and that no checker would detect. They are appended to the
    history.
    """
    plan: Plan = field(init=False)
    confirmed: int = 0
    """The number of faults confirmed so far."""

    def __post_init__(self) -> None:
        self.plan = Plan(random.Random(self.order.seed), self.order.faults, self.order.named)

    async def play(self) -> History:
        """Execute the run and return its history."""
        order, rng = self.order, random.Random(self.order.seed)
        workloads = made(order.workloads)
        target = Target(self.recording, random.Random(rng.random()))
        self._declare(workloads)
        await target.start()
        try:
            needs = {need for name in order.faults for need in KINDS[name].needs}
            if order.begins_with_release:
                needs.add(Need.RELEASE)
            async with (
                servers.running(servers_of(workloads)) as used,
                open_site(order.folder, target, voters=order.voters, needs=needs) as site,
            ):
                site.servers = used
                await self._play_on(site, workloads, rng)
        except Exception as error:  # noqa: BLE001  # the history so far is still checked
            self.trouble.append(f"the run was aborted: {_words(error)}")
        finally:
            await target.stop()
        for what in self.trouble:
            self.recording.add(Trouble, what=what)
        return self.recording.closed()

    def _declare(self, workloads: Sequence[Workload]) -> None:
        demands: Counter[str] = Counter()
        processes: dict[str, DeclaredProcess] = {}
        for workload in workloads:
            demands.update(workload.demands(self.order.shows_minutes))
            processes.update(workload.declared())
        faults = self.order.faults_min or max(1, int(3 * self.order.shows_minutes))
        demands.update(faults=faults, unknown_answers=1)
        changes = MEMBERS in self.order.workloads
        self.recording.add(
            Header,
            seed=self.order.seed,
            commit=commit(),
            workload=",".join([one.name for one in workloads] + [MEMBERS] * changes),
            nodes=tuple(f"n{number}" for number in range(1, self.order.voters + 1)),
            processes=processes,
            bounds=Bounds(
                late_effect_ms=_LEASE_AND_MARGIN_MS + EFFECT_TIMEOUT_MAX_S * 1000,
                recovery_ms_max=_RECOVERY_MS_MAX * (1 if self.order.is_fair else _RELAXED),
                goals_times=_GOALS_TIMES if self.order.is_fair else None,
                # Half the step timeout, because a busy target notices the first arrival late.
                timed_out_ms=None if self.order.is_fair else STEP_TIMEOUT_S * 500,
            ),
            kinds=self.order.faults,
            kinds_demanded=self.order.named + (membership.LEAVES,) * changes,
            names_senders=senders.can_tell(),
            demands=Demands(**{"moved_executions": 1, **demands}),
        )

    async def _play_on(self, site: Site, workloads: list[Workload], rng: random.Random) -> None:
        began_ms = _wall_ms()
        files = repository(workloads, target=site.target.url, servers=site.servers)
        await deploy(site, files, ENVIRONMENT)
        on_ms = (began_ms, _wall_ms())
        stopping = asyncio.Event()
        scene = Scene(site, self.recording, random.Random(rng.random()), stopping)
        lives = usage.Lives(site, self.recording)
        watching = [
            asyncio.create_task(self._watch_leaders(site)),
            asyncio.create_task(lives.watch()),
        ]
        working = [asyncio.create_task(workload.run(scene)) for workload in workloads]
        try:
            await asyncio.sleep(_BASE_S)
            usage.store(site, self.recording, "base")
            self.recording.add(r.PhaseBegan, phase=Phase.FAULTS)
            if MEMBERS in self.order.workloads:
                await self._strike_beside_changes(site, rng)
            else:
                await self._strike_all(site, rng)
            if self.order.begins_with_release:
                last = Strike(upgrades.FINISH, Aim.ALL)
                await self._one(site, last, await self._aimed(site, last, rng))
                await self._accepts_again()
            self.recording.add(r.PhaseBegan, phase=Phase.CALM)
            await asyncio.sleep(_CALM_S)
        finally:
            stopping.set()
            # Wait for every workload, so that each request gets its response record.
            self.trouble += await broken_off(working, "a workload")
        self.trouble += scene.trouble
        await self._switch_off(site, workloads, on_ms=on_ms)
        self.say("fault injection has finished; waiting for the remaining work")
        if not await final.drained(site):
            self.say("the backlog did not drain in time")
        self.recording.add(r.PhaseBegan, phase=Phase.FINAL)
        await final.read_all(site, self.recording)
        for workload in workloads:
            if isinstance(workload, Keeping):
                await workload.read(site, self.recording)
        await lives.end()
        usage.store(site, self.recording, "end")
        for task in watching:
            task.cancel()
        # A monitor that failed early would silently leave gaps in the history.
        self.trouble += await broken_off(watching, "a node monitor")
        # Kill all nodes at once, so that none advances without the others.
        for node in site.nodes:
            site.signal(node, signal.SIGKILL)
        for node in site.nodes:
            await site.gone(node)
        usage.search(site, self.recording, site.local.place.token)
        await disks.read(site, self.recording)

    async def _switch_off(
        self, site: Site, workloads: list[Workload], *, on_ms: tuple[int, int]
    ) -> None:
        """Disable all triggers, and record the times at which the schedule had to fire."""
        began_ms = _wall_ms()
        has_schedule = any(isinstance(workload, ticks.Ticks) for workload in workloads)
        if has_schedule and not await ticks.caught_up(site, began_ms):
            self.say("the schedule did not catch up in time")
        off = repository(
            workloads,
            target=site.target.url,
            servers=site.servers,
            edition=-1,
            triggers_on=False,
        )
        await deploy(site, off, ENVIRONMENT)
        if has_schedule:
            ticks.due(self.recording, on_ms=on_ms, off_ms=(began_ms, _wall_ms()))

    # --- faults -------------------------------------------------------------------------------

    async def _strike_all(self, site: Site, rng: random.Random) -> None:
        until_s = time.monotonic() + self.order.minutes * 60
        plan, count = self.plan, 0
        while self._goes_on(count, until_s):
            first, count = plan.next(), count + 1
            fault = await self._aimed(site, first, rng)
            if rng.random() < _PAIRS and count != self.order.strikes_max:
                second, count = plan.next(), count + 1
                another = await self._aimed(site, second, rng)
                is_alone = first.kind.is_alone or second.kind.is_alone
                if not is_alone and may_strike_together(fault, another):
                    await self._two(site, (first, fault), (second, another))
                else:
                    await self._one(site, first, fault)
                    await self._accepts_again()
                    # Roles may have changed during the first fault, so select the victims again.
                    await self._one(site, second, await self._aimed(site, second, rng))
            else:
                await self._one(site, first, fault)
            await self._accepts_again()
            await asyncio.sleep(rng.uniform(*_BETWEEN_S))

    def _goes_on(self, count: int, until_s: float) -> bool:
        lacks = self.plan.owes or self.confirmed < (self.order.faults_min or 0)
        return count != self.order.strikes_max and (time.monotonic() < until_s or lacks)

    async def _strike_beside_changes(self, site: Site, rng: random.Random) -> None:
        """Inject faults during continuous membership changes; incompatible faults wait."""
        until_s, count = time.monotonic() + self.order.minutes * 60, 0
        leaves = KINDS[membership.LEAVES]
        while self._goes_on(count, until_s):
            change = Strike(leaves, rng.choice(leaves.aims))
            leaving = await self._aimed(site, change, rng)
            leaving.unseats = False
            waiting: Strike | None = None
            async with asyncio.TaskGroup() as group:
                changing = group.create_task(self._one(site, change, leaving, counts=False))
                while waiting is None and self._goes_on(count, until_s):
                    if (await asyncio.wait([changing], timeout=rng.uniform(*_INTO_CHANGE_S)))[0]:
                        break
                    strike, count = self.plan.next(), count + 1
                    fault = await self._aimed(site, strike, rng)
                    if strike.kind.is_alone or not may_strike_together(fault, leaving):
                        waiting = strike
                    else:
                        fault.unseats = False
                        await self._one(site, strike, fault)
            await self._accepts_again()
            if waiting is not None:
                await self._one(site, waiting, await self._aimed(site, waiting, rng))
                await self._accepts_again()

    async def _two(self, site: Site, *faults: tuple[Strike, Fault]) -> None:
        """Inject two faults at once. No election is expected, since the quorum may be lost."""
        async with asyncio.TaskGroup() as group:
            for strike, fault in faults:
                fault.unseats = False
                group.create_task(self._one(site, strike, fault))

    async def _aimed(self, site: Site, strike: Strike, rng: random.Random) -> Fault:
        return strike.kind.make(rng, await victims(site, strike.aim, rng), strike.aim)

    async def _one(self, site: Site, strike: Strike, fault: Fault, *, counts: bool = True) -> None:
        number, nodes = self.recording.next_fault(), fault.nodes
        self.say(f"{number}: {strike} {' '.join(nodes)}")
        self.recording.add(
            r.FaultBegan,
            fault=number,
            fault_kind=fault.kind,
            nodes=nodes,
            unseats=fault.unseats,
            delays_words=strike.kind.delays_words,
        )
        try:
            await fault.begin(site)
            evidence = {**await fault.confirm(site), "aim": str(strike.aim)}
            self.recording.add(r.FaultConfirmed, fault=number, evidence=evidence)
            self.confirmed += counts
        except NotConfirmed as reason:
            self.say(f"   {number} not confirmed: {reason}")
            self.plan.missed(strike)
        finally:
            await self._heal(site, fault, number)
            self.recording.add(r.FaultEnded, fault=number)

    async def _heal(self, site: Site, fault: Fault, number: int) -> None:
        """Heal a fault. On failure, record the problem and let the run continue."""
        try:
            await fault.end(site)
        # a node that does not recover fails the run
        except Exception as error:  # noqa: BLE001
            text = f"fault {number} ({fault.kind}) is not healed: {_words(error)}"
            self.trouble.append(text)
            self.say(text)

    async def _accepts_again(self) -> None:
        """Wait until a submission that was sent after the fault is accepted."""
        since_us = self.recording.now_us()
        end_s = time.monotonic() + _RECOVERED_WITHIN_S
        while time.monotonic() < end_s:
            if _accepted_since(self.recording, since_us):
                return
            await asyncio.sleep(_LOOK_S)
        self.trouble.append(
            f"no submission was accepted for {_RECOVERED_WITHIN_S:.0f} s after a fault"
        )

    async def _watch_leaders(self, site: Site) -> None:
        """Record every leadership change that the nodes log, until cancelled."""
        offsets = dict.fromkeys(site.nodes, 0)
        while True:
            for node in site.nodes:
                lines, offsets[node] = log_lines(site.local.node(node).log, offsets[node])
                for line in lines:
                    if line.get("msg") == "leadership_gained":
                        self.recording.add(r.Led, node=node, term=line["term"], epoch=line["epoch"])
            await asyncio.sleep(_LOOK_S)


async def broken_off(tasks: Sequence[asyncio.Task[None]], who: str) -> list[str]:
    """Await all tasks and return a message for each failure, ignoring cancellations."""
    ended = await asyncio.gather(*tasks, return_exceptions=True)
    return [f"{who} failed: {_words(one)}" for one in ended if isinstance(one, Exception)]


def _words(error: BaseException) -> str:
    """Describe an exception, flattening nested exception groups."""
    if isinstance(error, BaseExceptionGroup):
        return "; ".join(_words(each) for each in error.exceptions)
    return f"{type(error).__name__}: {error}"


def fresh_seed() -> int:
    """Return a new random seed."""
    return secrets.randbits(32)


def _accepted_since(recording: Recording, since_us: int) -> bool:
    sent: set[int] = set()
    for record in recording.records[-2_000:]:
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
