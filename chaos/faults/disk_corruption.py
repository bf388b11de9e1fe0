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

from chaos.faults import file_damage
from chaos.faults.base import DataLossFault, Fault, FaultKind, NotConfirmed, VictimRole
from chaos.faults.file_damage import FATAL, REPAIRABLE, DamageFunction, NothingToDamage
from chaos.runner import membership_changes
from chaos.runner.cluster_under_test import ClusterUnderTest, log_lines
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cli.local.local_cluster import LocalClusterError

_CONFIRM_WITHIN_S: Final = 60.0
_REFUSAL: Final = "cannot run:"
_IS_OLDER: Final = "disk_is_older"
_BACKUP: Final = "data.kept"
_RESERVE: Final = "reserve"
_OLDER_S: Final = (1.0, 4.0)
JOINS_AGAIN: Final = "damage_and_rejoin"
"""The fault kind in this module that changes the cluster membership."""


@dataclass(slots=True)
class CorruptFile(DataLossFault):
    """Corrupts one file of a node while the node is down."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    what: str
    """A key of `REPAIRABLE` or `FATAL`."""
    rng: random.Random
    joins_again: bool = False
    """After a refusal, wipe the node and rejoin it instead of restoring its files."""
    seen_within_s: float = _CONFIRM_WITHIN_S
    _is_refused: bool = False
    _done: str = ""
    _why_not: str = ""
    _doubts: int = 0
    _log_bytes: int = field(default=0)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill the node, back up its data and corrupt the original."""
        (node,) = self.nodes
        cluster.down.add(node)
        cluster.signal(node, signal.SIGKILL)
        await cluster.wait_until_exited(node)
        place = cluster.local.node(node)
        await asyncio.to_thread(back_up, place.data, place.folder / _BACKUP)
        try:
            # Use threads: blocking this loop would stall the clients and look like an outage.
            self._doubts = await asyncio.to_thread(file_damage.last_doubt_position, place.data)
            self._done = await asyncio.to_thread(self._damage_function, self.rng, place.data)
            await asyncio.to_thread(make_durable, place.data)
        except NothingToDamage as reason:
            self._why_not = str(reason)
        self._log_bytes = place.log.stat().st_size

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Start the node and confirm that it reports the damage."""
        (node,) = self.nodes
        if not self._done:
            raise NotConfirmed(f"nothing was damaged: {self._why_not}")
        cluster.launch(node)
        poll = self._find_repair if self.what in REPAIRABLE else self._find_refusal

        async def poll_in_thread() -> str | None:
            return await asyncio.to_thread(poll, cluster)

        try:
            report = await poll_until(
                poll_in_thread,
                what=f"the node to report the damage ({self.what})",
                within_s=self.seen_within_s,
            )
        except PollTimeout as error:
            raise NotConfirmed(f"{error}: {self._done}") from None
        if self._is_refused:
            await cluster.wait_until_exited(node)
        return {"damage": self._done, "told": report, "joined_again": self.joins_again}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Recover the node using only the steps that an operator is advised to take."""
        (node,) = self.nodes
        place = cluster.local.node(node)
        backup = place.folder / _BACKUP
        if self._done and not self._is_refused:
            try:
                await cluster.wait_until_ready(node)
            except LocalClusterError:
                # The node truncated its journal, then found that its saved state includes the lost
                # entries.
                if self._find_refusal(cluster) is None:
                    raise
        if self._is_refused and self.joins_again:
            await membership_changes.remove_dead(cluster, node)
            await membership_changes.rejoin(cluster, node)
        elif self._is_refused or not self._done:
            # The backup can be incomplete only if nothing was damaged yet.
            if self._done:
                await asyncio.to_thread(restore, backup, place.data)
            await cluster.start(node)
        cluster.down.discard(node)
        shutil.rmtree(backup, ignore_errors=True)

    @property
    def _damage_function(self) -> DamageFunction:
        return {**REPAIRABLE, **FATAL}[self.what]

    def _find_refusal(self, cluster: ClusterUnderTest) -> str | None:
        report = startup_refusal(cluster.local.node(self.nodes[0]).log, self._log_bytes)
        if report:
            self._is_refused = True
        return report

    def _find_repair(self, cluster: ClusterUnderTest) -> str | None:
        try:
            position = file_damage.last_doubt_position(cluster.local.node(self.nodes[0]).data)
        except OSError:
            return None  # a segment was deleted during the scan
        return f"a doubt record at position {position}" if position > self._doubts else None


@dataclass(slots=True)
class RestoreOlderCopy:
    """Rolls a node's disk back to an earlier copy, as restoring a VM snapshot would."""

    nodes: tuple[str, ...]
    unseats: bool
    seconds: float
    kind: str = "older_copy"
    seen_within_s: float = _CONFIRM_WITHIN_S
    _is_restoring: bool = False

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Copy the data, let the node work for a while, then restore the copy."""
        (node,) = self.nodes
        place = cluster.local.node(node)
        await self._kill(cluster)
        await asyncio.to_thread(back_up, place.data, place.folder / _BACKUP)
        await cluster.start(node)
        await asyncio.sleep(self.seconds)
        await self._kill(cluster)
        self._is_restoring = True
        await asyncio.to_thread(restore, place.folder / _BACKUP, place.data)
        self._is_restoring = False

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the node logs a peer's report that it had acknowledged more entries."""
        (node,) = self.nodes
        log = cluster.local.node(node).log
        before = log.stat().st_size
        cluster.launch(node)

        async def poll() -> dict[str, Any] | None:
            lines, _ = log_lines(log, before)
            return next((line for line in lines if line.get("msg") == _IS_OLDER), None)

        try:
            report = await poll_until(
                poll, what="the node to detect its outdated disk", within_s=self.seen_within_s
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        entries = {"acknowledged": report["acknowledged"], "held": report["here"]}
        return {"told_by": report["peer"], **entries, "older_by_s": self.seconds}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Wait until the node is back; its peers send it the missing entries."""
        (node,) = self.nodes
        place = cluster.local.node(node)
        if self._is_restoring:
            await asyncio.to_thread(restore, place.folder / _BACKUP, place.data)
        await cluster.ensure_running(node)
        shutil.rmtree(place.folder / _BACKUP, ignore_errors=True)

    async def _kill(self, cluster: ClusterUnderTest) -> None:
        (node,) = self.nodes
        cluster.down.add(node)
        cluster.signal(node, signal.SIGKILL)
        await cluster.wait_until_exited(node)


def startup_refusal(log: Path, offset: int) -> str | None:
    """Return the startup refusal in a node's log after `offset`, or None."""
    with log.open(encoding="utf-8", errors="replace") as lines:
        lines.seek(offset)
        return next((line.strip() for line in lines if _REFUSAL in line), None)


def back_up(data: Path, backup: Path) -> None:
    """Copy a data directory, except for its disk reserve file."""
    shutil.copytree(data, backup, ignore=shutil.ignore_patterns(_RESERVE))


def restore(backup: Path, data: Path) -> None:
    """Replace the contents of a data directory with a backup, durably."""
    membership_changes.wipe(data)
    shutil.copytree(backup, data, dirs_exist_ok=True)
    make_durable(data)


def make_durable(folder: Path) -> None:
    """Sync every file and directory, so that these changes survive a later power loss."""
    for path in (folder, *folder.rglob("*")):
        handle = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)


def _make_corruption(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    what = rng.choice((*REPAIRABLE, *REPAIRABLE, *FATAL))
    return CorruptFile("damage", nodes, aim is VictimRole.LEADER, what, random.Random(rng.random()))


def _make_corruption_with_rejoin(
    rng: random.Random, nodes: tuple[str, ...], aim: VictimRole
) -> Fault:
    what = rng.choice(tuple(FATAL))
    own = random.Random(rng.random())
    return CorruptFile(JOINS_AGAIN, nodes, aim is VictimRole.LEADER, what, own, joins_again=True)


def _make_older_copy(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    return RestoreOlderCopy(nodes, aim is VictimRole.LEADER, rng.choice(_OLDER_S))


_AIMS: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = (
    FaultKind("damage", _AIMS, _make_corruption, is_long=True),
    FaultKind(
        JOINS_AGAIN,
        _AIMS,
        _make_corruption_with_rejoin,
        membership_changes.unavailable_reason,
        is_long=True,
    ),
    FaultKind("older_copy", _AIMS, _make_older_copy, is_exclusive=True, is_long=True),
)
