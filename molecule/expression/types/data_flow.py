"""Tell the terms of an expression that pass values on from those that compute new ones."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

import orjson

from molecule.expression.compiled.syntax import DOCUMENT
from molecule.expression.custom_function import Function
from molecule.expression.engine import ARGUMENTS_MAX
from molecule.expression.names import BOUND
from molecule.expression.source_tree import Form, Term

CACHES: Final = "cached"
SANDBOX: Final = "sandbox"
"""The origins of a value, besides the document and the variables."""
CONDITIONALS: Final = ("?", "??", "?:")
_NONE: Final = slice(0)
PASSING_FUNCTIONS: Final[Mapping[str, slice]] = {
    **dict.fromkeys(("$append", "$clone", "$distinct", "$each", "$filter", "$list"), _NONE),
    **dict.fromkeys(("$map", "$merge", "$reduce", "$reverse", "$shuffle", "$sift"), _NONE),
    **dict.fromkeys(("$single", "$sort", "$spread", "$zip", "$require"), _NONE),
    "$lookup": slice(-1, None),
    "$table": slice(3),
    "$cached": slice(None),
}
"""The built-in functions that return existing values, with the arguments that they only read."""
_TAKING_CONTEXT: Final = {"$clone": 0, "$spread": 0, "$each": 1, "$sift": 1, "$lookup": 1}
"""With this many arguments, a function takes the context as its first."""
_SELECTIONS: Final = ("[", "[]", "^", "#", "@")
_PASSING_OPERATORS: Final = frozenset({*CONDITIONALS, *_SELECTIONS, ".", "{", ":=", "~>", "|"})
_LITERALS: Final = (Form.STRING, Form.NUMBER, Form.CONSTANT)

Origin = tuple[str, str | None]
"""The document or a variable, and one of its fields or None for all of them."""


class DataFlow:
    """Analyzes the terms of one expression and of the custom functions that it calls."""

    def __init__(self, used: Mapping[str, Function]) -> None:
        self._scripts = {f"${name}" for name, one in used.items() if one.file and one.call}
        added = (name for name, one in used.items() if not (one.file and one.source))
        self._built_in = {f"${name}" for name in (*ARGUMENTS_MAX, "zip", *added)}

    def is_built_in(self, name: str) -> bool:
        """Return whether a variable is a function whose source is not part of the analysis."""
        return name in self._built_in

    def computes(self, name: str) -> bool:
        """Return whether a variable is a function that makes a new value from its arguments."""
        return self.is_built_in(name) and (name not in PASSING_FUNCTIONS or name in self._scripts)

    def is_computed(self, term: Term) -> bool:
        """Return whether a term's value is certainly new, even if it equals an operand."""
        if term.form is Form.CALL:
            return self.computes(term.text)
        if term.form is Form.BLOCK or is_operator(term, "."):
            return all(map(self.is_computed, term.operands[-1:]))
        if is_operator(term, "~>"):
            return term.operands[1].form is Form.OPAQUE  # A regular expression.
        if term.form is Form.OPERATOR:
            return term.text not in _PASSING_OPERATORS
        return term.form in _LITERALS

    def origins(self, term: Term) -> Iterator[Origin]:
        """Yield at least the inputs that a term may return unchanged."""
        operands = term.operands
        if term.form is Form.NAME:
            yield DOCUMENT, term.text
        elif term.form is Form.OPAQUE:
            yield DOCUMENT, None
        elif term.form in (Form.CALL, Form.VARIABLE) and term.text in self._scripts:
            yield SANDBOX, None
        elif root := _root(term):
            yield root, None
        elif is_operator(term, ".") and _root(operands[0]) and operands[1].form is Form.NAME:
            yield _root(operands[0]), operands[1].text
            return
        elif term.form is not Form.BLOCK and not is_operator(term, ".") and self.is_computed(term):
            return
        elif is_operator(term, "?"):
            operands = operands[1:]
        elif is_operator(term, *_SELECTIONS):
            operands = operands[:1]
        elif term.text == "$cached" and self.is_built_in(term.text):
            yield CACHES, None
            return
        elif _TAKING_CONTEXT.get(term.text) == len(operands):
            yield DOCUMENT, None
        for operand in operands:
            yield from self.origins(operand)

    def defaults(self, term: Term) -> list[Any]:
        """Return the literals that a conditional may choose, and the term of any computed value."""
        return [_literal(one) for one in branches(term) if self.is_computed(one)]


def without_local_names(term: Term, scope: set[str]) -> Term:
    """Erase the names of local variables, so that `$count := 1` is not taken for the function."""
    operands = term.operands
    if term.form is Form.LAMBDA:
        scope = scope | {parameter.text for parameter in operands[:-1]}
    elif term.form is Form.BLOCK:
        scope = set(scope)
    elif is_operator(term, "#", "@"):
        scope.add(operands[1].text)
    elif is_operator(term, ":="):
        own = {operands[0].text} if operands[1].form is Form.LAMBDA else set()
        value = without_local_names(operands[1], scope | own)
        scope.add(operands[0].text)
        return term._replace(operands=(operands[0]._replace(text=""), value))
    is_local = term.form in (Form.CALL, Form.VARIABLE) and term.text in scope
    operands = tuple(without_local_names(operand, scope) for operand in operands)
    return term._replace(text="" if is_local else term.text, operands=operands)


def is_operator(term: Term, *operators: str) -> bool:
    """Return whether a term applies one of these operators."""
    return term.form is Form.OPERATOR and term.text in operators


def without_parentheses(term: Term) -> Term:
    """Return the only term of a block, or else the term itself."""
    while term.form is Form.BLOCK and len(term.operands) == 1:
        term = term.operands[0]
    return term


def branches(term: Term) -> Iterator[Term]:
    """Yield the terms among which nested conditionals choose, or else the term itself."""
    term = without_parentheses(term)
    if not is_operator(term, *CONDITIONALS):
        yield term
        return
    for operand in term.operands[1:] if term.text == "?" else term.operands:
        yield from branches(operand)


def _root(term: Term) -> str:
    if term.form is not Form.VARIABLE:
        return ""
    return DOCUMENT if term.text in ("$", "$$") else term.text[1:] * (term.text[1:] in BOUND)


def _literal(term: Term) -> Any:
    if is_operator(term, "-") and [one.form for one in term.operands] == [Form.NUMBER]:
        return -_literal(term.operands[0])
    if term.form is Form.STRING:
        return term.text
    return orjson.loads(term.text) if term.form in _LITERALS else term
