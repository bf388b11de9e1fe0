"""The signs in a successful reply that a step has not done what its author expects.

An operation names them through its capability `find_doubts`. The engine reports those that the
rest of the process does not handle.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from molecule.component.contract import Reply, Request


class Doubt(NamedTuple):
    """One sign, with its warning code. Invariant: its text holds no value from a document."""

    code: str
    what: str
    hint: str
    fields: tuple[str, ...] = ()
    """The fields of the result that show the sign. A process that reads one has handled it."""
    table: str = ""
    """The sign is harmless if a later step writes to this table, as a refill does."""


FindDoubts = Callable[[Request | None, Reply], Iterable[Doubt]]
"""Takes no request if the reply is for several documents."""
