"""Find the leader by polling the voters, for a node that does not receive the log.

Invariant: a reply is only a hint. A node that is wrongly addressed as the leader rejects the
request.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from molecule.model.errors import MoleculeError
from molecule.node.addresses import Addresses
from molecule.raft.configuration import Configuration, Member
from molecule.wire.v1 import peer_pb2 as p

_EVERY_S = 1.0
_DOUBTED_S = 0.5
"""The poll interval while only other voters name the leader. The leader may be down, or it may be
overloaded and should not be polled faster.
"""
_SOON_S = 0.1
_PATIENCE_S = 0.3
"""How long to wait for a voter before also asking the next. A frozen voter never replies, and a
lease lasts only 2.5 seconds.
"""


class _Told(NamedTuple):
    """The leader according to one voter. `leader` is empty if that voter knows none."""

    voter: str
    leader: str


class LeaderWatch:
    """Tracks the current leader on a worker node."""

    def __init__(
        self,
        *,
        addresses: Addresses,
        ask: Callable[[str], Awaitable[p.MembersReply]],
        changed: Callable[[], None],
    ) -> None:
        self._addresses = addresses
        self._ask = ask
        self._changed = changed
        self.leader: str | None = None

    async def run(self) -> None:
        """Poll the leader once a second, and more often while it does not respond.

        Without a leader, this node can work only until its lease expires.
        """
        while True:
            told = await self._find()
            found = told.leader if told is not None else None
            if found != self.leader:
                self.leader = found
                self._changed()
            if told is None:
                await asyncio.sleep(_SOON_S)
            else:
                await asyncio.sleep(_EVERY_S if told.voter == told.leader else _DOUBTED_S)

    async def _find(self) -> _Told | None:
        """Return the first reply that names a leader, or None."""
        # Ask the last known leader first, because it knows best whether it still leads.
        left = sorted(self._addresses.voters, key=lambda voter: voter != self.leader)
        found: _Told | None = None
        has_answer = False
        async with asyncio.TaskGroup() as group:
            asked: set[asyncio.Task[_Told | None]] = set()
            while found is None and (left or asked):
                if left:
                    asked.add(group.create_task(self._told(left.pop(0))))
                done, asked = await asyncio.wait(
                    asked,
                    timeout=_PATIENCE_S if left or has_answer else None,
                    return_when=asyncio.FIRST_COMPLETED,
                )
                answers = [told for one in done if (told := one.result()) is not None]
                found = next((told for told in answers if told.leader), None)
                has_answer = has_answer or bool(answers)
                if not (done or left):
                    break  # Do not let a silent voter delay the next poll of the others.
            for one in asked:
                one.cancel()
        return found

    async def _told(self, voter: str) -> _Told | None:
        """Ask `voter` for the leader and update the members. Return None if it does not respond."""
        try:
            told = await self._ask(voter)
        except MoleculeError:
            return None
        members = (Member(each.node, each.address) for each in told.voters)
        self._addresses.follow(Configuration(tuple(members)))
        return _Told(voter, told.leader)
