"""Summarize finished executions: failures by cause, and outcomes over time."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidInput
from molecule.model.operations.executions import GET_ACTIVITY, LIST_FAILURES
from molecule.model.runtime.bulk_actions import NONE
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.node.access import visibility
from molecule.node.clocks.time_slices import in_slices
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.executions.retries import RetryIndex
from molecule.storage.history.history_reports import FailureCount, OutcomeCount
from molecule.storage.state_store import StateStore

_MINUTE_MS: Final = 60_000
_WINDOWS: Final = {
    "1h": (60, _MINUTE_MS),
    "6h": (36, 10 * _MINUTE_MS),
    "24h": (48, 30 * _MINUTE_MS),
    "7d": (42, 240 * _MINUTE_MS),
    "30d": (30, 1440 * _MINUTE_MS),
}
"""The number and the length of the buckets in each window."""
_RECOUNT_MS: Final = 10 * _MINUTE_MS
"""How long a tally is extended before its buckets are checked for purged executions."""

_Key = tuple[str, str, str]
"""An environment, a process and an outcome."""


@dataclass(slots=True)
class _Tally:
    """The counts of one window, shared by all callers and extended with each read."""

    checked_at_ms: int
    last_row: int = 0
    buckets: dict[int, Counter[_Key]] = field(default_factory=lambda: defaultdict(Counter))
    by_process: Counter[_Key] = field(default_factory=Counter)
    by_time: Counter[tuple[int, str]] = field(default_factory=Counter)
    """Both are sums of `buckets`, which may have a count for every process in every bucket."""

    async def add(self, rows: Iterable[OutcomeCount]) -> None:
        keys: dict[_Key, _Key] = {}  # The buckets share their keys, to save memory.
        async for start_ms, environment, process, state, count in in_slices(rows):
            key = (environment, process, state.lower())
            self.buckets[start_ms][keys.setdefault(key, key)] += count
            self.by_process[key] += count
            self.by_time[start_ms, key[2]] += count

    def drop(self, start_ms: int) -> None:
        self.by_process -= self.buckets.pop(start_ms)
        for outcome in _no_outcomes():
            del self.by_time[start_ms, outcome]


class OutcomeQueries:
    """Reads the summaries of finished executions from the store."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        retries: RetryIndex,
        page_size_max: int,
        now_ms: Callable[[], int],
    ) -> None:
        self._state, self._store, self._page_size_max = state, store, page_size_max
        self._retries, self._now_ms = retries, now_ms
        self._tallies: dict[str, _Tally] = {}
        self._counting = asyncio.Lock()

    @handles_read(LIST_FAILURES)
    async def _failures(self, _name: str, query: Mapping[str, str]) -> View:
        includes_superseded = query.get("include_superseded") == "true"
        search = replace(
            execution_search.parse_search(query, page_size_max=self._page_size_max),
            states=frozenset({ExecutionState.FAILED}),
            within=visibility.deployments(self._state()),
            superseded=None if includes_superseded else False,
        )
        search = await self._retries.resolve(search)
        selection = {} if includes_superseded else {"superseded": "false"}
        groups = await self._store.reports.failures(search.history_query)
        return {
            "items": [await self._group_view(group, selection) for group in groups[: search.limit]],
            "causes": len(groups),
            "failed": sum(group.executions for group in groups),
        }

    async def _group_view(self, group: FailureCount, selection: Mapping[str, str]) -> View:
        latest = await self._store.history_one(group.latest)
        return {
            "environment": group.environment,
            "process": group.process,
            "step": group.step,
            "error_code": group.error_code,
            "count": group.executions,
            "first_at_ms": group.first_at_ms,
            "last_at_ms": group.last_at_ms,
            "execution": group.latest,
            "error": orjson.loads(latest.body)["error"] if latest else "",
            "selection": {
                "environment": group.environment,
                "process": group.process,
                "state": ExecutionState.FAILED.value,
                "step": group.step or NONE,
                "error_code": group.error_code or NONE,
                "since": str(group.first_at_ms),
                "until": str(group.last_at_ms + 1),
                **selection,
            },
        }

    @handles_read(GET_ACTIVITY)
    async def _activity(self, _name: str, query: Mapping[str, str]) -> View:
        window = query.get("window", "24h")
        if window not in _WINDOWS:
            raise InvalidInput(f"window must be one of {', '.join(_WINDOWS)}", field="window")
        # The first count may outlast its request. It continues, so that a retry finds it done.
        return await asyncio.shield(self._summarize(window, query))

    async def _summarize(self, window: str, query: Mapping[str, str]) -> View:
        bucket_count, bucket_ms = _WINDOWS[window]
        now_ms = max(self._now_ms(), self._state().time_ms)
        since_ms = (now_ms // bucket_ms - bucket_count + 1) * bucket_ms
        buckets = {since_ms + number * bucket_ms: _no_outcomes() for number in range(bucket_count)}
        processes: dict[tuple[str, str], dict[str, int]] = defaultdict(_no_outcomes)

        def is_selected(environment: str, process: str) -> bool:
            return (
                query.get("environment", "") in ("", environment)
                and query.get("process", "") in ("", process)
                and visibility.includes(environment, process)
            )

        async with self._counting:
            tally, buffered = await self._count(window, since_ms=since_ms, now_ms=now_ms)
            selected = set()
            async for key, count in in_slices(tally.by_process.items()):
                if is_selected(*key[:2]):
                    selected.add(key)
                    processes[key[:2]][key[2]] += count
            for start_ms, totals in buckets.items():
                if len(selected) == len(tally.by_process):
                    totals.update({name: tally.by_time[start_ms, name] for name in totals})
                elif counts := tally.buckets.get(start_ms):
                    for key in counts.keys() & selected:
                        totals[key[2]] += counts[key]
                    await asyncio.sleep(0)
        for start_ms, environment, process, state, count in buffered:
            if start_ms in buckets and is_selected(environment, process):
                buckets[start_ms][state.lower()] += count
                processes[environment, process][state.lower()] += count
        return {
            "unfinished": await self._unfinished(query, is_selected),
            "bucket_ms": bucket_ms,
            "buckets": [{"start_at_ms": at_ms, **totals} for at_ms, totals in buckets.items()],
            "processes": [
                {"environment": environment, "process": process, **totals}
                for (environment, process), totals in sorted(
                    processes.items(), key=lambda item: (-sum(item[1].values()), item[0])
                )
            ],
            **{name: sum(totals[name] for totals in buckets.values()) for name in _no_outcomes()},
        }

    async def _unfinished(
        self, query: Mapping[str, str], is_selected: Callable[[str, str], bool]
    ) -> dict[str, int]:
        state = self._state()
        if not (query.get("environment") or query.get("process") or visibility.is_limited()):
            return {k.value: n for k, n in state.counts.items() if n and k not in TERMINAL}
        groups: Counter[tuple[str, str, ExecutionState]] = Counter()
        async for one in in_slices(list(state.executions.values())):
            groups[one.environment, one.process, one.state] += 1
        counts: Counter[str] = Counter()
        for (environment, process, name), count in groups.items():
            if is_selected(environment, process):
                counts[name.value] += count
        return dict(counts)

    async def _count(
        self, window: str, *, since_ms: int, now_ms: int
    ) -> tuple[_Tally, list[OutcomeCount]]:
        """Return the current tally of the stored executions, and the counts of buffered ones."""
        reports, (bucket_count, bucket_ms) = self._store.reports, _WINDOWS[window]
        tally = self._tallies.get(window)
        if tally is None or await reports.last_row() < tally.last_row:
            tally = _Tally(now_ms)
        new = await reports.outcomes(
            since_ms=since_ms, bucket_ms=bucket_ms, after_row=tally.last_row
        )
        self._tallies.pop(window, None)  # A failed read must not leave it partly updated.
        await tally.add(new.stored)
        tally.last_row = new.last_row
        for start_ms in [start_ms for start_ms in tally.buckets if start_ms < since_ms]:
            tally.drop(start_ms)
        if now_ms - tally.checked_at_ms > _RECOUNT_MS:
            tally.checked_at_ms = now_ms
            for start_ms in range(since_ms, since_ms + bucket_count * bucket_ms, bucket_ms):
                expected = tally.buckets[start_ms].total()
                rows = await reports.recount(
                    start_ms, bucket_ms, last_row=tally.last_row, expected=expected
                )
                if rows is not None:
                    tally.drop(start_ms)
                    await tally.add(rows)
        self._tallies[window] = tally
        return tally, new.buffered


def _no_outcomes() -> dict[str, int]:
    return {"completed": 0, "failed": 0, "cancelled": 0}
