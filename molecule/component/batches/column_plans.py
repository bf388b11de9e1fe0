"""Divide an expression into simpler ones that work on whole columns.

Invariant: a plan gives each row the value and the type that the expression itself gives it.
"""

from contextlib import suppress
from typing import NamedTuple

from molecule.expression.backend import ExpressionError
from molecule.expression.compiled.syntax import DOCUMENT, Path
from molecule.expression.compiled.values import Unsupported
from molecule.expression.expression import Expression, Expressions, compile_one
from molecule.expression.field_usage import field_usage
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


class EachField(NamedTuple):
    """`$merge($each($, function($v, $k) { {key: value} }))`, for rows of `v` and `k`."""

    key: Expression
    value: Expression
    choice: Choice
    """Its field is `v` for a copy."""


class Shape(NamedTuple):
    """The facts that decide the type of a result built by conditionals, objects and `$merge`."""

    branches: Expression
    """Returns a string that names the chosen branches, and the computed values that exist."""
    copied: set[Path]
    """The fields, at any depth, that the result may contain."""


class ColumnPlan(NamedTuple):
    """The simpler forms of an expression, each of which is None if it does not apply."""

    choice: Choice | None = None
    layers: list[Expressions | None] | None = None
    """The objects that are merged into the result, in order. None stands for the row itself."""
    each_field: EachField | None = None
    shape: Shape | None = None


def is_field_path(path: Path) -> bool:
    """Return whether a path leads into the document by field names alone."""
    return path.root == DOCUMENT and set(map(type, path.steps)) == {str}


def plan_for(expression: Expression) -> ColumnPlan:
    """Return the plan of an expression."""
    tracer = expression.tracer
    if tracer is None or tracer.is_random:  # The parts would draw other numbers.
        return ColumnPlan()
    if not isinstance(tracer.column_plan, ColumnPlan):
        plan = ColumnPlan()
        with suppress(Unsupported, ExpressionError):
            flow, trees = tracer.analysis()
            planner = _Planner(expression, flow)
            term = without_parentheses(trees[expression.source])
            with suppress(Unsupported, ExpressionError):
                plan = planner.plan(term)
            plan = plan._replace(shape=planner.shape(term))
        tracer.column_plan = plan
    return tracer.column_plan


class _Planner:
    def __init__(self, expression: Expression, flow: DataFlow) -> None:
        self._expression, self._flow = expression, flow
        self._branches: list[tuple[str | None, list[object]]] = []
        self._parameter = ""

    def plan(self, term: Term) -> ColumnPlan:
        if is_operator(term, *CONDITIONALS):
            return ColumnPlan(Choice(self._compile(self._selector(term, [])), self._branches))
        match term:
            case Term(Form.CALL, "$merge", _, (Term(Form.CALL, "$each", _, (*row, function)),)):
                if function.form is Form.LAMBDA and all(self._text(one) == "$" for one in row):
                    return ColumnPlan(each_field=self._each_field(function))
        return ColumnPlan(layers=self._layers(term))

    def shape(self, term: Term) -> Shape:
        if ":=" in self._expression.source:  # A part could not be evaluated on its own.
            raise Unsupported
        copied: set[Path] = set()
        return Shape(self._compile(self._branch_names(term, copied, is_merged=False)), copied)

    def _branch_names(self, term: Term, copied: set[Path], *, is_merged: bool) -> str:
        """Return the source of `Shape.branches` for a term, and add its paths to `copied`."""

        def of(terms: tuple[Term, ...], *, is_merged: bool) -> str:
            parts = (self._branch_names(one, copied, is_merged=is_merged) for one in terms)
            return " & ".join(part for part in parts if part != '""') or '""'

        term = without_parentheses(term)
        if is_operator(term, *CONDITIONALS):
            test = f"{'$exists' if term.text == '??' else ''}({self._text(term.operands[0])})"
            chosen = term.operands[1:] if term.text == "?" else term.operands
            then, otherwise = (of(part, is_merged=is_merged) for part in (chosen[:1], chosen[1:]))
            return f'({test} ? "1" & {then} : "0" & {otherwise})'
        match term:
            case Term(Form.STRING | Form.NUMBER | Form.CONSTANT):
                return '""'
            case Term(Form.CALL, "$merge", _, (Term(Form.LIST, _, _, objects),)):
                return of(objects, is_merged=True)
            case Term(Form.OBJECT, _, _, operands):
                if all(key.form is Form.STRING for key in operands[::2]):
                    return of(operands[1::2], is_merged=False)
        path = field_usage(self._text(term)).copied
        if path is not None and is_field_path(path):
            copied.add(path)
            return '""'
        # A computed object could replace other fields in each row.
        if is_merged or (path.root == DOCUMENT if path else any(self._flow.origins(term))):
            raise Unsupported
        return f'($exists({self._text(term)}) ? "1" : "0")'

    def _each_field(self, function: Term) -> EachField:
        *parameters, body = map(without_parentheses, function.operands)
        names = list(map(self._text, parameters))
        is_pair = len(set(names)) == len(names) == len(body.operands) == 2
        has_signature = "<" in self._expression.source[function.position : body.position]
        if body.form is not Form.OBJECT or not is_pair or has_signature:
            raise Unsupported
        key, value = body.operands
        if not (self._reads_only(key, names[1:]) and self._reads_only(value, names)):
            raise Unsupported
        self._parameter = names[0]
        for_key, for_value, selector = (
            self._compile(f"({names[0]} := v; {names[1]} := k; {text})")
            for text in (self._text(key), self._text(value), self._selector(value, []))
        )
        return EachField(for_key, for_value, Choice(selector, self._branches))

    def _reads_only(self, term: Term, variables: list[str]) -> bool:
        if term.form is Form.VARIABLE:
            return self._text(term) in variables
        if term.form is Form.OPAQUE:
            return term.text.startswith("/")
        is_plain = term.form not in (Form.NAME, Form.LAMBDA) and not is_operator(term, ":=", ".")
        if term.form is Form.CALL:
            is_plain = self._flow.computes(term.text) and bool(term.operands)
            is_plain &= not any(self._flow.origins(term))  # A script.
        return is_plain and all(self._reads_only(one, variables) for one in term.operands)

    def _field(self, term: Term) -> str | None:
        """Return the entry of a branch in `Choice.branches`."""
        if term.form is Form.NAME:
            return term.text
        if self._text(term) == self._parameter:
            return "v"
        if any(self._flow.origins(term)) or (self._parameter and not self._flow.is_computed(term)):
            raise Unsupported
        return None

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
        self._branches.append((self._field(term), defaults))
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
