"""The SQL for the records of the audit log.

The records are rows of the `snapshot` table that are never loaded into memory.
"""

from typing import Final

TABLE_NAME: Final = "audit_records"

STATE_ROWS: Final = (
    "SELECT table_name, key, value, sum FROM snapshot WHERE table_name < 'audit_records' UNION ALL "
    "SELECT table_name, key, value, sum FROM snapshot WHERE table_name > 'audit_records'"
)
"""Selects the objects of the replicated state, which are all other rows of the table."""

EXPIRE: Final = "DELETE FROM snapshot WHERE table_name = 'audit_records' AND key <= ?"
RANGE: Final = (
    "SELECT key, CAST(value AS BLOB) FROM snapshot "
    "WHERE table_name = 'audit_records' AND key BETWEEN ? AND ?"
)


def key(sequence: int) -> bytes:
    """Return the key of a record. Keys sort like sequence numbers."""
    return sequence.to_bytes(8)
