"""Return the memory that a long-lived process no longer uses.

A node's processes set their collection thresholds so high that a full garbage collection may not
run for weeks. A long-lived object with a reference cycle, such as an ended leadership or a closed
client, would stay until then. The allocator also keeps the pages of every past peak.
"""

import asyncio
import gc
import sys
from collections.abc import Awaitable
from typing import Final, TypeVar

from molecule.support import kernel_calls

_INTERVAL_S: Final = 60.0
_GROWTH_BLOCKS: Final = 10_000
"""The growth that starts a full collection, about one megabyte."""
_BLOCKS_MAX: Final = 1_500_000
"""Scanning more would stall the event loop, so the collection waits until a backlog has drained."""
_Result = TypeVar("_Result")


class HeapUpkeep:
    """Runs a full collection whenever the heap has grown."""

    def __init__(self) -> None:
        self._initial = self._lowest = sys.getallocatedblocks()

    def release_unused(self) -> None:
        """Free unreachable objects if that is due, and return free pages to the system."""
        blocks = sys.getallocatedblocks()
        self._lowest = min(self._lowest, blocks)
        if self._lowest + _GROWTH_BLOCKS <= blocks <= self._initial + _BLOCKS_MAX:
            gc.collect()
            self._lowest = sys.getallocatedblocks()
        kernel_calls.release_free_memory()


async def during(main: Awaitable[_Result]) -> _Result:
    """Await a process's main function, and release unused memory once a minute meanwhile."""
    loop, upkeep = asyncio.get_running_loop(), HeapUpkeep()
    timer: asyncio.TimerHandle

    def release() -> None:
        nonlocal timer
        timer = loop.call_later(_INTERVAL_S, release)
        upkeep.release_unused()

    timer = loop.call_later(_INTERVAL_S, release)
    try:
        return await main
    finally:
        timer.cancel()
