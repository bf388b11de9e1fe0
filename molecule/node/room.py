"""Measure free disk space and reject submissions when any voter is nearly full.

Each node reports its disk in its heartbeat, and the leader replies with the disk pressure level of
the fullest voter. The higher of that level and the local one applies.

Invariant: only submissions are rejected. Worker commands, operator resolutions, purges and
membership changes always pass.
"""

import asyncio
import contextlib
from collections.abc import Callable

import structlog

from molecule.model.disk import DiskReport, Level
from molecule.model.errors import StorageFull
from molecule.model.ids import NodeId
from molecule.model.keeping import Headroom
from molecule.node.sync_times import SyncTimes
from molecule.scheduler import headroom
from molecule.storage.reserve import Reserve
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()

Heard = Callable[[], tuple[int, str]]
"""Returns the disk pressure level last reported by the leader, and the node that has it."""


class Room:
    """Monitors the disk of this node and the disk pressure level reported by the leader."""

    def __init__(
        self,
        *,
        node: str,
        reserve: Reserve,
        settings: Headroom,
        heard: Heard,
        on_refused: Callable[[str, str], None],
        on_alarm: Callable[[], None],
        synced: Callable[[], tuple[int, float]] = lambda: (0, 0.0),
    ) -> None:
        """Create the monitor.

        `sync_totals` returns the count and total seconds of journal syncs.
        """
        self.node = NodeId(node)
        self._reserve = reserve
        self._settings = settings
        self._heard = heard
        self._on_refused = on_refused
        self._on_alarm = on_alarm
        self._is_full = asyncio.Event()
        self._synced = synced
        self._syncs = SyncTimes()
        self._alarmed = Level.ROOMY
        self.disk: DiskReport | None = None
        """The latest measurement, or None while the disk cannot be measured."""
        # Measure before the first heartbeat, because the leader treats a missing report as a full
        # disk.
        with contextlib.suppress(OSError):
            self.disk = reserve.measure()

    async def run(self) -> None:
        """Measure the disk periodically, and immediately after a write finds it full."""
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._settings.measure_every_ms / 1000):
                    await self._is_full.wait()
            let_go = self._is_full.is_set()
            self._is_full.clear()
            await self.measure(let_go=let_go)

    async def measure(self, *, let_go: bool) -> None:
        """Measure the disk, maintain or partly release the reserve, and alarm on a rising level."""
        self._syncs.note(*self._synced())
        work = self._reserve.let_go if let_go else self._reserve.keep
        try:
            self.disk = await asyncio.to_thread(work)
        except OSError as error:
            self.disk = None
            _log.error("disk_not_measured", reason=str(error))
        self._alarm()

    def on_full(self) -> None:
        """Release part of the reserve, because accepted work ran out of disk space."""
        self._is_full.set()

    def beat(self) -> p.Heartbeat.Disk | None:
        """Return the disk report for the next heartbeat, or None if there is no measurement."""
        disk = self.disk
        if disk is None:
            return None
        return p.Heartbeat.Disk(
            total_bytes=disk.total_bytes,
            available_bytes=disk.available_bytes,
            reserve_bytes=disk.reserve_bytes,
            reserve_held_bytes=disk.reserve_held_bytes,
            sync_us=self._syncs.average_us,
        )

    def admission(self) -> headroom.Admission:
        """Return the higher of the local disk level and the level reported by the leader."""
        told, node = self._heard()
        own = Level.ROOMY
        if self.disk is not None:
            own = headroom.level(self.disk, self._settings)
        if own >= told:
            return headroom.Admission(own, self.node)
        return headroom.Admission(Level(min(told, max(Level))), NodeId(node))

    @property
    def is_scarce(self) -> bool:
        """Whether the disk pressure is high enough for early purging."""
        return self.admission().level >= Level.PURGE_EARLY

    def check(self, *, brings_documents: bool, door: str) -> None:
        """Raise `StorageFull` if the disk pressure level forbids this submission."""
        level, node = self.admission()
        refused_at = Level.NO_DOCUMENTS if brings_documents else Level.NO_SUBMISSIONS
        if level < refused_at:
            return
        limit = headroom.LIMITS[level]
        self._on_refused(limit, door)
        only = level < Level.NO_SUBMISSIONS
        what = "submissions with documents are" if only else "new submissions are"
        raise StorageFull(
            f"the disk of node {node} exceeds {limit} ({getattr(self._settings, limit)} "
            f"%): {what} rejected until space is freed; run `molecule retention purge` or "
            "enlarge the disk",
            limit=limit,
            node=node,
        )

    def _alarm(self) -> None:
        level, node = self.admission()
        if level > self._alarmed:
            self._on_alarm()
        if level != self._alarmed:
            # The key is `now` because `level` is reserved for the log level.
            tell = _log.warning if level > self._alarmed else _log.info
            tell("disk_level", now=level.name.lower(), before=self._alarmed.name.lower(), node=node)
            self._alarmed = level
