"""The `combine` step: merge many documents into one."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Any, Final

from molecule.component.batches.contract import LongList
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import keys_and_errors, without_failed
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import MERGES
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.row_batches import Rows
from molecule.formats.layouts import read_layout
from molecule.formats.records import CHARSETS, FORMATS, MEDIA_TYPES
from molecule.formats.schema_field import SCHEMA, record_shape, schema_of
from molecule.formats.writers.file_sink import FileSink
from molecule.formats.writing import BATCH_FORMATS, Table, write, write_batches
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.data.content import emit_result
from molecule.steps.lists.long_list_grouping import (
    Grouping,
    Groups,
    KeyedRows,
    group_lists,
    with_media_type,
)

_SIZE_MAX: Final = 100_000
_TRIED_PARTS: Final = 16
"""The number of parts into which unwritable rows are divided, to find those that are to blame."""


@step(
    "combine",
    Spec(
        title="Combine into one",
        icon="combine",
        search_terms=("merge", "batch", "list"),
        summary="Combine many documents into one, by key or in batches of a fixed size.",
        fields={
            "by": Field.expression(
                "Expression for the grouping key. By default, all documents form one group.",
                required=False,
            ),
            "size": Field.integer(
                "Maximum number of documents to combine into one; 0 means no limit.",
                default=0,
                maximum=_SIZE_MAX,
            ),
            "format": Field.choice(
                "Format in which to serialize the combined documents as bytes. By "
                "default, the output is a list of their values. `text` joins the documents into a "
                "string, or into bytes if one of them is bytes, and writes other values as JSON.",
                tuple(name for name in FORMATS if name != "bytes"),
                required=False,
            ),
            "separator": Field.text("Text between the documents, with `format: text`.", default=""),
            "charset": Field.choice(
                "Character encoding of the output. Ignored for JSON.", CHARSETS, default="utf-8"
            ).added_in("0.9.0", values=["cp932"]),
            "layout": Field.layout(),
            "schema": SCHEMA,
        },
        per="list",
        divisible=True,
        errors="`data`: a document has no key, or the format cannot represent it. "
        "`on_error` applies to that document.",
        example=Example(
            config="{type: combine, by: order}",
            given=({"order": 1, "n": 1}, {"order": 2, "n": 2}, {"order": 1, "n": 3}),
            gives=(
                (None, [{"order": 1, "n": 1}, {"order": 1, "n": 3}]),
                (None, [{"order": 2, "n": 2}]),
            ),
        ),
    ),
)
class Combine(BatchListStep, CoreCapabilities, standard=True):
    """Combines documents. The result keeps the id and properties of the first one."""

    data_flow = MERGES
    purpose = Purpose.PACK
    is_quick = True
    packs_rows = True

    def __init__(self, config: Config) -> None:
        self._by = config.optional_expression("by")
        self._size = config.integer("size")
        self._format = config.optional_text("format")
        self._name = f"the combined {self._format} file"
        self._charset = config.text("charset")
        self._schema = schema_of(config)
        self._layout = read_layout(self._format or "", config.anything("layout"), self._schema)
        self.fails_alone = self._schema is not None
        if self._schema is not None:
            self.input_shape = record_shape(
                self._format or "", config.anything("layout"), self._schema
            )
        self._separator = config.text("separator")
        if self._separator and self._format != "text":
            raise InvalidConfig("separator: requires `format: text`")
        if self._format == "text" and self._charset != "utf-8":
            raise InvalidConfig("charset: `format: text` does not encode; add a data.charset step")

    def process_long_list(self, source: LongList) -> Iterator[Rows | Document]:
        """Yield one document per key and `size`, ordered by the first document of each."""
        sink = _new_sink(source)
        if self._format in BATCH_FORMATS and self._by is None and not self._size and source.count:
            first = next(source.batches())
            (head,) = _heads(first).slice(0, 1).with_columns({}).documents()
            try:
                whole = self._file(head, Table(source.count, source.batches), sink)
            except StepError as error:
                if error.error_class is not ErrorClass.DATA or not _may_reject(source, first):
                    raise
                sink = _new_sink(source)  # Start again, without the documents that are to blame.
            else:
                yield whole
                return
        grouping = Grouping(source, self._keyed(source), self._size)
        tables = (
            pair
            for groups in grouping
            for pair in zip(
                groups.heads.with_columns({}).documents(), self._tables(groups), strict=True
            )
        )
        if self._format is None:
            yield from map(_lists, grouping)
        elif self._format == "text":
            yield from (self._text(*pair, _new_sink(source)) for pair in tables)
        else:
            yield from sink.stored_alike((self._file(*pair, sink) for pair in tables), self._name)

    def _keyed(self, source: LongList) -> Iterator[KeyedRows]:
        for batch in source.batches():
            names = source.context(batch).names
            keys, errors = (
                keys_and_errors(self._by, batch, names) if self._by else ([""] * len(batch), {})
            )
            if self._format and _may_reject(source, batch):
                errors = dict(self._unwritable(batch, 0)) | errors
            if errors:
                reject_rows(source, batch, errors)
                keys = [key for at, key in enumerate(keys) if at not in errors]
            if keys:
                rows = without_failed(batch, errors)
                yield KeyedRows(keys, _heads(rows), rows, names)

    def _unwritable(self, rows: Rows, first: int) -> Iterator[tuple[int, StepError]]:
        """Yield the index and error of each row that the format cannot represent."""
        try:
            self._write(Table(len(rows), lambda: [rows]), lambda _: None)
        except StepError as error:
            if error.error_class is not ErrorClass.DATA:
                raise
            failure = error.with_traceback(None)
        else:
            return
        if len(rows) == 1:
            yield first, failure
            return
        size = len(rows) // _TRIED_PARTS
        if size < _TRIED_PARTS:
            rows, size = Rows(len(rows), whole=rows.as_column()), 1  # One column is cheaper to cut.
        for start in range(0, len(rows), size):
            yield from self._unwritable(rows.slice(start, start + size), first + start)

    def _tables(self, groups: Groups) -> Iterator[Table]:
        if self._format not in (*BATCH_FORMATS, "text"):
            groups = groups.in_memory(f"combine: format {self._format} needs", "set `size`")
        if groups.earlier:
            yield Table(groups.earlier_count + len(groups.members), groups.parts)
            return
        for start, stop in pairwise(groups.offsets):
            yield Table(stop - start, partial(iter, [groups.members.slice(start, stop)]))

    def _file(self, head: Document, table: Table, sink: FileSink) -> Document:
        self._write(table, sink.write)
        content = sink.finish(self._name)
        return Document(head.id, content, MEDIA_TYPES[str(self._format)], head.properties)

    def _text(self, head: Document, table: Table, sink: FileSink) -> Document:
        content = self._file(head, table, sink).value
        has_bytes = any(
            rows.whole and bytes in map(type, rows.whole.values) for rows in table.batches()
        )
        return emit_result(
            head, content if has_bytes or isinstance(content, Stored) else content.decode()
        ).document

    def _write(self, table: Table, output: Callable[[bytes], None]) -> None:
        format_, separator = str(self._format), self._separator.encode()
        if format_ in BATCH_FORMATS:
            write_batches(
                table,
                format_,
                output,
                charset=self._charset,
                layout=self._layout,
                schema=self._schema,
            )
        elif format_ == "text":
            for at, values in enumerate(table.values()):
                output((separator if at else b"") + separator.join(map(_content, values)))
        else:
            (values,) = table.values()
            output(
                write(
                    values, format_, charset=self._charset, layout=self._layout, schema=self._schema
                )
            )


def _new_sink(source: LongList) -> FileSink:
    return FileSink(None if source.is_in_memory else source.keep)


def _may_reject(source: LongList, rows: Rows) -> bool:
    return source.context(rows).rejected is not None


def _heads(rows: Rows) -> Rows:
    return replace(rows, columns=None, whole=None)


def _lists(groups: Groups) -> Rows:
    groups = groups.in_memory("combine: a list needs", "set `size` or a `format`")
    lists = group_lists(groups.members.as_column(), groups.offsets)
    return with_media_type(replace(groups.heads, whole=lists), "application/json")


def _content(value: Any) -> bytes:
    if isinstance(value, str | bytes | Stored):
        return write(value, "text" if isinstance(value, str) else "bytes")
    return b"" if value is None else write([value], "json_lines").rstrip()
