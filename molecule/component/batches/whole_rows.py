"""Evaluate one expression that builds the whole value of each row of a batch."""

from contextlib import suppress
from typing import NamedTuple
from weakref import WeakKeyDictionary

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.mapping import evaluate_column, map_rows, merge_rows, without_failed
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression import source_tree
from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.program import Program
from molecule.expression.evaluator.values import PLAIN_SCALARS
from molecule.expression.expression import NOTHING, Expression, Expressions, compile_one
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term
from molecule.model.types.field_types import own_types

type _Layer = Expressions | None
"""An object that is merged into the result. None stands for the row itself."""


class _EachField(NamedTuple):
    """`$merge($each($, function($v, $k) { {key: value} }))`, for rows of `v` and `k`."""

    key: Expression
    value: Expression
    is_copy: Expression
    """True for a name whose value is only copied, whatever it is."""


_PLANS: WeakKeyDictionary[Program, list[_Layer] | _EachField] = WeakKeyDictionary()


def map_whole_rows(expression: Expression, rows: Rows, names: Names) -> RowsOutcome:
    """Return the rows with one expression's results, which may be `NOTHING`, as their values."""
    if rows.columns and (outcome := _by_column(expression, rows, names)):
        return outcome
    column, errors = evaluate_column(expression, rows, names)
    if errors:
        column = column.select(
            lambda cells: [one for at, one in enumerate(cells) if at not in errors]
        )
    types = list(map(own_types, column.values, column.value_types()))
    return RowsOutcome(without_failed(rows, errors).with_typed_values(column.values, types), errors)


def _by_column(expression: Expression, rows: Rows, names: Names) -> RowsOutcome | None:
    """Map objects and their `$merge` field by field, which leaves copied columns untouched."""
    if expression.program not in _PLANS:
        _PLANS[expression.program] = _plan(expression)
    layers = _PLANS[expression.program]
    if isinstance(layers, _EachField):
        return _each_column(layers, rows, names)
    cells = (one for one in rows.fields().values() if not one.is_arrow)
    if not layers or (None in layers and any(one.has_bytes for one in cells)):
        return None
    outcomes = [RowsOutcome(rows) if one is None else map_rows(one, rows, names) for one in layers]
    errors = {at: error for one in reversed(outcomes) for at, error in one.errors.items()}
    merged: Rows | None = None
    for outcome in outcomes:
        layer = outcome.rows
        if errors:
            layer = layer.where(
                [at not in errors for at in range(len(rows)) if at not in outcome.errors]
            )
        merged = layer if merged is None else merge_rows(merged, layer)
    return None if merged is None else RowsOutcome(merged, dict(sorted(errors.items())))


def _each_column(plan: _EachField, rows: Rows, names: Names) -> RowsOutcome | None:
    """Return the mapped rows, or None if any cell fails or has no result."""
    columns = {}
    for name, column in rows.fields().items():
        cells = Rows(len(rows), {"v": column, "k": Column([name] * len(rows), Kind.TEXT)})
        (key,) = plan.key.over(first := cells.slice(0, 1), {}, names).values
        is_copy = plan.is_copy.over(first, {}, names).values == [True]
        copy = _copied(plan.value, name, column, names) if is_copy else None
        columns[key], errors = (
            evaluate_column(plan.value, cells, names) if copy is None else (copy, {})
        )
        if errors or type(key) is not str or NOTHING in columns[key].values:
            return None
    return RowsOutcome(rows.with_columns(columns))


def _copied(value: Expression, name: str, column: Column, names: Names) -> Column | None:
    """Return a copy of single values. Their classes decide their types, so one of each is run."""
    classes = list(map(type, column.values))
    samples = dict(zip(classes, column.values, strict=True))
    if column.mixed is not None or not samples.keys() <= PLAIN_SCALARS:
        return None
    cells = Column(list(samples.values()), declared=column.declared)
    rows = Rows(len(samples), {"v": cells, "k": Column([name] * len(samples), Kind.TEXT)})
    results, errors = value.typed_over(rows, {}, names)
    types = dict(zip(samples, results.value_types(), strict=True))
    each = list(map(types.__getitem__, classes))
    return None if errors else Column.of_typed(column.values, each, column.known_kind)


def _copy_test(source: str, term: Term, variable: str) -> str:
    """Return a condition without the variable, under which a term only copies that variable."""
    term = source_tree.without_parentheses(term)
    if not source_tree.is_operator(term, "?"):
        return "true" if (term.form, term.text) == (Form.VARIABLE, variable) else "false"
    test, *branches = term.operands
    if any(one.text == variable for one in source_tree.walk(test)):
        return "false"
    chosen = " : ".join(_copy_test(source, one, variable) for one in branches)
    return f"({source[test.position : test.end]} ? {chosen})"


def _plan(expression: Expression) -> list[_Layer] | _EachField:
    tree = source_tree.without_parentheses(expression.program.tree)
    is_assigning = any(source_tree.is_operator(one, ":=") for one in source_tree.walk(tree))
    if is_assigning or expression.program.is_random:
        return []
    match tree:
        case Term(Form.CALL, "$merge", _, (Term(Form.CALL, "$each", _, (*row, function)),)):
            is_row = all((one.form, one.text) == (Form.VARIABLE, "$") for one in row)
            return (is_row and _each_field(expression, function)) or []
    return _layers(expression, tree)


def _each_field(expression: Expression, function: Term) -> _EachField | None:
    match function, expression.engine:
        case Term(Form.LAMBDA, _, _, (v, k, body), detail=""), Engine() as engine:
            body = source_tree.without_parentheses(body)
        case _:
            return None
    if body.form is not Form.OBJECT or len(body.operands) != 2 or v.text == k.text:
        return None
    key, value = (expression.source[one.position : one.end] for one in body.operands)
    with suppress(ExpressionError):  # The key may depend on the value, for example.
        alone = compile_one(f"({k.text} := 0; {key}; {v.text} := 0; {value})", engine)
        if alone.is_constant and not alone.program.names:
            is_copy = _copy_test(expression.source, body.operands[1], v.text)
            parts = (key, f"{v.text} := v; {value}", is_copy)
            sources = (f"({k.text} := k; {one})" for one in parts)
            return _EachField(*(compile_one(one, engine) for one in sources))
    return None


def _layers(expression: Expression, term: Term) -> list[_Layer]:
    """Return the objects that a term merges, or none if it does anything else."""
    match source_tree.without_parentheses(term):
        case Term(Form.VARIABLE, "$" | "$$"):
            return [None]
        case Term(Form.CALL, "$merge", _, (Term(Form.LIST, _, _, objects),)):
            each = [_layers(expression, one) for one in objects]
            return [layer for layers in each for layer in layers] if all(each) else []
        case Term(Form.OBJECT, _, _, operands):
            keys = [key.text for key in operands[::2] if key.form is Form.STRING]
            if 2 * len(set(keys)) == len(operands) and not any("[]" in key for key in keys):
                values = map(expression.part, operands[1::2])
                return [Expressions(dict(zip(keys, values, strict=True)))]
    return []
