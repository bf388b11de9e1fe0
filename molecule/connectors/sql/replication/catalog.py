"""Read the definitions of a database's tables, with the types that their documents have."""

import asyncio
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.describe import OWN_TABLES
from molecule.connectors.sql.dialects.mysql.values import is_printed_rounded

if TYPE_CHECKING:
    from sqlalchemy import Connection

# A rewrite, and a change to a table's partitions, can alter rows without any event in the log.
_POSTGRESQL: Final = """
    SELECT c.oid, nspname, relname, nspname = current_schema() AS is_default,
        CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END
            || quote_ident(nspname) || '.' || quote_ident(relname) AS source,
        columns.*, parts.version,
        ARRAY(
            SELECT attname FROM unnest(i.indkey[0:i.indnkeyatts - 1]) number
            JOIN pg_attribute ON attrelid = c.oid AND attnum = number ORDER BY attnum
        ) AS key,
        CASE
            WHEN parts.is_unlogged THEN 'it is unlogged'
            WHEN NOT i.indimmediate THEN 'its key is deferrable'
            WHEN i.indkey[0:i.indnkeyatts - 1] && generated_numbers THEN 'its key is generated'
            WHEN parts.lacks_identity THEN 'it has no replica identity'
            WHEN row_security_active(c.oid) THEN 'it has row-level security'
            ELSE ''
        END AS obstacle
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    LEFT JOIN LATERAL (
        SELECT * FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary)
        ORDER BY indisreplident DESC LIMIT 1
    ) i ON true,
    LATERAL (
        SELECT array_agg(attname ORDER BY attnum) AS names,
            array_agg(attnum ORDER BY attnum) AS numbers,
            array_agg(atttypid ORDER BY attnum) AS type_oids,
            array_agg(attnum) FILTER (WHERE attgenerated <> '') AS generated_numbers,
            array_agg(CASE typtype
                WHEN 'e' THEN 'text' WHEN 'd' THEN format_type(typbasetype, typtypmod)
                ELSE format_type(atttypid, atttypmod)
            END ORDER BY attnum) AS types,
            md5(string_agg(CAST(ARRAY(
                SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY oid
            ) AS text), '' ORDER BY attnum) FILTER (WHERE typtype = 'e')) AS labels
        FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
    ) columns,
    LATERAL (
        SELECT md5(CAST(array_agg(p.relfilenode ORDER BY p.oid) AS text)) AS version,
            bool_or(p.relpersistence = 'u') AS is_unlogged,
            bool_or(p.relreplident <> 'f' AND NOT EXISTS (
                SELECT FROM pg_index WHERE indrelid = p.oid AND CASE p.relreplident
                    WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident
                END
            )) AS lacks_identity
        FROM pg_class p WHERE p.oid = ANY(ARRAY(
            WITH RECURSIVE tree (oid) AS (
                SELECT c.oid UNION ALL
                SELECT inhrelid FROM pg_inherits, tree
                WHERE inhparent = tree.oid AND c.relkind = 'p'
            ) SELECT oid FROM tree
        ))
    ) parts
    WHERE relkind IN ('r', 'p') AND NOT relispartition AND names IS NOT NULL
        AND nspname !~ '^pg_' AND nspname <> 'information_schema'
"""
# The dependencies belong to the expression from version 15 on, and to the column before.
_POSTGRESQL_GENERATED: Final = """
    SELECT coalesce(CAST(pg_partition_root(adrelid) AS oid), adrelid), a.attname, ARRAY(
        SELECT input.attname FROM pg_depend
        JOIN pg_attribute input ON input.attrelid = refobjid AND input.attnum = refobjsubid
        WHERE refclassid = CAST('pg_class' AS regclass) AND refobjid = adrelid
            AND refobjsubid > 0 AND refobjsubid <> adnum AND (classid, objid, objsubid) IN (
                (d.tableoid, d.oid, 0), (refclassid, adrelid, adnum)
            )
    )
    FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = adrelid AND a.attnum = adnum
    WHERE a.attgenerated <> ''
"""
_MYSQL_TABLES: Final = """
    SELECT table_schema, table_name, table_type, create_time, @@global.server_id
    FROM information_schema.tables
    WHERE table_schema = DATABASE() AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
"""
_MYSQL_COLUMNS: Final = """
    SELECT table_name, column_name, column_key, data_type, column_type, generation_expression
    FROM information_schema.columns WHERE table_schema = DATABASE() ORDER BY ordinal_position
"""
_MYSQL_TYPES: Final = {
    name: declared
    for declared, names in {
        "smallint": "tinyint year",
        "integer": "smallint mediumint",
        "bigint": "int bigint",
        "numeric(20,0)": "bit",
        "double precision": "float double",
        "date": "date",
        "timestamp": "datetime",
        "timestamptz": "timestamp",
        "jsonb": "json",
        "": "vector",
        "bytea": "binary varbinary tinyblob blob mediumblob longblob geometry point "
        "linestring polygon multipoint multilinestring multipolygon geometrycollection "
        "geomcollection",
    }.items()
    for name in names.split()
}
"""All other types are text. That includes TIME, which also holds durations."""
_REFLECTED_TYPES: Final = {
    "Boolean": "boolean", "String": "text", "LargeBinary": "bytea", "Integer": "bigint",
}  # fmt: skip
"""The types by the name of their base class in SQLAlchemy."""
_SQLITE_TYPES: Final = {
    **_REFLECTED_TYPES,
    **dict.fromkeys(("Date", "Time", "DateTime", "JSON"), "text"),
    "Boolean": "bigint",
    "Float": "double precision",
}


@dataclass(slots=True)
class SourceTable:
    """A table as the catalog describes it."""

    schema: str
    table: str
    source: str
    """The table as written after FROM."""
    is_in_default_schema: bool = True
    columns: dict[str, str] = field(default_factory=dict)
    """The SQL type of each column in order, or "" if the values decide."""
    key: list[str] = field(default_factory=list)
    column_ids: dict[str, str] = field(default_factory=dict)
    type_oids: dict[str, int] = field(default_factory=dict)
    generated: dict[str, set[str]] = field(default_factory=dict)
    """The columns from which each generated column is computed."""
    oid: int = 0
    version: str = ""
    """Changes when the rows may have changed in a way that the log does not show."""
    created: str = ""
    """The start of `version` on MySQL and MariaDB, which is valid only on server `server_id`."""
    server_id: int = 0
    capture_obstacle: str = ""
    """The reason why the log does not show all changes to the table."""

    @property
    def qualified_name(self) -> str:
        """The name that change events have."""
        return f"{self.schema}.{self.table}"

    @property
    def name(self) -> str:
        """The name that operators use."""
        return self.table if self.is_in_default_schema else self.qualified_name


_Filter = Callable[[SourceTable], bool]


async def read_tables(client: Sql, includes: _Filter, timeout_s: float) -> list[SourceTable]:
    """Return the tables whose names `includes` accepts, without views and partitions."""
    readers = {"postgresql": _postgresql, "mysql": _mysql, "mariadb": _mysql}
    async with client.long_read(timeout_s) as connection, asyncio.timeout(timeout_s):
        tables = await connection.run_sync(readers.get(connection.dialect.name, _reflect), includes)
    wanted = (table for table in tables if table.columns and table.table not in OWN_TABLES)
    return sorted(wanted, key=lambda table: table.name)


def _postgresql(connection: "Connection", includes: _Filter) -> list[SourceTable]:
    connection.exec_driver_sql("SET LOCAL jit = off")  # Compiling takes longer than the query.
    rows = connection.exec_driver_sql(_POSTGRESQL).all()
    inputs: dict[tuple[int, str], set[str]] = {}
    for oid, name, names in connection.exec_driver_sql(_POSTGRESQL_GENERATED):
        inputs.setdefault((oid, name), set()).update(names)
    tables = (
        SourceTable(
            row.nspname,
            row.relname,
            row.source,
            bool(row.is_default),
            columns=dict(zip(row.names, row.types, strict=True)),
            key=row.key,
            column_ids={
                name: f"{row.oid}.{number}"
                for name, number in zip(row.names, row.numbers, strict=True)
            },
            type_oids=dict(zip(row.names, row.type_oids, strict=True)),
            generated={
                # The inputs of a column that was altered between the two queries are unknown.
                name: inputs.get((row.oid, name), set(row.names))
                for name, number in zip(row.names, row.numbers, strict=True)
                if number in (row.generated_numbers or ())
            },
            oid=row.oid,
            version=f"{row.version} {row.labels}",
            capture_obstacle=row.obstacle,
        )
        for row in rows
    )
    return list(filter(includes, tables))


def _mysql(connection: "Connection", includes: _Filter) -> list[SourceTable]:
    tables = {}
    for schema, name, kind, created, server_id in connection.exec_driver_sql(_MYSQL_TABLES):
        table = tables[name] = SourceTable(schema, name, "`" + name.replace("`", "``") + "`")
        if kind != "BASE TABLE":
            table.capture_obstacle = "it is system-versioned"
        table.version = table.created = str(created)
        table.server_id = server_id
    expressions: dict[str, dict[str, str]] = {}
    for name, column, index, kind, declared, expression in connection.exec_driver_sql(
        _MYSQL_COLUMNS
    ):
        if name in tables:
            tables[name].columns[column] = mysql_type(kind, declared)
            tables[name].version += declared
            if index == "PRI":
                tables[name].key.append(column)
            if expression:
                expressions.setdefault(name, {})[column] = expression
    for name, own in expressions.items():
        tables[name].generated = _mysql_inputs(own, list(tables[name].columns))
    return list(filter(includes, tables.values()))


def _mysql_inputs(expressions: dict[str, str], names: list[str]) -> dict[str, set[str]]:
    """Return the columns that each expression may use, directly or through an earlier one.

    The catalog lists no dependencies, so an unusual name, which may be escaped, always counts.
    """
    inputs: dict[str, set[str]] = {}
    unusual = {name for name in names if not re.fullmatch(r"\w+", name, re.ASCII)}
    for column, expression in expressions.items():
        words = set(re.findall(r"\w+", expression.lower()))
        used = unusual | {name for name in names if name.lower() in words}
        inputs[column] = used.union(*(inputs.get(name, ()) for name in used)) - {column}
    return inputs


def mysql_type(kind: str, declared: str) -> str:
    """Return the type of a column's documents, given its `data_type` and `column_type`."""
    if kind == "decimal":
        return declared.partition(" ")[0].replace("decimal", "numeric")
    if kind == "bigint" and "unsigned" in declared:
        return "numeric(20,0)"
    return "real" if is_printed_rounded(declared) else _MYSQL_TYPES.get(kind, "text")


def _reflect(connection: "Connection", includes: _Filter) -> list[SourceTable]:
    from sqlalchemy import inspect

    catalog, dialect = inspect(connection), connection.dialect
    schema, quote = catalog.default_schema_name or "", dialect.identifier_preparer.quote
    types = _SQLITE_TYPES if dialect.name == "sqlite" else _REFLECTED_TYPES
    named = (SourceTable(schema, str(name), quote(name)) for name in catalog.get_table_names())
    tables = list(filter(includes, named))
    for table in tables:
        for column in catalog.get_columns(table.table):
            known = (types.get(base.__name__) for base in type(column["type"]).__mro__)
            table.columns[str(column["name"])] = next(filter(None, known), "")
        table.key = list(map(str, catalog.get_pk_constraint(table.table)["constrained_columns"]))
    return tables
