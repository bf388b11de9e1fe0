"""Keep SQLite's write lock from being held across iterations of the event loop.

SQLite has a single writer, and aiosqlite runs each statement in a thread. Returning to a busy event
loop after every statement takes far longer than the statements do, and all other writers wait
meanwhile. The loop therefore blocks for the statements of a transaction, up to a time limit.
"""

# ruff: noqa: SLF001  # aiosqlite has no public way to wait for its thread

import asyncio
import threading
import time
from collections.abc import Callable
from typing import Any, Final

_BLOCKING_S_MAX: Final = 0.025
"""How long one transaction may block the event loop. Later statements are awaited as usual."""


class ShortWaits:
    """Replaces the method through which an aiosqlite connection runs a function in its thread."""

    def __init__(self, driver: Any) -> None:
        self._driver, self._run_and_await = driver, driver._execute
        self._remaining_s = _BLOCKING_S_MAX

    async def run(self, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Run `function` in the connection's thread and return its result."""
        connection = self._driver._connection
        if connection is None or not self._driver._running or not connection.is_writing:
            self._remaining_s = _BLOCKING_S_MAX
            return await self._run_and_await(function, *args, **options)
        # A commit waits for the disk, and releases the lock without the event loop's help.
        if self._remaining_s <= 0 or function == connection.commit:
            return await self._run_and_await(function, *args, **options)
        results: list[Any] = []
        returned = threading.Lock()
        returned.acquire()

        def call() -> Any:
            try:
                results.append(function(*args, **options))
            finally:
                returned.release()
            return results[0]

        future = asyncio.get_running_loop().create_future()
        started_s = time.monotonic()
        # SQLAlchemy uses this private queue too.
        self._driver._tx.put_nowait((future, call))
        returned.acquire(timeout=self._remaining_s)
        self._remaining_s -= time.monotonic() - started_s
        return results[0] if results else await future


def block_during_writes(connection: Any, _record: Any) -> None:
    """Install `ShortWaits` on a new connection. This handles SQLAlchemy's `connect` event."""
    driver = connection.driver_connection
    driver._execute = ShortWaits(driver).run
