"""Decide what another node may read from this voter.

Members hold a replica, so they may read everything. Any other node may read only what its assigned
work needs.

Invariant: a read is refused only after this replica has caught up, because the assignment or the
membership change may not have been applied here yet.
"""

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Final

from molecule.cluster.node_handlers.membership_commands import is_removed
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.views import assigned_work
from molecule.cluster.views.assigned_work import Work
from molecule.model.errors import Forbidden, StaleToken
from molecule.model.naming.ids import Digest, NodeId
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_UPLOADS_MAX: Final = 20_000


class PeerAccess:
    """The access checks of the services that other nodes call."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        addresses: MemberAddresses,
        catch_up: Callable[[], Awaitable[None]],
        tests_on: Callable[[str], Iterable[w.TestConnection]],
    ) -> None:
        """`tests_on` returns the tests and deliveries that this leader awaits from a node."""
        self._state, self._addresses = state, addresses
        self._catch_up, self._tests_on = catch_up, tests_on
        self._uploads: OrderedDict[tuple[str, str], None] = OrderedDict()

    def is_outsider(self, node: str) -> bool:
        """Return whether the node is known to be a worker node or to have been removed."""
        state, name = self._state(), NodeId(node)
        record = state.nodes.get(name)
        is_known = name in state.admissions or (record is not None and not record.voter)
        return is_known and not self._is_member(node)

    async def require_member(self, node: str, what: str) -> None:
        """Raise `Forbidden` unless the node is a voter or a learner."""
        if not await self._allows(node, lambda: False):
            raise Forbidden(f"{node} is not a voter, so it may not {what}")

    async def require_package(self, node: str, owner: str, slot: str) -> None:
        """Raise `Forbidden` unless the node's work needs the package, settings or credentials."""
        if not await self._allows(
            node, lambda: any(work.needs(owner, slot) for work in self._work(node))
        ):
            raise _not_assigned(node, owner)

    async def require_document(self, node: str, digest: str) -> None:
        """Raise `Forbidden` unless the node's work refers to the document or has written it."""

        def is_allowed() -> bool:
            state = self._state()
            if (node, digest) in self._uploads or assigned_work.refers_to(state, node, digest):
                return True
            # No record owns a document before its checkpoint, and a restart forgets the uploads.
            return Digest(digest) not in state.documents and any(self._work(node))

        if not await self._allows(node, is_allowed):
            raise _not_assigned(node, f"the document {digest}")

    def record_upload(self, node: str, digest: str) -> None:
        """Let a node read a document back, since it has proved that it knows the content."""
        if not self._is_member(node):
            self._uploads[node, digest] = None
            self._uploads.move_to_end((node, digest))
            if len(self._uploads) > _UPLOADS_MAX:
                self._uploads.popitem(last=False)

    async def require_group(self, node: str, name: str) -> None:
        """Raise `Forbidden` unless one of the node's triggers may read the queue or group."""
        if not await self._allows(
            node, lambda: assigned_work.may_read_group(self._state(), node, name)
        ):
            raise _not_assigned(node, name)

    async def require_execution(self, node: str, request: w.GateAsk | w.DispatchAsk) -> None:
        """Raise `StaleToken` unless the node runs the execution that makes the request."""
        execution, environment = request.execution, request.environment
        if not await self._allows(
            node, lambda: assigned_work.runs(self._state(), node, execution, environment)
        ):
            raise StaleToken(
                f"{node} does not run {execution} in {environment}", held=request.token
            )

    def check_commands(self, node: str, commands: Sequence[c.Command]) -> None:
        """Raise `Forbidden` if a worker node acts for work that is not assigned to it."""
        if self._is_member(node):
            return
        for command in commands:
            if assigned_work.acts_for_other_work(self._state(), node, command):
                raise Forbidden(
                    f"{node} may not send {command.WhichOneof('kind')} for work that is not "
                    "assigned to it"
                )

    def visible_result(
        self, node: str, commands: Sequence[c.Command], result: GroupResult
    ) -> GroupResult:
        """Withhold the encrypted credential that a token command returns, unless work needs it.

        The command itself is applied, because a rotated refresh token must not be lost when its
        execution has just ended.
        """
        if self._is_member(node):
            return result
        outcomes = list(result.outcomes)
        for position, command in enumerate(commands):
            if (kind := command.WhichOneof("kind") or "") in ("lock_tokens", "store_tokens"):
                environment = getattr(command, kind).environment
                if all(work.environment != environment for work in self._work(node)):
                    outcomes[position] = Rejected("unknown_credential")
        return GroupResult(result.index, tuple(outcomes))

    async def _allows(self, node: str, is_assigned: Callable[[], bool]) -> bool:
        if self._is_member(node) or is_assigned():
            return True
        await self._catch_up()
        is_gone = is_removed(self._state(), NodeId(node))
        return not is_gone and (self._is_member(node) or is_assigned())

    def _is_member(self, node: str) -> bool:
        if node in self._addresses.voters or node in self._addresses.learners:
            return True
        admission = self._state().admissions.get(NodeId(node))
        return admission is not None and admission.role == "voter" and not admission.gone

    def _work(self, node: str) -> Iterable[Work]:
        yield from assigned_work.of_node(self._state(), node)
        for test in self._tests_on(node):
            yield Work(test.environment, test.process, test.version)


def _not_assigned(node: str, what: str) -> Forbidden:
    return Forbidden(f"{node} may not read {what}, because no work assigned to it needs that")
