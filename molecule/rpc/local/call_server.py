"""Serve the calls of a `CallClient`, each in its own task."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

from google.protobuf.message import Message

from molecule.config import Limits
from molecule.model.errors import BrokenInvariant, MoleculeError, Overloaded
from molecule.rpc.error_codec import encode_error
from molecule.rpc.interceptor import error_for_caller, stop_process
from molecule.rpc.local.call_client import REQUEST_HEADER, RESPONSE_HEADER, Method
from molecule.rpc.local.frames import FrameConnection

Handler = Callable[[bytes, float], Awaitable[Message]]
"""Handles a serialized request within the given number of seconds, or raises."""


async def serve_calls(
    connection: FrameConnection, *, handlers: Mapping[int, Handler], limits: Limits
) -> None:
    """Serve calls until the connection is closed, then cancel those in progress."""
    in_progress: dict[int, asyncio.Task[None]] = {}

    def send_error(number: int, error: MoleculeError) -> None:
        connection.send(encode_error(error), header=RESPONSE_HEADER.pack(number, 1))

    async def handle(number: int, method: int, request: bytes, timeout_s: float) -> None:
        try:
            reply = await handlers[method](request, timeout_s)
            # A reply that waits here still counts as in progress, which bounds the send buffer.
            while connection.is_congested:
                await connection.drain()
            connection.send_gathered(
                reply.SerializeToString(), header=RESPONSE_HEADER.pack(number, 0)
            )
        except (Exception, BrokenInvariant) as error:  # noqa: BLE001  # error boundary
            send_error(
                number, error_for_caller(Method(method).name, "gateway", error, stop_process)
            )
        finally:
            in_progress.pop(number, None)

    def on_request(frame: bytes) -> None:
        number, method, timeout_s = REQUEST_HEADER.unpack_from(frame)
        if method == Method.CANCEL:
            if (task := in_progress.pop(number, None)) is not None:
                task.cancel()
        elif len(in_progress) >= limits.rpc_calls_max:
            message = "the number of calls in progress has reached the limit rpc_calls_max"
            send_error(number, Overloaded(message))
        else:
            request = frame[REQUEST_HEADER.size :]
            in_progress[number] = group.create_task(handle(number, method, request, timeout_s))

    async with asyncio.TaskGroup() as group:
        try:
            connection.deliver_to(on_request)
            await connection.closed.wait()
        finally:
            connection.close()
            for task in in_progress.values():
                task.cancel()
