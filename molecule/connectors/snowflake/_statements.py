"""Build the SQL that moves staged rows into their table.

Invariant: no statement reads a stored value other than a key, because Snowflake may mask it.
"""

# ruff: noqa: S608 - names are quoted

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.connectors.snowflake._staging import StagedRows
from molecule.connectors.snowflake._types import SEMI_STRUCTURED, ColumnType
from molecule.connectors.snowflake.names import TableName, fold, quote
from molecule.sdk import refused
from molecule.sdk.warehouses import (
    DELETED,
    HAS_DEFAULT,
    RESETTABLE,
    WriteMode,
    WritePlan,
    omitted_flag,
)

UPDATE_CLAUSES_MAX: Final = 64
"""Rows that omit columns in more combinations are merged by several statements."""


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
        self._sources = {name: f"S.C{at}" for at, name in enumerate(plan.batch_schema.names)}

    def _type_of(self, field: Any, existing: ColumnType | None) -> ColumnType:
        new = ColumnType.of(field.type)
        if existing is None or (self._plan.resets_schema and not existing.holds(new)):
            return new
        return existing

    def create(self, table: TableName) -> str:
        """Return the statement that creates the table, with `partition_by` as clustering key."""
        columns = ", ".join(f"{quote(name)} {type_}" for name, type_ in self.columns.items())
        return f"CREATE TABLE IF NOT EXISTS {table} ({columns}){self.clustering()}"

    def clustering(self) -> str:
        """Return the clause for `partition_by` after a space, or an empty string."""
        key = ", ".join(map(self._clustering_column, self._plan.partition_by))
        return f" CLUSTER BY ({key})" if key else ""

    def _clustering_column(self, wanted: str) -> str:
        for name in self.columns:
            if name.lower() == wanted.lower():
                return quote(name)
        message = f"partition_by: {wanted} is not a column; for Snowflake, list only column names"
        raise refused(message, "statement")

    def add_column(self, table: TableName, name: str) -> str:
        """Return the statement that adds one of `columns`."""
        return f"ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {quote(name)} {self.columns[name]}"

    def apply(self, table: TableName, staged: StagedRows) -> Iterator[str]:
        """Yield the statements that append, replace or merge, for one transaction."""
        types = enumerate(self.columns.values())
        parsed = {at for at, type_ in types if type_.name in SEMI_STRUCTURED}
        cells = {at: f"PARSE_JSON(C{at})" for at in parsed}
        for at, field in enumerate(self._plan.schema):
            if not field.nullable and field.name in self._plan.resets:
                cells[at] = self._or_default(field.name, cells.get(at, f"C{at}"))
        values = ", ".join(
            f"{cells[at]} AS C{at}" if at in cells else f"C{at}" for at in range(len(self._sources))
        )
        source = f"(SELECT {values} FROM {staged.table}) AS S"
        if self._plan.mode is WriteMode.MERGE:
            yield from self._merges(table, source, staged)
            return
        verb = "INSERT OVERWRITE" if self._plan.mode is WriteMode.REPLACE else "INSERT"
        for condition, listed, selected in self._inserts(staged):
            query = f"SELECT {selected} FROM {source} WHERE {condition}"
            yield f"{verb} INTO {table} ({listed}) {query}"
            verb = "INSERT"

    def _merges(self, table: TableName, source: str, staged: StagedRows) -> Iterator[str]:
        """Yield a MERGE for each group of columns. The last one also deletes and inserts."""
        match = " AND ".join(map(self._pair, self._plan.key))
        start = f"MERGE INTO {table} AS T USING {source} ON {match}"
        *groups, last = _column_groups([n for n in self._names if n not in self._plan.key], staged)
        for group in groups:
            yield " ".join([start, *self._updates(group, staged)])
        delete = f"WHEN MATCHED AND {self._sources[DELETED]} THEN DELETE"
        inserts = (
            f"WHEN NOT MATCHED AND {condition} THEN INSERT ({listed}) VALUES ({selected})"
            for condition, listed, selected in self._inserts(staged)
        )
        yield " ".join([start, delete, *self._updates(last, staged), *inserts])

    def _pair(self, name: str) -> str:
        return f"T.{quote(self._names[name])} = {self._sources[name]}"

    def _updates(self, names: Sequence[str], staged: StagedRows) -> Iterator[str]:
        for condition, omitted in self._cases(names, staged):
            if pairs := [self._pair(name) for name in names if name not in omitted]:
                yield f"WHEN MATCHED AND {condition} THEN UPDATE SET {', '.join(pairs)}"

    def _inserts(self, staged: StagedRows) -> Iterator[tuple[str, str, str]]:
        """Yield a condition, columns and values. A column without a default may receive a null."""
        defaulted = [one.name for one in self._plan.schema if HAS_DEFAULT in (one.metadata or {})]
        for condition, omitted in self._cases(defaulted, staged):
            names = [name for name in self._names if name not in omitted]
            if not names:
                message = "a row has none of the table's columns; filter it out in an earlier step"
                raise refused(message, "statement")
            listed = ", ".join(quote(self._names[name]) for name in names)
            yield condition, listed, ", ".join(self._or_default(n, self._sources[n]) for n in names)

    def _or_default(self, name: str, cell: str) -> str:
        if name not in self._plan.resets:
            return cell
        return f"COALESCE({cell}, {self._plan.schema.field(name).metadata[RESETTABLE].decode()})"

    def _cases(
        self, names: Sequence[str], staged: StagedRows
    ) -> Iterator[tuple[str, frozenset[str]]]:
        """Yield a condition for each combination in which rows omit these columns."""
        merges = self._plan.mode is WriteMode.MERGE
        is_kept = f"NOT {self._sources[DELETED]}" if merges else "TRUE"
        flags = {n: self._sources[omitted_flag(n)] for n in names if n in self._plan.partial}
        for omitted in sorted(_combinations(names, staged), key=sorted):
            terms = (flag if name in omitted else f"NOT {flag}" for name, flag in flags.items())
            yield " AND ".join([is_kept, *terms]), omitted


def _combinations(names: Sequence[str], staged: StagedRows) -> set[frozenset[str]]:
    wanted = frozenset(names)
    return {omitted & wanted for omitted in staged.omissions}


def _column_groups(names: Sequence[str], staged: StagedRows) -> list[list[str]]:
    """Divide columns so that no group needs more than `UPDATE_CLAUSES_MAX` clauses."""
    groups: list[list[str]] = [[]]
    for name in names:
        if len(_combinations([*groups[-1], name], staged)) > UPDATE_CLAUSES_MAX:
            groups.append([])
        groups[-1].append(name)
    return groups
