"""Scan this replica's keyed store in the background, and compare it with those of the voters.

A replica scans its store when it starts, and whenever it applies the leader's request. All
replicas then see the store as it is after the same log entry, so their reports must be equal.

Invariant: a replica stops if its store is damaged, or differs from that of a majority.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.entry_changes import EntryResult
from molecule.model.errors import MoleculeError
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks import aligned_timers
from molecule.node.replication.replica import Replica
from molecule.node.retention import keyed_comparison
from molecule.node.retention.keyed_comparison import (
    REPORTS,
    REQUEST,
    REQUESTS,
    ScanReport,
    ScanRequest,
)
from molecule.storage.keyed.reader import KeyedReader
from molecule.storage.keyed.scan import KeyedScan

_log = structlog.get_logger()

_CHECK_S: Final = 1.0
_COMMIT_S: Final = 10.0
_SOON_MS: Final = 600_000
"""The time after a start, or after an undecided comparison, before the leader requests a scan."""


@dataclass(kw_only=True)
class KeyedScanner:
    """The scans of one replica. Register `entry_applied` as a listener of the replica."""

    node: str
    replica: Replica
    reader: KeyedReader
    records: RecordStore
    every_ms: int
    voters: Callable[[], Collection[str]]
    is_leader: Callable[[], bool]
    now_ms: Callable[[], int]
    _request_serial: int = 0
    _latest: KeyedScan | None = None
    """The newest scan, until it has ended."""
    _opened: asyncio.Queue[tuple[KeyedScan, int]] = field(default_factory=asyncio.Queue)
    """The views to scan, each with its log index. All but the latest are cancelled."""
    _report: ScanReport | None = None
    """The answer to the latest request, until it has been published and compared."""

    def __post_init__(self) -> None:
        self._request_serial = self.replica.state.access.serials.get(REQUESTS.name, 0)
        self._started_ms = self.now_ms()

    def entry_applied(self, result: EntryResult) -> None:
        """Start a scan if the entry has requested one."""
        serials = self.replica.state.access.serials
        if REQUESTS.name in serials and serials[REQUESTS.name] != self._request_serial:
            self._request_serial = serials[REQUESTS.name]
            self._start(result.index)

    async def run(self) -> None:
        """Scan once, and then request, publish and compare scans until cancelled."""
        if self.replica.state.keyed.total and self._latest is None:
            self._start(0)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._scan_each())
                while True:
                    await aligned_timers.sleep(_CHECK_S)
                    # Damage has stopped the node, and all other failures are retried.
                    with contextlib.suppress(MoleculeError):
                        await self.tick()
        finally:
            self._cancel()

    async def _scan_each(self) -> None:
        while True:
            await self.scan_next()

    async def tick(self) -> None:
        """Publish and compare a finished scan, and on the leader request one that is due."""
        actor = Actor(ActorKind.NODE, self.node)
        if (report := self._report) is not None:
            if self.records.get(REPORTS, self.node) != report:
                change = REPORTS.put(self.node, report)
                await self.records.commit(actor, [change], within_s=_COMMIT_S)
            self._compare(report)
        if self.is_leader() and self._is_due():
            version = self.records.version(REQUESTS, REQUEST)
            change = REQUESTS.put(REQUEST, ScanRequest(), expected=version)
            await self.records.commit(actor, [change], within_s=_COMMIT_S)

    def _is_due(self) -> bool:
        state, now_ms = self.replica.state, self.now_ms()
        if not state.keyed.total:
            return False
        soon_ms = min(self.every_ms, _SOON_MS)
        if self._latest is not None or now_ms < self._started_ms + soon_ms:
            return False
        if (request := self.records.record(REQUESTS, REQUEST)) is None:
            return True
        reports = state.access.kinds.get(REPORTS.name, {}).values()
        quiet_ms = now_ms - max(one.changed_at_ms for one in (request, *reports))
        if quiet_ms < soon_ms:
            return False
        if quiet_ms < self.every_ms:
            return bool(keyed_comparison.disputed(state))
        # A new request would cancel the scans of slower voters.
        voters = self.voters()
        is_answered = len(keyed_comparison.answers(state, voters, request.version)) == len(voters)
        return is_answered or quiet_ms >= _SOON_MS

    def _compare(self, own: ScanReport) -> None:
        voters = self.voters()
        reports = keyed_comparison.answers(self.replica.state, voters, own.index)
        agreed = keyed_comparison.majority_report(reports, len(voters))
        if agreed is None:
            return
        if self._report is own:
            self._report = None
        if agreed != own:
            others = ", ".join(sorted(name for name, one in reports.items() if one == agreed))
            raise self.reader.damage(
                f"its {own.keys} keys after log entry {own.index} differ from the {agreed.keys} "
                f"keys of {others}"
            )

    def _start(self, index: int) -> None:
        """Open a view of the store now, before the next entry is applied, and scan it."""
        self._cancel()
        keyed = self.replica.state.keyed
        try:
            scan = KeyedScan(self.reader, keyed.unflushed(), keyed.total)
        except MoleculeError as error:
            _log.warning("keyed_scan_failed", reason=error.message)
            return
        self._latest = scan
        self._opened.put_nowait((scan, index))

    async def scan_next(self) -> None:
        """Wait for a view of the store, and scan it."""
        scan, index = await self._opened.get()
        started_s = time.monotonic()
        try:
            summary = await asyncio.to_thread(scan.run)
        except (MoleculeError, OSError) as error:
            _log.warning("keyed_scan_failed", reason=str(error))
            return
        finally:
            scan.cancel()  # A cancelled task would leave its thread running.
            if self._latest is scan:
                self._latest = None
        seconds = round(time.monotonic() - started_s, 1)
        _log.info("keyed_scan_finished", keys=summary.keys, seconds=seconds, index=index)
        if index:
            self._report = ScanReport(index, *summary)

    def _cancel(self) -> None:
        if self._latest is not None:
            self._latest.cancel()
