"""Track a leader's proposals until their outcome is known.

When leadership is lost, a proposal that is neither committed nor overwritten is reported as unknown
at once, because its entry stays in the log and a later leader may commit it.
"""

from collections import deque
from dataclasses import dataclass, field

from molecule.raft.log import Log
from molecule.raft.outbox import Settled


@dataclass(frozen=True, slots=True)
class _Proposal:
    index: int
    term: int
    ticket: int


@dataclass(slots=True)
class Proposals:
    """The pending proposals of a leader, in index order."""

    _open: deque[_Proposal] = field(default_factory=deque)

    def add(self, index: int, term: int, ticket: int) -> None:
        """Record a command that was appended to the log."""
        self._open.append(_Proposal(index, term, ticket))

    def settle(self, log: Log, durable_commit_index: int) -> list[Settled]:
        """Resolve each proposal up to `durable_commit_index` as committed or overwritten."""
        settled: list[Settled] = []
        while self._open and self._open[0].index <= durable_commit_index:
            proposal = self._open.popleft()
            if log.term_at(proposal.index) == proposal.term:
                settled.append(Settled(proposal.ticket, proposal.index))
            else:
                settled.append(Settled(proposal.ticket, None, "definite"))
        return settled

    def lose(self) -> list[Settled]:
        """Resolve all remaining proposals as unknown, because leadership was lost."""
        lost = [Settled(proposal.ticket, None, "indefinite") for proposal in self._open]
        self._open.clear()
        return lost
