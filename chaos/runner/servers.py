"""Run the real database and broker that the workloads use.

These are the servers from the connector tests. Nodes reach them through a proxy that can delay or
drop responses, and the final reads bypass that proxy.

Invariant: no server outlives the run, and acknowledged data survives a kill.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Protocol

from tests.components import postgresql_server
from tests.connectors import programs, redis_server, tcp_proxy
from tests.connectors.tcp_proxy import FaultyProxy

DATABASE: Final = "database"
BROKER: Final = "broker"
_CONNECTORS: Final = {DATABASE: "sql", BROKER: "redis"}


class Program(Protocol):
    """A server process, as provided by the connector tests."""

    folder: Path
    port: int

    async def start(self) -> None:
        """Start the server and wait until it responds."""

    async def kill(self) -> None:
        """Kill the server without a clean shutdown."""


@dataclass(frozen=True, slots=True)
class Server:
    """A running server. `name` is the name of the connection that processes use."""

    name: str
    program: Program
    proxy: FaultyProxy
    query: Callable[..., Awaitable[Any]]
    """Runs SQL statements or a broker command directly, bypassing the proxy."""
    connection: Mapping[str, str]
    """The connection settings, in the form used by an environment file."""


def used_by(processes: Iterable[str]) -> tuple[str, ...]:
    """Return the servers that these process definitions refer to."""
    texts = tuple(processes)
    return tuple(name for name in _CONNECTORS if any(f"connection: {name}" in one for one in texts))


def unavailable_reason(name: str) -> str:
    """Return why a server cannot start on this machine, or an empty string if it can."""
    if name == DATABASE:
        return "" if postgresql_server.find_programs() else "PostgreSQL is not installed"
    return "" if programs.path_of("redis-server") else "redis-server is not installed"


def connector_of(name: str) -> str:
    """Return the connector type of a server's connection."""
    return _CONNECTORS[name]


@asynccontextmanager
async def running(names: Collection[str]) -> AsyncIterator[dict[str, Server]]:
    """Start fresh instances of the named servers and yield them by name."""
    async with AsyncExitStack() as stack:
        started = {}
        if DATABASE in names:
            database = await stack.enter_async_context(postgresql_server.running())
            proxy = await _start_proxy(stack, database.port)
            url = database.url.replace(str(database.port), str(proxy.port))
            settings = _settings(database.folder, url, postgresql_server.PASSWORD)
            started[DATABASE] = Server(DATABASE, database, proxy, database.run, settings)
        if BROKER in names:
            broker = await stack.enter_async_context(redis_server.running())
            proxy = await _start_proxy(stack, broker.port)
            settings = _settings(
                broker.folder, f"redis://127.0.0.1:{proxy.port}", redis_server.PASSWORD
            )

            async def query(*command: str | int) -> Any:
                return await redis_server.execute(broker, *command)

            started[BROKER] = Server(BROKER, broker, proxy, query, settings)
        yield started


async def _start_proxy(stack: AsyncExitStack, port: int) -> FaultyProxy:
    proxy = await stack.enter_async_context(tcp_proxy.proxy_to(port))
    proxy.records_sent = False
    return proxy


def _settings(folder: Path, url: str, password: str) -> dict[str, str]:
    password_file = folder / "password"
    password_file.write_text(password, encoding="utf-8")
    return {"url": url, "password": f"file:{password_file}", "tls": "off"}


async def kill_and_restart(server: Server, seconds: float) -> None:
    """Kill a server, wait, and restart it with all of its acknowledged data."""
    await server.program.kill()
    server.proxy.cut()
    await asyncio.sleep(seconds)
    await server.program.start()
