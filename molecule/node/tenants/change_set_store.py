"""Store promotion requests and the deployment history in the replicated records."""

import base64
import secrets
import zlib
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from operator import attrgetter
from typing import Final

from molecule.access.policy import Actor
from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.node.access.promotion_rules import CLEARANCES, Clearance, clearance_name
from molecule.node.access.records.promotion_records import CHANGE_SETS, OPEN, ChangeSet
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.wire.v1 import commands_pb2 as c

_SETTINGS: Final = RecordKind("change_set_settings", str)
"""The compressed settings that an open request would apply."""
_BASES: Final = RecordKind("change_set_base", str)
"""The compressed settings that the environment had when an open request was made."""
_REQUEST_KEPT_MS: Final = 7 * 86_400_000
_OPEN_MAX: Final = 50
_HISTORY_MAX: Final = 200
_PROCESSES_PER_ENTRY: Final = 100
"""A larger deployment is recorded as several entries, so that each fits in one record."""


def new_id() -> str:
    """Return the id for a new change set."""
    return f"c{secrets.token_hex(6)}"


class ChangeSetStore:
    """Keeps the open and rejected requests, and the latest deployments of each environment."""

    def __init__(self, records: RecordStore, now_ms: Callable[[], int]) -> None:
        self._records = records
        self.now_ms = now_ms

    def all(self, environment: str = "") -> list[ChangeSet]:
        """Return the change sets of one environment or of all, newest first."""
        current = (
            change
            for change in self._records.all(CHANGE_SETS).values()
            if environment in ("", change.content.environment)
            and self._records.version(CHANGE_SETS, change.id)
        )
        return sorted(current, key=lambda change: change.requested_at_ms, reverse=True)

    def history(self, environment: str = "") -> list[ChangeSet]:
        """Return the deployed change sets, newest first."""
        deployed = (change for change in self.all(environment) if change.status == "deployed")
        return sorted(deployed, key=lambda change: change.index, reverse=True)

    def has_only(self, person: str, authors: set[str]) -> bool:
        """Return whether all changes so far are one person's, who is also behind the `authors`."""
        changes = self.all()
        deployed = Counter(one.content.environment for one in changes if one.status == "deployed")
        return (
            all(change.person == person for change in changes)
            and authors <= {change.author for change in changes}
            and max(deployed.values(), default=0) < _HISTORY_MAX  # Else some are forgotten.
        )

    def get(self, id_: str) -> tuple[ChangeSet, int]:
        """Return a change set and the version of its record. Raises `NotFound`."""
        change = self._records.get(CHANGE_SETS, id_)
        if change is None:
            raise NotFound(f"there is no promotion {id_}; a request expires after 7 days")
        return change, self._records.version(CHANGE_SETS, id_)

    def settings(self, change: ChangeSet) -> bytes:
        """Return the settings that an open request would apply."""
        compressed = self._records.get(_SETTINGS, change.id)
        if compressed is None:
            raise NotFound(f"promotion {change.id} has expired: request the change again")
        return _decompress(compressed)

    def base(self, change: ChangeSet) -> bytes:
        """Return the settings that an open request started from; empty if they were not stored."""
        compressed = self._records.get(_BASES, change.id)
        return b"" if compressed is None else _decompress(compressed)

    async def request(
        self, actor: Actor, change: ChangeSet, settings: bytes, base: bytes, *, within_s: float
    ) -> ChangeSet:
        """Store a pending request, or return the author's open request for the same content."""
        environment = change.content.environment
        waiting = [other for other in self.all(environment) if other.status in OPEN]
        identity = attrgetter("content", "person", "checks", "grants", "requested_from")
        for other in waiting:
            if identity(other) == identity(change):
                return other
        if len(waiting) >= _OPEN_MAX:
            raise Conflict(
                f"{environment} has {_OPEN_MAX} pending promotions: approve or reject some first"
            )
        until_ms = _expiry_ms(change)
        writes = [CHANGE_SETS.put(change.id, change, expected=0, expires_at_ms=until_ms)]
        if change.content.changes_settings:
            writes.append(_SETTINGS.put(change.id, _compress(settings), expires_at_ms=until_ms))
        # Part of the record is left for the decision and its reason.
        too_large = len(writes[0].value) > VALUE_BYTES_MAX * 7 // 8
        if too_large or len(writes[-1].value) > VALUE_BYTES_MAX:
            raise InvalidInput(
                "the change is too large for one promotion request: apply fewer processes at a "
                "time, or move large values from the environment's settings into tables/"
            )
        put_base = _BASES.put(change.id, _compress(base), expires_at_ms=until_ms)
        if base and len(put_base.value) <= VALUE_BYTES_MAX:
            writes.append(put_base)
        await self._records.commit(actor, writes, within_s=within_s)
        return change

    async def decide(
        self, actor: Actor, change: ChangeSet, *, expected: int, within_s: float
    ) -> None:
        """Store a decision. Raises `Conflict` if another decision was stored first."""
        put = CHANGE_SETS.put(
            change.id, change, expected=expected, expires_at_ms=_expiry_ms(change)
        )
        await self._records.commit(actor, [put], within_s=within_s)

    async def add_to_history(
        self, actor: Actor, change: ChangeSet, *, index: int, within_s: float
    ) -> ChangeSet:
        """Record a committed deployment, and the approval and checks of its versions."""
        change = replace(change, status="deployed", index=index, grants=())
        environment, entries = change.content.environment, _split(change)
        writes: list[c.AccessChange] = [CHANGE_SETS.put(entry.id, entry) for entry in entries]
        writes += (_SETTINGS.delete(change.id), _BASES.delete(change.id))
        oldest = self.history(environment)[max(_HISTORY_MAX - len(entries), 0) :]
        writes += (CHANGE_SETS.delete(entry.id) for entry in oldest)
        if change.decided_by or change.checks:
            clearance = Clearance(change.decided_by, change.checks)
            writes += (
                CLEARANCES.put(clearance_name(environment, item.process, item.version), clearance)
                for item in change.content.new_versions
            )
        await self._records.commit(actor, writes, within_s=within_s)
        return change


def _compress(settings: bytes) -> str:
    return base64.b85encode(zlib.compress(settings)).decode()


def _decompress(compressed: str) -> bytes:
    return zlib.decompress(base64.b85decode(compressed))


def _expiry_ms(change: ChangeSet) -> int:
    return change.requested_at_ms + _REQUEST_KEPT_MS


def _split(change: ChangeSet) -> list[ChangeSet]:
    content, size = change.content, _PROCESSES_PER_ENTRY
    entries = [replace(change, content=replace(content, processes=content.processes[:size]))]
    for start in range(size, len(content.processes), size):
        processes = content.processes[start : start + size]
        part = replace(content, processes=processes, previous_settings=content.settings)
        entries.append(replace(change, id=new_id(), content=part, settings_diff=""))
    return entries
