"""Run a server program in a temporary folder, on a free loopback port."""

import asyncio
import pwd
import shutil
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import psutil
import pytest

from molecule.cli.client.polling import poll_until
from tests.ports import free_port

DIE_WITH_PARENT: Final = ("setpriv", "--pdeathsig", "KILL") if shutil.which("setpriv") else ()
"""A command prefix that makes the kernel kill the server when the test process dies."""

WITHIN_S: Final = 300.0
"""The time allowed for a server to start on a busy machine."""


@dataclass
class Program:
    """A server program that tests can kill and restart."""

    command: Sequence[str]
    folder: Path
    port: int
    answers: Callable[[int], Awaitable[bool]]
    process: asyncio.subprocess.Process | None = field(default=None, repr=False)

    async def start(self) -> None:
        """Start the server and wait until it responds."""
        with (self.folder / "told").open("ab") as log:
            self.process = await asyncio.create_subprocess_exec(
                *(*DIE_WITH_PARENT, *self.command),
                stdin=asyncio.subprocess.DEVNULL,  # smbd exits when an inherited pipe closes.
                stdout=log,
                stderr=log,
                cwd=self.folder,
                # Ctrl-C must reach only the test run, which then stops its servers.
                start_new_session=True,
            )
        await poll_until(self._answers, what=f"{self.command[0]} to start", within_s=WITHIN_S)

    async def kill(self) -> None:
        """Kill the server without a clean shutdown."""
        if self.process is not None:
            await kill(self.process)
            self.process = None

    async def _answers(self) -> bool | None:
        assert self.process is not None
        assert self.process.returncode is None, (self.folder / "told").read_text()
        try:
            return await self.answers(self.port) or None
        except Exception:  # noqa: BLE001 - it starts, in whatever state
            return None


@asynccontextmanager
async def running(
    name: str,
    package: str,
    arguments: Callable[[Path, int], Sequence[str]],
    answers: Callable[[int], Awaitable[bool]],
) -> AsyncIterator[Program]:
    """Run a new server, or skip the test if it is not installed. CI fails on skips."""
    found = path_of(name)
    if found is None:
        pytest.skip(f"{name} is not installed (Debian: {package})")
    folder = Path(tempfile.mkdtemp(prefix=f"molecule-{name}-"))
    port = free_port()
    try:
        program = Program((found, *arguments(folder, port)), folder, port, answers)
        try:
            await program.start()
            yield program
        finally:
            await program.kill()
    finally:
        shutil.rmtree(folder, ignore_errors=True)


async def accepts(port: int) -> bool:
    """Return True if the port accepts a connection, and otherwise raise `OSError`."""
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.close()
    return True


async def kill(process: asyncio.subprocess.Process) -> None:
    """Kill a process and its descendants, which would otherwise keep serving clients."""
    left: list[psutil.Process] = []
    with suppress(psutil.NoSuchProcess):
        first = psutil.Process(process.pid)
        first.suspend()  # so that it cannot start more children
        # Suspend the children too, or one could notice another's death and notify its client.
        # Repeat, because they may fork before they are suspended.
        while new_children := [each for each in first.children(recursive=True) if each not in left]:
            left += new_children
            for each in new_children:
                with suppress(psutil.NoSuchProcess):
                    each.suspend()
        for each in (*left, first):
            with suppress(psutil.NoSuchProcess):
                each.kill()
    await process.wait()

    async def are_gone() -> bool | None:
        return not any(map(_lives, left)) or None

    await poll_until(are_gone, what="the server to exit", within_s=WITHIN_S, pause_s=0.01)


def _lives(process: psutil.Process) -> bool:
    try:
        return bool(process.is_running() and process.status() != psutil.STATUS_ZOMBIE)
    except psutil.NoSuchProcess:
        return False


def require_account(name: str, package: str) -> None:
    """Skip unless the system account that a server's Debian package creates exists."""
    try:
        pwd.getpwnam(name)
    except KeyError:
        pytest.skip(f"the system user {name} does not exist (Debian: {package})")


def path_of(name: str) -> str | None:
    """Return the path of a program, or None if it is not installed."""
    return shutil.which(name) or shutil.which(name, path="/usr/sbin")
