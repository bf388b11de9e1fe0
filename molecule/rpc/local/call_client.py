"""Make concurrent calls to the node process over one connection, matching replies by number.

Invariant: a transport failure is a definite error only if the request was never sent.
"""

import asyncio
import enum
import struct
from collections.abc import Awaitable, Callable
from typing import Final

from google.protobuf.message import Message

from molecule.model.errors import OutcomeUnknown
from molecule.rpc.error_codec import decode_error
from molecule.rpc.local.frames import FrameConnection
from molecule.support.concurrency.pending_calls import PendingCalls

REQUEST_HEADER: Final = struct.Struct("!QBd")
"""The call's number, its `Method`, and its timeout in seconds."""
RESPONSE_HEADER: Final = struct.Struct("!Q?")
"""The call's number, and whether the payload is an error instead of a reply."""

_TIMED_OUT: Final = "the node process did not respond in time"


class Method(enum.IntEnum):
    """The calls that the gateway can make. Their messages are defined in `door.proto`."""

    CANCEL = 0
    """Cancels the call with the same number, and has no response."""
    SUBMIT = 1
    AWAIT = 2
    READ = 3
    ACT = 4


class CallClient:
    """The calling side of a connection. After the connection is lost, the next call reopens it."""

    def __init__(self, connect: Callable[[], Awaitable[FrameConnection]]) -> None:
        self._connect = connect
        self._connecting = asyncio.Lock()
        self._connection: FrameConnection | None = None
        self._pending: PendingCalls[bytes] = PendingCalls(lambda: OutcomeUnknown(_TIMED_OUT))

    async def call(self, method: Method, request: Message, *, timeout_s: float) -> bytes:
        """Send a request and return the serialized reply, or raise the node's error."""
        connection = self._connection
        if connection is None or connection.is_congested:
            loop = asyncio.get_running_loop()
            deadline_s = loop.time() + timeout_s
            connection = await self._wait_until_writable(deadline_s)
            timeout_s = deadline_s - loop.time()
        number = self._pending.next_number()
        header = REQUEST_HEADER.pack(number, method, timeout_s)
        connection.send_gathered(request.SerializeToString(), header=header)
        try:
            return await self._pending.add(number, timeout_s)
        finally:
            if self._pending.remove(number):
                connection.send(REQUEST_HEADER.pack(number, Method.CANCEL, 0))

    def close(self) -> None:
        """Close the connection, which fails the calls in progress."""
        if self._connection is not None:
            self._connection.close()

    async def _wait_until_writable(self, deadline_s: float) -> FrameConnection:
        try:
            async with asyncio.timeout_at(deadline_s), self._connecting:
                while (connection := self._connection) is None or connection.is_congested:
                    if connection is None:
                        self._connection = await self._connect()
                        self._connection.deliver_to(self._on_response, self._on_close)
                    else:
                        await connection.drain()
                return connection
        except TimeoutError:
            raise OutcomeUnknown(_TIMED_OUT) from None

    def _on_response(self, frame: bytes) -> None:
        number, is_error = RESPONSE_HEADER.unpack_from(frame)
        payload = frame[RESPONSE_HEADER.size :]
        if is_error:
            self._pending.fail(number, decode_error(payload))
        else:
            self._pending.resolve(number, payload)

    def _on_close(self) -> None:
        self._connection = None
        self._pending.fail_all(
            lambda: OutcomeUnknown("the connection to the node process was lost during the request")
        )
