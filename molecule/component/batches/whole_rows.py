"""Evaluate one expression that builds the whole value of each row of a batch."""

from typing import Final

from molecule.component.batches.column_plans import ColumnPlan, EachField, plan_for
from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.mapping import evaluate_column, map_rows, merge_rows, without_failed
from molecule.component.batches.result_types import with_calculated_types
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.compiled.values import Reader, Use
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.types.field_types import (
    BINARY,
    admits,
    own_types,
    value_type,
)

_READER: Final = Reader(length_max=65_536)


def map_whole_rows(expression: Expression, rows: Rows, names: Names) -> RowsOutcome:
    """Return the rows with one expression's results, which may be `NOTHING`, as their values."""
    (variant, indexes), *_ = expression.for_rows(rows, rows.properties, names)
    if indexes is not None:
        return _by_variant(expression, rows, names)
    outcome = _by_plan(variant, rows, names) or _by_row(variant, rows, names)
    if (result_type := variant.result_type) is None:
        return outcome
    mapped = outcome.rows
    if mapped.columns is None:
        values = mapped.values()
        declared = map(result_type.completed, values, map(value_type, values, mapped.row_types()))
        mapped = mapped.with_typed_values(values, list(map(own_types, values, declared)))
    else:
        columns = mapped.columns.items()
        mapped = mapped.with_columns(
            {name: with_calculated_types(one, result_type.field(name)) for name, one in columns}
        )
    return RowsOutcome(mapped, outcome.errors)


def _by_variant(expression: Expression, rows: Rows, names: Names) -> RowsOutcome:
    """Map rows that differ in which of their fields are decimals."""
    parts, order = [], []
    errors: dict[int, StepError] = {}
    for _, indexes in expression.for_rows(rows, rows.properties, names):
        selected = indexes or range(len(rows))
        outcome = map_whole_rows(expression, rows.take(selected), names)
        parts.append(outcome.rows)
        order += [index for at, index in enumerate(selected) if at not in outcome.errors]
        errors |= {selected[at]: error for at, error in outcome.errors.items()}
    mapped = Rows.concat(parts).take(sorted(range(len(order)), key=order.__getitem__))
    return RowsOutcome(mapped, dict(sorted(errors.items())))


def _by_plan(expression: Expression, rows: Rows, names: Names) -> RowsOutcome | None:
    _, layers, each_field, _ = plan_for(expression) if rows.columns else ColumnPlan()
    if each_field and (mapped := _map_each_field(each_field, rows, names)):
        return RowsOutcome(mapped)
    if layers and (outcome := _merge_layers(layers, rows, names)):
        # The error of a part would quote only that part.
        failed = sorted(outcome.errors)
        errors = evaluate_column(expression, rows.take(failed), names)[1] if failed else {}
        if len(errors) == len(failed):
            return RowsOutcome(outcome.rows, {failed[at]: error for at, error in errors.items()})
    return None


def _by_row(expression: Expression, rows: Rows, names: Names) -> RowsOutcome:
    column, errors = evaluate_column(expression, rows, names)
    if errors:
        column = column.select(
            lambda cells: [one for at, one in enumerate(cells) if at not in errors]
        )
    types = list(map(own_types, column.values, column.value_types()))
    return RowsOutcome(without_failed(rows, errors).with_typed_values(column.values, types), errors)


def _merge_layers(layers: list[Expressions | None], rows: Rows, names: Names) -> RowsOutcome | None:
    outcomes = [map_rows(one, rows, names) if one else _as_copied(rows) for one in layers]
    errors = {at: error for one in outcomes if one for at, error in one.errors.items()}
    merged: Rows | None = None
    for outcome in outcomes:
        if outcome is None:
            return None
        layer = outcome.rows
        if errors:
            layer = layer.where(
                [at not in errors for at in range(len(rows)) if at not in outcome.errors]
            )
        merged = layer if merged is None else merge_rows(merged, layer)
    return None if merged is None else RowsOutcome(merged, errors)


def _as_copied(rows: Rows) -> RowsOutcome | None:
    """Return the rows as `$` returns them, or None if that needs the interpreter."""
    columns = dict(sorted(rows.fields().items()))
    for name, column in columns.items():
        if column.kind is Kind.ANY and not column.is_arrow:
            values, _, declined = _READER.column(column.values, Use.COPY)
            if declined:
                return None
            if values is not column.values:
                pairs = zip(column.values, column.value_types(), strict=True)
                types = [own or (BINARY if type(cell) is bytes else "") for cell, own in pairs]
                columns[name] = Column.of_typed(values, types)
    return RowsOutcome(rows.with_columns(columns))


def _map_each_field(plan: EachField, rows: Rows, names: Names) -> Rows | None:
    """Return the mapped rows, or None if any cell is nested, fails or has no result."""
    copied, columns = _as_copied(rows), {}
    if copied is None:
        return None
    for name, column in copied.rows.fields().items():
        cells = Rows(len(rows), {"v": column, "k": Column([name] * len(rows))})
        (key,) = plan.key.over(cells.slice(0, 1), {}, names).values
        values = plan.value.over(cells, {}, names).values
        classes = {*map(type, column.values), *map(type, values)}
        if type(key) is not str or not classes.isdisjoint((dict, list, type(NOTHING))):
            return None
        if not column.has_types:
            columns[key] = Column(values)
            continue
        types, branches = column.value_types(), plan.choice.branches
        fields = {
            own: [field if admits(own, defaults) else None for field, defaults in branches]
            for own in set(types)
        }
        chosen = plan.choice.selector.over(cells, {}, names).values
        kept = [own if fields[own][at] else "" for own, at in zip(types, chosen, strict=True)]
        columns[key] = Column.of_typed(values, kept)
    return rows.with_columns(columns)
