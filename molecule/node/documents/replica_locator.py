"""Find out which voters store the documents that the replicated state refers to.

The log does not record this, so the voters are queried directly.

Invariant: a voter that does not respond counts as storing no documents.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.model.errors import MoleculeError
from molecule.rpc.document_service import MissingDocuments

MissingAt = Callable[[str, int], Awaitable[MissingDocuments]]

_POLL_DURATION_S: Final = 5.0
"""How long the voters are polled. Polling never takes more than half of the caller's timeout."""


@dataclass(frozen=True, slots=True)
class ReplicaReport:
    """The documents that each voter lacks. `missing` contains only voters that responded."""

    voters: tuple[str, ...]
    referenced: int
    missing: dict[str, MissingDocuments]

    @property
    def unresponsive(self) -> list[str]:
        """The voters that did not respond."""
        return [voter for voter in self.voters if voter not in self.missing]

    def count_at_risk_without(self, leaving: str) -> int:
        """Return how many documents would no longer be on a majority without voter `leaving`."""
        digests = self.digests_at_risk_without(leaving)
        return self.referenced if digests is None else len(digests)

    def digests_at_risk_without(self, leaving: str) -> frozenset[str] | None:
        """Return the digests of the documents that would lose their majority without `leaving`.

        None means that they cannot be listed, so all documents count as at risk. The majority is
        that of the current voters, because the leaving voter may return or be replaced, but at most
        the number of voters that remain.
        """
        if not self.referenced:
            return frozenset()
        staying = [voter for voter in self.voters if voter != leaving]
        needed = min(len(self.voters) // 2 + 1, len(staying))
        replies = [self.missing[voter] for voter in staying if voter in self.missing]
        if not staying or len(replies) < needed:
            return None
        if any(reply.count > len(reply.digests) for reply in replies):
            return None  # A voter lacks more documents than its reply could list.
        lacked = frozenset[str]().union(*(reply.digests for reply in replies))
        return frozenset(
            digest
            for digest in lacked
            if sum(digest not in reply.digests for reply in replies) < needed
        )


class ReplicaLocator:
    """Queries the voters for the documents that they lack."""

    def __init__(
        self,
        *,
        me: str,
        voters: Callable[[], Sequence[str]],
        missing_at: MissingAt,
        missing_here: Callable[[int], Awaitable[tuple[int, Sequence[str]]]],
        referenced: Callable[[], tuple[int, int]],
        pause_s: float = 0.25,
    ) -> None:
        self._me = me
        self._voters = voters
        self._missing_at = missing_at
        self._missing_here = missing_here
        self._referenced = referenced
        """Returns the log index of this node's state and the number of documents that it
        refers to.
        """
        self._pause_s = pause_s

    async def count_at_risk_without(
        self, leaving: str, *, within_s: float, is_gone: bool = False
    ) -> tuple[ReplicaReport, int]:
        """Return the last report and the number of documents at risk if `leaving` is removed.

        Under load, some document is always still being replicated. The voters are therefore polled
        for a while, and a document no longer counts once it has been seen on a majority without
        `leaving`. With `is_gone`, that voter is not asked: its empty replacement would not respond
        before it has joined.
        """
        skipped = leaving if is_gone else ""
        clock = asyncio.get_running_loop().time
        deadline = clock() + min(_POLL_DURATION_S, within_s / 2)
        report = await self.query(skipped=skipped)
        at_risk = report.digests_at_risk_without(leaving)
        while (at_risk is None or at_risk) and leaving in report.voters:
            if clock() > deadline:
                return report, report.referenced if at_risk is None else len(at_risk)
            await asyncio.sleep(self._pause_s)
            report = await self.query(skipped=skipped)
            digests = report.digests_at_risk_without(leaving)
            at_risk = (
                digests if at_risk is None else at_risk if digests is None else at_risk & digests
            )
        return report, 0

    async def query(self, *, always: bool = False, skipped: str = "") -> ReplicaReport:
        """Ask each voter which documents it lacks, as of this node's log index or later.

        If the state refers to no documents, no voter is asked unless `always` is true. A response
        then shows at least that the voter has caught up with this node.
        """
        index, count = self._referenced()
        voters = tuple(self._voters())
        missing: dict[str, MissingDocuments] = {}

        async def query_voter(voter: str) -> None:
            try:
                if voter == self._me:
                    at, digests = await self._missing_here(index)
                    missing[voter] = MissingDocuments(len(digests), frozenset(digests), at)
                else:
                    missing[voter] = await self._missing_at(voter, index)
            except MoleculeError:
                return

        if count or always:
            async with asyncio.TaskGroup() as group:
                for voter in voters:
                    if voter != skipped:
                        group.create_task(query_voter(voter))
        return ReplicaReport(voters, count, missing)
