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
_GATHER_S: Final = 0.002
_GATHER_BYTES: Final = 32 * 1024
"""After a shorter read, messages gather in the socket for a moment."""
_WAL_DATA: Final = ord("w")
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
        self._needed_bytes = 0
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
        if self._is_paused:
            self._is_paused = False
            self._resume()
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
        self._unparsed += data
        if len(self._unparsed) < self._needed_bytes:
            return
        parsed_bytes = self._parse(bytes(self._unparsed))
        del self._unparsed[:parsed_bytes]
        self._page_bytes += parsed_bytes
        if self._page:
            self._has_news.set()
            # The server sends each message by itself, and a read for each would be costly.
            self._transport.pause_reading()
            self._is_paused = self._page_bytes >= _BUFFERED_BYTES_MAX
            if not self._is_paused:
                delay_s = _GATHER_S if len(data) < _GATHER_BYTES else 0
                asyncio.get_running_loop().call_later(delay_s, self._resume)

    def connection_lost(self, exc: Exception | None) -> None:
        """Record the loss, unless the server gave a reason first."""
        self._fail(exc or ConnectionResetError("the server closed the replication connection"))

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self.check()
            self._has_news.clear()
            await self._has_news.wait()

    def _resume(self) -> None:
        if not self._is_paused and not self._transport.is_closing():
            self._transport.resume_reading()

    def _parse(self, content: bytes) -> int:
        """Handle the complete messages, and return their length."""
        start, size, header_bytes = 0, len(content), _HEADER.size
        read_header, append = _HEADER.unpack_from, self._page.append
        self._needed_bytes = 0
        while (body := start + header_bytes) <= size:
            kind, length = read_header(content, start)
            end = start + 1 + length
            if end > size:
                self._needed_bytes = end - start
                break
            if kind == b"d" and content[body] == _WAL_DATA:
                append(content[body + _WAL_DATA_HEADER_BYTES : end])
            else:
                self._handle(kind, content[body:end])
            start = end
        return start

    def _handle(self, kind: bytes, body: bytes) -> None:
        if kind == b"d" and body[:1] == b"k":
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
