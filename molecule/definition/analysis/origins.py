"""Describe where a value comes from, and work that out for the result of an expression."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Final

from molecule.definition.process.state_usage import expressions_in
from molecule.expression import source_tree
from molecule.expression.custom_function import Function
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import Expression
from molecule.expression.field_paths import FieldPath
from molecule.expression.source_tree import Form, Term
from molecule.expression.template import StringTemplate, Template

PROPERTIES: Final = "$properties"
"""The first name in the path of an input's property, such as a fact of `$trigger`."""

_LITERALS: Final = (Form.STRING, Form.NUMBER, Form.CONSTANT, Form.LAMBDA, Form.OPAQUE)
_WITHOUT_CONTEXT: Final = frozenset({"$now", "$millis", "$random", "$uuid"})
_CHANGING_CONTEXT: Final = frozenset({".", "[", "{", "^"})
# A lineage evaluates each expression many times: in each pass, and for each use of its step.
_parse: Final = lru_cache(maxsize=4096)(source_tree.parse_completely)


class _Untraceable(Exception):
    """A term may read anything."""


@dataclass(frozen=True, slots=True)
class Origin:
    """The data on which a value may depend. Time, chance and the environment are not listed."""

    inputs: frozenset[FieldPath] = frozenset()
    """The fields of the execution's input, each with all that it contains. `()` is the document."""
    reads: frozenset[str] = frozenset()
    """The paths of the steps that got data from outside, including the responses to writes."""
    source: FieldPath | None = None
    """The field or property of the document's own input that certainly has this value."""
    is_converted: bool = False
    """Whether a schema may have changed that value's type, or given it a default."""

    @property
    def copy_of(self) -> FieldPath | None:
        """The path in the input document of which the value is certainly an unchanged copy."""
        is_property = self.source is not None and self.source[:1] == (PROPERTIES,)
        return None if self.is_converted or is_property else self.source

    def __or__(self, other: Origin) -> Origin:
        """Return the origin of a value that is computed from both."""
        return Origin(self.inputs | other.inputs, self.reads | other.reads)


NOWHERE: Final = Origin()


@dataclass(frozen=True, slots=True)
class Value:
    """The origins of a value's known fields, and that of its other content."""

    rest: Origin = NOWHERE
    fields: Mapping[str, Value] = field(default_factory=dict)
    origin: Origin = field(init=False, compare=False)
    """The origin of the value as a whole."""

    def __post_init__(self) -> None:
        origin = self.rest
        for inner in self.fields.values():
            origin |= inner.origin
        object.__setattr__(self, "origin", origin)

    def get(self, name: str) -> Value:
        """Return one field."""
        if name in self.fields:
            return self.fields[name]
        if self.rest.source is None:
            return Value(self.rest)
        path = (*self.rest.source, name)
        inputs = self.rest.inputs - {self.rest.source} | {path}
        return Value(replace(self.rest, inputs=inputs, source=path))

    def with_fields(self, fields: Mapping[str, Value]) -> Value:
        """Return the value with these fields set."""
        return Value(self.rest, {**self.fields, **fields})

    def converted(self) -> Value:
        """Return the value after a schema was applied to it."""
        fields = {name: inner.converted() for name, inner in self.fields.items()}
        return Value(replace(self.rest, is_converted=True), fields)


def of_input(*path: str) -> Value:
    """Return an unchanged part of the execution's input."""
    return Value(Origin(frozenset({path}), source=path))


def computed(values: Iterable[Value], origin: Origin = NOWHERE) -> Value:
    """Return a value that may depend on all of `values`, and is a copy of none."""
    origins = [origin, *(value.origin for value in values)]
    inputs = NOWHERE.inputs.union(*[one.inputs for one in origins])
    return Value(Origin(inputs, NOWHERE.reads.union(*[one.reads for one in origins])))


def either(values: Sequence[Value], condition: Origin) -> Value:
    """Return a value that is one of `values`, as a condition decides."""
    first = values[0]
    if all(value is first for value in values):
        return first
    rests = [value.rest for value in values]
    if first.rest.source is not None and all(one.source == first.rest.source for one in rests):
        every = computed(map(Value, rests)).rest
        is_converted = any(one.is_converted for one in rests)
        rest = replace(every, source=first.rest.source, is_converted=is_converted)
    elif all(one is first.rest for one in rests) and first.rest != NOWHERE:
        rest = first.rest
    else:
        rest = computed(map(Value, rests), condition).rest
    names = dict.fromkeys(name for value in values for name in value.fields)
    return Value(rest, {name: either([v.get(name) for v in values], condition) for name in names})


def evaluate(setting: object, scope: Mapping[str, Value]) -> Value:
    """Return the result of any setting. `scope` has the document as `$$`, and the variables."""
    match setting:
        case Template():
            return evaluate(setting.shape, scope)
        case StringTemplate(parts=(Expression() as only,)):
            return evaluate(only, scope)
        case dict():
            return Value(fields={name: evaluate(part, scope) for name, part in setting.items()})
        case Expression():
            functions = setting.engine.functions if setting.engine else {}
            return _Evaluator(scope, functions).source(setting.source)
    return computed(evaluate(one, scope) for one in expressions_in(setting))


@dataclass(slots=True)
class _Evaluator:
    scope: Mapping[str, Value]
    functions: Mapping[str, Function]
    _bodies: dict[str, Value] = field(default_factory=dict)

    def source(self, source: str) -> Value:
        try:
            return self._term(_parse(source), self.scope["$$"])
        except _Untraceable, ExpressionError, RecursionError:
            return computed(self.scope.values())

    def _term(self, term: Term, context: Value) -> Value:
        match term.form, term.text:
            case (Form.OPERATOR, "@") | (Form.OPAQUE, "%"):
                raise _Untraceable
            case Form.NAME, name:
                return context.get(name)
            case Form.VARIABLE, name:
                return context if name == "$" else self._variable(name)
            case Form.OPAQUE, "*" | "**":
                return computed([context])
            case Form.OPERATOR, operator if operator in _CHANGING_CONTEXT:
                return self._path(term, context)
        return self._compound(term, context)

    def _path(self, term: Term, context: Value) -> Value:
        left, rest = self._term(term.operands[0], context), term.operands[1:]
        if term.text == "." and rest[0].form is Form.NAME:
            return left.get(rest[0].text)
        return computed([left, *(self._term(one, left) for one in rest)])

    def _compound(self, term: Term, context: Value) -> Value:
        values, keys = [self._term(one, context) for one in term.operands], term.operands[::2]
        if term.form is Form.BLOCK and len(values) == 1:
            return values[0]
        if term.form is Form.OBJECT and all(key.form is Form.STRING for key in keys):
            return Value(fields=dict(zip((key.text for key in keys), values[1::2], strict=True)))
        if term.form is Form.CALL:
            values.append(self._variable(term.text))
            if _may_take_context(term):
                values.append(context)
        return computed(values)

    def _variable(self, name: str) -> Value:
        """Return a variable or a function. A local variable counts where it is assigned."""
        if name == "$eval":
            raise _Untraceable
        function = self.functions.get(name[1:])
        if name in self.scope or function is None or not function.source:
            return self.scope.get(name, Value())
        if name not in self._bodies:
            self._bodies[name] = Value()  # The function may call itself.
            self._bodies[name] = self.source(function.source)
        return self._bodies[name]


def _may_take_context(call: Term) -> bool:
    """Return whether a call may leave out its first argument, as `$keys()` does."""
    if call.text in ("$lookup", "$each", "$sift"):
        return len(call.operands) == 1
    return call.text not in _WITHOUT_CONTEXT and all(one.form in _LITERALS for one in call.operands)
