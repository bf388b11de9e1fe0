"""The asyncio shell that gives a replica messages, time and syncs, and executes its outbox.

The driver makes no consensus decisions. Only two threads touch the journal's files: one writes and
syncs, the other allocates and deletes segments. The loop wakes on inputs and deadlines instead of
polling.
"""

import asyncio
import secrets
import time
from collections.abc import AsyncIterator, Callable, Mapping

import structlog

from molecule.model.errors import BrokenInvariant, NoLeader, Overloaded
from molecule.raft.model.configuration import Configuration
from molecule.raft.model.interfaces import (
    Metrics,
    NoMetrics,
    SnapshotSender,
    SnapshotStore,
    StateMachine,
    Transport,
)
from molecule.raft.model.outbox import Outbox, Role, SnapshotMark
from molecule.raft.model.settings import RaftLimits, Timing
from molecule.raft.persistence.journal import Segment
from molecule.raft.protocol.replica import Replica
from molecule.raft.runtime.applier import Applier
from molecule.raft.runtime.data_directory import DataDirectory
from molecule.raft.runtime.disk_tasks import DiskTasks
from molecule.raft.runtime.io_threads import DoneCallback, IoThreads
from molecule.raft.runtime.snapshot_transfers import SnapshotTransfers
from molecule.raft.runtime.takeover_api import TakeoverApi
from molecule.raft.runtime.waiters import Waiters
from molecule.telemetry import logs

_log = structlog.get_logger()


class RaftDriver(TakeoverApi):
    """Runs one voter or learner on an asyncio loop. Call all methods from that loop."""

    def __init__(
        self,
        *,
        folder: DataDirectory,
        timing: Timing,
        snapshot: SnapshotMark | None,
        state_machine: StateMachine,
        transport: Transport,
        snapshot_sender: SnapshotSender,
        snapshot_store: SnapshotStore,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None] | None = None,
        on_installed: Callable[[SnapshotMark], None],
        metrics: Metrics | None = None,
        bounds: RaftLimits | None = None,
        proposals_max: int = 50_000,
        apply_slice_seconds: float = 0.005,
        addresses: Mapping[str, str] | None = None,
    ) -> None:
        """Create a driver that is not running yet.

        `addresses` holds the addresses of the founding voters or, for a joining node, of the
        members it was configured with. It is ignored once the log contains a configuration.
        """
        self._directory = folder
        self._timing, self._snapshot = timing, snapshot
        self._transport = transport
        self._transfers = SnapshotTransfers(folder, snapshot_sender, snapshot_store)
        self._on_fatal = on_fatal
        self._on_refused = on_refused or on_fatal
        """Called instead of `on_fatal` when a restart would fail in the same way."""
        self._on_installed = on_installed
        self._metrics = metrics or NoMetrics()
        self._limits = bounds or RaftLimits()
        self._proposals_max = proposals_max
        self._addresses = dict(addresses or {})
        self._role_callbacks: list[Callable[[Role], None]] = []
        self._configuration_callbacks: list[Callable[[Configuration], None]] = []
        self._waiters = Waiters()
        self._applier = Applier(
            state_machine, self._waiters.deliver_result, slice_seconds=apply_slice_seconds
        )
        self._is_started = self._is_running = False
        self._has_replica = False
        """False until the journal is recovered. A shutdown may ask for the leader before that."""
        self.preferred_successor: Callable[[], str | None] = lambda: None
        """Returns the target of a leadership transfer that names none, or None for any voter."""
        self._tick_is_due = self._slice_is_due = False
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = float("inf")

    # --- lifecycle ----------------------------------------------------------------------------

    async def start(self) -> None:
        """Recover the journal and start the replica. Links may be reported afterwards.

        Raises DamagedData.
        """
        self._loop = asyncio.get_running_loop()
        self._threads = IoThreads(self._loop)
        journal, self._files = await asyncio.to_thread(self._directory.open_journal, self._limits)
        identity = self._directory.identity
        self._formation = identity.resume_formation()
        self._replica = Replica(
            me=identity.node,
            initial_configuration=identity.initial_configuration(self._addresses),
            timing=self._timing,
            journal=journal,
            snapshot=self._snapshot,
            seed=secrets.randbits(63),
            now=self._loop.time(),
            bounds=self._limits,
            formation=self._formation,
        )
        self._disk = DiskTasks(
            replica=self._replica,
            directory=self._directory,
            threads=self._threads,
            metrics=self._metrics,
            now=self._loop.time,
            wrap_callback=self._wrap_callback,
            fail=self._fail,
            require_running=self._require_running,
        )
        self._applier.applied_index, self.archive_buffer = (
            journal.head.index,
            journal.archive_buffer,
        )
        self._is_started = self._is_running = self._has_replica = True
        # This task runs until stop(), because snapshot transfers outlast any single call.
        self._sender = self._loop.create_task(
            self._transfers.send_all(journal.log.configuration_at, self._snapshot_ended),
            name="raft-snapshots",
        )
        self._wake()

    async def stop(self) -> None:
        """Stop immediately, without transferring leadership. Calling it twice is safe."""
        if not self._is_started:
            return
        self._is_started = False
        self._halt()
        self._sender.cancel()
        await asyncio.gather(self._sender, return_exceptions=True)
        await self._threads.stop()
        self._files.close()

    def _halt(self) -> None:
        self._is_running = False
        if self._timer is not None:
            self._timer.cancel()
        self._waiters.abandon()
        self._disk.wake_space_waiters()

    def _fail(
        self, message: str, *, is_refused: bool = False, cause: BaseException | None = None
    ) -> None:
        if self._is_running:
            if cause is not None and logs.if_unexpected(cause):
                _log.error("raft_failed", exc_info=cause)
            self._halt()
            (self._on_refused if is_refused else self._on_fatal)(message)

    # --- status -------------------------------------------------------------------------------

    @property
    def term(self) -> int:
        """The current Raft term. Use it only in logs and metrics."""
        return self._replica.term

    @property
    def is_leader(self) -> bool:
        """Whether this node won the latest election that it knows of."""
        return self._has_replica and self._replica.is_leader

    @property
    def leader_id(self) -> str | None:
        """The leader of the current term, or None if it is not known."""
        return self._replica.leader_id if self._has_replica else None

    def has_live_leader(self) -> bool:
        """Return whether the leader was heard from recently. `leader_id` may name a dead node."""
        return self._has_replica and self._replica.has_live_leader(self._loop.time())

    @property
    def commit_index(self) -> int:
        """The highest index known to be committed."""
        return self._replica.commit_index

    @property
    def applied_index(self) -> int:
        """The highest index that the state machine has applied."""
        return self._applier.applied_index

    def age_s(self) -> float | None:
        """Return the maximum staleness of the applied state in seconds.

        Return None if no leader has been heard from yet.
        """
        # Known limit: the event loop's clock stops during a machine suspend, so this age is too
        # small until the voter hears from a leader or times out. Leases, rate permits and fresh
        # reads do not depend on it.
        return self._replica.age(self._loop.time(), self.applied_index)

    @property
    def is_formed(self) -> bool:
        """Whether this node is part of a cluster, either as a founder or as an admitted member."""
        return self._directory.identity.formation.is_formed

    @property
    def join_wait_reason(self) -> str | None:
        """Why this joining node is not admitted yet, according to the last member it heard from."""
        return self._formation.join_wait_reason

    def on_role(self, callback: Callable[[Role], None]) -> None:
        """Register `callback` to run on the loop after every change of term or leader."""
        self._role_callbacks.append(callback)

    # --- client calls -------------------------------------------------------------------------

    async def propose(self, data: bytes) -> object:
        """Commit `data` and return the result of applying it to the local state machine.

        Raises NoLeader, Overloaded, StorageFull or OutcomeUnknown. Only after OutcomeUnknown may
        the entry have been committed, or be committed later.
        """
        self._require_running()
        if self._waiters.count >= self._proposals_max:
            raise Overloaded(
                "too many proposals are waiting to be committed", limit=self._proposals_max
            )
        ticket = self._waiters.next_ticket()
        await self._disk.propose(data, ticket)
        future: asyncio.Future[object] = self._loop.create_future()
        self._waiters.add_proposal(ticket, future, time.monotonic())
        self._wake()
        return await future

    async def barrier(self, *, at_once: bool = True) -> int:
        """Return a locally applied index that covers every commit before this call (ReadIndex).

        If `at_once` is false, wait for the next scheduled keep-alive round instead of starting one.
        Raises NoLeader.
        """
        self._require_running()
        ticket = self._waiters.next_ticket()
        self._replica.barrier(ticket, self._loop.time(), at_once=at_once)
        future: asyncio.Future[int] = self._loop.create_future()
        self._waiters.add_barrier(ticket, future)
        if at_once:
            self._wake()
        return await future

    async def until_applied(self, index: int) -> None:
        """Wait until the entry at `index` is applied locally. Raises NoLeader if the node stops."""
        self._require_running()
        if index > self.applied_index:
            future: asyncio.Future[int] = self._loop.create_future()
            self._waiters.until_applied(index, future)
            await future

    async def until_on_standby(self, index: int) -> None:
        """Send the log to the standby at once, and wait until a majority of it has `index` on disk.

        The wait has no time limit, even without a standby. Raises NoLeader if this node does not
        lead, or stops leading.
        """
        self._require_running()
        if self.is_leader and index <= self._replica.standby_index:
            return
        self._replica.flush_standby(index)
        future: asyncio.Future[int] = self._loop.create_future()
        self._waiters.on_standby[future] = index
        self._wake()
        try:
            await future
        finally:
            del self._waiters.on_standby[future]

    def transfer_leadership(self, to: str | None = None) -> None:
        """Start a leadership transfer to the voter `to`, or to the most up-to-date voter.

        Only a leader does anything. `on_role` callbacks report the result. Raises UnknownMember.
        """
        self._replica.transfer_leadership(self._loop.time(), to or self.preferred_successor())
        self._wake()

    def snapshot_saved(self, mark: SnapshotMark) -> None:
        """Report that the state at `mark` is durable, so that the journal can be compacted."""
        self._replica.snapshot_saved(mark, self._loop.time())
        self._wake()

    def start_segment(self) -> Segment | None:
        """Continue the journal in a new segment. Return None if that is not possible yet."""
        self._require_running()
        self._wake()
        return self._replica.start_segment()

    def has_segments_before(self, segment: Segment) -> bool:
        """Return whether the file of an earlier journal segment may still exist."""
        return self._replica.journal.has_segments_before(segment)

    def _require_running(self) -> None:
        if not self._is_running:
            raise NoLeader("Raft is not running on this node")

    # --- links --------------------------------------------------------------------------------

    def link_up(self, peer: str, connection: int) -> None:
        """Report that a link to `peer` opened. Connection numbers increase for each peer."""
        if self._is_running:
            self._replica.link_up(peer, connection, self._loop.time())
            self._wake()

    def link_down(self, peer: str, connection: int) -> None:
        """Report that a link to `peer` closed."""
        if self._is_running:
            self._replica.link_down(peer, connection, self._loop.time())
            self._wake()

    def receive(self, peer: str, connection: int, frame: bytes) -> None:
        """Handle a frame that arrived from an authenticated peer on the given connection."""
        if not self._is_running:
            return
        try:
            if self._replica.receive(peer, connection, frame, self._loop.time()):
                self._wake()
        # the core may be left inconsistent
        except (Exception, BrokenInvariant) as error:  # noqa: BLE001
            self._fail(f"Raft failed while handling a frame from {peer}: {error!r}", cause=error)

    # --- ticks --------------------------------------------------------------------------------

    def _wake(self) -> None:
        """Schedule one tick for all inputs that arrive in this iteration of the event loop."""
        if not self._tick_is_due and self._is_running:
            self._tick_is_due = True
            self._loop.call_soon(self._tick)

    def _tick(self) -> None:
        self._tick_is_due = False
        if not self._is_running:
            return
        try:
            self._execute_outbox(self._replica.tick(self._loop.time()))
        # it is unsafe to continue
        except (Exception, BrokenInvariant) as error:  # noqa: BLE001
            self._fail(f"Raft failed: {error!r}", cause=error)

    def _execute_outbox(self, out: Outbox) -> None:
        if out.fatal is not None:
            self._fail(out.fatal, is_refused=out.is_refused)
            return
        if out.sync_to is not None:
            self._disk.write()
        for frame in out.frames:
            self._transport.send(frame.peer, frame.connection, frame.data)
        if out.allocate:
            self._disk.allocate()
        if out.save_formation:
            self._disk.save_formation()
        for settled in out.proposal_results:
            seconds = self._waiters.resolve_proposal(settled, time.monotonic())
            if seconds is not None:
                self._metrics.committed(seconds)
        for answer in out.barriers:
            self._waiters.resolve_barrier(answer, self.applied_index)
        if self._waiters.on_standby:
            self._waiters.notify_standby(self._replica.standby_index, is_leader=self.is_leader)
        for peer in out.snapshots_wanted:
            self._transfers.request(peer)
        if out.configuration is not None:
            self._publish_configuration(out.configuration)
        if out.role is not None:
            self._metrics.role_changed(out.role.term, out.role.leader)
            for callback in self._role_callbacks:
                callback(out.role)
        if out.committed:
            self._applier.extend(out.committed)
            self._start_applying(after_sending=bool(out.frames))
        self._set_timer(out.wake_at)

    def _publish_configuration(self, configuration: Configuration) -> None:
        # A joining node has no members in its log yet, so it uses its configured peers.
        self._transport.set_peers(configuration.addresses or self._addresses)
        for callback in self._configuration_callbacks:
            callback(configuration)

    def _set_timer(self, wake_at: float) -> None:
        """Schedule the next tick, but keep an earlier timer until it is about to fire.

        Resetting the timer for every message is too costly, and so is waking an idle process early.
        """
        left_s = self._timer_at - self._loop.time()
        if wake_at == self._timer_at and left_s > 0:
            return
        if wake_at > self._timer_at and left_s > 1.5 * self._timing.keepalive:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = wake_at
        if wake_at < float("inf"):
            self._timer = self._loop.call_at(wake_at, self._timer_fired)

    def _timer_fired(self) -> None:
        self._timer, self._timer_at = None, float("inf")
        self._wake()

    def _start_applying(self, *, after_sending: bool) -> None:
        if self._slice_is_due:
            return
        if after_sending:
            # Let the links' tasks send the commit index first, so that all voters apply at once.
            self._slice_is_due = True
            self._loop.call_soon(self._apply_slice)
        else:
            self._apply_slice()

    def _apply_slice(self) -> None:
        """Apply entries for a few milliseconds, then yield to the event loop."""
        self._slice_is_due = False
        if not self._is_running:
            return
        try:
            self._slice_is_due = self._applier.apply_slice()
        # replicas would diverge
        except (Exception, BrokenInvariant) as error:  # noqa: BLE001
            self._fail(f"cannot apply log entry {self.applied_index + 1}: {error!r}", cause=error)
            return
        self._waiters.notify_applied(self.applied_index)
        if self._slice_is_due:
            self._loop.call_soon(self._apply_slice)

    # --- threads ------------------------------------------------------------------------------

    def _wrap_callback(self, done: DoneCallback) -> DoneCallback:
        """Wrap a thread's completion callback so that it is skipped if the driver has stopped."""

        def on_done(error: BaseException | None, seconds: float) -> None:
            if self._is_running:
                done(error, seconds)
                self._wake()

        return on_done

    # --- snapshots ----------------------------------------------------------------------------

    # the transfer's result
    def _snapshot_ended(self, peer: str, arrived: bool) -> None:  # noqa: FBT001
        if self._is_running:
            self._replica.snapshot_sent(peer, arrived, self._loop.time())
            self._wake()

    async def receive_snapshot(
        self, peer: str, mark: SnapshotMark, chunks: AsyncIterator[bytes]
    ) -> bool:
        """Receive a snapshot from `peer`. Return True if this node durably has that state.

        After an installation the driver stops and calls `on_installed`, and the process must
        restart. An error raised by `chunks` propagates and leaves everything unchanged.
        """
        if not self._is_running:
            return False
        if not self._replica.snapshot_offered(mark, peer):
            return True

        def installed(error: BaseException | None) -> None:
            if error is not None:
                self._fail(
                    f"cannot install the snapshot at index {mark.index} from {peer}: {error}",
                    cause=error,
                )
            elif self._is_running:
                self._halt()
                self._on_installed(mark)

        replica, threads = self._replica, self._threads
        return await self._transfers.receive(replica, threads, mark, chunks, installed, peer=peer)
