"""A real Redis server, and an independent client for it."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from tests.connectors import programs
from tests.connectors.programs import Program

PASSWORD = "a-test-only-word"


def settings(port: int, **more: str) -> str:
    """Return the settings of a connection as YAML."""
    scheme = "redis" if more.get("tls", "off") == "off" else "rediss"
    fields = {
        "url": f'"{scheme}://127.0.0.1:{port}"',
        "password": '"env:WORD"',
        "tls": "off",
        **more,
    }
    return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"


@asynccontextmanager
async def running() -> AsyncIterator[Program]:
    """Run a new server. Acknowledged writes survive a kill."""
    async with programs.running("redis-server", "redis-server", _arguments, _answers) as found:
        yield found


async def execute(server: Program, *command: str | bytes | int) -> Any:
    """Run a command with an independent client and return the reply."""
    from redis.asyncio import Redis

    async with Redis(port=server.port, password=PASSWORD) as client:
        return await client.execute_command(*command)  # type: ignore[no-untyped-call]


async def entries(server: Program, stream: str) -> list[dict[bytes, bytes]]:
    """Return the fields of all entries of a stream, in order."""
    found = await execute(server, "XRANGE", stream, "-", "+")
    return [fields for _, fields in found]


def _arguments(folder: Path, port: int) -> tuple[str, ...]:
    return (
        *("--port", str(port), "--bind", "127.0.0.1", "--dir", str(folder)),
        *("--appendonly", "yes", "--appendfsync", "always", "--save", ""),
        *("--requirepass", PASSWORD),
    )


async def _answers(port: int) -> bool:
    from redis.asyncio import Redis

    async with Redis(port=port, password=PASSWORD) as client:
        return bool(await client.ping())
