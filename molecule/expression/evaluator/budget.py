"""The state of one evaluation, and its limits on time, steps, depth and size.

Invariant: every loop whose length the expression decides calls `spend` or `work`.
"""

from contextvars import ContextVar
from random import Random
from time import monotonic, thread_time
from typing import Any, Final, Self

from molecule.expression.errors import TOO_MANY_STEPS, TOO_SLOW, ExpressionError
from molecule.expression.names import Names
from molecule.model.settings.limits import Limits

STRIDE: Final = 32
"""The most items that a loop handles between two checks of the time."""


class Run:
    """One evaluation. As a context manager, it is the one that `current` returns."""

    __slots__ = (
        "_cpu_end_s",
        "_next_check_s",
        "_random",
        "_token",
        "_unchecked",
        "depth",
        "limits",
        "names",
        "script_calls",
        "steps",
    )

    def __init__(self, limits: Limits, names: Names) -> None:
        self.limits, self.names = limits, names
        self.steps = self.depth = self._unchecked = 0
        self._cpu_end_s = self._next_check_s = 0.0
        self._random: Random | None = None
        self.script_calls: dict[Any, list[Any]] | None = None
        """If it is set, each script only adds its arguments here; see `ScriptCall.run_ahead`."""

    def __enter__(self) -> Self:
        self._token = _CURRENT.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        _CURRENT.reset(self._token)

    @property
    def random(self) -> Random:
        """The sequence of random numbers, which depends only on the seed."""
        if self._random is None:
            self._random = Random(self.names.seed)  # noqa: S311 - it must be repeatable
        return self._random

    @random.setter
    def random(self, sequence: Random) -> None:
        self._random = sequence

    def spend(self, steps: int) -> None:
        """Count operations towards the limits on steps and time."""
        self.steps += steps
        self._unchecked += steps
        if self._unchecked >= STRIDE:
            self._check()

    def work(self, amount: int = STRIDE) -> None:
        """Count work towards the limit on time only, as for copying a large input."""
        self._unchecked += amount
        if self._unchecked >= STRIDE:
            self._check()

    def _check(self) -> None:
        self._unchecked = 0
        if self.steps > (most := self.limits.expression_steps_max):
            message = f"the expression took more than {most:,} steps (expression_steps_max)"
            raise ExpressionError(message, code=TOO_MANY_STEPS, limit=True)
        # Only CPU time counts, so a busy machine fails nothing, but that clock is slow to read.
        if monotonic() >= self._next_check_s:
            self._next_check_s = monotonic() + self.seconds_left()

    def seconds_left(self) -> float:
        """Return the remaining CPU time, or raise the error of its limit."""
        now_s = thread_time()
        self._cpu_end_s = self._cpu_end_s or now_s + self.limits.expression_ms_max / 1000
        if now_s >= self._cpu_end_s:
            raise self.timeout()
        return self._cpu_end_s - now_s

    def timeout(self) -> ExpressionError:
        """Return the error for an evaluation that has used up its time."""
        most = self.limits.expression_ms_max
        message = f"the expression took longer than {most:,} ms (expression_ms_max)"
        return ExpressionError(message, code=TOO_SLOW, limit=True)

    def too_deep(self) -> ExpressionError:
        """Return the error for calls or values that have too many levels."""
        message = (
            f"calls or values are nested more than {self.limits.expression_depth_max} levels deep "
            "(expression_depth_max); check for a recursion that does not end"
        )
        return ExpressionError(message, code="D1011", limit=True)


_CURRENT: Final[ContextVar[Run]] = ContextVar("run")
current: Final = _CURRENT.get


def check_items(count: int) -> None:
    """Raise the error of the limit if a list would have this many items."""
    if count > (most := current().limits.expression_items_max):
        message = f"a list would have more than {most:,} items (expression_items_max)"
        raise ExpressionError(message, code="U1001", limit=True)


def check_size(size: int) -> None:
    """Raise the error of the limit if a string or a result would be this large."""
    if size > (most := current().limits.expression_result_bytes_max):
        message = f"a value would be larger than {most:,} bytes (expression_result_bytes_max)"
        raise ExpressionError(message, code="U1001", limit=True)


def in_time[T](value: T) -> T:
    """Return a value after checking the time, for long code without a loop."""
    current().work()
    return value
