"""Admit joining nodes, promote learners, remove members, and move the votes in a switchover.

Raft validates each change against its log. This module checks what Raft cannot know: whether a node
was admitted with a join token, and whether it has every referenced document.

Invariant: a learner is promoted only when it has every document that was referenced at some
recent moment. A standby replica is never promoted.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol

import structlog

from molecule.cluster.rules.executions.data_loss_window import may_be_lost
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import Draining, Forbidden, MoleculeError, NoLeader, NotFound
from molecule.model.naming.ids import NodeId
from molecule.model.naming.locations import DEFAULT_LOCATION
from molecule.node.clocks import aligned_timers
from molecule.node.membership import locations
from molecule.node.membership.join_client import JoinClient
from molecule.node.replication import rejections
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.proposer import GroupResult
from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.membership_changes import Change, Demote, MarkSeeded, SetStandby
from molecule.raft.protocol.learner_progress import LearnerProgress
from molecule.rpc.document_service import MissingDocuments
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_CHECK_INTERVAL_S = 0.5
_RECENT_S = 2.0
_SWITCHOVER_INTERVAL_S = 0.05
"""The pause after a step of a switchover. The votes are split between the locations meanwhile."""
_TRANSFER_RETRY_S = 5.0
"""The pause after a failed leadership transfer, which blocked writes for an election timeout."""

Propose = Callable[[Sequence[c.Command]], Awaitable[GroupResult]]


class RaftGroup(Protocol):
    """The part of the Raft driver that changes the membership."""

    @property
    def is_leader(self) -> bool:
        """Whether this node is currently the Raft leader."""
        ...

    @property
    def is_formed(self) -> bool:
        """Whether this node takes part in a Raft group."""
        ...

    @property
    def applied_index(self) -> int:
        """The index of the last entry applied on this node."""
        ...

    @property
    def configuration(self) -> Configuration:
        """The membership configuration in effect on this node."""
        ...

    @property
    def is_change_committed(self) -> bool:
        """Whether the current configuration is known to be committed."""
        ...

    def learners(self) -> tuple[LearnerProgress, ...]:
        """Return the replication progress of each learner."""
        ...

    async def add_learner(self, learner: Member) -> Configuration:
        """Add a joining node as a learner, which replicates the log but does not vote."""
        ...

    async def promote(self, node: str) -> Configuration:
        """Promote a learner to voter."""
        ...

    async def remove(self, node: str) -> Configuration:
        """Remove a member."""
        ...

    async def change(self, change: Change) -> Configuration:
        """Commit any change of the configuration."""
        ...

    def transfer_leadership(self, to: str | None = None) -> None:
        """Transfer leadership to another voter."""
        ...


class MembershipManager:
    """Manages the membership. Apart from joining, it acts only while this node is the leader."""

    def __init__(
        self,
        *,
        me: str,
        group: RaftGroup,
        state: Callable[[], ClusterState],
        addresses: MemberAddresses,
        missing_at: Callable[[str, int], Awaitable[MissingDocuments]],
        propose: Propose,
        limits: Limits,
    ) -> None:
        self._me = me
        self._group = group
        self._state = state
        self._addresses = addresses
        self._missing_at = missing_at
        self._limits = limits
        self._propose = propose
        self._transfer_at_s = 0.0
        self._lacked: dict[str, tuple[float, frozenset[str]]] = {}
        """When each member was last checked, and the documents that it lacked then."""
        self.missing_documents: dict[str, int] = {}
        """On the leader, the number of referenced documents that each learner lacked when last
        asked.
        """

    # ---- Requests handled by the leader

    async def admit(
        self,
        node: str,
        *,
        birth: str,
        address: str,
        location: str = DEFAULT_LOCATION,
        is_auto_admitted: bool = False,
    ) -> int:
        """Add a joining node as a learner, or raise `Forbidden` if no join token admitted it."""
        self._require_leader()
        admission = self._state().admissions.get(NodeId(node))
        is_exempt = is_auto_admitted or self._group.configuration.member(node) is not None
        if not is_exempt and (admission is None or admission.gone or admission.role != "voter"):
            raise Forbidden(
                f"{node} was not admitted as a voter: join with a token from `molecule "
                "cluster token`"
            )
        is_new = self._group.configuration.member(node) is None
        standby = is_new and await self._prepare_location(location)
        learner = Member(node, address, birth, standby=standby, seeding=standby)
        return (await self._group.add_learner(learner)).index

    async def _prepare_location(self, location: str) -> bool:
        """Return whether `location` is the standby location, declaring it first if necessary."""
        state, configuration = self._state(), self._group.configuration
        voters = configuration.voter_ids
        if not locations.joins_as_standby(
            state, location, voters=voters, standby=configuration.standby_ids
        ):
            return False
        (active,) = locations.voter_locations(state, voters)
        declare = c.DeclareStandby(active=active, standby=location)
        rejections.require_applied(
            await self._propose([c.Command(version=1, declare_standby=declare)])
        )
        return True

    def check_api_sender(self, node: str) -> None:
        """Raise if `node` may not forward API requests.

        Raises `Forbidden` for a worker node, which has no API. Raises `Draining` for a node that
        has left: its API stays open until it is stopped, and its callers should use another node.
        """
        self._require_leader()
        admission = self._state().admissions.get(NodeId(node))
        if admission is not None and admission.role != "voter":
            raise Forbidden(f"{node} is a worker node and may not send operator commands")
        is_admitted = admission is not None and not admission.gone
        if not is_admitted and self._group.configuration.member(node) is None:
            raise Draining(f"{node} is no longer a member of this cluster: use another node")

    async def remove(self, node: str) -> int:
        """Remove a member. Removing a node that is not a member succeeds without a change."""
        self._require_leader()
        configuration = self._group.configuration
        if configuration.member(node) is None:
            return configuration.index
        return (await self._group.remove(node)).index

    def transfer(self, to: str) -> int:
        """Transfer leadership to voter `to`, or to any other voter if `to` is empty."""
        self._require_leader()
        if to and not self._group.configuration.is_voter(to):
            raise NotFound(
                f"{to} is not a voter; the voters are {', '.join(self._addresses.voters)}"
            )
        self._group.transfer_leadership(to or None)
        return self._group.configuration.index

    def _require_leader(self) -> None:
        if not self._group.is_leader:
            raise NoLeader(f"node {self._me} is not the leader")

    # ---- Background work

    async def run(self, join_client: JoinClient) -> None:
        """Join the cluster if needed, then promote learners whenever this node leads."""
        while join_client.must_join and not self._has_joined(join_client.directory_id):
            await join_client.try_join()
            await asyncio.sleep(_CHECK_INTERVAL_S)
        while True:
            await aligned_timers.sleep(_CHECK_INTERVAL_S)
            if not self._group.is_leader:
                self.missing_documents.clear()
                self._transfer_at_s = 0.0
                continue
            await self._advance_learners()
            while await self._advance_switchover():
                await asyncio.sleep(_SWITCHOVER_INTERVAL_S)
                await self._advance_learners()

    async def _advance_learners(self) -> None:
        for learner in self._group.learners():
            if learner.answers_in_time and not learner.needs_snapshot:
                await self._advance_if_complete(learner.node)

    async def _advance_switchover(self) -> bool:
        """Take the next step of a switchover, and return whether the configuration changed."""
        state, group = self._state(), self._group
        started_index = state.locations.switchover_index
        # A new leader's state may still be older than its configuration.
        if (
            not (started_index and group.is_leader)
            or group.applied_index < group.configuration.index
        ):
            return False
        now_s = asyncio.get_running_loop().time()
        try:
            match step := locations.next_step(state, group.configuration, leader=self._me):
                case SetStandby():
                    await group.change(step)
                    return True
                case Demote() if await self._majority_has_documents(without=step.node):
                    self._lacked.clear()  # The next check must cover the documents up to now.
                    await group.change(step)
                    return True
                case locations.TransferLeadership() if now_s >= self._transfer_at_s:
                    self._transfer_at_s = now_s + _TRANSFER_RETRY_S
                    group.transfer_leadership()
                case locations.Finish() if await self._majority_has_documents():
                    finish = c.FinishSwitchover(started_index=started_index)
                    await self._propose([c.Command(version=1, finish_switchover=finish)])
                    _log.info("switchover_finished", location=state.locations.active)
        except MoleculeError as error:
            _log.info("switchover_delayed", reason=error.message)
        return False

    async def _majority_has_documents(self, without: str = "") -> bool:
        """Return whether the voters need neither `without` nor a former voter for any document."""
        members = sorted(self._group.configuration.voters, key=lambda voter: voter.standby)
        voters = [member.node for member in members if member.node != without]
        complete = 0
        for voter in voters:
            with contextlib.suppress(MoleculeError):
                complete += await self._has_documents(voter)
            if 2 * complete > len(voters):
                return True
        return False

    def _has_joined(self, directory_id: str) -> bool:
        """Return whether this node has joined permanently.

        An uncommitted entry that added this node may be lost together with its leader.
        """
        group = self._group
        member = group.configuration.member(self._me)
        if not group.is_formed or member is None or member.birth not in ("", directory_id):
            return False
        # A voter has joined permanently, because promotion requires the learner entry to be
        # committed.
        return group.is_change_committed or group.configuration.is_voter(self._me)

    async def _has_documents(self, node: str) -> bool:
        """Return whether `node` has every document that was referenced at this or the last check.

        Under load, the newest documents are always still on their way.
        """
        now_s = asyncio.get_running_loop().time()
        earlier = self._lacked.pop(node, None)
        missing = await self._missing_at(node, self._group.applied_index)
        self.missing_documents[node] = missing.count
        if missing.count > len(missing.digests):
            return False
        lacked = missing.digests - await self._lost_among(missing.digests)
        self._lacked[node] = (now_s, lacked)
        is_recent = earlier is not None and now_s - earlier[0] < _RECENT_S
        return not (lacked & earlier[1] if earlier and is_recent else lacked)

    async def _lost_among(self, digests: frozenset[str]) -> frozenset[str]:
        """Return the documents that no voter has had since a promotion or a recovery."""
        lost = frozenset(digest for digest in digests if may_be_lost(self._state(), digest))
        for voter in self._group.configuration.voter_ids:
            if lost:
                lost &= (await self._missing_at(voter, self._group.applied_index)).digests
        return lost

    async def _advance_if_complete(self, node: str) -> None:
        """Promote a learner that has its documents. A standby replica is only marked as seeded."""
        member = self._group.configuration.member(node)
        is_standby = member is not None and member.standby
        if member is not None and is_standby and not member.seeding:
            return
        try:
            if not await self._has_documents(node):
                return
            if is_standby:
                await self._group.change(MarkSeeded(node))
                return
            await self._group.promote(node)
        except MoleculeError as error:
            _log.info("learner_not_promoted", node=node, reason=error.message)
        else:
            self.missing_documents.pop(node, None)
            _log.info("learner_promoted", node=node)

    def role(self, *, must_join: bool, birth: str) -> str:
        """Return this node's role: `voter`, `learner`, `standby`, or `newcomer` while joining."""
        if must_join and not self._group.is_formed:
            return "newcomer"
        # A configuration from before this node joined omits it, or lists the voter that it
        # replaces. The node is a voter only once a configuration lists it with its own data
        # directory ID.
        member = self._group.configuration.member(self._me)
        if must_join and (member is None or member.birth not in ("", birth)):
            return "learner"
        if member is not None and member.standby and not member.seeding:
            return "standby"
        return "voter" if self._me in self._addresses.voters else "learner"

    def view(self) -> Mapping[str, Any]:
        """Return the voters and the learners. Learner progress is known only on the leader."""
        standby = self._group.configuration.standby_ids
        progress = {learner.node: learner for learner in self._group.learners()}
        return {
            "voters": list(self._addresses.voters),
            "learners": [
                _learner_view(node, progress.get(node), self.missing_documents.get(node))
                for node in self._addresses.learners
                if node not in standby
            ],
            "standby": list(standby),
        }


def _learner_view(
    node: str, progress: LearnerProgress | None, missing_count: int | None
) -> dict[str, Any]:
    if progress is None:
        return {"id": node, "log_index": 0, "log_end": 0, "missing_documents": 0, "waits_for": ""}
    if progress.needs_snapshot:
        waits_for = "snapshot"
    elif not progress.answers_in_time:
        waits_for = "log"
    else:
        waits_for = "documents" if missing_count else "promotion"
    return {
        "id": node,
        "log_index": progress.match_index,
        "log_end": progress.last_index,
        "missing_documents": missing_count or 0,
        "waits_for": waits_for,
    }
