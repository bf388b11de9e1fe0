"""Accept connections on a hub voter's link port.

Only the leader terminates TLS. A follower copies the bytes to the leader's port, so a site may
dial any voter, or a TCP load balancer in front of them.
"""

import asyncio
import contextlib
import resource
import socket
from collections.abc import Awaitable, Callable
from typing import Final

import structlog

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.records import VOTER_ADDRESSES
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod
from molecule.model.settings.hub_address import host_and_port
from molecule.model.settings.hybrid_settings import HubSettings

_log = structlog.get_logger()

_CONNECTIONS_MAX: Final = 4096
_ACCEPT_PAUSE_S: Final = 0.005
"""Spreads out the TLS handshakes when all sites reconnect at once."""
_FORWARD_S: Final = 3.0
_POLL_S: Final = 0.25
_CHUNK_BYTES: Final = 256 * 1024
_ORIGINS_MAX: Final = 1024


class _Forwarded(LinkMessage):
    """Names the client behind a connection that a follower is about to forward."""

    source: str
    origin: str


_FORWARDED: Final = LinkMethod("link.forwarded", _Forwarded, LinkMessage)

Serve = Callable[[socket.socket, Callable[[], str]], Awaitable[None]]
"""Serves an accepted socket. The function returns the client's address after the handshake."""


class Listener:
    """A hub voter's link port."""

    def __init__(self, context: HybridContext, settings: HubSettings, serve: Serve) -> None:
        self._context, self._settings, self._serve = context, settings, serve
        self._tasks: set[asyncio.Task[None]] = set()
        self._origins: dict[str, str] = {}
        context.calls.from_voters.serve(_FORWARDED, self._note_origin)

    async def run(self) -> None:
        """Accept connections until cancelled."""
        loop, connections_max = asyncio.get_running_loop(), _connection_limit()
        with await self._bind() as server:
            server.setblocking(False)
            async with asyncio.TaskGroup() as group:
                group.create_task(self._close_on_leader_change())
                while True:
                    with contextlib.suppress(OSError):  # Such as a lack of file descriptors.
                        client, peer = await loop.sock_accept(server)
                        if len(self._tasks) < connections_max:
                            task = group.create_task(self._handle(client, _format(peer)))
                            self._tasks.add(task)
                            task.add_done_callback(self._tasks.discard)
                        else:
                            client.close()
                    await asyncio.sleep(_ACCEPT_PAUSE_S)

    async def _bind(self) -> socket.socket:
        address = self._settings.listen or self._settings.address
        host, port = host_and_port(address)
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        while True:
            try:
                return await asyncio.to_thread(
                    socket.create_server, (host, port), family=family, backlog=1024
                )
            except OSError as error:
                _log.error("link_port_unavailable", address=address, reason=str(error))
                await asyncio.sleep(10)

    async def _handle(self, client: socket.socket, address: str) -> None:
        with client:
            try:
                if self._context.epoch() is None:
                    await self._forward(client, address)
                else:
                    await self._serve(client, lambda: self._origins.pop(address, address))
            except (OSError, MoleculeError) as error:
                _log.debug("link_connection_failed", address=address, reason=str(error))
            # boundary: one site's connection must not end the links of all others
            except Exception:  # noqa: BLE001
                _log.exception("link_connection_crashed", address=address)

    async def _forward(self, client: socket.socket, origin: str) -> None:
        context = self._context
        leader = context.leader()
        target = context.records.all(VOTER_ADDRESSES).get(leader or "")
        if target is None or leader == context.config.id:
            return
        with contextlib.ExitStack() as stack:
            async with asyncio.timeout(_FORWARD_S):
                from_leader, to_leader = await asyncio.open_connection(
                    *host_and_port(target.address)
                )
                stack.callback(to_leader.transport.abort)
                source = _format(to_leader.get_extra_info("sockname"))
                await context.calls.call_leader(
                    _FORWARDED, _Forwarded(source=source, origin=origin)
                )
            from_site, to_site = await asyncio.open_connection(sock=take(client))
            stack.callback(to_site.transport.abort)
            async with asyncio.TaskGroup() as group:
                copies = [
                    group.create_task(_copy(from_site, to_leader)),
                    group.create_task(_copy(from_leader, to_site)),
                ]
                await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
                for copy in copies:
                    copy.cancel()

    async def _note_origin(self, _voter: str, forwarded: _Forwarded) -> LinkMessage:
        self._origins[forwarded.source] = forwarded.origin
        if len(self._origins) > _ORIGINS_MAX:
            del self._origins[next(iter(self._origins))]
        return LinkMessage()

    async def _close_on_leader_change(self) -> None:
        """Close all connections when another node leads, since a dead leader closes none."""
        leader = self._context.leader()
        while True:
            await asyncio.sleep(_POLL_S)
            current = self._context.leader() or leader
            if leader not in (None, current):
                for task in self._tasks:
                    task.cancel()
            leader = current


def take(client: socket.socket) -> socket.socket:
    """Move a descriptor to a new socket for a transport, which closes it at a time of its own."""
    return socket.socket(fileno=client.detach())


def _connection_limit() -> int:
    """Raise the limit on open files, and return a share that leaves enough for the log."""
    allowed, allowed_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    allowed = max(allowed, min(4 * _CONNECTIONS_MAX, allowed_max))
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, allowed_max))
    return min(_CONNECTIONS_MAX, allowed // 4)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError):
        while (chunk := await reader.read(_CHUNK_BYTES)) and not writer.is_closing():
            writer.write(chunk)
            await writer.drain()


def _format(address: tuple[str, int]) -> str:
    host, port = address[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
