"""Fit rows to the columns of their table: match the names, and check and convert the values."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

from molecule.component.batches.contract import refuse_rows
from molecule.component.mappings import empty_fields
from molecule.connector_base.sql.encoded_bytes import is_unmarked_base64, marked_column, marked_row
from molecule.connectors.sql.bulk import column_defaults, tables, versions
from molecule.connectors.sql.bulk.row_locks import LOCK_SLOTS, lock_names
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import Refusals, TableWriter
from molecule.connectors.sql.dialects.mysql.values import MARIADB_JSON
from molecule.connectors.sql.dialects.value_conversion import json_text
from molecule.connectors.sql.schema import column_names
from molecule.connectors.sql.schema.precision import Precision
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import NOT_NULL, Family, FieldTypes, parse

_HAS_NO_EMPTY_VALUE: Final = re.compile(
    r"(unsigned |tiny|small|medium|big|binary_| )*"
    r"(int|dec|num|real|float|double|money|bit|bool|date|time|year|uuid|uniqueidentifier|inet)"
    r"|enum\((?!.*(?<=[(,])''[,)])",
    re.IGNORECASE,
)


@dataclass(slots=True)
class TableWrite:
    """The open transaction of a write, and how its rows are made to fit."""

    writer: TableWriter
    match_fields: Sequence[str] = ()
    ignores: bool = False
    """Whether fields without a column are left out."""
    rounding: str = "fail"
    json_columns: Collection[str] = ()
    """Columns that were created for JSON, which MariaDB and SQLite treat much like text."""
    notes: Sequence[str] = ()
    checks_size: bool = False
    """Whether a value that is too long or too large is refused by name, even if it may round."""
    nulls_empty_strings: bool = False
    """Whether "" is null in a column that has no such value. Keys and versions are exempt."""
    _ignored: dict[str, None] = field(default_factory=dict)
    _warnings: dict[str, str] = field(default_factory=dict)

    def detail(self, *summary: str) -> str:
        """Return the text for the step's timeline."""
        ignored = [f"ignored columns: {', '.join(self._ignored)}"] if self._ignored else []
        return "; ".join((*summary, *self.notes, *ignored, *self._warnings.values()))

    @property
    def match(self) -> list[str]:
        """The columns of the `match` fields."""
        return self.columns_of(self.match_fields)

    def columns_of(self, fields: Sequence[str]) -> list[str]:
        """Return the column of each field, or raise a data error."""
        resolved = column_names.resolve(fields, self.writer.columns)
        for name in fields:
            if name not in resolved:
                raise self._no_column(name)
        return [resolved[name] for name in fields]

    def compare_versions(self, name: str) -> None:
        """Make the writer leave alone the rows that have a newer version in this field's column."""
        (column,) = self.columns_of([name])
        self.writer = replace(self.writer, version=column)
        self.writer.check_version_column()

    def fit_row(self, row: Mapping[str, Any], types: FieldTypes) -> dict[str, Any]:
        """Do for one row what `fit` does, without the fixed cost of each column."""
        row, fitted, writer = marked_row(row, types), {}, self.writer
        for source, name in self.resolve(row).items():
            value = row[source]
            if value == "" and self._reads_empty_as_null(name):
                value = None
            if name == writer.version and writer.has_text_versions:
                versions.checked(name, value)
            if is_unmarked_base64(value) and self._holds_bytes(name):
                self._warn_of_base64(name)
            if source in types and self._holds_json(name):
                value = _copied_json(name, value, types[source])
            if type(value) is ExactNumber:
                value = self._shortened(name, value, types.get(source, ""))
            limit = self._limit(name)
            if limit is not None and (error := limit.error(name, value)):
                raise error
            if name in self.json_columns:
                value = _as_json(name, value)
            fitted[name] = writer.value(name, value, writer.columns[name])
        return fitted

    async def fit(self, rows: Rows) -> TableRows:
        """Return rows converted for the writer, or raise an error with all that do not fit."""
        if len(rows) != 1:
            fitted = await tables.computed(len(rows), partial(self._fit, rows))
        else:
            try:
                fitted = TableRows.of_row(self.fit_row(rows.values()[0], rows.types))
            except StepError as error:
                raise refuse_rows({0: error}) from None
        absent = empty_fields.defaulted(rows) if self.match_fields else {}
        if not absent:
            return fitted
        await self.lock(rows)  # A value depends on whether its row exists.
        return await self.with_defaults(fitted, absent, self.match)

    async def lock(self, rows: Rows) -> None:
        """Lock the rows of an upsert, so that concurrent writers never insert duplicates."""
        if self.match_fields and rows:
            writer, match = self.writer, dict(zip(self.match_fields, self.match, strict=True))
            few = rows.values() if len(rows) < LOCK_SLOTS else ()
            await writer.dialect.lock_rows(writer.connection, lock_names(writer.table, match, few))

    async def with_defaults(
        self, rows: TableRows, absent: Mapping[str, list[int]], match: Sequence[str]
    ) -> TableRows:
        """Return converted rows with the defaults that these fields need, at these indexes."""
        columns = column_names.resolve(absent, self.writer.columns)
        indexes = {column: absent[name] for name, column in columns.items()}
        return await column_defaults.filled(self.writer, rows, indexes, match)

    def _fit(self, rows: Rows) -> TableRows:
        refused: Refusals = {}

        def convert(name: str, column: Column) -> Column:
            if self._reads_empty_as_null(name):
                column = column.with_null_for_empty()
            if name == self.writer.version and self.writer.has_text_versions:
                tables.converted_values(column.values, partial(versions.checked, name), refused)
            if column.kind is Kind.ANY and ExactNumber in map(type, column.values):
                shorten = partial(self._shortened, name)
                column = Column(list(map(shorten, column.values, column.value_types())))
            if limit := self._limit(name):
                refused.update(limit.errors(name, column) | refused)
            if name in self.json_columns:
                as_json = partial(_as_json, name)
                column = Column(tables.converted_values(column.values, as_json, refused))
            if converter := self.writer.converter(name, column):
                column = Column(tables.converted_values(column.values, converter, refused))
            return column

        fitted = self._by_column(rows, refused).converted(convert)
        if refused:
            raise refuse_rows(refused)
        return fitted

    def _by_column(self, rows: Rows, refused: Refusals) -> TableRows:
        if rows.columns is not None:
            try:
                names = self.resolve(rows.columns)
            except StepError as error:
                raise refuse_rows(dict.fromkeys(range(len(rows)), error)) from None
            given = rows.columns
            return TableRows(
                len(rows), {names[at]: self._marked(names[at], given[at]) for at in names}
            )
        whole, numbers = rows.as_column(), dict[tuple[str, ...], int]()
        shapes = [numbers.setdefault(tuple(row), len(numbers)) for row in whole.values]
        failed: Refusals = {}
        resolved = [each or {} for each in tables.converted_values(numbers, self.resolve, failed)]
        refused.update({at: failed[shape] for at, shape in enumerate(shapes) if shape in failed})
        columns: dict[str, Column] = {}
        present: dict[str, list[bool]] = {}
        for source, name in dict.fromkeys(pair for each in resolved for pair in each.items()):
            has_field = [each.get(source) == name for each in resolved]
            column, mask = (
                self._marked(name, whole.field(source)),
                list(map(has_field.__getitem__, shapes)),
            )
            if name in columns:  # Other rows spell the field in another case.
                cells = zip(mask, column.values, columns[name].values, strict=True)
                column = Column([new if has else old for has, new, old in cells])
                mask = list(map(any, zip(mask, present[name], strict=True)))
            columns[name], present[name] = column, mask
        return TableRows(
            len(rows), columns, {at: has for at, has in present.items() if not all(has)}
        )

    def _marked(self, name: str, column: Column) -> Column:
        marked = marked_column(column)
        if self._holds_bytes(name) and any(map(is_unmarked_base64, marked.values)):
            self._warn_of_base64(name)
        if not (column.has_types and self._holds_json(name)):
            return marked
        return Column(list(map(partial(_copied_json, name), marked.values, column.value_types())))

    def _warn_of_base64(self, name: str) -> None:
        self._warnings[name] = (
            f"warning: the binary column {name} received text that looks like base64; to store "
            f"its bytes, add `types: {{{name}: binary}}` to a map"
        )

    def _reads_empty_as_null(self, name: str) -> bool:
        """Return whether "" is null in a column. A null key or version would select other rows."""
        if not self.nulls_empty_strings:
            return False
        type_ = self.writer.columns[name]
        if isinstance(type_, str):
            is_typed = bool(_HAS_NO_EMPTY_VALUE.match(type_)) and not self._holds_bytes(name)
        else:
            is_typed = type_.has_no_empty_value
        if not is_typed or name == self.writer.version:
            return False
        return name not in column_names.resolve(self.match_fields, self.writer.columns).values()

    def _holds_bytes(self, name: str) -> bool:
        type_ = self.writer.columns[name]
        if isinstance(type_, str):
            return self.writer.dialect.is_binary_type(type_)
        return bool(type_.name == "bytea")

    def _holds_json(self, name: str) -> bool:
        type_ = self.writer.columns[name]
        if isinstance(type_, str):
            return type_.lower().startswith(("json", MARIADB_JSON))
        return bool(type_.is_json)

    def resolve(self, fields: Collection[str]) -> dict[str, str]:
        """Return the columns of a row's fields. A row without any fails instead of vanishing."""
        resolved = column_names.resolve(fields, self.writer.columns)
        for name in fields if len(resolved) < len(fields) else ():
            if name not in resolved:
                if not (self.ignores and resolved) or name in self.match_fields:
                    raise self._no_column(name)
                self._ignored[name] = None
        return resolved

    def _no_column(self, name: str) -> StepError:
        fix = "add the column, or rename or remove the field"
        if similar := column_names.similar_names(name, self.writer.columns):
            fix = f"its case makes it ambiguous with {' and '.join(similar)}, so rename the field"
        message = f"{name}: the table has no such column; {fix}"
        return data_error(message, field=name, column=name, cause=FailureCause.MISSING_COLUMN)

    def _shortened(self, name: str, value: Any, declared: str) -> Any:
        """Drop the last digits of a long fraction, unless two keys could then become one."""
        limit = self.writer.precision_of(self.writer.columns[name])
        if limit is None or limit.shorten is None or name == self.writer.version:
            return value
        is_key = name in column_names.resolve(self.match_fields, self.writer.columns).values()
        return value if is_key else limit.shorten(value, declared)

    def _limit(self, name: str) -> Precision | None:
        """Return the limit to enforce on a column's values."""
        if name == self.writer.version:  # A rounded version could pass for a newer one.
            return self.writer.precision_of(self.writer.columns[name])
        if self.rounding == "allow" and not self.checks_size:
            return None
        limit = self.writer.precision_of(self.writer.columns[name])
        return limit.with_rounding if limit and self.rounding == "allow" else limit


def _as_json(name: str, value: Any) -> str | None:
    return None if value is None else json_text(name, value)


def _copied_json(name: str, value: Any, declared: str) -> Any:
    """Return a scalar of a JSON field as JSON text, which no dialect takes for an SQL value."""
    if value is None:
        return "null" if declared in NOT_NULL else None
    is_ambiguous = isinstance(value, str | bool) and parse(declared).family is Family.JSON
    return json_text(name, value) if is_ambiguous else value
