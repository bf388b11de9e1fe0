"""Copy the Raft log to the backup destination in segments, for point-in-time restore.

The voter that writes backups also archives the log, and the next voter steps in if it fails to.

Only committed entries are archived. Raw journal segments contain uncommitted entries, and
incremental backups could restore only to the moments when they were taken.

Invariant: the range that the state records as archived is stored without gaps. If the log is
truncated before it was copied, a new archive is started together with a new backup.
"""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Sequence
from typing import Final, Protocol

import structlog

from molecule import __version__
from molecule.cluster.rules.data import document_refs
from molecule.cluster.state.command_outcome import Applied
from molecule.config import NodeConfig
from molecule.model.errors import NotFound, Unavailable
from molecule.model.naming.ids import Digest
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import (
    destinations,
    log_segment,
    stored_settings,
    writer_and_key_selection,
)
from molecule.node.backup.log_segment import LogManifest, SegmentName
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.replica import Replica
from molecule.raft.model.outbox import Committed
from molecule.raft.persistence.archive_buffer import ArchiveBuffer
from molecule.telemetry import logs
from molecule.telemetry.metrics.backup_metrics import BackupMetrics
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_ABANDONED_MS: Final = 2 * 86_400_000
"""The time without any backup after which a voter without settings assumes that none has them."""
_OBSERVE_INTERVAL_S: Final = 5.0
_CHECK_INTERVAL_S: Final = 1.0
_SEGMENT_BYTES: Final = 8 * 1024 * 1024
"""The target size of a segment. A segment is also due as soon as this much log is unarchived."""
_TAKEOVER_DELAY_S: Final = 15.0
"""The delay before the next voter steps in for one that did not archive."""
_RETRY_DELAY_S: Final = 15.0
_LAG_MS_MAX: Final = 900_000
"""The archive counts as behind after this long, or after two intervals if they are longer."""
_GAP_BACKUP_INTERVAL_MS: Final = 600_000
"""The minimum interval between backups caused by a gap, however slow the destination is."""


class RaftGroup(Protocol):
    """The part of the Raft driver that the archive needs."""

    @property
    def archive_buffer(self) -> ArchiveBuffer:
        """The committed entries that are still available."""
        ...

    @property
    def applied_index(self) -> int:
        """The index of the last entry applied on this node."""
        ...

    def has_live_leader(self) -> bool:
        """Return whether this node is in contact with a leader."""
        ...


class LogArchive:
    """Archives the Raft log on a voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        replica: Replica,
        group: RaftGroup,
        document: Callable[[Digest], Awaitable[bytes]],
        forwarder: Forwarder,
        metrics: BackupMetrics,
    ) -> None:
        """Create the archive. `document` reads a document locally or from another voter."""
        self._config = config
        self._replica, self._group = replica, group
        self._read_document, self._forwarder = document, forwarder
        self._metrics = metrics
        self.members: tuple[tuple[str, str], ...] = ()
        self._waiting_after = 0
        self._urgent_through = 0
        self._waiting_since_s = time.monotonic()

    @property
    def _settings(self) -> BackupSettings | None:
        return stored_settings.in_effect(self._config, self._replica.state)

    @property
    def is_enabled(self) -> bool:
        """Whether the settings enable archiving."""
        every_ms = self._settings.log_every_ms if self._settings is not None else 0
        return bool(every_ms)

    async def run(self) -> None:
        """Write each segment that is due on this node, until cancelled."""
        while self._settings is None:
            # Other voters may archive the log, and this one reports their progress while it leads.
            self._group.archive_buffer.retain_after(None)
            self._update_metrics()
            await asyncio.sleep(_OBSERVE_INTERVAL_S)
        # Do this before the first snapshot truncates the entries that were retained before the
        # restart.
        self._refresh()
        while self.is_enabled:
            await asyncio.sleep(_CHECK_INTERVAL_S)
            self._refresh()
            # A partitioned node cannot record a segment, so it would write the same one repeatedly.
            settings = self._settings
            if settings is None or not self._is_due() or not self._group.has_live_leader():
                continue
            try:
                await self._write_segment(settings)
            # boundary: a failed copy must not stop a voter
            except Exception as error:  # noqa: BLE001
                self._metrics.log_failed.inc()
                _log.error(
                    "log_not_archived",
                    reason=str(error),
                    to=settings.to,
                    exc_info=logs.if_unexpected(error),
                )
                await asyncio.sleep(_RETRY_DELAY_S)
        self._group.archive_buffer.retain_after(None)

    def expedite(self, index: int) -> None:
        """Archive the entries up to `index` without waiting for the end of the interval."""
        self._urgent_through = index

    def through_ms(self) -> int:
        """Return the time up to which all commits are restorable, or 0 without an archive."""
        archived = self._replica.state.archived
        if not archived.index or not (self.is_enabled or self._is_archived_elsewhere()):
            return 0
        if not self._has_base_backup():
            return self._replica.state.backup.made_at_ms
        return max(wall_ms(), archived.through_ms) if self._is_idle() else archived.through_ms

    def backup_every_ms(self, settings: BackupSettings) -> int:
        """Return the interval between the last backup and the next one.

        The interval is shortened if the last backup cannot be rolled forward, because the archive
        has a gap or none was started after a restore.
        """
        if not self.is_enabled or (self._has_base_backup() and not self._is_lost()):
            return settings.every_ms
        return (
            min(settings.every_ms, _GAP_BACKUP_INTERVAL_MS)
            if self._replica.state.archived.index
            else 0
        )

    async def ensure_started(self) -> int:
        """Start a new archive before a backup, unless an intact one exists.

        Returns the log index at which the new archive starts, or 0. A backup at that index or later
        can be rolled forward.
        """
        if not self.is_enabled or not self._is_lost():
            return 0
        archived = self._replica.state.archived
        if archived.index:
            _log.error(
                "log_archive_gap", archived_index=archived.index, through_ms=archived.through_ms
            )
        return await self._record(c.RecordArchived(node=self._config.id))

    # ---- Scheduling

    def _refresh(self) -> None:
        archived = self._replica.state.archived
        self._group.archive_buffer.retain_after(archived.index or None)
        self._update_metrics()
        if self._is_idle() or archived.index != self._waiting_after:
            self._waiting_after = archived.index
            self._waiting_since_s = time.monotonic()

    def _update_metrics(self) -> None:
        through_ms = self.through_ms()
        self._metrics.log_archived.set(through_ms / 1000)
        # Only the leader judges, because another voter's replica or clock may be behind.
        leads = self._replica.state.leader == self._config.id and self._group.has_live_leader()
        due_s = (wall_ms() - _LAG_MS_MAX) / 1000 if through_ms and leads else 0
        self._metrics.log_due.set(min(due_s, wall_ms() / 1000 - 2 * self._every_s()))

    def _is_archived_elsewhere(self) -> bool:
        """Return whether this node lacks backup settings that other voters have used recently."""
        state = self._replica.state
        used_at_ms = max(state.backup.made_at_ms, state.archived.through_ms)
        return self._settings is None and wall_ms() - used_at_ms < _ABANDONED_MS

    def _is_idle(self) -> bool:
        """Return whether the log has no new entry other than the archive's own progress record."""
        index, past = self._replica.state.archived.index, self._group.archive_buffer
        lag = self._group.applied_index - index
        if lag > 1:
            return False
        if not past.has_entries_after(index):
            # The entry arrived in a snapshot, so leave it to a voter that has it.
            return True
        entries = past.read_after(index, until=index + lag)
        return all(_is_archive_record(entry.data) for entry in entries)

    def _has_base_backup(self) -> bool:
        """Return whether the archive can roll the latest backup forward."""
        state = self._replica.state
        return state.backup.index >= state.archived.since_index

    def _is_lost(self) -> bool:
        """Return whether a new log archive must be started.

        That is the case if none exists, or if no voter still has the next entries to archive.
        Another voter may have entries that were truncated here, so this node first waits until
        every voter has had time to archive them.
        """
        archived = self._replica.state.archived
        if not archived.index:
            return True
        turns = len(writer_and_key_selection.candidate_voters(self._replica.state)) + 1
        is_late = self._waited_s() > self._every_s() + turns * _TAKEOVER_DELAY_S
        return is_late and not self._group.archive_buffer.has_entries_after(archived.index)

    def _is_due(self) -> bool:
        archived, past = self._replica.state.archived, self._group.archive_buffer
        candidates = writer_and_key_selection.candidate_voters(self._replica.state)
        if not self.is_enabled or not archived.index or self._config.id not in candidates:
            return False
        if self._is_idle() or not past.has_entries_after(archived.index):
            return False
        turn = candidates.index(self._config.id)
        every_s = 0 if archived.index < self._urgent_through else self._every_s()
        is_late = self._waited_s() >= every_s + turn * _TAKEOVER_DELAY_S
        return is_late or past.size_after(archived.index) >= _SEGMENT_BYTES * (turn + 1)

    def _every_s(self) -> float:
        return self._settings.log_every_ms / 1000 if self._settings is not None else 0.0

    def _waited_s(self) -> float:
        return time.monotonic() - self._waiting_since_s

    # ---- Writing a segment

    async def _write_segment(self, settings: BackupSettings) -> None:
        state, started_ms = self._replica.state, wall_ms()
        above = state.archived.index
        entries, rolling_hash = await self._next_entries(above)
        referenced, through_ms = await asyncio.to_thread(_scan_entries, entries)
        # Documents referenced continuously since before this segment are in a backup or an earlier
        # segment.
        new = [
            digest
            for digest in referenced
            if (use := state.documents.get(digest)) is None or use.since_index > above
        ]
        index, generation = entries[-1].index, state.generation.number
        manifest = LogManifest(
            cluster=self._config.cluster,
            node=self._config.id,
            software=__version__,
            generation=generation,
            above=above,
            index=index,
            hash=rolling_hash,
            members=self.members,
        )
        at = log_segment.format_timestamp(started_ms)
        name = str(SegmentName(self._config.cluster, at, generation, above, index))
        key = (await writer_and_key_selection.encryption_keys(self._config))[0]
        chunks = log_segment.encode_segment(manifest, entries, self._documents(new), master_key=key)
        size = await destinations.open_destination(settings).write(name, chunks)
        record = c.RecordArchived(
            node=self._config.id, above=above, index=index, through_ms=through_ms
        )
        await self._record(record)
        took_ms = wall_ms() - started_ms
        _log.info("log_archived", name=name, size_bytes=size, documents=len(new), took_ms=took_ms)

    async def _next_entries(self, above: int) -> tuple[list[Committed], str]:
        """Return the committed entries after index `above`, up to about one segment's size.

        If they reach the last applied entry, the replica's rolling hash is returned with them.
        """
        past = self._group.archive_buffer
        entries: list[Committed] = []
        index, size_bytes = above, 0
        while size_bytes < _SEGMENT_BYTES:
            if not past.has_entries_after(index):
                raise Unavailable(
                    f"the log after entry {index} is no longer available on this node"
                )
            part = past.read_after(index, until=self._group.applied_index)
            if not part:
                return entries, self._replica.rolling_hash.hex()
            entries += part
            index = part[-1].index
            size_bytes += sum(len(entry.data) for entry in part)
            await asyncio.sleep(0)
        return entries, ""

    async def _documents(self, digests: Iterable[Digest]) -> AsyncGenerator[tuple[Digest, bytes]]:
        for digest in digests:
            try:
                yield digest, await self._read_document(digest)
            except NotFound, Unavailable:
                # Skip a document that is no longer referenced. A majority kept it for an hour, so
                # either the archive is that far behind, or the document is older and already in a
                # backup. A voter that is down must not block archiving because of it.
                if digest in self._replica.state.documents:
                    raise

    async def _record(self, record: c.RecordArchived) -> int:
        """Record progress and return the archived index, or 0 if another archive has started."""
        within_s = self._config.limits.report_ms_max / 1000
        command = c.Command(version=1, record_archived=record)
        outcome = (await self._forwarder.propose_with_retry([command], within_s=within_s)).outcomes[
            0
        ]
        return outcome.value if isinstance(outcome, Applied) else 0


def _is_archive_record(entry: bytes) -> bool:
    commands = c.Entry.FromString(entry).commands
    return all(command.HasField("record_archived") for command in commands)


def _scan_entries(entries: Sequence[Committed]) -> tuple[list[Digest], int]:
    """Return the documents that `entries` refer to, and the cluster time of the last entry."""
    referenced = dict.fromkeys(
        digest for entry in entries for digest in document_refs.digests_in_entry(entry.data)
    )
    last = next((entry.data for entry in reversed(entries) if entry.data), b"")
    return list(referenced), c.Entry.FromString(last).at_ms
