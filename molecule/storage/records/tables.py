"""The tables of record journals."""

from typing import Final

from molecule.model.runtime.journal_rows import JournalEdit, JournalRow
from molecule.storage.row_checksums import body_checksum

TABLES: Final = {
    "journal_parts": (
        *("execution", "commit_id", "number", "serial", "origin", "first_id", "last_id"),
        *("key_bytes", "content", "sum"),
    ),
    "handovers": ("execution", "link"),
}

SCHEMA: Final = (
    """CREATE TABLE IF NOT EXISTS journal_parts (
        execution TEXT NOT NULL, commit_id TEXT NOT NULL, number INTEGER NOT NULL,
        serial INTEGER NOT NULL, origin TEXT NOT NULL, first_id TEXT NOT NULL,
        last_id TEXT NOT NULL, key_bytes INTEGER NOT NULL, content BLOB NOT NULL,
        sum INTEGER NOT NULL,
        PRIMARY KEY (execution, commit_id, number))""",
    "CREATE INDEX IF NOT EXISTS parts_by_origin ON journal_parts (origin) WHERE origin != ''",
    """CREATE TABLE IF NOT EXISTS handovers (
        execution TEXT NOT NULL, link TEXT NOT NULL,
        PRIMARY KEY (execution, link)) WITHOUT ROWID""",
    "CREATE INDEX IF NOT EXISTS handovers_by_link ON handovers (link)",
)

PUT_PART: Final = "INSERT OR REPLACE INTO journal_parts VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
EDIT_PART: Final = (
    "UPDATE journal_parts SET content = encrypt(?4), sum = encrypt(?5) "
    "WHERE (execution, commit_id, number) = (?1, ?2, ?3)"
)
PUT_HANDOVER: Final = "INSERT OR REPLACE INTO handovers VALUES (?, ?)"


def checksum(part: JournalRow | JournalEdit) -> int:
    """Return the checksum of a part's key and content."""
    return body_checksum((*part[:3], part.content))
