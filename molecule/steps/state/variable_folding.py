"""Apply the assignments of `variable.set` to a batch, without building a document for each row.

Invariant: the variables get the values and types that the rows would give them one at a time. If
any row could fail, nothing changes and the batch is declined.
"""

from collections.abc import Hashable, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.batches.column_plans import plan_for
from molecule.component.batches.result_types import has_regular_inputs, has_typed_inputs
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.compiled.generator import DECLINING_ERRORS
from molecule.expression.compiled.program import RowFunction
from molecule.expression.compiled.syntax import DOCUMENT
from molecule.expression.compiled.values import SCALAR, Unsupported
from molecule.expression.exact import inputs
from molecule.expression.exact.inputs import Source, Wildcard
from molecule.expression.expression import NOTHING, Expression
from molecule.expression.names import Names
from molecule.model.codec import payload
from molecule.model.errors import StepError
from molecule.model.types import typed_objects
from molecule.model.types.typed_values import may_hold_types

_INPUTS: Final = frozenset({DOCUMENT, *inputs.ROOTS})
_LENGTH_MAX: Final = 256
"""Bounds the memory for a string that grows with each row."""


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
        batch = _Batch(assignments, rows, names)
        if (last := batch.evaluate(when)) is None:
            return True
        history, types = batch.history, batch.previous_types
        # If the largest values fit together, no row has exceeded a limit.
        draft = names.state.copy()
        draft.assign(((name, _largest(values)) for name, values in history.items()), limits)
        # The last row runs in the ordinary way, which gives the variables their types.
        draft.assign(((name, history[name][-2], types.get(name, "")) for name in history), limits)
        (document,) = rows.slice(last, last + 1).documents()
        results = []
        for name, expression in assignments.items():
            results.append((name, *expression.typed(document, replace(names, shared=draft))))
            draft.assign(results[-1:], limits)
        names.state.assign(results, limits)
    except (*DECLINING_ERRORS, StepError):
        return False
    return True


def _may_hold_decimals(assignments: Mapping[str, Expression], rows: Rows, names: Names) -> set[str]:
    """Return the assigned variables that may be decimals after some row of a batch."""
    found = set()
    for name, expression in assignments.items():
        origins = {**(expression.tracer.origins if expression.tracer else {})}
        if (read := origins.get("variables", frozenset())) is not None:
            origins["variables"] = read | {name}
        copied = frozenset(
            Source(root, (field, Wildcard.DESCENDANTS))
            for root in origins.keys() & _INPUTS
            for field in origins[root] or (Wildcard.FIELD,)
        )
        variants = expression.for_rows(rows, rows.properties, names)
        if any(inputs.of_rows(copied, rows, rows.properties, names)) or any(
            variant.result_type for variant, _ in variants
        ):
            found.add(name)
    for _ in assignments:
        for name, expression in assignments.items():
            used = expression.program.fields.get("variables", assignments)
            if "variables" in expression.program.names and not found.isdisjoint(used):
                found.add(name)
    return found


def _carries_types(assignments: Mapping[str, Expression], rows: Rows, names: Names) -> bool:
    """Return whether a variable may end with a type that does not come from the last row."""
    copies_variable = any(
        "variables" in tracer.origins for one in assignments.values() if (tracer := one.tracer)
    )
    return copies_variable and (
        may_hold_types(names.variables)
        or any(has_typed_inputs(one, rows, names) for one in assignments.values())
    )


class _Batch:
    """The variables during one batch. Its methods raise one of `DECLINING_ERRORS`."""

    def __init__(self, assignments: Mapping[str, Expression], rows: Rows, names: Names) -> None:
        self._assignments, self._rows, self._names = assignments, rows, names
        self._current = {name: names.variables.get(name, NOTHING) for name in assignments}
        if not SCALAR.issuperset(map(type, self._current.values())):
            raise Unsupported
        declared = typed_objects.types_of(names.variables)
        self._types = {name: declared.get(name, "") for name in assignments}
        self.history = {name: [value] for name, value in self._current.items()}
        """Each variable's successive values, starting with the one before the batch."""
        self.previous_types: dict[str, str] = {}
        """The types before the last selected row, if that row's results can depend on them."""

    def evaluate(self, when: Expression | None) -> int | None:
        """Fill `history`, and return the index of the last row that `when` selects."""
        is_traced = _carries_types(self._assignments, self._rows, self._names)
        variants = {name: self._variant(one) for name, one in self._assignments.items()}
        functions = [
            (name, self._traced(name, one) if is_traced else self._bound(one), self.history[name])
            for name, one in variants.items()
        ]
        condition, last = None if when is None else self._bound(self._variant(when)), None
        for index in range(len(self._rows)):
            if condition is not None and (holds := condition(index)) is not True:
                if holds is not False:
                    raise Unsupported
                continue
            last = index
            for name, function, values in functions:
                self._current[name] = value = function(index)
                if type(value) not in SCALAR or (type(value) is str and len(value) > _LENGTH_MAX):
                    raise Unsupported
                values.append(value)
        return last

    def _variant(self, expression: Expression) -> Expression:
        """Return the expression's form for decimals, which must be the same for every row."""
        if (forms := expression.variants) is None:
            return expression
        rows, names = self._rows, self._names
        decimals, *others = inputs.of_rows(forms.sources, rows, rows.properties, names)
        assigned = _may_hold_decimals(self._assignments, rows, names)
        changing = {
            one
            for one in forms.sources
            if one.root == "variables" and assigned and {*one.steps[:1]} <= {*assigned, *Wildcard}
        }
        variant, widest = forms.get(decimals - changing), forms.get(decimals | changing)
        if others or (variant.source, variant.result_type) != (widest.source, widest.result_type):
            raise Unsupported
        return variant

    def _bound(self, expression: Expression) -> RowFunction:
        rows = self._rows
        if expression.compiled is None or (rows.own is not None and expression.reads_properties):
            raise Unsupported
        return expression.compiled.bind_rows(rows, rows.properties, self._names, self._current)

    def _traced(self, name: str, expression: Expression) -> RowFunction:
        """Like `_bound`, but also follow the type, which is the same whenever the branches are."""
        shape = plan_for(expression).shape
        if shape is None or not has_regular_inputs(expression, self._rows):
            raise Unsupported
        function, branches = self._bound(expression), self._bound(shape.branches)
        known: dict[Hashable, str] = {}

        def of_row(index: int) -> Any:
            value = function(index)
            key: tuple[Any, ...] = (branches(index), type(value), *self._types.values())
            if key not in known:
                known[key] = self._type_of(value, expression, index)
            self.previous_types[name], self._types[name] = self._types[name], known[key]
            return value

        return of_row

    def _type_of(self, value: Any, expression: Expression, index: int) -> str:
        state = self._names.state.copy()
        present = {name: one for name, one in self._current.items() if one is not NOTHING}
        state.update(present, self._types, without=self._current)
        (document,) = self._rows.slice(index, index + 1).documents()
        return expression.with_type(value, document, replace(self._names, shared=state))[1]


def _largest(values: list[Any]) -> Any:
    present = [value for value in values if value is not NOTHING]
    sizes = list(map(len, payload.encode_each(present)))
    return present[sizes.index(max(sizes))] if present else NOTHING
