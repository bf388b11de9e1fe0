"""Kill or freeze the processes of a local cluster, confirmed by the process table.

Invariant: only processes of this cluster are signalled, and a stopped process is always resumed.
"""

import asyncio
import signal
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.chaos.faults import NotConfirmed, NotHealed
from molecule.cli import local_process
from molecule.cli.failures import Failure
from molecule.cli.local import LocalCluster, LocalError
from molecule.cli.local_process import Member, ProcessMark
from molecule.cli.waiting import NotInTime, until

_SEEN_WITHIN_S: Final = 30.0
_ANOTHER_WITHIN_S: Final = 60.0
_READY_WITHIN_S: Final = 180.0
_WORKER: Final = "molecule.worker"
_STOPPED: Final = "T"


@dataclass(slots=True)
class Kill:
    """Sends SIGKILL to every process of some nodes, and restarts the nodes after a delay."""

    local: LocalCluster
    nodes: tuple[str, ...]
    down_s: float
    _marks: dict[str, ProcessMark] = field(default_factory=dict)
    _there: int = 0

    async def begin(self) -> None:
        """Kill all processes of the victims."""
        self._marks = _marks(self.local, self.nodes)
        for mark in self._marks.values():
            # Count first: children often die with their supervisor before they are signalled.
            self._there += len(local_process.members(mark))
            local_process.signal_all(mark, signal.SIGKILL)

    async def confirm(self) -> dict[str, Any]:
        """Confirm that all of the victims' processes are gone, then wait for `down_s`."""
        missing = [node for node in self.nodes if node not in self._marks]
        if missing:
            raise NotConfirmed(f"{', '.join(missing)} was not running")
        for node, mark in self._marks.items():
            try:
                await local_process.until_gone(mark, within_s=_SEEN_WITHIN_S)
            except NotInTime as error:
                raise NotConfirmed(f"{node}: {error}") from None
        await asyncio.sleep(self.down_s)
        return {"processes_killed": self._there, "processes_left": 0, "down_s": self.down_s}

    async def end(self) -> None:
        """Restart the victims."""
        await revive(self.local, self.nodes)


@dataclass(slots=True)
class KillWorker:
    """Sends SIGKILL to one worker of a node, which the supervisor then replaces."""

    local: LocalCluster
    node: str
    _pid: int = 0
    _before: frozenset[int] = frozenset()

    async def begin(self) -> None:
        """Kill one worker process."""
        mark = self.local.mark(self.local.node(self.node))
        found = self._workers()
        if mark is None or not found:
            raise NotConfirmed(f"{self.node} has no worker")
        self._before = frozenset(member.pid for member in found)
        self._pid = found[0].pid
        local_process.send(mark, self._pid, signal.SIGKILL)

    async def confirm(self) -> dict[str, Any]:
        """Confirm that the worker is gone and that a new one has started."""

        async def look() -> int | None:
            pids = {member.pid for member in self._workers()}
            fresh = pids - self._before
            return min(fresh) if fresh and self._pid not in pids else None

        try:
            another = await until(look, what="a replacement worker", within_s=_ANOTHER_WITHIN_S)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        return {"killed": self._pid, "started": another}

    async def end(self) -> None:
        """Wait until the node is ready; its supervisor has replaced the worker."""
        await revive(self.local, (self.node,))

    def _workers(self) -> list[Member]:
        mark = self.local.mark(self.local.node(self.node))
        found = local_process.members(mark) if mark is not None else []
        return [one for one in found if _WORKER in one.command.split()]


@dataclass(slots=True)
class Freeze:
    """Sends SIGSTOP to every process of some nodes, and SIGCONT after a delay."""

    local: LocalCluster
    nodes: tuple[str, ...]
    seconds: float
    _marks: dict[str, ProcessMark] = field(default_factory=dict)
    _reached: set[int] = field(default_factory=set)

    async def begin(self) -> None:
        """Stop every process, in two passes to catch processes that are just starting."""
        self._marks = _marks(self.local, self.nodes)
        for _ in range(2):
            for mark in self._marks.values():
                for member in local_process.members(mark):
                    if local_process.send(mark, member.pid, signal.SIGSTOP):
                        self._reached.add(member.pid)

    async def confirm(self) -> dict[str, Any]:
        """Confirm that the processes are stopped, both now and at the end of the freeze.

        A worker whose lease expires during the freeze is killed by its timer and no longer counts.
        Its node must still be running.
        """
        missing = [node for node in self.nodes if node not in self._marks]
        if missing:
            raise NotConfirmed(f"{', '.join(missing)} was not running")

        async def look() -> int | None:
            states = self._states()
            return len(states) if states and set(states) == {_STOPPED} else None

        try:
            stopped = await until(
                look, what="stopped processes", within_s=_SEEN_WITHIN_S, pause_s=0.01
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        awake = [state for state in self._states() if state != _STOPPED]
        if awake:
            raise NotConfirmed(f"{len(awake)} of {stopped} processes did not stay stopped")
        ended = [node for node, mark in self._marks.items() if not local_process.is_running(mark)]
        if ended:
            raise NotConfirmed(f"{', '.join(ended)} exited while frozen")
        stayed = len(self._states())
        return {"stopped_processes": stopped, "until_the_end": stayed, "seconds": self.seconds}

    async def end(self) -> None:
        """Resume the victims."""
        await revive(self.local, self.nodes)

    def _states(self) -> list[str]:
        return [one.state for one in self._members() if one.pid in self._reached]

    def _members(self) -> list[Member]:
        return [one for mark in self._marks.values() for one in local_process.members(mark)]


async def revive(local: LocalCluster, nodes: tuple[str, ...]) -> None:
    """Resume stopped processes, restart dead nodes and wait until all nodes are ready.

    Raises `NotHealed` if any node does not become ready. The other nodes are still healed.
    """
    failed: dict[str, str] = {}
    for step in (_let_go, _start_if_gone, _wait):
        for node in nodes:
            if node in failed:
                continue
            try:
                await step(local, node)
            except Failure as error:
                failed[node] = f"{error}: {error.why}"
            except (LocalError, NotInTime, OSError) as error:
                failed[node] = str(error)
    if failed:
        raise NotHealed("\n".join(failed.values()))


async def _let_go(local: LocalCluster, node: str) -> None:
    mark = local.mark(local.node(node))
    if mark is not None:
        local_process.signal_all(mark, signal.SIGCONT)


async def _start_if_gone(local: LocalCluster, node: str) -> None:
    mark = local.mark(local.node(node))
    if mark is None or not local_process.is_running(mark):
        await _start_anew(local, node, mark)


async def _wait(local: LocalCluster, node: str) -> None:
    await local.ready(local.node(node), within_s=_READY_WITHIN_S)


async def _start_anew(local: LocalCluster, node: str, left: ProcessMark | None) -> None:
    """Restart a node, first killing orphaned processes that still hold its ports."""
    if left is not None:
        local_process.signal_all(left, signal.SIGKILL)
        await local_process.until_gone(left, within_s=_SEEN_WITHIN_S)
    # The first start takes seconds and must not block the clients on this event loop.
    await asyncio.to_thread(local.start, local.node(node))


def _marks(local: LocalCluster, nodes: tuple[str, ...]) -> dict[str, ProcessMark]:
    found = {node: local.mark(local.node(node)) for node in nodes}
    return {node: mark for node, mark in found.items() if mark is not None}
