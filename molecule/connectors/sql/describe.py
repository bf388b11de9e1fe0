"""The `sql.describe` operation, which lists the tables of a database or the columns of a table."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import check_table_name, split_table_name
from molecule.model.document import Document
from molecule.model.effect import Effect

if TYPE_CHECKING:
    from sqlalchemy import Connection
    from sqlalchemy.types import TypeEngine

OWN_TABLES: Final = frozenset({"molecule_effects", "molecule_answers", "molecule_locks"})


@operation(
    "sql.describe",
    Spec(
        title="List tables or columns",
        search_terms=("schema", "catalog", "metadata"),
        summary="Output the database's tables and views, or the columns of one table.",
        fields={
            "table": Field.text(
                "Table whose columns to list. The output is `{columns: [{name, type, nullable, "
                "key}]}`, which is empty for a missing table. A column that the database always "
                "computes also has `generated: true`, and one that every new row must state has "
                "`required: true`. Without `table`, the output is `{tables}`.",
                required=False,
            )
        },
        effect=None,
        connection=True,
        reads_outside=True,
        errors="transient.definite: pool exhausted, or timeout. permanent: access denied.",
        across_failover="The catalog is read again, and may have changed.",
        example=Example(
            config="{type: sql.describe, connection: warehouse, table: planes}",
            given=({},),
            gives=(("describe planes", None),),
        ),
    ),
)
class SqlDescribe(CoreCapabilities, standard=True):
    """Reads the catalog on a connection on which the database rejects writes."""

    data_flow = DataFlow(Extent.WHOLE, reads_document=False)
    path_settings = ()
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        table = config.optional_text("table")
        self._table = None if table is None else check_table_name(table)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request, which does not depend on the document."""
        del document, context
        return Request(f"describe {self._table or 'the database'}", None)

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return one document with the tables or the columns."""
        del request
        async with client.read_only(call) as connection:
            if self._table is None:
                tables = await connection.run_sync(_tables)
                return Reply(({"tables": tables},), f"{len(tables)} tables")
            columns = await connection.run_sync(_columns, self._table)
        return Reply(({"columns": columns},), f"{len(columns)} columns")

    def declared_structure(self, client: Sql, reply: Reply) -> dict[str, Any]:
        """Return the whole output, which comes from the catalog."""
        del client
        return dict(reply.values[0])


def _tables(connection: "Connection") -> list[str]:
    """Return the names as a step's `table` takes them, those of the default schema first."""
    from sqlalchemy import inspect

    catalog = inspect(connection)
    schemas: list[str | None] = [None]
    # In the other databases, a schema is another database, another user or a system role.
    if connection.dialect.name == "postgresql":
        left_out = (catalog.default_schema_name, "information_schema")
        schemas += [name for name in catalog.get_schema_names() if name not in left_out]
    by_schema = {
        schema: {*catalog.get_table_names(schema), *catalog.get_view_names(schema)} - OWN_TABLES
        for schema in schemas
    }
    return [
        f"{schema}.{name}" if schema else name
        for schema, names in by_schema.items()
        for name in sorted(names)
    ]


def _columns(connection: "Connection", table: str) -> list[dict[str, Any]]:
    from sqlalchemy import exc, inspect

    catalog = inspect(connection)
    schema, name = split_table_name(table)
    try:
        columns = catalog.get_columns(name, schema)
        key = catalog.get_pk_constraint(name, schema)["constrained_columns"]
    except exc.NoSuchTableError:
        return []
    return [
        {
            "name": str(column["name"]),
            "type": _type_name(connection, column["type"]),
            "nullable": column["nullable"] and column["name"] not in key,
            "key": column["name"] in key,
        }
        | ({"generated": True} if _is_generated(column) else {})
        | ({"required": True} if _is_required(connection, column, key) else {})
        for column in columns
    ]


def _type_name(connection: "Connection", type_: "TypeEngine[Any]") -> str:
    from sqlalchemy.types import NullType

    name = "" if isinstance(type_, NullType) else type_.compile(connection.dialect).lower()
    # Oracle's DATE has a time of day, unlike that of any other database.
    return "timestamp(0)" if (connection.dialect.name, name) == ("oracle", "date") else name


def _is_required(connection: "Connection", column: Mapping[str, Any], key: Sequence[str]) -> bool:
    """Return whether the database refuses a new row that leaves the column out."""
    is_filled = column.get("default") is not None or column.get("autoincrement") is True
    if connection.dialect.name == "sqlite":
        is_filled |= [column["name"]] == list(key) and str(column["type"]) == "INTEGER"  # The rowid
    is_optional = column["nullable"] and column["name"] not in key
    return not (is_optional or is_filled or "identity" in column or "computed" in column)


def _is_generated(column: Mapping[str, Any]) -> bool:
    """Return whether the database refuses a value for the column."""
    identity = column.get("identity")
    return "computed" in column or (identity is not None and identity.get("always", True))
