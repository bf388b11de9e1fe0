"""Accept MLLP connections, and answer the frames of each connection one at a time.

A node that is stopped waits up to two seconds to acknowledge the messages that are arriving.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from molecule.component.triggering import TriggerContext
from molecule.connectors.mllp.connector import Mllp
from molecule.connectors.mllp.framing import FrameReader, NotMllp, frame

_TRANSFER_S: Final = 60
"""The time allowed for receiving one frame, or for sending its reply."""
_HANDSHAKE_S: Final = 10
_CHECK_S: Final = 5
_ACCEPT_PAUSE_S: Final = 0.1


@dataclass(slots=True)
class Server:
    """Passes each frame and its sender's IP address to `answer`, which returns any reply."""

    context: TriggerContext
    answer: Callable[[bytes, str], Awaitable[bytes | None]]
    connections_max: int
    idle_s: float
    _connections: set[asyncio.Task[None]] = field(default_factory=set, init=False)
    _busy: set[object] = field(default_factory=set, init=False)
    """The tasks of the connections that have started a frame and not yet answered it."""
    _is_draining: bool = field(default=False, init=False)

    async def run(self) -> None:
        """Serve until cancelled. An error from `answer` closes all sockets and is raised."""
        client: Mllp = self.context.client
        with client.listen_port().open() as listener:
            try:
                async with asyncio.TaskGroup() as tasks:
                    accepting = tasks.create_task(self._accept(listener, tasks))
                    self.context.on_drain(partial(self._drain, listener, accepting))
                    while True:
                        await self.context.wait(_CHECK_S)
                        client.listen_port().check()
            except BaseExceptionGroup as errors:  # A lost fencing token is not an `Exception`.
                raise errors.exceptions[0] from None

    async def _drain(self, listener: socket.socket, accepting: asyncio.Task[None]) -> None:
        """Close the port and the idle connections, and wait for the others to answer and close."""
        self._is_draining = True
        accepting.cancel()
        await asyncio.wait([accepting])
        listener.close()
        for connection in self._connections - self._busy:
            connection.cancel()
        if self._connections:
            await asyncio.wait(self._connections)

    async def _accept(self, listener: socket.socket, tasks: asyncio.TaskGroup) -> None:
        connections = self._connections
        while True:
            try:
                accepted, (host, *_) = await asyncio.get_running_loop().sock_accept(listener)
            except OSError as error:
                self.context.report_warning(f"cannot accept a connection: {error}")
                await asyncio.sleep(_ACCEPT_PAUSE_S)
                continue
            if not self.context.client.listen_port().allows(host):
                problem = "it is not listed in `senders`"
            elif len(connections) >= self.connections_max:
                problem = f"{self.connections_max} connections are open (connections_max)"
            else:
                task = tasks.create_task(self._serve(accepted, host))
                connections.add(task)
                task.add_done_callback(connections.discard)
                continue
            accepted.close()
            self.context.report_warning(f"refused a connection from {host}: {problem}")
            await asyncio.sleep(0)

    async def _serve(self, accepted: socket.socket, host: str) -> None:
        client: Mllp = self.context.client
        loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
        try:
            accepted.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            transport, protocol = await loop.connect_accepted_socket(
                lambda: asyncio.StreamReaderProtocol(reader),
                accepted,
                ssl=client.tls,
                ssl_handshake_timeout=_HANDSHAKE_S if client.tls else None,
            )
        except OSError as error:
            accepted.close()
            if not isinstance(error, ConnectionResetError):  # Health checks only connect.
                self.context.report_warning(f"the TLS handshake with {host} failed: {error}")
            return
        # Without a write buffer, `drain` returns only when the kernel has the whole reply.
        transport.set_write_buffer_limits(0)
        writer = asyncio.StreamWriter(transport, protocol, reader, loop)
        try:
            await self._converse(FrameReader(reader, client.message_bytes_max), writer, host)
        except NotMllp as error:
            self.context.report_warning(f"closed the connection from {host}: {error}")
        except OSError, EOFError:
            return  # The sender repeats any message that was not acknowledged.
        finally:
            self._busy.discard(asyncio.current_task())
            transport.abort()

    async def _converse(self, frames: FrameReader, writer: asyncio.StreamWriter, host: str) -> None:
        while not self._is_draining:
            async with asyncio.timeout(self.idle_s):
                await frames.start()
            self._busy.add(asyncio.current_task())
            async with asyncio.timeout(_TRANSFER_S):
                content = await frames.content()
            reply = await self.answer(content, host)
            if reply is not None and not writer.is_closing():
                writer.write(frame(reply))
                async with asyncio.timeout(_TRANSFER_S):
                    await writer.drain()
            self._busy.discard(asyncio.current_task())
