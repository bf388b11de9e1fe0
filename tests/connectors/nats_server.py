"""A real NATS server with JetStream, and an independent client for it."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from tests.connectors import certificates, programs
from tests.connectors.programs import Program

if TYPE_CHECKING:
    from nats.js import JetStreamContext

PASSWORD = "a-test-only-word"


def settings(port: int, **more: str) -> str:
    """Return the settings of a connection as YAML."""
    fields = {
        "servers": f'["127.0.0.1:{port}"]',
        "user": "tester",
        "password": '"env:WORD"',
        "tls": "off",
        **more,
    }
    return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"


@asynccontextmanager
async def running() -> AsyncIterator[Program]:
    """Run a new server. Acknowledged messages survive a kill."""
    async with programs.running("nats-server", "nats-server", _arguments, _answers) as found:
        yield found


@asynccontextmanager
async def streams(port: int) -> AsyncIterator["JetStreamContext"]:
    """Connect to the server's JetStream with an independent client."""
    import nats

    client = await nats.connect(
        f"nats://127.0.0.1:{port}",
        user="tester",
        password=PASSWORD,
        error_cb=_ignored,
        allow_reconnect=False,
        max_reconnect_attempts=1,
        reconnect_time_wait=0,
    )
    try:
        yield client.jetstream()
    finally:
        await client.close()


def _arguments(folder: Path, port: int) -> tuple[str, ...]:
    files = certificates.create_files(folder)
    users = [
        {"user": "tester", "password": PASSWORD},
        {"user": "reader", "password": PASSWORD, "permissions": {"publish": {"deny": "late.>"}}},
    ]
    settings = {
        "listen": f"127.0.0.1:{port}",
        "jetstream": {"store_dir": str(folder)},
        "authorization": {"users": users},
        "tls": {"cert_file": str(files.certificate), "key_file": str(files.key)},
        "allow_non_tls": True,
    }
    (folder / "server.conf").write_text(json.dumps(settings))
    return ("-c", str(folder / "server.conf"))


async def _answers(port: int) -> bool:
    async with streams(port) as found:
        return bool(await found.account_info())


async def _ignored(_error: Exception) -> None:
    """Ignore connection errors, which are expected while the server starts."""
