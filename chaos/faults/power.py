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

from chaos.faults import damage, disk
from chaos.faults.disk import Syncs
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnData
from chaos.runner import volumes
from chaos.runner.site import Need, Site, log_lines
from chaos.runner.volumes import Volume
from molecule.cli.waiting import NotInTime, until

_DOWN_S: Final = (0.2, 2.0)
_LIES_S: Final = (1.0, 3.0)
_SEEN_WITHIN_S: Final = 20.0
_WITNESS: Final = "unsynced"
_WRITTEN: Final = b"never synced\n" * 1_000
_KEPT: Final = "data.kept"
_NOTICED: Final = ("disk_is_older", "journal_end_lost")


@dataclass(slots=True)
class PowerLoss(OnData):
    """Cuts the power of some nodes at once, then checks their disks and restarts them."""

    nodes: tuple[str, ...]
    unseats: bool
    down_s: float
    kind: str = "power_loss"
    _killed: dict[str, int] = field(default_factory=dict)
    _dark: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Kill the nodes and cut their disks immediately, so that a running sync may be lost."""
        site.down |= set(self.nodes)
        for node in self.nodes:
            self._killed[node] = site.signal(node, signal.SIGKILL)
        for node in self.nodes:
            self._dark.add(node)
            cut(site.volumes[node])

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that processes were killed and that each disk lost its last write."""
        if missed := [node for node, count in self._killed.items() if not count]:
            raise NotConfirmed(f"no process was running on {', '.join(missed)}")
        await asyncio.sleep(self.down_s)
        await self._mend(site)
        return {
            "processes_killed": sum(self._killed.values()),
            "unsynced_bytes_lost": {node: lost_bytes(site.volumes[node]) for node in self.nodes},
            "down_s": self.down_s,
        }

    async def end(self, site: Site) -> None:
        """Restart the nodes with whatever their disks retained."""
        await self._mend(site)
        await site.start(*self.nodes)

    async def _mend(self, site: Site) -> None:
        for node in sorted(self._dark):
            await site.gone(node)
            await power_on(site.volumes[node])
            self._dark.remove(node)


@dataclass(slots=True)
class Lie:
    """Makes one voter's syncs succeed without syncing, and then cuts its power.

    Such a disk is outside the durability guarantee, but the voter must detect the loss when it
    restarts.
    """

    nodes: tuple[str, ...]
    syncs: Syncs
    unseats: bool = False
    kind: str = "sync_lies"
    _is_dark: bool = False
    _log_bytes: int | None = None
    """The size of the node's log when it was restarted."""

    async def begin(self, site: Site) -> None:
        """Start skipping the node's syncs."""
        await self.syncs.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that syncs were skipped, data was lost, and the node reports the loss."""
        (node,) = self.nodes
        place, volume = site.local.node(node), site.volumes[node]
        lies = await self.syncs.confirm(site)
        site.down.add(node)
        # Kill it while syncs are still skipped: one real sync would make all earlier writes
        # durable.
        site.signal(node, signal.SIGKILL)
        await self.syncs.let_go()
        await site.gone(node)
        await asyncio.to_thread(damage.copied, place.data, place.folder / _KEPT)
        self._is_dark = True
        cut(volume)
        await power_on(volume)
        self._is_dark = False
        lost = lost_bytes(volume)
        self._log_bytes = offset = place.log.stat().st_size
        site.launch(node)

        async def look() -> str | None:
            return _noticed(place.log, offset)

        try:
            told = await until(
                look, what="the node to report the lost data", within_s=_SEEN_WITHIN_S
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        return {"syncs_left_out": lies["syncs_changed"], "unsynced_bytes_lost": lost, "told": told}

    async def end(self, site: Site) -> None:
        """Let the node catch up from its peers; restore its files if it refuses to start."""
        (node,) = self.nodes
        place = site.local.node(node)
        await self.syncs.let_go()
        if self._is_dark:
            await power_on(site.volumes[node])
        if self._log_bytes is not None and damage.refusal(place.log, self._log_bytes):
            await site.gone(node)
            await asyncio.to_thread(damage.put_back, place.folder / _KEPT, place.data)
        await site.back(node)
        shutil.rmtree(place.folder / _KEPT, ignore_errors=True)


def cut(volume: Volume) -> None:
    """Write the witness file that `lost_bytes` inspects, then cut the disk's power."""
    (volume.root / _WITNESS).write_bytes(_WRITTEN)
    volume.lose_power()


async def power_on(volume: Volume) -> None:
    """Check and remount a disk that is not in use."""
    await volume.mend()
    # The filler file of an earlier fault reappears if its deletion had not been synced.
    volume.empty()


def lost_bytes(volume: Volume) -> int:
    """Return how much of the witness file was lost; raise `NotConfirmed` if none was."""
    witness = volume.root / _WITNESS
    left = witness.read_bytes().rstrip(b"\0") if witness.exists() else b""
    witness.unlink(missing_ok=True)
    if left == _WRITTEN:
        raise NotConfirmed(f"{witness} was never synced but survived the power loss")
    return len(_WRITTEN) - len(left)


def why_not_traced() -> str:
    """Return why power loss cannot be combined with strace here, or an empty string."""
    return volumes.why_not() or disk.why_not()


def _noticed(log: Path, offset: int) -> str | None:
    lines, _ = log_lines(log, offset)
    words = (str(line["msg"]) for line in lines if line.get("msg") in _NOTICED)
    return damage.refusal(log, offset) or next(words, None)


def power_loss(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    """Build a power loss of random duration for these nodes."""
    return PowerLoss(nodes, aim is Aim.LEADER, round(rng.uniform(*_DOWN_S), 1))


def _lie(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    syncs = Syncs("sync_lies", nodes, False, "retval=0", "(INJECTED)", rng.choice(_LIES_S))
    return Lie(nodes, syncs, aim is Aim.LEADER)


_NEEDS: Final = frozenset({Need.VOLUMES})
_ONE: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = (
    FaultKind(
        "power_loss",
        (*_ONE, Aim.TWO, Aim.ALL),
        power_loss,
        volumes.why_not,
        is_long=True,
        needs=_NEEDS,
    ),
    FaultKind("sync_lies", _ONE, _lie, why_not_traced, is_long=True, needs=_NEEDS, is_alone=True),
)
