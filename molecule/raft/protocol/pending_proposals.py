"""Track a leader's proposals until their outcome is known.

When leadership is lost, a proposal that is neither committed nor overwritten is reported as unknown
at once, because its entry stays in the log and a later leader may commit it.
"""

from collections import deque
from dataclasses import dataclass, field

from molecule.raft.model.outbox import ProposalResult
from molecule.raft.persistence.memory_log import Log


@dataclass(frozen=True, slots=True)
class _Proposal:
    index: int
    term: int
    ticket: int


@dataclass(slots=True)
class PendingProposals:
    """The pending proposals of a leader, in index order."""

    _pending: deque[_Proposal] = field(default_factory=deque)

    def add(self, index: int, term: int, ticket: int) -> None:
        """Record a command that was appended to the log."""
        self._pending.append(_Proposal(index, term, ticket))

    def resolve(self, log: Log, durable_commit_index: int) -> list[ProposalResult]:
        """Resolve each proposal up to `durable_commit_index` as committed or overwritten."""
        results: list[ProposalResult] = []
        while self._pending and self._pending[0].index <= durable_commit_index:
            proposal = self._pending.popleft()
            if log.term_at(proposal.index) == proposal.term:
                results.append(ProposalResult(proposal.ticket, proposal.index))
            else:
                results.append(ProposalResult(proposal.ticket, None, "definite"))
        return results

    def abandon(self) -> list[ProposalResult]:
        """Resolve all remaining proposals as unknown, because leadership was lost."""
        lost = [ProposalResult(proposal.ticket, None, "indefinite") for proposal in self._pending]
        self._pending.clear()
        return lost
