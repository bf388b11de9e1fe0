"""Send bytes for the placeholders of binary columns, in databases that report no parameter types.

Any other placeholder receives bytes as base64 text, which a text column or a function may expect.
The placeholders of date columns are found in the same way, to apply the step's time rules.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.encoded_bytes import is_encoded_bytes, restore_bytes
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.dialects.base import Dialect
from molecule.connectors.sql.dialects.date_forms import Temporal, is_iso, resembles_date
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
"""Whether each column of each table has the wanted type."""
_DATE_TYPES: Final = ("date", "timestamp", "smalldatetime")
_ZONED_TYPES: Final = {
    **dict.fromkeys(("mysql", "mariadb"), re.compile(r"timestamp")),
    "mssql": re.compile(r"datetimeoffset"),
    "oracle": re.compile(r"timestamp.* time zone"),
}
_DATE_START: Final = re.compile(r"\d{4}[-/.]\d\d?[-/.]\d")


async def fit_parameters(
    dialect: Dialect,
    connection: "AsyncConnection",
    statement: Statement,
    rows: Sequence[Mapping[str, Any]],
) -> Sequence[Mapping[str, Any]]:
    """Return rows of parameters with bytes in place of the base64 strings for binary columns.

    Raises a data error for a date that the step's time rules refuse.
    """
    await _check_dates(dialect, connection, statement, rows)
    rows = await _with_zones(dialect, connection, statement, rows)
    if not any(is_encoded_bytes(value) for row in rows for value in row.values()):
        return rows
    binary = await _placeholders_of(dialect, connection, statement, dialect.is_binary_type)
    return [{**row, **{name: restore_bytes(row[name]) for name in binary}} for row in rows]


async def _check_dates(
    dialect: Dialect,
    connection: "AsyncConnection",
    statement: Statement,
    rows: Sequence[Mapping[str, Any]],
) -> None:
    if not time_rules.checks_dates():
        return
    suspects = [
        (name, value)
        for row in rows
        for name, value in row.items()
        if isinstance(value, str) and resembles_date(value) and not is_iso(value)
    ]
    # SQLite stores and compares a date as the string that it is.
    if suspects and connection.dialect.name != "sqlite":
        dates = await _placeholders_of(
            dialect, connection, statement, lambda declared: declared.startswith(_DATE_TYPES)
        )
        for name, value in suspects:
            if name in dates:
                time_rules.check_date(name, value, Temporal.TIMESTAMP)


async def _with_zones(
    dialect: Dialect,
    connection: "AsyncConnection",
    statement: Statement,
    rows: Sequence[Mapping[str, Any]],
) -> Sequence[Mapping[str, Any]]:
    if (zoned_type := _ZONED_TYPES.get(connection.dialect.name)) is None:
        return rows

    def is_local(name: str, value: Any) -> bool:
        is_date = isinstance(value, str) and _DATE_START.match(value) is not None
        return is_date and time_rules.needs_zone(name, value)

    if not any(is_local(*item) for row in rows for item in row.items()):
        return rows
    zoned = await _placeholders_of(
        dialect, connection, statement, lambda declared: bool(zoned_type.match(declared))
    )

    def instants(row: Mapping[str, Any]) -> dict[str, str]:
        names = (name for name in zoned if is_local(name, row[name]))
        return {at: dialect.time_parameter(time_rules.with_zone(at, row[at])) for at in names}

    return [{**row, **instants(row)} for row in rows] if zoned else rows


async def _placeholders_of(
    dialect: Dialect,
    connection: "AsyncConnection",
    statement: Statement,
    is_wanted: Callable[[str], bool],
) -> set[str]:
    sql = statement.text.code
    names = dict.fromkeys(map(_unquoted, _TABLE.findall(sql)))
    tables = {name: await _columns(dialect, connection, name, is_wanted) for name in names}
    return wanted_placeholders(sql, tables)


def wanted_placeholders(sql: str, tables: _Tables) -> set[str]:
    """Return the placeholders that are stored in or compared with wanted columns, and no others."""
    uses: dict[str, set[bool]] = {}
    for placeholder, column in (*_compared(sql), *_inserted(sql, tables)):
        uses.setdefault(placeholder, set()).update(
            is_wanted
            for columns in tables.values()
            for name, is_wanted in columns.items()
            if name.lower() == _unquoted(column).lower()
        )
    return {placeholder for placeholder, are_wanted in uses.items() if are_wanted == {True}}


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
    dialect: Dialect, connection: "AsyncConnection", table: str, is_wanted: Callable[[str], bool]
) -> Mapping[str, bool]:
    from sqlalchemy import exc

    try:
        columns = await dialect.read_columns(connection, table)
    except exc.DBAPIError as error:
        if dialect.classify_error(error, committing=False).error_class is not ErrorClass.PERMANENT:
            raise
        return {}  # The name is not a table, as in `EXTRACT(YEAR FROM orders.day)`.
    return {name: is_wanted(str(declared)) for name, declared in columns.items()}


def _unquoted(name: str) -> str:
    return re.sub(r'[]["`]', "", name)
