"""Remove the bytes of deleted data from this voter's files, and apply its current storage key.

The scrubber is level-triggered: it compares the requests in the state with its own last report.
Every phase can be repeated, so a scrub that a crash interrupts simply starts again.

A scrub waits for backups, snapshot transfers, long queries and the log archive. Equal documents
share a file, which stays while an execution from the same hour runs. The input of a rejected or
duplicate submission, a signal's payload, and what a trigger has submitted more than once stay for
`document_pin_ms` of uptime, because a delayed request could still refer to them.

Invariant: the previous storage key is discarded only after every file has been rewritten.
"""

import asyncio
import contextlib
import shutil
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.rules.data import record_removal, retention
from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import NodeConfig
from molecule.model.errors import MoleculeError, StorageFull, Unavailable
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks import aligned_timers
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.replication.replica import Replica
from molecule.node.retention.scrub_records import (
    REPORTS,
    REQUESTS,
    ROTATE_KEY,
    SCRUB,
    ScrubReport,
)
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.runtime.data_directory import BEFORE_UPGRADE, GENERATIONS
from molecule.raft.runtime.driver import RaftDriver
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.storage.unused_space import Progress
from molecule.vault.storage_key import StorageKey

_log = structlog.get_logger()

_CHECK_S: Final = 1.0
_STEP_PAUSE_S: Final = 0.005
_WAIT_PAUSE_S: Final = 0.5
_REPORT_S: Final = 2.0
_RETRY_S_MAX: Final = 300.0
_BLOCKED_S_MAX: Final = 1800.0
"""A phase that is blocked for this long fails, so that the earlier phases are repeated."""
_ERASURE_KIND: Final = "erasure"

_Steps = AsyncGenerator[Progress]


@dataclass(kw_only=True)
class Scrubber:
    """Scrubs this voter's data directory on request, and periodically while its data changes."""

    config: NodeConfig
    replica: Replica
    driver: RaftDriver
    store: StateStore
    documents: DocumentStore
    key: StorageKey
    records: RecordStore
    barrier: ReadBarrier
    now_ms: Callable[[], int]
    sweep: Callable[[], Awaitable[object]]
    """Deletes the rows of purged executions."""
    archive_through: Callable[[int], None]
    """Asks the log archive to copy the entries up to an index without its usual delay."""
    _report: ScrubReport = field(default_factory=ScrubReport)
    _reported_s: float = 0.0
    _has_changes: bool = True
    _bookkeeping: tuple[int, int] = (0, 0)
    _used_meanwhile: set[str] | None = None
    """The documents of the entries that the running scrub does not wait to see archived."""

    def __post_init__(self) -> None:
        # A crash can lose the notes about entries that are not applied again.
        state, awaited = self.replica.state, map(ExecutionId, self.documents.awaited_at_start)
        accepted = [
            name for name in awaited if name in state.executions or retention.find(state, name)
        ]
        self.documents.note_references((), accepted)

    def entry_applied(self, result: EntryResult) -> None:
        """Note whether the entry may have deleted something."""
        if result.changes.documents:
            accepted = (
                owner
                for owner, slot, payload in result.changes.payloads
                if slot == "input" and payload is not None and payload.HasField("stored")
            )
            erasures = map(record_removal.upload_name, result.changes.rewrites)
            uploads = (*accepted, *erasures, *result.changes.uploads)
            self.documents.note_references(result.changes.documents, uploads)
            if self._used_meanwhile is not None:
                counts = result.changes.documents
                self._used_meanwhile.update(digest for digest in counts if counts[digest])
        # A scrub's own entries must not cause the next scrub, or a cluster would never be idle.
        state, (reports, archived) = self.replica.state, self._bookkeeping
        self._bookkeeping = now = (state.access.serials.get(REPORTS.name, 0), state.archived.index)
        if len(result.outcomes) > now[0] - reports + (now[1] != archived):
            self._has_changes = True

    async def run(self) -> None:
        """Scrub whenever it is due, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._save_references())
            group.create_task(self._scrub_when_due())

    async def _save_references(self) -> None:
        while True:
            await aligned_timers.sleep(_CHECK_S)
            with contextlib.suppress(MoleculeError):
                await self.documents.save_references()

    async def _scrub_when_due(self) -> None:
        await self._until_ready()
        self._report = self.records.get(REPORTS, self.config.id) or ScrubReport()
        started_ms, is_owed, pause_s = self.now_ms(), self._is_owed_at_start(), _CHECK_S
        while True:
            if is_owed or self._is_due(started_ms):
                try:
                    await self._scrub()
                    is_owed, pause_s = False, _CHECK_S
                except (MoleculeError, OSError) as error:
                    is_owed, pause_s = True, min(2 * pause_s, _RETRY_S_MAX)
                    _log.warning("scrub_failed", phase=self._report.phase, reason=str(error))
                    self._report = replace(self._report, error=str(error))
                    with contextlib.suppress(MoleculeError):
                        await self._publish()
                    await self._until_ready()
            await aligned_timers.sleep(pause_s)

    async def _until_ready(self) -> None:
        while True:
            with contextlib.suppress(MoleculeError):
                await self.barrier.catch_up()
                return
            await aligned_timers.sleep(_CHECK_S)

    def _is_owed_at_start(self) -> bool:
        state, report = self.replica.state, self._report
        erasures = state.access.kinds.get(_ERASURE_KIND, {}).values()
        return (
            bool(report.phase)
            or any(record.version > report.scrubbed_index for record in erasures)
            or (not report.scrubbed_index and any(state.horizons.values()))
        )

    def _is_due(self, started_ms: int) -> bool:
        report = self._report
        is_requested = self.records.version(REQUESTS, SCRUB) > report.scrubbed_index
        if is_requested or self.key.needs_rewrite or self._pending_rotation():
            return True
        # The other half of the time is left for the scrub itself.
        every_ms = self.config.retention.scrub_within_ms // 2
        is_late = self.now_ms() - (report.scrubbed_at_ms or started_ms) >= every_ms
        return is_late and (self._has_changes or report.pinned_documents > 0)

    def _pending_rotation(self) -> int:
        requested = self.records.version(REQUESTS, ROTATE_KEY)
        return requested if self.key.is_active and requested > self.key.rotation else 0

    async def _scrub(self) -> None:
        await self.barrier.catch_up()
        index, at_ms, started_s = self.replica.state.index, self.now_ms(), time.monotonic()
        self._has_changes = False
        self._report = replace(self._report, error="")
        await self.replica.until_flushed()
        await self.sweep()
        if (rotation := self._pending_rotation()) and not self.key.needs_rewrite:
            await self.store.switch_key(lambda: self.key.rotate(rotation))
        if rewrites := self.key.needs_rewrite:
            await self._run_phase("encrypting rows", self.store.reencrypt())
            await self._run_phase("encrypting documents", self.documents.reencrypt())
        await self._run_phase("state database", self.store.clear_unused_space())
        # The journal waits for the log archive, which must still find the documents.
        self._used_meanwhile = set()
        try:
            await self._run_phase("journal", self._replace_journal())
            await self._run_phase("documents", self._delete_documents(started_s))
        finally:
            self._used_meanwhile = None
        await self._run_phase("document database", self.documents.clear_unused_space())
        await self._run_phase("generations", self._until_one_generation())
        with contextlib.suppress(FileNotFoundError):
            await asyncio.to_thread(shutil.rmtree, Path(self.config.data) / BEFORE_UPGRADE)
        if rewrites:
            await asyncio.to_thread(self.key.finish_rewrite)
        self._report = ScrubReport(
            scrubbed_index=index,
            scrubbed_at_ms=at_ms,
            pinned_documents=self._report.pinned_documents,
            fully_encrypted=self.key.is_active and not self.key.needs_rewrite,
            key_rotation=self.key.rotation,
        )
        await self._publish()
        _log.info("disk_scrubbed", index=index, took_s=round(time.monotonic() - started_s, 1))

    async def _run_phase(self, phase: str, steps: _Steps) -> None:
        self._report = replace(self._report, phase=phase, percent=0, waiting_for="")
        advanced_s = time.monotonic()
        async with contextlib.aclosing(steps):
            async for done, total, waiting_for in steps:
                now_s, percent = time.monotonic(), min(99, 100 * done // max(total, 1))
                if not waiting_for:
                    advanced_s = now_s
                elif now_s - advanced_s > _BLOCKED_S_MAX:
                    raise Unavailable(f"the scrub waited too long for {waiting_for}")
                self._report = replace(self._report, percent=percent, waiting_for=waiting_for)
                is_stale = now_s - self._reported_s >= _REPORT_S
                if is_stale and self._report != self.records.get(REPORTS, self.config.id):
                    with contextlib.suppress(MoleculeError):
                        await self._publish()
                await asyncio.sleep(_WAIT_PAUSE_S if waiting_for else _STEP_PAUSE_S)

    async def _publish(self) -> None:
        self._reported_s, node = time.monotonic(), self.config.id
        change = REPORTS.put(node, self._report)
        actor = Actor(ActorKind.NODE, node)
        await self.records.commit(actor, [change], within_s=self.barrier.within_s)

    async def _replace_journal(self) -> _Steps:
        """Start a new segment, and wait until compaction has deleted the earlier ones.

        The entries stay in memory, so a follower that lags needs no snapshot because of this.
        """
        disk = await asyncio.to_thread(shutil.disk_usage, self.config.data)
        if disk.free < 2 * RaftLimits().segment_bytes:
            # A leader that cannot allocate its next segment would give up its leadership.
            raise StorageFull("there is no room for a new journal segment: free some disk space")
        while (segment := self.driver.start_segment()) is None:
            yield Progress(0, 1, "a new journal segment")
        # The archive copies its own last progress record only once another entry follows it.
        await self._publish()
        self.archive_through(segment.base_index)
        while self.driver.has_segments_before(segment):
            await self.replica.until_flushed()
            mark = self.store.mark
            self.driver.snapshot_saved(SnapshotMark(mark.index, mark.term))
            needed_above = self.driver.archive_buffer.segments_needed_above(segment.base_index)
            is_archived = needed_above >= segment.base_index
            yield Progress(0, 1, "log compaction" if is_archived else "the log archive")

    async def _delete_documents(self, started_s: float) -> _Steps:
        def is_referenced(digest: str) -> bool:
            return digest in self.replica.state.documents or digest in (self._used_meanwhile or ())

        age_ms = int((time.monotonic() - started_s) * 1000)
        unused = await self.documents.unreferenced(is_referenced, age_ms=age_ms)
        self._report = replace(self._report, pinned_documents=unused.pinned)
        left = unused.released
        # Start times are in cluster time, which may differ from this node's clock by any amount.
        # The entry of this report is stamped after `asked_s`, so the estimate is never too early.
        asked_s = time.monotonic()
        if left:
            await self._publish()
            await self.barrier.catch_up()
        stamped_ms = self.replica.state.time_ms
        while left:
            await self.barrier.catch_up()
            age_ms = self._in_flight_ms(stamped_ms + int((time.monotonic() - asked_s) * 1000))
            left = await self.documents.delete(left, is_referenced, age_ms=age_ms)
            if left:
                total = len(unused.released)
                yield Progress(total - len(left), total, "work that may use the same documents")
        await self.documents.remove_leftovers(is_referenced)

    def _in_flight_ms(self, now_ms: int) -> int:
        """Return the age up to which a running attempt may have stored a document."""
        now_ms, limits = max(now_ms, self.replica.state.time_ms), self.config.limits
        starts = (
            execution.started_at_ms or execution.accepted_at_ms
            for execution in self.replica.state.executions.values()
            if execution.state is ExecutionState.ASSIGNED
        )
        running_ms = max(0, now_ms - min(starts, default=now_ms))
        return min(running_ms + limits.document_scrub_grace_ms, limits.document_pin_ms)

    async def _until_one_generation(self) -> _Steps:
        """Wait while a snapshot arrives, because it may be written with the previous key."""
        folder = Path(self.config.data) / GENERATIONS
        while await asyncio.to_thread(lambda: sum(p.is_dir() for p in folder.iterdir())) > 1:
            yield Progress(0, 1, "the installation of a snapshot")
