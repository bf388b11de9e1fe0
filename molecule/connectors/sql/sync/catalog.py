"""Read the keys and indexes of a table. A view has none."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.bulk.column_defaults import nullable_columns
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.dialects.base import split_table_name
from molecule.connectors.sql.dialects.mysql.values import MARIADB_JSON
from molecule.connectors.sql.dialects.oracle import catalog as oracle_catalog
from molecule.connectors.sql.dialects.oracle.dialect import from_catalog_name, to_catalog_name
from molecule.connectors.sql.dialects.postgresql.parameters import quoted_name
from molecule.connectors.sql.dialects.sqlserver import catalog as sqlserver_catalog

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

# Each query returns an index, whether it is primary, whether it is unique, and one of its columns.
# An expression has no column, and partial indexes are left out.
_POSTGRESQL: Final = """
    SELECT indexrelid, indisprimary, indisunique, attname
    FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) AS place
    LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[place]
    WHERE indrelid = to_regclass(:name) AND indisvalid AND indpred IS NULL ORDER BY place
"""
_SQLITE: Final = """
    SELECT '', 1, 1, name, pk FROM pragma_table_info(:name, :schema) WHERE pk
    UNION ALL SELECT i.name, 0, i."unique", c.name, c.seqno
    FROM pragma_index_list(:name, :schema) i, pragma_index_info(i.name, :schema) c
    WHERE NOT i.partial ORDER BY 5
"""
_MYSQL: Final = """
    SELECT index_name, index_name = 'PRIMARY', NOT non_unique, column_name
    FROM information_schema.statistics
    WHERE table_schema = coalesce(:schema, database()) AND table_name = :name ORDER BY seq_in_index
"""
_SQLSERVER: Final = """
    SELECT i.index_id, i.is_primary_key, i.is_unique, COL_NAME(c.object_id, c.column_id) AS name
    FROM sys.indexes i
    JOIN sys.index_columns c ON c.object_id = i.object_id AND c.index_id = i.index_id
    WHERE i.object_id = OBJECT_ID(:name) AND i.has_filter = 0 AND i.is_disabled = 0
        AND c.key_ordinal > 0
    ORDER BY c.key_ordinal
"""
_ORACLE: Final = """
    SELECT k.constraint_name AS id, k.constraint_type AS kind, c.column_name AS name
    FROM all_constraints k
    JOIN all_cons_columns c ON c.owner = k.owner AND c.constraint_name = k.constraint_name
    WHERE k.owner = COALESCE(:schema_name, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
        AND k.table_name = :object_name AND k.constraint_type IN ('P', 'U')
        AND k.status = 'ENABLED' AND k.validated = 'VALIDATED'
    ORDER BY c.position
"""
_MYSQL_COLLATIONS: Final = """
    SELECT column_name, collation_name FROM information_schema.columns
    WHERE table_schema = coalesce(:schema, database()) AND table_name = :name
"""
_MARIADB_CHECKS: Final = """
    SELECT check_clause FROM information_schema.check_constraints
    WHERE constraint_schema = coalesce(:schema, database()) AND table_name = :name
"""


@dataclass(slots=True)
class TableCatalog:
    """The facts about a table that its column types do not show."""

    primary_key: list[str] = field(default_factory=list)
    unique_keys: dict[Any, set[str]] = field(default_factory=dict)
    leading_columns: dict[Any, str] = field(default_factory=dict)
    """The first column of each index."""
    case_insensitive: Collection[str] = ()
    blank_columns: Collection[str] = ()
    """The columns in which NULL is allowed, and differs from an empty string."""
    json_columns: Collection[str] = ()
    """On MariaDB, only a check constraint distinguishes JSON from text."""

    def is_unique(self, columns: Collection[str]) -> bool:
        """Return whether a constraint keeps two rows from being equal in these columns."""
        return any(key.issubset(columns) for key in self.unique_keys.values())


async def read_catalog(writer: TableWriter) -> TableCatalog:
    """Describe the table whose columns the writer's connection has just read."""
    connection, catalog = writer.connection, TableCatalog()
    schema, name = split_table_name(writer.table)
    collations: Collection[Any] = ()
    match connection.dialect.name:
        case "postgresql":
            indexes = await fetch(connection, _POSTGRESQL, quoted_name(writer.table))
        case "sqlite":
            indexes = await fetch(connection, _SQLITE, name, schema=schema or "main")
        case "mssql":
            indexes = await fetch(connection, _SQLSERVER, sqlserver_catalog.quoted(writer.table))
            facts = sqlserver_catalog.TableFacts.of(connection, writer.table)
            collations = facts.collations.items()
        case "oracle":
            rows = await oracle_catalog.describe(
                connection, _ORACLE, schema and to_catalog_name(schema), to_catalog_name(name)
            )
            indexes = [
                (row["id"], row["kind"] == "P", True, from_catalog_name(row["name"]))
                for row in rows
            ]
        case _:
            indexes = await fetch(connection, _MYSQL, name, schema=schema)
            collations = await fetch(connection, _MYSQL_COLLATIONS, name, schema=schema)
            if MARIADB_JSON in writer.columns.values():
                checks = await fetch(connection, _MARIADB_CHECKS, name, schema=schema)
                catalog.json_columns = {
                    column for column in writer.columns if (f"json_valid(`{column}`)",) in checks
                }
    if connection.dialect.name != "oracle":  # Oracle stores an empty string as NULL.
        catalog.blank_columns = await nullable_columns(writer)
    catalog.case_insensitive = {
        column for column, collation in collations if "ci" in str(collation).lower().split("_")
    }
    for index, is_primary, is_unique, column, *_ in indexes:
        catalog.leading_columns.setdefault(index, column)
        if is_primary:
            catalog.primary_key.append(column)
        if is_unique:
            catalog.unique_keys.setdefault(index, set()).add(column)
    return catalog


async def fetch(
    connection: "AsyncConnection", query: str, name: str, **more: str | None
) -> Sequence[Any]:
    """Return the rows of a catalog query about the table `name`."""
    from sqlalchemy import text

    return (await connection.execute(text(query), {"name": name, **more})).all()
