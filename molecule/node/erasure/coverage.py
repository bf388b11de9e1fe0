"""Select the executions that no index of business keys covers, and list what is not searched."""

import time
from collections import Counter
from collections.abc import AsyncIterator, Iterable
from typing import Final

from molecule.model.naming.ids import ExecutionId
from molecule.model.records import journal
from molecule.model.responses.erasure import UnsearchedData
from molecule.node.erasure.content import record_ids
from molecule.node.erasure.lineage import upgraded_at_ms
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject

SCAN_S: Final = 20.0
"""The time that one request spends on reading executions which no index covers."""
_SCANNED_MAX: Final = 500_000
"""The most executions of one process that a request scans, because a query cannot be paused."""
UNTRACKED: Final = "untracked_executions"
BINARY: Final = "binary_content"
_GAPS: Final = {
    UNTRACKED: (
        "these executions do not track the key for each record, and are too many to read in one "
        "request; purge old ones, or add --exclude {location} if they hold no personal data"
    ),
    BINARY: (
        "these executions hold files that are not text, such as archives or workbooks; add "
        "--execution ID for those with the person, or --exclude {location}"
    ),
}
_OUT_OF_SCOPE: Final = {
    "other_peoples_executions": "executions that track this key, but only with other values",
    "derived_values": "totals, digests and copies that have neither the key nor a tracked record",
    "worker_memory": "values of cache.put; a worker drops them before its next durable execution",
    "logs": "node logs, traces, alerts and audit records",
    "deployed_files": "deployed processes, lookup tables and test cases",
    "backups": "backups and log archives; the erasure is repeated after a restore",
    "other_systems": "sources, targets, files that processes wrote, and other clusters or sites",
}
_WITHOUT_KEY: Final = {"shared_data": "all data outside these executions, because no key was given"}


class Coverage:
    """The extent of one search. `scan_s` is None for a search that no caller waits for."""

    def __init__(self, sources: Sources, subject: Subject, scan_s: float | None) -> None:
        self._sources, self._subject, self._scan_s = sources, subject, scan_s
        self.gaps: Counter[tuple[str, str]] = Counter()
        """The number of executions that were not searched, by cause and process."""

    async def unindexed(self, unfinished: Iterable[str]) -> AsyncIterator[str]:
        """Yield the executions that may have the person without an index showing it."""
        subject, state, queries = self._subject, self._sources.state(), self._sources.store.erasure
        until_s = None if self._scan_s is None else time.monotonic() + self._scan_s

        def is_late() -> bool:
            return until_s is not None and time.monotonic() >= until_s

        for name in await queries.that_may_contain(unfinished, subject.key_value):
            live = state.executions.get(ExecutionId(name))
            if live and is_late():
                self.gaps[UNTRACKED, live.process] += 1
            else:
                yield name
        # Earlier rules took the key from the first document only.
        is_journaled = state.rules_version >= journal.RULES
        since_ms = (upgraded_at_ms(state, journal.RULES) or 0) if is_journaled else 2**62
        scope = (subject.environment, subject.key_name, since_ms)
        for process, count in await queries.count_untracked(*scope):
            is_too_many = until_s is not None and count > _SCANNED_MAX
            if process in subject.exclude or is_too_many or is_late():
                self.gaps[UNTRACKED, process] += count
                continue
            for name in await queries.untracked_with(*scope, process, subject.key_value):
                if is_late():
                    self.gaps[UNTRACKED, process] += 1
                elif not await self._is_indexed(name):
                    yield name

    async def _is_indexed(self, execution: str) -> bool:
        """Return whether an execution tracks the key for the rows that its steps have read."""
        async for row in self._sources.store.records.parts_of(execution):
            if row.key_bytes and record_ids.has_keys(row.content, self._subject.key_name):
                return True
        return False

    def not_searched(self) -> list[UnsearchedData]:
        """Return the gaps of this search, followed by the places that no search covers."""
        listed = []
        for (kind, process), count in sorted(self.gaps.items()):
            is_gap = process not in self._subject.exclude
            text = _GAPS[kind].format(location=process) if is_gap else "excluded by the request"
            listed.append(
                UnsearchedData(
                    kind=kind, location=process, count=count, gap=is_gap, explanation=text
                )
            )
        always = _OUT_OF_SCOPE if self._subject.key_value else _WITHOUT_KEY | _OUT_OF_SCOPE
        return listed + [
            UnsearchedData(kind=kind, location="", count=0, gap=False, explanation=text)
            for kind, text in always.items()
        ]
