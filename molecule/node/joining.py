"""Calls about members that must reach the leader: a newcomer's own, and what people ask for."""

import contextlib
from collections.abc import Awaitable, Callable
from typing import Protocol

import structlog

from molecule.model.errors import MoleculeError, NoLeader
from molecule.node.addresses import Addresses
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()


class MemberClients(Protocol):
    """The calls to other nodes that are needed here."""

    async def join(self, node: str, *, birth: str, address: str) -> int:
        """Ask the leader `node` to let a newcomer receive the log."""
        ...

    async def members(self, node: str) -> p.MembersReply:
        """Who leads and who votes, as `node` knows it."""
        ...

    async def change(self, node: str, request: p.ChangeRequest) -> int:
        """Ask the leader `node` for a change of members."""
        ...


class Joining:
    """One per life of a node: asks the members it has heard of, one by one, to let it in."""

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
        """False on a node that was there from the beginning."""
        self.birth = birth
        """Of its data folder."""
        self._addresses = addresses
        self._clients = clients
        self._address = address
        self._told = ""
        self._heard_of: set[str] = set()

    async def once(self) -> None:
        """Ask until the leader among them has answered."""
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
        """The leader may be one that joined after this node was told who votes."""
        with contextlib.suppress(MoleculeError):
            for voter in (await self._clients.members(member)).voters:
                if voter.address:
                    self._addresses.hear_of(voter.node, voter.address)
                    self._heard_of.add(voter.node)

    @property
    def reason(self) -> str:
        """What the last member said that did not let this node in; empty when none did."""
        return self._told


class LeaderCalls:
    """What people ask of any node, carried to the leader."""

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
        """Once, now; raises what the leader raised."""
        leader = self._leader()
        if leader is None:
            raise NoLeader("no node leads at the moment")
        if leader == self._me:
            return await self._here(request)
        return await self._clients.change(leader, request)
