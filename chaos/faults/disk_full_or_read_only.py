"""Fill a node's dedicated disk, or make it read-only.

A full disk is confirmed when the node reports it as full. A read-only disk is confirmed when the
kernel rejects a write and the node logs the error.
"""

import asyncio
import errno
import random
import signal
import time
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner import volumes
from chaos.runner.cluster_under_test import READY_WITHIN_S, ClusterUnderTest, Requirement
from molecule.cli.client.polling import PollTimeout, poll_until

_CONFIRM_WITHIN_S: Final = 20.0
_SECONDS: Final = (1.0, 5.0)
_GREEDY_PROBABILITY: Final = 0.5
"""The probability that the fault also takes the space of the released reserve."""
_GREEDY_EVERY_S: Final = 0.05
_FULL: Final = "no_submissions"
_READ_ONLY_MARKERS: Final = ("read-only", "readonly")


@dataclass(slots=True)
class DiskFull:
    """Fills the disk of a node as another program would, and frees the space later."""

    nodes: tuple[str, ...]
    seconds: float
    is_greedy: bool
    """Also take the space that the node releases from its reserve."""
    unseats: bool = False
    """A leader with a full disk hands over leadership, but only if another voter is healthy."""
    kind: str = "disk_full"
    seen_within_s: float = _CONFIRM_WITHIN_S

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Fill the disks to the last block."""
        for node in self.nodes:
            cluster.volumes[node].fill()

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that each node reports its disk as full, and record the free space."""
        free = {node: cluster.volumes[node].free_bytes() for node in self.nodes}
        try:
            await _wait_for_level(cluster, self.nodes, is_full=True, within_s=self.seen_within_s)
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {free}") from None
        end_s = time.monotonic() + self.seconds
        while time.monotonic() < end_s:
            await asyncio.sleep(_GREEDY_EVERY_S)
            if self.is_greedy:
                for node in self.nodes:
                    cluster.volumes[node].fill()
        left = {node: cluster.volumes[node].free_bytes() for node in self.nodes}
        evidence = {"is_greedy": self.is_greedy, "level": _FULL}
        return {**evidence, "free_bytes": free, "free_bytes_at_the_end": left}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Free the space, and start any node that could not start without it."""
        for node in self.nodes:
            cluster.volumes[node].remove_filler()
        for node in self.nodes:
            await cluster.ensure_running(node)
        await _wait_for_level(cluster, self.nodes, is_full=False, within_s=READY_WITHIN_S)
        await cluster.wait_until_ready(*self.nodes)


@dataclass(slots=True)
class ReadOnlyDisk:
    """Aborts a node's file system, which then rejects every write until it is remounted."""

    nodes: tuple[str, ...]
    unseats: bool
    kind: str = "read_only"
    seen_within_s: float = _CONFIRM_WITHIN_S
    _log_bytes: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Abort the file system while the node's files are open."""
        (node,) = self.nodes
        cluster.down.add(node)
        self._log_bytes = cluster.local.node(node).log.stat().st_size
        cluster.volumes[node].fail()

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the kernel rejects a write and that the node logs the error."""
        (node,) = self.nodes
        try:
            (cluster.volumes[node].root / "probe").touch()
        except OSError as error:
            refused = errno.errorcode[error.errno or 0]
        else:
            raise NotConfirmed("a file could still be created")

        async def poll() -> str | None:
            with cluster.local.node(node).log.open(encoding="utf-8", errors="replace") as log:
                log.seek(self._log_bytes)
                lines = [
                    line for line in log if any(word in line.lower() for word in _READ_ONLY_MARKERS)
                ]
            return lines[0].strip() if lines else None

        try:
            report = await poll_until(
                poll, what="the node to log a read-only error", within_s=self.seen_within_s
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        return {"errno": refused, "told": report[:500]}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Kill the node, check and remount its disk, and restart it."""
        (node,) = self.nodes
        cluster.signal(node, signal.SIGKILL)
        await cluster.wait_until_exited(node)
        await cluster.volumes[node].repair()
        await cluster.start(node)


async def _wait_for_level(
    cluster: ClusterUnderTest, nodes: tuple[str, ...], *, is_full: bool, within_s: float
) -> None:
    async def poll() -> bool | None:
        for node in nodes:
            report = await cluster.get(node, "/api/v1/retention")
            if not isinstance(report, dict) or (report.get("level") == _FULL) is not is_full:
                return None
        return True

    what = (
        "the node to report its disk as full"
        if is_full
        else "the node to stop reporting its disk as full"
    )
    await poll_until(poll, what=what, within_s=within_s)


def _make_disk_full(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return DiskFull(nodes, rng.choice(_SECONDS), is_greedy=rng.random() < _GREEDY_PROBABILITY)


def _make_read_only(_rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    return ReadOnlyDisk(nodes, unseats=aim is VictimRole.LEADER)


_NEEDS: Final = frozenset({Requirement.VOLUMES})
_NODES: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = (
    FaultKind(
        "disk_full",
        (*_NODES, VictimRole.ALL),
        _make_disk_full,
        volumes.unavailable_reason,
        needs=_NEEDS,
    ),
    FaultKind("read_only", _NODES, _make_read_only, volumes.unavailable_reason, needs=_NEEDS),
)
