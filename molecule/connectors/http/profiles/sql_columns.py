"""Restore the null columns that an API leaves out of the rows of a SQL query."""

from collections.abc import Sequence
from typing import Any


def with_nulls(rows: Sequence[Any], names: Sequence[str]) -> tuple[Any, ...]:
    """Return rows that all have the named columns, and those that any of them has."""
    shown = dict.fromkeys(name for row in rows if isinstance(row, dict) for name in row)
    spellings = {name.lower(): name for name in shown}
    nulls = dict.fromkeys(spellings.get(name, name) for name in names) | shown
    return tuple(nulls | row if isinstance(row, dict) else row for row in rows)
