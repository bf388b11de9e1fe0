"""Select the executions that no index of business keys covers, and list what is not searched."""

import time
from collections import Counter
from collections.abc import AsyncIterator, Iterable
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.model.responses.erasure import UnsearchedData
from molecule.node.erasure.scan_progress import ScanProgress
from molecule.node.erasure.sources import Sources
from molecule.node.erasure.subject import Subject
from molecule.storage.erasure_queries import END_OF_TIME_MS

SCAN_S: Final = 20.0
"""The time that one request spends on reading executions which no index covers."""
_ROWS_AT_ONCE: Final = 20_000
"""The executions that one query scans, because a query cannot be paused."""
UNTRACKED: Final = "untracked_executions"
BINARY: Final = "binary_content"
_GAPS: Final = {
    UNTRACKED: (
        "the search has not reached these executions yet; repeat the request to continue it"
    ),
    BINARY: (
        "these executions hold files that are not text, such as archives or workbooks; add "
        "--execution ID for those with the person, or --exclude {location}"
    ),
}
_OUT_OF_SCOPE: Final = {
    "other_peoples_executions": (
        "a short or numeric value in another person's record, unless its field has the name of "
        "the key or of the tracked field"
    ),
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

    def __init__(
        self, sources: Sources, subject: Subject, scan_s: float | None, progress: ScanProgress
    ) -> None:
        self._sources, self._subject, self._scan_s = sources, subject, scan_s
        self.progress = progress
        self.is_searching = False
        """Whether the time ran out, so that a further request must continue."""
        self._unread: dict[str, int] = {}

    async def unindexed(self, unfinished: Iterable[str]) -> AsyncIterator[str]:
        """Yield the next executions that may have the person without an index showing it."""
        started_s, queries = time.monotonic(), self._sources.store.erasure
        async for name in self._remaining(unfinished):
            if name:
                yield name
            if self._scan_s is not None and time.monotonic() >= started_s + self._scan_s:
                self.is_searching = self.progress.is_continued = True
                counts = await queries.count_since(self._subject.environment, self.progress.from_ms)
                self._unread = {row[0]: row[1] for row in counts}
                return
        self.progress.read_unfinished.clear()  # They may read more before the next search.

    async def _remaining(self, unfinished: Iterable[str]) -> AsyncIterator[str]:
        """Yield each execution that is still to be read, and an empty string between queries."""
        subject, state, queries = self._subject, self._sources.state(), self._sources.store.erasure
        progress = self.progress
        for name in await queries.that_may_contain(unfinished, subject.key_value):
            if name not in progress.read_unfinished:
                progress.read_unfinished.add(name)
                yield name
        since_ms = replay_table.journaled_since_ms(state) or 0
        key = (subject.environment, subject.key_name, subject.key_value)
        while True:
            period = await queries.period_from(progress.from_ms, _ROWS_AT_ONCE)
            for name, process in await queries.unindexed_with(*key, period, journaled_ms=since_ms):
                if name in progress.read:
                    continue
                progress.read.add(name)
                if process in subject.exclude:
                    progress.excluded[process] += 1
                else:
                    yield name
            if period.stop == END_OF_TIME_MS:
                return
            progress.from_ms, progress.read = period.stop, set()
            yield ""

    def not_searched(self) -> list[UnsearchedData]:
        """Return the gaps of this search, followed by the places that no search covers."""
        gaps = Counter((BINARY, process) for process in self.progress.binary.values())
        for process, count in (*self.progress.excluded.items(), *self._unread.items()):
            gaps[UNTRACKED, process] += count
        listed = []
        for (kind, process), count in sorted(gaps.items()):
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
