"""Name the locks that keep concurrent upserts from inserting the same key."""

import zlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from molecule.connectors.sql.dialects.base import split_table_name

LOCK_SLOTS: Final = 256
"""The number of locks per table that rows are hashed to, which limits how many locks one
transaction takes.
"""


def lock_names(table: str, match: Mapping[str, str], rows: Sequence[Any]) -> list[str]:
    """Return the locks of these rows, or else all, in the order in which writers take them."""
    # Leave out the schema, so that writers exclude each other however they name the table.
    _, name = split_table_name(table)
    keys = (" ".join((name, *(f"{match[at]}={row[at]}" for at in match))) for row in rows)
    slots = {zlib.crc32(key.encode()) % LOCK_SLOTS for key in keys} or range(LOCK_SLOTS)
    return sorted(f"upsert {name} {slot}" for slot in slots)
