"""A deterministic Raft node that takes messages, time and syncs, and returns an `Outbox`.

The replica uses no threads, asyncio, clock or sockets; the driver or the simulator supplies them.
Everything in an `Outbox` may leave the process immediately, because output that depends on the
journal is held back until the journal is synced.
"""

from typing import Final

from molecule.model.errors import NoLeader, StorageFull, invariant
from molecule.raft.changes import Change
from molecule.raft.configuration import Configuration
from molecule.raft.duties import Duties
from molecule.raft.formation import Formation, FormationRecord
from molecule.raft.handing_out import HandingOut
from molecule.raft.journal import Journal
from molecule.raft.log import COMMAND, CONFIGURATION
from molecule.raft.outbox import Outbox, Role, SnapshotMark
from molecule.raft.parts import assemble
from molecule.raft.proposals import Proposals
from molecule.raft.settings import Bounds, Guards, Timing
from molecule.raft.snapshots import is_worth_installing, join
from molecule.raft.standing import Standing

_FOREVER: Final = float("inf")
_ALLOCATION_PAUSE_SECONDS: Final = 1.0


class Replica(Standing):
    """One node's copy of the log and its side of the Raft protocol.

    Call `tick` at `Outbox.wake_at`, and after every input unless that method says otherwise.
    """

    def __init__(
        self,
        *,
        me: str,
        formed: Configuration,
        timing: Timing,
        journal: Journal,
        snapshot: SnapshotMark | None,
        seed: int,
        now: float,
        guards: Guards | None = None,
        bounds: Bounds | None = None,
        formation: Formation | None = None,
    ) -> None:
        guards, bounds = guards or Guards(), bounds or Bounds()
        join(journal, snapshot, guards)
        self._parts = assemble(
            me=me,
            formed=formed,
            journal=journal,
            timing=timing,
            guards=guards,
            bounds=bounds,
            seed=seed,
            now=now,
            birth=None if formation is None else formation.birth,
        )
        self._core = self._parts.core
        duties = Duties.of(self._parts, formation, now)
        self._appends, self._elections = duties.appends, duties.elections
        self._keep_alives, self._snapshots = duties.keep_alives, duties.snapshots
        self._leading, self._membership = duties.leading, duties.membership
        self._dispatch = duties.dispatch
        self._formation = formation
        self._proposals = Proposals()
        self._now = now
        self._no_room_because = ""
        self._was_leader = False
        self._was_term = self.term
        self._role = Role(self.term, None, is_leader=False)
        self._handing_out = HandingOut(journal.head.index)
        self._allocate_again_at = 0.0
        self._gave_way = False
        self._frozen = False
        self._fatal: str | None = None
        self._out = Outbox(configuration=self._parts.configuration)

    # --- inputs -------------------------------------------------------------------------------

    def _passes(self, now: float) -> None:
        invariant(now >= self._now, "the monotonic clock went backwards", now=now, before=self._now)
        self._now = now

    def link_up(self, peer: str, connection: int, now: float) -> None:
        """Handle a new link to `peer`. `connection` must exceed all earlier ones for this peer."""
        self._passes(now)
        if self._frozen:
            return
        self._parts.links.up(peer, connection)
        self._appends.link_changed(peer)
        self._membership.introduce_to(peer)
        if self.is_leader and self._parts.is_member(peer):
            self._appends.probe(now, peer)
            self._after_core(now)

    def link_down(self, peer: str, connection: int, now: float) -> None:
        """Handle a closed link. A link that was already replaced is ignored."""
        self._passes(now)
        if self._frozen or not self._parts.links.down(peer, connection):
            return
        self._appends.link_changed(peer)
        self._elections.link_broke(now, peer)

    def receive(self, peer: str, connection: int, frame: bytes, now: float) -> bool:
        """Handle a serialized `RaftFrame` from `peer`, and return whether a tick is needed.

        Malformed, stale and duplicate frames are dropped.
        """
        self._passes(now)
        if self._frozen:
            return False
        heard = self._dispatch.read(peer, connection, frame)
        if heard is None:
            return False
        if not self._is_formed():
            # A node with an empty log ignores other frames until it is known to be new, not wiped.
            self._dispatch.hear_formation(now, peer, heard)
            return True
        self._dispatch.hear(now, peer, heard)
        self._after_core(now)
        return self._dispatch.is_news(heard)

    def synced(self, position: int, now: float) -> None:
        """Report that the journal write that ends at `position` is durable."""
        self._passes(now)
        self._parts.journal.synced(position)
        self._elections.sync_took(self._keep_alives.sync_ended(now))

    def sync_failed(self, message: str, now: float) -> None:
        """Report a failed write or sync. The node stops, because the disk contents are unknown."""
        self._passes(now)
        self._fatal = (
            f"cannot sync the journal: {message}. After a failed sync the contents of the "
            "disk are unknown. Fix the disk, then restart the node"
        )

    def allocated(self, now: float) -> None:
        """Report that the journal has a spare segment again."""
        self._passes(now)
        self._parts.journal.allocated()
        self._gave_way, self._no_room_because = False, ""

    def allocation_failed(self, message: str, now: float) -> None:
        """Report that a spare segment could not be allocated.

        A leader transfers leadership. The node accepts entries only until the current segment is
        full.
        """
        self._passes(now)
        self._parts.journal.allocation_failed()
        self._allocate_again_at = now + _ALLOCATION_PAUSE_SECONDS
        self._no_room_because = message
        if self.is_leader and not self._gave_way:
            self._gave_way = True
            self.transfer(now)

    def formation_record(self) -> FormationRecord:
        """Return the record that must be persisted when `Outbox.save_formation` is set."""
        invariant(self._formation is not None, "this replica has no formation state to save")
        return self._formation.record() if self._formation else FormationRecord({}, is_formed=True)

    def formation_saved(self, now: float) -> None:
        """Report that the record requested by `Outbox.save_formation` is durable."""
        self._passes(now)
        if self._formation is not None:
            self._formation.saved()
            self._parts.formed = self._parts.formed.with_births(self._formation.promised)
            self._elections.restart_timer(now)
            self._membership.introduce_to_all()

    def propose(self, data: bytes, ticket: int, now: float) -> None:
        """Append a command to the log.

        Raises NoLeader or StorageFull, in which case the command will never be committed.
        """
        self._passes(now)
        invariant(data, "a command must not be empty")
        self._refuse_unless_leading()
        self._add(COMMAND + data, ticket, now)

    def _add(self, entry: bytes, ticket: int, now: float) -> None:
        size = len(entry)
        invariant(
            size <= self._parts.bounds.entry_bytes_max,
            "the command exceeds the maximum entry size",
            size_bytes=size,
        )
        if not self._parts.journal.has_room(size, 1):
            raise StorageFull(
                "the leader's journal has no space for another entry",
                because=self._no_room_because,
            )
        index = self._parts.core.propose(now, entry)
        self._proposals.add(index, self.term, ticket)
        self._leading.log_grew = True

    def change(self, change: Change, ticket: int, now: float) -> bool:
        """Propose a membership change. Return False if it is already in effect.

        Raises the errors of `propose` and `Membership.plan`, all of which are definite.
        """
        self._passes(now)
        self._refuse_unless_leading()
        configuration = self._membership.plan(now, change)
        if configuration is None:
            return False
        if self._parts.journal.is_crowded:
            # Each segment starts with all of these configurations, so one more could fill it.
            raise StorageFull("too many membership changes since the last snapshot")
        self._add(CONFIGURATION + configuration.encode(), ticket, now)
        self._follow_configuration(now)
        return True

    def barrier(self, ticket: int, now: float, *, at_once: bool = True) -> None:
        """Start a read barrier, which completes when a majority confirms this node's leadership.

        The confirming keep-alive round starts after this call. If `at_once` is false, it is the
        next scheduled round. Raises NoLeader.
        """
        self._passes(now)
        self._refuse_unless_leading()
        self._keep_alives.barrier(ticket, at_once=at_once)

    def _refuse_unless_leading(self) -> None:
        if self._frozen or self._fatal is not None or not self.is_leader:
            raise NoLeader("this node is not the leader", leader=self.leader_id)
        if self._leading.is_handing_over:
            raise NoLeader("this node is transferring its leadership")

    def transfer(self, now: float, to: str | None = None) -> None:
        """Transfer leadership to the voter `to`, or to the first voter that has the whole log.

        Only a leader does anything, and it gives up after one election timeout. Raises
        UnknownMember.
        """
        self._passes(now)
        if self.is_leader and to != self._parts.me:
            if to is not None:
                self._membership.refuse_no_voter(to)
            self._leading.hand_over(now, to)

    def snapshot_saved(self, mark: SnapshotMark, now: float) -> None:
        """Report that the state at `mark` is durable, so that the journal can be compacted."""
        self._passes(now)
        if not self._frozen:
            self._parts.journal.cut_below(mark)

    def snapshot_offered(self, mark: SnapshotMark) -> bool:
        """Return whether to install an offered snapshot. If not, reply that this node has it."""
        return is_worth_installing(
            mark,
            commit_index=self.commit_index,
            own_snapshots=self._parts.guards.own_snapshots,
        )

    # the transfer's result
    def snapshot_sent(self, peer: str, arrived: bool, now: float) -> None:  # noqa: FBT001
        """Report the end of a transfer that `Outbox.snapshots_wanted` requested."""
        self._passes(now)
        self._snapshots.ended(now, peer)
        if arrived and self.is_leader:
            self._appends.probe(now, peer)

    def freeze(self, now: float) -> None:
        """Stop all input and output before an installed snapshot replaces the journal."""
        self._passes(now)
        self._frozen = True

    def age(self, now: float, applied_index: int) -> float | None:
        """Return the maximum staleness of the applied state in seconds.

        Return None if no leader has been heard from yet.
        """
        freshness = self._dispatch.freshness
        if self.is_leader and self._parts.commit_is_complete():
            freshness.heard(self.commit_index, as_of=self._keep_alives.rounds.majority_from(now))
        return freshness.age(now, applied_index)

    # --- ticks --------------------------------------------------------------------------------

    def round(self, now: float) -> Outbox:
        """Process timers and pending inputs, and return what the shell must do. Never blocks."""
        self._passes(now)
        known = self._formation
        refusal = known.binding_refusal if known is not None else None
        self._fatal = self._fatal or refusal
        if self._frozen or self._fatal is not None:
            return Outbox(fatal=self._fatal, is_refused=refusal is not None, wake_at=_FOREVER)
        is_formed = self._is_formed()
        if is_formed:
            self._turn(now)
        self._write(now)
        self._membership.introduce_when_changed()
        out, self._out = self._out, Outbox()
        core, journal = self._core, self._parts.journal
        durable = journal.durable_position
        if not self._parts.guards.durable_before_sending:
            durable = journal.position
        out.frames = self._parts.links.leaving(core.term, durable)
        self._hand_out(out)
        if known is not None and not is_formed:
            out.save_formation = known.take_unsaved()
        if core.term != self._role.term or core.leader_id != self._role.leader:
            self._role = out.role = Role(core.term, core.leader_id, core.is_leader)
        out.wake_at = self._wake_at(now) if is_formed else _FOREVER
        return out

    def _turn(self, now: float) -> None:
        self._elections.round(now, disk_hangs=self._keep_alives.disk_hangs(now))
        self._after_core(now)
        core = self._core
        if core.is_leader and self._leading.must_step_down(now):
            core.step_down(now)
            self._after_core(now)
        if not core.is_leader:
            # The only thing that a follower's core does on its own is to start an election.
            if core.election_deadline < now:
                self._tick(now, send=False, reachable=self._parts.links.peers_up())
            return
        send, receivers = self._leading.receivers(now)
        if send is not False or self._leading.has_to_count():
            self._tick(now, send=send, reachable=receivers)
        if core.is_leader:
            self._membership.round(now)
            self._leading.round(now, self._out)

    def _tick(self, now: float, *, send: bool | None, reachable: list[str]) -> None:
        self._core.tick(
            now, reachable=reachable, send=send, durable_index=self._parts.journal.durable_index
        )
        self._after_core(now)

    def _write(self, now: float) -> None:
        journal, guards = self._parts.journal, self._parts.guards
        if not guards.durable_journal:
            write = journal.take_write()
            if write is not None:
                # The unmodified library writes to a memory map that it never syncs.
                write.write()
                journal.synced(write.position)
        elif journal.wants_write:
            self._out.sync_to = journal.position
            self._keep_alives.sync_begun(now)
        self._out.allocate = journal.wants_allocation and now >= self._allocate_again_at

    def _hand_out(self, out: Outbox) -> None:
        index = self._core.commit_index
        if index > self._handing_out.index:
            journal, waits = self._parts.journal, self._parts.guards.durable_before_sending
            index = min(index, journal.durable_index if waits else journal.last_index)
            out.committed += self._handing_out.take(journal.log, index)
            if self._core.is_leader:
                out.settled = self._proposals.settle(journal.log, index) + out.settled
        if self._core.is_leader:
            out.barriers += self._keep_alives.answered_barriers()

    def _wake_at(self, now: float) -> float:
        is_leader = self._core.is_leader
        wake_at = self._leading.wake_at(now) if is_leader else self._elections.wake_at()
        if now < self._allocate_again_at:
            wake_at = min(wake_at, self._allocate_again_at)
        return wake_at

    def _after_core(self, now: float) -> None:
        """React to changes of configuration and role, then send the core's messages."""
        core = self._core
        if self._parts.configuration is not self._parts.counted:
            self._follow_configuration(now)
        if core.is_leader != self._was_leader or core.term != self._was_term:
            self._follow_role(now)
        self._dispatch.core_said(now)

    def _follow_role(self, now: float) -> None:
        core = self._core
        if self._was_leader:
            self._lose_leadership(now)
        if core.is_leader:
            self._leading.begin(now)
            self._membership.begin()
        self._was_leader, self._was_term = core.is_leader, core.term

    def _follow_configuration(self, now: float) -> None:
        was_voter = self._parts.is_voter
        configuration = self._membership.follow(now)
        if configuration is not None:
            self._out.configuration = configuration
            if self._parts.is_voter and not was_voter:
                self._elections.restart_timer(now)

    def _lose_leadership(self, now: float) -> None:
        index = min(self.commit_index, self._parts.journal.durable_index)
        self._out.settled += self._proposals.settle(self._parts.journal.log, index)
        self._out.settled += self._proposals.lose()
        self._out.barriers += self._keep_alives.lose_barriers()
        self._leading.end()
        self._elections.restart_timer(now)

    def _is_formed(self) -> bool:
        return self._formation is None or self._formation.is_formed
