"""Let one call at a time write a record, and keep others out while a lost write may still arrive.

A lock is a row of a key table. It has no expiry time, because the clocks of workers may differ. A
waiter takes it over once it has seen the same row for the row's `hold_ms`.

Invariant: a lock is released only if no write of its holder can still take effect.
"""

import hashlib
import json
import uuid
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from molecule.component.contract import CallContext, TableChange
from molecule.component.http.paging import page_suffix
from molecule.model.naming.ids import EffectKey
from molecule.model.sync.links import RecordId

TABLE: Final = "save_locks"
_DELAY_MS_MIN: Final = 50
_DELAY_MS_MAX: Final = 5_000


class ContinueLater(Exception):
    """Ends a call without a result. The step's next call gets `watched`."""

    def __init__(self, delay_ms: int = 0, watched: tuple[str, int] | None = None) -> None:
        self.delay_ms, self.watched = delay_ms, watched


@dataclass(frozen=True, slots=True)
class LockRow:
    """The stored state of a lock."""

    holder: str = ""
    hold_ms: int = 0
    """The time after which no write of the holder can arrive. It is 0 if the lock is free."""
    lost_writes: int = 0
    unfound_id: RecordId | None = None
    """A record that was created with this key, but that the search has not shown yet."""
    serial: str = ""

    def encoded(self) -> str:
        """Return the row's value."""
        return json.dumps(asdict(self), sort_keys=True, separators=(",", ":"))


class RecordLock:
    """The lock of one business key. A draft has no cluster, and so takes no lock.

    `effects` collects the keys for `Reply.cluster_effects`.
    """

    def __init__(self, key: Any, call: CallContext, effects: list[EffectKey]) -> None:
        self._name = hashlib.sha256(json.dumps(key).encode()).hexdigest()[:32]
        self._call, self._effects = call, effects
        self._holder = call.effect_key.removesuffix(page_suffix(call.effect_key))
        self._value = ""
        self.row = LockRow()

    @property
    def is_from_earlier_try(self) -> bool:
        """Whether the lock that could not be taken is held for this same document."""
        return self.row.holder == self._holder

    async def take(self, settle_ms: int, watched: tuple[str, int] | None) -> bool:
        """Try to take the lock. `watched` is a row's value, and for how long it has been seen."""
        hold_ms = round(self._call.timeout_s * 1_000) + settle_ms
        while not await self._replace(
            replace(
                self.row,
                holder=self._holder,
                hold_ms=hold_ms,
                lost_writes=self.row.lost_writes if self.is_from_earlier_try else 0,
            )
        ):
            await self._read()
            if self._waited_ms(watched) < self.row.hold_ms:
                return False
        return True

    def wait(self, watched: tuple[str, int] | None) -> ContinueLater:
        """Return the exception with which to wait for a lock that could not be taken."""
        waited_ms = self._waited_ms(watched)
        delay_ms = min(max(waited_ms, _DELAY_MS_MIN), _DELAY_MS_MAX, self.row.hold_ms - waited_ms)
        return ContinueLater(delay_ms, (self._value, waited_ms + delay_ms))

    async def renew(self) -> bool:
        """Restart the time for which others wait. Return False if one has taken the lock over."""
        return await self._replace(self.row)

    async def leave(self, row: LockRow) -> None:
        """Store the row with which the holder ends. An empty one removes the lock."""
        await self._replace(row)

    async def release_from_earlier_try(self) -> None:
        """Remove a lock that this document has left behind, once its write has arrived."""
        if self._call.cluster is not None:
            await self._read()
            if self.is_from_earlier_try:
                await self.leave(LockRow())

    async def _read(self) -> None:
        self._value = (await self._apply("get")).value
        self.row = LockRow(**json.loads(self._value or "{}"))

    def _waited_ms(self, watched: tuple[str, int] | None) -> int:
        return watched[1] if watched and watched[0] == self._value else 0

    async def _replace(self, row: LockRow) -> bool:
        """Change the row, unless it differs from the one that was last seen."""
        value = "" if row == LockRow() else replace(row, serial=uuid.uuid4().hex).encoded()
        if self._call.cluster is not None:
            answer = await self._apply(
                "put" if value else "delete",
                value=value,
                condition="equals" if self._value else "absent",
                expected=self._value,
            )
            if answer.answer != "done":
                return False
        self._value, self.row = value, row
        return True

    async def _apply(self, action: str, **change: Any) -> Any:
        # A repeated key would return the result of an earlier try.
        key, cluster = EffectKey(f"save/{uuid.uuid4().hex}"), self._call.cluster
        if action != "get":
            self._effects.append(key)
        request = TableChange(TABLE, self._name, action, **change)
        return cluster and await cluster.table(request, effect_key=key)
