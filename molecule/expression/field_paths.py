"""Find the paths of the document's fields that an expression reads, and how it relies on them."""

from collections.abc import Iterator
from enum import IntEnum
from typing import Final

from molecule.expression import source_tree
from molecule.expression.source_tree import Form, Term

FieldPath = tuple[str, ...]

_ACCEPTING_NOTHING: Final = frozenset({"$not", "$boolean", "$count", "$list", "$append", "$type"})
_SELECTIONS: Final = ("[", "[]", "^", "#")


class Need(IntEnum):
    """The degree to which an expression relies on a field."""

    OPTIONAL = 0
    """It tests for the field, or gives it a default."""
    CONDITIONAL = 1
    """It reads the field only for some documents, or takes its absence for false or empty."""
    REQUIRED = 2


_Reads = Iterator[tuple[FieldPath, Need]]


def paths_read(source: str) -> _Reads:
    """Yield each path, and each of its prefixes. Fields of computed values are left out."""
    return paths_of(source_tree.parse(source))


def paths_of(term: Term) -> _Reads:
    """Like `paths_read`, for a term whose context is the document."""
    return _reads(term, (), Need.REQUIRED)


def _reads(term: Term, context: FieldPath | None, need: Need) -> _Reads:
    if term.form is Form.NAME and context is not None:
        yield (*context, term.text), need
    elif term.form is Form.OPERATOR:
        yield from _of_operator(term, context, need)
    else:
        if term.text == "$exists":
            need = Need.OPTIONAL
        elif term.form in (Form.LAMBDA, Form.LIST) or term.text in _ACCEPTING_NOTHING:
            need = min(need, Need.CONDITIONAL)
        for operand in term.operands:
            yield from _reads(operand, context, need)


def _of_operator(term: Term, context: FieldPath | None, need: Need) -> _Reads:
    left, *rest = term.operands
    first, later, inner = need, need, context
    conditional = min(need, Need.CONDITIONAL)
    if term.text in (".", "{", *_SELECTIONS):
        inner = _path(left, context)
        later = conditional if left.text == "[" else need
    elif term.text in ("??", "?:"):
        first = later = Need.OPTIONAL
    elif term.text in ("?", "and", "or"):
        first, later = Need.OPTIONAL if _path(left, context) else need, conditional
    elif term.text in ("=", "!=") and any(one.form is Form.CONSTANT for one in term.operands):
        first = later = conditional
    yield from _reads(left, context, first)
    for operand in rest:
        yield from _reads(operand, inner, later)


def _path(term: Term, context: FieldPath | None) -> FieldPath | None:
    """Return the field whose values a term selects, or None if it computes its result."""
    if term.form is Form.NAME and context is not None:
        return (*context, term.text)
    if term.form is Form.VARIABLE:
        return {"$": context, "$$": ()}.get(term.text)
    if term.form is Form.OPERATOR and term.text in (".", *_SELECTIONS):
        left = _path(term.operands[0], context)
        return _path(term.operands[1], left) if term.text == "." else left
    return None
