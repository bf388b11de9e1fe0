"""Conform the records of any reader to a schema. One that does not fit becomes a `BadRecord`."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from molecule.data.rows.row_batches import Rows
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.formats.schema_field import record_schema
from molecule.formats.schemas.columns import TableConformer
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.mismatch import Mismatch, mismatch_error
from molecule.formats.schemas.scalars import NUMERIC
from molecule.formats.typed import notations
from molecule.formats.typed.layout_defaults import FLAT_FORMATS
from molecule.model.codec import lossless_json
from molecule.model.types.field_types import Family, FieldTypes

_RUN_RECORDS_MIN: Final = 16
"""Fewer records are converted faster one by one."""
_RUN_RECORDS_MAX: Final = 256
_RUN_BYTES_MAX: Final = 256 * 1024
_KEY_LENGTH_MAX: Final = 256
_NAMES_SHOWN: Final = 10
_assign: Final = object.__setattr__


class RecordConformer:
    """Conforms the records of one input in place, because copying costs as much as parsing."""

    def __init__(self, schema: Schema, options: ReadOptions) -> None:
        self._schema = schema = record_schema(schema, options.layout)
        self._options = options
        self._header: tuple[str, ...] = ()
        self._renamed: dict[str, str] = {}
        """The fields of the columns whose header differs from them only in case."""
        self._is_flat = options.format in FLAT_FORMATS
        self._parsers = notations.parsers(schema.shape, options.layout) if self._is_flat else {}
        if options.format == "excel":  # Only its reader can tell text from numbers and dates.
            fields = schema.shape.fields
            self._parsers = {
                k: v for k, v in self._parsers.items() if fields[k].family is Family.BOOLEAN
            }
        self._table = TableConformer(
            schema, self._parsers, empty_is_null=self._is_flat, keeps_nulls=True
        )

    def conform(self, records: Iterable[ReadResult]) -> Iterator[ReadResult]:
        """Yield the conformed records. Raises `UnreadableInput` if the header does not fit."""
        for run in _runs(records):
            self._check_header()
            if isinstance(run, list):
                yield from self._run(run)
            elif isinstance(run, RecordBlock):
                yield from self.block(run)
            else:
                yield run

    def record(self, record: Record) -> ReadResult:
        """Conform one record."""
        value = self._named(record.value)
        if self._is_flat:
            fields = self._schema.shape.fields
            value = {k: None if v == "" and k in fields else v for k, v in value.items()}
            for name, parse in self._parsers.items():
                try:
                    if type(value.get(name)) is str:
                        value[name] = parse(value[name])
                except ValueError as error:
                    expected = str(error).removeprefix("expected ").partition(", got ")[0]
                    return self.rejected(record, [Mismatch((name,), value[name], expected)])
        value, mismatches = self._schema.attempt(value)
        if mismatches:
            return self.rejected(record, mismatches)
        return self._with_value(record, value, self._schema.types(value))

    def rejected(self, record: Record, mismatches: Sequence[Mismatch]) -> BadRecord:
        """Return a record that does not fit, with its original content."""
        error = mismatch_error(mismatches, self._schema.name)
        cells = self._named(record.value).items() if self._is_flat else ()
        texts = {name: "" if cell is None else str(cell).strip() for name, cell in cells}
        return BadRecord(
            record.number,
            record.line,
            error.message + self._notation_hint(mismatches[0]),
            record.content or lossless_json.dumps(record.value, default=repr),
            part=record.part,
            is_continued=record.is_continued,
            fields={k: text for k, text in texts.items() if len(text) <= _KEY_LENGTH_MAX} or None,
            cells=dict(cells) or None,
            mismatch={key: error.facts[key] for key in ("schema", "path", "value", "expected")},
        )

    def block(self, block: RecordBlock) -> Iterator[ReadResult]:
        """Yield the regular rows as blocks, and the others as records."""
        given, start = block.value, 0
        if self._renamed:
            given = given.with_columns(self._named(given.fields()))
        rows, irregular = self._table.conform(given)
        if not irregular:
            yield RecordBlock(
                block.number, block.line, self._table.without_absent(rows), block.size_bytes
            )
            return
        is_sparse = len(irregular) * _RUN_RECORDS_MIN < len(rows)
        values, size = [] if is_sparse else given.values(), block.size_bytes // len(rows)
        types = given.types
        for at in (*(irregular if is_sparse else range(len(rows))), len(rows)):
            if start < at:
                part = self._table.without_absent(Rows(at - start, rows.slice(start, at).columns))
                yield RecordBlock(block.number + start, block.line, part, size * len(part))
            if at < len(rows):
                value = given.slice(at, at + 1).values()[0] if is_sparse else values[at]
                line, content = block.source(at) if block.source else (block.line + at, b"")
                yield self.record(Record(block.number + at, line, value, size, "", types, content))
            start = at + 1

    def _run(self, run: list[Record]) -> Iterable[ReadResult]:
        has_other_types = self._schema.shape.is_open and any(record.types for record in run)
        if len(run) < _RUN_RECORDS_MIN or has_other_types or not self._table.is_usable:
            return map(self.record, run)
        values = [record.value for record in run]
        given = Rows.of_values(list(map(self._named, values)) if self._renamed else values)
        rows, irregular = self._table.conform(given)
        if len(irregular) == len(run):
            return map(self.record, run)
        rows = self._table.without_absent(rows)
        if self._options.in_blocks and not irregular:
            size_bytes = sum(record.size_bytes for record in run)
            return [RecordBlock(run[0].number, run[0].line, rows, size_bytes)]
        skipped, types = set(irregular), self._schema.types({})
        if irregular or self._renamed or rows.names != given.names:
            values = rows.values()
        else:
            _update(values, given, rows)
            for record in run:
                _assign(record, "types", types)
                _assign(record, "content", b"")
            return run
        return [
            self.record(record) if at in skipped else self._with_value(record, values[at], types)
            for at, record in enumerate(run)
        ]

    def _with_value(self, record: Record, value: Any, types: FieldTypes) -> Record:
        if record.types and self._schema.shape.is_open:
            types = {**record.types, **types}
        # No caller has seen the frozen record yet.
        _assign(record, "value", value)
        _assign(record, "types", types)
        _assign(record, "content", b"")
        return record

    def _named(self, row: Any) -> Any:
        return {self._renamed.get(k, k): cell for k, cell in row.items()} if self._renamed else row

    def _notation_hint(self, mismatch: Mismatch) -> str:
        """Name the setting with which a number or date in a local notation would be read."""
        field, text = self._schema.shape.fields.get(mismatch.path), str(mismatch.value)
        is_table = self._options.format in ("csv", "excel")
        if not is_table or field is None or not text.lstrip("-")[:1].isdigit():
            return ""
        if field.family in NUMERIC:
            return "; check layout.decimal and layout.thousands" if "," in text else ""
        setting = "date_format" if field.family is Family.DATE else "date_time_format"
        return f"; check layout.{setting}" if mismatch.expected.startswith("a date") else ""

    def _check_header(self) -> None:
        """Refuse a file in which every row would fail for the same reason."""
        if self._options.report.columns == self._header or not self._schema.shape.fields:
            return
        shape, names = self._schema.shape, dict.fromkeys(self._options.report.columns)
        self._header = self._options.report.columns
        absent = {name.casefold(): name for name in shape.fields if name not in names}
        for name in names:
            if name not in shape.fields and name.casefold() in absent:
                self._renamed[name] = absent.pop(name.casefold())
        names = self._named(names)
        missing = [name for name, one in shape.fields.items() if one.required and name not in names]
        unknown = [] if shape.is_open else [name for name in names if name not in shape.fields]
        problems = [
            f"{label} columns: {', '.join(map(repr, listed[:_NAMES_SHOWN]))}"
            for label, listed in (("missing", missing), ("unknown", unknown))
            if listed
        ]
        if problems:
            fix = "; to keep other columns, set `open: true` in the schema" if unknown else ""
            title = f"the header does not fit the schema {self._schema.name}".rstrip()
            raise UnreadableInput(f"{title}; {'; '.join(problems)}{fix}")


def _update(values: list[dict[str, Any]], given: Rows, conformed: Rows) -> None:
    """Write the columns that were converted back into the objects that `given` was made of."""
    for name, column in conformed.fields().items():
        if column.values is not given.column(name):
            for value, cell in zip(values, column.values, strict=True):
                value[name] = cell


def _runs(records: Iterable[ReadResult]) -> Iterator[list[Record] | ReadResult]:
    """Yield consecutive valid records as lists, and other results as they are."""
    run: list[Record] = []
    size_bytes = 0
    try:
        for record in records:
            if type(record) is Record:
                run.append(record)
                size_bytes += record.size_bytes
                if len(run) < _RUN_RECORDS_MAX and size_bytes < _RUN_BYTES_MAX:
                    continue
            yield run
            run, size_bytes = [], 0
            if type(record) is not Record:
                yield record
    except UnreadableInput:
        yield run
        raise
    yield run
