"""Find the fields that an expression reads, and those whose values it may return unchanged."""

from collections.abc import Iterator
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


@lru_cache(maxsize=4096)
def field_usage(source: str) -> FieldUsage:
    """Analyze a valid expression. Nothing is known about one outside the compiled subset."""
    try:
        tree = syntax.parse(source)
        nodes = list(syntax.walk(tree))
    except Unsupported:
        return FieldUsage()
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
    return FieldUsage(
        tuple(read),
        None if "" in returned else frozenset(returned),
        tree if isinstance(tree, Path) else None,
        tuple(_alternatives(tree)),
    )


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
        case Operation(name) if name in _COMPUTING or name in DECIMAL_ARGUMENTS:
            return
        case Operation("?", (_, *operands)) | Operation(_, (*operands,)) | Object(_, (*operands,)):
            for operand in operands:
                yield from _returned(operand)
