"""Write a record in two requests if one of its own values, such as `active: false`, locks it."""

from collections.abc import Iterator, Sequence
from typing import Any

from molecule.component.config import Config
from molecule.component.sync.field_rules import FieldTraits
from molecule.component.sync.sides import (
    PartlyWritten,
    Stale,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.sync.values import same
from molecule.connectors.http.sync.endpoint import Endpoint, is_outage
from molecule.connectors.http.sync.field_updates import SplitUpdate
from molecule.connectors.http.sync.records import value_at
from molecule.connectors.http.sync.writing import WriteEndpoint
from molecule.expression.expression import format_value
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, Values, WriteKind


def write_endpoint(side: Config, name: str, get: Endpoint | None) -> WriteEndpoint:
    """Return a side's `create`, `update` or `delete` request. Raises `InvalidConfig`."""
    if name == "update" and side.has("field_update"):
        return SplitUpdate(side, name, get)
    is_lockable = name != "delete" and side.has("locked_by")
    return (_LockableEndpoint if is_lockable else WriteEndpoint)(side, name, get)


def lock_traits(side: Config) -> dict[str, FieldTraits]:
    """Return the traits of the fields in `locked_by`. Raises `InvalidConfig`."""
    return {
        name: FieldTraits(is_text=type(one) is str, is_boolean=type(one) is bool, locks_with=one)
        for name, one in _locks_of(side).items()
    }


def unverified_lock(side: Config, values: Values, found: Any) -> str:
    """Return why the result of a `verify` does not show a create's second request, or ""."""
    for name, value in _postponed_values(
        SyncWrite(WriteKind.CREATE, values), _locks_of(side)
    ).items():
        shown = list(_outermost_values(found, name))
        if not shown or not all(same(one, value) for one in shown):
            return (
                f"the record was created, but `verify` does not show that the second request has "
                f"set `{name}` to {format_value(value)}; set that in the application, and resolve "
                "the step as done"
            )
    return ""


def _outermost_values(found: Any, name: str) -> Iterator[Any]:
    """Yield a field of each record in any envelope, but not that of the records inside them."""
    if isinstance(found, dict) and name in found:
        yield found[name]
    elif isinstance(found, dict | list):
        for one in found.values() if isinstance(found, dict) else found:
            yield from _outermost_values(one, name)


def _locks_of(side: Config) -> Values:
    locks = side.anything("locked_by") if side.has("locked_by") else {}
    if not isinstance(locks, dict) or any(
        "." in name or not isinstance(value, int | str) for name, value in locks.items()
    ):
        raise InvalidConfig("locked_by: must map top-level fields to booleans, integers or strings")
    return locks


def _postponed_values(write: SyncWrite, locks: Values) -> Values:
    """Return the values that need a second request, so that the others reach an unlocked record."""
    given, current = write.values, write.current
    if current is None:
        return {k: given[k] for k, value in locks.items() if same(given.get(k), value)}
    held = [k for k, value in locks.items() if same(value_at(current.values, k), value)]
    is_unlocked = held and all(k in given and not same(given[k], locks[k]) for k in held)
    return {k: value for k, value in given.items() if k not in held} if is_unlocked else {}


class _LockableEndpoint(WriteEndpoint):
    """A `create` that locks its record last, or an `update` that unlocks it first."""

    def __init__(self, side: Config, name: str, get: Endpoint | None) -> None:
        super().__init__(side, name, get)
        self._locks, self._update = _locks_of(side), WriteEndpoint(side, "update", get)

    async def write(self, side: SyncSide, writes: Sequence[SyncWrite]) -> list[WriteResult]:
        """Send the writes, and then update each record that has postponed values."""
        postponed = [_postponed_values(one, self._locks) for one in writes]
        first = [
            one._replace(values={k: x for k, x in one.values.items() if k not in later})
            for one, later in zip(writes, postponed, strict=True)
        ]
        results, outage = await super().write(side, first), None
        for at, (result, values) in enumerate(zip(results, postponed, strict=True)):
            if not (values and isinstance(result, SyncRecord | Written)):
                continue
            second: WriteResult = outage or await self._second_write(side, result, values)
            if isinstance(second, StepError) and is_outage(second):
                outage = second
            if isinstance(second, StepError | Stale):
                second = self._partly_written(result.id, values, second)
            results[at] = second
        return results

    async def _second_write(
        self, side: SyncSide, first: SyncRecord | Written, values: Values
    ) -> WriteResult:
        if first.id is None:
            return StepError("the response has no ID", error_class=ErrorClass.DATA)
        update = self._update.with_inputs(self.inputs)
        current = first if isinstance(first, SyncRecord) else SyncRecord(first.id, {})
        # A response may lack fields, which a replacement that builds on it would blank.
        if (update.needs_record or update.needs_version) and self._get and self._get.name == "get":
            try:
                records, _ = await self._get.with_inputs(self.inputs).read(side, [first.id])
            except StepError as error:
                return error
            if str(first.id) not in records:
                return Stale()
            current = records[str(first.id)]
        return (await update.write(side, [SyncWrite(WriteKind.UPDATE, values, current)]))[0]

    def _partly_written(
        self, record_id: RecordId | None, values: Values, failure: StepError | Stale
    ) -> PartlyWritten:
        cause = failure.error if isinstance(failure, Stale) else failure
        cause = cause or StepError("the record has changed", error_class=ErrorClass.DATA)
        record = "the record" if record_id is None else f"record {record_id}"
        names = ", ".join(f"`{name}`" for name in values)
        error = StepError(
            f"{record} was {self.name}d, but then setting {names} failed: {cause.message}",
            error_class=cause.error_class,
            error_code=cause.error_code,
            **cause.facts,
        )
        return PartlyWritten(record_id, error.blaming(cause.blame))
