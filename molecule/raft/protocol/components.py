"""Construct the components of a replica and wire them together.

Each component knows the shared context and the components that it notifies. Only the replica calls
all of them. This module contains no consensus rules.
"""

from dataclasses import dataclass
from typing import Self

from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.protocol.cluster_formation import Formation
from molecule.raft.protocol.durable_entries import DurableEntryTracker
from molecule.raft.protocol.elections import Elections
from molecule.raft.protocol.frame_dispatcher import FrameDispatcher
from molecule.raft.protocol.keepalive import KeepAliveRounds, KeepAlives
from molecule.raft.protocol.leader_role import LeaderRole
from molecule.raft.protocol.learner_progress import LearnerTracker
from molecule.raft.protocol.log_replication import LogReplication
from molecule.raft.protocol.membership import Membership
from molecule.raft.protocol.snapshot_policy import SnapshotTracker


@dataclass(frozen=True, slots=True)
class ReplicaComponents:
    """The components of one replica, which builds them once."""

    replication: LogReplication
    elections: Elections
    keep_alives: KeepAlives
    snapshots: SnapshotTracker
    leader: LeaderRole
    membership: Membership
    dispatcher: FrameDispatcher

    @classmethod
    def build(cls, context: ReplicaContext, formation: Formation | None, now: float) -> Self:
        """Build all components around the shared `context`."""
        replication = LogReplication(context, DurableEntryTracker(context.links))
        elections = Elections(context, deadline=now)
        elections.restart_timer(now)
        if context.is_voter and len(context.voters) == 1:
            elections.deadline = now
        keep_alives = KeepAlives(context, KeepAliveRounds(context.others, context.other_voters))
        snapshots = SnapshotTracker(pause_seconds=context.timing.keepalive)
        leader = LeaderRole(context, replication, elections, keep_alives, snapshots)
        learner_tracker = LearnerTracker(timeout_seconds=context.timing.election_max)
        membership = Membership(
            context, replication, keep_alives, leader, formation, learner_tracker
        )
        return cls(
            replication=replication,
            elections=elections,
            keep_alives=keep_alives,
            snapshots=snapshots,
            leader=leader,
            membership=membership,
            dispatcher=FrameDispatcher(context, replication, elections, keep_alives, membership),
        )
