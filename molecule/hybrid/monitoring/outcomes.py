"""Count a site's finished executions as they are applied, and keep the latest ones.

The history is read only once, when this node starts to report. A report therefore costs the same
however much history the site has.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import orjson

from molecule.cluster.state.entry_changes import EntryResult
from molecule.model.hybrid.report import EXECUTIONS_MAX
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import ExecutionState
from molecule.storage.row_types import HistoryQuery
from molecule.storage.state_store import StateStore

_MINUTE_MS: Final = 60_000
_WINDOW_MINUTES: Final = 60

Outcome = tuple[str, str, str]
"""An environment, a process and a final state."""


class RecentOutcomes:
    """The executions of the shared environments that finished within the last hour."""

    def __init__(self, is_shared: Callable[[str], bool]) -> None:
        self._is_shared = is_shared
        self._minutes: dict[int, Counter[Outcome]] = defaultdict(Counter)
        self._hour: Counter[Outcome] = Counter()
        self.failed: deque[Mapping[str, Any]] = deque(maxlen=EXECUTIONS_MAX)
        """The views of the latest failed executions of any age, newest first."""
        self.others: deque[Mapping[str, Any]] = deque(maxlen=EXECUTIONS_MAX)
        """The same for completed and cancelled executions."""

    def observe(self, result: EntryResult) -> None:
        """Add the executions that an applied entry finished."""
        for row in result.changes.history:
            if part_ids.SEPARATOR not in row.execution and self._is_shared(row.environment):
                self._add(row.ended_at_ms, (row.environment, row.process, row.state.value), 1)
                latest = self.failed if row.state is ExecutionState.FAILED else self.others
                latest.appendleft(row.view)

    async def load(self, store: StateStore, *, now_ms: int) -> None:
        """Add what finished before this call. `observe` must receive every entry after it."""
        since_ms = (now_ms // _MINUTE_MS - _WINDOW_MINUTES + 1) * _MINUTE_MS
        counts = await store.reports.outcomes(since_ms=since_ms, bucket_ms=_MINUTE_MS, after_row=0)
        for row in (*counts.stored, *counts.buffered):
            if self._is_shared(row.environment):
                self._add(row.start_ms, (row.environment, row.process, row.state), row.executions)
        for state, latest in (
            (ExecutionState.FAILED, self.failed),
            (ExecutionState.COMPLETED, self.others),
        ):
            page = await store.history(HistoryQuery(states=(state,)), limit=EXECUTIONS_MAX // 2)
            known = {view["id"] for view in latest}
            older = [
                orjson.loads(stored.body)
                for stored in page.rows
                if stored.execution not in known and self._is_shared(stored.environment)
            ]
            latest.extend(older[: EXECUTIONS_MAX - len(latest)])

    def counts(self, *, now_ms: int) -> Iterator[tuple[str, str, str, int]]:
        """Yield an environment, a process, a field of `SiteCounts` and an amount to add to it."""
        self.expire(now_ms=now_ms)
        for (environment, process, state), count in self._hour.items():
            if state != ExecutionState.CANCELLED:
                yield environment, process, state.lower(), count
        last_minute = self._minutes.get(now_ms // _MINUTE_MS - 1, Counter())
        for (environment, process, _), count in last_minute.items():
            yield environment, process, "per_minute", count

    def expire(self, *, now_ms: int) -> None:
        """Forget the counts that are older than an hour."""
        oldest = now_ms // _MINUTE_MS - _WINDOW_MINUTES + 1
        for minute in [minute for minute in self._minutes if minute < oldest]:
            self._hour -= self._minutes.pop(minute)

    def _add(self, at_ms: int, outcome: Outcome, count: int) -> None:
        self._minutes[at_ms // _MINUTE_MS][outcome] += count
        self._hour[outcome] += count
