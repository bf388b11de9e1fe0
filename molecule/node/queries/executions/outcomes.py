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
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.executions.retries import RetryIndex
from molecule.storage.history_reports import FailureCount, OutcomeCount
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
"""How long a tally is extended before it is rebuilt, which drops the purged executions."""

_Key = tuple[int, str, str, str]


@dataclass(slots=True)
class _Tally:
    """The counts of one window, shared by all callers and extended with each read."""

    started_at_ms: int
    last_row: int = 0
    counts: Counter[_Key] = field(default_factory=Counter)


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
        bucket_count, bucket_ms = _WINDOWS[window]
        now_ms = max(self._now_ms(), self._state().time_ms)
        since_ms = (now_ms // bucket_ms - bucket_count + 1) * bucket_ms
        buckets = {since_ms + number * bucket_ms: _no_outcomes() for number in range(bucket_count)}
        processes: dict[tuple[str, str], dict[str, int]] = defaultdict(_no_outcomes)
        counts = await self._count(window, since_ms=since_ms, now_ms=now_ms)
        selected = {
            (environment, process)
            for environment, process in {key[1:3] for key in counts}
            if query.get("environment", "") in ("", environment)
            and query.get("process", "") in ("", process)
            and visibility.includes(environment, process)
        }
        for (start_ms, environment, process, state), count in counts.items():
            if start_ms in buckets and (environment, process) in selected:
                buckets[start_ms][state.lower()] += count
                processes[environment, process][state.lower()] += count
        return {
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

    async def _count(self, window: str, *, since_ms: int, now_ms: int) -> Counter[_Key]:
        async with self._counting:
            tally = self._tallies.get(window)
            if tally is None or now_ms - tally.started_at_ms > _RECOUNT_MS:
                tally = self._tallies[window] = _Tally(now_ms)
            new = await self._store.reports.outcomes(
                since_ms=since_ms, bucket_ms=_WINDOWS[window][1], after_row=tally.last_row
            )
            tally.last_row = new.last_row
            return _add(_add(tally.counts, new.stored).copy(), new.buffered)


def _add(counts: Counter[_Key], rows: Iterable[OutcomeCount]) -> Counter[_Key]:
    for row in rows:
        counts[row[:4]] += row.executions
    return counts


def _no_outcomes() -> dict[str, int]:
    return {"completed": 0, "failed": 0, "cancelled": 0}
