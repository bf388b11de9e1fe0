"""Let a stopping trigger acknowledge the batch that it is submitting."""

import asyncio
from collections.abc import Coroutine
from typing import Any, Final

_SHUTDOWN_GRACE_S: Final = 2.0
"""How long a stopping trigger waits for its last submission to be confirmed."""


async def finish_on_shutdown(work: Coroutine[Any, Any, None]) -> None:
    """Run `work`, and give it two more seconds if the trigger is cancelled.

    Use it to submit and acknowledge a batch. Otherwise a shutdown, such as for a new version, has
    accepted messages redelivered, and those without an id run again.
    """
    async with asyncio.TaskGroup() as group:
        task = group.create_task(_capture_exception(work))
        try:
            fault = await asyncio.shield(task)
        finally:
            await asyncio.wait([task], timeout=_SHUTDOWN_GRACE_S)
    if fault is not None:
        raise fault


async def _capture_exception(work: Coroutine[Any, Any, None]) -> BaseException | None:
    """Run `work` and return its exception, so that the task group does not wrap it.

    Cancellation propagates normally.
    """
    try:
        await work
    except asyncio.CancelledError:
        raise
    except BaseException as fault:  # noqa: BLE001 - the caller raises it
        return fault
    return None
