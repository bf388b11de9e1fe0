"""Query dead letters, combining their stored rows with their resolution from the state.

The rows do not say whether a dead letter is resolved, and hold no concurrency or business keys.
Filters on those are therefore applied row by row, up to a limit per page.

Invariant: a page that ends early still returns the cursor of the next page.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.model.codec import lossless_json, payload
from molecule.model.encoding import dead_letter_origin as letter_names
from molecule.model.errors import InvalidInput, NotFound, Purged
from molecule.model.naming.ids import LetterId
from molecule.model.operations.dead_letters import (
    GET_DEAD_LETTER,
    LIST_DEAD_LETTERS,
    LIST_REJECTED_ROWS,
)
from molecule.model.runtime.failures import error_details
from molecule.node.access import visibility
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries import record_names
from molecule.node.queries.executions import search as execution_search
from molecule.node.queries.next_steps import NextSteps
from molecule.node.queries.unread_rows import UnreadRowFinder
from molecule.storage import sql_queries
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow
from molecule.storage.state_store import StateStore

STATES: Final = ("open", "redriven", "discarded")
_SCANNED_ROWS_MAX: Final = 1_000
"""The maximum number of rows scanned for one page."""
_DEFAULT_LIMIT: Final = 100
_PAGE_BYTES: Final = 1 << 20
"""A page with documents ends once they have this size."""
_NAME_LENGTH_MAX: Final = 30


class DeadLetterQueries:
    """Reads dead letters for the API and for redrive and discard actions."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: PayloadStore,
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        page_size_max: int,
        next_steps: NextSteps,
        unread_count: Callable[[str], Awaitable[int]],
    ) -> None:
        self._next_steps = next_steps
        self._state = state
        self._store = store
        self._payloads = payloads
        self._reader = DeadLetterReader(state, store, payloads)
        self._unread = UnreadRowFinder(self._reader, unread_count)
        self._execution = execution
        self._page_size_max = page_size_max

    @handles_read(LIST_DEAD_LETTERS)
    async def page(self, _name: str, query: Mapping[str, str]) -> View:
        """Return a page of dead letter summaries, newest first.

        With `for_bulk`, which the REST API does not offer, they come oldest first and without
        their next steps.
        """
        limit = execution_search.page_size(
            query, default=_DEFAULT_LIMIT, maximum=self._page_size_max
        )
        wanted, key = query.get("state", ""), query.get("key", "")
        if wanted and wanted not in STATES:
            raise InvalidInput(f"state must be one of {', '.join(STATES)}, not {wanted!r}")
        store_query = replace(_store_query(query), within=visibility.deployments(self._state()))
        executions: dict[str, View] = {}
        if execution := await self._view(query.get("execution", ""), executions):
            store_query = replace(store_query, unread=await self._unread.of_execution(execution))
        items: list[View] = []
        cursor, rows_left = query.get("cursor", ""), _SCANNED_ROWS_MAX
        while True:
            # Fetch only as many rows as still fit, so that the store's cursor is also this page's
            # cursor.
            page = await self._reader.page(
                store_query,
                cursor=cursor,
                limit=limit - len(items),
                skips_resolved=wanted == "open",
            )
            for row in page.rows:
                summary = self._summary(row)
                is_wanted = wanted in ("", summary["state"])
                if is_wanted and (not key or await self._has_key(row, key, executions)):
                    is_brief = "for_bulk" in query
                    items.append(summary if is_brief else await self._with_next_step(summary, row))
            cursor, rows_left = page.cursor, rows_left - limit
            if not cursor or len(items) == limit or rows_left <= 0:
                return {"items": items, "next": cursor or None}

    @handles_read(LIST_REJECTED_ROWS)
    async def rejected_rows(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of an execution's dead letters with their documents, newest first."""
        execution, cursor = await self._execution(name, {}), query.get("cursor", "")
        if parent := execution.get("part_of"):
            raise InvalidInput(f"the dead letters of {name} belong to its parent; use {parent}")
        own = DeadLetterQuery(execution=name, unread=await self._unread.of_execution(execution))
        page = await self._reader.page(own, cursor=cursor, limit=self._page_size_max)
        if execution["dead_letters"] and not (page.rows or cursor or page.cursor):
            raise Purged(f"the dead letters of {name} were purged")
        items: list[View] = []
        size_bytes = 0
        for row in page.rows:
            items.append({**self._summary(row), "documents": await self.documents(row)})
            size_bytes += row.size_bytes
            if size_bytes >= _PAGE_BYTES:
                return {"items": items, "next": sql_queries.dead_letter_cursor(row)}
        return {"items": items, "next": page.cursor or None}

    async def row(self, name: str) -> DeadLetterRow:
        """Return a dead letter's row. Raises `NotFound` if it does not exist or was purged."""
        index, _, number = name.partition(".")
        row = None
        if index.isdecimal() and number.isdecimal() and len(name) <= _NAME_LENGTH_MAX:
            row = await self._reader.one(int(index), int(number))
        # Another spelling, such as a leading zero, would be resolved separately.
        if row is None or name != f"{row.log_index}.{row.position}":
            raise NotFound(f"there is no dead letter {name}")
        return row

    @handles_read(GET_DEAD_LETTER)
    async def get(self, name: str, _query: Mapping[str, str]) -> View:
        """Return a dead letter with its documents, and any edited ones it was redriven with."""
        row = await self.row(name)
        view = await self._with_next_step(self._summary(row), row)
        view["documents"] = await self.documents(row)
        edit = await self._store.payload(
            dead_letter_resolution.payload_owner(LetterId(name)), dead_letter_resolution.EDIT
        )
        if edit is not None:
            view["edited_documents"] = lossless_json.loads_stored(
                payload.without_types(await self._payloads.read_row(edit))
            )
        return view

    async def documents(self, row: DeadLetterRow) -> list[Any]:
        """Return a dead letter's documents in their JSON form."""
        has_content = row.inline is not None or row.digest
        content = await self._payloads.read_row(row) if has_content else b""
        if payload.stored_parts(content):
            summaries = [document.summarized() for document in payload.decode_documents(content)]
            content = payload.encode_documents(summaries)
        documents: list[Any] = lossless_json.loads_stored(payload.without_types(content or b"[]"))
        for document in documents:
            document.pop(error_details.FIELD, None)
            document.pop("types", None)
        return documents

    async def _with_next_step(self, summary: dict[str, Any], row: DeadLetterRow) -> dict[str, Any]:
        summary = {**summary, "record": record_names.of_dead_letter(row)}
        if summary["state"] != "open":
            return summary
        return {**summary, "next_step": await self._next_steps.of_dead_letter(row)}

    def _summary(self, row: DeadLetterRow) -> dict[str, Any]:
        name = f"{row.log_index}.{row.position}"
        origin = letter_names.decode_origin(row.step)
        return {
            "id": name,
            "process": row.process,
            "environment": row.environment,
            "execution": row.execution,
            "step": origin.failed_at,
            "stood_at": origin.stood_at,
            "document": row.document,
            "error_class": row.error_class,
            "error_code": row.error_code,
            "error": row.error,
            "at_ms": row.at_ms,
            **_resolution_view(dead_letter_resolution.find_resolved(self._state(), name)),
        }

    async def _has_key(self, row: DeadLetterRow, key: str, executions: dict[str, View]) -> bool:
        """Return whether `key` is a record's business key, or its execution's concurrency key."""
        if error_details.has_key(record_names.of_dead_letter(row), key):
            return True
        view = await self._view(row.execution, executions)
        track = view.get("track", {}) if record_names.shares_keys(row, view) else {}
        inherited = error_details.record_name(track.items())
        is_tracked = key in track.values() or error_details.has_key(inherited, key)
        return is_tracked or key == view.get("concurrency_key")

    async def _view(self, execution: str, cache: dict[str, View]) -> View:
        """Return an execution, or an empty view if there is none."""
        if execution and execution not in cache:
            try:
                cache[execution] = await self._execution(execution, {})
            except NotFound:
                cache[execution] = {}
        return cache.get(execution, {})


def _resolution_view(resolution: DeadLetterRecord | None) -> dict[str, Any]:
    if resolution is None:
        return {"state": "open"}
    return {
        "state": "redriven" if resolution.execution else "discarded",
        "redriven_as": resolution.execution,
        "settled_at_ms": resolution.settled_at_ms,
        "settled_by": resolution.actor,
        "reason": resolution.reason,
    }


def _store_query(query: Mapping[str, str]) -> DeadLetterQuery:
    return DeadLetterQuery(
        oldest_first="for_bulk" in query,
        process=query.get("process"),
        environment=query.get("environment"),
        execution=query.get("execution"),
        error_class=query.get("error_class"),
        error_code=query.get("error_code"),
        from_ms=execution_search.int_parameter(query, "since", default=0)
        if "since" in query
        else None,
        to_ms=execution_search.int_parameter(query, "until", default=0)
        if "until" in query
        else None,
    )
