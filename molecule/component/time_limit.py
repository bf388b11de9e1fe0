"""Stop blocking work, which cannot be cancelled, when its caller's time is up.

File previews and draft runs set a limit, because they share a worker with executions. Executions
set none.
"""

import contextlib
import math
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from typing import Final

_LEFT_S: Final[ContextVar[Callable[[], float]]] = ContextVar("time_limit", default=lambda: math.inf)


class TimeLimitExceeded(Exception):
    """The time that `within` allowed has passed."""


@contextlib.contextmanager
def within(seconds: float, clock: Callable[[], float]) -> Iterator[None]:
    """Limit the time of the work in this block."""
    deadline_s = clock() + seconds
    token = _LEFT_S.set(lambda: max(deadline_s - clock(), 0))
    try:
        yield
    finally:
        _LEFT_S.reset(token)


def left_s() -> float:
    """Return the time that is left, which is infinite without a limit."""
    return _LEFT_S.get()()


def checked(chunks: Iterable[bytes]) -> Iterable[bytes]:
    """Return the chunks. Iterating over them raises `TimeLimitExceeded` once the time is up."""
    return chunks if left_s() == math.inf else map(_check, chunks)


def _check(chunk: bytes) -> bytes:
    if not left_s():
        raise TimeLimitExceeded
    return chunk
