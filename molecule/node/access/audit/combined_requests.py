"""Shape the audit records of a request that a hub serves with several requests of its own."""

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field

from molecule.wire.v1 import commands_pb2 as c


@dataclass(slots=True)
class _Scope:
    failures: list[tuple[c.AuditEvent, Callable[[c.AuditEvent], None]]] = field(
        default_factory=list
    )
    is_open: bool = True
    """A background task that was started within the scope inherits it, and outlives it."""


_HOLDING: ContextVar[_Scope | None] = ContextVar("holding_failures", default=None)
_RECORDED: ContextVar[_Scope | None] = ContextVar("already_recorded", default=None)


@contextlib.contextmanager
def holding_failures(is_pending: Callable[[str], bool]) -> Iterator[None]:
    """Record failures when the block ends, and as `pending` for the sites that get an order."""
    with _opened(_HOLDING) as scope:
        try:
            yield
        finally:
            for event, record in scope.failures:
                if is_pending(event.details.get("site", "")):
                    event.outcome = "pending"
                record(event)


def already_recorded() -> contextlib.AbstractContextManager[object]:
    """Leave the block's changes out of the log, because they belong to a recorded request."""
    return _opened(_RECORDED)


def is_already_recorded() -> bool:
    """Return whether the current request is made within `already_recorded`."""
    return (scope := _RECORDED.get()) is not None and scope.is_open


def record_failure(event: c.AuditEvent, record: Callable[[c.AuditEvent], None]) -> None:
    """Call `record` now, or when the enclosing `holding_failures` ends."""
    if (scope := _HOLDING.get()) is not None and scope.is_open:
        scope.failures.append((event, record))
    else:
        record(event)


@contextlib.contextmanager
def _opened(variable: ContextVar[_Scope | None]) -> Iterator[_Scope]:
    with variable.set(scope := _Scope()):
        try:
            yield scope
        finally:
            scope.is_open = False
