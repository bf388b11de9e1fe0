"""Join the records of a REST side with their lines, and split their writes into requests.

Unlike a database, an API cannot write a record and its lines at once. A write that stops halfway is
therefore reported as `PartlyWritten`.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from molecule.component.sync.field_rules import FieldTraits, declared_traits
from molecule.component.sync.sides import (
    LineWrite,
    PartlyWritten,
    SideFields,
    Stale,
    StoredChildren,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.sync.stored_children import LINE_ORDER, in_list, line_writes, own_write
from molecule.connectors.http.sync.endpoint import GONE, is_outage
from molecule.connectors.http.sync.lines import LineSide
from molecule.connectors.http.sync.records import with_values
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.sync.links import RecordId, Values, WriteKind

_ReadResult = SyncRecord | StepError | None
_Get = Callable[[Sequence[RecordId]], Awaitable[Sequence[_ReadResult]]]
_Write = Callable[[Sequence[SyncWrite]], Awaitable[Sequence[WriteResult]]]
_Lines = Mapping[str, list[Values]]


class _Shadowed(NamedTuple):
    """The `version` of a record whose own fields are hidden by lists of the same name."""

    version: Any
    values: Values


@dataclass(slots=True)
class _Progress:
    """The requests that one record's write has made so far."""

    has_written: bool = False
    stale: Stale | None = None
    errors: list[StepError] = field(default_factory=list)

    @property
    def must_stop(self) -> bool:
        return self.stale is not None or any(map(is_outage, self.errors))

    def note(self, result: WriteResult) -> None:
        if isinstance(result, StepError):
            self.errors.append(result)
        elif isinstance(result, Stale):
            self.stale = result
        elif isinstance(result, PartlyWritten) and result.error:
            self.errors.append(result.error)
        self.has_written |= not isinstance(result, StepError | Stale)

    def failure(self, record_id: RecordId | None) -> WriteResult | None:
        """Return the result of the whole write, unless every request has succeeded."""
        if not (self.errors or self.stale):
            return None
        error = max(self.errors, key=lambda one: (_is_unknown(one), is_outage(one)), default=None)
        if error and (outage := next(filter(is_outage, self.errors), None)):
            error.blaming(outage.blame)
        return PartlyWritten(record_id, error) if self.has_written else error or self.stale


class Children:
    """The lists of a side's records. Each method takes the side of the current run."""

    def __init__(self, fields: SideFields) -> None:
        self._fields = fields
        self._lists = [_line_side(one, fields) for one in fields.children]

    async def traits(self, side: SyncSide) -> dict[str, FieldTraits]:
        """Return what the application's description says about the fields of the lines."""
        traits: dict[str, FieldTraits] = {}
        for one in self._lists:
            if one.description:
                traits |= declared_traits(await one.description.fields(side, ()), one.name)
        return traits

    async def listed(
        self, side: SyncSide, records: Sequence[SyncRecord], get: _Get, *, is_sample: bool = False
    ) -> list[SyncRecord]:
        """Return listed records with their lines, except those that have been deleted since.

        A record whose lines cannot be read lacks the lists, so that it alone is refused. If that
        happens to all records of a sample, the declaration is at fault, and this raises.
        """
        if not self._lists:
            return list(records)
        joined, errors, names = [], [], {one.name for one in self._lists}
        for record in records:
            lines = await self._try_lines(side, record.id)
            if not isinstance(lines, StepError):
                joined.append(_joined(record, lines))
            elif (await get([record.id]))[0] is not None:
                values = {name: one for name, one in record.values.items() if name not in names}
                joined.append(record._replace(values=values))
                errors.append(lines)
        if is_sample and len(errors) == len(joined) > 1:
            raise errors[0]
        return joined

    async def get(self, side: SyncSide, ids: Sequence[RecordId], get: _Get) -> list[_ReadResult]:
        """Read the lines first, or a record that is deleted meanwhile would seem to lack them."""
        if not self._lists:
            return list(await get(ids))
        every = [await self._try_lines(side, one) for one in ids]
        return [
            (lines if isinstance(lines, StepError) else _joined(record, lines))
            if isinstance(record, SyncRecord)
            else record
            for record, lines in zip(await get(ids), every, strict=True)
        ]

    async def _try_lines(self, side: SyncSide, parent: RecordId) -> _Lines | StepError:
        """Return all lines of a record, or the error that concerns only this record."""
        lines = {}
        for one in self._lists:
            try:
                page = await one.of(side, parent).list_page(None, None)
            except StepError as error:
                if is_outage(error):
                    raise
                return in_list(one.name, error)
            lines[one.name] = [line.values for line in page.records]
        return lines

    async def write(
        self, side: SyncSide, writes: Sequence[SyncWrite], write_own: _Write, get: _Get
    ) -> list[WriteResult]:
        """Write one record after another, so that none waits long between its read and write."""
        results: list[WriteResult] = []
        for write in writes:
            results.append(result := await self._write(side, write, write_own, get))
            error = result.error if isinstance(result, PartlyWritten) else result
            if isinstance(error, StepError) and is_outage(error):
                unsent = StepError(error.message, error_class=ErrorClass.TRANSIENT_DEFINITE)
                return results + [unsent.blaming(error.blame)] * (len(writes) - len(results))
        return results

    async def _write(
        self, side: SyncSide, write: SyncWrite, write_own: _Write, get: _Get
    ) -> WriteResult:
        progress, current, own = _Progress(), write.current, self._own_write(write)
        if write.kind is WriteKind.DELETE and current:
            return await self._delete(side, current, own, write_own)
        result: SyncRecord | Written | PartlyWritten | None = None
        if own.values or current is None:
            # The record comes first, because the writes of lines may change its version.
            progress.note(outcome := (await write_own([own]))[0])
            if isinstance(outcome, StepError | Stale):
                return outcome
            result = outcome
        parent = result.id if result and result.id is not None else current.id if current else None
        lists = [one for one in self._lists if current or not one.create_in]
        lists = [one for one in lists if write.values.get(one.name)]
        if parent is None:
            return PartlyWritten(None) if lists else Written()
        stored = {one.name: await _send(one.of(side, parent), write, progress) for one in lists}
        if failure := progress.failure(parent):
            return failure
        known = {name: lines for name, lines in stored.items() if lines is not None}
        with suppress(StepError):  # The sync's own read reports it.
            if current and result is None and len(known) == len(stored):
                # The writes of lines may have changed the record, such as its total.
                if isinstance(record := (await get([parent]))[0], SyncRecord):
                    earlier = {one.name: current.values[one.name] for one in self._lists}
                    return _joined(record, earlier | known)
            elif result is None:
                if isinstance(record := (await self.get(side, [parent], get))[0], SyncRecord):
                    return record
            elif isinstance(result, SyncRecord) and not lists:
                lines = await self._try_lines(side, parent)
                if not isinstance(lines, StepError):
                    return _joined(result, lines)
        return Written(parent)

    async def _delete(
        self, side: SyncSide, current: SyncRecord, own: SyncWrite, write_own: _Write
    ) -> WriteResult:
        """Delete the record first, so that it keeps its lines if the application refuses that."""
        (result,) = await write_own([own])
        if isinstance(result, StepError | Stale):
            return result
        return await self.delete_lines(side, current.id, current.values) or result

    async def delete_lines(
        self, side: SyncSide, parent: RecordId, known: Values | None
    ) -> PartlyWritten | None:
        """Delete the lines that outlive their record, and list them unless they are `known`."""
        for one in (k.of(side, parent) for k in self._lists if k.outlives_parent):
            try:
                listed = () if known else (await one.list_page(None, None)).records
            except StepError as error:
                if is_outage(error):
                    raise
                return PartlyWritten(parent, in_list(one.name, error))
            current = known[one.name] if known else [line.values for line in listed]
            lines = [LineWrite(WriteKind.DELETE, {}, k) for k in current]
            for outcome in await one.write(list(map(one.request, lines))) if lines else ():
                failure = outcome.error if isinstance(outcome, Stale) else outcome
                if isinstance(failure, StepError) and failure.facts.get("status") not in GONE:
                    return PartlyWritten(parent, in_list(one.name, failure))
        return None

    def _own_write(self, write: SyncWrite) -> SyncWrite:
        own = own_write(write, self._fields)
        if (current := write.current) is None:
            first = {
                one.create_in: [with_values({}, line.values) for line in lines]
                for one in self._lists
                if one.create_in and (lines := write.values.get(one.name))
            }
            return own._replace(values={**own.values, **first})
        names, version = {one.name for one in self._lists}, current.version
        values = {name: one for name, one in current.values.items() if name not in names}
        if isinstance(version, _Shadowed):
            values, version = {**values, **version.values}, version.version
        return own._replace(current=current._replace(values=values, version=version))


async def _send(side: LineSide, write: SyncWrite, progress: _Progress) -> list[Values] | None:
    """Write the lines of one list. Return all its lines if the responses have shown them."""
    before = write.current.values[side.name] if write.current else []
    lines: dict[int, Values] | None = dict(enumerate(before))
    for kind in LINE_ORDER:
        if progress.must_stop or not (due := line_writes(write, side.name, kind)):
            continue
        for line, result in zip(due, await side.write(list(map(side.request, due))), strict=False):
            progress.note(_naming_list(side.name, result))
            # Adding or removing a line may renumber the others.
            if lines is not None and kind is WriteKind.UPDATE and isinstance(result, SyncRecord):
                lines[before.index(line.current)] = result.values
            else:
                lines = None
    return None if lines is None else list(lines.values())


def _naming_list(name: str, result: WriteResult) -> WriteResult:
    if isinstance(result, Stale) and result.error:
        return Stale(in_list(name, result.error))
    return in_list(name, result) if isinstance(result, StepError) else result


def _joined(record: SyncRecord, lines: _Lines) -> SyncRecord:
    hidden = {name: record.values[name] for name in lines if name in record.values}
    version = _Shadowed(record.version, hidden) if hidden else record.version
    return record._replace(values={**record.values, **lines}, version=version)


def _line_side(child: StoredChildren, parent: SideFields) -> LineSide:
    try:
        return LineSide(child, parent.kinds)
    except InvalidConfig as error:
        raise InvalidConfig(f"children.{child.name}: {error.message}") from None


def _is_unknown(error: StepError) -> bool:
    return error.error_class is ErrorClass.TRANSIENT_UNKNOWN
