"""Resolve the references of one record, and create or update it under its lock.

Invariant: each write follows a search that was made under the record's lock, so a repeat finds
whatever an earlier try has written.
"""

import asyncio
import hashlib
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.component.conversions.filter_values import is_empty
from molecule.component.sync.sides import (
    PartlyWritten,
    Stale,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
)
from molecule.component.sync.values import match_key
from molecule.connector_base.http.saving.locks import ContinueLater, LockRow, RecordLock
from molecule.connector_base.http.saving.record_type import RecordType
from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.sync.links import RecordId, Values, WriteKind

OR_CREATE: Final = "or_create"
_CODES_MAX: Final = 10_000
_LOST_WRITES_MAX: Final = 4


@dataclass(slots=True)
class RunMemory:
    """What one step remembers during one attempt. A repair therefore looks up each code again."""

    ids: dict[bytes, RecordId] = field(default_factory=dict)
    effects: list[EffectKey] = field(default_factory=list)
    """The changes of locks that no reply has confirmed yet."""

    def take_effects(self) -> tuple[EffectKey, ...]:
        """Return the changes for a reply to confirm, and forget them."""
        effects = tuple(self.effects)
        self.effects.clear()
        return effects


@dataclass(slots=True)
class _Progress:
    """What a holder must leave in the lock."""

    unfound_id: RecordId | None
    may_still_arrive: bool = False


@dataclass(slots=True)
class Saver:
    """Performs one call of a `save` step. Its methods raise `StepError` or `ContinueLater`."""

    client: Any
    call: CallContext
    names: Names
    memory: RunMemory
    watched: tuple[str, int] | None
    checks_values: bool
    _has_progressed: bool = False
    _held: RecordLock | None = None

    async def save(self, kind: RecordType, match: Any, values: Any) -> tuple[SyncRecord, str]:
        """Return the stored record, and whether it was `created`, `updated` or `unchanged`."""
        key = await self._key(kind, match, "match")
        values = await self._resolved(kind, values, "values")
        for name in key.keys() & values.keys():
            if not kind.has_key({name: key[name]}, values, is_exact=False):
                problem = f"differs from `match.{name}`, so the record would not be found again"
                raise data_error(f"values.{name}: {problem}; remove it", field="values")
        return await self._save(kind, key, values, may_update=True)

    async def _resolved(self, kind: RecordType, values: Any, where: str) -> dict[str, Any]:
        """Return values in the application's spelling, with an ID in place of each code."""
        if not isinstance(values, dict):
            raise data_error(f"{where}: must be a map of fields, got {format_value(values)}")
        own, lists = dict(values), {}
        for name, value in values.items():
            here, declared = f"{where}.{name}", kind.declared.fields.get(name, {})
            # An expression gives the only item of a list without the list.
            items = value if isinstance(value, list) else [value]
            if lines := kind.lines(name):
                if own.pop(name) is None:
                    raise data_error(f"{here}: must be a list; to remove all lines, write []")
                lists[name] = [
                    await self._resolved(lines, one, f"{here}[{at}]")
                    for at, one in enumerate(items)
                ]
            elif target := kind.referred(name):
                ids = [await self._id_of(target, one, here) for one in items]
                if declared.get("type") == "array" or isinstance(value, list):
                    # Some applications ignore an empty list, but not their own empty value.
                    nothing: list[Any] | None = None if "empty" in declared else []
                    own[name] = list(dict.fromkeys(x for x in ids if x is not None)) or nothing
                elif ids == [None] and declared.get("required"):
                    raise data_error(f"{here}: is required, but its code is empty", field=name)
                else:
                    (own[name],) = ids
            elif isinstance(value, dict) and OR_CREATE in value:
                problem = f"`{kind.name}` declares no `refers_to` for this field in its profile"
                raise data_error(f"{here}: {problem}", field=name)
        return kind.fields.written(own) | lists

    async def _key(self, kind: RecordType, code: Values, where: str) -> dict[str, Any]:
        key, searchable = await self._resolved(kind, code, where), kind.declared.search_fields
        if searchable and key.keys().isdisjoint(searchable):
            raise data_error(
                f"{where}: `{kind.name}` can be searched only by {_listed(searchable)}"
            )
        if hidden := [name for name in key if not kind.shows(name)]:
            raise data_error(f"{where}.{hidden[0]}: is write-only, so it cannot identify a record")
        # A search that takes one value gets the first.
        return dict(sorted(key.items(), key=lambda entry: entry[0] not in searchable))

    async def _id_of(self, kind: RecordType, reference: Any, where: str) -> Any:
        """Return the ID that a code names. An ID stands for itself, and an empty code for null."""
        if not isinstance(reference, dict):
            return reference
        code = {name: value for name, value in reference.items() if name != OR_CREATE}
        if not code:
            raise data_error(f"{where}: has no code by which to look up `{kind.name}`")
        if all(map(is_empty, code.values())):
            return None
        if empty := [name for name, value in code.items() if is_empty(value) and value is not None]:
            raise data_error(f"{where}.{empty[0]}: must not be empty, because it is part of a code")
        name = hashlib.sha256(repr((kind.name, kind.params, code)).encode()).digest()
        if name not in self.memory.ids:
            self._check_time()
            record_id = await self._look_up(kind, code, reference.get(OR_CREATE), where)
            if len(self.memory.ids) >= _CODES_MAX:
                del self.memory.ids[next(iter(self.memory.ids))]
            self.memory.ids[name], self._has_progressed = record_id, True
        return self.memory.ids[name]

    async def _look_up(self, kind: RecordType, code: Values, new: Any, where: str) -> RecordId:
        key = await self._key(kind, code, where)
        try:
            record_id = await self._find(kind, key)
        except StepError as error:
            error.message = f"{where}: {error.message}"
            raise
        if record_id is not None:
            if new is not None and (self.call.may_repeat or self.watched):
                await self._lock(kind, key).release_from_earlier_try()
            return record_id
        if new is None:
            raise StepError(
                f"{where}: `{kind.name}` has no record with {_described(code)}; add it in the "
                "application, and then repair this record",
                error_class=ErrorClass.DATA,
                error_code="unknown_code",
            )
        if WriteKind.CREATE not in kind.declared.actions:
            raise data_error(f"{where}.{OR_CREATE}: the profile cannot create `{kind.name}`")
        values = await self._resolved(kind, new, f"{where}.{OR_CREATE}")
        return (await self._save(kind, key, values, may_update=False))[0].id

    def _check_time(self) -> None:
        """Continue in a new call if lookups have used half of this one's time."""
        left_s = self.call.deadline - asyncio.get_running_loop().time()
        if self._has_progressed and self.call.cluster and left_s < self.call.timeout_s / 2:
            raise ContinueLater(0, self.watched)

    async def _find(self, kind: RecordType, key: Values) -> RecordId | None:
        return (await self._search(kind, key, None))[0]

    async def _search(
        self, kind: RecordType, key: Values, side: SyncSide | None
    ) -> tuple[RecordId | None, SyncRecord | None]:
        """Return the ID of the record with a key, and the record if `side` need not read it."""
        whole = side if getattr(side, "finds_like_get", False) else None
        records = await (whole or self._side(kind, key, {})).find([key])
        for is_exact in (True, False):
            found = [one for one in records if kind.has_key(key, one.values, is_exact=is_exact)]
            ids = [one.id for one in found]
            if len(ids) > 1:
                raise StepError(
                    f"`{kind.name}` has {len(ids)} records with {_described(key)}, such as "
                    f"{ids[0]} and {ids[1]}; merge them, or add a field that tells them apart",
                    error_class=ErrorClass.DATA,
                    error_code="ambiguous_code",
                )
            if ids:
                return ids[0], found[0] if whole and _has_lines(whole, found[0]) else None
        return None, None

    async def _save(
        self, kind: RecordType, key: Values, values: Values, *, may_update: bool
    ) -> tuple[SyncRecord, str]:
        self._check_time()
        values = {name: value for name, value in values.items() if name not in key}
        side, lock = self._side(kind, key, values), self._lock(kind, key)
        if not await lock.take(side.settle_ms, self.watched):
            # A holder has only one write in flight, so a complete record shows that it has arrived.
            record_id = await self._find(kind, key) if lock.is_from_earlier_try else None
            record = await _read(side, record_id)
            if record is None or kind.changes(values, record.values):
                raise lock.wait(self.watched)
            await lock.leave(LockRow())
            return record, "saved by an earlier try"
        progress = _Progress(lock.row.unfound_id)
        self._held = lock
        try:
            result = await self._write(kind, side, key, values, progress, may_update=may_update)
        except StepError as error:
            row = LockRow(unfound_id=progress.unfound_id)
            if progress.may_still_arrive:
                # Waiting for the lock starts the engine's count of tries again.
                lost = (lock.row.lost_writes + 1) % _LOST_WRITES_MAX
                row = replace(row, holder=lock.row.holder, hold_ms=side.settle_ms, lost_writes=lost)
                if not lost:
                    error.message += f" (sent {_LOST_WRITES_MAX} times, and not stored)"
                    error.error_class = ErrorClass.PERMANENT
            await lock.leave(row)
            raise
        finally:
            self._held = None
        await lock.leave(LockRow(unfound_id=progress.unfound_id))
        return result

    async def _write(
        self,
        kind: RecordType,
        side: SyncSide,
        key: Values,
        values: Values,
        progress: _Progress,
        *,
        may_update: bool,
    ) -> tuple[SyncRecord, str]:
        record_id, current = await self._search(kind, key, side)
        current = current or await _read(
            side, progress.unfound_id if record_id is None else record_id
        )
        if record_id is not None or current is None:
            progress.unfound_id = None
        if current is None:
            write = SyncWrite(WriteKind.CREATE, kind.changes({**key, **values}, None))
        elif may_update and (changes := kind.changes(values, current.values)):
            write = SyncWrite(WriteKind.UPDATE, changes, current)
        else:
            return current, "unchanged"
        if write.kind not in kind.declared.actions:
            problem = f"has other values, but the profile cannot update `{kind.name}`"
            raise data_error(f"the record with {_described(key)} {problem}")
        progress.may_still_arrive = True
        (result,) = await side.write([write])
        error = _error_of(result)
        progress.may_still_arrive = bool(
            error and error.error_class is ErrorClass.TRANSIENT_UNKNOWN
        )
        stored = result if isinstance(result, SyncRecord) else None
        if current is None and not isinstance(result, StepError | Stale):
            progress.unfound_id = result.id
            # A later save depends on this search, whose index may lag.
            if not progress.may_still_arrive:
                record_id, found = await self._search(kind, key, None if stored else side)
                progress.unfound_id = result.id if record_id is None else None
                stored = stored or found
        if error:
            raise error
        record_id = current.id if current else progress.unfound_id or record_id
        stored = stored or await _read(side, record_id)
        outcome = f"{write.kind.value}d"
        if stored is None:
            problem = "the application does not show it; check the record before you repair it"
        else:
            problem = kind.problem({**key, **values}, stored.values) if self.checks_values else ""
        if problem or stored is None:
            raise StepError(
                f"the record of `{kind.name}` with {_described(key)} was {outcome}, but {problem}",
                error_class=ErrorClass.DATA,
                error_code="not_stored",
            )
        return stored, outcome

    def _lock(self, kind: RecordType, key: Values) -> RecordLock:
        names = sorted(key)
        spelling = match_key([key[name] for name in names])
        parts = (getattr(self.client, "base_url", ""), kind.name, names, spelling)
        return RecordLock(parts, self.call, self.memory.effects)

    def _side(self, kind: RecordType, key: Values, values: Values) -> SyncSide:
        try:
            return kind.side(key, values).for_run(self._send, self.names)
        except InvalidConfig as error:
            raise data_error(f"`{kind.name}` cannot be saved: {error.message}") from None

    async def _send[T](
        self, perform: Callable[[Any, CallContext], Awaitable[T]], *, is_write: bool = False
    ) -> T:
        # An application may repeat its response to a key that it has seen.
        key = EffectKey(f"{self.call.effect_key}.{uuid.uuid4().hex[:12]}")
        permits = self.call.permits and self.call.permits.while_holding(self._keep_lock)

        def request() -> Awaitable[T]:
            # Only `_keep_lock` may extend the deadline, on which the lock's waiters rely.
            call = replace(self.call, effect_key=key, rolling_timeouts=None, permits=permits)
            return perform(self.client, replace(call, is_once=is_write, is_pure=not is_write))

        return await (permits.send(request) if permits else request())

    async def _keep_lock(self) -> None:
        """Start the timeout and the lock's time again, while a rate limit delays the requests."""
        call, now_s = self.call, asyncio.get_running_loop().time()
        if call.rolling_timeouts is None or call.deadline - now_s > call.timeout_s * 3 / 4:
            return
        if self._held is not None and not await self._held.renew():
            message = "another execution has taken over the record while this one waited"
            raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="stale")
        call.rolling_timeouts.restart()
        self.call = replace(call, deadline=now_s + call.timeout_s)


async def _read(side: SyncSide, record_id: RecordId | None) -> SyncRecord | None:
    if record_id is None:
        return None
    (record,) = await side.get([record_id])
    if isinstance(record, StepError):
        raise record
    return record


def _has_lines(side: SyncSide, record: SyncRecord) -> bool:
    """Return False if a search could not read a record's lines. Only `get` reports why."""
    return all(one.name in record.values for one in side.fields.children)


def _error_of(result: WriteResult) -> StepError | None:
    if isinstance(result, PartlyWritten) and result.error:
        return result.error
    if isinstance(result, Stale | PartlyWritten):
        cause = f": {result.error.message}" if result.error else ""
        message = f"the record has changed while it was being saved{cause}"
        return StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="stale")
    return result if isinstance(result, StepError) else None


def _described(code: Values) -> str:
    return " and ".join(f"`{name}` {format_value(value)}" for name, value in code.items())


def _listed(names: tuple[str, ...]) -> str:
    return ", ".join(f"`{name}`" for name in names)
