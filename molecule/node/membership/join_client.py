"""Send membership requests to the leader: a node's own join, and changes by operators."""

import contextlib
from collections.abc import Awaitable, Callable
from typing import Protocol

import structlog

from molecule.model.errors import MoleculeError, NoLeader
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()


class MemberClients(Protocol):
    """The membership RPCs to other nodes."""

    async def join(self, node: str, *, birth: str, address: str) -> int:
        """Ask the leader `node` to add this node as a learner."""
        ...

    async def members(self, node: str) -> p.MembersReply:
        """Return the leader and the voters as known to `node`."""
        ...

    async def change(self, node: str, request: p.ChangeRequest) -> int:
        """Ask the leader `node` for a membership change."""
        ...


class JoinClient:
    """Asks the known members, one by one, to admit this node to the cluster."""

    def __init__(
        self,
        *,
        must_join: bool,
        addresses: MemberAddresses,
        clients: MemberClients,
        birth: str,
        address: str,
    ) -> None:
        self.must_join = must_join
        """Whether this node has to join. False on a founding member."""
        self.directory_id = birth
        """The ID of this node's data directory."""
        self._addresses = addresses
        self._clients = clients
        self._address = address
        self._last_rejection = ""
        self._discovered: set[str] = set()

    async def try_join(self) -> None:
        """Ask each known member in turn until the leader accepts the request."""
        for member in sorted({*self._addresses.voters, *self._discovered}):
            try:
                await self._clients.join(member, birth=self.directory_id, address=self._address)
            except NoLeader:
                await self._discover_voters(member)
                continue
            except MoleculeError as error:
                if error.message != self._last_rejection:
                    self._last_rejection = error.message
                    _log.warning("not_admitted_yet", member=member, reason=error.message)
                continue
            return

    async def _discover_voters(self, member: str) -> None:
        """Learn more voters from `member`, since the leader may have joined recently."""
        with contextlib.suppress(MoleculeError):
            for voter in (await self._clients.members(member)).voters:
                if voter.address:
                    self._addresses.add_if_unknown(voter.node, voter.address)
                    self._discovered.add(voter.node)

    @property
    def reason(self) -> str:
        """The message of the latest rejection by a member, or an empty string."""
        return self._last_rejection


class MembershipForwarder:
    """Forwards an operator's membership change from any node to the leader."""

    def __init__(
        self,
        *,
        me: str,
        leader: Callable[[], str | None],
        change_locally: Callable[[p.ChangeRequest], Awaitable[int]],
        clients: MemberClients,
    ) -> None:
        self._me = me
        self._leader = leader
        self._change_locally = change_locally
        self._clients = clients

    async def change(self, request: p.ChangeRequest) -> int:
        """Send the change to the leader once, and raise any error that the leader raises."""
        leader = self._leader()
        if leader is None:
            raise NoLeader("the cluster has no leader at the moment")
        if leader == self._me:
            return await self._change_locally(request)
        return await self._clients.change(leader, request)
