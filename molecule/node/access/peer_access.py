"""Decide what another node may read from this voter.

Members hold a replica, so they may read everything. Any other node may read only what its assigned
work needs.

Invariant: a read is refused only after this replica has caught up, because the assignment or the
membership change may not have been applied here yet.
"""

import contextlib
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Final

from molecule.cluster.node_handlers.membership_commands import is_removed
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.records.credential import CredentialName
from molecule.cluster.views import assigned_work, credential_views
from molecule.cluster.views.assigned_work import Work
from molecule.model.errors import Forbidden, NotFound, StaleToken
from molecule.model.naming.ids import Digest, NodeId
from molecule.node.access.work_credentials import WorkCredentials
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.proposer import GroupResult
from molecule.rpc.identity import Identity
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_UPLOADS_MAX: Final = 20_000
_SERVED_MAX: Final = 20_000
_CREDENTIALS: Final = "credentials:"

ProposeAll = Callable[[Sequence[Sequence[c.Command]]], Awaitable[list[GroupResult]]]


class PeerMembership:
    """The checks of whether a caller still belongs to the cluster, and in which role."""

    def __init__(self, state: Callable[[], ClusterState], addresses: MemberAddresses) -> None:
        self._state, self._addresses = state, addresses

    def certificate_refusal(self, peer: Identity) -> str | None:
        """Return a reason if the certificate belongs to a removed node whose name was reused."""
        admission = self._state().admissions.get(NodeId(peer.name))
        if admission is None or peer.valid_from_ms >= admission.certificates_from_ms:
            return None
        return (
            f"the certificate belongs to an earlier node named {peer.name}, which was removed "
            "from the cluster; join again with a new join token"
        )

    def require_certificate(self, peer: Identity) -> None:
        """Raise `Forbidden` if the certificate was superseded since the stream was opened."""
        if (reason := self.certificate_refusal(peer)) is not None:
            raise Forbidden(reason)

    def is_outsider(self, node: str) -> bool:
        """Return whether the node is known to be a worker node or to have been removed."""
        state, name = self._state(), NodeId(node)
        record = state.nodes.get(name)
        is_known = name in state.admissions or (record is not None and not record.voter)
        return is_known and not self._is_member(node)

    def _is_member(self, node: str) -> bool:
        if node in self._addresses.voters or node in self._addresses.learners:
            return True
        admission = self._state().admissions.get(NodeId(node))
        return admission is not None and admission.role == "voter" and not admission.gone


class PeerAccess(PeerMembership):
    """The access checks of the services that other nodes call."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        addresses: MemberAddresses,
        catch_up: Callable[[], Awaitable[None]],
        tests_on: Callable[[str], Iterable[w.TestConnection]],
        credentials: WorkCredentials,
    ) -> None:
        """`tests_on` returns the tests and deliveries that this leader awaits from a node."""
        super().__init__(state, addresses)
        self._catch_up, self._tests_on = catch_up, tests_on
        self._uploads: OrderedDict[tuple[str, str], None] = OrderedDict()
        self._credentials = credentials
        self._served: OrderedDict[tuple[str, Work], frozenset[str]] = OrderedDict()

    async def require_member(self, node: str, what: str) -> None:
        """Raise `Forbidden` unless the node is a voter or a learner."""
        if not await self._allows(node, lambda: False):
            raise Forbidden(f"{node} is not a voter, so it may not {what}")

    async def require_package(self, node: str, owner: str, slot: str) -> None:
        """Raise `Forbidden` unless the node's work needs the package, settings or credentials."""
        if not await self._allows(
            node, lambda: any(x.needs(owner, slot) for x in self._work(node))
        ):
            raise _not_assigned(node, owner)

    async def read_credentials(self, node: str, request: p.PackageRequest) -> bytes:
        """Return the encrypted credentials of one piece of assigned work. Raises `Forbidden`."""
        scope, environment = request.scope, request.owner.removeprefix(_CREDENTIALS)
        work = Work(environment, scope.process, scope.version, scope.connection, scope.route)
        if not await self._allows(node, lambda: work in self._work(node)):
            raise _not_assigned(node, request.owner)
        names = await self._credentials.names(work, scope.environment_digest)
        self._served[node, work] = names | self._served.pop((node, work), frozenset())
        if len(self._served) > _SERVED_MAX:
            self._served.popitem(last=False)
        encrypted = credential_views.encrypted_for_workers(self._state(), environment, names)
        return encrypted.SerializeToString()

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

    async def require_process(self, node: str, environment: str, process: str) -> None:
        """Raise `Forbidden` unless the node has work of the process."""

        def is_own(work: Work) -> bool:
            return (work.environment, work.process) == (environment, process)

        if not await self._allows(node, lambda: any(map(is_own, self._work(node)))):
            raise _not_assigned(node, f"the state of {environment}/{process}")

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

    async def propose(
        self, node: str, groups: Sequence[Sequence[c.Command]], propose_all: ProposeAll
    ) -> list[GroupResult]:
        """Commit the groups, except those that use OAuth2 tokens which the node's work does not.

        A refusal is an outcome, because an error would also fail the other groups of the batch.
        """
        if self._is_member(node):
            return await propose_all(groups)
        refused, withheld = set(), set()
        for position, group in enumerate(groups):
            for command in group:
                kind = command.WhichOneof("kind") or ""
                if kind not in ("lock_tokens", "store_tokens"):
                    continue
                body = getattr(command, kind)
                if not await self._uses_credential(node, body.environment, body.name):
                    # A rotated refresh token must not be lost because its work has just ended.
                    # The outcome contains the credential, so the node does not get to see it.
                    withheld.add(position)
                    if kind != "store_tokens" or not self._holds_lock(body):
                        refused.add(position)
        allowed = [group for position, group in enumerate(groups) if position not in refused]
        committed = iter(await propose_all(allowed))
        results = []
        for position, group in enumerate(groups):
            result = GroupResult(0, ()) if position in refused else next(committed)
            if position in withheld:
                result = GroupResult(result.index, (Rejected("not_assigned"),) * len(group))
            results.append(result)
        return results

    def _holds_lock(self, store: c.StoreTokens) -> bool:
        """Return whether the sender knows the random ID under which the tokens are locked."""
        credential = self._state().credentials.get(CredentialName(store.environment, store.name))
        return bool(store.holder and credential and credential.tokens.holder == store.holder)

    async def _uses_credential(self, node: str, environment: str, name: str) -> bool:
        for has_caught_up in (False, True):
            if has_caught_up:
                await self._catch_up()
            for work in {work for work in self._work(node) if work.environment == environment}:
                # Running work keeps the settings with which it started.
                if name in self._served.get((node, work), ()):
                    return True
                with contextlib.suppress(NotFound):
                    if name in await self._credentials.names(work):
                        return True
        return False

    async def _allows(self, node: str, is_assigned: Callable[[], bool]) -> bool:
        if self._is_member(node) or is_assigned():
            return True
        await self._catch_up()
        is_gone = is_removed(self._state(), NodeId(node))
        return not is_gone and (self._is_member(node) or is_assigned())

    def _work(self, node: str) -> Iterable[Work]:
        yield from assigned_work.of_node(self._state(), node)
        for test in self._tests_on(node):
            yield Work.of_test(test)


def _not_assigned(node: str, what: str) -> Forbidden:
    return Forbidden(f"{node} may not read {what}, because no work assigned to it needs that")
