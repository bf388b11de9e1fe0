"""The signs in a successful reply that a step has not done what its author expects.

An operation names them through its capability `find_doubts`. They are notes of the run.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from molecule.component.contract import Reply


class Doubt(NamedTuple):
    """One sign, with its warning code. Invariant: its text holds no value from a document."""

    code: str
    what: str
    hint: str
    is_in_result: bool = False
    """Whether the result shows the sign, so that a process which asks for it can handle it."""


FindDoubts = Callable[[Reply], Iterable[Doubt]]
