"""Convert the changes of one table, set aside the rows that do not fit, and commit the others.

Invariant: every row has been accepted or refused before the plan's batches end.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from itertools import pairwise
from typing import Any, Final

from molecule.component.contract import Receipt
from molecule.connector_base.support.warehouses import _scoped_merge
from molecule.connector_base.support.warehouses._batch_conversion import BatchConverter, Problems
from molecule.connector_base.support.warehouses._checksum import Checksum
from molecule.connector_base.support.warehouses._layout import plan_layout
from molecule.connector_base.support.warehouses._merging import CLAIM, Merger
from molecule.connector_base.support.warehouses._staging import Staged, read_ahead
from molecule.connector_base.support.warehouses._verbatim import value_type
from molecule.connector_base.support.warehouses.changes import (
    Changes,
    Member,
    Origin,
    failed_record,
)
from molecule.connector_base.support.warehouses.rejections import Rejections
from molecule.connector_base.support.warehouses.replication import Scope
from molecule.connector_base.support.warehouses.survey import Survey, TableInput
from molecule.connector_base.support.warehouses.target import (
    DELETED,
    GENERATED,
    HAS_DEFAULT,
    TableTarget,
    TypeTable,
    WriteMode,
    WritePlan,
    table_error,
)
from molecule.data.rows.arrow_arrays import Array, integers, pa, pc
from molecule.data.rows.columns import Column
from molecule.model.codec import lossless_json

_VERBS: Final = {
    WriteMode.APPEND: "appended",
    WriteMode.REPLACE: "replaced with",
    WriteMode.MERGE: "merged",
}
_NO_ROW: Final = "the change omits this value, and the table lacks the row; load the table again"
_KEY_LENGTH_MAX: Final = 200

_Key = Mapping[str, Any]
"""The values of a row's key columns."""


class TableLoad:
    """The write to one table. Its constructor and methods block."""

    def __init__(
        self, survey: Survey, table: TableInput, target: TableTarget, types: TypeTable
    ) -> None:
        self._survey, self._table, self._target, self._types = survey, table, target, types
        self._existing = target.describe()
        self._scope = scope = table.source.scope if table.source else None
        if scope and not scope.field and table.count > _scoped_merge.COMPARED_ROWS_MAX:
            self._scope, table.mode = None, WriteMode.REPLACE
        layout = plan_layout(survey, table, self._existing, types)
        self._mode, self._merges = table.mode, table.mode is WriteMode.MERGE
        key = layout.key if self._merges else ()
        self._generated = [one for one in _marked(layout.schema, GENERATED) if one not in key]
        written = pa.schema(one for one in layout.schema if one.name not in self._generated)
        self._layout = replace(layout, schema=written)
        self._defaulted = _marked(written, HAS_DEFAULT) if types.takes_partial_rows else []
        self._converter = BatchConverter(survey, table, self._layout, types, self._defaulted)
        self._altered: Counter[str] = Counter()
        self._staged = Staged(survey.rows.spill)
        self._checksum = Checksum(table.fields if table.mode is WriteMode.APPEND else {})
        self._claims: list[tuple[Origin, _Key, str]] = []
        self._count = 0
        self._refused: set[object] = set()
        self._first_reason = ""
        self._interruption: BaseException | None = None
        is_long = table.cached is None and not self._layout.partition_by
        self._streams = is_long and table.mode is WriteMode.REPLACE and bool(self._layout.schema)
        """A replacement needs no checksum, so a long one is converted while it is written."""
        self._is_converted = False
        self.size_bytes = 0

    def stage(self) -> None:
        """Convert the rows, unless they are streamed."""
        if self._streams:
            return
        for batch in self._converted():
            self._staged.add(batch)
        if self._scope and self._existing is not None:
            stored = self._stored_in(self._scope)
            self._staged = _scoped_merge.differences(self._staged, stored, self._layout)
        if self._merges:
            self._merge()

    def _stored_in(self, scope: Scope) -> Iterator[Any]:
        """Yield the table's rows within the scope, converted like those of the write."""
        table = self._table.name, self._target, self._existing, self._layout
        for rows in _scoped_merge.stored_rows(*table, scope):
            self._survey.check()
            changes = Changes(rows, range(len(rows)), len(rows))
            arrays = self._converter.convert(changes, rows.fields()).arrays
            yield pa.record_batch({**arrays, CLAIM: self._claim(changes, {})})

    def _converted(self) -> Iterator[Any]:
        name, count, size_bytes = self._table.name, 0, 0
        self._altered.clear()
        for changes in self._survey.changes(self._table):
            needs_merge = changes.truncates or changes.unchanged or any(changes.deleted)
            if needs_merge and not self._merges:
                raise table_error(name, "updates and deletes need `mode: merge`")
            if self._merges and changes.rows and not self._layout.key:
                raise table_error(name, "a merge needs a `key`, and the source states none")
            if changes.truncates:
                self._mode, self._staged = WriteMode.REPLACE, Staged(self._staged.spill)
            count += changes.count
            for origin, reason in changes.invalid:
                self._refuse(origin, {}, "", reason)
            if changes.rows and (batch := self._convert(changes)):
                self.size_bytes = size_bytes = size_bytes + batch.nbytes
                yield batch
        self._count, self._is_converted = count, True
        is_all_refused = self._refused and len(self._refused) == self._count
        if is_all_refused and (self._table.mode is WriteMode.REPLACE or self._layout.unknown):
            problem = f"all rows were refused, so it was not changed: {self._first_reason}"
            raise table_error(name, problem)
        if self._count > len(self._refused) and self._table.fields and not self._layout.schema:
            raise table_error(name, "all values are null; give their types in `columns`")

    def _refuse(self, origin: Origin, key: _Key, column: str, reason: str) -> None:
        place = origin[:2] if isinstance(origin, Member) else (origin,)
        if place not in self._refused:
            reason = f"column {column}: {reason}" if column else reason
            self._first_reason = self._first_reason or reason
            # Only the message has the key, because it is protected like the row itself.
            message = f"table {self._table.name}: {_described(key)}{reason}"
            record = failed_record(origin, message, column)
            self._survey.rows.refuse(place[0], record, is_member=isinstance(origin, Member))
            self._refused.add(place)

    def _convert(self, changes: Changes) -> Any:
        count, columns = len(changes.rows), changes.rows.fields()
        self._checksum.add(columns, count)
        converted = self._converter.convert(changes, columns)
        arrays, problems = converted.arrays, converted.problems
        for name, altered in converted.altered.items():
            self._altered[name] += sum(at not in problems for at in altered)
        if self._merges:
            arrays[CLAIM] = self._claim(changes, columns)
        batch = pa.record_batch(arrays)
        if not problems:
            return batch
        for at, (column, reason) in sorted(problems.items()):
            self._refuse(changes.origins[at], self._key_at(columns, at), column, reason)
        places = (one[:2] if isinstance(one, Member) else (one,) for one in changes.origins)
        kept = [place not in self._refused for place in places]
        for at in self._rows_of_key_changes(changes, batch, problems):
            kept[at] = at not in problems
        return batch.filter(pa.array(kept, pa.bool_())) if arrays else batch

    def _key_at(self, columns: Mapping[str, Column], at: int) -> _Key:
        key = {}
        for column in self._layout.key:
            names = filter(columns.__contains__, self._layout.fields.get(column, ()))
            values = (columns[name].values[at] for name in names)
            key[column] = next((value for value in values if value is not None), None)
        return key

    def _rows_of_key_changes(
        self, changes: Changes, batch: Any, problems: Problems
    ) -> Iterator[int]:
        """Yield both rows of each refused key change, since no later change repairs both keys."""
        for at, (one, following) in enumerate(pairwise(changes.origins)):
            is_refused = one is following and (at in problems or at + 1 in problems)
            if is_refused and any(batch[n][at] != batch[n][at + 1] for n in self._layout.key):
                yield from (at, at + 1)

    def _partial_columns(self) -> tuple[str, ...]:
        if not self._types.takes_partial_rows:
            return ()
        names = self._defaulted if self._streams else self._converter.omitted
        return tuple(name for name in self._layout.schema.names if name in names)

    def _claim(self, changes: Changes, columns: Mapping[str, Column]) -> Array:
        if not changes.unchanged:
            return pa.nulls(len(changes.rows), pa.int64())
        numbers: list[int | None] = [None] * len(changes.rows)
        for at, omitted in changes.unchanged.items():
            if not changes.deleted[at]:
                numbers[at] = len(self._claims)
                self._claims.append((changes.origins[at], self._key_at(columns, at), omitted[0]))
        return integers(numbers)

    def _merge(self) -> None:
        layout, changes = self._layout, self._staged
        keeps_rows = self._mode is WriteMode.MERGE
        stored = self._existing.names if keeps_rows and self._existing is not None else ()
        merger = Merger(
            layout.schema.names, layout.key, self._target, stored, self._partial_columns()
        )
        self._staged = Staged(changes.spill)
        for merged in merger.merge(changes, self._survey.check):
            rows = merged
            if not keeps_rows:
                rows = merged.filter(pc.invert(merged[DELETED])).drop_columns([DELETED])
            self._staged.add(rows)
        for claim in merger.unmet:
            self._refuse(*self._claims[claim], _NO_ROW)

    def commit(self, effect_key: str, before_send: Callable[[], None]) -> tuple[str, Receipt]:
        """Commit the staged rows, and return a summary and their counts."""
        layout, checksum = self._layout, self._checksum.value(self._count - len(self._refused))
        plan = self._plan(effect_key, before_send, checksum)
        changes_columns = not self._refused and (layout.creates or layout.added)
        has_work = self._staged.count or changes_columns or self._mode is WriteMode.REPLACE
        is_new = True
        if has_work and layout.schema:
            try:
                is_new = self._target.commit(plan)
            except BaseException:
                if self._interruption is None:
                    raise
                raise self._interruption from None
        if not is_new and self._mode is WriteMode.APPEND and self._survey.rows.may_differ:
            self._check_same_rows(plan)
        if not self._is_converted:
            deque(self._converted(), maxlen=0)  # A repeat must report the same refused rows.
        self._refuse_rejected(plan.rejections)
        accepted = self._count - len(self._refused)
        notes = [
            f"{_VERBS[self._mode]} {accepted} rows" if is_new else "already written",
            f"set aside {len(self._refused)}" if self._refused else "",
            *(_alteration(layout.schema.field(name), n) for name, n in self._altered.items() if n),
            "created the table" if layout.creates and has_work and layout.schema else "",
            f"added {', '.join(layout.added)}" if layout.added and has_work and is_new else "",
            *(
                f"left {one} for the table to compute"
                for one in self._generated
                if one in layout.fields
            ),
        ]
        receipt = Receipt(accepted, accepted, already_written=0 if is_new else accepted)
        return f"{self._table.name}: {', '.join(filter(None, notes))}", receipt

    def _refuse_rejected(self, rejections: Rejections) -> None:
        for changes in self._survey.changes(self._table) if rejections.problems else ():
            columns = changes.rows.fields()
            converted = self._converter.convert(changes, columns)
            for at, problem in rejections.find(converted.arrays, converted.problems):
                self._refuse(changes.origins[at], self._key_at(columns, at), *problem)
        rejections.problems = {}

    def _plan(self, effect_key: str, before_send: Callable[[], None], checksum: int) -> WritePlan:
        def batches() -> Iterator[Any]:
            with self._noting_errors():
                for batch in read_ahead(self._converted()) if self._streams else self._staged:
                    self._survey.check()
                    yield pa.record_batch(batch.select(names).columns, schema=batch_schema)

        def before_commit() -> None:
            with self._noting_errors():
                self._survey.check()
                before_send()

        def report() -> None:
            with self._noting_errors():
                self._refuse_rejected(rejections)

        layout = self._layout
        rejections = Rejections(layout.key if self._merges else (), layout.schema.names)
        plan = WritePlan(
            self._mode,
            effect_key,
            layout.schema,
            batches,
            before_commit,
            key=layout.key,
            partition_by=layout.partition_by,
            creates=layout.creates,
            added=layout.added,
            resets_schema=layout.resets_schema,
            checksum=checksum,
            spill=self._staged.spill,
            rejections=rejections,
            report_rejections=report,
            partial=self._partial_columns(),
            resets=self._converter.resets,
        )
        batch_schema = plan.batch_schema  # A cycle through the plan would keep the spilled files.
        names = batch_schema.names
        return plan

    @contextmanager
    def _noting_errors(self) -> Iterator[None]:
        """Keep an error that a platform's library is about to wrap in one of its own."""
        try:
            yield
        except BaseException as error:
            if not isinstance(error, GeneratorExit):
                self._interruption = error
            raise

    def _check_same_rows(self, plan: WritePlan) -> None:
        if self._target.checksum_of(plan.effect_key) not in (None, plan.checksum):
            raise table_error(
                self._table.name,
                "an earlier try has appended this list, but with other rows or in another order; "
                "append the missing rows with a new execution, or use `mode: merge`",
                "source_changed",
            )


def _marked(schema: Any, metadata_key: bytes) -> list[str]:
    return [field.name for field in schema if metadata_key in (field.metadata or {})]


def _described(key: _Key) -> str:
    """Return the part of a message that names a row's key, if its table has one."""
    parts = []
    for name, value in key.items():
        try:
            text = lossless_json.dumps_outgoing(value).decode()
        except TypeError, UnicodeEncodeError:
            text = ascii(value)
        parts.append(f"{name}={text[:_KEY_LENGTH_MAX]}{'...' if text[_KEY_LENGTH_MAX:] else ''}")
    return f"key {', '.join(parts)}: " if parts else ""


def _alteration(field: Any, count: int) -> str:
    if pa.types.is_decimal(type_ := value_type(field, "")):
        return f"rounded {count} values in {field.name} to {type_.scale} places"
    return f"set {count} zero dates in {field.name} to null"
