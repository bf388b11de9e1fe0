"""Parse JSONata into the tree that the evaluator and every static analysis read."""

import json
import re
from collections.abc import Iterator
from enum import Enum, auto
from functools import lru_cache
from typing import Final, NamedTuple

from molecule.expression.errors import ExpressionError
from molecule.expression.tokenizer import Token, tokenize

_PRECEDENCE: Final = {
    ":=": 10, "?": 20, "or": 25, "and": 30,
    **dict.fromkeys(("=", "!=", "<", "<=", ">", ">=", "in", "~>", "??", "?:", "^"), 40),
    "+": 50, "-": 50, "&": 50, "*": 60, "/": 60, "%": 60,
    "{": 70, ".": 75, "[": 80, "(": 80, "#": 80, "@": 80,
}  # fmt: skip
_NEGATION_PRECEDENCE: Final = 70
_DEPTH_MAX: Final = 250
_ANALYZED_DEPTH_MAX: Final = 64
_UNESCAPED_QUOTE: Final = re.compile(r'(\\.)|"', re.DOTALL)
_UNCLOSED: Final = {
    '"': ("a string", "S0101"),
    "'": ("a string", "S0101"),
    "`": ("a quoted name", "S0105"),
    "/*": ("a comment", "S0106"),
    "/": ("a regular expression", "S0302"),
}
SELECTIONS: Final = ("[", "[]", "^", "#", "@")
"""The operators that return items of their first operand."""


class Form(Enum):
    """The syntactic form of a term."""

    NAME = auto()
    VARIABLE = auto()
    STRING = auto()
    NUMBER = auto()
    CONSTANT = auto()
    """`true`, `false`, `null`, or `?` for an argument that is supplied later."""
    OPERATOR = auto()
    """Its text is the operator. `[` has a predicate, `[]` keeps a list, `{` groups, `|` edits."""
    CALL = auto()
    """Its text is the function's variable. If that is empty, the first operand is the function."""
    LAMBDA = auto()
    """Its operands are the parameters, followed by the body."""
    BLOCK = auto()
    LIST = auto()
    OBJECT = auto()
    """Its operands alternate between keys and values."""
    OPAQUE = auto()
    """A regex, a wildcard or the parent operator."""


class Term(NamedTuple):
    """A node of the tree, which spans the source from `position` up to `end`."""

    form: Form
    text: str
    position: int
    operands: tuple[Term, ...] = ()
    end: int = 0
    detail: str = ""
    """A lambda's signature, `<` or `>` for each sort key, or `~>` for a call without brackets."""


@lru_cache(maxsize=4096)
def parse(source: str) -> Term:
    """Return the tree for an analysis that follows ordinary paths and calls.

    The result is one opaque term if the expression is invalid or very deep, or has a transform, a
    context binding (`@`), a computed function or a partial application.
    """
    try:
        tree = _Parser(source, _ANALYZED_DEPTH_MAX).whole()
    except ExpressionError:
        return Term(Form.OPAQUE, "", 0)
    return Term(Form.OPAQUE, "", 0) if any(map(_is_rare, walk(tree))) else tree


def parse_completely(source: str) -> Term:
    """Return the tree of any expression. Raises `ExpressionError`."""
    try:
        return _Parser(source, _DEPTH_MAX).whole()
    except RecursionError:
        raise too_deep() from None


def too_deep() -> ExpressionError:
    """Return the error for an expression that has too many levels."""
    message = "the expression is nested too deeply; divide it among several fields or steps"
    return ExpressionError(message, code="S0500", position=0, limit=True)


def walk(term: Term) -> Iterator[Term]:
    """Yield a term and all terms below it, in source order."""
    rest = [term]
    while rest:
        yield (term := rest.pop())
        rest += reversed(term.operands)


def assigned_in(term: Term) -> Iterator[str]:
    """Yield the variables that a term assigns, outside the blocks and lambdas in it."""
    rest = [term]
    while rest:
        one = rest.pop()
        if is_operator(one, ":="):
            yield one.operands[0].text
        if one.form not in (Form.BLOCK, Form.LAMBDA):
            rest += one.operands


def is_operator(term: Term, *operators: str) -> bool:
    """Return whether a term applies one of these operators."""
    return term.form is Form.OPERATOR and term.text in operators


def chain(term: Term, name: str) -> list[Term]:
    """Return the operands of `a & b & c` and the like."""
    operands = []
    while is_operator(term, name):
        term, right = term.operands
        operands.append(right)
    return [term, *reversed(operands)]


def is_placeholder(term: Term) -> bool:
    """Return whether a term is the `?` of a partial application."""
    return term.form is Form.CONSTANT and term.text == "?"


def without_parentheses(term: Term) -> Term:
    """Return the only term of a block, or else the term itself."""
    while term.form is Form.BLOCK and len(term.operands) == 1:
        term = term.operands[0]
    return term


def literals_of(call: Term) -> tuple[str | None, ...]:
    """Return the value of each argument that is a string literal, and None for the others."""
    return tuple(one.text if one.form is Form.STRING else None for one in call.operands)


def _is_rare(term: Term) -> bool:
    is_computed_call = term.form is Form.CALL and not term.text
    return is_computed_call or is_placeholder(term) or is_operator(term, "@", "|", "~>")


def _invalid(message: str, code: str, position: int) -> ExpressionError:
    return ExpressionError(message, code=code, position=position)


class _Parser:
    def __init__(self, source: str, depth_max: int) -> None:
        self._rest = [*tokenize(source), Token("end", "", len(source))][::-1]
        self._depth_max = depth_max
        self._depth = self._end = 0

    def whole(self) -> Term:
        tree = self._expression(0)
        if self._rest[-1].kind != "end":
            raise self._unexpected(self._rest[-1])
        return tree

    def _expression(self, precedence: int) -> Term:
        outer = self._depth
        self._depth += 1
        left = self._operand(self._take())._replace(end=self._end)
        while _PRECEDENCE.get(self._rest[-1].text, 0) > precedence:
            self._depth += 1
            operator = self._take()
            if operator.text in ("?", "??", "?:"):
                self._depth = outer + 1  # The rest is beside the left operand, not below it.
            left = self._operation(operator, left)._replace(end=self._end)
        self._depth = outer
        return left

    def _take(self) -> Token:
        if self._depth > self._depth_max:
            raise too_deep()
        token = self._rest.pop() if len(self._rest) > 1 else self._rest[0]
        self._end = token.position + len(token.text)
        return token

    def _accept(self, text: str) -> bool:
        is_next = self._rest[-1].text == text
        if is_next:
            self._take()
        return is_next

    def _expect(self, text: str) -> None:
        if not self._accept(text):
            raise self._unexpected(self._rest[-1], expected=text)

    def _unexpected(self, token: Token, expected: str = "") -> ExpressionError:
        if token.kind == "open":
            what, code = _UNCLOSED.get(token.text[:2]) or _UNCLOSED[token.text[0]]
            return _invalid(f"{what} is not closed", code, token.position)
        found = "end of the expression" if token.kind == "end" else f"`{token.text[:40]}`"
        if expected:
            return _invalid(f"expected `{expected}` before the {found}", "S0202", token.position)
        return _invalid(f"unexpected {found}", "S0201", token.position)

    def _operand(self, token: Token) -> Term:
        text, at = token.text, token.position
        if token.kind in ("name", "number", "text"):
            return _leaf(token)
        match text:
            case "(":
                return Term(Form.BLOCK, "", at, self._statements())
            case "[":
                return Term(Form.LIST, "", at, tuple(self._item() for _ in self._until("]")))
            case "{":
                return Term(Form.OBJECT, "", at, self._pairs())
            case "-":
                return Term(Form.OPERATOR, "-", at, (self._expression(_NEGATION_PRECEDENCE),))
            case "*" | "**" | "%":
                return Term(Form.OPAQUE, text, at)
            case "|":
                operands = [self._expression(0)]
                self._expect("|")
                operands.append(self._expression(0))
                operands += [self._expression(0)] if self._accept(",") else []
                self._expect("|")
                return Term(Form.OPERATOR, "|", at, tuple(operands))
        raise self._unexpected(token)

    def _operation(self, token: Token, left: Term) -> Term:
        operator, detail = token.text, ""
        rest: tuple[Term, ...]
        match operator:
            case "(":
                return self._call(left)
            case "~>":
                return _chained(left, self._expression(_PRECEDENCE[operator]))
            case "[" if self._accept("]"):
                operator, rest = "[]", ()
            case "[":
                rest = (self._expression(0),)
                self._expect("]")
            case "{":
                rest = self._pairs()
            case "^":
                rest, detail = self._sort_keys()
            case "?":
                rest = (self._expression(0),)
                rest += (self._expression(0),) if self._accept(":") else ()
            case ":=" | "??" | "?:":
                rest = (self._expression(0),)
            case ".":
                left, rest = _as_step(left), (_as_step(self._expression(_PRECEDENCE["."])),)
            case _:
                rest = (self._expression(_PRECEDENCE[operator]),)
        _check_operands(token, left, rest)
        return Term(Form.OPERATOR, operator, left.position, (left, *rest), detail=detail)

    def _until(self, closing: str) -> Iterator[None]:
        """Yield once for each item of a list with commas, which the caller then parses."""
        if not self._accept(closing):
            yield
            while self._accept(","):
                yield
            self._expect(closing)

    def _statements(self) -> tuple[Term, ...]:
        terms = []
        while self._rest[-1].text != ")":
            terms.append(self._expression(0))
            if not self._accept(";"):
                break
        self._expect(")")
        return tuple(terms)

    def _item(self) -> Term:
        first = self._expression(0)
        if not self._accept(".."):
            return first
        return Term(Form.OPERATOR, "..", first.position, (first, self._expression(0)), self._end)

    def _pairs(self) -> tuple[Term, ...]:
        terms = []
        for _ in self._until("}"):
            terms.append(self._expression(0))
            self._expect(":")
            terms.append(self._expression(0))
        return tuple(terms)

    def _sort_keys(self) -> tuple[tuple[Term, ...], str]:
        self._expect("(")
        keys, directions = [], ""
        for _ in self._until(")"):
            directions += self._take().text if self._rest[-1].text in ("<", ">") else "<"
            keys.append(self._expression(0))
        if not keys:
            raise _invalid("a sort needs a key, as in lines^(price)", "S0211", self._end - 1)
        return tuple(keys), directions

    def _argument(self) -> Term:
        if self._accept("?"):
            return Term(Form.CONSTANT, "?", self._end - 1, end=self._end)
        return self._expression(0)

    def _call(self, function: Term) -> Term:
        arguments = tuple(self._argument() for _ in self._until(")"))
        if function.form is Form.NAME and function.text in ("function", "\u03bb"):
            return self._lambda(function.position, arguments)
        if function.form is Form.VARIABLE:
            return Term(Form.CALL, function.text, function.position, arguments)
        return Term(Form.CALL, "", function.position, (function, *arguments))

    def _lambda(self, position: int, parameters: tuple[Term, ...]) -> Term:
        for one in parameters:
            if one.form is not Form.VARIABLE:
                raise _invalid("a parameter must be a variable such as $a", "S0208", one.position)
        signature = ""
        if self._rest[-1].text == "<":
            while self._rest[-1].text not in ("{", ""):
                signature += self._take().text
        self._expect("{")
        body = self._expression(0)
        self._expect("}")
        return Term(Form.LAMBDA, "", position, (*parameters, body), detail=signature)


def _check_operands(operator: Token, left: Term, rest: tuple[Term, ...]) -> None:
    at = operator.position
    if operator.text == ":=" and left.form is not Form.VARIABLE:
        raise _invalid("the left side of := must be a variable such as $a", "S0212", left.position)
    if operator.text in ("@", "#") and rest[0].form is not Form.VARIABLE:
        raise _invalid(f"{operator.text} must be followed by a variable such as $a", "S0214", at)
    if operator.text == "@" and is_operator(left, "[", "^"):
        raise _invalid("@ must come before the predicates and sorts of its step", "S0215", at)
    if operator.text in ("{", "[") and rest and is_operator(left, "{"):
        message = f"put a grouping in parentheses before you apply {operator.text} to it"
        raise _invalid(message, "S0210", at)


def _chained(left: Term, right: Term) -> Term:
    """Return `left ~> right`, as an ordinary call where that is the same."""
    if right.form is Form.VARIABLE:
        return Term(Form.CALL, right.text, left.position, (left,), detail="~>")
    if is_operator(right, "[]"):
        call = _chained(left, right.operands[0])._replace(end=right.end)
        return right._replace(position=left.position, operands=(call,))
    if right.form is not Form.CALL or any(map(is_placeholder, right.operands)):
        return Term(Form.OPERATOR, "~>", left.position, (left, right))
    at = 0 if right.text else 1
    operands = (*right.operands[:at], left, *right.operands[at:])
    return Term(Form.CALL, right.text, left.position, operands)


def _as_step(term: Term) -> Term:
    """Return a step of a path, in which a string is a field's name."""
    if is_operator(term, "[", "[]", "#", "@"):
        return term._replace(operands=(_as_step(term.operands[0]), *term.operands[1:]))
    if term.form in (Form.NUMBER, Form.CONSTANT):
        message = f"{term.text} cannot be a step of a path; put a field's name in backticks"
        raise _invalid(message, "S0213", term.position)
    return term._replace(form=Form.NAME) if term.form is Form.STRING else term


def _leaf(token: Token) -> Term:
    text, at = token.text, token.position
    if token.kind == "number":
        if text[0] == "0" and text[1:2].isdigit():
            raise _invalid(f"a number cannot start with 0, as {text[:40]} does", "S0201", at)
        return Term(Form.NUMBER, text, at)
    if text[0] == "`":
        return Term(Form.NAME, text[1:-1], at)
    if text[0] == "/":
        return Term(Form.OPAQUE, text, at)
    if token.kind == "text":
        return Term(Form.STRING, _string_value(token), at)
    if text in ("true", "false", "null"):
        return Term(Form.CONSTANT, text, at)
    return Term(Form.VARIABLE if text[0] == "$" else Form.NAME, text, at)


def _string_value(token: Token) -> str:
    text = token.text[1:-1]
    if "\\" not in text:
        return text
    escaped = _UNESCAPED_QUOTE.sub(lambda match: match[1] or '\\"', text)
    try:
        value: str = json.loads(f'"{escaped}"', strict=False)
        value.encode()
    except ValueError:
        message = "a string has an invalid escape sequence; write \\\\ for a backslash"
        raise _invalid(message, "S0103", token.position) from None
    return value
