"""Make fsync fail or stall, by attaching strace to a running node process.

The evidence is the strace output, which marks each altered call. If syncs fail permanently, every
process that the node starts during the fault is traced too.
"""

import asyncio
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until
from tests.connectors.programs import DIE_WITH_PARENT

_CALLS: Final = "fsync,fdatasync"
_HIT_WITHIN_S: Final = 20.0
_DETACH_WITHIN_S: Final = 3.0
_SECONDS: Final = (1.0, 6.0)
_SLOW_US: Final = (150_000, 500_000, 2_000_000)
_PERMANENT_S: Final = (3.0, 8.0)


@dataclass(slots=True)
class SyncFault:
    """Alters the sync calls of one node process for a while."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    change: str
    """The strace `inject` expression to apply to each call."""
    mark: str
    """The text with which strace marks an altered call."""
    seconds: float
    for_good: bool = False
    """Also affect restarted node processes. The first process must exit because of the failure."""
    hits_within_s: float = _HIT_WITHIN_S
    calls: str = _CALLS
    paths: tuple[Path, ...] = ()
    """Alter only calls on these files, or on all files if empty."""
    _pid: int = 0
    _record: Path | None = None
    _tracer: asyncio.subprocess.Process | None = None

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Attach strace to the node process and all of its threads."""
        processes = cluster.processes(self.nodes[0], "node")
        if not processes:
            return
        descriptor, name = tempfile.mkstemp(prefix="molecule-syncs-")
        os.close(descriptor)
        self._record = Path(name)
        arguments = ["-f", "-qq", "-o", name, "-e", f"trace={self.calls}"]
        arguments += [f"--trace-path={path}" for path in self.paths]
        self._pid = processes[0].pid
        arguments += ["-e", f"inject={self.calls}:{self.change}", "-p", str(self._pid)]
        if self.for_good:
            # A restarted process comes from the fork server, or from the supervisor if there is
            # none.
            for role in ("fork server", "supervisor"):
                for parent in cluster.processes(self.nodes[0], role):
                    arguments += ["-p", str(parent.pid)]
        self._tracer = await asyncio.create_subprocess_exec(
            *DIE_WITH_PARENT, "strace", *arguments, stderr=asyncio.subprocess.DEVNULL
        )

    async def wait_until_attached(self) -> None:
        """Wait until every thread is traced. Raises `PollTimeout`."""

        async def poll() -> bool | None:
            return _is_traced(self._pid) or None

        await poll_until(poll, what="strace", within_s=self.hits_within_s)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that a call was altered and, for a permanent failure, the process exited."""

        async def poll() -> int | None:
            return self._altered_count() or None

        async def has_ended() -> bool | None:
            members = cluster.processes(self.nodes[0], "node")
            return None if self._pid in [member.pid for member in members] else True

        try:
            await poll_until(poll, what="an altered sync call", within_s=self.hits_within_s)
            if self.for_good:
                await poll_until(
                    has_ended, what="the node process to exit", within_s=self.hits_within_s
                )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {"syncs_changed": self._altered_count(), "change": self.change}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Detach strace and wait until the node is ready.

        The supervisor restarts a node process that exited. If the failure hit during startup, the
        whole node has exited and is restarted here, as an operator would do.
        """
        await self.detach()
        if self.for_good:
            await cluster.ensure_running(self.nodes[0])
        else:
            await cluster.wait_until_ready(*self.nodes)

    async def detach(self) -> None:
        """Detach strace, so that syncs behave normally again."""
        if self._tracer is not None:
            await _stop_tracer(self._tracer)
        if self._record is not None:
            self._record.unlink(missing_ok=True)

    def read_trace(self) -> str:
        """Return the trace so far, one line per call. A call in progress has no result yet."""
        if self._record is None:
            return ""
        return self._record.read_text(encoding="utf-8", errors="replace")

    def _altered_count(self) -> int:
        return self.read_trace().count(self.mark)


def _is_traced(pid: int) -> bool:
    try:
        statuses = [one.read_text() for one in Path(f"/proc/{pid}/task").glob("*/status")]
    except OSError:
        return False  # a thread exited during the scan
    return bool(statuses) and not any("TracerPid:\t0\n" in one for one in statuses)


async def _stop_tracer(tracer: asyncio.subprocess.Process) -> None:
    """Stop strace, killing it if needed: it can hang on a thread of a dying process."""
    with contextlib.suppress(ProcessLookupError):
        tracer.send_signal(signal.SIGTERM)
    try:
        async with asyncio.timeout(_DETACH_WITHIN_S):
            await tracer.wait()
    except TimeoutError:
        with contextlib.suppress(ProcessLookupError):
            tracer.kill()
        await tracer.wait()


def unavailable_reason() -> str:
    """Return why strace cannot alter syncs here, or an empty string if it can."""
    if shutil.which("strace") is None:
        return "strace is missing; install it (Debian: apt-get install strace)"
    # Attaching to a running process needs more privileges than tracing a child.
    victim = subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE)
    try:
        tried = subprocess.run(
            ["timeout", "--signal=TERM", "1", "strace", "-qq", "-p", str(victim.pid)],
            capture_output=True,
            text=True,
            check=False,
        )
    finally:
        victim.kill()
        victim.communicate()
    if "Operation not permitted" in tried.stderr:
        return "strace cannot attach to a process here"
    return ""


def _make_failure(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    del rng
    unseats = aim is VictimRole.LEADER
    return SyncFault("sync_fails", nodes, unseats, "error=EIO:when=1", "(INJECTED)", 0.0)


def _make_permanent_failure(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    unseats, seconds = aim is VictimRole.LEADER, rng.choice(_PERMANENT_S)
    kind = "sync_fails_for_good"
    return SyncFault(kind, nodes, unseats, "error=EIO", "(INJECTED)", seconds, for_good=True)


def _make_slow(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    change = f"delay_enter={rng.choice(_SLOW_US)}"
    return SyncFault("sync_slow", nodes, False, change, "(DELAYED)", rng.choice(_SECONDS))


_AIMS: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = (
    FaultKind("sync_fails", _AIMS, _make_failure, unavailable_reason),
    FaultKind("sync_fails_for_good", _AIMS, _make_permanent_failure, unavailable_reason),
    FaultKind("sync_slow", _AIMS, _make_slow, unavailable_reason),
)
