"""Query dead letters, combining their stored rows with their resolution from the state.

The rows contain neither the resolution state nor the key, so these filters are applied row by row,
up to a limit per page.

Invariant: a page that ends early still returns the cursor of the next page.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

import orjson

from molecule.cluster import letters
from molecule.cluster.letter import Letter
from molecule.cluster.state import ClusterState
from molecule.model import letter as letter_names
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.ids import LetterId
from molecule.node import searches
from molecule.node.payloads import Payloads
from molecule.storage.rows import DeadLetterQuery, DeadLetterRow
from molecule.storage.state_store import StateStore

View = Mapping[str, Any]

STATES: Final = ("open", "redriven", "discarded")
_LOOKED_AT_MAX: Final = 1_000
"""The maximum number of rows scanned for one page."""
_DEFAULT_LIMIT: Final = 100
_NAME_LENGTH_MAX: Final = 30


class LetterReads:
    """Reads dead letters for the API and for redrive and discard actions."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: Payloads,
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        page_size_max: int,
    ) -> None:
        self._state = state
        self._store = store
        self._payloads = payloads
        self._execution = execution
        self._page_size_max = page_size_max

    async def page(self, _name: str, query: Mapping[str, str]) -> View:
        """Return a page of dead letter summaries, newest first."""
        limit = searches.page_size(query, default=_DEFAULT_LIMIT, maximum=self._page_size_max)
        wanted, key = query.get("state", ""), query.get("key", "")
        if wanted and wanted not in STATES:
            raise InvalidInput(f"state must be one of {', '.join(STATES)}, not {wanted!r}")
        asked = _query(query)
        found: list[View] = []
        of_key: dict[str, bool] = {}
        cursor, left = query.get("cursor", ""), _LOOKED_AT_MAX
        while True:
            # Fetch only as many rows as still fit, so that the store's cursor is also this page's
            # cursor.
            page = await self._store.dead_letters(asked, cursor=cursor, limit=limit - len(found))
            for row in page.rows:
                head = self._head(row)
                is_wanted = wanted in ("", head["state"])
                if is_wanted and (not key or await self._has_key(row.execution, key, of_key)):
                    found.append(head)
            cursor, left = page.cursor, left - limit
            if not cursor or len(found) == limit or left <= 0:
                return {"items": found, "next": cursor or None}

    async def row(self, name: str) -> DeadLetterRow:
        """Return a dead letter's row. Raises `NotFound` if it does not exist or was purged."""
        index, _, number = name.partition(".")
        found = None
        if index.isdecimal() and number.isdecimal() and len(name) <= _NAME_LENGTH_MAX:
            found = await self._store.dead_letter(int(index), int(number))
        if found is None:
            raise NotFound(f"there is no dead letter {name}")
        return found

    async def one(self, name: str, _query: Mapping[str, str]) -> View:
        """Return a dead letter with its documents, and any edited ones it was redriven with."""
        row = await self.row(name)
        view = {**self._head(row), "documents": await self.documents(row)}
        edit = await self._store.payload(letters.owner(LetterId(name)), letters.EDIT)
        if edit is not None:
            view["edited_documents"] = orjson.loads(await self._payloads.kept(edit))
        return view

    async def documents(self, row: DeadLetterRow) -> list[Any]:
        """Return a dead letter's documents in their JSON form."""
        has_content = row.inline is not None or row.digest
        content = await self._payloads.kept(row) if has_content else b""
        found: list[Any] = orjson.loads(content) if content else []
        return found

    def _head(self, row: DeadLetterRow) -> dict[str, Any]:
        name = f"{row.log_index}.{row.position}"
        came = letter_names.came(row.step)
        return {
            "id": name,
            "process": row.process,
            "environment": row.environment,
            "execution": row.execution,
            "step": came.failed_at,
            "stood_at": came.stood_at,
            "document": row.document,
            "error_class": row.error_class,
            "error_code": row.error_code,
            "error": row.error,
            "at_ms": row.at_ms,
            **_end(letters.settled(self._state(), name)),
        }

    async def _has_key(self, execution: str, key: str, known: dict[str, bool]) -> bool:
        """Return whether `key` is the execution's concurrency key or one of its business keys."""
        if execution not in known:
            try:
                view = await self._execution(execution, {})
            except NotFound:
                view = {}
            keys = (view.get("concurrency_key", ""), *view.get("track", {}).values())
            known[execution] = key in keys
        return known[execution]


def _end(known: Letter | None) -> dict[str, Any]:
    if known is None:
        return {"state": "open"}
    return {
        "state": "redriven" if known.execution else "discarded",
        "redriven_as": known.execution,
        "settled_at_ms": known.settled_at_ms,
        "settled_by": known.actor,
        "reason": known.reason,
    }


def _query(query: Mapping[str, str]) -> DeadLetterQuery:
    return DeadLetterQuery(
        process=query.get("process"),
        environment=query.get("environment"),
        execution=query.get("execution"),
        error_class=query.get("error_class"),
        error_code=query.get("error_code"),
        from_ms=searches.number(query, "since", default=0) if "since" in query else None,
        to_ms=searches.number(query, "until", default=0) if "until" in query else None,
    )
