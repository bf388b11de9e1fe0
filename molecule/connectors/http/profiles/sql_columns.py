"""Restore the null columns that an API leaves out of the rows of a SQL query."""

from collections.abc import Sequence
from functools import lru_cache
from typing import Any


@lru_cache(maxsize=256)
def selected(statement: str) -> tuple[str, ...]:
    """Return the lower-case names in a query's select list, as far as its text shows them."""
    from sqlglot import exp, parse_one
    from sqlglot.errors import SqlglotError

    try:
        query = parse_one(statement, read="oracle")
    except SqlglotError:  # The API may have syntax of its own, and reports real errors itself.
        return ()
    items = query.selects if isinstance(query, exp.Query) else ()
    named = (one for one in items if isinstance(one, exp.Alias | exp.Column) and not one.is_star)
    return tuple(one.alias_or_name.lower() for one in named)


def with_nulls(rows: Sequence[Any], names: Sequence[str]) -> tuple[Any, ...]:
    """Return rows that all have the named columns, and those that any of them has."""
    shown = dict.fromkeys(name for row in rows if isinstance(row, dict) for name in row)
    spellings = {name.lower(): name for name in shown}
    nulls = dict.fromkeys(spellings.get(name, name) for name in names) | shown
    return tuple(nulls | row if isinstance(row, dict) else row for row in rows)
