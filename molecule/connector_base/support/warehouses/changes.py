"""Turn documents, which are rows, lists of rows or change events, into the changes of tables."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from molecule.component.contract import FailedRecord, JointPart
from molecule.component.mappings import empty_fields
from molecule.connector_base.support.warehouses.replication import ReplicatedTable, is_removal
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import Expression
from molecule.model.errors import StepError
from molecule.model.types.field_types import FieldTypes, unnest

_UPSERTS: Final = ("snapshot", "insert", "update")
_NOT_A_ROW: Final = "a row must be an object with at least one field"
_NOT_AN_EVENT: Final = "a change needs the `op`, `row` and `old` that `sql.cdc` gives it"


class Member(NamedTuple):
    """One row of a document that is a list."""

    position: int
    number: int
    value: Any


Origin = int | Member
"""The place of a row in the input, which is its document's position unless that is a list."""


def failed_record(origin: Origin, reason: str, column: str = "") -> FailedRecord:
    """Return the record for a refused row."""
    number, value = (origin.number, origin.value) if isinstance(origin, Member) else (0, None)
    return FailedRecord(number, value, "unfit_row", reason, {"column": column} if column else None)


@dataclass(frozen=True, slots=True)
class Changes:
    """Consecutive changes of one table. The two rows of a key change have the same origin."""

    rows: Rows
    origins: Sequence[Origin]
    count: int
    """The number of input rows or events, including the invalid ones."""
    invalid: Sequence[tuple[Origin, str]] = ()
    deleted: Sequence[bool] = ()
    """Empty if no row is a delete."""
    unchanged: Mapping[int, Sequence[str]] = field(default_factory=dict)
    """For each row that omits values which the table must already have, their columns."""
    key: tuple[str, ...] = ()
    truncates: bool = False
    """Whether all earlier rows are removed first."""


@dataclass(frozen=True, slots=True)
class ChangeReader:
    """The settings of a step that decide what a document means."""

    are_events: bool
    delete_when: Expression | None

    def read(self, part: JointPart, *, merges: bool) -> Iterator[Changes]:
        """Yield the changes in some documents."""
        source = ReplicatedTable.of(part.rows.properties)
        are_events = self.are_events or bool(source and source.changes)
        for given, origins in _flattened(part):
            rows, reasons = given, {}
            if rows.columns is None:
                values = enumerate(rows.values())
                reasons = {at: _NOT_A_ROW for at, one in values if not _is_row(one)}
            deleted = [True] * len(rows) if source and is_removal(part.rows.properties) else []
            if self.delete_when is not None:
                result = self.delete_when.condition_over(rows, part.rows.properties, part.names)
                deleted = [value is True for value in result.values]
                reasons = {at: error.message for at, error in result.errors.items()} | reasons
            if merges and empty_fields.may_have_absent_fields(rows):
                rows = _cleared(rows, deleted, reasons, are_events=are_events)
            changes = _without(Changes(rows, origins, len(rows), deleted=deleted), reasons)
            yield _of_events(changes) if are_events else changes


def _cleared(
    rows: Rows, deleted: Sequence[bool], reasons: dict[int, str], *, are_events: bool
) -> Rows:
    """Return the rows with null for their empty fields, and add the ambiguous ones to `reasons`."""
    values, types = list(rows.values()), list(rows.row_types())
    for at, (value, own) in enumerate(zip(rows.values(), rows.row_types(), strict=True)):
        try:
            if are_events:
                values[at] = empty_fields.cleared(value, own)
            elif not (deleted and deleted[at]):
                values[at], types[at] = empty_fields.cleared_columns(value, own)
        except StepError as error:
            reasons.setdefault(at, error.message)
    return rows.with_typed_values(values, types)


def _is_row(value: Any) -> bool:
    return type(value) is dict and bool(value)


def _flattened(part: JointPart) -> Iterator[tuple[Rows, Sequence[Origin]]]:
    rows = part.rows
    if rows.columns is not None or list not in set(map(type, rows.values())):
        yield rows, part.positions
        return
    flat: list[tuple[Any, FieldTypes, Origin]] = []
    for value, types, position in zip(rows.values(), rows.row_types(), part.positions, strict=True):
        if type(value) is list:
            flat += [(one, types, Member(position, at, one)) for at, one in enumerate(value)]
        else:
            flat.append((value, types, position))
    for start in range(0, len(flat), BATCH_ROWS):
        values, each, origins = zip(*flat[start : start + BATCH_ROWS], strict=True)
        yield Rows(len(values)).with_typed_values(list(values), each), origins


def _without(changes: Changes, reasons: Mapping[int, str]) -> Changes:
    if not reasons:
        return changes
    kept = [at for at in range(changes.count) if at not in reasons]
    return replace(
        changes,
        rows=changes.rows.take(kept),
        origins=[changes.origins[at] for at in kept],
        invalid=[(changes.origins[at], reason) for at, reason in reasons.items()],
        deleted=changes.deleted and [changes.deleted[at] for at in kept],
    )


def _of_events(events: Changes) -> Changes:
    """Return a delete for each former key, and an upsert for each new row."""
    flat: list[tuple[Any, FieldTypes, Origin, bool]] = []
    unchanged: dict[int, Sequence[str]] = {}
    invalid, key, truncates = list(events.invalid), events.key, False
    each = zip(events.rows.values(), events.rows.row_types(), events.origins, strict=True)
    for at, (event, types, origin) in enumerate(each):
        op, row, old = event.get("op"), event.get("row"), event.get("old")
        if _is_row(event.get("key")):
            key = tuple(event["key"])
            old = old or (event["key"] if op == "delete" else None)
        if op == "truncate":
            flat, unchanged, truncates = [], {}, True
            continue
        if not _is_row(row if op in _UPSERTS else old if op == "delete" else None):
            invalid.append((origin, _NOT_AN_EVENT))
            continue
        keeps_key = op != "delete" and _is_row(old) and key and _agree(old, row, key)
        if _is_row(old) and not (keeps_key and event.get("unchanged")):
            flat.append((old, unnest(types.get("old", "")), origin, True))
        if op != "delete":
            if type(omitted := event.get("unchanged")) is list and omitted:
                unchanged[len(flat)] = list(map(str, omitted))
            is_deleted = bool(events.deleted and events.deleted[at])
            flat.append((row, unnest(types.get("row", "")), origin, is_deleted))
    values, row_types, origins, deleted = zip(*flat, strict=True) if flat else ((), (), (), ())
    rows = Rows(len(flat)).with_typed_values(list(values), row_types)
    return Changes(rows, origins, events.count, invalid, deleted, unchanged, key, truncates)


def _agree(old: dict[str, Any], row: dict[str, Any], key: Sequence[str]) -> bool:
    return all(old.get(name) == row.get(name) for name in key)
