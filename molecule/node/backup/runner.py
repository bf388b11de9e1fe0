"""Create backups of the whole cluster, on a schedule or at an operator's request.

The replicated state determines which voter writes a backup: followers with few slots come before
the leader, and the next voter steps in if one fails to. If two voters both believe it is their
turn, the only effect is a second backup.

Invariant: a backup is recorded in the state and the metrics only when it is complete at its
destination.
"""

import asyncio
import contextlib
import re
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, aclosing
from dataclasses import replace
from datetime import datetime, timedelta
from typing import IO, Final

import structlog

from molecule import __version__
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import (
    Conflict,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Unavailable,
)
from molecule.model.naming.ids import Digest
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import (
    destinations,
    file_format,
    log_segment,
    ownership,
    stored_settings,
    writer_and_key_selection,
)
from molecule.node.backup.destinations import SUFFIX, Destination
from molecule.node.backup.file_format import Manifest
from molecule.node.backup.ledger_writer import LedgerWriter
from molecule.node.backup.log_archive import LogArchive
from molecule.node.backup.log_segment import SegmentName
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.forwarder import Forwarder
from molecule.raft.model.configuration import Configuration
from molecule.storage.documents.store import DocumentStore
from molecule.storage.row_types import Mark
from molecule.storage.snapshot_stream import SnapshotReader
from molecule.storage.state_store import StateStore
from molecule.telemetry import logs
from molecule.telemetry.metrics.backup_metrics import BackupMetrics
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_PIN_BATCH_SIZE: Final = 500
_CHECK_INTERVAL_S: Final = 5.0
_RETRY_DELAY_S: Final = 60.0
"""The delay after a failure, so that a full disk or an unresponsive store is not flooded."""
_TAKEOVER_DELAY_S: Final = 1_800.0
"""The minimum delay before the next voter steps in, since a large backup takes a long time."""

_REPORT_WITHIN_S: Final = 3.0
_FAILURE_LENGTH_MAX: Final = 500

_FLUSH_POLL_S: Final = 0.02
_FLUSH_TIMEOUT_S: Final = 60.0

_NAME_PATTERN: Final = rf"-(?P<at>\d{{8}}T\d{{6}}Z)-(?P<index>\d+){re.escape(SUFFIX)}"
_CLOCK_SKEW_MAX: Final = timedelta(hours=1)


class BackupRunner:
    """Writes, verifies and prunes backups on a voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        documents: DocumentStore,
        document: Callable[[Digest], Awaitable[bytes]],
        forwarder: Forwarder,
        metrics: BackupMetrics,
        archive: LogArchive,
        ledger: LedgerWriter,
    ) -> None:
        """Create the runner. `document` reads a document locally or from another voter."""
        self._config = config
        self._state, self._store = state, store
        self._documents, self._read_document = documents, document
        self._forwarder, self._metrics = forwarder, metrics
        self.archive, self.ledger = archive, ledger
        self._members: tuple[tuple[str, str], ...] = ()
        self._backup_origins, self._log_origins = ownership.OriginReader(), ownership.OriginReader()
        self._requested = asyncio.Event()
        self.is_running = False
        self._due_since_s = time.monotonic()
        self._pending_request: asyncio.Future[MoleculeError | None] | None = None

    @property
    def settings(self) -> BackupSettings | None:
        """The settings in effect, or None if backups are not set up."""
        return stored_settings.in_effect(self._config, self._state())

    def members_changed(self, configuration: Configuration) -> None:
        """Record the current and removed cluster members, to list them in backup manifests.

        A cluster restored from the backup does not let their data directories rejoin.
        """
        removed = [(member.node, member.birth) for member in configuration.removed]
        self._members = (
            *removed,
            *((member.node, member.birth) for member in configuration.members),
        )
        self.archive.members = self._members
        self.ledger.members_changed(configuration)

    def identity(self) -> ownership.FileOrigin:
        """Return the origin of the files that this cluster writes now."""
        return ownership.FileOrigin.of(self._members, self._state().generation.number)

    async def run(self) -> None:
        """Write each backup that is due on this node or is requested, until cancelled."""
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_CHECK_INTERVAL_S):
                    await self._requested.wait()
            last = self._state().backup
            self._metrics.set_last_backup(
                success_ms=last.made_at_ms, verified_ms=last.verified_at_ms
            )
            settings = self.settings
            # A request made during a backup gets a new one, so that it includes everything up to
            # the request.
            request, self._pending_request = self._pending_request, None
            self._requested.clear()
            if settings is None:
                continue
            if request is None and not self._is_due(settings) and not await self._has_new_key():
                continue
            self.is_running = True
            error = await self._try_backup(settings)
            self.is_running = False
            if request is not None and not request.done():
                request.set_result(error)
            elif error is not None:
                # Back off after a failure, but let an operator's request end the wait.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(_RETRY_DELAY_S):
                        await self._requested.wait()

    def _is_due(self, settings: BackupSettings) -> bool:
        """Return whether a backup is overdue for long enough that it is this voter's turn.

        Later voters step in when an earlier one cannot write, for example after losing a mount.
        """
        state, now_s = self._state(), time.monotonic()
        if not is_due(state, every_ms=self.archive.backup_every_ms(settings)):
            self._due_since_s = now_s
            return False
        candidates, me = writer_and_key_selection.candidate_voters(state), self._config.id
        turn_s = max(settings.every_ms / 1000, _TAKEOVER_DELAY_S)
        return me in candidates and now_s - self._due_since_s >= candidates.index(me) * turn_s

    async def _has_new_key(self) -> bool:
        """Return whether this voter writes backups, and its key differs from the latest one's.

        The operator may remove the previous key at any time after changing it.
        """
        state = self._state()
        writer = writer_and_key_selection.candidate_voters(state)[:1]
        if not state.backup.key_id or writer != [self._config.id]:
            return False
        try:
            keys = await writer_and_key_selection.encryption_keys(self._config)
        except MoleculeError:
            return False  # The next scheduled backup reports this.
        return keys[0].id != state.backup.key_id

    async def _try_backup(self, settings: BackupSettings) -> MoleculeError | None:
        try:
            await self._create_backup(settings, destinations.open_destination(settings))
        # boundary: a failed backup must not stop a voter
        except Exception as error:  # noqa: BLE001
            self._metrics.failed.inc()
            _log.error(
                "backup_failed",
                reason=str(error),
                to=settings.to,
                exc_info=logs.if_unexpected(error),
            )
            # A backup that a lost reply has left in doubt may have been recorded.
            if not isinstance(error, OutcomeUnknown):
                cause = str(error) or type(error).__name__
                await self._report(failure=f"{self._config.id}: {cause}"[:_FAILURE_LENGTH_MAX])
            return error if isinstance(error, MoleculeError) else Unavailable(str(error))
        return None

    async def check_presence(self, settings: BackupSettings) -> None:
        """Record whether the last backup still exists. Only its writer may have its folder."""
        last = self._state().backup
        if last.node != self._config.id:
            return
        is_missing = last.name not in await destinations.open_destination(settings).list_names()
        if is_missing != last.is_missing:
            presence = c.RecordBackup.Presence(name=last.name, is_missing=is_missing)
            await self._report(presence=presence)

    async def _report(
        self, *, failure: str = "", presence: c.RecordBackup.Presence | None = None
    ) -> None:
        """Record a problem if a leader is reachable. The next attempt or check reports it again."""
        record = c.RecordBackup(node=self._config.id, failure=failure, presence=presence)
        with contextlib.suppress(MoleculeError):
            await self._forwarder.propose_with_retry(
                [c.Command(version=1, record_backup=record)], within_s=_REPORT_WITHIN_S
            )

    async def request_backup(self, *, within_s: float) -> None:
        """Start a backup for an operator and wait up to `within_s` seconds for it.

        Raises the backup's error if it fails in that time. Otherwise it continues in the
        background.
        """
        if self.settings is None:
            raise stored_settings.missing(self._config)
        if self._pending_request is not None:
            raise Conflict(
                f"a backup was already requested on {self._config.id}: wait for it to finish"
            )
        request = self._pending_request = asyncio.get_running_loop().create_future()
        self._requested.set()
        done, _ = await asyncio.wait([request], timeout=within_s)
        error = request.result() if done else None
        if error is not None:
            raise error

    async def _create_backup(self, settings: BackupSettings, destination: Destination) -> None:
        key = (await writer_and_key_selection.encryption_keys(self._config))[0]
        started_ms = wall_ms()
        await destination.remove_abandoned()  # First, as partial files may be filling the disk.
        at_least = await self.archive.ensure_started()
        # Protect the documents from purges, because a slow destination may take hours.
        held: set[str] = set(self._state().documents)
        with self._documents.hold(held):
            await self._wait_for_flush(at_least)
            name, mark, size = await self._write(destination, key, started_ms, held)
        try:
            await self._verify_and_record(
                settings, destination, name, mark=mark, size_bytes=size, key_id=key.id
            )
        except OutcomeUnknown:
            raise
        except Exception:
            # Remove the unrecorded backup, or a retry every minute would fill the destination.
            # Another voter may have recorded a backup of the same name in the same second.
            if name != self._state().backup.name:
                with contextlib.suppress(MoleculeError):
                    await destination.remove(name)
            raise
        await self._prune(destination, settings.keep, newest=name)
        took_ms = wall_ms() - started_ms
        _log.info("backup_made", name=name, index=mark.index, size_bytes=size, took_ms=took_ms)

    async def _verify_and_record(
        self,
        settings: BackupSettings,
        destination: Destination,
        name: str,
        *,
        mark: Mark,
        size_bytes: int,
        key_id: str,
    ) -> None:
        """Verify the backup if configured, and record it in the cluster state.

        After any error other than `OutcomeUnknown`, the backup is certainly not recorded.
        """
        verified_at_ms = 0
        if settings.verify:
            await self._verify(
                destination, name, await writer_and_key_selection.encryption_keys(self._config)
            )
            verified_at_ms = wall_ms()
        record = c.RecordBackup(
            node=self._config.id,
            name=name,
            index=mark.index,
            size_bytes=size_bytes,
            verified_at_ms=verified_at_ms,
            key_id=key_id,
        )
        within_s = self._config.limits.report_ms_max / 1000
        await self._forwarder.propose_with_retry(
            [c.Command(version=1, record_backup=record)], within_s=within_s
        )

    async def _write(
        self, destination: Destination, key: MasterKey, made_at_ms: int, held: set[str]
    ) -> tuple[str, Mark, int]:
        """Write a backup and return its name, log position and size.

        The backup's documents are added to `held`, which protects them from deletion.
        """

        async def pin(digests: Sequence[Digest]) -> None:
            held.update(digests)
            await self._pin(digests)

        async with AsyncExitStack() as stack:
            reader = await stack.enter_async_context(self._store.snapshot())
            mark = reader.mark
            if not mark.index:
                raise NotFound("there is nothing to back up: no state has been saved yet")
            name = _backup_name(self._config.cluster, made_at_ms, mark.index)
            chunks = file_format.encode_backup(
                self._manifest(mark, made_at_ms),
                _read_and_close(reader, stack),
                self._document_or_none,
                keep=pin,
                master_key=key,
            )
            async with aclosing(chunks):
                return name, mark, await destination.write(name, chunks)

    async def _document_or_none(self, digest: Digest) -> bytes | None:
        """Return a document, or None if the cluster has lost it, as after a recovery."""
        try:
            return await self._read_document(digest)
        except NotFound:
            if digest not in self._state().documents:
                raise  # It was purged meanwhile, so the next backup will not need it.
            _log.error("document_lost", digest=digest)
            return None

    async def _wait_for_flush(self, at_least: int) -> None:
        """Wait until the state on disk includes all applied entries and index `at_least`."""
        wanted = max(self._state().index, at_least)
        try:
            async with asyncio.timeout(_FLUSH_TIMEOUT_S):
                while self._store.mark.index < wanted:  # noqa: ASYNC110 - a flush notifies only one waiter
                    await asyncio.sleep(_FLUSH_POLL_S)
        except TimeoutError:
            raise Unavailable(f"the state was not saved within {_FLUSH_TIMEOUT_S:.0f} s") from None

    def _manifest(self, mark: Mark, made_at_ms: int) -> Manifest:
        return Manifest(
            cluster=self._config.cluster,
            node=self._config.id,
            software=__version__,
            generation=self._state().generation.number,
            index=mark.index,
            term=mark.term,
            made_at_ms=made_at_ms,
            members=self._members,
        )

    async def _pin(self, digests: Sequence[Digest]) -> None:
        """Keep the documents for an hour, even if they are purged in the meantime."""
        for start in range(0, len(digests), _PIN_BATCH_SIZE):
            await self._documents.pin(digests[start : start + _PIN_BATCH_SIZE])

    async def _verify(self, destination: Destination, name: str, keys: Sequence[MasterKey]) -> None:
        """Read the backup back and check that every record decrypts and none is missing."""
        stop = threading.Event()

        def consume(file: IO[bytes]) -> None:
            for _ in file_format.open_backup(file, keys).records:
                if stop.is_set():
                    break

        try:
            await destination.read(name, consume)
        finally:
            # A thread cannot be cancelled, and node shutdown could otherwise wait for it for an
            # hour.
            stop.set()

    async def _prune(self, destination: Destination, keep: int, *, newest: str) -> None:
        """Delete this cluster's obsolete files, but never those of another with the same name."""
        keys = await writer_and_key_selection.encryption_keys(self._config)
        named = {match[0]: match for match in await find_backups(destination, self._config.cluster)}
        origins = await self._backup_origins.read(destination, named, keys)
        own = ownership.history_of(self.identity(), origins)
        matches = [named[name] for name in own]
        if not matches:
            return
        # Treat the backup just written as the newest, even if some node's clock is wrong.
        matches.sort(key=lambda match: (match[0] == newest, match["at"], int(match["index"])))
        for match in matches[:-keep]:
            await destination.remove(match[0])
        oldest = min(matches[-keep:], key=lambda match: (match["at"], int(match["index"])))
        at, index, generation = oldest["at"], int(oldest["index"]), self._state().generation.number
        obsolete = {
            name: segment
            for name in await destination.list_names(log_segment.SUFFIX)
            if (segment := SegmentName.parse(name)) is not None
            and segment.cluster == self._config.cluster
            and is_segment_obsolete(segment, at=at, index=index, generation=generation)
        }
        segments = {
            name: replace(origin, made_at_ms=log_segment.parse_timestamp(obsolete[name].at))
            for name, origin in (await self._log_origins.read(destination, obsolete, keys)).items()
        }
        for name in ownership.history_of(self.identity(), segments):
            await destination.remove(name)


async def find_backups(destination: Destination, cluster: str) -> list[re.Match[str]]:
    """Return the names of a cluster's backups, with the groups `at` and `index`."""
    # Match the full name, because another cluster's name may have this one as a prefix.
    pattern = re.compile(rf"{re.escape(cluster)}{_NAME_PATTERN}")
    return [match for name in await destination.list_names() if (match := pattern.fullmatch(name))]


def is_due(state: ClusterState, *, every_ms: int) -> bool:
    """Return whether the cluster needs a new backup."""
    # Known limit: two nodes can both find a backup due at the same moment, which produces one
    # redundant backup.
    if not state.deployments:
        return False
    return state.time_ms >= state.backup.made_at_ms + every_ms


def is_segment_obsolete(segment: SegmentName, *, at: str, index: int, generation: int) -> bool:
    """Return whether no retained backup needs this log segment.

    `at` and `index` describe the oldest retained backup. The segment's log index decides. A segment
    of another generation has unrelated indexes, so it is eventually removed by age. Age alone never
    removes a segment of the current generation, because a badly skewed clock would then leave a
    gap.
    """
    if segment.at >= at:
        return False
    written_at, oldest = (datetime.strptime(text, "%Y%m%dT%H%M%S%z") for text in (segment.at, at))
    is_former = segment.generation != generation and oldest - written_at > _CLOCK_SKEW_MAX
    return segment.index <= index or is_former


async def _read_and_close(reader: SnapshotReader, stack: AsyncExitStack) -> AsyncGenerator[bytes]:
    """Yield all chunks, then end the read transaction before the documents are copied."""
    async with aclosing(reader.chunks()) as chunks:
        async for chunk in chunks:
            yield chunk
    await stack.aclose()


def _backup_name(cluster: str, at_ms: int, index: int) -> str:
    """Return the file name of a backup. The names sort by creation time."""
    return f"{cluster}-{log_segment.format_timestamp(at_ms)}-{index}{SUFFIX}"
