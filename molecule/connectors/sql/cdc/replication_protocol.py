"""Speak PostgreSQL's streaming replication protocol on a connection that `asyncpg` opened.

`asyncpg` has no replication mode. It negotiates TLS and signs in, exactly as for the connection's
pool, and `ReplicationProtocol` then takes over its transport.
"""

import asyncio
import struct
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

_BUFFERED_BYTES_MAX: Final = 1024 * 1024
_CLOSE_TIMEOUT_S: Final = 2.0
_HEADER: Final = struct.Struct("!cI")
_STATUS_UPDATE: Final = struct.Struct("!cQQQq?")
_WAL_DATA_HEADER_BYTES: Final = 25

Page = list[bytes | int]
"""Messages of the output plugin, and between them the LSNs up to which the server has decoded."""


class ReplicationProtocol(asyncio.Protocol):
    """Receives the messages of one slot, and stops reading while they are not consumed."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._transport: asyncio.Transport = connection._transport  # noqa: SLF001 - asyncpg has no accessor
        self._transport.set_protocol(self)
        self._unparsed = bytearray()
        self._page: Page = []
        self._page_bytes = 0
        self._is_paused = False
        self._is_streaming = False
        self._is_ready = True
        self._row: list[str] = []
        self._failure: Exception | None = None
        self._has_news = asyncio.Event()

    async def query(self, command: str) -> list[str]:
        """Return the one row of a replication command's result. Call this before `start`."""
        self._is_ready = False
        self._send(b"Q", command.encode() + b"\0")
        await self._wait_until(lambda: self._is_ready)
        self.check()
        return self._row

    async def start(self, command: str) -> None:
        """Send `START_REPLICATION`, and wait until the server streams."""
        self._send(b"Q", command.encode() + b"\0")
        await self._wait_until(lambda: self._is_streaming)

    async def receive(self, timeout_s: float) -> Page:
        """Return all that has arrived, or an empty page if nothing arrives in time."""
        if not self._page:
            self.check()
            self._has_news.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await self._has_news.wait()
        page, self._page, self._page_bytes = self._page, [], 0
        if self._is_paused and not self._transport.is_closing():
            self._is_paused = False
            self._transport.resume_reading()
        return page

    def check(self) -> None:
        """Raise the error that ended the stream, if it has ended."""
        if self._failure is not None:
            raise self._failure

    def send_status(self, durable_lsn: int, *, wants_reply: bool) -> None:
        """Allow the server to discard the log before an LSN. The reply reports its progress."""
        lsn = durable_lsn
        self._send(b"d", _STATUS_UPDATE.pack(b"r", lsn, lsn, lsn, 0, wants_reply))

    async def close(self) -> None:
        """End the session, and wait briefly until the server has released the slot."""
        try:
            self._send(b"X", b"")
            with suppress(TimeoutError, OSError):
                async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                    while self._failure is None:
                        await self.receive(_CLOSE_TIMEOUT_S)
        finally:
            self._transport.abort()
            # `asyncpg` must learn that its connection is gone, or it would write to it.
            self._connection._protocol.connection_lost(None)  # noqa: SLF001 - as above

    def data_received(self, data: bytes) -> None:
        """Split the received bytes into messages."""
        unparsed, start = self._unparsed, 0
        unparsed += data
        while len(unparsed) - start >= _HEADER.size:
            kind, length = _HEADER.unpack_from(unparsed, start)
            end = start + 1 + length
            if end > len(unparsed):
                break
            self._handle(kind, bytes(unparsed[start + _HEADER.size : end]))
            start = end
        del unparsed[:start]
        self._page_bytes += start
        if self._page and self._page_bytes >= _BUFFERED_BYTES_MAX and not self._is_paused:
            self._is_paused = True
            self._transport.pause_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        """Record the loss, unless the server gave a reason first."""
        self._fail(exc or ConnectionResetError("the server closed the replication connection"))

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self.check()
            self._has_news.clear()
            await self._has_news.wait()

    def _handle(self, kind: bytes, body: bytes) -> None:
        if kind == b"d" and body[:1] == b"w":
            self._page.append(body[_WAL_DATA_HEADER_BYTES:])
        elif kind == b"d" and body[:1] == b"k":
            self._page.append(int.from_bytes(body[1:9], "big"))
        elif kind == b"W":
            self._is_streaming = True
        elif kind == b"E":
            self._fail(_server_error(body))
        elif kind == b"D":
            self._row = _row(body)
        elif kind == b"Z":
            self._is_ready = True
        elif kind in (b"c", b"C") and self._is_streaming:
            self._fail(ConnectionResetError("the server ended the replication stream"))
        else:  # A notice, a changed setting or the description of a result.
            return
        self._has_news.set()

    def _fail(self, failure: Exception) -> None:
        self._failure = self._failure or failure
        self._has_news.set()

    def _send(self, kind: bytes, body: bytes) -> None:
        if not self._transport.is_closing():
            self._transport.write(_HEADER.pack(kind, len(body) + 4) + body)


def _row(body: bytes) -> list[str]:
    texts, offset = [], 2
    while offset < len(body):
        start = offset + 4
        offset = start + max(0, int.from_bytes(body[offset:start], "big", signed=True))
        texts.append(body[start:offset].decode(errors="replace"))
    return texts


def _server_error(body: bytes) -> Exception:
    import asyncpg

    fields = {chr(part[0]): part[1:].decode(errors="replace") for part in body.split(b"\0") if part}
    error: Exception = asyncpg.PostgresError.new(fields)
    return error
