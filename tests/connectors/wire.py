"""A TCP connection with somebody in between: what a server answers can be late or lost on its way.

It forwards both ways. Once `loses_answers` is set, what the client says still arrives, and nothing
that the server says does; with `cuts_answers` the connection breaks instead. With `loses_calls` it
is the other way round.
"""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Final, TypeVar

from tests.components.calls import let_pass

_CHUNK: Final = 64 * 1024
_LATER_S: Final = 60
"""All the time that a call has, unless its test says otherwise."""
Given = TypeVar("Given")


@dataclass
class Wire:
    """Listens on `port` for a server at `to_port`, both on loopback.

    All fields but the ports may be changed while bytes flow.
    """

    to_port: int
    port: int = 0
    loses_answers: bool = False
    cuts_answers: bool = False
    loses_calls: bool = False
    delay_s: float = 0.0
    """So late comes each thing that the server says."""
    lost: asyncio.Event = field(default_factory=asyncio.Event)
    """The server said something that did not arrive."""
    harmed: int = 0
    """How often something that the server said came late or not at all."""
    said: bytearray = field(default_factory=bytearray)
    """By clients, all of them."""
    keeps_said: bool = True
    """False: for long runs, which would fill the memory."""
    writers: set[asyncio.StreamWriter] = field(default_factory=set)
    """Both ends of each connection that is open."""

    def cut(self) -> None:
        """End every connection at once."""
        for writer in self.writers:
            writer.transport.abort()

    async def outlast(self, call: Coroutine[Any, Any, Given]) -> Given:
        """What a call gives whose time is over once an answer was lost; so it was sent by then."""
        self.lost.clear()
        calling, losing = asyncio.create_task(call), asyncio.create_task(self.lost.wait())
        await asyncio.wait((calling, losing), return_when=asyncio.FIRST_COMPLETED)
        losing.cancel()
        let_pass(_LATER_S)
        return await calling

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """One connection, until either side ends it."""
        ends = {writer}
        self.writers.add(writer)
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.to_port)
            ends.add(far_writer)
            self.writers.add(far_writer)
            async with asyncio.TaskGroup() as both:
                both.create_task(self._append_unfiltered(reader, far_writer, answers=False))
                both.create_task(self._append_unfiltered(far_reader, writer, answers=True))
        except OSError:
            writer.transport.abort()
        finally:
            self.writers -= ends

    async def _pass_on(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, answers: bool
    ) -> None:
        with contextlib.suppress(OSError):
            while chunk := await reader.read(_CHUNK):
                if answers and not await self._comes_through():
                    continue
                if not answers and self.loses_calls:
                    continue
                if not answers and self.keeps_said:
                    self.said += chunk
                writer.write(chunk)
                await writer.drain()
        writer.close()

    async def _comes_through(self) -> bool:
        """Whether what the server has just said arrives; when it is late, after a while."""
        if self.delay_s:
            self.harmed += 1
            await asyncio.sleep(self.delay_s)
        if not (self.loses_answers or self.cuts_answers):
            return True
        self.harmed += 1
        self.lost.set()
        if self.cuts_answers:
            self.cut()
        return False


@asynccontextmanager
async def between(to_port: int, tls: ssl.SSLContext | None = None) -> AsyncIterator[Wire]:
    """A wire to the server at this port; with `tls` clients must speak it."""
    wire = Wire(to_port)
    server = await asyncio.start_server(wire.run, "127.0.0.1", 0, ssl=tls)
    wire.port = server.sockets[0].getsockname()[1]
    try:
        yield wire
    finally:
        server.close()
        wire.cut()
