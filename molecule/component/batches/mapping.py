"""Evaluate named expressions for a whole batch, as `Expressions.values` does for one document."""

from collections.abc import Collection, Mapping
from operator import or_
from typing import Any

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.own_parents import OwnParents
from molecule.component.keys.key_expressions import KeyExpression
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, Expressions, as_list, result_column
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
    item_type,
    list_type,
    merged_types,
)


def evaluate_column(
    expression: Expression, rows: Rows, names: Names
) -> tuple[Column, Mapping[int, StepError]]:
    """Return an expression's results, which may include `NOTHING`, and its errors by row."""
    copied = (rows.columns or {}).get(expression.copied_field or "")
    if copied is not None and (copied.kind is not Kind.ANY or copied.is_arrow):
        return copied, {}
    return expression.typed_over(rows, rows.properties, names)


def key_column(
    expression: Expression, rows: Rows, names: Names
) -> tuple[Column, Mapping[int, StepError]]:
    """Like `evaluate_column`, for an expression that may be a stored key."""
    if not isinstance(expression, KeyExpression) or expression.is_plain_for(rows, rows.properties):
        return evaluate_column(expression, rows, names)
    evaluated = expression.over(rows, rows.properties, names)
    return Column(evaluated.values), evaluated.errors


def keys_and_errors(
    expression: Expression, rows: Rows, names: Names
) -> tuple[list[str], dict[int, StepError]]:
    """Return what `Expression.text` does for each row, or "" where it fails, and the errors."""
    return column_keys(expression, *key_column(expression, rows, names))


def column_keys(
    expression: Expression, column: Column, failed: Mapping[int, StepError]
) -> tuple[list[str], dict[int, StepError]]:
    """Like `keys_and_errors`, given the expression's results and errors."""
    if column.kind is Kind.ANY and set(map(type, column.values)) == {int}:
        return list(map(str, column.values)), {}
    if column.kind is not Kind.ANY and None not in column.values and "" not in column.values:
        return list(map(str, column.values)), {}
    keys, errors = [], dict(failed)
    for index, value in enumerate(column.values):
        try:
            keys.append(expression.as_text(value))
        except StepError as error:
            keys.append("")
            errors.setdefault(index, error.with_traceback(None))
    return keys, errors


def names_for(document: Document, rows: Rows, shared: Names) -> Names:
    """Return the variables of one document of a batch, given those of the batch."""
    return shared if rows.own is None else shared.with_properties(document.properties)


def takes_own_parents(expressions: Expressions) -> bool:
    """Return whether `map_rows` can evaluate rows with `OwnParents`."""
    return not any(
        one.program.is_random or one.program.calls_scripts for one in expressions.items.values()
    )


def evaluate_columns(
    expressions: Expressions, rows: Rows, names: Names
) -> tuple[list[Column], dict[int, StepError]]:
    """Return a column for each expression, and the first error of each row."""
    columns: list[Column] = []
    errors: dict[int, StepError] = {}
    if sum(one.program.is_random for one in expressions.items.values()) > 1:
        return _evaluate_together(expressions, rows, names)
    own = names.evaluate(expressions.items, rows) if isinstance(names, OwnParents) else {}
    for name, expression in expressions.items.items():
        column, failed = own.get(name) or evaluate_column(expression, rows, names)
        columns.append(column)
        errors = {**failed, **errors}
    return columns, errors


def _evaluate_together(
    expressions: Expressions, rows: Rows, names: Names
) -> tuple[list[Column], dict[int, StepError]]:
    """Evaluate row by row, because the fields of a row draw from one random sequence."""
    results: list[tuple[Mapping[str, Any], FieldTypes]] = []
    errors: dict[int, StepError] = {}
    for index, document in enumerate(rows.documents()):
        try:
            results.append(expressions.typed(document, names_for(document, rows, names)))
        except StepError as error:
            results.append(({}, NO_TYPES))
            errors[index] = error
    return [
        result_column(
            [row.get(name, NOTHING) for row, _ in results],
            [(str if name == key else item_type)(types.get(name, "")) for _, types in results],
        )
        for key in expressions.items
        for name in (key.removesuffix("[]"),)
    ], errors


def map_rows(expressions: Expressions, rows: Rows, names: Names) -> RowsOutcome:
    """Return the rows with the objects that the expressions build as their values."""
    columns: dict[str, Column] = {}
    evaluated, errors = evaluate_columns(expressions, rows, names)
    for name, column in zip(expressions.items, evaluated, strict=True):
        columns[name.removesuffix("[]")] = _as_lists(column) if name.endswith("[]") else column
    mapped = without_failed(rows.with_columns(columns), errors)
    gaps = {name: _count_gaps(column) for name, column in mapped.fields().items()}
    if not any(gaps.values()):
        return RowsOutcome(mapped, errors)
    present = {name: one for name, one in mapped.fields().items() if gaps[name] < len(mapped)}
    mapped = mapped.with_columns(present)
    if optional := [name for name in present if gaps[name]]:
        values = mapped.values()
        for name in optional:
            for value in values:
                if value[name] is NOTHING:
                    del value[name]
        mapped = mapped.with_typed_values(values, mapped.row_types())
    return RowsOutcome(mapped, errors)


def without_failed(rows: Rows, errors: Collection[int]) -> Rows:
    """Return the rows whose index is not in `errors`."""
    return rows.where([index not in errors for index in range(len(rows))]) if errors else rows


def merge_rows(rows: Rows, added: Rows) -> Rows | None:
    """Add each row's fields in `added` to those in `rows`. None means that one is no object."""
    if rows.columns is not None and added.columns is not None:
        return rows.with_columns({**rows.columns, **added.columns})
    old, new = rows.values(), added.values()
    if set(map(type, old)) - {dict}:
        return None
    types = list(map(merged_types, rows.row_types(), new, added.row_types()))
    return rows.with_typed_values(list(map(or_, old, new)), types)


def _as_lists(column: Column) -> Column:
    types = list(map(list_type, column.value_types()))
    return Column.of_typed(list(map(as_list, column.values)), types)


def _count_gaps(column: Column) -> int:
    return column.values.count(NOTHING) if column.kind is Kind.ANY and not column.is_arrow else 0
