"""A real Mosquitto server in a temporary folder, on free loopback ports."""

import asyncio
import getpass
import shutil
import subprocess
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.connectors import programs
from tests.connectors.rabbitmq_server import write_certificates
from tests.ports import free_ports

PASSWORD = "a-test-only-word"
_PROGRAM = shutil.which("mosquitto", path="/usr/sbin:/usr/local/sbin:/usr/bin:/usr/local/bin")


@dataclass
class Server:
    """A Mosquitto server that tests can kill and restart. Topics under `closed/` are read-only."""

    folder: Path
    port: int
    tls_port: int
    process: asyncio.subprocess.Process | None = None

    def settings(self, **more: Any) -> str:
        """Return the settings of a connection to this server."""
        port = more.pop("port", self.port)
        fields = {"url": f'"mqtt://tester@127.0.0.1:{port}"', "tls": "off"}
        fields |= {"password": '"env:WORD"', **more}
        return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"

    async def start(self) -> None:
        """Start the server and wait until it responds."""
        assert _PROGRAM is not None
        self.process = await asyncio.create_subprocess_exec(
            _PROGRAM,
            *("-c", str(self.folder / "mosquitto.conf")),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        await poll_until(
            self._answers, what="Mosquitto to start", within_s=programs.WITHIN_S, pause_s=0.02
        )

    async def kill(self) -> None:
        """Kill the server without a clean shutdown."""
        if self.process is not None:
            self.process.kill()
            await self.process.wait()
            self.process = None

    async def _answers(self) -> bool | None:
        assert self.process is not None
        assert self.process.returncode is None, "Mosquitto exited unexpectedly"
        for port in (self.port, self.tls_port):
            try:
                _, writer = await asyncio.open_connection("127.0.0.1", port)
            except OSError:
                return None
            writer.close()
        return True


@asynccontextmanager
async def running() -> AsyncIterator[Server]:
    """Run a new server, or skip the test if it is not installed."""
    if _PROGRAM is None:
        pytest.skip("Mosquitto is not installed (Debian: mosquitto)")
    folder = Path(tempfile.mkdtemp(prefix="molecule-mosquitto-"))
    port, tls_port = free_ports(2)
    server = Server(folder, port, tls_port)
    write_certificates(folder)
    made = await asyncio.create_subprocess_exec(
        "mosquitto_passwd", "-b", "-c", str(folder / "users"), "tester", PASSWORD
    )
    assert await made.wait() == 0
    (folder / "rights").write_text("user tester\ntopic readwrite open/#\ntopic read closed/#\n")
    (folder / "mosquitto.conf").write_text(
        f"""
user {getpass.getuser()}
allow_anonymous false
password_file {folder}/users
acl_file {folder}/rights
persistence true
persistence_location {folder}/
autosave_on_changes true
autosave_interval 1
listener {server.port} 127.0.0.1
listener {server.tls_port} 127.0.0.1
certfile {folder}/server.pem
keyfile {folder}/server.key
"""
    )
    try:
        await server.start()
        yield server
    finally:
        await server.kill()
        shutil.rmtree(folder, ignore_errors=True)
