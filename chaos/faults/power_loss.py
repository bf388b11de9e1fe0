"""Simulate power loss: a node's processes die and its disk loses all unsynced data.

The evidence is a witness file that is written just before, never synced, and missing afterwards.

Invariant: the processes are killed first, because in a real power loss no program sees a disk
error.
"""

import asyncio
import random
import shutil
import signal
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from chaos.faults import disk_corruption, fsync_faults
from chaos.faults.base import DataLossFault, Fault, FaultKind, NotConfirmed, VictimRole
from chaos.faults.fsync_faults import SyncFault
from chaos.runner import volumes
from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement, log_lines
from chaos.runner.volumes import Volume
from molecule.cli.client.polling import PollTimeout, poll_until

_DOWN_S: Final = (0.2, 2.0)
_LIES_S: Final = (1.0, 3.0)
_CONFIRM_WITHIN_S: Final = 20.0
_WITNESS: Final = "unsynced"
_WRITTEN: Final = b"never synced\n" * 1_000
_BACKUP: Final = "data.kept"
_NOTICED: Final = ("disk_is_older", "journal_end_lost")


@dataclass(slots=True)
class PowerLoss(DataLossFault):
    """Cuts the power of some nodes at once, then checks their disks and restarts them."""

    nodes: tuple[str, ...]
    unseats: bool
    down_s: float
    kind: str = "power_loss"
    _killed: dict[str, int] = field(default_factory=dict)
    _powered_off: set[str] = field(default_factory=set)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill the nodes and cut their disks immediately, so that a running sync may be lost."""
        cluster.down |= set(self.nodes)
        for node in self.nodes:
            self._killed[node] = cluster.signal(node, signal.SIGKILL)
        for node in self.nodes:
            self._powered_off.add(node)
            cut_power(cluster.volumes[node])

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that processes were killed and that each disk lost its last write."""
        if missed := [node for node, count in self._killed.items() if not count]:
            raise NotConfirmed(f"no process was running on {', '.join(missed)}")
        await asyncio.sleep(self.down_s)
        await self._restore_power(cluster)
        return {
            "processes_killed": sum(self._killed.values()),
            "unsynced_bytes_lost": {node: lost_bytes(cluster.volumes[node]) for node in self.nodes},
            "down_s": self.down_s,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restart the nodes with whatever their disks retained."""
        await self._restore_power(cluster)
        await cluster.start(*self.nodes)

    async def _restore_power(self, cluster: ClusterUnderTest) -> None:
        for node in sorted(self._powered_off):
            await cluster.wait_until_exited(node)
            await power_on(cluster.volumes[node])
            self._powered_off.remove(node)


@dataclass(slots=True)
class LyingFsync:
    """Makes one voter's syncs succeed without syncing, and then cuts its power.

    Such a disk is outside the durability guarantee, but the voter must detect the loss when it
    restarts.
    """

    nodes: tuple[str, ...]
    syncs: SyncFault
    unseats: bool = False
    kind: str = "sync_lies"
    _is_powered_off: bool = False
    _log_bytes: int | None = None
    """The size of the node's log when it was restarted."""

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Start skipping the node's syncs."""
        await self.syncs.begin(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that syncs were skipped, data was lost, and the node reports the loss."""
        (node,) = self.nodes
        place, volume = cluster.local.node(node), cluster.volumes[node]
        lies = await self.syncs.confirm(cluster)
        cluster.down.add(node)
        # Kill it while syncs are still skipped: one real sync would make all earlier writes
        # durable.
        cluster.signal(node, signal.SIGKILL)
        await self.syncs.detach()
        await cluster.wait_until_exited(node)
        await asyncio.to_thread(disk_corruption.back_up, place.data, place.folder / _BACKUP)
        self._is_powered_off = True
        cut_power(volume)
        await power_on(volume)
        self._is_powered_off = False
        lost = lost_bytes(volume)
        self._log_bytes = offset = place.log.stat().st_size
        cluster.launch(node)

        async def poll() -> str | None:
            return _find_loss_report(place.log, offset)

        try:
            report = await poll_until(
                poll, what="the node to report the lost data", within_s=_CONFIRM_WITHIN_S
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        return {
            "syncs_left_out": lies["syncs_changed"],
            "unsynced_bytes_lost": lost,
            "told": report,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Let the node catch up from its peers; restore its files if it refuses to start."""
        (node,) = self.nodes
        place = cluster.local.node(node)
        await self.syncs.detach()
        if self._is_powered_off:
            await power_on(cluster.volumes[node])
        if self._log_bytes is not None and disk_corruption.startup_refusal(
            place.log, self._log_bytes
        ):
            await cluster.wait_until_exited(node)
            await asyncio.to_thread(disk_corruption.restore, place.folder / _BACKUP, place.data)
        await cluster.ensure_running(node)
        shutil.rmtree(place.folder / _BACKUP, ignore_errors=True)


def cut_power(volume: Volume) -> None:
    """Write the witness file that `lost_bytes` inspects, then cut the disk's power."""
    (volume.root / _WITNESS).write_bytes(_WRITTEN)
    volume.lose_power()


async def power_on(volume: Volume) -> None:
    """Check and remount a disk that is not in use."""
    await volume.repair()
    # The filler file of an earlier fault reappears if its deletion had not been synced.
    volume.remove_filler()


def lost_bytes(volume: Volume) -> int:
    """Return how much of the witness file was lost; raise `NotConfirmed` if none was."""
    witness = volume.root / _WITNESS
    left = witness.read_bytes().rstrip(b"\0") if witness.exists() else b""
    witness.unlink(missing_ok=True)
    if left == _WRITTEN:
        raise NotConfirmed(f"{witness} was never synced but survived the power loss")
    return len(_WRITTEN) - len(left)


def tracing_unavailable_reason() -> str:
    """Return why power loss cannot be combined with strace here, or an empty string."""
    return volumes.unavailable_reason() or fsync_faults.unavailable_reason()


def _find_loss_report(log: Path, offset: int) -> str | None:
    lines, _ = log_lines(log, offset)
    events = (str(line["msg"]) for line in lines if line.get("msg") in _NOTICED)
    return disk_corruption.startup_refusal(log, offset) or next(events, None)


def make_power_loss(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    """Build a power loss of random duration for these nodes."""
    return PowerLoss(nodes, aim is VictimRole.LEADER, round(rng.uniform(*_DOWN_S), 1))


def _make_lying_fsync(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    syncs = SyncFault("sync_lies", nodes, False, "retval=0", "(INJECTED)", rng.choice(_LIES_S))
    return LyingFsync(nodes, syncs, aim is VictimRole.LEADER)


_NEEDS: Final = frozenset({Requirement.VOLUMES})
_SINGLE_NODE_ROLES: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = (
    FaultKind(
        "power_loss",
        (*_SINGLE_NODE_ROLES, VictimRole.TWO, VictimRole.ALL),
        make_power_loss,
        volumes.unavailable_reason,
        is_long=True,
        needs=_NEEDS,
    ),
    FaultKind(
        "sync_lies",
        _SINGLE_NODE_ROLES,
        _make_lying_fsync,
        tracing_unavailable_reason,
        is_long=True,
        needs=_NEEDS,
        is_exclusive=True,
    ),
)
