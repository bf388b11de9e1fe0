"""Record the operands that each term gets while the evaluator runs an expression on samples.

Each term is wrapped in a call that reports its value, and the evaluator compiles that tree.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from decimal import Decimal
from enum import Enum, auto
from typing import Any, Final, NamedTuple, NoReturn, override

from molecule.definition.mistakes.terms import bare, is_literal, is_operator
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import inputs, operator_code, python_code, values
from molecule.expression.evaluator.arithmetic import OPERATORS, to_number
from molecule.expression.evaluator.budget import Run
from molecule.expression.evaluator.comparisons import ORDERINGS
from molecule.expression.evaluator.generator import Generator
from molecule.expression.evaluator.library import Library
from molecule.expression.evaluator.path_code import is_path
from molecule.expression.expression import Expression
from molecule.expression.names import Names
from molecule.expression.nothing import NOTHING
from molecule.expression.script_function import ScriptCall
from molecule.expression.source_tree import Form, Term, walk
from molecule.model.errors import StepError

ITEMS_MAX: Final = 20
_TERMS_MAX: Final = 2_000
_STRING_LENGTH_MAX: Final = 100_000
_CONDITIONS: Final = ("?", "and", "or", "??", "?:")
_OBSERVED: Final = "$ observed"
"""The name of the wrapping call, which no expression can spell."""


class _Unknown(Enum):
    UNKNOWN = auto()


UNKNOWN: Final = _Unknown.UNKNOWN
"""A value that no check looks at, such as a function or the result of a failed evaluation."""


class Matches(list[Any]):
    """The results of a path through a list. JSONata outputs a single one without the list."""

    is_filtered = False


class Visit(NamedTuple):
    """One evaluation of a term. The only operand of a name is its context."""

    operands: tuple[Any, ...]
    variables: Mapping[str, Any]


class Exhausted(Exception):
    """The evaluation has used its share of work."""


def observed(value: Any) -> Any:
    """Return a value as the checks read it: without its type, and any number as a `Decimal`."""
    kind = values.KINDS[type(value)] if value is not UNKNOWN else values.FUNCTION
    if kind in values.NUMERIC:
        return UNKNOWN if (number := to_number(value)) is None else Decimal(number)
    if kind is values.FUNCTION or (kind is values.TEXT and len(value) > _STRING_LENGTH_MAX):
        return UNKNOWN
    return values.untagged(value)


def items_of(value: Any) -> list[Any]:
    """Return the first items of a list, or a single value as a list."""
    items = [observed(item) for item in values.items_of(value)[: ITEMS_MAX + 1]]
    return [*items[:ITEMS_MAX], UNKNOWN] if len(items) > ITEMS_MAX else items


def is_number(value: Any) -> bool:
    """Return whether an observed value is a number."""
    return type(value) is Decimal


class _Result(NamedTuple):
    value: Any
    matches: Matches | None = None


class _Frame(NamedTuple):
    """A term that is being evaluated, with the results of its operands by their `id`."""

    term: Term
    context: Any
    results: dict[int, list[_Result]]

    def of(self, index: int) -> list[_Result]:
        operand = self.term.operands[index]
        if is_literal(constant := operator_code.folded(operand)):
            return [_Result(observed(operator_code.literal(constant)))]
        return self.results.get(id(operand), [])

    def last(self, index: int) -> _Result:
        return results[-1] if (results := self.of(index)) else _Result(UNKNOWN)


class Evaluation:
    """The visits of the terms of one expression, within a limit on the work."""

    def __init__(self, expression: Expression, tree: Term) -> None:
        self.visits: dict[Term, list[Visit]] = defaultdict(list)
        self._program, self._remaining = expression.program, _TERMS_MAX
        self._frames: list[_Frame] = []
        self._variables: Mapping[str, Any] = {}
        self._root: Any = NOTHING
        self._result = _Result(UNKNOWN)
        generator = _ObservingGenerator(_without_scripts(expression), self)
        # A wrapper would cut a path off from the parents and positions of its items.
        is_tracked = any(
            (one.form, one.text) in ((Form.OPAQUE, "%"), (Form.OPERATOR, "#")) for one in walk(tree)
        )
        if is_tracked or tree.form is Form.OPAQUE:
            generator.write(generator.wrapped(self._program.tree, is_deep=False))
        else:
            generator.write(generator.wrapped(tree))
        self._function = python_code.compiled(generator.module, generator.library.name)[0]
        self._inputs = tuple(generator.inputs)

    def value(
        self, variables: Mapping[str, Any], properties: Mapping[str, Any], names: Names
    ) -> tuple[Any, str]:
        """Return the result for the document `$$`, and its type. Raises `Exhausted`."""
        self._variables, self._frames, self._root = variables, [], NOTHING
        try:
            with Run(self._program.limits, names):
                result = self._function(*(
                    inputs.of_document(variables["$$"], {}, one)
                    if one.root is inputs.DOCUMENT
                    else inputs.of_variable(names, properties, one)
                    for one in self._inputs
                ))  # fmt: skip
        except (ExpressionError, StepError, RecursionError) as error:
            if isinstance(error, RecursionError) or getattr(error, "limit", False):
                raise Exhausted from None
            # The operands of the term that failed often explain why.
            for frame in self._frames[-1:]:
                self._record(frame)
            return UNKNOWN, ""
        declared = result.declared if isinstance(result, values.Tagged) else ""
        return _shaped(self._result), declared

    def enter(self, term: Term, context: Any = UNKNOWN) -> None:
        """Note that the evaluation of a term starts. Without a context, that is the document."""
        self._remaining -= 1
        if self._remaining < 0:
            raise Exhausted
        is_root = context is UNKNOWN or context is self._root
        self._frames.append(_Frame(term, self._variables["$$"] if is_root else context, {}))

    def leave(self, _: None, value: Any) -> Any:
        """Note the value of the innermost term, and return it."""
        frame = self._frames.pop()
        is_root = frame.term.text == "$" and frame.context is self._variables["$$"]
        if frame.term.form is Form.VARIABLE and (is_root or frame.term.text == "$$"):
            self._root = value
        self._record(frame)
        self._result = _Result(observed(value), _matches(frame, value))
        if self._frames:
            self._frames[-1].results.setdefault(id(frame.term), []).append(self._result)
        return value

    def _record(self, frame: _Frame) -> None:
        if operands := _operands(frame):
            self.visits[frame.term].append(Visit(tuple(operands), self._variables))


def _operands(frame: _Frame) -> list[Any]:
    """Return the values that the checks of a term need."""
    term, indexes = frame.term, range(len(frame.term.operands))
    if term.form is Form.NAME:
        return [observed(frame.context)]
    if term.form is Form.OBJECT:
        return [] if isinstance(frame.context, list) else [_shaped(frame.last(i)) for i in indexes]
    if is_operator(term, *_CONDITIONS) or _is_indexed(term):
        return [frame.last(0).value]
    if is_operator(term, "[", "^"):
        return [one.value for one in frame.of(1)[:ITEMS_MAX]]
    is_applied = term.form is Form.CALL or (term.form is Form.OPERATOR and not is_path(term))
    return [frame.last(index).value for index in indexes] if is_applied else []


def _is_indexed(term: Term) -> bool:
    return is_operator(term, "[") and operator_code.folded(term.operands[1]).form is Form.NUMBER


def _shaped(result: _Result) -> Any:
    return result.value if result.matches is None else result.matches


def _matches(frame: _Frame, value: Any) -> Matches | None:
    """Return the items of a value that is a list only if it has several."""
    term, is_filtered = frame.term, False
    if term.form is Form.BLOCK or is_operator(term, "?", "??", "?:"):
        return next(reversed(frame.results.values()), [_Result(None)])[-1].matches
    if is_operator(term, "."):
        parts = [one.matches for one in (*frame.of(0), *frame.of(1)) if one.matches is not None]
        is_path_of_list = bool(parts) or isinstance(frame.last(0).value, list)
        is_filtered = any(one.is_filtered for one in parts) or bare(term.operands[1]).text == "?"
    elif is_operator(term, "["):
        is_path_of_list = is_filtered = not _is_indexed(term) and not any(
            is_number(one.value) for one in frame.of(1)
        )
    elif term.form is Form.CALL and term.text in ("$map", "$filter") and term.operands:
        is_path_of_list = isinstance(frame.last(0).value, list)
        is_filtered = term.text == "$filter"
    else:
        is_path_of_list = term.form is Form.NAME and isinstance(frame.context, list)
    if not is_path_of_list:
        return None
    matches = Matches(items_of(value))
    matches.is_filtered = is_filtered
    return matches


def _without_scripts(expression: Expression) -> Library:
    """Return a library in which a call of JavaScript ends the inspection, which must be cheap."""

    def stop(*_: Any) -> NoReturn:
        raise Exhausted

    library, used = expression.program.library, expression.program.used
    scripts = {
        name: replace(one, call=stop)
        for name, one in used.items()
        if isinstance(one.call, ScriptCall)
    }
    return library.extended(scripts) if scripts else library


class _ObservingGenerator(Generator):
    """Writes code that reports the value of each wrapped term to an `Evaluation`."""

    def __init__(self, library: Library, evaluation: Evaluation) -> None:
        super().__init__(library, keeps_types=True)
        self._enter, self._leave = evaluation.enter, evaluation.leave
        self._originals: list[tuple[Term, bool]] = []

    def wrapped(self, term: Term, outer: Term | None = None, *, is_deep: bool = True) -> Term:
        """Return a tree with a wrapper around each term whose meaning that leaves unchanged."""
        if is_deep and term.operands:
            is_binding = term.form is Form.LAMBDA or is_operator(term, ":=")
            fixed = len(term.operands) - 1 if is_binding else 0
            operands = (self.wrapped(one, term) for one in term.operands[fixed:])
            inner = term._replace(operands=(*term.operands[:fixed], *operands))
        else:
            inner = term
        if outer is not None and is_literal(operator_code.folded(term)):
            return term
        if outer is not None and _affects_outer(term, outer):
            return inner
        is_operand = outer is not None and outer.form is Form.OPERATOR
        is_unsettled = is_operand and outer.text in (*OPERATORS, *ORDERINGS, "=", "!=")  # type: ignore[union-attr]
        self._originals.append((term, is_unsettled))
        return Term(Form.CALL, _OBSERVED, term.position, (inner,), len(self._originals) - 1)

    @override
    def value(self, term: Term, *, copied: bool = False, is_tail: bool = False) -> str:
        if (term.form, term.text) != (Form.CALL, _OBSERVED):
            return super().value(term, copied=copied, is_tail=is_tail)
        (original, is_unsettled), (inner,) = self._originals[term.end], term.operands
        context = filter(None, [self.context.value])
        start = self.module.call(self._enter, self.module.constant(original), *context)
        if is_unsettled and is_operator(inner, *OPERATORS):
            code = super().operands(term, lambda one: operator_code.number(self, one))[0]
        else:
            code = super().value(inner, copied=copied)
        return self.module.call(self._leave, start, code)


def _affects_outer(term: Term, outer: Term) -> bool:
    """Return whether a term keeps the list or the path around it from flattening a list."""
    if term.form is Form.LIST:
        return outer.form is Form.LIST or is_path(outer)
    if not (is_path(outer) and term.form is Form.OPERATOR and is_path(term)):
        return False
    return term.text == "[]" or any(_affects_outer(one, term) for one in term.operands)
