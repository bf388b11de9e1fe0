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

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until
from tests.connectors.programs import WITH_US

_CALLS: Final = "fsync,fdatasync"
_HIT_WITHIN_S: Final = 20.0
_LETS_GO_WITHIN_S: Final = 3.0
_SECONDS: Final = (1.0, 6.0)
_SLOW_US: Final = (150_000, 500_000, 2_000_000)
_FOR_GOOD_S: Final = (3.0, 8.0)


@dataclass(slots=True)
class Syncs:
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

    async def begin(self, site: Site) -> None:
        """Attach strace to the node process and all of its threads."""
        found = site.members(self.nodes[0], "node")
        if not found:
            return
        descriptor, name = tempfile.mkstemp(prefix="molecule-syncs-")
        os.close(descriptor)
        self._record = Path(name)
        arguments = ["-f", "-qq", "-o", name, "-e", f"trace={self.calls}"]
        arguments += [f"--trace-path={path}" for path in self.paths]
        self._pid = found[0].pid
        arguments += ["-e", f"inject={self.calls}:{self.change}", "-p", str(self._pid)]
        if self.for_good:
            # A restarted process comes from the fork server, or from the supervisor if there is
            # none.
            for role in ("fork server", "supervisor"):
                for parent in site.members(self.nodes[0], role):
                    arguments += ["-p", str(parent.pid)]
        self._tracer = await asyncio.create_subprocess_exec(
            *WITH_US, "strace", *arguments, stderr=asyncio.subprocess.DEVNULL
        )

    async def attached(self) -> None:
        """Wait until every thread is traced. Raises `NotInTime`."""

        async def look() -> bool | None:
            return _is_traced(self._pid) or None

        await until(look, what="strace", within_s=self.hits_within_s)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that a call was altered and, for a permanent failure, the process exited."""

        async def look() -> int | None:
            return self._changed() or None

        async def has_ended() -> bool | None:
            members = site.members(self.nodes[0], "node")
            return None if self._pid in [member.pid for member in members] else True

        try:
            await until(look, what="an altered sync call", within_s=self.hits_within_s)
            if self.for_good:
                await until(has_ended, what="the node process to exit", within_s=self.hits_within_s)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {"syncs_changed": self._changed(), "change": self.change}

    async def end(self, site: Site) -> None:
        """Detach strace and wait until the node is ready.

        The supervisor restarts a node process that exited. If the failure hit during startup, the
        whole node has exited and is restarted here, as an operator would do.
        """
        await self.let_go()
        if self.for_good:
            await site.back(self.nodes[0])
        else:
            await site.ready(*self.nodes)

    async def let_go(self) -> None:
        """Detach strace, so that syncs behave normally again."""
        if self._tracer is not None:
            await _let_go(self._tracer)
        if self._record is not None:
            self._record.unlink(missing_ok=True)

    def recorded(self) -> str:
        """Return the trace so far, one line per call. A call in progress has no result yet."""
        if self._record is None:
            return ""
        return self._record.read_text(encoding="utf-8", errors="replace")

    def _changed(self) -> int:
        return self.recorded().count(self.mark)


def _is_traced(pid: int) -> bool:
    try:
        told = [one.read_text() for one in Path(f"/proc/{pid}/task").glob("*/status")]
    except OSError:
        return False  # a thread exited during the scan
    return bool(told) and not any("TracerPid:\t0\n" in one for one in told)


async def _let_go(tracer: asyncio.subprocess.Process) -> None:
    """Stop strace, killing it if needed: it can hang on a thread of a dying process."""
    with contextlib.suppress(ProcessLookupError):
        tracer.send_signal(signal.SIGTERM)
    try:
        async with asyncio.timeout(_LETS_GO_WITHIN_S):
            await tracer.wait()
    except TimeoutError:
        with contextlib.suppress(ProcessLookupError):
            tracer.kill()
        await tracer.wait()


def why_not() -> str:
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


def _fails(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    del rng
    unseats = aim is Aim.LEADER
    return Syncs("sync_fails", nodes, unseats, "error=EIO:when=1", "(INJECTED)", 0.0)


def _fails_for_good(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    unseats, seconds = aim is Aim.LEADER, rng.choice(_FOR_GOOD_S)
    kind = "sync_fails_for_good"
    return Syncs(kind, nodes, unseats, "error=EIO", "(INJECTED)", seconds, for_good=True)


def _slow(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    change = f"delay_enter={rng.choice(_SLOW_US)}"
    return Syncs("sync_slow", nodes, False, change, "(DELAYED)", rng.choice(_SECONDS))


_AIMS: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = (
    FaultKind("sync_fails", _AIMS, _fails, why_not),
    FaultKind("sync_fails_for_good", _AIMS, _fails_for_good, why_not),
    FaultKind("sync_slow", _AIMS, _slow, why_not),
)
