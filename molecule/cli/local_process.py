"""Start each local node in its own process session, then find and signal that session.

A node's session consists of its supervisor and every process that the supervisor started.

Invariant: signals go only to sessions whose leader was started by Molecule. A PID alone does not
prove this, because PIDs are reused.
"""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule import kernel_calls
from molecule.cli import nurseries
from molecule.cli.waiting import NotInTime, until

_PROCESSES: Final = Path("/proc")
_KILLED_WITHIN_S: Final = 60.0
"""A killed process needs CPU time to exit, which can take a while on a busy machine."""


@dataclass(frozen=True, slots=True)
class ProcessMark:
    """Identifies a process despite PID reuse: its PID and its start time in ticks since boot."""

    pid: int
    started_ticks: int


@dataclass(frozen=True, slots=True)
class Member:
    """A live process in a node's session."""

    pid: int
    command: str
    state: str


@dataclass(frozen=True, slots=True)
class _Stat:
    state: str
    session: int
    started_ticks: int


def start(command: Sequence[str], *, log: Path, environ: Mapping[str, str]) -> ProcessMark:
    """Start a process as the leader of a new session, appending its output to `log`."""
    log.parent.mkdir(parents=True, exist_ok=True)
    handle = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    try:
        pid = nurseries.start(command, log=handle, environ=environ)
    except nurseries.NoNursery:
        started = subprocess.Popen(  # noqa: S603  # runs Molecule itself
            command,
            env=environ,
            stdin=subprocess.DEVNULL,
            stdout=handle,
            stderr=handle,
            start_new_session=True,
        )
        pid = started.pid
        started.returncode = 0  # The process outlives this object; `_reap` collects it.
    finally:
        os.close(handle)
    stat = _stat(pid)
    return ProcessMark(pid, stat.started_ticks if stat else 0)


def own() -> ProcessMark:
    """Return the identity of the current process."""
    stat = _stat(os.getpid())
    return ProcessMark(os.getpid(), stat.started_ticks if stat else 0)


def is_running(mark: ProcessMark) -> bool:
    """Return whether this exact process is alive and not a zombie."""
    _reap(mark.pid)
    stat = _stat(mark.pid)
    return stat is not None and stat.started_ticks == mark.started_ticks and stat.state not in "ZX"


def members(mark: ProcessMark) -> list[Member]:
    """Return the live processes of the session that this process leads or led.

    Members can outlive a killed leader, but none is older than the leader. If the leader's PID now
    has a different start time, the PID has been reused and the session is gone.
    """
    _reap(mark.pid)
    leader = _stat(mark.pid)
    if leader is not None and leader.started_ticks != mark.started_ticks:
        return []
    found = []
    for pid in _of_session(mark.pid):
        stat = _stat(pid)
        if (
            stat is not None
            and stat.session == mark.pid
            and stat.started_ticks >= mark.started_ticks
            and stat.state not in "ZX"
        ):
            found.append(Member(pid, _command(pid), stat.state))
    return sorted(found, key=lambda member: member.pid)


def signal_all(mark: ProcessMark, number: signal.Signals) -> int:
    """Signal every process of the session and return how many were reached.

    Two passes are made, to catch processes that were starting during the first.
    """
    reached: set[int] = set()
    for _ in range(2):
        reached |= {each.pid for each in members(mark) if send(mark, each.pid, number)}
    return len(reached)


def send(mark: ProcessMark, pid: int, number: signal.Signals) -> bool:
    """Signal one process of the session. Return False if it has exited or its PID was reused."""
    try:
        process = kernel_calls.pidfd_open(pid)
    except ProcessLookupError:
        return False
    try:
        # Check after opening the pidfd, so that the checked process is the one that is signalled.
        stat = _stat(pid)
        if stat is None or stat.session != mark.pid or stat.state in "ZX":
            return False
        kernel_calls.pidfd_send_signal(process, number)
    except ProcessLookupError:
        return False
    finally:
        os.close(process)
    return True


async def stop(mark: ProcessMark, *, grace_s: float) -> None:
    """Send SIGTERM to the session leader, then kill whatever remains after `grace_s`."""
    if is_running(mark):
        send(mark, mark.pid, signal.SIGCONT)
        send(mark, mark.pid, signal.SIGTERM)
    with contextlib.suppress(NotInTime):
        await until_gone(mark, within_s=grace_s)
    signal_all(mark, signal.SIGKILL)
    await until_gone(mark, within_s=_KILLED_WITHIN_S)


async def until_gone(mark: ProcessMark, *, within_s: float) -> None:
    """Wait until every process of the session has exited."""

    async def look() -> bool | None:
        return None if members(mark) else True

    await until(look, what=f"process {mark.pid} and its children to exit", within_s=within_s)


def _of_session(session: int) -> Iterator[int]:
    """Yield the PIDs that may belong to a session.

    This scans hundreds of processes many times per second, and `getsid` is about 100 times cheaper
    than reading each `stat` file.
    """
    for name in os.listdir(_PROCESSES):  # noqa: PTH208 - as paths they would cost more than the call
        if name.isdigit():
            with contextlib.suppress(OSError):
                if os.getsid(int(name)) == session:
                    yield int(name)


def _stat(pid: int) -> _Stat | None:
    try:
        text = (_PROCESSES / str(pid) / "stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return None
    fields = text.rpartition(")")[2].split()
    return _Stat(state=fields[0], session=int(fields[3]), started_ticks=int(fields[19]))


def _command(pid: int) -> str:
    try:
        raw = (_PROCESSES / str(pid) / "cmdline").read_bytes()
    except OSError:
        return ""
    return raw.replace(b"\0", b" ").decode(errors="replace").strip()


def _reap(pid: int) -> None:
    """Reap a dead child process. Do nothing if the process is not a child of this one."""
    with contextlib.suppress(ChildProcessError):
        os.waitpid(pid, os.WNOHANG)
