"""Apply the assignments of `variable.set` to a batch, without building a document for each row.

Invariant: the variables get the values and types that the rows would give them one at a time. If
any row could fail, nothing changes and the batch is declined.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import inputs
from molecule.expression.evaluator.budget import Run
from molecule.expression.evaluator.inputs import Input
from molecule.expression.evaluator.results import exported
from molecule.expression.evaluator.values import FUNCTION, KINDS, LIST, OBJECT, untagged
from molecule.expression.expression import NOTHING, Expression
from molecule.expression.names import Names
from molecule.model.codec import payload
from molecule.model.errors import StepError

_LENGTH_MAX: Final = 256
"""Bounds the memory for a string that grows with each row."""
_ROWS_PER_RUN: Final = 512


class _Declined(Exception):
    """The rows must go one at a time."""


def fold(
    assignments: Mapping[str, Expression],
    when: Expression | None,
    rows: Rows,
    names: Names,
    limits: Limits,
) -> bool:
    """Change the variables for all rows, or return False if they must go one at a time."""
    if any(name.endswith("[]") for name in assignments):
        return False
    try:
        history = _history(assignments, when, rows, names, limits)
        if all(len(values) > 1 for values in history.values()):
            # If the largest values fit together, no row has exceeded a limit.
            largest = ((name, _largest(values)) for name, values in history.items())
            names.state.copy().assign(largest, limits)
            names.state.assign([(at, *exported(one[-1])) for at, one in history.items()], limits)
    except _Declined, ExpressionError, StepError, RecursionError:
        return False
    return True


def _history(
    assignments: Mapping[str, Expression],
    when: Expression | None,
    rows: Rows,
    names: Names,
    limits: Limits,
) -> dict[str, list[Any]]:
    """Return each variable's successive values, starting with the one before the batch."""
    with Run(limits, names):
        history = {
            name: [
                _single(inputs.of_variable(names, {}, Input("variables", (name,), is_copied=True)))
            ]
            for name in assignments
        }
        steps = [
            (history[at], _of_row(one, rows, names, history)) for at, one in assignments.items()
        ]
        condition = when and _of_row(when, rows, names, history)
    for start in range(0, len(rows), _ROWS_PER_RUN):
        with Run(limits, names):
            for index in range(start, min(start + _ROWS_PER_RUN, len(rows))):
                if condition and (holds := untagged(condition(index))) is not True:
                    if holds is not False:
                        raise _Declined
                    continue
                for values, function in steps:
                    values.append(_single(function(index)))
    return history


def _of_row(
    expression: Expression, rows: Rows, names: Names, history: Mapping[str, list[Any]]
) -> Callable[[int], Any]:
    """Return a function of a row's index, which reads the latest values of the variables."""
    if expression.program.is_random or expression.program.calls_scripts:
        raise _Declined
    code, columns, slots = expression.program.code(keeps_types=True), [], []
    for at, one in enumerate(code.inputs):
        if one.root == "variables" and (not one.fields or one.fields[0] in history):
            if len(one.fields) != 1 or one.is_narrowed:
                raise _Declined
            slots.append((at, history[one.fields[0]]))
        columns.append(inputs.column(rows, rows.properties, names, one, len(rows)))
    function, cells = code.function, list(zip(*columns, strict=True)) or [()] * len(rows)

    def of_row(index: int) -> Any:
        arguments = list(cells[index])
        for at, values in slots:
            arguments[at] = values[-1]
        return function(*arguments)

    return of_row


def _single(value: Any) -> Any:
    if KINDS[type(value)] in (LIST, OBJECT, FUNCTION) or (
        isinstance(value, str) and len(value) > _LENGTH_MAX
    ):
        raise _Declined
    return value


def _largest(values: list[Any]) -> Any:
    present = [untagged(value) for value in values if value is not NOTHING]
    sizes = list(map(len, payload.encode_each(present)))
    return present[sizes.index(max(sizes))] if present else NOTHING
