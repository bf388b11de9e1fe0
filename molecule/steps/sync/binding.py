"""Connect the record types of a declaration to their applications and links."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, Final, cast

from molecule.component.contract import CallContext
from molecule.component.sync.declaration import PARTIAL_LIST, RecordDeclaration, SyncDeclaration
from molecule.component.sync.host import SyncHost
from molecule.component.sync.readers import ValueSource
from molecule.component.sync.sides import (
    PartlyWritten,
    SyncPage,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.expression.expression import data_error
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import SIDE_NAMES, TARGET, RecordId, WriteKind
from molecule.steps.sync.candidates.capped_lists import UnlistedRecords
from molecule.steps.sync.field_guard import FieldGuard
from molecule.steps.sync.pairing import Pairing, is_outage

_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)


def bind(declaration: SyncDeclaration, host: SyncHost) -> list[Pairing]:
    """Return the pairings for one run. Each side checks its fields before its first read."""
    pairings = []
    for record in declaration.records:
        source, target = (
            _BoundSide(record, side, connection, host)
            for side, connection in enumerate(declaration.connections)
        )
        source.origin, target.origin = target.guard, source.guard
        sides = cast("tuple[SyncSide, SyncSide]", (source, target))
        rules = record.bind(host.names, host.new_seed)
        pairings.append(
            Pairing(
                rules,
                sides,
                host.store,
                host.now_ms,
                host.execution,
                host.history_bytes_max,
                tuple(map(host.address_of, declaration.connections)),
            )
        )
    return pairings


async def verify_side(side: SyncSide) -> list[str]:
    """Apply `FieldGuard.verify` to a side that `bind` has returned, and return all doubts."""
    return await cast("_BoundSide", side).guard.verify()


async def verify_fields(pairings: Sequence[Pairing]) -> None:
    """Raise `StepError` for a mistyped field, which a plan would count as empty."""
    for pairing in pairings:
        for side in pairing.sides:
            await verify_side(side)


def warnings_of(pairings: Sequence[Pairing]) -> list[str]:
    """Return the doubts about a run's writes, for the step's line in the timeline."""
    sides = [cast("_BoundSide", side) for pairing in pairings for side in pairing.sides]
    findings = pairings[0].evidence.warnings if pairings else []
    others = [
        one
        for side in sides
        for one in (*side.leftovers, *side.unlisted.warnings, *sorted(side.guard.falses.warnings))
    ]
    return others + findings


class _BoundSide:
    """Adds to a side the check of its fields, the detection of outages and the user's own steps."""

    origin: FieldGuard
    """The guard of the side from which the written values come."""

    def __init__(
        self, record: RecordDeclaration, side: int, connection: str, host: SyncHost
    ) -> None:
        declared = record.sides[side]
        if declared.application is None:
            raise InvalidConfig(f"the sync was parsed without its connection {connection}")
        self._declared, self._host = declared, host
        self._fields, self._index = record.fields, side
        self._record, self._has_read = record.rules.name, False
        self._unbound, self._send_once = declared.application, host.send_for(connection)
        self._side = self._unbound.for_run(self._send, host.names)
        self._outage: StepError | None = None
        open_side = partial(self._unbound.for_run, self._send, host.names)
        self.guard = FieldGuard(record, side, connection, open_side)
        self.leftovers: list[str] = []
        self.unlisted = UnlistedRecords(self._record, side)
        self._may_double = record.may_double(side)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._side, name)

    @property
    def batch_size(self) -> int:
        # Own steps write one record at a time, while the others of their batch grow stale.
        size = self._side.batch_size
        return min(size, SyncSide.batch_size) if self._declared.steps else size

    @property
    def create_batch_size(self) -> int | None:
        return None if self._declared.steps else self._side.create_batch_size

    @property
    def settle_ms(self) -> int:
        # A procedure may go on for its whole timeout after its worker has crashed.
        steps = (x for own in self._declared.steps.values() for top in own for x in top.all_steps())
        longest_ms: int = max((one.timeout_ms or 0 for one in steps), default=0)
        return self._side.settle_ms + longest_ms

    async def list_page(self, cursor: Any, position: Any) -> SyncPage:
        await self._check_fields()
        page = await self._side.list_page(cursor, position)
        await self.guard.inspect(page.records)
        self.unlisted.note_list(page, is_whole=cursor is None)
        return page

    async def get(self, ids: Sequence[RecordId]) -> Sequence[SyncRecord | StepError | None]:
        await self._check_fields()
        results = await self._side.get(ids)
        await self.guard.inspect(results)
        self.unlisted.check(results)
        await self.origin.falses.inspect_stored(results)
        return self._redacted(results)

    async def find(self, matches: Sequence[Any]) -> Sequence[SyncRecord]:
        await self._check_fields()
        records = await self._side.find(matches)
        await self.guard.inspect(records)
        self.unlisted.note_new(records)
        return records

    async def write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        if not (refusals := await self.origin.refusals(writes)):
            return await self._write(writes)
        allowed = [one for at, one in enumerate(writes) if at not in refusals]
        results = iter(await self._write(allowed) if allowed else ())
        return [refusals.get(at) or next(results) for at in range(len(writes))]

    async def finish_deletion(self, record_id: RecordId) -> Written:
        if WriteKind.DELETE not in self._declared.steps:
            self._deleted(await self._side.finish_deletion(record_id))
        return Written()

    async def _check_fields(self) -> None:
        """Repeat the deployment's check before the first link, because it may have seen nothing."""
        await self.guard.check()
        is_first, self._has_read = not self._has_read, True
        if (
            is_first
            and self.guard.is_unconfirmed
            and not await self._host.store.counts(self._record)
        ):
            await self.guard.verify()

    async def _write(self, writes: Sequence[SyncWrite]) -> Sequence[WriteResult]:
        if writes[0].kind is WriteKind.CREATE:
            if self._may_double:  # Only a stored version gets here.
                return [data_error("; ".join(PARTIAL_LIST)) for _ in writes]
            if error := await self.guard.create_refusal():
                return [error] * len(writes)
            self.unlisted.note_create()
        if writes[0].kind in self._declared.steps:
            return [await self._write_with_steps(one) for one in writes]
        results = await self._side.write(writes)
        await self.origin.falses.inspect_stored(results)
        if writes[0].kind is WriteKind.DELETE:
            results = list(map(self._deleted, results))
        return self._redacted(results)

    def _deleted(self, result: WriteResult) -> WriteResult:
        """Warn about lines that outlive their record, because no link remains to show them."""
        if not isinstance(result, PartlyWritten):
            return result
        cause = f": {self._host.redact(result.error.message)}" if result.error else ""
        self.leftovers.append(
            f"warning: {self._record} {result.id} is deleted at the {SIDE_NAMES[self._index]}, but "
            f"some of its lines remain, so remove them there{cause}"
        )
        return Written()

    async def _write_with_steps(self, write: SyncWrite) -> WriteResult:
        if (run_steps := self._host.run_steps) is None:
            return StepError("a plan cannot write", error_class=ErrorClass.PERMANENT)
        current, steps = write.current, self._declared.steps[write.kind]
        value = {
            "id": current and current.id,
            "values": dict(write.values),
            "all_values": self._unwritten(current) | dict(write.values),
            "current": current and dict(current.values),
        }
        try:
            created = await self._guarded(lambda: run_steps(steps, value))
        except StepError as error:
            return error
        if current is None:
            return Written(created if isinstance(created, str | int) else None)
        if write.kind is WriteKind.DELETE and (await self._side.get([current.id]))[0] is not None:
            message = "the `delete` steps have run, but the side does not show the record as gone"
            return StepError(message, error_class=ErrorClass.DATA)
        return Written()

    def _unwritten(self, current: SyncRecord | None) -> dict[str, Any]:
        """Return the value that each mapped field has before a write."""
        fields = {name: one for one in self._fields if (name := one.written_as[self._index])}
        if current is None:
            return dict.fromkeys(fields)
        # The source's reader computes the target's value, not the one that the source stores.
        readers = {
            name: one.read[TARGET] if self._index == TARGET else ValueSource(name)
            for name, one in fields.items()
            if self._index == TARGET or name.partition(".")[0] in current.values
        }
        return {name: one.bind(self._host.names)(current.values) for name, one in readers.items()}

    def _redacted[T](self, results: Sequence[T]) -> Sequence[T]:
        for result in results:
            if isinstance(result, StepError):
                result.message = self._host.redact(result.message)
        return results

    async def _send[T](
        self, perform: Callable[[Any, CallContext], Awaitable[T]], *, is_write: bool = False
    ) -> T:
        return await self._guarded(lambda: self._send_once(perform, is_write=is_write))

    async def _guarded[T](self, send: Callable[[], Awaitable[T]]) -> T:
        if (outage := self._outage) is not None:
            # The rest of the batch is not sent, so its outcome is known.
            is_unknown = outage.error_class is ErrorClass.TRANSIENT_UNKNOWN
            raise StepError(
                outage.message,
                error_class=ErrorClass.TRANSIENT_DEFINITE if is_unknown else outage.error_class,
                error_code=outage.error_code,
                **outage.facts,
            )
        try:
            return await send()
        except StepError as error:
            if error.error_class in _TRANSIENT and error.blame in (None, Blame.EITHER):
                error.blaming(Blame.RECORD if await self._can_list() else Blame.TARGET)
            if is_outage(error):
                self._outage = error
            raise

    async def _can_list(self) -> bool:
        """Tell an outage from one bad record, by a request that names no record."""
        try:
            await self._unbound.for_run(self._send_once, self._host.names).list_page(None, None)
        except StepError:
            return False
        return True
