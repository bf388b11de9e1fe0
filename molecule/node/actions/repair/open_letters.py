"""Follow the open dead letters on the leader, reading each stored row once.

Resolved dead letters stay in the store until their retention ends, and far outnumber the open ones.
"""

import asyncio
import hashlib
from dataclasses import dataclass
from typing import Final

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.model.codec import lossless_json
from molecule.model.encoding import unmapped_rows
from molecule.model.encoding.dead_letter_origin import SOURCE_ROWS_PROPERTY
from molecule.model.runtime.failures import error_details
from molecule.node.actions.repair.sources import Owner, RepairSources, letter_id
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.storage.row_types import DeadLetterQuery, DeadLetterRow
from molecule.storage.sql_queries import dead_letter_cursor

_OPEN_MAX: Final = 20_000
"""The newer dead letters of a process are followed once older ones are resolved."""
_PAGES_AT_ONCE: Final = 20
_COMPARED_BYTES_MAX: Final = 256 * 1024


@dataclass(frozen=True, slots=True)
class OpenLetter:
    """A dead letter without its document."""

    row: DeadLetterRow
    content: bytes
    """A digest of the document without its trigger's facts; empty if it is too large."""
    trigger: bytes
    """A digest of those facts."""


class LetterOwners:
    """The processes that may have an open dead letter."""

    def __init__(self, sources: RepairSources) -> None:
        self._sources, self._cursor = sources, ""
        self.letters: dict[Owner, OpenLetters] = {}

    async def refresh(self) -> bool:
        """Add the processes of new dead letters, and return whether all have been read."""
        sources, query = self._sources, DeadLetterQuery(oldest_first=True)
        for _ in range(_PAGES_AT_ONCE):
            page = await sources.store.dead_letters(
                query, cursor=self._cursor, limit=sources.page_size
            )
            for owner in {(row.environment, row.process) for row in page.rows}:
                self.letters.setdefault(owner, OpenLetters(sources, owner)).has_unread = True
            self._cursor = page.cursor or _after(page.rows) or self._cursor
            if not page.cursor:
                return True
        return False


class OpenLetters:
    """The open dead letters of one process's executions, oldest first."""

    def __init__(self, sources: RepairSources, owner: Owner) -> None:
        self._sources, self._cursor = sources, ""
        self._query = DeadLetterQuery(owner[1], owner[0], oldest_first=True)
        self.by_id: dict[str, OpenLetter] = {}
        self.has_unread = True

    async def refresh(self) -> None:
        """Drop the resolved dead letters, and add the new ones."""
        sources = self._sources
        for name in [one for one in self.by_id if one in sources.state().resolved_letters]:
            del self.by_id[name]
        reader = DeadLetterReader(sources.state, sources.store, sources.payloads)
        while self.has_unread and len(self.by_id) < _OPEN_MAX:
            page = await reader.page(
                self._query, cursor=self._cursor, limit=sources.page_size, skips_resolved=True
            )
            for row in page.rows:
                if row.execution and letter_id(row) not in sources.state().resolved_letters:
                    self.by_id[letter_id(row)] = await self._describe(row)
            self._cursor = page.cursor or _after(page.rows) or self._cursor
            self.has_unread = bool(page.cursor)
            await asyncio.sleep(0)

    async def stored(self, name: str) -> DeadLetterRow | None:
        """Return a dead letter with its document, or drop it if it was resolved or erased."""
        row = await self._sources.dead_letter(name)
        if row is None or name in self._sources.state().resolved_letters:
            self.by_id.pop(name, None)
            return None
        return row

    async def _describe(self, row: DeadLetterRow) -> OpenLetter:
        brief = row._replace(inline=None, error="")
        if not 0 < row.size_bytes <= _COMPARED_BYTES_MAX:
            return OpenLetter(brief, b"", b"")
        documents = lossless_json.loads_stored(await self._sources.payloads.read_row(row))
        facts = []
        for document in documents:
            document.pop("id", None)
            document.pop(error_details.FIELD, None)
            properties = document.get("properties") or {}
            for name in (*unmapped_rows.PROPERTIES, SOURCE_ROWS_PROPERTY):
                properties.pop(name, None)
            facts.append(properties.pop(TRIGGER_PROPERTY, None))
        return OpenLetter(brief, _digest(documents), _digest(facts))


def _digest(value: object) -> bytes:
    return hashlib.blake2b(lossless_json.dumps(value), digest_size=16).digest()


def _after(rows: tuple[DeadLetterRow, ...]) -> str:
    return dead_letter_cursor(rows[-1]) if rows else ""
