"""Read all digits of FLOAT columns, of which MariaDB and MySQL print only six.

A stored 12345.67 would arrive as 12345.7. A query therefore selects each such column once more as a
DOUBLE, which the driver puts in its place. An enclosing query would be simpler, but it can lose the
order of the rows, and its temporary table zeroes incomplete dates.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects.subqueries import top_level
from molecule.support import sql_tokens
from molecule.support.sql_tokens import Kind, SqlText

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_FLOAT: Final = 4
_NO_SCALE: Final = 31
_MODIFIER: Final = re.compile(r"ALL|DISTINCT(ROW)?|STRAIGHT_JOIN|SQL_\w+_(CACHE|RESULT)")
_ALIASED: Final = re.compile(
    r"(.*?[\w`)])\s+(?:AS\s+)?(?!END$)(\w+|[`'\"]+)", re.DOTALL | re.IGNORECASE
)
"""Matches an item in which each quoted token consists only of its quote mark."""


async def widened(
    connection: "AsyncConnection", driver: Any, query: Statement, values: Mapping[str, Any]
) -> tuple[Statement, list[int]]:
    """Return the query to run, and the positions of the FLOAT columns that it selects again."""
    fields = await _fields(connection, driver, query, values)
    names = [field.name for field in fields]
    positions = [
        position
        for position, field in enumerate(fields)
        if field.type_code == _FLOAT and field.scale >= _NO_SCALE
    ]
    if not positions:
        return query, []
    sql = query.body
    for items, end in reversed(list(_select_lists(query.trimmed().text))):
        added = (
            f", ({_source(items, names, at, query.dialect)}\n) * 1e0 AS `float {at}`"
            for at in positions
        )
        sql = f"{sql[:end]}{''.join(added)} {sql[end:]}"
    wider = query.rewritten(sql)
    is_valid = len(await _fields(connection, driver, wider, values)) == len(names) + len(positions)
    return (wider, positions) if is_valid else (query, [])


async def _fields(
    connection: "AsyncConnection", driver: Any, query: Statement, values: Mapping[str, Any]
) -> Sequence[Any]:
    """Return the columns of a query without reading rows, or nothing if the server refuses."""
    from sqlalchemy import exc, text

    probe = query.wrapped("SELECT * FROM (\n", "\n) q LIMIT 0")
    try:
        await connection.execute(text(probe.render()), values)
    except exc.DBAPIError as failure:
        if failure.connection_invalidated:
            raise
        return ()
    return tuple(driver.result_fields)


def _select_lists(text: SqlText) -> Iterator[tuple[list[str], int]]:
    """Yield the selected items and the offset of FROM, for each branch of a union."""
    items: list[str] | None = None
    start = end = 0
    for token in top_level(text):
        word = token.text.upper()
        if word == "SELECT" or (items == [] and _MODIFIER.fullmatch(word)):
            items, start = [], token.end
        elif items is not None and word in (",", "FROM"):
            items.append(text.source[start:end].strip())
            start = token.end
            if word == "FROM":
                yield items, token.start
                items = None
        end = token.end


def _source(items: list[str], names: list[str], position: int, dialect: str) -> str:
    """Return the expression that gives a column of the result."""
    stars = [at for at, item in enumerate(items) if item.endswith("*")]
    from_end = len(items) - len(names) + position
    if position < min(stars, default=len(items)):
        item = items[position]
    elif stars and from_end > stars[-1]:
        item = items[from_end]
    else:
        table = items[stars[0]].removesuffix("*") if len(stars) == 1 else ""
        return f"{table}`{names[position].replace('`', '``')}`"
    outline = sql_tokens.read(item, dialect).replaced(
        lambda token: (" " if token.kind is Kind.COMMENT else token.text[-1]) * len(token.text)
    )
    return item[: aliased.end(1)] if (aliased := _ALIASED.fullmatch(outline)) else item
