"""Evaluate one expression that builds the whole value of each row of a batch."""

from weakref import WeakKeyDictionary

from molecule.component.batches.contract import RowsOutcome
from molecule.component.batches.mapping import evaluate_column, map_rows, merge_rows, without_failed
from molecule.data.rows.row_batches import Rows
from molecule.expression import source_tree
from molecule.expression.evaluator.program import Program
from molecule.expression.expression import Expression, Expressions
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term
from molecule.model.types.field_types import own_types

type _Layer = Expressions | None
"""An object that is merged into the result. None stands for the row itself."""

_LAYERS: WeakKeyDictionary[Program, list[_Layer]] = WeakKeyDictionary()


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
    program = expression.program
    if program not in _LAYERS:
        tree = program.tree
        is_assigning = any(source_tree.is_operator(one, ":=") for one in source_tree.walk(tree))
        _LAYERS[program] = [] if is_assigning or program.is_random else _layers(expression, tree)
    layers = _LAYERS[program]
    if not layers or (
        None in layers and any(one.has_bytes for one in rows.fields().values() if not one.is_arrow)
    ):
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
