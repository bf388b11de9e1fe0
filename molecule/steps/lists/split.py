"""The `split` step: split one document into many."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, FailedRecord, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.failed_records import BAD_RECORD
from molecule.component.mappings.sent_lists import SplitList
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.formats import records
from molecule.formats.compression.zip_archives import MEMBERS, members_pattern
from molecule.formats.http.declared_charsets import as_declared
from molecule.formats.layouts import read_layout
from molecule.formats.reading import failed_record, read_all, record_facts
from molecule.formats.schema_field import SCHEMA, record_schema, schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.mismatch import mismatch_error
from molecule.formats.streaming_split import part_of
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.records import unread_rows
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
    item_type,
    own_types,
)
from molecule.model.types.typed_values import may_hold_types, untagged
from molecule.steps.lists.split_input import select_contents

_PARTS_DEFAULT: Final = 10_000
_PARTS_MAX: Final = 100_000
_RECORD_BYTES_MAX: Final = 16 * 1024 * 1024
_REPEATED_LENGTH_MAX: Final = 64 * 1024 * 1024
_LINE_END: Final = re.compile(r"\r\n|\r|\n")
_ROW_FORMATS: Final = frozenset({"csv", "json_lines", "fixed_width", "excel", "avro", "protobuf"})
_Part = tuple[Any, FieldTypes]
"""A value, and the field types that its file declares."""


@step(
    "split",
    Spec(
        title="Split",
        icon="scissors",
        search_terms=("parse", "items", "csv", "lines", "convert xml to json", "line number"),
        summary="Split each document into the items of an array or the records of its content.",
        fields={
            "path": Field.expression(
                "Expression for the array to split. A result that is not an array is one "
                "item, and an empty value means no items.",
                required=False,
            ),
            "item_number": Field.text(
                "With `path`, a field to add to each item for its position, starting at 1.",
                required=False,
            ).added_in("0.9.0"),
            "format": Field.choice(
                "Format of the records in a string or bytes document. `lines` outputs "
                "one string per line.",
                (*records.READ_FORMATS, records.LINES),
                required=False,
            ).added_in("0.9.0", values=records.READ_ONLY_FORMATS),
            "from": Field.texts(
                "Document field to parse with `format`, or a list of names for a nested field. It "
                "holds a string, bytes, an uploaded file or an email's attachments. Default: the "
                "document's whole value.",
                required=False,
            ),
            "files": Field.text(
                "Name pattern of the attachments or uploaded files to parse, such as `*.csv`. "
                "Case is ignored. Default: all of them.",
                required=False,
            ),
            "charset": Field.choice(
                "Character encoding of a bytes document. If omitted, the charset that an "
                "attachment or an upload declares applies.",
                records.CHARSETS,
                default="utf-8",
            ).added_in("0.9.0", values=["cp932"]),
            "compression": Field.choice(
                "Compression of a bytes document.", records.COMPRESSIONS, default="none"
            ),
            "members": MEMBERS,
            "layout": Field.layout(),
            "schema": SCHEMA,
            "size": Field.integer(
                "Number of lines per part, with `format: lines`. They are joined with LF.",
                default=1,
                minimum=1,
                maximum=1_000_000,
            ),
            "first_line": Field.choice(
                "With `format: lines`, treat the first line as `data`, or as a header to `skip` or "
                "to `repeat` in every part.",
                ("data", "skip", "repeat"),
                default="data",
            ),
            "max": Field.integer(
                "Maximum number of parts per document. Exceeding it is a `limit` error.",
                default=_PARTS_DEFAULT,
                minimum=1,
                maximum=_PARTS_MAX,
            ),
        },
        streams=True,
        errors=(
            "`data`: a record is malformed, reported with its line. `limit`: more than "
            "`max` parts. For content stored in the cluster, such as a file read with "
            "`large`, a bad record fails on its own and `max` does not apply. Otherwise, "
            "`on_error: dead_letter`, `fail_document` and `drop` apply to a bad row of CSV, "
            "JSON Lines, fixed-width or Excel content alone, and with a `schema` to any record."
        ),
        by_row=True,
        example=Example(
            config="{type: split, path: lines}",
            given=({"order": 7, "lines": [{"article": "A"}, {"article": "B"}]},),
            gives=((None, {"article": "A"}), (None, {"article": "B"})),
        ),
    ),
)
class Split(CoreCapabilities, standard=True):
    """Splits a document into parts. Later steps see the original as `$parent`."""

    purpose = Purpose.UNPACK
    is_quick = True

    def __init__(self, config: Config) -> None:
        self._path = config.optional_expression("path")
        self.split_list = SplitList(self._path) if self._path else None
        self._format = config.optional_text("format")
        self._charset = config.text("charset")
        self._has_charset = not config.is_omitted("charset")
        self._compression = config.text("compression")
        self._members = members_pattern(config)
        self._schema = schema_of(config)
        self._layout = read_layout(
            self._format or "", config.anything("layout"), self._schema if self._format else None
        )
        self.fails_alone = self._schema is not None
        if self._schema is not None:
            self.record_schema = record_schema(self._schema, self._layout)
            self.output_shape = self.record_schema.shape
        self.row_options = self._options() if self._format else None
        self._from = config.texts("from")
        self._files = config.optional_text("files")
        self._max = config.integer("max")
        self._size = config.integer("size")
        self._first_line = config.text("first_line")
        self._groups_lines = self._size > 1 or self._first_line != "data"
        if self._groups_lines and self._format != records.LINES:
            raise InvalidConfig("size and first_line require `format: lines`")
        if (self._path is None) == (self._format is None):
            raise InvalidConfig("split needs exactly one of path and format")
        if self._path is not None and (self._from or self._files):
            raise InvalidConfig("from and files require format instead of path")
        self._item_number = config.optional_text("item_number")
        if self._item_number and self._path is None:
            raise InvalidConfig("item_number requires path instead of format")
        self.data_flow = DataFlow(
            Extent.AS_INPUT, Records.SPLITS, reads_document=self._path is None, is_list=True
        )
        self.result_setting = "path" if self._path and not self._item_number else ""

    def process(self, document: Document, context: StepContext) -> list[Emit]:
        """Emit the parts in order."""
        values = self._items(document, context) if self._path else self._records(document, context)
        parts = list(islice(values, self._max + 1))
        if len(parts) > self._max:
            message = f"split: more than {self._max} parts (max)"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="max")
        valid = [part for part in parts if not isinstance(part, FailedRecord)]
        if context.unread is not None and len(valid) < len(parts):
            failed = [
                replace(part, position=position)
                for position, part in enumerate(parts)
                if isinstance(part, FailedRecord)
            ]
            context.unread.append((document, failed))
            positions = (one.position for one in failed)
            document = document.with_properties(unread_rows.mark(document.id, positions))
        return [Emit(None, part_of(document, index, *part)) for index, part in enumerate(valid)]

    def declared(self) -> records.ReadOptions:
        """Return the options for parsing a stored binary document into records.

        Raises `StepError` (class `data`) if the step splits by `path` instead of `format`.
        """
        if self._groups_lines:
            message = "size and first_line need the file in memory; use `size` on `foreach` instead"
            raise data_error(message, field="size")
        return self._options()

    def _options(self) -> records.ReadOptions:
        if self._format is None:
            raise data_error("path: stored bytes have no fields; set format instead", field="path")
        return records.ReadOptions(
            self._format,
            self._charset,
            self._compression,
            record_bytes_max=_RECORD_BYTES_MAX,
            layout=self._layout,
            members=self._members,
            schema=self._schema,
        )

    def _items(self, document: Document, context: StepContext) -> Iterator[_Part | FailedRecord]:
        if self._path is None:
            return iter(())
        value, declared = self._path.typed(document, context.names)
        if value is None:
            return iter(())
        items = _typed_items(value, declared)
        parts = items if self._schema is None else _conformed(items, self.record_schema, context)
        return _numbered(parts, self._item_number) if self._item_number else parts

    def _records(self, document: Document, context: StepContext) -> Iterator[_Part | FailedRecord]:
        for name, content, charset in select_contents(document, self._from, self._files):
            yield from self._parse(name, content, charset, context)

    def _parse(
        self, name: str, content: str | bytes, charset: str, context: StepContext
    ) -> Iterator[_Part | FailedRecord]:
        options = self._options()
        if isinstance(content, str):
            content, options = content.encode(), replace(options, charset="utf-8", is_text=True)
        is_lines = self._format == records.LINES
        if is_lines:
            options = replace(options, format="text")
        try:
            if charset and not (self._has_charset or options.is_text):
                content, options = as_declared(content, charset, options)
            for record in read_all([content], options):
                if isinstance(record, records.BadRecord):
                    bad = failed_record(record, 0, name, options)
                    fails_alone = self.fails_alone or self._format in _ROW_FORMATS
                    if context.unread is None or not fails_alone:
                        raise data_error(bad.message, field="format", **record_facts(record, name))
                    yield bad
                    continue
                for value in self._line_parts(record.value) if is_lines else [record.value]:
                    yield value, record.types
        except records.UnreadableInput as error:
            raise data_error(f"{name or 'format'}: {error}", field="format") from None
        for warning in options.report.warnings:
            context.log(f"warning: {name}: {warning}" if name else f"warning: {warning}")

    def _line_parts(self, text: str) -> Iterable[str]:
        lines = _split_lines(text)
        if not self._groups_lines:
            return lines
        header = lines[:1] if self._first_line == "repeat" else []
        starts = range(0 if self._first_line == "data" else 1, len(lines), self._size)
        if header and len(header[0]) * len(starts) > _REPEATED_LENGTH_MAX:
            message = "split: the first line is too long to repeat in every part; raise `size`"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="first_line")
        return ("\n".join(header + lines[start : start + self._size]) for start in starts)


def _typed_items(value: Any, declared: str) -> Iterator[_Part]:
    if value is NOTHING:
        return iter(())
    items, shared = (value, item_type(declared)) if isinstance(value, list) else ([value], declared)
    has_tags = may_hold_types(items)
    typed = (untagged(item, shared) if has_tags else (item, shared) for item in items)
    return ((item, own_types(item, own) if own else NO_TYPES) for item, own in typed)


def _numbered(parts: Iterable[_Part | FailedRecord], name: str) -> Iterator[_Part | FailedRecord]:
    for number, part in enumerate(parts, 1):
        if isinstance(part, FailedRecord):
            yield part
            continue
        item, types = part
        if not isinstance(item, dict):
            message = f"item_number: item {number} is not an object, so it cannot have a field"
            raise data_error(message, field="item_number")
        yield {**item, name: number}, {one: types[one] for one in types if one != name}


def _conformed(
    items: Iterable[_Part], schema: Schema, context: StepContext
) -> Iterator[_Part | FailedRecord]:
    for at, (item, types) in enumerate(items):
        value, mismatches = schema.attempt(item)
        if not mismatches:
            yield value, {**types, **schema.types(value)} if types else schema.types(value)
            continue
        located = [one._replace(location=(at, *one.location)) for one in mismatches]
        error = mismatch_error(located, schema.name)
        if context.unread is None:
            raise error
        yield FailedRecord(at, item, BAD_RECORD, error.message, {"column": mismatches[0].path})


def _split_lines(text: str) -> list[str]:
    """Split on CR and LF only; `str.splitlines` also splits on form feeds and other characters."""
    lines = _LINE_END.split(text.removeprefix("\ufeff"))
    return lines if lines[-1] else lines[:-1]
