"""Read a stream of bytes as records in any supported format.

An invalid record is yielded as a `BadRecord` and reading continues. `UnreadableInput` is raised
only when nothing further can be read. Memory use is one record plus a bounded lookahead, regardless
of input size, with two exceptions. Text, bytes and JSON without a layout are a single record. Excel
and Parquet keep their index at the end, so the whole compressed file is held.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from itertools import chain
from typing import Any, Final

from molecule.component import time_limit
from molecule.component.contract import FailedRecord
from molecule.component.failed_records import BAD_RECORD
from molecule.formats.binary.layout import BINARY_FORMATS, BinaryLayout
from molecule.formats.compression.decompression import decompress
from molecule.formats.compression.zip_archives import zip_records
from molecule.formats.delimited.columnar_reading import LineBuffer
from molecule.formats.delimited.reading import csv_records
from molecule.formats.delimited.row_splitting import LOOKAHEAD_BYTES
from molecule.formats.edi.reading import edi_records
from molecule.formats.excel.reading import excel_records
from molecule.formats.fixed_width import fixed_width_records, unterminated_lines
from molecule.formats.hl7.reading import hl7_records
from molecule.formats.layouts import (
    CsvLayout,
    EdiLayout,
    ExcelLayout,
    FixedLayout,
    Hl7Layout,
    JsonLayout,
    ParquetLayout,
    XmlLayout,
)
from molecule.formats.parquet import parquet_records
from molecule.formats.records import (
    JSON_ITEMS_FIX,
    LINES,
    BadRecord,
    Readers,
    ReadOptions,
    ReadResult,
    Record,
    Rereader,
    UnreadableInput,
)
from molecule.formats.streaming.json_items import json_items, trailing_comma
from molecule.formats.streaming.rereading import InputRereader
from molecule.formats.text_input import (
    NumberedLine,
    detect_cr_lines,
    invalid_charset,
    line_groups,
    peek,
    require_table,
    select_charset,
    transcode_to_utf8,
    valid_text,
)
from molecule.formats.xml.reading import xml_records
from molecule.model.codec import lossless_json
from molecule.model.types.field_types import NO_TYPES

RECORD_BYTES: Final = 440
_OBJECT_BYTES: Final = 160
_FIELD_BYTES: Final = 100
_LIST_BYTES: Final = 80
_ITEM_BYTES: Final = 40
"""The estimated memory overhead of a document and of its parts, excluding their text."""
_JSON_START_BYTES: Final = 4096
_LINE_FORMATS: Final = frozenset({"csv", "fixed_width", "json_lines", LINES})
_CONTAINERS: Final = (dict, list)
_TRAILING_COMMA: Final = re.compile(r",\s*([\]}])")
_JSON_MISTAKES: Final[Mapping[tuple[str, ...], str]] = {
    ("NaN", "Infinity", "-Infinity"): "JSON has no NaN or Infinity, so write null instead",
    ("//", "/*", "#"): "JSON has no comments",
    ("```",): "remove the Markdown code fence",
    ("'",): "JSON strings need double quotes",
}


class MemoryLimit:
    """The memory limit at which this process is killed. Readers must stop before reaching it."""

    bytes_max: int = 4 * 1024 * 1024 * 1024

    def load_from_environment(self, environ: Mapping[str, str]) -> None:
        """Load the limit that the supervisor passed in the worker's environment."""
        if limit := environ.get("MOLECULE_WORKER_MEMORY"):
            self.bytes_max = int(limit)


MEMORY_LIMIT: Final = MemoryLimit()


def read(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Return an iterator over the records in the input. Raises `UnreadableInput`."""
    if options.compression == "zip":
        return zip_records(chunks, options, read)
    return _conformed(_read_file(chunks, options), options)


def _read_file(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    with closing(InputRereader(chunks, options, read)) as source:
        is_text = options.format in _LINE_FORMATS or isinstance(options.layout, JsonLayout)
        if is_text and options.refuses_early:
            _check_charset(source, options)
        if options.format not in ("csv", "fixed_width"):
            source.release()
        yield from _parse(_decompressed(source.chunks(), options), options, source)


def _decompressed(chunks: Iterable[bytes], options: ReadOptions) -> Iterable[bytes]:
    return time_limit.checked(decompress(chunks, options.compression))


def _check_charset(source: Rereader, options: ReadOptions) -> None:
    """Decode the whole input. A damaged archive still yields the records before the damage."""

    def intact() -> Iterator[bytes]:
        with suppress(UnreadableInput):
            yield from _decompressed(source.again(), options)

    for _ in valid_text(*select_charset(intact(), options)):
        pass


def _conformed(records: Iterator[ReadResult], options: ReadOptions) -> Iterator[ReadResult]:
    # These readers apply the schema themselves, because it decides their structure.
    if options.schema is None or isinstance(options.layout, XmlLayout | EdiLayout | BinaryLayout):
        return records
    from molecule.formats.typed.reading import RecordConformer

    return RecordConformer(options.schema, options).conform(records)


def _parse(plain: Iterable[bytes], options: ReadOptions, source: Rereader) -> Iterator[ReadResult]:
    layout = options.layout
    if isinstance(layout, XmlLayout):
        return _read_xml(plain, options, layout)
    if isinstance(layout, ExcelLayout):
        return _readers(options).excel(plain, options, layout)
    if isinstance(layout, BinaryLayout):
        from molecule.formats.binary.reading import binary_records

        return binary_records(plain, options, layout)
    if isinstance(layout, ParquetLayout):
        return parquet_records(plain, options)
    if options.format == "bytes":
        return _single_record(plain, options)
    return _read_text(plain, options, source)


def read_rest(
    chunks_from: Callable[[int], Iterator[bytes]],
    rest: Iterable[bytes],
    start: tuple[int, int],
    options: ReadOptions,
) -> Iterator[ReadResult]:
    """Read the records of an uncompressed, line-based input from a later line on.

    `start` has the offset and the number of that line, and `rest` is the input from there. The
    start of the input is read only far enough to detect its structure. Records are numbered from 0.
    """
    offset, line = start
    source = InputRereader((), replace(options, reopen=lambda: chunks_from(0)), read)
    beginning, options = select_charset(source.again(), options)
    resumed = _numbered_lines(valid_text(rest, options, offset), options, line)
    records = _readers(options).lines(_numbered_lines(beginning, options), options, source, resumed)
    return _conformed(records, options)


def _read_xml(
    plain: Iterable[bytes], options: ReadOptions, layout: XmlLayout
) -> Iterator[ReadResult]:
    if options.charset != "utf-8":  # Otherwise the XML reader follows the file's declaration.
        plain, options = select_charset(plain, options)
        if options.codec != "utf-8":
            plain = transcode_to_utf8(plain, options.charset)
        options = replace(options, is_text=True)
    yield from xml_records(plain, options, layout)


def _read_text(
    chunks: Iterable[bytes], options: ReadOptions, source: Rereader
) -> Iterator[ReadResult]:
    plain, options = select_charset(chunks, options)
    layout = options.layout
    if options.format in ("csv", "fixed_width") and not _takes_any_line(layout):
        plain = require_table(plain)
    if options.format == "json" and layout is None and options.schema is not None:
        start, rest, _ = peek(iter(plain), len, _JSON_START_BYTES)
        plain = chain(start, rest)
        layout = JsonLayout(()) if b"".join(start).lstrip().startswith(b"[") else None
    if isinstance(layout, JsonLayout):
        yield from json_items(valid_text(plain, options), options, layout.record, _json_problem)
    elif options.format in {"json", "text"}:
        yield from _single_record(plain, options)
    elif isinstance(layout, EdiLayout):
        yield from _readers(options).edi(plain, options, layout)
    elif isinstance(layout, Hl7Layout):
        yield from hl7_records(plain, options, layout)
    elif isinstance(layout, FixedLayout) and not layout.line_end:
        lines = unterminated_lines(valid_text(plain, options), options, layout)
        yield from _readers(options).lines(lines, options, source)
    else:
        quote = _csv_layout(options).quote if options.format == "csv" else ""
        plain, options.report.has_cr_lines = detect_cr_lines(valid_text(plain, options), quote)
        yield from _readers(options).lines(_numbered_lines(plain, options), options, source)


def _takes_any_line(layout: object) -> bool:
    """Return whether a layout reads each line as one value, which may be JSON or XML."""
    return isinstance(layout, CsvLayout) and not layout.has_header and len(layout.columns) == 1


def _numbered_lines(
    chunks: Iterable[bytes], options: ReadOptions, first: int = 1
) -> Iterator[NumberedLine]:
    # The CSV reader needs the quotes in an oversized line to find the end of its row.
    bytes_max = options.record_bytes_max + (LOOKAHEAD_BYTES if options.format == "csv" else 0)
    groups = line_groups(chunks, bytes_max, at_cr=options.report.has_cr_lines)
    if options.in_blocks and options.format == "csv":
        return LineBuffer(groups)
    return enumerate(chain.from_iterable(groups), first)


def read_lines(
    from_start: Iterator[NumberedLine],
    options: ReadOptions,
    source: Rereader,
    resumed: Iterator[NumberedLine] | None = None,
) -> Iterator[ReadResult]:
    """Read the records of a line-based format, from `resumed` if that is set."""
    if options.format == "json_lines":
        return _json_lines(resumed or from_start, options)
    if options.format == "mt940":
        from molecule.formats.banking.mt940_statements import mt940_records

        return mt940_records(from_start, options)
    if options.format == LINES:
        return _text_lines(resumed or from_start, options)
    if isinstance(options.layout, FixedLayout):
        return fixed_width_records(resumed or from_start, options, options.layout, source)
    return csv_records(from_start, options, _csv_layout(options), source, resumed)


def _readers(options: ReadOptions) -> Readers:
    return options.readers or Readers(read_lines, edi_records, excel_records)


def _csv_layout(options: ReadOptions) -> CsvLayout:
    return options.layout if isinstance(options.layout, CsvLayout) else CsvLayout()


def read_all(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Read records like `read`, for callers that keep all of them in memory.

    Also raises `UnreadableInput` if the records would use more than half the memory limit, however
    small the compressed input is.
    """
    left = budget = MEMORY_LIMIT.bytes_max // 2
    for record in read(chunks, options):
        if isinstance(record, BadRecord):
            left -= len(record.content) + RECORD_BYTES
        else:
            left -= record.size_bytes + _overhead_bytes(record.value) + RECORD_BYTES
        if left < 0:
            raise UnreadableInput(
                f"the file has too many records to fit in {budget} bytes of memory; stream it "
                "with `large: true` and `split`, or watch it with `per: document`"
            )
        yield record


def _overhead_bytes(value: Any) -> int:
    """Estimate the memory that a value uses in addition to its text, at every nesting level."""
    total, pending = 0, [value]
    while pending:
        item = pending.pop()
        if isinstance(item, dict):
            total += _OBJECT_BYTES + len(item) * _FIELD_BYTES
            pending += [inner for inner in item.values() if isinstance(inner, _CONTAINERS)]
        elif isinstance(item, list):
            total += _LIST_BYTES + len(item) * _ITEM_BYTES
            pending += [inner for inner in item if isinstance(inner, _CONTAINERS)]
    return total


def parse_json(content: bytes) -> Any:
    """Parse JSON without losing digits. Raises `ValueError` with the position of the error."""
    return lossless_json.loads(content)


def _json_lines(raw_lines: Iterator[NumberedLine], options: ReadOptions) -> Iterator[ReadResult]:
    number, bytes_max = 0, options.record_bytes_max
    for line, content in raw_lines:
        text = content.strip().removesuffix(b"\x1a")
        if not text:
            number += b"\x1a" in content  # Every line that is not blank has a number.
            continue
        if line == 1 and text in {b"[", b"{"}:
            raise UnreadableInput(
                "the file holds JSON that spans several lines, not one value per line; set "
                "`format: json`"
            )
        try:
            if len(content) > bytes_max:
                yield BadRecord(
                    number,
                    line,
                    f"the line is longer than {options.size_limit()}",
                    content,
                )
            else:
                yield Record(number, line, parse_json(text), len(content), "", NO_TYPES, content)
        except ValueError as error:
            yield BadRecord(number, line, _json_problem(error), content)
        number += 1


def _json_problem(error: ValueError) -> str:
    """Return the parser's message, and the cause if the input has a common mistake."""
    at, text = getattr(error, "pos", 0), getattr(error, "doc", "")
    found = text[at : at + len("-Infinity")]
    causes = (cause for starts, cause in _JSON_MISTAKES.items() if found.startswith(starts))
    cause = next(causes, "")
    # Parsers point either at the comma or at the bracket.
    start = at if found.startswith(",") else len(text[:at].rstrip()) - 1
    if comma := _TRAILING_COMMA.match(text, max(start, 0)):
        cause = trailing_comma(comma[1])
    if not cause and "after document" in str(error):
        cause = "if the file has one value per line, set `format: json_lines`"
    return f"invalid JSON: {error}; {cause}" if cause else f"invalid JSON: {error}"


def _text_lines(raw_lines: Iterator[NumberedLine], options: ReadOptions) -> Iterator[ReadResult]:
    """Yield each line as a string without its line ending."""
    for number, (line, content) in enumerate(raw_lines):
        if len(content) > options.record_bytes_max:
            reason = f"the line is longer than {options.size_limit()}"
            yield BadRecord(number, line, reason, content)
            continue
        text = content.decode(options.codec, "replace").removesuffix("\n").removesuffix("\r")
        yield Record(number, line, text, len(content), "", NO_TYPES, content)


def _single_record(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > options.record_bytes_max:
            raise UnreadableInput(
                f"the content is larger than {options.size_limit('bytes for one record')}"
                + (f"; {JSON_ITEMS_FIX}" if options.format == "json" else "")
            )
    try:
        yield Record(0, 1, _value(bytes(content), options), len(content))
    except UnicodeDecodeError as error:
        line = content[: error.start].count(b"\n") + 1
        yield BadRecord(
            0, line, invalid_charset(options.charset, f"at byte {error.start}"), bytes(content)
        )
    except ValueError as error:
        line = getattr(error, "lineno", 1)
        yield BadRecord(0, line, _json_problem(error), bytes(content))


def _value(content: bytes, options: ReadOptions) -> Any:
    if options.format == "bytes":
        return content
    if options.format == "json":
        return parse_json(content)
    return content.decode(options.codec)


def failed_record(
    record: BadRecord, position: int, file: str, options: ReadOptions
) -> FailedRecord:
    """Return the dead letter of a record, as a string if it can be decoded."""
    value: str | bytes = record.content
    if options.format not in BINARY_FORMATS:
        with suppress(UnicodeDecodeError):
            value = record.content.decode(options.codec).rstrip("\r\n")
    details = {fact: str(one) for fact, one in record_facts(record, file).items() if one}
    location = f"{file}:{record.place}" if file else record.location
    message = f"{location}: {record.reason}"
    return FailedRecord(
        position, value, BAD_RECORD, message, details, fields=record.fields, cells=record.cells
    )


def record_facts(record: BadRecord, file: str) -> dict[str, Any]:
    """Return the file, line and column of a record, as keyword arguments of a `StepError`."""
    return {
        "file": ":".join(filter(None, (file, record.member))),
        "file_line": record.line,
        "column": record.mismatch["path"] if record.mismatch else record.cell or record.column,
    }
