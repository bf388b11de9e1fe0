"""Give an upsert's absent fields the defaults of their columns.

The defaults are evaluated first and sent as values, because `DEFAULT` fits neither a statement for
many rows, nor COPY, nor SQLite's UPDATE.
"""

# The statements contain only expressions from the catalog.

import re
from collections.abc import Mapping, Sequence
from itertools import batched
from typing import Any, Final, NamedTuple

from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.dialects.base import split_table_name
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.oracle import catalog as oracle_catalog
from molecule.connectors.sql.dialects.oracle.dialect import (
    Oracle,
    from_catalog_name,
    to_catalog_name,
)
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.data.rows.columns import Column

_POSTGRESQL: Final = """
    SELECT attname, coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(typdefaultbin, 0)),
        attidentity <> '' OR attgenerated <> '' OR EXISTS (
            SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY(indkey)
        )
    FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
    LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = to_regclass($1) AND attnum > 0
"""
_SQLITE: Final = "SELECT name, dflt_value, pk > 0 FROM pragma_table_info(?, ?)"
_MYSQL: Final = """
    SELECT column_name, {default}, column_key = 'PRI' OR extra REGEXP 'auto_increment| GENERATED'
    FROM information_schema.columns
    WHERE table_schema = coalesce(%s, database()) AND table_name = %s
"""
_MYSQL_DEFAULT: Final = r"""CASE
    WHEN extra LIKE 'DEFAULT_GENERATED%%' THEN replace(column_default, '\\''', '''')
    WHEN column_default IS NULL OR data_type IN ('bit', 'binary', 'varbinary') THEN column_default
    ELSE quote(column_default)
END"""
"""Unlike MariaDB, MySQL lists a literal without its quotes, and escapes those of an expression."""
_SQL_SERVER: Final = """
    SELECT name, OBJECT_DEFINITION(default_object_id), is_identity | is_computed
    FROM sys.columns WHERE object_id = OBJECT_ID(:table_name)
"""
_ORACLE: Final = """
    SELECT column_name AS name, data_default AS expression,
        CASE WHEN identity_column = 'YES' OR virtual_column = 'YES' THEN 1 ELSE 0 END AS is_own
    FROM all_tab_cols WHERE table_name = :object_name
        AND owner = COALESCE(:schema_name, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
"""
_SEQUENCE: Final = re.compile(r"(?i)\bnextval\b|\bnext value for\b")
_CALL: Final = re.compile(r"\w\(")
_CALLS_PER_QUERY: Final = 200


class _Default(NamedTuple):
    expression: str
    is_assigned: bool
    """Whether the database identifies the row by the column, or computes it."""


async def filled(
    writer: TableWriter, rows: TableRows, absent: Mapping[str, Sequence[int]]
) -> TableRows:
    """Return converted rows with each column's default in the rows at these indexes.

    A column that the database assigns is left out instead, so that a stored row keeps its number.
    """
    defaults = await _read(writer) if absent else {}
    columns, present = dict(rows.columns), dict(rows.present)
    for name, indexes in absent.items():
        expression, is_assigned = defaults.get(name, ("", False))
        if is_assigned:
            mask = present[name] = list(present.get(name) or [True] * rows.count)
            for at in indexes:
                mask[at] = False
            if not any(mask):
                del columns[name], present[name]
        elif expression:
            values = list(columns[name].values)
            results = await _evaluate(writer, name, expression, len(indexes))
            for at, value in zip(indexes, results, strict=True):
                values[at] = value
            columns[name] = Column(values)
    return TableRows(rows.count, columns, present)


async def _read(writer: TableWriter) -> dict[str, _Default]:
    defaults = {}
    for name, expression, is_assigned in await _catalog_rows(writer):
        sql = "" if expression in (None, "NULL") else str(expression).strip()
        defaults[name] = _Default(sql, bool(is_assigned or _SEQUENCE.search(sql)))
    return defaults


async def _catalog_rows(writer: TableWriter) -> Sequence[Sequence[Any]]:
    from sqlalchemy import text

    connection, (schema, name) = writer.connection, split_table_name(writer.table)
    run, quoted = connection.exec_driver_sql, tables.quoted_table(connection, writer.table)
    match writer.dialect:
        case Postgresql():
            return (await run(_POSTGRESQL, (quoted,))).all()
        case Sqlite():
            return (await run(_SQLITE, (name, schema))).all()
        case Mysql():
            is_mariadb = getattr(connection.dialect, "is_mariadb", False)
            query = _MYSQL.format(default="column_default" if is_mariadb else _MYSQL_DEFAULT)
            return (await run(query, (schema, name))).all()
        case Oracle():
            owner, table = schema and to_catalog_name(schema), to_catalog_name(name)
            return [
                (from_catalog_name(row["name"]), row["expression"], row["is_own"])
                for row in await oracle_catalog.describe(connection, _ORACLE, owner, table)
            ]
    return (await connection.execute(text(_SQL_SERVER), {"table_name": quoted})).all()


async def _evaluate(writer: TableWriter, name: str, expression: str, count: int) -> list[Any]:
    """Return a default for each of so many rows, in the form in which the writer sends values."""
    may_vary, source = bool(_CALL.search(expression)), ""
    match writer.dialect:
        case Postgresql():
            expression = f"CAST(CAST({expression} AS {writer.columns[name].cast_target}) AS text)"
        case Mysql():
            expression = expression.replace("%", "%%")
        case Oracle():
            source = " FROM dual"
    values: list[Any] = []
    for numbers in batched(range(count if may_vary else 1), _CALLS_PER_QUERY, strict=False):
        selected = ", ".join(f"{expression} AS value{number}" for number in numbers)
        values += (await writer.connection.exec_driver_sql(f"SELECT {selected}{source}")).one()
    return values if may_vary else values * count
