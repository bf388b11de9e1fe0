"""Exchange length-prefixed frames over a Unix socket.

A client's first frame names a service and carries the node's secret. The server responds with an
empty frame, or with an error before it closes the connection. Later frames belong to the service.

The processes run on uvloop, which sends all writes of one loop iteration with one system call.
"""

import asyncio
import struct
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Final, cast

from molecule.config import Limits
from molecule.model.errors import MoleculeError, Unavailable
from molecule.rpc.error_codec import decode_error

GATEWAY_SERVICE: Final = "gateway"
WORKER_SERVICE: Final = "worker"

HANDSHAKE_BYTES_MAX: Final = 4096

_LENGTH: Final = struct.Struct("!I")
_GATHERED_BYTES_MAX: Final = 4096
_ENVELOPE_BYTES: Final = 1024 * 1024
"""The allowance for the other fields in a message that carries a document."""
_UNREAD_BYTES_MAX: Final = 1024 * 1024
"""Reading pauses while this many bytes of complete frames are waiting for `receive`."""


def frame_bytes_max(limits: Limits) -> int:
    """Return the size limit of a frame, which must hold a whole document."""
    return max(limits.rpc_message_bytes_max, limits.document_bytes_max + _ENVELOPE_BYTES)


class FrameConnection(asyncio.Protocol):
    """One end of a connection. Receiving a frame larger than `bytes_max` closes it.

    Frames are queued for `receive` until `deliver_to` installs a callback.
    """

    def __init__(
        self, bytes_max: int, on_open: Callable[[FrameConnection], None] = lambda _: None
    ) -> None:
        self.bytes_max = bytes_max
        self.closed = asyncio.Event()
        self._on_open = on_open
        self._on_frame: Callable[[bytes], None] = self._queue
        self._on_close: Callable[[], None] = lambda: None
        self._transport: asyncio.Transport
        self._partial: list[bytes] = []
        """The received pieces of an incomplete frame."""
        self._missing_bytes = 0
        self._is_gathering = False
        self._gathered: list[bytes] = []
        self._unread: deque[bytes] = deque()
        self._unread_bytes = 0
        self._readable = asyncio.Event()
        self._writable = asyncio.Event()
        self._writable.set()

    def send(self, payload: bytes, *, header: bytes = b"") -> None:
        """Send `header` and `payload` as one frame, or drop them if the connection is closed.

        Raises `MoleculeError`, and sends nothing, if the frame is too large.
        """
        size = len(header) + len(payload)
        if size > self.bytes_max:
            raise MoleculeError(
                f"a message of {size} bytes exceeds the local socket's limit of {self.bytes_max} "
                "bytes; raise rpc_message_bytes_max or send less data"
            )
        if self._gathered:
            self._write_gathered()
        if not self._transport.is_closing():
            self._transport.writelines((_LENGTH.pack(size) + header, payload))

    def send_gathered(self, payload: bytes, *, header: bytes) -> None:
        """Send a frame at once if it is the first of this iteration of the event loop.

        The small frames that follow it share one system call in the next iteration.
        """
        size = len(header) + len(payload)
        if self._is_gathering and size <= _GATHERED_BYTES_MAX:
            self._gathered += _LENGTH.pack(size), header, payload
            return
        self.send(payload, header=header)
        if not self._is_gathering:
            self._is_gathering = True
            asyncio.get_running_loop().call_soon(self._end_gathering)

    def _end_gathering(self) -> None:
        self._is_gathering = False
        if self._gathered:
            self._write_gathered()

    def _write_gathered(self) -> None:
        frames, self._gathered = self._gathered, []
        if not self._transport.is_closing():
            self._transport.write(b"".join(frames))

    @property
    def is_congested(self) -> bool:
        """Whether the other process is behind with reading, so that senders should `drain`."""
        return not self._writable.is_set()

    async def drain(self) -> None:
        """Wait until the send buffer has room, or the connection is closed."""
        await self._writable.wait()

    async def receive(self) -> bytes | None:
        """Return the next frame, or None once the connection is closed and all frames are read."""
        while not self._unread:
            if self.closed.is_set():
                return None
            self._readable.clear()
            await self._readable.wait()
        frame = self._unread.popleft()
        was_paused = self._unread_bytes >= _UNREAD_BYTES_MAX
        self._unread_bytes -= len(frame)
        if was_paused and self._unread_bytes < _UNREAD_BYTES_MAX and not self.closed.is_set():
            self._transport.resume_reading()
        return frame

    def deliver_to(
        self, on_frame: Callable[[bytes], None], on_close: Callable[[], None] = lambda: None
    ) -> None:
        """Pass frames to a callback as they arrive, which saves waking a task for them."""
        self._on_frame, self._on_close = on_frame, on_close
        if not self._transport.is_closing():
            self._transport.resume_reading()
        while self._unread:
            on_frame(self._unread.popleft())
        if self.closed.is_set():
            on_close()

    def close(self) -> None:
        """Close the connection. Unsent frames are dropped if the other process is not reading."""
        if self._gathered:
            self._write_gathered()
        if self.is_congested:
            self._transport.abort()
        else:
            self._transport.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport and report the new connection."""
        self._transport = cast("asyncio.Transport", transport)
        self._on_open(self)

    def data_received(self, data: bytes) -> None:
        """Deliver the complete frames, and keep the rest for the next call."""
        if self._partial:
            self._partial.append(data)
            self._missing_bytes -= len(data)
            if self._missing_bytes > 0:
                return
            data = b"".join(self._partial)
            self._partial.clear()
        offset, available = 0, len(data)
        while offset < available:
            start = end = offset + _LENGTH.size
            if start <= available:
                (size,) = _LENGTH.unpack_from(data, offset)
                if size > self.bytes_max:
                    self._transport.abort()
                    return
                end += size
            if end > available:
                self._partial.append(data[offset:])
                self._missing_bytes = end - available
                return
            self._on_frame(data[start:end])
            offset = end

    def pause_writing(self) -> None:
        """Make `drain` wait."""
        self._writable.clear()

    def resume_writing(self) -> None:
        """Release the callers of `drain`."""
        self._writable.set()

    def connection_lost(self, exc: Exception | None) -> None:
        """Wake everything that waits for this connection."""
        del exc
        self.closed.set()
        self._readable.set()
        self._writable.set()
        self._on_close()

    def _queue(self, frame: bytes) -> None:
        self._unread.append(frame)
        self._unread_bytes += len(frame)
        self._readable.set()
        if self._unread_bytes >= _UNREAD_BYTES_MAX:
            self._transport.pause_reading()


async def connect(path: Path, *, secret: str, service: str, limits: Limits) -> FrameConnection:
    """Connect to a service of the node process. The supervisor provides `path` and `secret`.

    Raises `Unavailable` if the node process is not running, or the error that it responds with.
    """
    # API callers see this message, so it must not reveal the path.
    not_running = Unavailable("the node process is not running yet; it is being started")
    try:
        _, connection = await asyncio.get_running_loop().create_unix_connection(
            lambda: FrameConnection(frame_bytes_max(limits)), str(path)
        )
    except OSError:
        raise not_running from None
    response = None
    try:
        connection.send(f"{service} {secret}".encode())
        response = await connection.receive()
    finally:
        if response != b"":
            connection.close()
    if response != b"":
        raise not_running if response is None else decode_error(response)
    return connection
