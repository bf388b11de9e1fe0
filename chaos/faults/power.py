"""Machines lose their power: their processes end, and their disks forget what was not synced.

What confirms it is a file that was written just before, never synced, and is not there afterwards.
What must stay true: the processes end first, for no program sees an error of a disk without power.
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
    """Of some nodes in the same instant; their disks are checked, and they are started again."""

    nodes: tuple[str, ...]
    unseats: bool
    down_s: float
    kind: str = "power_loss"
    _killed: dict[str, int] = field(default_factory=dict)
    _dark: set[str] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Without a pause: a sync that is under way may come to nothing."""
        site.down |= set(self.nodes)
        for node in self.nodes:
            self._killed[node] = site.signal(node, signal.SIGKILL)
        for node in self.nodes:
            self._dark.add(node)
            cut(site.volumes[node])

    async def confirm(self, site: Site) -> dict[str, Any]:
        """There were processes, and each disk has lost what was written last."""
        if missed := [node for node, count in self._killed.items() if not count]:
            raise NotConfirmed(f"no process was there: {', '.join(missed)}")
        await asyncio.sleep(self.down_s)
        await self._mend(site)
        return {
            "processes_killed": sum(self._killed.values()),
            "unsynced_bytes_lost": {node: lost_bytes(site.volumes[node]) for node in self.nodes},
            "down_s": self.down_s,
        }

    async def end(self, site: Site) -> None:
        """Start them with what their disks hold."""
        await self._mend(site)
        await site.start(*self.nodes)

    async def _mend(self, site: Site) -> None:
        for node in sorted(self._dark):
            await site.gone(node)
            await power_on(site.volumes[node])
            self._dark.remove(node)


@dataclass(slots=True)
class Lie:
    """The syncs of one voter return and do nothing; then it loses its power.

    That is outside of the promise, but for this: it is noticed when the voter comes back.
    """

    nodes: tuple[str, ...]
    syncs: Syncs
    unseats: bool = False
    kind: str = "sync_lies"
    _is_dark: bool = False
    _log_bytes: int | None = None
    """Where its log ended when it was started again."""

    async def begin(self, site: Site) -> None:
        """From its next sync on."""
        await self.syncs.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Syncs were left out, the disk forgot, and the node says that something is missing."""
        (node,) = self.nodes
        place, volume = site.local.node(node), site.volumes[node]
        lies = await self.syncs.confirm(site)
        site.down.add(node)
        # While it still lies: one true sync would make all of them good.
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
            told = await until(look, what="a word of what was lost", within_s=_SEEN_WITHIN_S)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        return {"syncs_left_out": lies["syncs_changed"], "unsynced_bytes_lost": lost, "told": told}

    async def end(self, site: Site) -> None:
        """The others give it what it lacks; if it refuses its files, it gets those it wrote."""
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
    """Take the power of a disk, right behind a write that `lost_bytes` looks for."""
    (volume.root / _WITNESS).write_bytes(_WRITTEN)
    volume.lose_power()


async def power_on(volume: Volume) -> None:
    """Check and mount a disk that nobody uses."""
    await volume.mend()
    # What filled it for an earlier fault is back, if that it went was not synced yet.
    volume.empty()


def lost_bytes(volume: Volume) -> int:
    """How much is gone of what `cut` wrote; `NotConfirmed` when all of it is there."""
    witness = volume.root / _WITNESS
    left = witness.read_bytes().rstrip(b"\0") if witness.exists() else b""
    witness.unlink(missing_ok=True)
    if left == _WRITTEN:
        raise NotConfirmed(f"{witness} was never synced and is still there")
    return len(_WRITTEN) - len(left)


def why_not_traced() -> str:
    """Why the power of a node cannot be taken while its calls are changed; empty: it can."""
    return volumes.why_not() or disk.why_not()


def _noticed(log: Path, offset: int) -> str | None:
    lines, _ = log_lines(log, offset)
    words = (str(line["msg"]) for line in lines if line.get("msg") in _NOTICED)
    return damage.refusal(log, offset) or next(words, None)


def power_loss(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    """Of these nodes, for a while that chance tells."""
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
