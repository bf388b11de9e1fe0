"""Find the fields that an expression reads, and the one that it only copies."""

from functools import lru_cache
from typing import NamedTuple

from molecule.expression import source_tree
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.field_paths import paths_of
from molecule.expression.names import BOUND
from molecule.expression.source_tree import Form, Term, is_operator


class Path(NamedTuple):
    """Field names and list indexes, starting from the document or a variable."""

    root: str
    steps: tuple[str | int, ...] = ()


class FieldUsage(NamedTuple):
    """The use that an expression makes of a document's top-level fields."""

    required: tuple[str, ...] = ()
    """The fields that it reads without testing for them or giving a default."""
    copied: Path | None = None
    """The path that is the whole expression, such as `customer.born` or `$parent.id`."""


@lru_cache(maxsize=4096)
def field_usage(source: str) -> FieldUsage:
    """Analyze a valid expression."""
    tree = source_tree.parse(source)
    tested = {
        path[0]
        for term in source_tree.walk(tree)
        if is_operator(term, "?", "??", "?:") or (term.form is Form.CALL and term.text == "$exists")
        for operand in term.operands[:1]
        for path, _ in paths_of(operand)
    }
    read = dict.fromkeys(path[0] for path, _ in paths_of(tree) if path[0] not in tested)
    return FieldUsage(tuple(read), path_of(tree))


def path_of(term: Term) -> Path | None:
    """Return the path that a term is, if it has only field names and fixed indexes."""
    term = source_tree.without_parentheses(term)
    if term.form is Form.NAME:
        return Path(DOCUMENT, (term.text,))
    if term.form is Form.VARIABLE:
        name = term.text[1:]
        return Path(DOCUMENT) if name in ("", "$") else Path(name) if name in BOUND else None
    if not is_operator(term, ".", "[") or Form.BLOCK in (one.form for one in term.operands):
        return None
    left, right = path_of(term.operands[0]), term.operands[1]
    if term.text == ".":
        rest = (
            path_of(right)
            if not any(one.form is Form.VARIABLE for one in source_tree.walk(right))
            else None
        )
        return left and rest and Path(left.root, left.steps + rest.steps)
    sign, number = (
        (-1, right.operands[0])
        if is_operator(right, "-") and not right.operands[1:]
        else (1, right)
    )
    if (
        left is None
        or not left.steps
        or number.form is not Form.NUMBER
        or not number.text.isdigit()
    ):
        return None
    return Path(left.root, (*left.steps, sign * int(number.text[:18])))
