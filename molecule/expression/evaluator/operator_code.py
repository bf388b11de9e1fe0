"""Write the code for literals and operators. The most common operands need no call."""

import math
from collections.abc import Iterator
from decimal import Decimal
from types import NoneType
from typing import Any, Final

from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import (
    arithmetic,
    comparisons,
    constructors,
    joined_markup,
    procedures,
)
from molecule.expression.evaluator.budget import check_size
from molecule.expression.evaluator.code_writer import CodeWriter
from molecule.expression.evaluator.text_forms import to_text
from molecule.expression.evaluator.values import EMPTY, KINDS
from molecule.expression.nothing import Nothing
from molecule.expression.source_tree import (
    Form,
    Term,
    assigned_in,
    chain,
    is_operator,
    is_placeholder,
    walk,
    without_parentheses,
)
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, exact_fraction, exact_integer

CONDITIONALS: Final = ("?", "??", "?:")
_CONSTANTS: Final = {"true": True, "false": False, "null": None}
_TESTS: Final = ("=", "!=", "in", "and", "or", *comparisons.ORDERINGS)
_OWN_TRUTH: Final = frozenset({int, float, bool, NoneType, Nothing})
_OWN_CONTENT: Final = _OWN_TRUTH | {str}
_JSON_NUMBERS: Final = frozenset({int, float})
_PARTS_PER_CHECK: Final = 8
_FACTORS_MAX: Final = 20
_EXPONENT_LENGTH_MAX: Final = 4


def literal(term: Term) -> Any:
    """Return the value of a string, a number or a constant."""
    text = term.text
    if term.form is not Form.NUMBER:
        return text if term.form is Form.STRING else _CONSTANTS[text]
    if text.removeprefix("-").isdigit():
        return exact_integer(text)
    exponent = text.lower().partition("e")[2]
    if math.isinf(nearest := float(text)) or len(exponent) > _EXPONENT_LENGTH_MAX:
        message = f"the number {text[:40]} is out of range"
        raise ExpressionError(message, code="S0102", position=term.position)
    if not exponent or Decimal(repr(nearest)) != Decimal(text):
        return exact_fraction(text)
    return int(nearest) if nearest.is_integer() and abs(nearest) <= SAFE_INTEGER_MAX else nearest


def folded(term: Term) -> Term:
    """Return a term without its parentheses, and a negative number as a literal."""
    if term.form is Form.BLOCK and not any(assigned_in(inner := without_parentheses(term))):
        term = inner
    if is_operator(term, "-") and [one.form for one in term.operands] == [Form.NUMBER]:
        return Term(Form.NUMBER, f"-{term.operands[0].text}", term.position, end=term.end)
    return term


def _is_literal(term: Term) -> bool:
    return term.form in (Form.STRING, Form.NUMBER, Form.CONSTANT)


def write(writer: CodeWriter, term: Term, *, copied: bool, is_tail: bool) -> str:
    """Return code for an operator that is no part of a path."""
    module, name, (left, *rest) = writer.module, term.text, term.operands
    if name in CONDITIONALS:
        return _conditional(writer, term, copied=copied, is_tail=is_tail)
    if name in arithmetic.OPERATORS:
        if _is_literal(negative := folded(term)):
            return module.constant(literal(negative))
        return writer.located(term, module.call(arithmetic.settled, number(writer, term)))
    match name:
        case "&":
            return _concatenation(writer, term)
        case "and" | "or":
            tests = (truth(writer, one) for one in chain(term, name))
            return f"(True if {f' {name} '.join(tests)} else False)"
        case "=" | "!=":
            code = _equality(writer, folded(left), folded(rest[0]))
            return code if name == "=" else f"(not {code})"
        case "in":
            return _membership(writer, left, folded(rest[0]))
        case ":=":
            return module.assignment(left.text, writer.value(rest[0], copied=True))
        case "~>" | "..":
            function = procedures.chain if name == "~>" else constructors.build_range
            operands = (writer.value(one, copied=name == "~>") for one in term.operands)
            return writer.located(term, module.call(function, *operands))
    return _ordering(writer, term)


def number(writer: CodeWriter, term: Term) -> str:
    """Return code for an operand of arithmetic, which may be a result that is not yet settled."""
    term, module = folded(term), writer.module
    if term.form is Form.NUMBER and "*" not in writer.replaced:
        return module.constant(arithmetic.to_number(value := literal(term)) or value)
    native = writer.native_of(term)
    if (
        native
        and native.unsettled
        and len(term.operands) == native.function.arguments_max
        and not any(map(is_placeholder, term.operands))
    ):
        return writer.located(term, writer.native_call(term, native.unsettled, copied=False))
    if not is_operator(term, *arithmetic.OPERATORS):
        return writer.value(term)
    function = writer.replaced.get(term.text, arithmetic.OPERATORS[term.text])
    operands = writer.operands(term, lambda one: number(writer, one))
    return writer.located(
        term, module.call(function if operands[1:] else arithmetic.negate, *operands)
    )


def is_short(term: Term) -> bool:
    """Return whether a function can take a term's result before the limit on digits applies."""
    return sum(is_operator(one, "*", "/") for one in walk(term)) <= _FACTORS_MAX


def truth(writer: CodeWriter, term: Term, *, is_guard: bool = False) -> str:
    """Return code whose truth in Python is that of the term's value."""
    code = writer.value(term)
    is_test = is_operator(without_parentheses(term), *_TESTS)
    return code if is_test else _truth_of(writer, code, is_guard=is_guard)[0]


def _is_guard(conditional: Term) -> bool:
    """Return whether a test only guards its own value, as in `a ? a : b` and `a ? f(a)`."""
    test, then, *otherwise = map(without_parentheses, conditional.operands)
    has_alternative = any((one.form, one.text) != (Form.CONSTANT, "null") for one in otherwise)
    return any(_is_same(test, one) for one in ([then] if has_alternative else walk(then)))


def _is_same(one: Term, other: Term) -> bool:
    is_alike = one[:2] == other[:2] and len(one.operands) == len(other.operands)
    return is_alike and all(map(_is_same, one.operands, other.operands))


def _truth_of(writer: CodeWriter, code: str, *, is_guard: bool) -> tuple[str, str]:
    module = writer.module
    first, name = module.saved(code)
    test = comparisons.has_content if is_guard else comparisons.truth
    general = module.call(writer.replaced.get("truth", test), name)
    classes = module.constant(_OWN_CONTENT if is_guard else _OWN_TRUTH)
    return f"({name} if type({first}) in {classes} else {general})", name


def _is_empty(writer: CodeWriter, code: str) -> str:
    return f"({writer.module.constant(KINDS)}[type({code})] is {writer.module.constant(EMPTY)})"


def _conditional(writer: CodeWriter, term: Term, *, copied: bool, is_tail: bool) -> str:
    module, branches = writer.module, list(_branches(term))
    others = [sample for one in branches for sample in _samples(writer, one)]
    is_filtered = copied and writer.keeps_types and any(one is not None for one in others)
    admit = constructors.Admission(others).admitted if is_filtered else None

    def admitted(code: str, branch: Term) -> str:
        return module.call(admit, code) if admit and not _is_literal(branch) else code

    def choice(term: Term) -> str:
        term = folded(term)
        if not is_operator(term, *CONDITIONALS):
            return admitted(writer.value(term, copied=copied, is_tail=is_tail), term)
        if term.text == "?":
            test = truth(writer, term.operands[0], is_guard=_is_guard(term))
            then, *otherwise = writer.operands(term._replace(operands=term.operands[1:]), choice)
            return f"({then} if {test} else {otherwise[0] if otherwise else 'NOTHING'})"
        left, right = term.operands
        code = writer.value(left, copied=copied)
        if term.text == "?:":
            test, name = _truth_of(writer, code, is_guard=True)
        else:
            first, name = module.saved(code)
            test = f"not {_is_empty(writer, first)}"
            if present := writer.replaced.get("present"):
                test = module.call(present, first)
            elif right.form is Form.CONSTANT and right.text == "null":
                test = f"{first} is not NOTHING"  # A null keeps its type.
        (otherwise_code,) = writer.operands(term._replace(operands=(right,)), choice)
        return f"({admitted(name, left)} if {test} else {otherwise_code})"

    return choice(term)


def _branches(term: Term) -> Iterator[Term]:
    rest = [term]
    while rest:
        one = folded(rest.pop())
        if is_operator(one, *CONDITIONALS):
            rest += one.operands[1:] if one.text == "?" else one.operands
        else:
            yield one


def _samples(writer: CodeWriter, branch: Term) -> list[Any]:
    """Return a value like those that a branch gives without a type, or none if it may have one."""
    if _is_literal(branch):
        return [literal(branch)]
    native = writer.native_of(branch)
    if is_operator(branch, *arithmetic.OPERATORS) or (native and native.function.is_arithmetic):
        return [constructors.ANY_FRACTION]
    is_computed = native and not (native.function.copies or native.function.gives_type)
    return [branch] if is_computed or is_operator(branch, "&", *_TESTS) else []


def _concatenation(writer: CodeWriter, term: Term) -> str:
    module, parts = writer.module, []
    for operand, escape in joined_markup.escapes(chain(term, "&"), writer.root, writer.library):
        first, name = module.saved(writer.value(operand))
        general = module.call(writer.replaced.get("text", to_text), name)
        is_text = operand.form is Form.STRING
        parts.append(first if is_text else f"({name} if type({first}) is str else {general})")
        # A dialect spells a key as a release did that escaped nothing.
        if escape and not writer.replaced:
            parts[-1] = module.call(escape, parts[-1])
    most, text, steps = (
        str(writer.library.limits.expression_result_bytes_max),
        module.fresh("t"),
        [],
    )
    for at in range(0, len(parts), _PARTS_PER_CHECK):
        added = " + ".join([text] * bool(at) + parts[at : at + _PARTS_PER_CHECK])
        steps.append(f"len({text} := {added}) <= {most}")
    too_large = module.call(check_size, f"len({text})")
    return writer.located(term, f"{text} if {' and '.join(steps)} else {too_large}")


def _is_only_text(value: Any) -> bool:
    """Return whether a value is a string that equals nothing but itself."""
    is_text = type(value) is str and value.lower() not in _CONSTANTS
    return is_text and arithmetic.to_number(value) is None and not comparisons.may_be_time(value)


def _equality(writer: CodeWriter, left: Term, right: Term) -> str:
    module = writer.module
    if replacement := writer.replaced.get("="):
        return module.call(replacement, writer.value(left), writer.value(right))
    if _is_literal(left):
        left, right = right, left
    code = number(writer, left) if left.form is Form.OPERATOR else writer.value(left)
    if not _is_literal(right):
        return module.call(comparisons.equal, code, number(writer, right))
    value = literal(right)
    if value is None:
        return _is_empty(writer, code)
    constant = module.constant(value)
    if _is_only_text(value):
        return f"({code} == {constant})"
    first, name = module.saved(code)
    general = module.call(comparisons.equal, name, constant)
    if type(value) is str and comparisons.may_be_time(value):
        return f"({first} == {constant} or {general})"
    same = module.constant(type(value))
    return f"({name} == {constant} if type({first}) is {same} else {general})"


def _membership(writer: CodeWriter, left: Term, right: Term) -> str:
    module, code, items = writer.module, writer.value(left), writer.value(right)
    function = writer.replaced.get("in", comparisons.is_member)
    are_literals = right.form is Form.LIST and all(map(_is_literal, right.operands))
    values: list[Any] = list(map(literal, right.operands)) if are_literals else [None]
    classes = set(map(type, values))
    if classes != {int} and (classes != {str} or any(map(comparisons.may_be_time, values))):
        return module.call(function, code, items)
    first, name = module.saved(code)
    direct, same = f"{name} in {module.constant(frozenset(values))}", classes.pop().__name__
    return f"({direct} if type({first}) is {same} else {module.call(function, name, items)})"


def _ordering(writer: CodeWriter, term: Term) -> str:
    module, function = writer.module, comparisons.ORDERINGS[term.text]
    left, right = map(folded, term.operands)
    if right.form is not Form.NUMBER or type(value := literal(right)) not in _JSON_NUMBERS:
        operands = number(writer, left), number(writer, right)
        return writer.located(term, module.call(function, *operands))
    (first, name), constant = module.saved(number(writer, left)), module.constant(value)
    general = writer.located(term, module.call(function, name, constant))
    numbers, exact = module.constant(_JSON_NUMBERS), module.fresh("t")
    read = f"({exact} := {module.constant(arithmetic.READERS)}[type({name})]({name}))"
    bound = module.constant(arithmetic.to_number(value))
    general = f"({general} if {read} is None else {exact} {term.text} {bound})"
    return f"({name} {term.text} {constant} if type({first}) in {numbers} else {general})"
