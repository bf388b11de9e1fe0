"""Send membership requests to the leader: a node's own join, and changes by operators."""

import contextlib
from collections.abc import Awaitable, Callable
from typing import Protocol

import structlog

from molecule.model.errors import MoleculeError, NoLeader
from molecule.node.addresses import Addresses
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


class Joining:
    """Asks the known members, one by one, to admit this node to the cluster."""

    def __init__(
        self,
        *,
        is_wanted: bool,
        addresses: Addresses,
        clients: MemberClients,
        birth: str,
        address: str,
    ) -> None:
        self.is_wanted = is_wanted
        """Whether this node has to join. False on a founding member."""
        self.birth = birth
        """The ID of this node's data directory."""
        self._addresses = addresses
        self._clients = clients
        self._address = address
        self._told = ""
        self._heard_of: set[str] = set()

    async def once(self) -> None:
        """Ask each known member in turn until the leader accepts the request."""
        for member in sorted({*self._addresses.voters, *self._heard_of}):
            try:
                await self._clients.join(member, birth=self.birth, address=self._address)
            except NoLeader:
                await self._hear_of_others(member)
                continue
            except MoleculeError as error:
                if error.message != self._told:
                    self._told = error.message
                    _log.warning("not_admitted_yet", member=member, reason=error.message)
                continue
            return

    async def _hear_of_others(self, member: str) -> None:
        """Learn more voters from `member`, since the leader may have joined recently."""
        with contextlib.suppress(MoleculeError):
            for voter in (await self._clients.members(member)).voters:
                if voter.address:
                    self._addresses.hear_of(voter.node, voter.address)
                    self._heard_of.add(voter.node)

    @property
    def reason(self) -> str:
        """The message of the latest rejection by a member, or an empty string."""
        return self._told


class LeaderCalls:
    """Forwards an operator's membership change from any node to the leader."""

    def __init__(
        self,
        *,
        me: str,
        leader: Callable[[], str | None],
        here: Callable[[p.ChangeRequest], Awaitable[int]],
        clients: MemberClients,
    ) -> None:
        self._me = me
        self._leader = leader
        self._here = here
        self._clients = clients

    async def change(self, request: p.ChangeRequest) -> int:
        """Send the change to the leader once, and raise any error that the leader raises."""
        leader = self._leader()
        if leader is None:
            raise NoLeader("the cluster has no leader at the moment")
        if leader == self._me:
            return await self._here(request)
        return await self._clients.change(leader, request)
