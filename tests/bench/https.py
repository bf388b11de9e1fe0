"""A minimal keep-alive HTTPS client, so that client overhead does not dominate the results.

It supports only the part of HTTP/1.1 that the gateway uses: headers, a content length and a body.
Invariant: a response that cannot be parsed raises an error and is never counted.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator
from typing import Self

_HEAD_END = b"\r\n\r\n"
_LENGTH = b"content-length: "


class Caller:
    """One connection that sends one request at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def connect(cls, address: str, context: ssl.SSLContext) -> Self:
        """Open a TLS connection."""
        host, port = address.rsplit(":", 1)
        reader, writer = await asyncio.open_connection(
            host, int(port), ssl=context, limit=32 * 1024 * 1024
        )
        return cls(reader, writer)

    async def call(self, request: bytes) -> tuple[int, bytes]:
        """Send a request and return the response's status and body."""
        self._writer.write(request)
        head = await self._reader.readuntil(_HEAD_END)
        lower = head.lower()
        place = lower.index(_LENGTH) + len(_LENGTH)
        length = int(lower[place : lower.index(b"\r", place)])
        body = await self._reader.readexactly(length)
        return int(head[9:12]), body

    async def lines(self, request: bytes) -> AsyncIterator[str]:
        """Send a request and yield the lines of its streamed response, including chunk sizes."""
        self._writer.write(request)
        head = await self._reader.readuntil(_HEAD_END)
        if int(head[9:12]) != 200:
            raise ConnectionError(head.decode())
        async for line in self._reader:
            yield line.decode()

    async def close(self) -> None:
        """Close the connection."""
        self._writer.close()


def get(path: str, *, address: str, token: str) -> bytes:
    """Encode a GET request."""
    return (
        f"GET {path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n\r\n".encode()
    )


def post(path: str, body: bytes, *, address: str, token: str, key: str = "") -> bytes:
    """Encode a POST request."""
    named = f"idempotency-key: {key}\r\n" if key else ""
    head = (
        f"POST {path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n{named}"
        f"content-type: application/json\r\ncontent-length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body
