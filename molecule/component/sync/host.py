"""The services with which a worker runs a `sync` step."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any

from molecule.component.sync.sides import SendRequest
from molecule.expression.names import Names
from molecule.model.sync.history import BYTES_MAX
from molecule.model.sync.links import LinkStore, Values
from molecule.model.sync.writes import SyncedWrite

RunSteps = Callable[[Sequence[Any], Values], Awaitable[Any]]
"""Runs a side's own steps on a value and returns their new `id`. Raises like a request."""


@dataclass(frozen=True, slots=True)
class SyncHost:
    """The client of the step's `perform`. Only an execution in a cluster has one."""

    store: LinkStore
    send_for: Callable[[str], SendRequest]
    """Returns the sender of a connection."""
    names: Names
    now_ms: Callable[[], int]
    run_steps: RunSteps | None = None
    redact: Callable[[str], str] = str
    report: Callable[[SyncedWrite], None] = lambda _: None
    new_seed: Callable[[], int] = int
    """Returns an unpredictable seed for the `$random()` of one new record."""
    is_repeat: bool = False
    """Whether an earlier call, attempt or execution may have had the same input."""
    address_of: Callable[[str], str] = lambda _: ""
    """Returns a digest of the place to which a connection leads, or "" if that is unknown."""
    execution: str = ""
    history_bytes_max: int = BYTES_MAX
    command_arguments: str = "PROCESS"
    """The arguments that select this sync in a `molecule sync` command."""
