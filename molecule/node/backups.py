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
from datetime import datetime, timedelta
from typing import IO, Final

import structlog

from molecule import __version__
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import RULES
from molecule.config import NodeConfig
from molecule.model.backups import BackupSettings
from molecule.model.errors import (
    Conflict,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Unavailable,
)
from molecule.model.ids import Digest
from molecule.node import backup_duty, backup_file, backup_places, log_file
from molecule.node.backup_file import Manifest
from molecule.node.backup_places import SUFFIX, Place
from molecule.node.clock import wall_ms
from molecule.node.forwarder import Forwarder
from molecule.node.log_archive import LogArchive
from molecule.node.log_file import PieceName
from molecule.raft.configuration import Configuration
from molecule.storage.documents import DocumentStore
from molecule.storage.rows import Mark
from molecule.storage.snapshot import SnapshotReader
from molecule.storage.state_store import StateStore
from molecule.telemetry.backup_metrics import BackupMetrics
from molecule.vault.master_keys import MasterKey
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_PINNED_AT_ONCE: Final = 500
_LOOK_S: Final = 5.0
_AGAIN_S: Final = 60.0
"""The delay after a failure, so that a full disk or an unresponsive store is not flooded."""
_TURN_S: Final = 1_800.0
"""The minimum delay before the next voter steps in, since a large backup takes a long time."""

_SAVED_LOOK_S: Final = 0.02
_SAVED_S_MAX: Final = 60.0

_FORM: Final = rf"-(?P<at>\d{{8}}T\d{{6}}Z)-(?P<index>\d+){re.escape(SUFFIX)}"
_CLOCKS_DIFFER: Final = timedelta(hours=1)


class Backups:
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
    ) -> None:
        """Create the runner. `read_document` reads a document locally or from another voter."""
        self._config, self._settings = config, config.backup
        self._state, self._store = state, store
        self._documents, self._document = documents, document
        self._forwarder, self._metrics = forwarder, metrics
        self.archive = archive
        self._members: tuple[tuple[str, str], ...] = ()
        self._wanted = asyncio.Event()
        self.is_making = False
        self._due_since_s = time.monotonic()
        self._asked: asyncio.Future[MoleculeError | None] | None = None

    def members_changed(self, configuration: Configuration) -> None:
        """Record the members for the manifest.

        A restored cluster rejects their data directories.
        """
        gone = [(one.node, one.birth) for one in configuration.removed]
        self._members = (*gone, *((one.node, one.birth) for one in configuration.members))
        self.archive.members = self._members

    async def run(self) -> None:
        """Write each backup that is due on this node or is requested, until cancelled."""
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_LOOK_S):
                    await self._wanted.wait()
            last = self._state().backup
            self._metrics.last(success_ms=last.made_at_ms, verified_ms=last.verified_at_ms)
            settings = self._settings
            # A request made during a backup gets a new one, so that it includes everything up to
            # the request.
            asked, self._asked = self._asked, None
            self._wanted.clear()
            if settings is None or (asked is None and not self._is_due(settings)):
                continue
            self.is_making = True
            error = await self._tried(settings)
            self.is_making = False
            if asked is not None and not asked.done():
                asked.set_result(error)
            elif error is not None:
                # Back off after a failure, but let an operator's request end the wait.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(_AGAIN_S):
                        await self._wanted.wait()

    def _is_due(self, settings: BackupSettings) -> bool:
        """Return whether a backup is overdue for long enough that it is this voter's turn.

        Later voters step in when an earlier one cannot write, for example after losing a mount.
        """
        state, now_s = self._state(), time.monotonic()
        if not is_due(state, every_ms=self.archive.backup_every_ms(settings)):
            self._due_since_s = now_s
            return False
        makers, me = backup_duty.makers(state), self._config.id
        turn_s = max(settings.every_ms / 1000, _TURN_S)
        return me in makers and now_s - self._due_since_s >= makers.index(me) * turn_s

    async def _tried(self, settings: BackupSettings) -> MoleculeError | None:
        try:
            await self._make(settings, backup_places.place_of(settings))
        # boundary: a failed backup must not stop a voter
        except Exception as error:  # noqa: BLE001
            self._metrics.failed.inc()
            _log.error("backup_failed", reason=str(error), to=settings.to)
            return error if isinstance(error, MoleculeError) else Unavailable(str(error))
        return None

    async def begin(self, *, within_s: float) -> None:
        """Start a backup for an operator and wait up to `within_s` seconds for it.

        Raises the backup's error if it fails in that time. Otherwise it continues in the
        background.
        """
        if self._settings is None:
            raise Conflict(
                f"{self._config.id} has no `backup` setting: configure a backup destination"
            )
        if self._state().rules_version < RULES:
            raise Conflict(
                "the leader runs an older version that does not support backups: upgrade it"
            )
        if self._asked is not None:
            raise Conflict(
                f"a backup was already requested on {self._config.id}: wait for it to finish"
            )
        asked = self._asked = asyncio.get_running_loop().create_future()
        self._wanted.set()
        done, _ = await asyncio.wait([asked], timeout=within_s)
        error = asked.result() if done else None
        if error is not None:
            raise error

    async def _make(self, settings: BackupSettings, place: Place) -> None:
        key = backup_duty.keys(self._config)[0]
        began_ms = wall_ms()
        await place.sweep()  # First, as partial files may be filling the disk.
        at_least = await self.archive.begin()
        # Protect the documents from purges, because a slow destination may take hours.
        held: set[str] = set(self._state().documents)
        with self._documents.held(held):
            await self._saved(at_least)
            name, mark, size = await self._written(place, key, began_ms, held)
        try:
            await self._count(settings, place, name, mark=mark, size_bytes=size)
        except OutcomeUnknown:
            raise
        except Exception:
            # Remove the unrecorded backup, or a retry every minute would fill the destination.
            # Another voter may have recorded a backup of the same name in the same second.
            if name != self._state().backup.name:
                with contextlib.suppress(MoleculeError):
                    await place.remove(name)
            raise
        await self._tidy(place, settings.keep, made=name)
        took_ms = wall_ms() - began_ms
        _log.info("backup_made", name=name, index=mark.index, size_bytes=size, took_ms=took_ms)

    async def _count(
        self, settings: BackupSettings, place: Place, name: str, *, mark: Mark, size_bytes: int
    ) -> None:
        """Verify the backup if configured, and record it in the cluster state.

        After any error other than `OutcomeUnknown`, the backup is certainly not recorded.
        """
        verified_at_ms = 0
        if settings.verify:
            await self._prove(place, name, backup_duty.keys(self._config))
            verified_at_ms = wall_ms()
        said = c.RecordBackup(
            node=self._config.id,
            name=name,
            index=mark.index,
            size_bytes=size_bytes,
            verified_at_ms=verified_at_ms,
        )
        within_s = self._config.limits.report_ms_max / 1000
        await self._forwarder.insist([c.Command(version=1, record_backup=said)], within_s=within_s)

    async def _written(
        self, place: Place, key: MasterKey, made_at_ms: int, held: set[str]
    ) -> tuple[str, Mark, int]:
        """Write a backup and return its name, log position and size.

        The backup's documents are added to `held`, which protects them from deletion.
        """

        async def keep(digests: Sequence[Digest]) -> None:
            held.update(digests)
            await self._pin(digests)

        async with AsyncExitStack() as stack:
            reader = await stack.enter_async_context(self._store.snapshot())
            mark = reader.mark
            if not mark.index:
                raise NotFound("there is nothing to back up: no state has been saved yet")
            name = _name(self._config.cluster, made_at_ms, mark.index)
            pieces = backup_file.sealed(
                self._manifest(mark, made_at_ms),
                _until_read(reader, stack),
                self._there,
                keep=keep,
                master_key=key,
            )
            async with aclosing(pieces):
                return name, mark, await place.write(name, pieces)

    async def _there(self, digest: Digest) -> bytes | None:
        """Return a document, or None if the cluster has lost it, as after a recovery."""
        try:
            return await self._document(digest)
        except NotFound:
            if digest not in self._state().documents:
                raise  # It was purged meanwhile, so the next backup will not need it.
            _log.error("document_lost", digest=digest)
            return None

    async def _saved(self, at_least: int) -> None:
        """Wait until the state on disk includes all applied entries and index `at_least`."""
        wanted = max(self._state().index, at_least)
        try:
            async with asyncio.timeout(_SAVED_S_MAX):
                while self._store.mark.index < wanted:  # noqa: ASYNC110 - a flush tells one listener
                    await asyncio.sleep(_SAVED_LOOK_S)
        except TimeoutError:
            raise Unavailable(f"the state was not saved within {_SAVED_S_MAX:.0f} s") from None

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
        for start in range(0, len(digests), _PINNED_AT_ONCE):
            await self._documents.pin(digests[start : start + _PINNED_AT_ONCE])

    async def _prove(self, place: Place, name: str, keys: Sequence[MasterKey]) -> None:
        """Read the backup back and check that every record decrypts and none is missing."""
        is_over = threading.Event()

        def through(file: IO[bytes]) -> None:
            for _ in backup_file.opened(file, keys).pieces:
                if is_over.is_set():
                    break

        try:
            await place.read(name, through)
        finally:
            # A thread cannot be cancelled, and node shutdown could otherwise wait for it for an
            # hour.
            is_over.set()

    async def _tidy(self, place: Place, keep: int, *, made: str) -> None:
        # Match the full name, because another cluster's name may have this one as a prefix.
        form = re.compile(rf"{re.escape(self._config.cluster)}{_FORM}")
        mine = [found for name in await place.names() if (found := form.fullmatch(name))]
        # Treat the backup just written as the newest, even if some node's clock is wrong.
        mine.sort(key=lambda found: (found[0] == made, found["at"], int(found["index"])))
        for found in mine[:-keep]:
            await place.remove(found[0])
        oldest = min(mine[-keep:], key=lambda found: (found["at"], int(found["index"])))
        generation = self._state().generation.number
        for name in await place.names(log_file.SUFFIX):
            piece = PieceName.of(name)
            if piece is None or piece.cluster != self._config.cluster:
                continue
            index = int(oldest["index"])
            if is_behind_all(piece, at=oldest["at"], index=index, generation=generation):
                await place.remove(name)


def is_due(state: ClusterState, *, every_ms: int) -> bool:
    """Return whether the cluster needs a new backup."""
    if state.rules_version < RULES or not state.deployments:
        return False
    return state.time_ms >= state.backup.made_at_ms + every_ms


def is_behind_all(piece: PieceName, *, at: str, index: int, generation: int) -> bool:
    """Return whether no retained backup needs this log segment.

    `at` and `index` describe the oldest retained backup. The segment's log index decides. A segment
    of another generation has unrelated indexes, so it is eventually removed by age. Age alone never
    removes a segment of the current generation, because a badly skewed clock would then leave a
    gap.
    """
    if piece.at >= at:
        return False
    made, oldest = (datetime.strptime(text, "%Y%m%dT%H%M%S%z") for text in (piece.at, at))
    is_former = piece.generation != generation and oldest - made > _CLOCKS_DIFFER
    return piece.index <= index or is_former


async def _until_read(reader: SnapshotReader, stack: AsyncExitStack) -> AsyncGenerator[bytes]:
    """Yield all chunks, then end the read transaction before the documents are copied."""
    async with aclosing(reader.chunks()) as chunks:
        async for chunk in chunks:
            yield chunk
    await stack.aclose()


def _name(cluster: str, at_ms: int, index: int) -> str:
    """Return the file name of a backup. The names sort by creation time."""
    return f"{cluster}-{log_file.stamp(at_ms)}-{index}{SUFFIX}"
