"""Infer the shape of a JSONata expression's result, and find its misuses of the input."""

from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from molecule.definition.shapes import inferred, problems
from molecule.definition.shapes.inferred import (
    BOOLEAN,
    INTEGER,
    NUMBER,
    SINGLE,
    TEXT,
    Mark,
    is_many,
    item_of,
    sequence,
    union,
)
from molecule.definition.shapes.problems import Excerpt
from molecule.expression import source_tree
from molecule.expression.source_tree import Form, Term
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import UNKNOWN, Kind, Shape, list_of, scalar

"""Receives a mistake, a hint and the piece of the expression."""

_OF_ONE_VALUE: Final = {
    **dict.fromkeys(("$trim", "$uppercase", "$lowercase", "$pad", "$replace"), TEXT),
    **dict.fromkeys(("$substring", "$substringBefore", "$substringAfter"), TEXT),
    **dict.fromkeys(("$formatNumber", "$format_time", "$fromMillis", "$base64encode"), TEXT),
    **dict.fromkeys(("$add", "$sub", "$mul", "$div", "$decimal", "$round_half_up"), SINGLE),
    **dict.fromkeys(("$parse_date", "$format_date", "$add_days", "$add_months"), SINGLE),
    **dict.fromkeys(("$length", "$floor", "$ceil", "$toMillis", "$days_between"), INTEGER),
    **dict.fromkeys(("$number", "$round", "$abs", "$power", "$sqrt"), NUMBER),
    "$contains": BOOLEAN,
    "$split": list_of(TEXT),
    "$local_date": scalar(Family.DATE),
    "$instant": scalar(Family.TIMESTAMP_WITH_ZONE),
}
"""The results of the functions that fail if their first argument is a list."""
_RESULTS: Final = {
    **_OF_ONE_VALUE,
    **dict.fromkeys(("$string", "$join", "$serialize", "$sha256", "$type", "$now"), TEXT),
    **dict.fromkeys(("$exists", "$not", "$boolean"), BOOLEAN),
    **dict.fromkeys(("$count", "$millis"), INTEGER),
    **dict.fromkeys(("$sum", "$min", "$max", "$average", "$random"), NUMBER),
}
_ITEM_PARAMETERS: Final = {
    "$map": (0,), "$filter": (0,), "$single": (0,), "$sort": (0, 1), "$reduce": (1,),
}  # fmt: skip
"""The parameters of a function's lambda that receive an item of its first argument."""
_CONSTANTS: Final = {"true": True, "false": False, "null": None}
_EXACT_DIGITS_MAX: Final = 15


class Report(Protocol):
    """Receives a problem of an expression."""

    def __call__(self, what: str, hint: str, excerpt: Excerpt, *, is_certain: bool = False) -> None:
        """Record the problem. It is certain if it holds for every document."""


def infer(
    source: str, document: Shape, variables: Mapping[str, Shape], report: Report | None = None
) -> Shape:
    """Return the shape of the result. The names of `variables` start with `$`."""
    inference = _Inference(source, {**variables, "$$": document}, report)
    return inference.shape(source_tree.parse(source), document)


def absent_fields(source: str, document: Shape) -> list[str]:
    """Return the fields that an expression reads without a test, and that no document has."""
    inference = _Inference(source, {"$$": document}, None)
    inference.shape(source_tree.parse(source), document)
    return inference.absent


class _Inference:
    def __init__(self, source: str, variables: dict[str, Shape], report: Report | None) -> None:
        self._source, self._variables, self._report = source, variables, report
        self._owner: Term | None = None
        """The term that gave the current context, or None for the document."""
        self._is_testing = False
        self._tested: set[str] = set()
        """The fields whose absence the expression allows for."""
        self.absent: list[str] = []

    def shape(self, term: Term, context: Shape) -> Shape:
        operands = term.operands
        match term.form:
            case Form.NAME:
                return self._field(term, context)
            case Form.VARIABLE:
                return context if term.text == "$" else self._variables.get(term.text, UNKNOWN)
            case Form.OPERATOR:
                return self._operator(term, context)
            case Form.CALL:
                return self._call(term, context)
            case Form.OBJECT:
                return self._object(operands, context)
            case Form.BLOCK:
                return self._block(operands, context, {})
            case Form.LIST:
                items = [(one, self.shape(one, context)) for one in operands]
                return list_of(
                    union(its if one.form is Form.LIST else item_of(its) for one, its in items)
                )
            case Form.LAMBDA:
                self._apply(term, context, {})
        return _literal(term)

    def _field(self, term: Term, context: Shape) -> Shape:
        owner = context.innermost
        shape = owner.fields.get(term.text)
        if shape is not None:
            return _for_each(context, shape)
        if self._is_testing:
            self._tested.add(term.text)
        if owner.kind is Kind.OBJECT and not owner.is_open and term.text not in self._tested:
            self.absent.append(term.text)
        if self._report and owner.kind is not Kind.UNKNOWN and owner.family is not Family.JSON:
            self._report_absent(term, owner, self._report)
        return UNKNOWN

    def _report_absent(self, term: Term, owner: Shape, report: Report) -> None:
        name, names = term.text, owner.fields
        may_be_meant = owner.is_open or name in self._tested
        if Mark.PARTIAL in owner.annotations or (
            may_be_meant and not problems.is_typo(name, names)
        ):
            return
        subject = (_label(self._owner) or "this value") if self._owner else "the input"
        what, hint = f"{subject} has no field {name}", problems.field_hint(name, names)
        if owner.kind is Kind.SCALAR:
            what = f"{subject} is a single value, so it has no field {name}"
        elif quoted := [
            one for one in names if self._source.startswith(one, term.position) and "-" in one
        ]:
            hint = f"put the field name in backticks: `{quoted[0]}`"
            self._tested.update(quoted[0].split("-"))
        elif self._source.strip() == name and not hint.startswith("did"):
            hint = f'for a string, write "{name}" inside YAML\'s quotes; {hint}'.removesuffix("; ")
        report(what, hint, Excerpt(self._source, term.position, name), is_certain=not may_be_meant)

    def _inside(self, owner: Term, term: Term, context: Shape) -> Shape:
        outer, self._owner = self._owner, owner
        shape = self.shape(term, context)
        self._owner = outer
        return shape

    def _test(self, term: Term, context: Shape) -> Shape:
        outer, self._is_testing = self._is_testing, bool(_label(term))
        shape = self.shape(term, context)
        self._is_testing = outer
        return shape

    def _single(self, term: Term, context: Shape, user: str) -> Shape:
        shape = self.shape(term, context)
        if self._report and is_many(shape):
            what = f"{_label(term) or 'this value'} is a list, but {user} needs a single value"
            excerpt = Excerpt(self._source, term.position, self._source[term.position])
            self._report(what, problems.LIST_HINT, excerpt)
        return shape

    def _operator(self, term: Term, context: Shape) -> Shape:
        operator, (left, *rest) = term.text, term.operands
        match operator:
            case "." | "[" | "[]" | "^" | "{" | "#":
                shape = self._path(term, context)
                if _keeps_list(term):
                    return (
                        list_of(shape.items) if shape.items and _is_plain(term, shape) else UNKNOWN
                    )
                return shape
            case "?" | "??" | "?:":
                tested = self._test(left, context)
                results = [self.shape(one, context) for one in rest]
                return union(results if operator == "?" else (tested, *results))
            case ":=":
                self._variables[left.text] = self.shape(rest[0], context)
                return self._variables[left.text]
            case "+" | "-" | "*" | "/" | "%":
                families = {self._single(one, context, operator).family for one in term.operands}
                return INTEGER if families == {Family.INTEGER} and operator != "/" else NUMBER
            case "<" | "<=" | ">" | ">=":
                for one in term.operands:
                    self._single(one, context, operator)
                return BOOLEAN
        for one in term.operands:
            self.shape(one, context)
        return {"&": TEXT, "..": INTEGER}.get(operator, BOOLEAN)

    def _path(self, term: Term, context: Shape) -> Shape:
        operator, (left, *rest) = term.text, term.operands
        if operator == ".":
            left, right = _as_step(left), _as_step(rest[0])
            base = self.shape(left, context)
            result = self._inside(left, right, item_of(base))
            if base.items is not None and _is_selective(right):
                result = sequence(result, may_be_single=True)
            return UNKNOWN if right.form is Form.LIST else _for_each(base, result)
        # Only in a path is a string with a predicate the name of a field.
        base = UNKNOWN if left.form is Form.STRING else self.shape(left, context)
        if operator == "{":
            group = Term(Form.OBJECT, "", term.position, tuple(rest))
            return self._inside(left, group, sequence(base, may_be_single=True))
        if operator == "#":
            self._variables[rest[0].text] = INTEGER
            return sequence(base, may_be_single=not is_many(base))
        for one in rest:
            self._inside(left, one, item_of(base))
        if operator != "[" or base.items is None:
            return _for_each(base, base) if base.items else base
        if base.items.items is not None:
            return UNKNOWN
        is_one = _is_index(rest[0]) and (context.items is None or left.form is Form.VARIABLE)
        return base.items if is_one else sequence(base, may_be_single=True)

    def _object(self, operands: Sequence[Term], context: Shape) -> Shape:
        keys = operands[::2]
        is_fixed = all(key.form is Form.STRING for key in keys)
        for key in () if is_fixed else keys:
            self.shape(key, item_of(context))
        if context.items is not None:  # The constructor groups the items by their keys.
            context = sequence(context, may_be_single=not (is_fixed and is_many(context)))
        pairs = zip(keys, operands[1::2], strict=False)
        fields = {key.text: self.shape(value, context) for key, value in pairs}
        return inferred.record(fields) if is_fixed else UNKNOWN

    def _block(self, terms: Sequence[Term], context: Shape, bound: Mapping[str, Shape]) -> Shape:
        outer, self._variables = self._variables, {**self._variables, **bound}
        results = [self.shape(term, context) for term in terms]
        self._variables = outer
        return results[-1] if results else inferred.NULL

    def _apply(self, function: Term, context: Shape, arguments: Mapping[int, Shape]) -> Shape:
        parameters = enumerate(function.operands[:-1])
        bound = {one.text: arguments.get(index, UNKNOWN) for index, one in parameters}
        return self._block(function.operands[-1:], context, bound)

    def _call(self, term: Term, context: Shape) -> Shape:
        name = "" if term.text in self._variables else term.text
        if not term.operands:
            return _RESULTS.get("$instant" if name == "$now" else name, UNKNOWN)
        if name in _OF_ONE_VALUE:
            first = self._single(term.operands[0], context, name)
        else:
            first = (self._test if name == "$exists" else self.shape)(term.operands[0], context)
        items = dict.fromkeys(_ITEM_PARAMETERS.get(name, ()), item_of(first))
        rest = [
            self._apply(one, context, items)
            if one.form is Form.LAMBDA
            else self.shape(one, context)
            for one in term.operands[1:]
        ]
        return _RESULTS.get(name) or _list_function(name, first, rest[0] if rest else UNKNOWN)


def _list_function(name: str, first: Shape, second: Shape) -> Shape:
    match name:
        case "$require":
            return first
        case "$single":
            return item_of(first)
        case "$list":
            return list_of(item_of(first))
        case "$sort" | "$reverse" | "$shuffle":
            return sequence(first, may_be_single=not is_many(first))
        case "$filter" | "$distinct":
            return sequence(first, may_be_single=True)
        case "$append":
            return sequence(list_of(union(map(item_of, (first, second)))), may_be_single=True)
        case "$map" if second.items is None:
            return _for_each(first, second)
    return UNKNOWN


def _for_each(base: Shape, result: Shape) -> Shape:
    """Return the shape of the results of a path's step, given the result for one item of `base`."""
    if base.items is None and (base.kind is not Kind.UNKNOWN or result.kind is Kind.UNKNOWN):
        return result
    # A step that gives an unknown value may give it for one item only.
    is_certain = (is_many(base) or is_many(result)) and result.kind is not Kind.UNKNOWN
    is_filtered = result.annotations.get(Mark.MAY_BE_SINGLE, False)
    return sequence(result, may_be_single=is_filtered or not is_certain)


def _literal(term: Term) -> Shape:
    match term.form:
        case Form.STRING:
            return inferred.literal(term.text)
        case Form.CONSTANT:
            return inferred.literal(_CONSTANTS[term.text])
        case Form.NUMBER if len(term.text) <= _EXACT_DIGITS_MAX:
            number = float(term.text)
            return inferred.literal(int(number) if number.is_integer() else number)
    return UNKNOWN


def _as_step(term: Term) -> Term:
    return term._replace(form=Form.NAME) if term.form is Form.STRING else term


def _is_index(term: Term) -> bool:
    if term.form is Form.OPERATOR and term.text == "-":
        return all(map(_is_index, term.operands))
    return term.form is Form.NUMBER


def _is_selective(step: Term) -> bool:
    """Return whether a path's step has a condition, which may hold for only one item."""
    if step.form is Form.BLOCK:
        return any(map(_is_selective, step.operands[-1:]))
    if step.form is not Form.OPERATOR:
        return False
    if step.text == "[":
        return not _is_index(step.operands[1]) or _is_selective(step.operands[0])
    return step.text == "?" or (step.text == "." and any(map(_is_selective, step.operands)))


def _keeps_list(term: Term) -> bool:
    if term.form is not Form.OPERATOR or term.text not in (".", "[", "[]", "^", "#"):
        return False
    steps = term.operands if term.text == "." else term.operands[:1]
    return term.text == "[]" or any(map(_keeps_list, steps))


def _is_plain(path: Term, result: Shape) -> bool:
    """Return whether `[]` certainly applies, which it does not to every block, call or variable."""
    is_mapping = path.text == "." and bool(_label(path.operands[0]))
    return (is_mapping or bool(_label(path))) and is_many(result)


def _label(term: Term) -> str:
    """Return a path without its predicates, or "" for any other term."""
    if term.form in (Form.NAME, Form.VARIABLE):
        return term.text
    if term.form is not Form.OPERATOR or term.text not in (".", "[", "[]"):
        return ""
    steps = list(map(_label, term.operands if term.text == "." else term.operands[:1]))
    return ".".join(steps) if all(steps) else ""
