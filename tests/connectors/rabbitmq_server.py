"""A real RabbitMQ server in a temporary folder, on free loopback ports.

The default Erlang port mapper would outlive the server and be shared with other Erlang programs, so
each server gets its own.
"""

import asyncio
import os
import shutil
import subprocess
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from molecule.rpc.pki import certificates
from tests.connectors import programs
from tests.ports import free_ports
from tests.tidy.source import ROOT

PASSWORD = "a-test-only-word"
_CONDA_PREFIX = ROOT / ".servers" / "rabbitmq"
_PROGRAM = _CONDA_PREFIX / "lib" / "rabbitmq" / "sbin" / "rabbitmq-server"
if not _PROGRAM.exists():
    _PROGRAM = Path("/usr/lib/rabbitmq/bin/rabbitmq-server")  # Debian's, which may be version 3


@dataclass
class Server:
    """A RabbitMQ server that tests can kill and restart."""

    folder: Path
    port: int
    tls_port: int
    processes: list[asyncio.subprocess.Process] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)

    def settings(self, **more: Any) -> str:
        """Return the settings of a connection to this server."""
        port = more.pop("port", self.port)
        fields = {"url": f'"amqp://tester@127.0.0.1:{port}/"', "tls": "off"}
        fields |= {"password": '"env:WORD"', **more}
        return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"

    async def start(self) -> None:
        """Start the server and wait until it responds."""
        mapper_port, own_port = free_ports(2)
        path = os.pathsep.join((str(_CONDA_PREFIX / "bin"), os.environ["PATH"]))
        self.environment = {
            "PATH": path,
            "HOME": str(self.folder),
            "ERL_EPMD_PORT": str(mapper_port),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "RABBITMQ_NODENAME": f"molecule{self.port}@localhost",
            "RABBITMQ_DIST_PORT": str(own_port),
            "RABBITMQ_CONFIG_FILE": str(self.folder / "rabbitmq.conf"),
            "RABBITMQ_CONF_ENV_FILE": str(self.folder / "none.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(self.folder / "data"),
            "RABBITMQ_LOG_BASE": str(self.folder / "log"),
            "RABBITMQ_PID_FILE": str(self.folder / "pid"),
            # Use two schedulers that do not busy-wait.
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 2:2 +sbwt none +sbwtdcpu none +sbwtdio none",
        }
        for program in (shutil.which("epmd", path=path) or "epmd", str(_PROGRAM)):
            ended = await asyncio.create_subprocess_exec(
                program,
                env=self.environment,
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            self.processes.append(ended)
        await poll_until(self._answers, what="RabbitMQ to start", within_s=2 * programs.WITHIN_S)

    async def control(self, *words: str) -> None:
        """Run `rabbitmqctl` with these arguments."""
        program = str(_PROGRAM.with_name("rabbitmqctl"))
        process = await asyncio.create_subprocess_exec(
            program, *words, env=self.environment, cwd=self.folder, stdout=subprocess.DEVNULL
        )
        assert await process.wait() == 0, words

    async def kill(self) -> None:
        """Kill the server without a clean shutdown."""
        processes, self.processes = self.processes, []
        for process in processes:
            await programs.kill(process)

    async def _answers(self) -> bool | None:
        import aio_pika

        try:
            # Check the ports first, because the library logs every refused connection.
            for port in (self.port, self.tls_port):
                _, writer = await asyncio.open_connection("127.0.0.1", port)
                writer.close()
            connection = await aio_pika.connect(
                host="127.0.0.1", port=self.port, login="tester", password=PASSWORD, timeout=5
            )
        except Exception:  # noqa: BLE001 - it starts, in whatever state
            return None
        await connection.close()
        return True


@asynccontextmanager
async def running() -> AsyncIterator[Server]:
    """Run a new server, or skip the test if it is not installed."""
    if not _PROGRAM.exists():
        pytest.skip("RabbitMQ is not installed (conda-forge or Debian: rabbitmq-server)")
    folder = Path(tempfile.mkdtemp(prefix="molecule-rabbitmq-"))
    port, tls_port = free_ports(2)
    server = Server(folder, port, tls_port)
    write_certificates(folder)
    settings = {
        "listeners.tcp.1": f"127.0.0.1:{server.port}",
        "listeners.ssl.1": f"127.0.0.1:{server.tls_port}",
        "ssl_options.cacertfile": f"{folder}/ca.pem",
        "ssl_options.certfile": f"{folder}/server.pem",
        "ssl_options.keyfile": f"{folder}/server.key",
        "ssl_options.verify": "verify_none",
        "ssl_options.fail_if_no_peer_cert": "false",
        "default_user": "tester",
        "default_pass": PASSWORD,
        "disk_free_limit.absolute": "1MB",
        "log.console": "false",
    }
    (folder / "rabbitmq.conf").write_text("".join(f"{k} = {v}\n" for k, v in settings.items()))
    (folder / "plugins").write_text("[].\n")
    try:
        await server.start()
        yield server
    finally:
        await server.kill()
        shutil.rmtree(folder, ignore_errors=True)


def write_certificates(folder: Path) -> None:
    """Write `server.pem` and its key for 127.0.0.1, and the `ca.pem` that signed it."""
    authority = certificates.create_authority("broker")
    pair = certificates.issue_gateway(
        authority, cluster="broker", name="broker", addresses=["127.0.0.1"]
    )
    certificates.write(authority, folder / "ca.pem", folder / "ca.key")
    certificates.write(pair, folder / "server.pem", folder / "server.key")
