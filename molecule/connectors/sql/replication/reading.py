"""Build the query for the replicated columns of a table."""

from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.warehouses.replication import Scope
from molecule.connectors.sql.dialects.base import Dialect
from molecule.model.runtime.replicated_tables import TableState
from molecule.model.types.field_types import FieldTypes


def select(dialect: Dialect, table: TableState) -> Statement:
    """Return the query, which names no excluded or held column. The caller hashes its result."""
    types = {name: table.source_columns[name] for name in table.columns}
    return select_columns(dialect, table.source, types)


def select_columns(dialect: Dialect, source: str, types: FieldTypes) -> Statement:
    """Return the query for the exact values of some columns of a quoted table."""
    empty = Statement.of("")

    def selected(name: str) -> str:
        quoted = dialect.result_column(name, empty)
        # Without the qualifier, SQLite takes the quoted name of a missing column for a string.
        value = f"t.{quoted}"
        if types[name] == "real":
            value = dialect.exact_single(value)
        return f"{value} AS {quoted}"

    columns = ", ".join(map(selected, types))
    return Statement.of(f"SELECT {columns} FROM {source} t", dialect.syntax)  # noqa: S608 - quoted names from the catalog


def within(dialect: Dialect, query: Statement, scope: Scope) -> Statement:
    """Restrict the result of `select` to the rows within a scope."""
    if not scope.field:
        return query
    column = f"t.{dialect.result_column(scope.field, Statement.of(''))}"
    values = ", ".join("NULL" if one is None else f"{one:d}" for one in scope.values)
    nulls = f" OR {column} IS NULL" if None in scope.values else ""
    return query.wrapped("", f" WHERE {column} IN ({values}){nulls}")
