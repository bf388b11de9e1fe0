"""Run this node's agent: heartbeats, the session with the leader, and the local workers.

This is the I/O shell around the pure `AgentCore`: it feeds events to the core and carries out its
decisions. The session follows leader changes. On the leader's own node it bypasses the network.
"""

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from typing import Final, Protocol

import structlog

from molecule.cluster.state.command_outcome import Rejected
from molecule.model.errors import Draining, Forbidden, MoleculeError, WitnessNode
from molecule.model.runtime.workloads import Workload
from molecule.node.agent import cpu_starvation, memory_usage
from molecule.node.agent.assignments import AgentOutbox
from molecule.node.agent.decisions import AgentCore
from molecule.node.agent.lost_links import LostLinks
from molecule.node.agent.registration import register
from molecule.node.agent.supervisor_channel import SupervisorChannel, WorkerDied
from molecule.node.agent.worker_exit_reasons import describe_death
from molecule.node.agent.worker_processes import WorkerProcesses
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import ClusterClock, boottime_us, wall_ms
from molecule.node.leader import connection_tests
from molecule.node.leader.connection_tests import LocalConnectionTest
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.rejections import rejection_error
from molecule.scheduler.connection_health import TESTS_PER_NODE_MAX
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_CLEAN_EXITS = (-signal.SIGTERM, -signal.SIGINT, 0)
"""Exit codes of a worker that was asked to stop or exited normally. Its executions are not at
fault.
"""
_OOM_SAMPLE_INTERVAL_S = 1.0
"""The interval between samples of the kernel's OOM kill count. A kill is accepted as the cause of a
worker's death for at least this long.
"""
_RETRY_S = 0.05
_RETRY_MAX_S = 0.5
_TEST_TASKS = range(8 + TESTS_PER_NODE_MAX)
"""The tasks that run connection tests and notification deliveries. There are several, so that an
unresponsive target does not block the others.
"""


class _LeaderChanged(Exception):
    """Raised to end the session with a former leader."""


class LeaderSession(Protocol):
    """An agent's open session with one leader."""

    async def send(self, message: p.FromAgent) -> None:
        """Send a message to the leader, or raise `MoleculeError` if the session is broken."""
        ...

    def incoming(self) -> AsyncIterator[p.ToAgent]:
        """Yield the leader's messages until the session breaks."""
        ...

    async def run(self) -> None:
        """Drive the session while it is open, and raise when it ends."""
        ...

    def close(self) -> None:
        """Release the stream. This is safe to call on a broken session."""
        ...


OpenSession = Callable[[str], Awaitable[LeaderSession]]


class Agent:
    """Runs the assignments of this node for one incarnation of the node process."""

    def __init__(
        self,
        *,
        rounds: AgentCore,
        registration: c.RegisterNode,
        heartbeat_s: float,
        report_s: float,
        memory_sample_s: float,
        supervisor: SupervisorChannel,
        forwarder: Forwarder,
        leader: Callable[[], str | None],
        open_session: OpenSession,
        send_worker: Callable[[str, w.ToWorker], None],
        on_worker_death: Callable[[str], None],
        on_fatal: Callable[[str], None],
        on_removed: Callable[[str], None],
        test: LocalConnectionTest = connection_tests.no_worker_tester,
        disk: Callable[[], p.Heartbeat.Disk | None] = lambda: None,
        wall: Callable[[], int] = wall_ms,
        catch_up: Callable[[], Awaitable[None]] | None = None,
        on_cluster_time: Callable[[int, int], None] = lambda _time_ms, _sent_us: None,
        processes: WorkerProcesses | None = None,
    ) -> None:
        self._processes = processes
        self._catch_up = catch_up
        self._on_cluster_time = on_cluster_time
        self._clock: ClusterClock | None = None
        self.readings: Callable[[], Iterable[p.Heartbeat.Reading]] = tuple
        """Returns the metric values to attach to the next heartbeat, from which the leader
        evaluates alerts. Most heartbeats carry none.
        """
        self.slow_sync_ms: Callable[[], int] = int
        """Returns how long a sync takes if this voter's disk is slow, and otherwise 0."""
        self._wall = wall
        self._on_removed = on_removed
        self.core = rounds
        self._registration = registration
        self._heartbeat_s = heartbeat_s
        self._report_s = report_s
        self._memory_sample_s = memory_sample_s
        self._oom_kills = memory_usage.OomKillCounter()
        self._starvation = cpu_starvation.StarvationDetector(lease_us=rounds.lease_us)
        self._supervisor = supervisor
        self._forwarder = forwarder
        self._leader = leader
        self._open_session = open_session
        self._send_worker = send_worker
        self._disk = disk
        self._test = test
        self._tests: asyncio.Queue[p.Test] = asyncio.Queue()
        self._on_worker_death = on_worker_death
        self._on_fatal = on_fatal
        self._leader_changed = asyncio.Event()
        self._register_now = asyncio.Event()
        self._register_now.set()
        self._heartbeat_now = asyncio.Event()
        self._lost_links = LostLinks()
        self._is_empty = asyncio.Event()
        self._starts: asyncio.Queue[tuple[str, int]] = asyncio.Queue()
        self._kills: asyncio.Queue[str] = asyncio.Queue()
        self._groups: asyncio.Queue[list[c.Command]] = asyncio.Queue()

    async def run(self) -> None:
        """Run the agent until cancelled, then close the channel to the supervisor."""
        with contextlib.closing(self._supervisor):
            async with asyncio.TaskGroup() as group:
                group.create_task(self._follow_leader())
                group.create_task(self._keep_registered())
                group.create_task(self._start_workers())
                group.create_task(self._kill_workers())
                group.create_task(self._handle_worker_deaths())
                group.create_task(self._watch_memory())
                group.create_task(self._report_loop())
                group.create_task(self._tick_loop())

    def attach_clock(self, clock: ClusterClock) -> None:
        """Forward the cluster time reported by leaders to `clock`."""
        self._clock = clock

    def pids(self) -> Mapping[str, Iterable[int]]:
        """Return the IDs of this node's processes, by role."""
        workers = list(self._supervisor.pids.values())
        return {"supervisor": [os.getppid()], "node": [os.getpid()], "worker": workers}

    def gateway_deaths(self) -> Mapping[str, int]:
        """Return the number of gateway deaths by reason, as reported by the supervisor."""
        return self._supervisor.gateway_deaths

    # ---- Events from other components

    def leader_changed(self) -> None:
        """Notify the agent that the known leader changed or was lost."""
        self._leader_changed.set()

    def link_changed(self, peer: str, *, is_up: bool) -> None:
        """Report to the leader immediately that this voter's Raft link to `peer` changed."""
        self._lost_links.record(peer, is_up=is_up, now_us=boottime_us())
        self._heartbeat_now.set()

    def worker_ready(self, worker: str) -> None:
        """Notify the agent that a worker has opened its stream."""
        slot, pid = self.core.pool.get(worker), self._supervisor.pids.get(worker)
        if self._processes and slot and pid:
            self._processes.lower_priority(
                pid, is_interactive=slot.workload is Workload.INTERACTIVE
            )
        self.perform(self.core.worker_ready(worker, now_us=boottime_us()))

    def request_worker(self) -> None:
        """Make sure that a worker is started, because a request is waiting for one.

        Raises `WitnessNode` on a witness, and `Draining` if only other nodes can start workers.
        """
        if self._registration.witness:
            raise WitnessNode(
                f"this request needs a worker process, and node {self._registration.node} is a "
                "witness, which runs none: send the request to another voter"
            )
        if self.core.pool.start_error and self.core.draining.unhealthy:
            raise Draining(
                f"node {self._registration.node} is out of service because "
                f"{self.core.draining.unhealthy}: send the request to another voter"
            )
        self.perform(self.core.request_worker(now_us=boottime_us()))

    def load_worker(self) -> str | None:
        """Return the worker for a long request, or None while one is starting."""
        out = AgentOutbox()
        worker = self.core.load_worker(out, now_us=boottime_us())
        self.perform(out)
        return worker

    def assignment_ended(self, execution: str, token: int) -> None:
        """Release an assignment whose final command was committed or rejected as stale."""
        if execution in self.core.held:  # A request that shares an attempt has no assignment.
            self.perform(self.core.assignment_ended(execution, token, now_us=boottime_us()))

    async def wait_until_drained(self, *, is_free: bool) -> None:
        """Wait until the node is draining and has no work left.

        `is_free` means that the log already shows the node as draining with nothing assigned.
        """
        if is_free:
            # If the whole cluster is stopping, no leader may be left to request this.
            out = AgentOutbox()
            self.core.triggers.stop_all(out)
            self.perform(out)
            if self.core.is_empty:
                return
        self._update_drained()
        await self._is_empty.wait()

    def _update_drained(self) -> None:
        if self.core.draining.is_on and self.core.is_empty:
            self._is_empty.set()
        else:
            self._is_empty.clear()

    def perform(self, out: AgentOutbox) -> None:
        """Carry out the actions that the core has decided."""
        self._update_drained()
        for start in out.start_workers:
            self._starts.put_nowait(start)
        for worker in out.kill_workers:
            self._kills.put_nowait(worker)
        for worker, message in out.to_workers:
            if message.HasField("lease"):
                self._renew_at_watchdog(worker, message.lease.until_boottime_us)
            self._send_worker(worker, message)
        for group in out.groups:
            self._groups.put_nowait(group)
        if out.cluster_time is not None:
            self._on_cluster_time(*out.cluster_time)
        if out.register:
            self._register_now.set()
        if out.fatal is not None:
            self._on_fatal(out.fatal)

    def _renew_at_watchdog(self, worker: str, until_us: int) -> None:
        slot, pid = self.core.pool.get(worker), self._supervisor.pids.get(worker)
        if self._processes and slot and pid and not slot.has_stale_work:
            slot.may_stall = self._processes.renew_lease(worker, pid, until_us)

    # ---- Session with the leader

    async def _follow_leader(self) -> None:
        pause_s = _RETRY_S
        while True:
            self._leader_changed.clear()
            leader = self._leader()
            if leader is None:
                await self._leader_changed.wait()
                continue
            try:
                async with asyncio.TaskGroup() as group:
                    session = await self._open_session(leader)
                    # Drop the tests requested by the previous leader.
                    self._tests = asyncio.Queue()
                    for part in (
                        session.run(),
                        self._send_heartbeats(session),
                        self._receive(session),
                    ):
                        group.create_task(part)
                    for _ in _TEST_TASKS:
                        group.create_task(self._answer_tests(session))
                    await self._leader_changed.wait()
                    # Raise instead of cancelling the tasks. If one failed while the group was
                    # waiting for them, this task would stay marked as cancelled and its next wait
                    # would end it.
                    raise _LeaderChanged
            except* _LeaderChanged:
                pass
            except* MoleculeError as broken:
                _log.info("session_broken", leader=leader, reason=str(broken.exceptions[0]))
                if broken.subgroup(Forbidden) is not None:
                    self._register_now.set()  # The reply says whether this node was removed.
            if (task := asyncio.current_task()) is not None and task.cancelling():
                # A task group that is exiting with an error swallows the cancellation.
                raise asyncio.CancelledError
            # The leader may be gone without this node knowing yet, so retry with backoff. Do not
            # wait in the `except*` clause above, which would turn a cancellation into an error.
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._leader_changed.wait()
            pause_s = _RETRY_S if self._leader_changed.is_set() else min(pause_s * 2, _RETRY_MAX_S)

    async def _send_heartbeats(self, session: LeaderSession) -> None:
        self.core.triggers.changes.session_opened()
        while True:
            self._heartbeat_now.clear()
            heartbeat = self.core.heartbeat(
                now_us=boottime_us(), slots=self._registration.slots, wall_clock_ms=self._wall()
            )
            disk = self._disk()
            if disk is not None:
                heartbeat.disk.CopyFrom(disk)
            heartbeat.slow_sync_ms = self.slow_sync_ms()
            heartbeat.readings.extend(self.readings())
            heartbeat.links_lost_ms.update(self._lost_links.ages_ms(now_us=boottime_us()))
            await session.send(p.FromAgent(heartbeat=heartbeat))
            try:
                async with asyncio.timeout(self._heartbeat_interval_s()):
                    await self._heartbeat_now.wait()
            except TimeoutError:
                continue

    def _heartbeat_interval_s(self) -> float:
        core = self.core
        is_idle = core.is_empty and not core.draining.is_on
        interval_s = heartbeat_interval_s(
            self._heartbeat_s, lease_us=core.lease_us, is_idle=is_idle
        )
        return aligned_timers.delay_s(interval_s) if is_idle else interval_s

    async def _receive(self, session: LeaderSession) -> None:
        try:
            async for message in session.incoming():
                if message.HasField("test"):
                    self._tests.put_nowait(message.test)
                    continue
                now_us = boottime_us()
                self.perform(self.core.handle_leader_message(message, now_us=now_us))
                if self._clock is not None:
                    time_ms, set_ms = self.core.cluster_time_ms, self.core.set_forward_ms
                    self._clock.observe_leader_time(time_ms, at_us=now_us, set_forward_ms=set_ms)
        finally:
            session.close()

    async def _answer_tests(self, session: LeaderSession) -> None:
        while True:
            request = await self._tests.get()
            result = await self._test(request.order)
            await session.send(p.FromAgent(tested=p.Tested(number=request.number, told=result)))

    async def _keep_registered(self) -> None:
        if self._catch_up is not None:
            await self._catch_up()
        while True:
            await self._register_now.wait()
            self._register_now.clear()
            try:
                outcome = await register(
                    self._forwarder, self._registration, within_s=self._report_s
                )
            except MoleculeError as error:
                _log.info("registration_delayed", reason=error.message)
                # Back off, so that a leader that rejects immediately (such as one of another
                # version) is not flooded.
                await asyncio.sleep(_RETRY_MAX_S)
                self._register_now.set()
                continue
            value = getattr(outcome, "value", 0)
            if value:
                self.core.registered(value)
                _log.info("node_registered", incarnation=value)
                self._heartbeat_now.set()
            else:
                self._handle_rejection(outcome)

    def _handle_rejection(self, outcome: object) -> None:
        if getattr(outcome, "reason", "") == "removed":
            self._on_removed(
                "it was removed from the cluster; use a new join token to add it again"
            )
        elif isinstance(outcome, Rejected) and outcome.reason == "location_changed":
            self._on_removed(rejection_error(outcome).message)
        else:
            self._on_fatal(f"the cluster rejected this node: {outcome}")

    # ---- Workers

    async def _start_workers(self) -> None:
        while True:
            worker, memory_bytes_max = await self._starts.get()
            await self._supervisor.start_worker(worker, memory_bytes_max=memory_bytes_max)

    async def _kill_workers(self) -> None:
        while True:
            worker = await self._kills.get()
            slot = self.core.pool.get(worker)
            if slot is not None and slot.cause:
                _log.warning("worker_killed", worker=worker, cause=slot.cause)
            await self._supervisor.kill_worker(worker)

    async def _handle_worker_deaths(self) -> None:
        async for died in self._supervisor.deaths():
            now_us = boottime_us()
            was_busy = self._starvation.was_busy(died.worker)
            is_starved = self._starvation.pop_was_starved(died.worker, now_us=now_us)
            is_at_fault = died.exit_code not in _CLEAN_EXITS and self.core.is_at_fault(
                died.worker,
                by_lease=died.exit_code == -signal.SIGALRM,
                is_starved=is_starved,
                was_busy=was_busy,
                now_us=now_us,
            )
            cause = self._death_cause(died, is_at_fault=is_at_fault, is_starved=is_starved)
            self._log_death(died, cause)
            if self._processes:
                self._processes.clean_up(died.worker)
            slot = self.core.pool.get(died.worker)
            if died.exit_code or slot is None or not slot.retiring_at_us:
                self._on_worker_death(_describe_exit(died.exit_code))
            out = self.core.worker_died(
                died.worker,
                evidence=died.start_error
                or f"pid {died.pid} ended with {_describe_exit(died.exit_code)}",
                counts_as_crash=is_at_fault,
                now_us=now_us,
                cause=cause,
                is_starved=is_starved,
            )
            self.perform(out)
        self._on_fatal("the supervisor has exited")

    def _log_death(self, died: WorkerDied, cause: str) -> None:
        slot = self.core.pool.get(died.worker)
        memory_max = self.core.pool.memory_max(slot) if slot is not None else 0
        is_planned = slot is not None and slot.is_leaving and not slot.cause and not cause
        (_log.info if is_planned else _log.warning)(
            "worker_stopped" if is_planned else "worker_died",
            worker=died.worker,
            pid=died.pid,
            exit=died.exit_code,
            ended_with=_describe_exit(died.exit_code),
            reason=describe_death(died.exit_code, slot, cause=cause, memory_max=memory_max),
            executions=len(slot.executions) if slot is not None else 0,
        )

    def _death_cause(self, died: WorkerDied, *, is_at_fault: bool, is_starved: bool) -> str:
        """Return the cause of a worker's death as far as it can be observed, or ''."""
        if died.exit_code == -signal.SIGALRM:
            not_stuck = "starved" if is_starved else "lease"
            return "stuck" if is_at_fault else not_stuck
        killed = died.exit_code == -signal.SIGKILL
        return (
            "memory" if killed and (died.out_of_memory or self._oom_kills.has_recent_kill()) else ""
        )

    def _sample_free_memory(self) -> None:
        if self._processes:
            self.core.pool.record_free_memory(self._processes.free_bytes())

    async def _watch_memory(self) -> None:
        self._sample_free_memory()
        sampled_us = 0
        while True:
            is_idle = self.core.is_empty
            if is_idle:
                await aligned_timers.sleep(max(self._memory_sample_s, self._heartbeat_s))
            else:
                await asyncio.sleep(self._memory_sample_s)
            if boottime_us() - sampled_us >= _OOM_SAMPLE_INTERVAL_S * 1_000_000:
                sampled_us = boottime_us()
                self._oom_kills.sample()
                self._sample_free_memory()
            for worker, pid in list(self._supervisor.pids.items()):
                memory_bytes = memory_usage.resident_bytes(pid)
                now_us = boottime_us()
                self.perform(self.core.record_memory(worker, memory_bytes, now_us=now_us))
                if self._starvation.is_due(worker, is_idle=is_idle, now_us=now_us):
                    times = cpu_starvation.read_cpu_times(pid)
                    if times is not None:
                        self._starvation.add_sample(worker, times, now_us=now_us)
                        if slot := self.core.pool.get(worker):
                            slot.waits_for_cpu = self._starvation.waits_for_cpu(worker)

    async def _report_loop(self) -> None:
        while True:
            group = await self._groups.get()
            # Retry until the report commits, because the dead worker's executions cannot run
            # anywhere before that.
            while not await self._try_report(group):
                pass
            for command in group:
                self.core.report_committed(command)
            self._update_drained()

    async def _try_report(self, group: list[c.Command]) -> bool:
        try:
            await self._forwarder.propose_with_retry(group, within_s=self._report_s)
        except MoleculeError as error:
            _log.warning("report_undelivered", reason=error.message)
            await asyncio.sleep(_RETRY_MAX_S)
            return False
        return True

    async def _tick_loop(self) -> None:
        while True:
            await aligned_timers.sleep(self._heartbeat_s)
            self.perform(self.core.tick(now_us=boottime_us()))


def _describe_exit(code: int) -> str:
    if code >= 0:
        return f"exit code {code}"
    try:
        return signal.Signals(-code).name
    except ValueError:
        return f"signal {-code}"


IDLE_BACKOFF_FACTOR: Final = 2
_HEARTBEATS_PER_LEASE: Final = 5


def heartbeat_interval_s(heartbeat_s: float, *, lease_us: int, is_idle: bool) -> float:
    """Return the heartbeat interval, which is longer when idle if the lease is long enough."""
    if not is_idle:
        return heartbeat_s
    longest_s = lease_us / 1_000_000 / _HEARTBEATS_PER_LEASE
    return max(heartbeat_s, min(heartbeat_s * IDLE_BACKOFF_FACTOR, longest_s))
