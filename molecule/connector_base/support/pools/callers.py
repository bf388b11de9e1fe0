"""Identify the process on whose behalf the current task uses a shared client."""

from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, NamedTuple


class Caller(NamedTuple):
    """A step of a process, or its trigger if `step` is empty."""

    process: str = ""
    step: str = ""
    is_interactive: bool = False
    """Whether the process answers requests, so that a client waits for this call."""
    leaves_state: bool = False
    """Whether the call may leave state in its session that no later execution may see."""
    pins_session: bool = False
    """Whether a later step may rely on that state."""
    isolates_calls: bool = False
    """Whether the step calls a routine whose temporary tables no other step uses."""


_CURRENT: Final[ContextVar[tuple[Caller, object]]] = ContextVar("caller")
_ANONYMOUS: Final = (Caller(), None)


def current() -> Caller:
    """Return the caller, which is anonymous outside an execution or trigger."""
    return _CURRENT.get(_ANONYMOUS)[0]


def has_slot_in(pool: object) -> bool:
    """Return whether the current call has already been admitted to a pool."""
    return _CURRENT.get(_ANONYMOUS)[1] is pool


class CallerScope:
    """Sets the caller for a block, and for the tasks that it starts.

    Every request enters one, and a generator would cost more.
    """

    __slots__ = ("_inner", "_on_exit", "_outer")

    def __init__(
        self,
        caller: Caller,
        admitted_to: object = None,
        *,
        on_exit: Callable[[], None] | None = None,
    ) -> None:
        self._inner, self._on_exit = (caller, admitted_to), on_exit

    def __enter__(self) -> None:
        self._outer = _CURRENT.get(_ANONYMOUS)
        _CURRENT.set(self._inner)

    def __exit__(self, *_error: object) -> None:
        _CURRENT.set(self._outer)
        if self._on_exit is not None:
            self._on_exit()


acting_as: Final = CallerScope
