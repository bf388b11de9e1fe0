"""Divide an expression into simpler ones that work on whole columns.

Invariant: a plan gives each row the value and the type that the expression itself gives it.
"""

from typing import NamedTuple

from molecule.expression.backend import ExpressionError
from molecule.expression.compiled.values import Unsupported
from molecule.expression.expression import Expression, Expressions, compile_one
from molecule.expression.source_tree import Form, Term
from molecule.expression.types.data_flow import (
    CONDITIONALS,
    DataFlow,
    is_operator,
    without_parentheses,
)


class Choice(NamedTuple):
    """A conditional whose branches are top-level fields or computed values."""

    selector: Expression
    """Returns the index of the chosen branch."""
    branches: list[tuple[str | None, list[object]]]
    """Each branch's field, or None if it is computed, and the defaults that its type must admit."""


class ColumnPlan(NamedTuple):
    """The simpler forms of an expression, each of which is None if it does not apply."""

    choice: Choice | None = None
    layers: list[Expressions | None] | None = None
    """The objects that are merged into the result, in order. None stands for the row itself."""


def plan_for(expression: Expression) -> ColumnPlan:
    """Return the plan of an expression."""
    tracer = expression.tracer
    if tracer is None or tracer.is_random:  # The parts would draw other numbers.
        return ColumnPlan()
    if not isinstance(tracer.column_plan, ColumnPlan):
        try:
            flow, trees = tracer.analysis()
            planner = _Planner(expression, flow)
            tracer.column_plan = planner.plan(without_parentheses(trees[expression.source]))
        except (Unsupported, ExpressionError):
            tracer.column_plan = ColumnPlan()
    return tracer.column_plan


class _Planner:
    def __init__(self, expression: Expression, flow: DataFlow) -> None:
        self._expression, self._flow = expression, flow
        self._branches: list[tuple[str | None, list[object]]] = []

    def plan(self, term: Term) -> ColumnPlan:
        if is_operator(term, *CONDITIONALS):
            return ColumnPlan(Choice(self._compile(self._selector(term, [])), self._branches))
        return ColumnPlan(layers=self._layers(term))

    def _text(self, term: Term) -> str:
        return self._expression.source[term.position : term.end]

    def _compile(self, source: str) -> Expression:
        if self._expression.engine is None:
            raise Unsupported
        return compile_one(source, self._expression.engine, field=self._expression.field)

    def _selector(self, term: Term, defaults: list[object]) -> str:
        term = without_parentheses(term)
        if is_operator(term, *CONDITIONALS):
            test = self._text(term.operands[0])
            chosen = term.operands[1:] if term.text == "?" else term.operands
            defaults = defaults or self._flow.defaults(term)
            indexes = " : ".join(self._selector(branch, defaults) for branch in chosen)
            return f"({'$exists' if term.text == '??' else ''}({test}) ? {indexes})"
        if term.form is not Form.NAME and any(self._flow.origins(term)):
            raise Unsupported
        self._branches.append((term.text if term.form is Form.NAME else None, defaults))
        return str(len(self._branches) - 1)

    def _layers(self, term: Term) -> list[Expressions | None]:
        match without_parentheses(term):
            case Term(Form.VARIABLE, "$" | "$$"):
                return [None]
            case Term(Form.CALL, "$merge", _, (Term(Form.LIST, _, _, (_, *_) as objects),)):
                return [layer for one in objects for layer in self._layers(one)]
            case Term(Form.OBJECT, _, _, operands):
                keys = [key.text for key in operands[::2] if key.form is Form.STRING]
                if 2 * len(set(keys)) == len(operands) and not any("[]" in key for key in keys):
                    values = (self._compile(self._text(value)) for value in operands[1::2])
                    return [Expressions(dict(zip(keys, values, strict=True)), None)]
        raise Unsupported
