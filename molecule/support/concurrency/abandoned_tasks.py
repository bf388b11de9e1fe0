"""End background work whose result is no longer needed."""

import asyncio
from typing import Any


def discard(task: asyncio.Future[Any]) -> None:
    """Cancel a task, and keep the event loop from logging an error that it ends with."""
    task.cancel()
    task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
