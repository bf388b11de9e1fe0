"""Find the dead letters that a trigger has stored for the file of an execution.

They are committed before the execution exists, so they carry the file's group instead of its ID.
The same content may arrive again under the same group. An execution's own dead letters are the
latest ones at its acceptance, and its tally has their number.
"""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.operation_handlers import View
from molecule.storage.row_types import DeadLetterQuery, UnreadRows

_PAGE_ROWS: Final = 1_000


class UnreadRowFinder:
    """`count` returns the number of rows that an execution's trigger could not read."""

    def __init__(self, reader: DeadLetterReader, count: Callable[[str], Awaitable[int]]) -> None:
        self._reader, self._count = reader, count
        self._latest: tuple[str, UnreadRows | None] = ("", None)
        """The latest result, because each page of a list needs it."""

    async def of_execution(self, execution: View) -> UnreadRows | None:
        """Return where the dead letters are, or None if there are none."""
        name = execution["id"]
        if self._latest[0] == name:
            return self._latest[1]
        if not (execution["group"] and (left := await self._count(name))):
            return None
        query = DeadLetterQuery(execution=execution["group"], to_ms=execution["accepted_at_ms"] + 1)
        found, cursor = None, ""
        while left:
            page = await self._reader.page(query, cursor=cursor, limit=min(left, _PAGE_ROWS))
            if page.rows:
                first, last = page.rows[-1].log_index, page.rows[0].log_index
                found = replace(found or UnreadRows(execution["group"], first, last), first=first)
            left, cursor = left - len(page.rows) if page.cursor else 0, page.cursor
        self._latest = (name, found)
        return found
