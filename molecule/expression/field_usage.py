"""Find the fields that an expression reads, and those whose values it may return unchanged."""

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Final, NamedTuple

from molecule.expression.compiled import syntax
from molecule.expression.compiled.generator import DECIMAL_ARGUMENTS
from molecule.expression.compiled.syntax import DOCUMENT, Literal, Node, Object, Operation, Path
from molecule.expression.compiled.values import Unsupported
from molecule.expression.nothing import NOTHING

_COMPUTING: Final = frozenset(
    {
        "&", "+", "-", "*", "/", "%", "=", "!=", "<", "<=", ">", ">=", "in", "and", "or", "$not",
        "$string", "$number", "$boolean", "$exists", "$count", "$length", "$round", "$floor",
        "$ceil", "$sum", "$trim", "$uppercase", "$lowercase", "$substring", "$substringBefore",
        "$substringAfter", "$replace", "$pad", "$join", "$split", "$contains",
    }
)  # fmt: skip
"""Operations whose result is a new value, even if it happens to equal an operand."""
_TYPED_ROOTS: Final = ("parent", "properties", "cached")
TYPED_VARIABLE: Final = re.compile(rf"\$({'|'.join(_TYPED_ROOTS)})\b(?:\.(\w+))?")
"""Matches a variable whose fields can have types, and the field that follows it."""
_Fields = frozenset[str] | None


class FieldUsage(NamedTuple):
    """The use that an expression makes of a document's top-level fields."""

    required: tuple[str, ...] = ()
    """The fields that it reads without testing for them or giving a default."""
    returned: frozenset[str] | None = None
    """The fields that the result may contain unchanged. None means any of them."""
    copied: Path | None = None
    """The path that is the whole expression, such as `customer.born` or `$parent.id`."""
    alternatives: tuple[object, ...] = ()
    """The literals and the computing operations that it may return instead of a field."""
    variables: tuple[tuple[str, _Fields], ...] = ()
    """The equivalent of `returned` for those of `_TYPED_ROOTS` whose data it may return."""
    parts: tuple[tuple[str, "FieldUsage"], ...] = ()
    """The usage of each field, if the expression is an object constructor."""


@lru_cache(maxsize=4096)
def field_usage(source: str) -> FieldUsage:
    """Analyze a valid expression. Little is known about one outside the compiled subset."""
    try:
        return _usage(syntax.parse(source))
    except Unsupported:
        return FieldUsage(variables=_by_variable(TYPED_VARIABLE.findall(source)))


def _usage(tree: Node) -> FieldUsage:
    nodes = list(syntax.walk(tree))
    tested = {
        name
        for node in nodes
        if isinstance(node, Operation) and node.name in ("?", "??", "?:", "$exists")
        for operand in node.operands[:1]
        for name in map(_field, syntax.walk(operand))
    }
    read = dict.fromkeys(name for name in map(_field, nodes) if name and name not in tested)
    # A property may hold a copy of any field.
    returned = {_field(path) for path in _returned(tree) if path.root in (DOCUMENT, "properties")}
    parts = zip(tree.keys, tree.operands, strict=True) if isinstance(tree, Object) else ()
    return FieldUsage(
        tuple(read),
        None if "" in returned else frozenset(returned),
        tree if isinstance(tree, Path) else None,
        tuple(_alternatives(tree)),
        _by_variable((path.root, _field(Path(DOCUMENT, path.steps))) for path in _returned(tree)),
        tuple((key, _usage(operand)) for key, operand in parts),
    )


def _by_variable(uses: Iterable[tuple[str, str]]) -> tuple[tuple[str, _Fields], ...]:
    fields: dict[str, set[str]] = {}
    for root, name in uses:
        if root in _TYPED_ROOTS:
            fields.setdefault(root, set()).add(name)
    return tuple((root, None if "" in own else frozenset(own)) for root, own in fields.items())


def _field(node: Node) -> str:
    match node:
        case Path(syntax.DOCUMENT, (str(name), *_)):
            return name
    return ""


def _alternatives(node: Node) -> Iterator[object]:
    match node:
        case Literal(value) if value is not NOTHING:
            yield value
        case Operation(name) if name in _COMPUTING or name in DECIMAL_ARGUMENTS:
            yield node
        case Operation("?", (_, *operands)) | Operation("??" | "?:", (*operands,)):
            for operand in operands:
                yield from _alternatives(operand)


def _returned(node: Node) -> Iterator[Path]:
    match node:
        case Path():
            yield node
        case Operation("$cached"):
            yield Path("cached")
        case Operation(name) if name in _COMPUTING or name in DECIMAL_ARGUMENTS:
            return
        case Operation("?", (_, *operands)) | Operation(_, (*operands,)) | Object(_, (*operands,)):
            for operand in operands:
                yield from _returned(operand)
