"""Build the SQL that moves staged rows into their table."""

# ruff: noqa: S608 - names are quoted

from collections.abc import Mapping
from typing import Any

from molecule.connectors.snowflake._types import SEMI_STRUCTURED, ColumnType
from molecule.connectors.snowflake.names import TableName, fold, quote
from molecule.sdk import refused
from molecule.sdk.warehouses import WriteMode, WritePlan


class Statements:
    """The statements of one plan, given the types of the columns that its table has."""

    def __init__(self, plan: WritePlan, existing: Mapping[str, ColumnType]) -> None:
        self._plan = plan
        self._names = {name: name if name in existing else fold(name) for name in plan.schema.names}
        self.columns = {
            name: self._type_of(field, existing.get(name))
            for field, name in zip(plan.schema, self._names.values(), strict=True)
        }
        """The stored name and the required type of each column of the plan."""
        self.rebuilds = plan.resets_schema and self.columns != existing
        """Whether the table must be replaced, because it loses a column or a type changes."""
        self._listed = ", ".join(map(quote, self.columns))

    def _type_of(self, field: Any, existing: ColumnType | None) -> ColumnType:
        new = ColumnType.of(field.type)
        if existing is None or (self._plan.resets_schema and not existing.holds(new)):
            return new
        return existing

    def create(self, table: TableName) -> str:
        """Return the statement that creates the table, with `partition_by` as clustering key."""
        columns = ", ".join(f"{quote(name)} {type_}" for name, type_ in self.columns.items())
        key = ", ".join(map(self._clustering_column, self._plan.partition_by))
        clustering = f" CLUSTER BY ({key})" if key else ""
        return f"CREATE TABLE IF NOT EXISTS {table} ({columns}){clustering}"

    def _clustering_column(self, wanted: str) -> str:
        for name in self.columns:
            if name.lower() == wanted.lower():
                return quote(name)
        message = f"partition_by: {wanted} is not a column; for Snowflake, list only column names"
        raise refused(message, "statement")

    def add_column(self, table: TableName, name: str) -> str:
        """Return the statement that adds one of `columns`."""
        return f"ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {quote(name)} {self.columns[name]}"

    def apply(self, table: TableName, staged: str) -> str:
        """Return the one statement that appends, replaces or merges."""
        values = ", ".join(
            f"PARSE_JSON(C{at}) AS C{at}" if type_.name in SEMI_STRUCTURED else f"C{at}"
            for at, type_ in enumerate(self.columns.values())
        )
        if self._plan.mode is not WriteMode.MERGE:
            verb = "INSERT OVERWRITE" if self._plan.mode is WriteMode.REPLACE else "INSERT"
            return f"{verb} INTO {table} ({self._listed}) SELECT {values} FROM {staged}"
        sources = {name: f"S.C{at}" for at, name in enumerate(self.columns)}
        pairs = {name: f"T.{quote(name)} = {source}" for name, source in sources.items()}
        match = " AND ".join(pairs.pop(self._names[name]) for name in self._plan.key)
        update = f"WHEN MATCHED THEN UPDATE SET {', '.join(pairs.values())} " if pairs else ""
        return (
            f"MERGE INTO {table} AS T "
            f"USING (SELECT {values}, C{len(sources)} AS DELETED FROM {staged}) AS S ON {match} "
            f"WHEN MATCHED AND S.DELETED THEN DELETE {update}"
            "WHEN NOT MATCHED AND NOT S.DELETED "
            f"THEN INSERT ({self._listed}) VALUES ({', '.join(sources.values())})"
        )
