"""Search executions, newest first: unfinished ones in memory, then finished ones in history.

This module does no I/O. A cursor marks where the previous page ended, so pages never repeat a row,
even if executions are accepted in between.
"""

import bisect
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.cluster.lifecycle import execution_json
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.model.errors import InvalidInput
from molecule.model.naming import part_ids
from molecule.model.naming.ids import IdempotencyKey
from molecule.model.runtime.bulk_actions import NONE
from molecule.model.runtime.execution_states import PARKED, TERMINAL, ExecutionState
from molecule.storage.row_types import HistoryQuery, TextSearch

SCANNED_AT_ONCE: Final = 2_000
"""How many executions a search scans before it yields to the event loop."""

_ACTIVE: Final = "active:"
_ENDED: Final = "ended:"


@dataclass(frozen=True, slots=True)
class Search:
    """The criteria of an execution search. Empty fields match everything."""

    process: str
    environment: str
    key: str
    states: frozenset[ExecutionState]
    track: tuple[tuple[str, str], ...]
    since_ms: int
    until_ms: int
    limit: int
    cursor: str
    part_of: str = ""
    """The execution whose parts (child executions) are listed. If empty, the search lists top-level
    executions and parked parts.
    """
    within: frozenset[str] | None = None
    """The only processes that the caller may see, each written as `ENVIRONMENT/PROCESS`."""
    cause: tuple[tuple[str, str], ...] = ()
    """The `step` and `error_code` with which an execution must have ended."""
    text: TextSearch | None = None
    superseded: bool | None = None
    """Whether an execution must be a failed one that has a later retry, or must not be."""
    retry_of: str = ""
    """The execution whose later retries are listed."""
    retried: frozenset[str] = frozenset()
    only: frozenset[str] | None = None
    """The ids for `superseded` and for `retry_of`, which `RetryIndex.resolve` fills in."""
    in_journal: Mapping[tuple[str, str], frozenset[str]] = field(default_factory=dict)
    """For each key in `track`, the executions that have it in their record journal."""

    @property
    def includes_active(self) -> bool:
        """Whether unfinished executions can match and the cursor has not moved past them."""
        if self.cause or self.superseded or self.cursor.startswith(_ENDED):
            return False
        return not self.states or bool(self.states - TERMINAL)

    @property
    def includes_history(self) -> bool:
        """Whether finished executions can match."""
        return not self.states or bool(self.states & TERMINAL)

    @property
    def history_cursor(self) -> str:
        """The history store's cursor contained in this search's cursor."""
        return self.cursor.removeprefix(_ENDED) if self.cursor.startswith(_ENDED) else ""

    @property
    def history_query(self) -> HistoryQuery:
        """The equivalent query for the history store."""
        terminal = self.states & TERMINAL
        return HistoryQuery(
            process=self.process or None,
            states=tuple(sorted(terminal)) if terminal != TERMINAL else (),
            environment=self.environment or None,
            track=self.track,
            in_journal=self.in_journal,
            ended_from_ms=self.since_ms or None,
            ended_to_ms=self.until_ms or None,
            part_of=self.part_of or None,
            within=self.within,
            fields=self.cause,
            text=self.text,
            only=self.only,
            superseded=self.superseded,
            retried=self.retried,
        )


def parse_search(query: Mapping[str, str], *, page_size_max: int) -> Search:
    """Parse query parameters into a search. Raises `InvalidInput` for an invalid parameter."""
    track = tuple(
        (name.removeprefix("track."), value)
        for name, value in query.items()
        if name.startswith("track.")
    )
    cursor = query.get("cursor", "")
    is_active = cursor.startswith(_ACTIVE) and cursor.removeprefix(_ACTIVE).isdecimal()
    if cursor and not is_active and not cursor.startswith(_ENDED):
        raise InvalidInput("cursor must be the `next` value of the previous page", field="cursor")
    states = _parse_states(query.get("state", ""))
    superseded = query.get("superseded")
    if superseded not in (None, "true", "false"):
        raise InvalidInput("superseded must be true or false", field="superseded")
    return Search(
        process=query.get("process", ""),
        environment=query.get("environment", ""),
        key=query.get("key", ""),
        states=states,
        track=track,
        since_ms=int_parameter(query, "since", default=0),
        # Clamp to 1 because 0 means no limit: `until=0` must match nothing, not everything.
        until_ms=max(1, int_parameter(query, "until", default=0)) if "until" in query else 0,
        limit=page_size(query, default=100, maximum=page_size_max),
        cursor=cursor,
        part_of=query.get("part_of", ""),
        superseded=None if superseded is None else superseded == "true",
        retry_of=query.get("retry_of", ""),
        cause=tuple(
            (name, "" if query[name] == NONE else query[name])
            for name in ("step", "error_code")
            if query.get(name)
        ),
    )


def printed_keys(text: str, names: Collection[str]) -> tuple[tuple[str, str], ...]:
    """Return the business keys in a text such as `order: 17, shop: a`, or `order 17`."""
    name = "|".join(map(re.escape, names))
    start, *parts = re.split(rf"(?:^|, )({name})(?:[:=] ?| )", text) if names else [text]
    return () if start else tuple(zip(parts[::2], parts[1::2], strict=True))


def int_parameter(query: Mapping[str, str], name: str, *, default: int) -> int:
    """Return a query parameter as a non-negative integer, or raise `InvalidInput`."""
    text = query.get(name)
    if text is None:
        return default
    if not text.isdecimal():
        raise InvalidInput(f"{name} must be a whole number", field=name)
    return int(text)


def page_size(query: Mapping[str, str], *, default: int, maximum: int) -> int:
    """Return the requested page size, clamped between 1 and `maximum`."""
    return max(1, min(int_parameter(query, "limit", default=default), maximum))


def _parse_states(names: str) -> frozenset[ExecutionState]:
    try:
        return frozenset(ExecutionState(name) for name in names.split(",") if name)
    except ValueError:
        raise InvalidInput(f"{names} contains an unknown execution state", field="state") from None


class Scan:
    """An incremental scan of the executions that were unfinished when the scan started.

    The backlog may be large, so the caller should yield to the event loop between calls to
    `advance`. Executions that finish during the scan are skipped, because the history has them.
    """

    def __init__(self, state: ClusterState, search: Search) -> None:
        self._state = state
        self._search = search
        self._candidates = candidates(state, search)
        self._offset = 0
        self._results: list[Execution] = []

    def advance(self, count: int) -> bool:
        """Scan up to `count` more executions, and return True once the page is complete."""
        executions, wanted = self._state.executions, self._search.limit + 1
        for execution in self._candidates[self._offset : self._offset + count]:
            if execution.id in executions and matches(execution, self._search):
                self._results.append(execution)
                if len(self._results) == wanted:
                    return True
        self._offset += count
        return self._offset >= len(self._candidates)

    def page(self) -> tuple[list[dict[str, Any]], str]:
        """Return the matches, newest first, and the next page's cursor (empty if none)."""
        search, results = self._search, self._results
        if not search.includes_active:
            return [], search.cursor
        page = [
            execution_json.execution_view(self._state, execution)
            for execution in results[: search.limit]
        ]
        if len(results) > search.limit:
            return page, f"{_ACTIVE}{results[search.limit - 1].accepted_serial}"
        return page, _ENDED if search.includes_history else ""


def wrap_history_cursor(cursor: str) -> str:
    """Wrap the history store's cursor as a search cursor."""
    return f"{_ENDED}{cursor}" if cursor else ""


def candidates(state: ClusterState, search: Search) -> Sequence[Execution]:
    """Return the executions that could appear on the page, newest first."""
    if not search.includes_active:
        return []
    if search.key:
        execution_id = state.keys.get(IdempotencyKey(search.key))
        named = state.executions.get(execution_id) if execution_id is not None else None
        return [named] if named is not None else []
    if search.states and search.states <= PARKED:
        parked = [state.executions[execution_id] for execution_id in state.parked]
        ordered = sorted(parked, key=_newest_first)
    else:
        ordered = list(reversed(state.executions.values()))
    if not search.cursor:
        return ordered
    below = int(search.cursor.removeprefix(_ACTIVE))
    return ordered[bisect.bisect_right(ordered, -below, key=_newest_first) :]


def _newest_first(execution: Execution) -> int:
    return -execution.accepted_serial


def matches(execution: Execution, search: Search) -> bool:
    """Return whether an unfinished execution meets the criteria."""
    parent = part_ids.parent_of(execution.id) or ""
    is_hidden = parent != search.part_of and (bool(search.part_of) or execution.state not in PARKED)
    return not is_hidden and (
        (not search.process or execution.process == search.process)
        and (not search.environment or execution.environment == search.environment)
        and (
            search.within is None or f"{execution.environment}/{execution.process}" in search.within
        )
        and (not search.states or execution.state in search.states)
        and (search.only is None or execution.id in search.only)
        and all(
            pair in execution.track or execution.id in search.in_journal.get(pair, ())
            for pair in search.track
        )
        and (not search.since_ms or execution.accepted_at_ms >= search.since_ms)
        and (not search.until_ms or execution.accepted_at_ms < search.until_ms)
        and (
            search.text is None
            or search.text.matches(
                f"{execution.environment}/{execution.process}",
                names=(execution.id,),
                payloads=(execution.file, *(value for _, value in execution.track)),
            )
        )
    )
