"""Convert one batch of changes to the columns of its table, and find the rows that do not fit."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.connector_base.support.warehouses._layout import Layout
from molecule.connector_base.support.warehouses._to_arrow import to_array
from molecule.connector_base.support.warehouses._verbatim import value_type
from molecule.connector_base.support.warehouses.changes import Changes
from molecule.connector_base.support.warehouses.survey import Survey, TableInput
from molecule.connector_base.support.warehouses.target import (
    DELETED,
    RESETTABLE,
    TypeTable,
    WriteMode,
    omitted_flag,
)
from molecule.data.rows.arrow_arrays import Array, pa, pc
from molecule.data.rows.arrow_columns import ArrowColumn, array_of
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows

_NO_COLUMN: Final = "the table has no such column; add it, rename the field or set `new_columns`"
_NO_VALUE: Final = "the value is null or missing, which is not allowed"

Problems = dict[int, tuple[str, str]]
"""The column and the reason for each refused row of a batch."""


@dataclass(frozen=True, slots=True)
class ConvertedBatch:
    """All rows of a batch, including the refused ones."""

    arrays: dict[str, Array]
    problems: Problems
    altered: dict[str, list[int]]
    """For each column, the rows whose value was changed by one of the step's `Conversions`."""


class BatchConverter:
    """Converts the batches of one table. Rows may omit the `defaulted` columns in any mode."""

    def __init__(
        self,
        survey: Survey,
        table: TableInput,
        layout: Layout,
        types: TypeTable,
        defaulted: Sequence[str],
    ) -> None:
        self._survey, self._table, self._layout, self._types = survey, table, layout, types
        self._defaulted, self._merges = defaulted, table.mode is WriteMode.MERGE
        self.omitted: set[str] = set()
        """The columns that a converted row leaves to the table."""
        absent = [
            one for one in defaulted if table.defaulted.intersection(layout.fields.get(one, ()))
        ]
        self.resets = tuple(
            one for one in absent if RESETTABLE in layout.schema.field(one).metadata
        )
        self._omits_nulls = set(absent).difference(self.resets)

    def convert(self, changes: Changes, columns: Mapping[str, Column]) -> ConvertedBatch:
        """Convert changes, whose fields are `columns`."""
        batch, deleted = ConvertedBatch({}, {}, {}), _flags(changes.deleted, len(changes.rows))
        for name in filter(columns.__contains__, self._layout.unknown):
            for at, value in enumerate(columns[name].values):
                if value is not None and not (changes.deleted and changes.deleted[at]):
                    batch.problems.setdefault(at, (name, _NO_COLUMN))
        for field in self._layout.schema:
            self._add_column(field, changes.rows, columns, deleted, batch)
        if self._merges:
            batch.arrays[DELETED] = deleted
        return batch

    def _add_column(
        self,
        field: Any,
        rows: Rows,
        columns: Mapping[str, Column],
        deleted: Array,
        batch: ConvertedBatch,
    ) -> None:
        """Add the values of one column, and its flag if rows may omit it."""
        problems = batch.problems
        names = [name for name in self._layout.fields.get(field.name, ()) if name in columns]
        is_key = self._merges and field.name in self._layout.key
        has_flag = self._merges or field.name in self._defaulted
        omits = is_unused = _flags((), len(rows))
        if has_flag and not is_key:
            lacks = _lacks(rows, names)
            if field.name in self._omits_nulls and names:
                lacks = _flags([one is None for one in columns[names[0]].values], len(rows))
            omits = pc.and_not(lacks, deleted)
            is_unused = pc.or_(omits, deleted)
        if omits.true_count:
            self.omitted.add(field.name)
        array = pa.nulls(len(rows), field.type)
        if names and is_unused.false_count:
            values = _one_of(names, columns, len(rows), problems)
            array, reasons, altered = self._to_array(values, names[0], field, is_key=is_key)
            batch.altered[field.name] = [at for at in altered if not is_unused[at].as_py()]
            for at, reason in reasons.items():
                if not is_unused[at].as_py():
                    problems.setdefault(at, (field.name, reason))
            if is_unused.true_count:
                array = array.take(pc.if_else(is_unused, None, pa.arange(0, len(rows))))
        if array.null_count and (is_key or not (field.nullable or field.name in self.resets)):
            for at in pc.indices_nonzero(pc.and_not(array.is_null(), is_unused)).to_pylist():
                problems.setdefault(at, (field.name, _NO_VALUE))
        batch.arrays[field.name] = array
        if has_flag:
            batch.arrays[omitted_flag(field.name)] = omits

    def _to_array(
        self, values: Column, name: str, field: Any, *, is_key: bool
    ) -> tuple[Array, dict[int, str], list[int]]:
        """Return the array, the reasons for refused values, and the altered positions."""
        source, stated = self._table.source, self._survey.settings.columns.get(name, "")
        declared = source.columns.get(name, stated) if source else stated
        if values.kind is Kind.TEXT and (strings := array_of(values)) is not None:
            values = ArrowColumn(strings, Kind.TEXT, values.declared)
        conversions = self._survey.conversions(self._table, field.name)
        values = conversions.fitted(values, field.type, is_key=is_key)
        if altered := conversions.replacements(values, declared, value_type(field, declared)):
            cells = [altered.get(at, value) for at, value in enumerate(values.values)]
            values = Column.of_typed(cells, values.value_types())
        array, reasons = to_array(values, field.with_nullable(True), declared, self._types)
        if is_key and pa.types.is_floating(field.type):
            nans = pc.indices_nonzero(pc.is_nan(array)).to_pylist()
            reasons |= dict.fromkeys(nans, "a key cannot be NaN")
        if field.name in self._layout.partition_by and not self._types.has_empty_partitions:
            empty = (at for at, value in enumerate(values.values) if value in ("", b""))
            reasons |= dict.fromkeys(empty, "an empty partition value would become null")
        return array, reasons, list(altered)


def _lacks(rows: Rows, names: Sequence[str]) -> Array:
    """Return which rows have none of these fields, each of which some row has."""
    if not names:
        return pa.nulls(len(rows)).is_null()
    values = rows.values() if rows.columns is None else ()
    return _flags([one.keys().isdisjoint(names) for one in values], len(rows))


def _flags(values: Sequence[bool], count: int) -> Array:
    """Return booleans, which are all false if there are no `values`."""
    return pa.array(values, pa.bool_()) if values else pa.nulls(count).is_valid()


def _one_of(
    names: Sequence[str], columns: Mapping[str, Column], count: int, problems: Problems
) -> Column:
    """Return the values of the fields that belong to one column."""
    if len(names) == 1:
        return columns[names[0]]
    values, types = [None] * count, [""] * count
    for name in names:
        for at, value in enumerate(columns[name].values):
            if value is not None:
                if values[at] is not None:
                    reason = f"the fields {' and '.join(names)} differ only in case; rename one"
                    problems.setdefault(at, (names[0], reason))
                values[at], types[at] = value, columns[name].declared
    return Column.of_typed(values, types)
