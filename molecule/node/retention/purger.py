"""Advance the retention cutoffs on the leader, based on age, size and free disk space.

This module only chooses cutoffs and proposes purge commands, each for a limited number of
executions. The state machine drops its references to the purged data, and each voter's `RowSweeper`
deletes the rows.

Invariant: a cutoff advances only if that purges something, so an idle cluster writes nothing to its
log.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Protocol

import structlog

from molecule.cluster.handlers.data import retention_commands
from molecule.cluster.rules.data import retention, unused_versions
from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records import retention_policy
from molecule.config import Limits
from molecule.model.errors import MoleculeError, OutcomeUnknown, StorageFull
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.model.settings.storage_settings import Retention
from molecule.node.access.records import promotion_records, version_bases
from molecule.scheduler import retention_cutoffs
from molecule.storage.retention_sql import Usage
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

EARLY_PURGE_CLASSES: Final = (
    RetentionClass.COMPLETED_DOCUMENTS,
    RetentionClass.FAILED_DOCUMENTS,
    RetentionClass.TIMELINES,
)
"""The retention classes that may be purged early when disk space is low, in order. History is small
and is never purged early.
"""
_DEAD_LETTER_CLASS: Final = RetentionClass.FAILED_DOCUMENTS
"""The retention class whose cutoff also applies to resolved dead letters."""
_OVERSIZE_DIVISOR: Final = 10
"""When a retention class exceeds its size limit, each purge removes its row count divided
by this.
"""

Cutoffs = dict[RetentionClass, int]
Propose = Callable[[Sequence[c.Command]], Awaitable[Sequence[Outcome]]]


class Store(Protocol):
    """The queries that the purger runs against the leader's state store."""

    async def oldest(
        self, name: RetentionClass, *, from_ms: int, before_ms: int, count: int, process: str = ""
    ) -> int | None:
        """Return the finish time of the last of the `count` oldest executions in the time range.

        If `process` is given, only its executions count. Returns None if the range is empty.
        """
        ...

    async def usage(self) -> Sequence[Usage]:
        """Return the storage used by each retention class."""
        ...


class Purger:
    """Measures storage usage, and proposes purges while this node is the leader."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: Store,
        propose: Propose,
        now_ms: Callable[[], int],
        settings: Retention,
        limits: Limits,
        is_swept: Callable[[], bool] = lambda: True,
    ) -> None:
        """Create the purger. `is_swept` returns whether all purged rows have been deleted."""
        self._state = state
        self._store = store
        self._propose = propose
        self._now_ms = now_ms
        self._settings = settings
        self._limits = limits
        self.usage: Sequence[Usage] = ()
        """The storage used by each retention class on this node, as last measured."""
        self._is_swept = is_swept
        self._is_usage_fresh = True
        """Whether `usage` may trigger a size-based purge. After one, this is false until the rows
        have been swept and usage has been measured again.
        """
        self._oversize_purges = 0

    async def measure(self) -> None:
        """Measure the storage used by each retention class, periodically until cancelled."""
        while True:
            # The query may need a temporary file. A full disk must not stop the node over a
            # statistic.
            with contextlib.suppress(StorageFull):
                is_swept, oversize_purges = self._is_swept(), self._oversize_purges
                self.usage = await self._store.usage()
                self._is_usage_fresh = is_swept and oversize_purges == self._oversize_purges
            await asyncio.sleep(self._settings.measure_every_ms / 1000)

    async def run_as_leader(self, epoch: int, *, level: Callable[[], DiskPressure]) -> None:
        """Purge every `every_ms`, or every second when disk space is low, until cancelled."""
        while True:
            is_disk_low = level() >= DiskPressure.PURGE_EARLY
            pause_ms = (
                min(1_000, self._settings.every_ms) if is_disk_low else self._settings.every_ms
            )
            await asyncio.sleep(pause_ms / 1000)
            try:
                await self.remove_expired_records()
                cutoffs = await self.due_cutoffs(level())
                processes = await self.due_process_cutoffs()
                versions = self.due_versions()
                is_due = cutoffs or processes or versions or self._has_unfinished_purge()
                if is_due or await self.are_own_cutoffs_due():
                    command = c.PurgeEnded(epoch=epoch, processes=processes, versions=versions)
                    await self.purge(command, cutoffs)
            except MoleculeError as error:
                # Leadership was lost or the disk is full. The next pass tries again.
                _log.info("purge_put_off", reason=error.message)

    async def remove_expired_records(self) -> None:
        """Remove expired records, such as a webhook's test call, from the replicated state.

        Any change removes all expired records of its kind. The condition protects a record that has
        been written again in the meantime.
        """
        now_ms, changes = self._now_ms(), []
        for kind, records in self._state().access.kinds.items():
            expired = (name for name, each in records.items() if 0 < each.expires_at_ms <= now_ms)
            if name := next(expired, ""):
                changes.append(c.AccessChange(kind=kind, name=name, is_conditional=True))
        if changes:
            await self._propose(
                [c.Command(version=1, change_access=c.ChangeAccess(changes=changes))]
            )

    async def due_cutoffs(self, level: DiskPressure) -> Cutoffs:
        """Return the cutoffs that should advance now. Each of them purges something."""
        now_ms, settings = self._now_ms(), self._settings
        wanted = {name: now_ms - settings.kept_ms(name) for name in RetentionClass}
        floor_ms = now_ms - settings.early_floor_ms
        for used in self.usage if self._is_usage_fresh else ():
            with contextlib.suppress(ValueError):
                name = RetentionClass(used.name)
                if used.size_bytes > settings.bytes_max(name):
                    self._is_usage_fresh = False
                    self._oversize_purges += 1
                    await self._advance_cutoff(
                        wanted, name, floor_ms, max(1, used.rows // _OVERSIZE_DIVISOR)
                    )
        if level >= DiskPressure.PURGE_EARLY:
            for name in EARLY_PURGE_CLASSES:
                count = self._limits.purge_command_executions_max
                if await self._advance_cutoff(wanted, name, floor_ms, count):
                    break
        moved: Cutoffs = {}
        for name, before_ms in wanted.items():
            from_ms = retention.cutoff_ms(self._state(), name)
            if before_ms <= from_ms:
                continue
            is_due = name is _DEAD_LETTER_CLASS and any(
                record.settled_at_ms >= from_ms
                for _, record in dead_letter_resolution.resolved_before(self._state(), before_ms)
            )
            if is_due or await self._oldest(name, from_ms, before_ms, 1) is not None:
                moved[name] = before_ms
        return moved

    async def due_process_cutoffs(self) -> list[c.ProcessHorizon]:
        """Return the cutoffs that should advance for processes with their own `retain` setting."""
        state, moved = self._state(), []
        floor_ms = self._settings.early_floor_ms
        wanted = retention_cutoffs.process_cutoffs(state, now_ms=self._now_ms(), floor_ms=floor_ms)
        for (environment, process), before_ms in wanted.items():
            if retention_policy.is_covered(state.access, environment, process):
                continue
            from_ms = max(
                retention.cutoff_ms(state, RetentionClass.HISTORY),
                retention.process_cutoff_ms(state, environment, process),
            )
            if before_ms > from_ms and await self._store.oldest(
                RetentionClass.HISTORY,
                from_ms=from_ms,
                before_ms=before_ms,
                count=1,
                process=process,
            ):
                moved.append(
                    c.ProcessHorizon(environment=environment, process=process, before_ms=before_ms)
                )
        return moved

    async def are_own_cutoffs_due(self) -> bool:
        """Return whether a retention policy, or the end of a legal hold, has data to purge."""
        state = self._state()
        letter_cutoffs: dict[tuple[str, str], int] = {}
        for owner in retention.with_own_cutoffs(state):
            current = retention.current_cutoffs(state, *owner)
            wanted = retention.next_cutoffs(state, owner, current, now_ms=self._now_ms())
            letter_cutoffs[owner] = wanted[_DEAD_LETTER_CLASS]
            for name, from_ms in current.items():
                if wanted[name] > from_ms and await self._store.oldest(
                    name, from_ms=from_ms, before_ms=wanted[name], count=1, process=owner[1]
                ):
                    return True
        latest_ms = max(letter_cutoffs.values(), default=0)
        return any(
            record.settled_at_ms < letter_cutoffs.get((record.environment, record.process), 0)
            for _, record in dead_letter_resolution.resolved_before(state, latest_ms)
        )

    def due_versions(self) -> list[str]:
        """Return the versions that exceed `versions_max` and that nothing needs."""
        state, settings = self._state(), self._settings
        if not settings.versions_max:
            return []
        unused = unused_versions.beyond(
            state,
            newest=settings.versions_max,
            stored_before_ms=self._now_ms() - settings.early_floor_ms,
        )
        requested = promotion_records.requested_versions(state) if unused else set()
        needed = requested | version_bases.needed_versions(state) if unused else set()
        due = ["/".join(name) for name in unused if name not in needed]
        return due[: self._limits.purge_command_executions_max]

    async def purge(self, command: c.PurgeEnded, cutoffs: Cutoffs) -> int:
        """Propose size-limited purge commands until no data remains before the cutoffs.

        Returns the number of executions whose documents were released. Once the first command has
        committed, any error is raised as `OutcomeUnknown`.
        """
        command.slice_max = self._limits.purge_command_executions_max
        for name, before_ms in cutoffs.items():
            command.horizons.add(retention_class=name.value, before_ms=before_ms)
        released = 0
        has_started = False
        while True:
            try:
                (outcome,) = await self._propose([c.Command(version=1, purge_ended=command)])
            except MoleculeError as error:
                if not has_started:
                    raise
                raise OutcomeUnknown(
                    f"the purge was interrupted after some data had been purged: {error.message}"
                ) from error
            has_started = True
            if not isinstance(outcome, Applied):
                return released
            released += outcome.value
            if not outcome.facts.get("left"):
                _log.info(
                    "purged", documents_of=released, **{str(n): t for n, t in cutoffs.items()}
                )
                return released

    async def _advance_cutoff(
        self, wanted: Cutoffs, name: RetentionClass, before_ms: int, count: int
    ) -> bool:
        """Advance the cutoff past the `count` oldest executions; return False if there are none."""
        from_ms = retention.cutoff_ms(self._state(), name)
        at_ms = await self._oldest(name, from_ms, before_ms, count)
        if at_ms is None:
            return False
        wanted[name] = max(wanted[name], at_ms + 1)
        return True

    async def _oldest(
        self, name: RetentionClass, from_ms: int, before_ms: int, count: int
    ) -> int | None:
        return await self._store.oldest(name, from_ms=from_ms, before_ms=before_ms, count=count)

    def _has_unfinished_purge(self) -> bool:
        return retention_commands.has_expired_data(self._state())
