"""Find the fields that an expression reads, and the one that it only copies."""

from functools import lru_cache
from typing import NamedTuple

from molecule.expression.compiled import syntax
from molecule.expression.compiled.syntax import Node, Operation, Path
from molecule.expression.compiled.values import Unsupported


class FieldUsage(NamedTuple):
    """The use that an expression makes of a document's top-level fields."""

    required: tuple[str, ...] = ()
    """The fields that it reads without testing for them or giving a default."""
    copied: Path | None = None
    """The path that is the whole expression, such as `customer.born` or `$parent.id`."""


@lru_cache(maxsize=4096)
def field_usage(source: str) -> FieldUsage:
    """Analyze a valid expression. Little is known about one outside the compiled subset."""
    try:
        return _usage(syntax.parse(source))
    except Unsupported:
        return FieldUsage()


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
    return FieldUsage(tuple(read), tree if isinstance(tree, Path) else None)


def _field(node: Node) -> str:
    match node:
        case Path(syntax.DOCUMENT, (str(name), *_)):
            return name
    return ""
