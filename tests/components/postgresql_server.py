"""Run a real PostgreSQL server in a temporary directory, on a free loopback port.

PostgreSQL refuses to run as root, so a test run as root uses the system user `postgres`.
"""

import asyncio
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil
import pytest

from molecule.cli.client.polling import poll_until
from tests.connectors import programs as servers
from tests.connectors.programs import require_account
from tests.ports import free_port

PASSWORD = "a-test-only-word"
_NEWEST = Path(__file__).parents[2] / ".servers/postgresql/bin"
_AS_POSTGRES = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
_DIE_WITH_PARENT = ("--pdeathsig", "KILL")
"""Makes the kernel kill the server if its parent is killed."""


@dataclass
class Server:
    """A server that a test can query, freeze, kill and restart."""

    folder: Path
    port: int
    programs: Path
    process: asyncio.subprocess.Process | None = None
    wal_level: str = "replica"
    options: tuple[str, ...] = ()

    @property
    def url(self) -> str:
        return f"postgresql://tester@127.0.0.1:{self.port}/postgres"

    def settings(self, **more: Any) -> str:
        fields = {"url": f'"{self.url}"', "password": '"env:PGWORD"', "tls": "off"}
        fields |= {"busy_timeout": "60s", **more}
        return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"

    async def start(self) -> None:
        """Start the server and wait until it accepts queries."""
        settings = (
            "listen_addresses=127.0.0.1",
            f"unix_socket_directories={self.folder}",
            f"wal_level={self.wal_level}",
            *self.options,
        )
        self.process = await asyncio.create_subprocess_exec(
            *as_owner(),
            str(self.programs / "postgres"),
            "-D",
            str(self.folder / "data"),
            "-p",
            str(self.port),
            *(word for setting in settings for word in ("-c", setting)),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            # Keep Ctrl-C from reaching the server; the test run stops it.
            start_new_session=True,
        )
        await poll_until(self._answers, what="PostgreSQL answers", within_s=servers.WITHIN_S)

    async def kill(self) -> None:
        """Kill the server without closing its connections, as a power failure would."""
        if self.process is not None:
            await servers.kill(self.process)
            self.process = None

    async def stop(self) -> None:
        """Shut the server down, so that a copy of its data needs no recovery."""
        assert self.process is not None
        self.process.send_signal(signal.SIGINT)
        await self.process.wait()
        self.process = None

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspend the server, so that connections stay open but get no response."""
        assert self.process is not None
        first = psutil.Process(self.process.pid)
        first.suspend()
        all_ = [first, *first.children(recursive=True)]
        for each in all_:
            with contextlib.suppress(psutil.NoSuchProcess):  # a backend may have just exited
                each.suspend()
        try:
            yield
        finally:
            for each in all_:
                with contextlib.suppress(psutil.NoSuchProcess):
                    each.resume()

    async def run(self, *statements: str, database: str = "postgres") -> list[list[Any]]:
        """Run the statements on a separate connection and return the rows of each."""
        async with self.client(database) as client:
            return [[tuple(row) for row in await client.fetch(each)] for each in statements]

    @asynccontextmanager
    async def client(self, database: str = "postgres") -> AsyncIterator[Any]:
        """Yield an `asyncpg` connection."""
        import asyncpg

        connection = await asyncpg.connect(
            host="127.0.0.1", port=self.port, user="tester", password=PASSWORD, database=database
        )
        try:
            yield connection
        finally:
            await connection.close()

    async def _answers(self) -> bool | None:
        assert self.process is not None
        assert self.process.returncode is None, "PostgreSQL exited unexpectedly"
        try:
            await self.run("SELECT 1")
        except Exception:  # noqa: BLE001 - it starts, in whatever state
            return None
        return True


@asynccontextmanager
async def running(
    *,
    wal_level: str = "replica",
    programs: Path | None = None,
    options: tuple[str, ...] = (),
    copy_of: Path | None = None,
) -> AsyncIterator[Server]:
    """Yield a server that is new, or has a copy of a data directory. Skips without PostgreSQL."""
    programs = programs or find_programs()
    if programs is None:
        pytest.skip("PostgreSQL is not installed (Debian: postgresql)")
    if os.geteuid() == 0:
        require_account("postgres", "postgresql")  # PostgreSQL does not run as root
    folder = Path(tempfile.mkdtemp(prefix="molecule-postgresql-"))
    if os.geteuid() == 0:
        shutil.chown(folder, "postgres", "postgres")
    if copy_of is None:
        await _initialize(folder, programs)
    else:
        shutil.copytree(copy_of, folder / "data")
        for path in folder.rglob("*"):
            os.chown(path, folder.stat().st_uid, -1)
    server = Server(folder, free_port(), programs, wal_level=wal_level, options=options)
    try:
        await server.start()
        yield server
    finally:
        await server.kill()
        shutil.rmtree(folder, ignore_errors=True)


async def _initialize(folder: Path, programs: Path) -> None:
    password_file = folder / "word"
    password_file.write_text(PASSWORD)
    password_file.chmod(0o644)
    initdb = await asyncio.create_subprocess_exec(
        *as_owner(),
        str(programs / "initdb"),
        *("-D", str(folder / "data"), "-U", "tester", "-A", "scram-sha-256"),
        *("--pwfile", str(password_file), "-E", "UTF8", "--locale", "C"),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        cwd=folder,
    )
    output, _ = await initdb.communicate()
    assert initdb.returncode == 0, output.decode()


@asynccontextmanager
async def standby_of(primary: Server) -> AsyncIterator[Server]:
    """Yield a streaming standby that can copy the primary's logical slots."""
    folder = Path(tempfile.mkdtemp(prefix="molecule-postgresql-"))
    os.chown(folder, primary.folder.stat().st_uid, -1)
    copy = await asyncio.create_subprocess_exec(
        *as_owner(),
        str(primary.programs / "pg_basebackup"),
        *("-d", primary.url.replace("@", f":{PASSWORD}@"), "-D", str(folder / "data")),
        *("--write-recovery-conf", "--create-slot", "--slot=standby"),
        *("--checkpoint=fast", "--no-sync"),
        cwd=folder,
    )
    assert await copy.wait() == 0
    options = ("hot_standby_feedback=on",)
    standby = Server(folder, free_port(), primary.programs, None, "logical", options)
    try:
        await standby.start()
        yield standby
    finally:
        await standby.kill()
        shutil.rmtree(folder, ignore_errors=True)


@asynccontextmanager
async def pooler(server: Server) -> AsyncIterator[Server]:
    """Yield PgBouncer in transaction mode, in front of the server."""

    def arguments(folder: Path, port: int) -> tuple[str, ...]:
        folder.chmod(0o755)
        (folder / "users").write_text(f'"tester" "{PASSWORD}"\n')
        (folder / "pgbouncer.ini").write_text(
            f"[databases]\npostgres = host=127.0.0.1 port={server.port}\n[pgbouncer]\n"
            f"listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            f"auth_type = scram-sha-256\nauth_file = {folder}/users\n"
            "pool_mode = transaction\ndefault_pool_size = 2\nserver_round_robin = 1\n"
        )
        return (*(("-u", "postgres") if os.geteuid() == 0 else ()), str(folder / "pgbouncer.ini"))

    async def answers(port: int) -> bool:
        return bool(await Server(server.folder, port, server.programs).run("COMMIT"))

    async with servers.running("pgbouncer", "pgbouncer", arguments, answers) as program:
        yield Server(server.folder, program.port, server.programs)


def newest_programs() -> Path:
    """Return the directory of PostgreSQL 17 or newer. Skips the test if it is not installed."""
    if not (_NEWEST / "initdb").exists():
        pytest.skip("PostgreSQL 17 is not installed (conda-forge: postgresql)")
    return _NEWEST.resolve()


def find_programs() -> Path | None:
    """Return the directory of the PostgreSQL programs, or None if it is not installed."""
    places = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), reverse=True)
    on_path = shutil.which("initdb")
    return places[0].parent if places else Path(on_path).parent if on_path else None


def as_owner() -> tuple[str, ...]:
    """Return the command prefix that runs a program as the owner of the data."""
    if os.geteuid() == 0:
        return (*_AS_POSTGRES, *_DIE_WITH_PARENT)
    return ("setpriv", *_DIE_WITH_PARENT) if shutil.which("setpriv") else ()
