"""The SQLite table that holds the entries of the keyed store."""

from typing import Any, Final

from molecule.model.runtime.keyed_entries import Entry
from molecule.storage.row_checksums import checksum

COLUMNS: Final = ("key", "expires_at_ms", "owner", "value", "sum")

# With a rowid, new rows are appended, and only the narrow index of keys is written at random
# positions. Large values also stay out of the tree that a lookup descends.
SCHEMA: Final = (
    """CREATE TABLE IF NOT EXISTS keyed (
        key BLOB NOT NULL, expires_at_ms INTEGER NOT NULL, owner TEXT NOT NULL,
        value BLOB NOT NULL, sum INTEGER NOT NULL)""",
    "CREATE UNIQUE INDEX IF NOT EXISTS keyed_by_key ON keyed (key)",
    """CREATE INDEX IF NOT EXISTS keyed_by_expiry ON keyed (expires_at_ms, key)
        WHERE expires_at_ms != 0""",
    "CREATE INDEX IF NOT EXISTS keyed_by_owner ON keyed (owner) WHERE owner != ''",
)
PUT: Final = "INSERT OR REPLACE INTO keyed VALUES (?, ?, ?, ?, ?)"
DROP: Final = "DELETE FROM keyed WHERE key IN ({})"


def columns(key: bytes, entry: Entry) -> tuple[Any, ...]:
    """Return the values of an entry's row."""
    row = (key, entry.expires_at_ms, entry.owner, entry.value)
    return (*row, checksum(row))
