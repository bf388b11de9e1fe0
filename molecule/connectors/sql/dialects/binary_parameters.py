"""Send bytes for the placeholders of binary columns, in databases that report no parameter types.

Any other placeholder receives bytes as base64 text, which a text column or a function may expect.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects.base import Dialect
from molecule.connectors.sql.encoded_bytes import EncodedBytes, restore_bytes
from molecule.connectors.sql.statement import Statement
from molecule.model.effect import ErrorClass

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_NAME: Final = r'(?:\w+|`[^`]+`|"[^"]+"|\[[^][]+\])'
_QUALIFIED: Final = rf"{_NAME}(?:\.{_NAME})?"
_TABLE: Final = re.compile(
    rf"\b(?:FROM|JOIN|INTO|MERGE(?:\s+INTO)?|UPDATE(?:\s+IGNORE|\s+OR\s+\w+)?)\s+({_QUALIFIED})",
    re.IGNORECASE,
)
_OPERATOR: Final = r"\s*[<>=!]+\s*"
_AFTER_COLUMN: Final = re.compile(
    rf"(?<![:\w])({_NAME})(?:{_OPERATOR}(?:(?:COALESCE|IFNULL)\s*\(\s*)?(:\w+)"
    r"|\s+(?:NOT\s+)?IN\s*\(([\s,:\w]+)\))",
    re.IGNORECASE,
)
_BEFORE_COLUMN: Final = re.compile(rf":(\w+){_OPERATOR}(?:{_NAME}\.)*({_NAME})")
_INSERT: Final = re.compile(
    rf"\b(?:INTO\s+({_QUALIFIED})|THEN\s+INSERT)\s*"
    rf"(?:\(((?:\s*{_QUALIFIED}\s*,?)++)\)\s*)?(?:VALUES?\s*\(|SELECT\b)",
    re.IGNORECASE,
)
_LIST_TOKEN: Final = re.compile(rf":?{_NAME}|\S")
_Tables = Mapping[str, Mapping[str, bool]]
"""Whether each column of each table is binary."""


async def with_bytes(
    dialect: Dialect,
    connection: "AsyncConnection",
    statement: Statement,
    rows: Sequence[Mapping[str, Any]],
) -> Sequence[Mapping[str, Any]]:
    """Return rows of parameters with bytes in place of the base64 strings for binary columns."""
    if not any(EncodedBytes in map(type, row.values()) for row in rows):
        return rows
    sql = statement.without_literals()
    names = dict.fromkeys(map(_unquoted, _TABLE.findall(sql)))
    tables = {name: await _columns(dialect, connection, name) for name in names}
    binary = binary_placeholders(sql, tables)
    return [{**row, **{name: restore_bytes(row[name]) for name in binary}} for row in rows]


def binary_placeholders(sql: str, tables: _Tables) -> set[str]:
    """Return the placeholders that are stored in or compared with binary columns, and no others."""
    uses: dict[str, set[bool]] = {}
    for placeholder, column in (*_compared(sql), *_inserted(sql, tables)):
        uses.setdefault(placeholder, set()).update(
            is_binary
            for columns in tables.values()
            for name, is_binary in columns.items()
            if name.lower() == _unquoted(column).lower()
        )
    return {placeholder for placeholder, are_binary in uses.items() if are_binary == {True}}


def _compared(sql: str) -> Iterator[tuple[str, str]]:
    yield from _BEFORE_COLUMN.findall(sql)
    for column, single, listed in _AFTER_COLUMN.findall(sql):
        for placeholder in re.findall(r":(\w+)", single or listed):
            yield placeholder, column


def _inserted(sql: str, tables: _Tables) -> Iterator[tuple[str, str]]:
    """Yield each placeholder that is an inserted value, with its column."""
    if (insert := _INSERT.search(sql)) is None:
        return
    listed = re.findall(rf"(?:{_NAME}\.)?({_NAME})", insert[2] or "")
    columns = listed or list(tables.get(_unquoted(insert[1] or ""), ()))
    depth = position = 0
    for word in _LIST_TOKEN.findall(sql, insert.end()):
        if word in ("(", ")"):
            depth += 1 if word == "(" else -1
        elif word == "," and depth <= 0:
            position = 0 if depth else position + 1
        elif depth < 0 or (not depth and word.upper() in ("FROM", "WHERE", "ON")):
            return
        elif not depth and word[0] == ":" and word[1:] and position < len(columns):
            yield word[1:], columns[position]


async def _columns(
    dialect: Dialect, connection: "AsyncConnection", table: str
) -> Mapping[str, bool]:
    from sqlalchemy import exc

    try:
        columns = await dialect.read_columns(connection, table)
    except exc.DBAPIError as error:
        if dialect.classify_error(error, committing=False).error_class is not ErrorClass.PERMANENT:
            raise
        return {}  # The name is not a table, as in `EXTRACT(YEAR FROM orders.day)`.
    return {name: dialect.is_binary_type(str(declared)) for name, declared in columns.items()}


def _unquoted(name: str) -> str:
    return re.sub(r'[]["`]', "", name)
