"""Determine the rows that documents write, from a step's `values` and `match`."""

from collections.abc import Mapping
from typing import Any

from molecule.component.batches.mapping import evaluate_column, map_rows
from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.component.mappings.empty_fields import cleared_columns, has_absent_fields
from molecule.component.mappings.named_fields import NamedFields
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.dialects.base import check_column_name, is_column_name
from molecule.connectors.sql.schema import column_names
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expressions, data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.records import source_versions
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.field_types import FieldTypes, unnest

Row = dict[str, Any]


class RowSource:
    """Builds rows for one document, or for a batch if all of its rows are certainly valid."""

    def __init__(
        self,
        config: Config,
        *,
        has_match: bool = True,
        field: str = "values",
        version: str = "",
        updates: bool = False,
    ) -> None:
        self._updates, self.named_fields = updates, NamedFields.of(config, field)
        named = dict.fromkeys(config.texts("match") if has_match else ())
        self.match = tuple(check_column_name(name, "match") for name in named)
        self.version = version and check_column_name(version, "source_version")
        self._required = (*self.match, version) if version else self.match
        self._values, self._expression = None, None
        if config.has(field) and config.is_one_expression(field):
            self._expression = config.expression(field)
        elif config.has(field):
            self._values = config.expressions(field)
        if has_match and not self.match:
            raise InvalidConfig("match: must name at least one column")
        if self._values and not set(self.match) <= set(self._as_in_match(dict(self._values.items))):
            raise InvalidConfig("match: each of its columns must also be in values")
        if version and version.casefold() in map(str.casefold, self.match):
            raise InvalidConfig("source_version: must not be one of the columns of match")
        if version and self._values and version not in self._as_in_match(dict(self._values.items)):
            raise InvalidConfig(
                f"source_version: must name the column that stores the version; add {version} "
                "to values, or name another of its columns"
            )

    @property
    def mapping(self) -> Expressions | None:
        """The expression of each column, if the step lists them."""
        return self._values

    @property
    def key_sources(self) -> tuple[object, ...]:
        """The value for `Writes.key_sources`."""
        names = sorted(self.match, key=str.casefold)
        if self._values:
            return tuple(map(self._as_in_match(dict(self._values.items)).get, names))
        return (self._expression,) if self._expression and names else tuple(names)

    def rows(self, document: Document, context: StepContext) -> tuple[Row | list[Row], FieldTypes]:
        """Return the document's row or list of rows with their types, or raise a data error."""
        value, types = self._evaluate(document, context)
        if self._updates:
            value, types = cleared_columns(value, types)
        rows = list(map(self._checked, value)) if isinstance(value, list) else self._checked(value)
        return rows, types

    def key(self, document: Document, context: StepContext) -> tuple[Row, FieldTypes]:
        """Return the `match` columns and the version with their types, or raise a data error."""
        value, types = self._evaluate(document, context)
        row = self._with_key(value if isinstance(value, dict) else {})
        return {name: row[name] for name in self._required}, types

    def describe(self, row: Mapping[str, Any]) -> str:
        """Return a row's `match` values as a readable string."""
        return " ".join(f"{name}={row[name]}" for name in self.match)

    def rows_of_batch(
        self, batch: Rows, context: StepContext, *, allows_lists: bool = False
    ) -> Rows | None:
        """Return the rows of a batch, or None if `rows` must check each document."""
        bodies = rows = self._evaluate_batch(batch, context)
        if bodies is not None and self._updates and has_absent_fields(bodies):
            bodies = rows = _cleared(bodies)
        if bodies is not None and allows_lists:
            rows = RequestRows.of(bodies).rows
        if rows is None or self._key_columns(rows) is None:
            return None
        is_valid = all(names and all(map(is_column_name, names)) for names in tables.shapes(rows))
        return bodies if is_valid else None

    def keys_of_batch(self, batch: Rows, context: StepContext) -> Rows | None:
        """Return the keys of a batch, or None if `key` must check each document."""
        rows = self._evaluate_batch(batch, context)
        columns = None if rows is None else self._key_columns(rows)
        return None if columns is None else batch.with_columns(columns)

    def _evaluate(self, document: Document, context: StepContext) -> tuple[Any, FieldTypes]:
        value, types = document.value, document.types
        if self._expression is not None:
            value, declared = self._expression.typed(document, context.names)
            types = unnest(declared)
        elif self._values is not None:
            value, types = self._values.typed(document, context.names)
        if self.named_fields is not None:
            value, types = self.named_fields.marked(value, types, document, context)
        return value, self._as_in_match(dict(types)) if types else types

    def _evaluate_batch(self, batch: Rows, context: StepContext) -> Rows | None:
        rows = batch
        if self._expression is not None:
            column, errors = evaluate_column(self._expression, rows, context.names)
            if errors:
                return None
            rows = rows.with_typed_values(column.values, list(map(unnest, column.value_types())))
        elif self._values is not None:
            outcome = map_rows(self._values, rows, context.names)
            if outcome.errors:
                return None
            rows = outcome.rows
        if self.named_fields is not None:
            if (marked := self.named_fields.marked_rows(rows, batch, context)) is None:
                return None
            rows = marked
        if rows.columns is not None:
            return rows.with_columns(self._as_in_match(dict(rows.columns)))
        return rows

    def _key_columns(self, rows: Rows) -> dict[str, Column] | None:
        """Return the `match` columns, or None unless all rows are objects that have them."""
        if rows.columns is None and set(map(type, rows.values())) != {dict}:
            return None
        columns = {}
        for name in self._required:
            column = rows.columns.get(name) if rows.columns else rows.as_column().field(name)
            if column is None or None in column.values:
                return None
            columns[name] = column
        return columns

    def _checked(self, value: Any) -> Row:
        if not isinstance(value, dict) or not value:
            raise data_error("the document has no fields to write", field="values")
        for name in value:
            if not is_column_name(name):
                message = f"{name!r} is not a valid column name; rename or remove the field"
                raise data_error(message, field=name)
        return self._with_key(value)

    def _with_key(self, row: Row) -> Row:
        row = self._as_in_match(row)
        for name in self.match:
            if row.get(name) is None:
                message = (
                    f"{name}: this match column has no value, and null matches no row in SQL; "
                    "map a placeholder, as in `FIELD ?? 0`, or filter out such documents"
                )
                raise data_error(message, field=name, column=name, cause=FailureCause.NULL_VALUE)
        if self.version and row.get(self.version) is None:
            message = f"{self.version}: {source_versions.why_invalid(None)}"
            raise data_error(message, field=self.version)
        return row

    def _as_in_match[Cell](self, fields: dict[str, Cell]) -> dict[str, Cell]:
        """Rename the fields that `match` spells in another case."""
        if all(map(fields.__contains__, self._required)):
            return fields
        resolved = column_names.resolve(self._required, fields)
        names = {field: name for name, field in resolved.items()}
        return {names.get(field, field): cell for field, cell in fields.items()}


def _cleared(bodies: Rows) -> Rows | None:
    """Return the bodies of an update, or None if a field of one is ambiguous."""
    try:
        results = list(map(cleared_columns, bodies.values(), bodies.row_types()))
    except StepError:
        return None
    return bodies.with_typed_values([one for one, _ in results], [one for _, one in results])
