"""The question whether the steps of a loop can affect each other through a database."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

from molecule.component.contract import CallContext


class TableUse(NamedTuple):
    """A step of the loop that reads or writes tables."""

    operations: Sequence[Any]
    """The step's operation, or those that are nested in it."""
    writes: bool
    is_local: bool
    """Whether the step uses the connection that is being asked."""


type CheckTables = Callable[[Any, Sequence[TableUse], CallContext], Awaitable[bool]]
"""Given a client, returns whether its catalog shows that the iterations are independent."""
