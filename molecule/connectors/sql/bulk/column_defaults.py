"""Give an upsert's absent fields their defaults, in a new row or in a column that is NOT NULL.

The defaults are evaluated first and sent as values, because `DEFAULT` fits neither a statement for
many rows, nor COPY, nor SQLite's UPDATE.
"""

# The statements contain only expressions from the catalog.

import re
from collections.abc import Iterator, Mapping, Sequence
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
from molecule.connectors.sql.rows import table_clause
from molecule.data.rows.columns import Column

_POSTGRESQL: Final = """
    SELECT attname, coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(typdefaultbin, 0)),
        attidentity <> '' OR attgenerated <> '' OR EXISTS (
            SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY(indkey)
        ),
        NOT (attnotnull OR typnotnull)
    FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
    LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = to_regclass($1) AND attnum > 0
"""
_SQLITE: Final = 'SELECT name, dflt_value, pk > 0, NOT "notnull" FROM pragma_table_info(?, ?)'
_MYSQL: Final = """
    SELECT column_name, {default}, column_key = 'PRI' OR extra REGEXP 'auto_increment| GENERATED',
        is_nullable = 'YES'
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
    SELECT name, OBJECT_DEFINITION(default_object_id), is_identity | is_computed, is_nullable
    FROM sys.columns WHERE object_id = OBJECT_ID(:table_name)
"""
_ORACLE: Final = """
    SELECT column_name AS name, data_default AS expression,
        CASE WHEN identity_column = 'YES' OR virtual_column = 'YES' THEN 1 ELSE 0 END AS is_own,
        CASE WHEN nullable = 'Y' THEN 1 ELSE 0 END AS allows_null
    FROM all_tab_cols WHERE table_name = :object_name
        AND owner = COALESCE(:schema_name, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
"""
_SEQUENCE: Final = re.compile(r"(?i)\bnextval\b|\bnext value for\b")
_CALL: Final = re.compile(r"\w\(")
_CALLS_PER_QUERY: Final = 200
_KEY_VALUES_PER_QUERY: Final = 100


class _Default(NamedTuple):
    expression: str
    is_assigned: bool
    """Whether the database identifies the row by the column, or computes it."""
    is_nullable: bool


async def filled(
    writer: TableWriter, rows: TableRows, absent: Mapping[str, Sequence[int]], match: Sequence[str]
) -> TableRows:
    """Return converted rows with each column's default in the rows at these indexes.

    A row that updates another keeps its null if the column allows that.
    A column that the database assigns is left out instead, so that a stored row keeps its number.
    """
    defaults = await _read(writer) if absent else {}
    columns, present = dict(rows.columns), dict(rows.present)
    clearable = [
        name
        for name, one in defaults.items()
        if name in absent and one.expression and one.is_nullable and not one.is_assigned
    ]
    wanted = sorted({at for name in clearable for at in absent[name]})
    updates = await _updates(writer, rows, match, wanted) if match and wanted else set()
    for name, listed in absent.items():
        expression, is_assigned, _ = defaults.get(name, ("", False, True))
        indexes = [at for at in listed if at not in updates] if name in clearable else listed
        if is_assigned:
            mask = present[name] = list(present.get(name) or [True] * rows.count)
            for at in indexes:
                mask[at] = False
            if not any(mask):
                del columns[name], present[name]
        elif expression and indexes:
            values = list(columns[name].values)
            results = await _evaluate(writer, name, expression, len(indexes))
            for at, value in zip(indexes, results, strict=True):
                values[at] = value
            columns[name] = Column(values)
    return TableRows(rows.count, columns, present)


async def _updates(
    writer: TableWriter, rows: TableRows, match: Sequence[str], indexes: Sequence[int]
) -> set[int]:
    """Return the rows whose key the table, or an earlier one of the rows, has."""
    first: dict[Any, int] = {}
    repeats = {at for at, key in enumerate(rows.keys(match)) if first.setdefault(key, at) != at}
    keys = {name: rows.columns[name].values for name in match}
    find = _stored_in_postgresql if isinstance(writer.dialect, Postgresql) else _stored
    return repeats.union(await find(writer, keys, [at for at in indexes if at not in repeats]))


async def _stored_in_postgresql(
    writer: TableWriter, keys: Mapping[str, Sequence[Any]], indexes: Sequence[int]
) -> list[int]:
    connection, numbers = writer.connection, range(1, len(keys) + 1)
    arrays = ", ".join(f"CAST(${number} AS text[])" for number in numbers)
    names = ", ".join(f"key{number}" for number in numbers)
    same = " AND ".join(
        f"kept.{tables.quoted(connection, name)} = "
        f"CAST(given.key{number} AS {writer.columns[name].cast_target})"
        for number, name in enumerate(keys, 1)
    )
    query = f"""
        SELECT position FROM unnest({arrays}) WITH ORDINALITY AS given ({names}, position)
        WHERE EXISTS (SELECT FROM {tables.quoted_table(connection, writer.table)} kept WHERE {same})
    """  # noqa: S608 - quoted names
    texts = tuple([str(values[at]) for at in indexes] for values in keys.values())
    return [indexes[row[0] - 1] for row in await connection.exec_driver_sql(query, texts)]


async def _stored(
    writer: TableWriter, keys: Mapping[str, Sequence[Any]], indexes: Sequence[int]
) -> list[int]:
    from sqlalchemy import ColumnElement, bindparam, literal_column, select, union_all
    from sqlalchemy.types import NullType

    target, stored = table_clause(writer.table, keys), list[int]()

    def bound(value: Any) -> Any:
        return value if isinstance(value, ColumnElement) else bindparam(None, value, NullType())

    for some in batched(indexes, _KEY_VALUES_PER_QUERY // len(keys) or 1, strict=False):
        queries: Iterator[Any] = (
            select(literal_column(str(at)))
            .select_from(target)
            .where(*(target.c[name] == bound(values[at]) for name, values in keys.items()))
            for at in some
        )
        stored += (int(row[0]) for row in await writer.connection.execute(union_all(*queries)))
    return stored


async def nullable_columns(writer: TableWriter) -> set[str]:
    """Return the names of the columns that allow NULL."""
    return {name for name, one in (await _read(writer)).items() if one.is_nullable}


async def _read(writer: TableWriter) -> dict[str, _Default]:
    defaults = {}
    for name, expression, is_assigned, is_nullable in await _catalog_rows(writer):
        sql = "" if expression in (None, "NULL") else str(expression).strip()
        defaults[name] = _Default(
            sql, bool(is_assigned or _SEQUENCE.search(sql)), bool(is_nullable)
        )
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
                (
                    from_catalog_name(row["name"]),
                    row["expression"],
                    row["is_own"],
                    row["allows_null"],
                )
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
