"""Copy the Raft log to the backup destination in segments, for point-in-time restore.

The voter that writes backups also archives the log, and the next voter steps in if it fails to.

Invariant: the range that the state records as archived is stored without gaps. If the log is
truncated before it was copied, a new archive is started together with a new backup.
"""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Sequence
from typing import Final, Protocol

import structlog

from molecule import __version__
from molecule.cluster import documents
from molecule.cluster.outcome import Applied
from molecule.cluster.steering import RULES
from molecule.config import NodeConfig
from molecule.model.backups import BackupSettings
from molecule.model.errors import NotFound, Unavailable
from molecule.model.ids import Digest
from molecule.node import backup_duty, backup_places, log_file
from molecule.node.clock import wall_ms
from molecule.node.forwarder import Forwarder
from molecule.node.log_file import LogManifest, PieceName
from molecule.node.replica import Replica
from molecule.raft.outbox import Committed
from molecule.raft.past import Past
from molecule.telemetry.backup_metrics import BackupMetrics
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_LOOK_S: Final = 1.0
_PIECE_BYTES: Final = 8 * 1024 * 1024
"""The target size of a segment. A segment is also due as soon as this much log is unarchived."""
_TURN_S: Final = 15.0
"""The delay before the next voter steps in for one that did not archive."""
_AGAIN_S: Final = 15.0
_GAP_MS: Final = 600_000
"""The minimum interval between backups caused by a gap, however slow the destination is."""


class Group(Protocol):
    """The part of the Raft driver that the archive needs."""

    @property
    def past(self) -> Past:
        """The committed entries that are still available."""
        ...

    @property
    def applied_index(self) -> int:
        """The index of the last entry applied on this node."""
        ...

    def hears_leader(self) -> bool:
        """Return whether this node is in contact with a leader."""
        ...


class LogArchive:
    """Archives the Raft log on a voter."""

    def __init__(
        self,
        config: NodeConfig,
        *,
        replica: Replica,
        group: Group,
        document: Callable[[Digest], Awaitable[bytes]],
        forwarder: Forwarder,
        metrics: BackupMetrics,
    ) -> None:
        """Create the archive. `read_document` reads a document locally or from another voter."""
        self._config, self._settings = config, config.backup
        self._replica, self._group = replica, group
        self._document, self._forwarder = document, forwarder
        self._metrics = metrics
        self.members: tuple[tuple[str, str], ...] = ()
        self._waiting_behind = 0
        self._waiting_since_s = time.monotonic()

    @property
    def is_on(self) -> bool:
        """Whether the settings enable archiving and the cluster's rules version supports it."""
        every_ms = self._settings.log_every_ms if self._settings is not None else 0
        return bool(every_ms) and self._replica.state.rules_version >= RULES

    async def run(self) -> None:
        """Write each segment that is due on this node, until cancelled."""
        # Do this before the first snapshot truncates the entries that were retained before the
        # restart.
        self._look()
        while self._settings is not None and self._settings.log_every_ms:
            await asyncio.sleep(_LOOK_S)
            self._look()
            # A partitioned node cannot record a segment, so it would write the same one repeatedly.
            if not self._is_due() or not self._group.hears_leader():
                continue
            try:
                await self._copy(self._settings)
            # boundary: a failed copy must not stop a voter
            except Exception as error:  # noqa: BLE001
                self._metrics.log_failed.inc()
                _log.error("log_not_archived", reason=str(error), to=self._settings.to)
                await asyncio.sleep(_AGAIN_S)
        self._group.past.want(None)

    def through_ms(self) -> int:
        """Return the time up to which all commits are restorable, or 0 without an archive."""
        known = self._replica.state.archived
        if not self.is_on or not known.index:
            return 0
        if not self._is_joined():
            return self._replica.state.backup.made_at_ms
        return max(wall_ms(), known.through_ms) if self._is_idle() else known.through_ms

    def backup_every_ms(self, settings: BackupSettings) -> int:
        """Return the interval between the last backup and the next one.

        The interval is shortened if the last backup cannot be rolled forward, because the archive
        has a gap or none was started after a restore.
        """
        if not self.is_on or (self._is_joined() and not self._is_lost()):
            return settings.every_ms
        return min(settings.every_ms, _GAP_MS) if self._replica.state.archived.index else 0

    async def begin(self) -> int:
        """Start a new archive before a backup, unless an intact one exists.

        Returns the log index at which the new archive starts, or 0. A backup at that index or later
        can be rolled forward.
        """
        if not self.is_on or not self._is_lost():
            return 0
        known = self._replica.state.archived
        if known.index:
            _log.error("log_archive_gap", archived_index=known.index, through_ms=known.through_ms)
        return await self._say(c.RecordArchived(node=self._config.id))

    # ---- Scheduling

    def _look(self) -> None:
        known = self._replica.state.archived
        self._group.past.want(known.index or None)
        self._metrics.log_archived.set(self.through_ms() / 1000)
        if self._is_idle() or known.index != self._waiting_behind:
            self._waiting_behind = known.index
            self._waiting_since_s = time.monotonic()

    def _is_idle(self) -> bool:
        """Return whether the log has no new entry other than the archive's own progress record."""
        index, past = self._replica.state.archived.index, self._group.past
        behind = self._group.applied_index - index
        if behind > 1:
            return False
        if not past.reaches(index):
            # The entry arrived in a snapshot, so leave it to a voter that has it.
            return True
        entries = past.behind(index, until=index + behind)
        return all(_tells_of_archive(entry.data) for entry in entries)

    def _is_joined(self) -> bool:
        """Return whether the archive can roll the latest backup forward."""
        state = self._replica.state
        return state.backup.index >= state.archived.since_index

    def _is_lost(self) -> bool:
        """Return whether there is no archive, or no voter has the entries that continue it.

        Another voter may have entries that were truncated here, so all voters get their turn first.
        """
        known = self._replica.state.archived
        if not known.index:
            return True
        turns = len(backup_duty.makers(self._replica.state)) + 1
        is_late = self._waited_s() > self._every_s() + turns * _TURN_S
        return is_late and not self._group.past.reaches(known.index)

    def _is_due(self) -> bool:
        known, past = self._replica.state.archived, self._group.past
        makers = backup_duty.makers(self._replica.state)
        if not self.is_on or not known.index or self._config.id not in makers:
            return False
        if self._is_idle() or not past.reaches(known.index):
            return False
        turn = makers.index(self._config.id)
        is_late = self._waited_s() >= self._every_s() + turn * _TURN_S
        return is_late or past.size_behind(known.index) >= _PIECE_BYTES * (turn + 1)

    def _every_s(self) -> float:
        return self._settings.log_every_ms / 1000 if self._settings is not None else 0.0

    def _waited_s(self) -> float:
        return time.monotonic() - self._waiting_since_s

    # ---- Writing a segment

    async def _copy(self, settings: BackupSettings) -> None:
        state, began_ms = self._replica.state, wall_ms()
        above = state.archived.index
        entries, rolling_hash = await self._taken(above)
        named, through_ms = await asyncio.to_thread(_read, entries)
        # Documents referenced continuously since before this segment are in a backup or an earlier
        # segment.
        new = [
            digest
            for digest in named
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
        at = log_file.stamp(began_ms)
        name = str(PieceName(self._config.cluster, at, generation, above, index))
        key = backup_duty.keys(self._config)[0]
        pieces = log_file.sealed(manifest, entries, self._documents(new), master_key=key)
        size = await backup_places.place_of(settings).write(name, pieces)
        said = c.RecordArchived(
            node=self._config.id, above=above, index=index, through_ms=through_ms
        )
        await self._say(said)
        took_ms = wall_ms() - began_ms
        _log.info("log_archived", name=name, size_bytes=size, documents=len(new), took_ms=took_ms)

    async def _taken(self, above: int) -> tuple[list[Committed], str]:
        """Return the next entries after `above`, and the rolling hash if no more entries follow."""
        past = self._group.past
        found: list[Committed] = []
        index, size_bytes = above, 0
        while size_bytes < _PIECE_BYTES:
            if not past.reaches(index):
                raise Unavailable(
                    f"the log after entry {index} is no longer available on this node"
                )
            part = past.behind(index, until=self._group.applied_index)
            if not part:
                return found, self._replica.rolling_hash.hex()
            found += part
            index = part[-1].index
            size_bytes += sum(len(entry.data) for entry in part)
            await asyncio.sleep(0)
        return found, ""

    async def _documents(self, digests: Iterable[Digest]) -> AsyncGenerator[tuple[Digest, bytes]]:
        for digest in digests:
            try:
                yield digest, await self._document(digest)
            except (NotFound, Unavailable):
                # Skip a document that is no longer referenced. A majority kept it for an hour, so
                # either the archive is that far behind, or the document is older and already in a
                # backup. A voter that is down must not block archiving because of it.
                if digest in self._replica.state.documents:
                    raise

    async def _say(self, said: c.RecordArchived) -> int:
        """Record progress and return the archived index, or 0 if another archive has started."""
        within_s = self._config.limits.report_ms_max / 1000
        command = c.Command(version=1, record_archived=said)
        outcome = (await self._forwarder.insist([command], within_s=within_s)).outcomes[0]
        return outcome.value if isinstance(outcome, Applied) else 0


def _tells_of_archive(entry: bytes) -> bool:
    commands = c.Entry.FromString(entry).commands
    return all(command.HasField("record_archived") for command in commands)


def _read(entries: Sequence[Committed]) -> tuple[list[Digest], int]:
    """Return the documents that `entries` refer to, and the cluster time of the last entry."""
    named = dict.fromkeys(digest for entry in entries for digest in documents.named(entry.data))
    last = next((entry.data for entry in reversed(entries) if entry.data), b"")
    return list(named), c.Entry.FromString(last).at_ms
