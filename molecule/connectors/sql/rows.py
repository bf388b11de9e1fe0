"""Convert between documents and table rows, for all `sql` operations."""

import asyncio
from collections.abc import Collection
from typing import TYPE_CHECKING, Any, Final

from molecule.component.spec import Field
from molecule.connectors.sql.dialects import repeated_columns
from molecule.connectors.sql.dialects.base import (
    Dialect,
    split_table_name,
)
from molecule.expression.expression import data_error

if TYPE_CHECKING:
    from sqlalchemy import TableClause

    from molecule.connectors.sql.dialects.first_rows import Result

EXACTLY_ONCE: Final = Field.boolean(
    "Record the write's idempotency key (the effect key) in the database, in the same "
    "transaction as the write, so that a retry changes nothing."
)

ROWS: Final = Field.choice(
    "`each` outputs one document per row, and `all` outputs one list. `one` requires exactly one "
    "row, and `one_or_null` at most one.",
    ("each", "all", "one", "one_or_null"),
    default="each",
).added_in("0.9.0", values=("one_or_null",))


_BATCH_ROWS: Final = 500
"""The number of rows that are converted before yielding to the event loop."""


def table_clause(name: str, columns: Collection[str]) -> "TableClause":
    """Return a SQLAlchemy table clause with quoted names."""
    from sqlalchemy import column, quoted_name, table

    schema, name = split_table_name(name)
    return table(
        quoted_name(name, quote=True),
        *(column(quoted_name(each, quote=True)) for each in columns),
        schema=None if schema is None else quoted_name(schema, quote=True),
    )


async def read_rows(
    result: "Result", dialect: Dialect, *, rows_max: int
) -> list[dict[str, Any]] | None:
    """Return the result's rows as documents, or None if there are more than `rows_max`.

    Converting many rows takes seconds, so this yields between batches to let the worker renew its
    lease.
    """
    converted: list[dict[str, Any]] = []
    names = list(map(str, result.keys())) if result.returns_rows else []
    while names:
        rows = result.fetchmany(_BATCH_ROWS)
        if len(converted) + len(rows) > rows_max:
            return None
        if len(set(names)) < len(names):
            for row in rows:
                repeated_columns.check_row(names, map(dialect.document_value, row))
        converted += [
            dict(zip(names, map(dialect.document_value, row), strict=True)) for row in rows
        ]
        if len(rows) < _BATCH_ROWS:
            break
        await asyncio.sleep(0)
    return converted


def shape_output(rows: list[dict[str, Any]], mode: str) -> tuple[Any, ...]:
    """Convert query rows to output values, according to the step's `rows` setting.

    `all` gives a single list of all rows; other modes give one value per row. `one` raises a data
    error unless there is exactly one row.
    """
    if mode == "one" and len(rows) != 1:
        raise data_error(f"rows: expected exactly one row, got {len(rows)}", field="rows")
    if mode == "one_or_null" and len(rows) > 1:
        raise data_error(f"rows: expected at most one row, got {len(rows)}", field="rows")
    return (rows,) if mode == "all" else tuple(rows)
