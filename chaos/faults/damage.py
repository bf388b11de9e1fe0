"""Kill a node and corrupt its disk: it must repair the damage or refuse to start.

The evidence is a startup refusal in the node's log, or a doubt record in its journal. An older copy
of a disk is detected by the peers. A refusal is healed as its message advises: by restoring a copy
taken at the same moment, or by rejoining with an empty data directory.
"""

import asyncio
import os
import random
import shutil
import signal
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from chaos.faults import wounds
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed, OnData
from chaos.faults.wounds import MENDED, REFUSED, NothingToDamage, Wound
from chaos.runner import members
from chaos.runner.site import Site, log_lines
from molecule.cli.local import LocalError
from molecule.cli.waiting import NotInTime, until

_SEEN_WITHIN_S: Final = 60.0
_REFUSAL: Final = "cannot run:"
_IS_OLDER: Final = "disk_is_older"
_KEPT: Final = "data.kept"
_RESERVE: Final = "reserve"
_OLDER_S: Final = (1.0, 4.0)
JOINS_AGAIN: Final = "damage_and_rejoin"
"""The fault kind in this module that changes the cluster membership."""


@dataclass(slots=True)
class Damage(OnData):
    """Corrupts one file of a node while the node is down."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    what: str
    """A key of `REPAIRABLE` or `FATAL`."""
    rng: random.Random
    joins_again: bool = False
    """After a refusal, wipe the node and rejoin it instead of restoring its files."""
    seen_within_s: float = _SEEN_WITHIN_S
    _is_refused: bool = False
    _done: str = ""
    _why_not: str = ""
    _doubts: int = 0
    _log_bytes: int = field(default=0)

    async def begin(self, site: Site) -> None:
        """Kill the node, back up its data and corrupt the original."""
        (node,) = self.nodes
        site.down.add(node)
        site.signal(node, signal.SIGKILL)
        await site.gone(node)
        place = site.local.node(node)
        await asyncio.to_thread(copied, place.data, place.folder / _KEPT)
        try:
            # Use threads: blocking this loop would stall the clients and look like an outage.
            self._doubts = await asyncio.to_thread(wounds.doubts, place.data)
            self._done = await asyncio.to_thread(self._wound, self.rng, place.data)
            await asyncio.to_thread(make_durable, place.data)
        except NothingToDamage as reason:
            self._why_not = str(reason)
        self._log_bytes = place.log.stat().st_size

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Start the node and confirm that it reports the damage."""
        (node,) = self.nodes
        if not self._done:
            raise NotConfirmed(f"nothing was damaged: {self._why_not}")
        site.launch(node)
        look = self._mended if self.what in MENDED else self._refused

        async def found() -> str | None:
            return await asyncio.to_thread(look, site)

        try:
            told = await until(
                found,
                what=f"the node to report the damage ({self.what})",
                within_s=self.seen_within_s,
            )
        except NotInTime as error:
            raise NotConfirmed(f"{error}: {self._done}") from None
        if self._is_refused:
            await site.gone(node)
        return {"damage": self._done, "told": told, "joined_again": self.joins_again}

    async def end(self, site: Site) -> None:
        """Recover the node using only the steps that an operator is advised to take."""
        (node,) = self.nodes
        place = site.local.node(node)
        kept = place.folder / _KEPT
        if self._done and not self._is_refused:
            try:
                await site.ready(node)
            except LocalError:
                # The node truncated its journal, then found that its saved state includes the lost
                # entries.
                if self._refused(site) is None:
                    raise
        if self._is_refused and self.joins_again:
            await members.leaves_dead(site, node)
            await members.joins(site, node)
        elif self._is_refused or not self._done:
            # The backup can be incomplete only if nothing was damaged yet.
            if self._done:
                await asyncio.to_thread(put_back, kept, place.data)
            await site.start(node)
        site.down.discard(node)
        shutil.rmtree(kept, ignore_errors=True)

    @property
    def _wound(self) -> Wound:
        return {**MENDED, **REFUSED}[self.what]

    def _refused(self, site: Site) -> str | None:
        told = refusal(site.local.node(self.nodes[0]).log, self._log_bytes)
        if told:
            self._is_refused = True
        return told

    def _mended(self, site: Site) -> str | None:
        try:
            found = wounds.doubts(site.local.node(self.nodes[0]).data)
        except OSError:
            return None  # a segment was deleted during the scan
        return f"a doubt record at position {found}" if found > self._doubts else None


@dataclass(slots=True)
class OlderCopy:
    """Rolls a node's disk back to an earlier copy, as restoring a VM snapshot would."""

    nodes: tuple[str, ...]
    unseats: bool
    seconds: float
    kind: str = "older_copy"
    seen_within_s: float = _SEEN_WITHIN_S
    _is_half_put_back: bool = False

    async def begin(self, site: Site) -> None:
        """Copy the data, let the node work for a while, then restore the copy."""
        (node,) = self.nodes
        place = site.local.node(node)
        await self._end(site)
        await asyncio.to_thread(copied, place.data, place.folder / _KEPT)
        await site.start(node)
        await asyncio.sleep(self.seconds)
        await self._end(site)
        self._is_half_put_back = True
        await asyncio.to_thread(put_back, place.folder / _KEPT, place.data)
        self._is_half_put_back = False

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the node logs a peer's report that it had acknowledged more entries."""
        (node,) = self.nodes
        log = site.local.node(node).log
        before = log.stat().st_size
        site.launch(node)

        async def look() -> dict[str, Any] | None:
            lines, _ = log_lines(log, before)
            return next((line for line in lines if line.get("msg") == _IS_OLDER), None)

        try:
            told = await until(
                look, what="the node to detect its outdated disk", within_s=self.seen_within_s
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        entries = {"acknowledged": told["acknowledged"], "held": told["here"]}
        return {"told_by": told["peer"], **entries, "older_by_s": self.seconds}

    async def end(self, site: Site) -> None:
        """Wait until the node is back; its peers send it the missing entries."""
        (node,) = self.nodes
        place = site.local.node(node)
        if self._is_half_put_back:
            await asyncio.to_thread(put_back, place.folder / _KEPT, place.data)
        await site.back(node)
        shutil.rmtree(place.folder / _KEPT, ignore_errors=True)

    async def _end(self, site: Site) -> None:
        (node,) = self.nodes
        site.down.add(node)
        site.signal(node, signal.SIGKILL)
        await site.gone(node)


def refusal(log: Path, offset: int) -> str | None:
    """Return the startup refusal in a node's log after `offset`, or None."""
    with log.open(encoding="utf-8", errors="replace") as lines:
        lines.seek(offset)
        return next((line.strip() for line in lines if _REFUSAL in line), None)


def copied(data: Path, kept: Path) -> None:
    """Copy a data directory, except for its disk reserve file."""
    shutil.copytree(data, kept, ignore=shutil.ignore_patterns(_RESERVE))


def put_back(kept: Path, data: Path) -> None:
    """Replace the contents of a data directory with a backup, durably."""
    members.empty(data)
    shutil.copytree(kept, data, dirs_exist_ok=True)
    make_durable(data)


def make_durable(folder: Path) -> None:
    """Sync every file and directory, so that these changes survive a later power loss."""
    for path in (folder, *folder.rglob("*")):
        handle = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)


def _damage(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    what = rng.choice((*MENDED, *MENDED, *REFUSED))
    return Damage("damage", nodes, aim is Aim.LEADER, what, random.Random(rng.random()))


def _rejoin(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    what = rng.choice(tuple(REFUSED))
    own = random.Random(rng.random())
    return Damage(JOINS_AGAIN, nodes, aim is Aim.LEADER, what, own, joins_again=True)


def _older(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    return OlderCopy(nodes, aim is Aim.LEADER, rng.choice(_OLDER_S))


_AIMS: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = (
    FaultKind("damage", _AIMS, _damage, is_long=True),
    FaultKind(JOINS_AGAIN, _AIMS, _rejoin, members.why_not, is_long=True),
    FaultKind("older_copy", _AIMS, _older, is_alone=True, is_long=True),
)
