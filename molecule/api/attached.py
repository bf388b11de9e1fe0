"""Cancel a request's work when the client disconnects.

Cancelling does not affect accepted submissions. The execution continues and can be found by its
idempotency key.
"""

import asyncio
from collections.abc import Coroutine
from typing import Any, TypeVar

from starlette.requests import Request

from molecule.model.errors import DeadlineExceeded, MoleculeError

Result = TypeVar("Result")


async def attached(request: Request, work: Coroutine[Any, Any, Result]) -> Result:
    """Await `work`, and cancel it if the client disconnects.

    Call this only after reading the body, because it consumes the remaining ASGI messages.
    """
    here = asyncio.timeout(None)
    # Pass errors out as values, because the task group would wrap them in an ExceptionGroup.
    result: Result | None = None
    refused: MoleculeError | None = None
    async with asyncio.TaskGroup() as group:
        watching = group.create_task(_gone(request, here))
        try:
            async with here:
                result = await work
        except MoleculeError as error:
            refused = error
        except TimeoutError:
            if not here.expired():
                raise
            refused = DeadlineExceeded("the client disconnected before the response was ready")
        watching.cancel()
    if refused is not None:
        raise refused
    return result  # type: ignore[return-value]  # set unless there was an error


async def _gone(request: Request, here: asyncio.Timeout) -> None:
    """Expire `timeout` when the client disconnects."""
    while (await request.receive())["type"] != "http.disconnect":
        pass
    here.reschedule(asyncio.get_running_loop().time())
