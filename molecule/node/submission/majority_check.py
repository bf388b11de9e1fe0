"""Refuse a submission before it is forwarded when this node cannot reach a majority of voters.

A missing leader alone is not a reason to refuse, because connected voters elect one within a
second. Missing links are: without them, no election can succeed.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from molecule.model.errors import NoLeader

_POLL_S: Final = 0.05


class RaftView(Protocol):
    """The local voter's view of the other members."""

    @property
    def leader_id(self) -> str | None:
        """The last known leader, which may be dead."""

    def has_live_leader(self) -> bool:
        """Return whether the leader was heard from recently."""

    def links(self) -> Mapping[str, bool]:
        """Return, for each other member, whether a link to it is open."""

    def age_s(self) -> float | None:
        """Return the time since a leader was last confirmed, or None if none ever was."""


@dataclass(frozen=True, slots=True)
class MajorityCheck:
    """Holds submissions back while no majority is reachable, for at most `grace_s` per outage."""

    me: str
    raft: RaftView
    voters: Callable[[], Sequence[str]]
    grace_s: float
    """How long links may be down before submissions are refused. It covers a reconnect."""

    async def wait(self, within_s: float) -> None:
        """Return once a submission has a chance to commit. Raises `NoLeader`."""
        waited_s = 0.0
        while unreachable := self._unreachable_majority():
            if waited_s >= within_s or max(waited_s, self.raft.age_s() or 0.0) >= self.grace_s:
                raise NoLeader(
                    f"node {self.me} cannot reach a majority of voters (no link to "
                    f"{', '.join(unreachable)}), so this request was not forwarded; try another "
                    "node, or run `molecule doctor`",
                    unreachable=unreachable,
                )
            await asyncio.sleep(_POLL_S)
            waited_s += _POLL_S

    def _unreachable_majority(self) -> list[str]:
        """Return the voters without a link if they prevent a commit, and otherwise nothing."""
        links = self.raft.links()
        if links.get(self.raft.leader_id or "") and self.raft.has_live_leader():
            return []
        voters = self.voters()
        unreachable = [voter for voter in voters if voter != self.me and not links.get(voter)]
        return unreachable if 2 * len(unreachable) >= len(voters) else []
