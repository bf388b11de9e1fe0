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

from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cli.local import fork_server_client
from molecule.support import kernel_calls

_PROCESSES: Final = Path("/proc")
_KILLED_WITHIN_S: Final = 60.0
"""How long to wait for a killed process to exit. Exiting needs CPU time, which can be scarce on a
busy machine.
"""


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    """Identifies a process despite PID reuse: its PID and its start time in ticks since boot."""

    pid: int
    started_ticks: int


@dataclass(frozen=True, slots=True)
class SessionMember:
    """A live process in a node's session."""

    pid: int
    command: str
    state: str


@dataclass(frozen=True, slots=True)
class _Stat:
    state: str
    session: int
    started_ticks: int


def start(command: Sequence[str], *, log: Path, environ: Mapping[str, str]) -> ProcessIdentity:
    """Start a process as the leader of a new session, appending its output to `log`."""
    log.parent.mkdir(parents=True, exist_ok=True)
    handle = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    try:
        pid = fork_server_client.start(command, log=handle, environ=environ)
    except fork_server_client.ForkUnavailable:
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
    return ProcessIdentity(pid, stat.started_ticks if stat else 0)


def current_process() -> ProcessIdentity:
    """Return the identity of the current process."""
    stat = _stat(os.getpid())
    return ProcessIdentity(os.getpid(), stat.started_ticks if stat else 0)


def is_running(identity: ProcessIdentity) -> bool:
    """Return whether this exact process is alive and not a zombie."""
    _reap(identity.pid)
    stat = _stat(identity.pid)
    return (
        stat is not None and stat.started_ticks == identity.started_ticks and stat.state not in "ZX"
    )


def members(identity: ProcessIdentity) -> list[SessionMember]:
    """Return the live processes of the session that this process leads or led.

    Members can outlive a killed leader, but none is older than the leader. If the leader's PID now
    has a different start time, the PID has been reused and the session is gone.
    """
    _reap(identity.pid)
    leader = _stat(identity.pid)
    if leader is not None and leader.started_ticks != identity.started_ticks:
        return []
    alive = []
    for pid in _session_pids(identity.pid):
        stat = _stat(pid)
        if (
            stat is not None
            and stat.session == identity.pid
            and stat.started_ticks >= identity.started_ticks
            and stat.state not in "ZX"
        ):
            alive.append(SessionMember(pid, _command(pid), stat.state))
    return sorted(alive, key=lambda member: member.pid)


def signal_all(identity: ProcessIdentity, signal_number: signal.Signals) -> int:
    """Signal every process of the session and return how many were reached.

    Two passes are made, to catch processes that were starting during the first.
    """
    reached: set[int] = set()
    for _ in range(2):
        reached |= {
            each.pid for each in members(identity) if send_signal(identity, each.pid, signal_number)
        }
    return len(reached)


def send_signal(identity: ProcessIdentity, pid: int, signal_number: signal.Signals) -> bool:
    """Signal one process of the session. Return False if it has exited or its PID was reused."""
    try:
        process = kernel_calls.pidfd_open(pid)
    except ProcessLookupError:
        return False
    try:
        # Check after opening the pidfd, so that the checked process is the one that is signalled.
        stat = _stat(pid)
        if stat is None or stat.session != identity.pid or stat.state in "ZX":
            return False
        kernel_calls.pidfd_send_signal(process, signal_number)
    except ProcessLookupError:
        return False
    finally:
        os.close(process)
    return True


async def stop(identity: ProcessIdentity, *, grace_s: float) -> None:
    """Send SIGTERM to the session leader, then kill whatever remains after `grace_s`."""
    if is_running(identity):
        send_signal(identity, identity.pid, signal.SIGCONT)
        send_signal(identity, identity.pid, signal.SIGTERM)
    with contextlib.suppress(PollTimeout):
        await wait_until_exited(identity, within_s=grace_s)
    signal_all(identity, signal.SIGKILL)
    await wait_until_exited(identity, within_s=_KILLED_WITHIN_S)


async def wait_until_exited(identity: ProcessIdentity, *, within_s: float) -> None:
    """Wait until every process of the session has exited."""

    async def check() -> bool | None:
        return None if members(identity) else True

    await poll_until(
        check, what=f"process {identity.pid} and its children to exit", within_s=within_s
    )


def _session_pids(session: int) -> Iterator[int]:
    """Yield the PIDs that may belong to a session.

    This scans hundreds of processes many times per second, and `getsid` is about 100 times cheaper
    than reading each `stat` file.
    """
    for name in os.listdir(_PROCESSES):  # noqa: PTH208 - Path objects are too slow here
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
