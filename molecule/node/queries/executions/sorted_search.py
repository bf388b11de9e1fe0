"""Search unfinished and finished executions together, in an order that the caller chooses.

An unfinished execution sorts as if it ended at the time of the first page. The cursor carries that
time, so durations do not change between pages.
"""

import asyncio
import base64
import heapq
from operator import itemgetter
from typing import Any, Final

import orjson

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.views import volatile_execution_views
from molecule.model.errors import InvalidInput
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.operation_handlers import View
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.executions.search import SCANNED_AT_ONCE, Search
from molecule.storage.history.history_reports import HistoryReports
from molecule.storage.history.history_search import SORT_FIELDS, Order, SortKey
from molecule.storage.row_types import HistoryRow

_TIME_FIELDS: Final = ("accepted", "ended", "duration")
_INTEGER_MAX: Final = 2**63 - 1


def finished_view(state: ClusterState, row: HistoryRow) -> dict[str, Any]:
    """Return a finished execution as the API shows it."""
    view = volatile_execution_views.strip_timeline(orjson.loads(row.body))
    record = state.repairs.get(row.execution)
    if record is not None and record.is_closed and row.state != ExecutionState.COMPLETED:
        view |= {"repaired": True, "repaired_by": record.successor}
    return view


async def sorted_page(
    state: ClusterState, reports: HistoryReports, search: Search, *, sort: str, cursor: str
) -> View:
    """Return one page of matches. Raises `InvalidInput` for an unknown field or a bad cursor."""
    field = sort.removeprefix("-")
    if field not in SORT_FIELDS:
        raise InvalidInput(
            f"cannot sort by {field!r}: use one of {', '.join(SORT_FIELDS)}, with a leading - "
            "for descending order",
            field="sort",
        )
    now_ms, after = _decode_cursor(cursor, sort) if cursor else (state.time_ms, None)
    order, wanted = Order(field, sort.startswith("-"), after), search.limit + 1
    # Read unfinished executions first. One that finishes in between is then in the history.
    matches: dict[str, tuple[SortKey, dict[str, Any]]] = {
        execution.id: (key, execution_json.execution_view(state, execution))
        for key, execution in await _first_unfinished(state, search, order, now_ms)
        if execution.id in state.executions
    }
    if search.includes_history:
        for row in await reports.sorted_rows(search.history_query, order, wanted):
            view = finished_view(state, row)
            matches[row.execution] = (order.key(row), view)
    ordered = sorted(matches.values(), key=itemgetter(0), reverse=order.descending)
    page = ordered[: search.limit]
    following = _encode_cursor(sort, now_ms, page[-1][0]) if len(ordered) > len(page) else None
    return {"items": [view for _, view in page], "next": following}


async def _first_unfinished(
    state: ClusterState, search: Search, order: Order, now_ms: int
) -> list[tuple[SortKey, Execution]]:
    candidates = execution_search.candidates(state, search)
    select = heapq.nlargest if order.descending else heapq.nsmallest
    first: list[tuple[SortKey, Execution]] = []
    for start in range(0, len(candidates), SCANNED_AT_ONCE):
        first += (
            (key, execution)
            for execution in candidates[start : start + SCANNED_AT_ONCE]
            if execution_search.matches(execution, search)
            and order.includes(key := order.key(_as_ended(execution, now_ms)))
        )
        first = select(search.limit + 1, first, key=itemgetter(0))
        await asyncio.sleep(0)
    return first


def _as_ended(execution: Execution, now_ms: int) -> HistoryRow:
    names = (execution.id, execution.process, execution.environment, execution.state.value)
    return HistoryRow(*names, execution.accepted_at_ms, now_ms, 0, (), b"")


def _encode_cursor(sort: str, now_ms: int, key: SortKey) -> str:
    return base64.urlsafe_b64encode(orjson.dumps([sort, now_ms, *key])).decode().rstrip("=")


def _decode_cursor(cursor: str, sort: str) -> tuple[int, SortKey]:
    try:
        parts = orjson.loads(base64.urlsafe_b64decode(cursor + "=" * (-len(cursor) % 4)))
    except ValueError:
        parts = None
    value_type = int if sort.removeprefix("-") in _TIME_FIELDS else str
    if (
        not isinstance(parts, list)
        or [type(part) for part in parts] != [str, int, value_type, str]
        or parts[0] != sort
        or any(isinstance(part, int) and abs(part) > _INTEGER_MAX for part in parts)
    ):
        raise InvalidInput(
            "cursor must be the `next` value of the previous page with the same sort",
            field="cursor",
        )
    return parts[1], (parts[2], parts[3])
