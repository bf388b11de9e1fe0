"""One key by which a list of documents is sorted."""

from dataclasses import dataclass
from typing import Final

from molecule.expression.expression import Expression

ORDERS: Final = ("ascending", "descending")
KINDS: Final = ("number", "text")


@dataclass(frozen=True, slots=True)
class SortKey:
    """A sort expression and direction.

    `kind` is `number`, `text` or "" for the value's own type.
    """

    expression: Expression
    descending: bool = False
    kind: str = ""
