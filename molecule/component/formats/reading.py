"""Read a stream of bytes as records in any supported format.

An invalid record is yielded as a `BadRecord` and reading continues. `UnreadableInput` is raised
only when nothing further can be read. Memory use is one chunk plus one record, regardless of input
size, with two exceptions. JSON, text and bytes are a single record. Excel and Parquet keep their
index at the end, so the whole compressed file is held in memory.
"""

import codecs
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain
from typing import Any, Final

from molecule.component.formats.csv_reading import csv_records
from molecule.component.formats.decompression import decompress
from molecule.component.formats.edi.reading import edi_records
from molecule.component.formats.excel_reading import excel_records
from molecule.component.formats.fixed_width import fixed_width_records
from molecule.component.formats.layouts import (
    CsvLayout,
    EdiLayout,
    ExcelLayout,
    FixedLayout,
    ParquetLayout,
    XmlLayout,
)
from molecule.component.formats.parquet import parquet_records
from molecule.component.formats.records import (
    EXCERPT_BYTES,
    LINES,
    TRANSCODED_CHARSETS,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.component.formats.xml_reading import xml_records
from molecule.component.formats.zip_archives import zip_records
from molecule.model.encoding import lossless_json

_RECORD_BYTES: Final = 440
_OBJECT_BYTES: Final = 160
_FIELD_BYTES: Final = 100
_LIST_BYTES: Final = 80
_ITEM_BYTES: Final = 40
"""The estimated memory overhead of a document and of its parts, excluding their text."""
_CONTAINERS: Final = (dict, list)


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
    plain = decompress(chunks, options.compression)
    layout = options.layout
    if isinstance(layout, XmlLayout):
        plain = plain if options.charset == "utf-8" else transcode_to_utf8(plain, options.charset)
        return xml_records(plain, options, layout)
    if isinstance(layout, ExcelLayout):
        return excel_records(plain, options, layout)
    if isinstance(layout, ParquetLayout):
        return parquet_records(plain, options)
    if options.charset in TRANSCODED_CHARSETS and options.format not in {
        "json",
        "json_lines",
        "bytes",
    }:
        plain = transcode_to_utf8(plain, options.charset)
    if options.format in {"text", "bytes"}:
        return _single_record(plain, options)
    return _read_without_bom(plain, options)


def _read_without_bom(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Remove a leading UTF-8 byte order mark (BOM), then read the records.

    A BOM overrides the configured charset. Otherwise every non-ASCII character would be silently
    garbled.
    """
    rest = iter(chunks)
    beginning = b""
    for chunk in rest:
        beginning += chunk
        if len(beginning) >= len(codecs.BOM_UTF8):
            break
    if beginning.startswith(codecs.BOM_UTF8) and not options.is_middle:
        beginning = beginning.removeprefix(codecs.BOM_UTF8)
        options = replace(options, charset="utf-8")
    yield from _read_sequential(chain((beginning,), rest), options)


def _read_sequential(plain: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Dispatch to the reader of a format that is read sequentially."""
    bound, layout = options.record_bytes_max, options.layout
    if options.format == "json":
        return _single_record(plain, options)
    if options.format == "json_lines":
        return _json_lines(lines(plain, bound), bound)
    if options.format == LINES:
        return _text_lines(lines(plain, bound), options)
    if isinstance(layout, FixedLayout):
        return fixed_width_records(lines(plain, bound), options, layout)
    if isinstance(layout, EdiLayout):
        return edi_records(plain, options, layout)
    layout = layout if isinstance(layout, CsvLayout) else CsvLayout()
    return csv_records(lines(plain, bound), options, layout)


def read_all(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Read records like `read`, for callers that keep all of them in memory.

    Also raises `UnreadableInput` if the records would use more than half the memory limit, however
    small the compressed input is.
    """
    left = budget = MEMORY_LIMIT.bytes_max // 2
    for record in read(chunks, options):
        if isinstance(record, BadRecord):
            left -= len(record.content) + _RECORD_BYTES
        else:
            left -= record.size_bytes + _overhead_bytes(record.value) + _RECORD_BYTES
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


def transcode_to_utf8(chunks: Iterable[bytes], charset: str) -> Iterator[bytes]:
    """Transcode the input from `charset` to UTF-8.

    An unpaired UTF-16 surrogate is passed through as invalid UTF-8, so only its own record fails.
    """
    decoder = codecs.getincrementaldecoder(charset)("surrogatepass")
    try:
        for chunk in chunks:
            yield decoder.decode(chunk).encode("utf-8", "surrogatepass")
        yield decoder.decode(b"", final=True).encode("utf-8", "surrogatepass")
    except UnicodeDecodeError as error:
        raise UnreadableInput(f"invalid {charset}: {error.reason}") from None
    except UnicodeError as error:  # UTF-16 without a byte order mark
        raise UnreadableInput(f"invalid {charset}: {error}") from None


def lines(chunks: Iterable[bytes], bytes_max: int) -> Iterator[bytes]:
    """Yield lines with their line endings, truncating long lines to `bytes_max + 1` bytes."""
    buffer = bytearray()
    skipping = False
    for chunk in chunks:
        buffer += chunk
        start = 0
        while (end := buffer.find(b"\n", start)) >= 0:
            if not skipping:
                yield bytes(buffer[start : min(end + 1, start + bytes_max + 1)])
            skipping = False
            start = end + 1
        del buffer[:start]
        if len(buffer) > bytes_max:
            if not skipping:
                yield bytes(buffer[: bytes_max + 1])
            skipping = True
            buffer.clear()
    if buffer and not skipping:
        yield bytes(buffer)


def parse_json(content: bytes) -> Any:
    """Parse JSON without losing digits. Raises `ValueError` with the position of the error."""
    return lossless_json.loads(content)


def _json_lines(raw_lines: Iterator[bytes], bytes_max: int) -> Iterator[ReadResult]:
    number = 0
    for line, content in enumerate(raw_lines, start=1):
        text = content.strip()
        if not text:
            continue
        try:
            if len(content) > bytes_max:
                yield BadRecord(
                    number,
                    line,
                    f"the line is longer than the limit of {bytes_max} bytes",
                    content[:EXCERPT_BYTES],
                )
            else:
                yield Record(number, line, parse_json(text), len(content))
        except ValueError as error:
            yield BadRecord(number, line, f"invalid JSON: {error}", content[:EXCERPT_BYTES])
        number += 1


def _text_lines(raw_lines: Iterator[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Yield each line as a string without its line ending."""
    for number, content in enumerate(raw_lines):
        if len(content) > options.record_bytes_max:
            reason = f"the line is longer than the limit of {options.record_bytes_max} bytes"
            yield BadRecord(number, number + 1, reason, content[:EXCERPT_BYTES])
            continue
        try:
            text = content.decode(options.codec).removesuffix("\n").removesuffix("\r")
            yield Record(number, number + 1, text, len(content))
        except UnicodeDecodeError as error:
            reason = f"invalid {options.charset} at byte {error.start} of the line"
            yield BadRecord(number, number + 1, reason, content[:EXCERPT_BYTES])


def _single_record(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > options.record_bytes_max:
            raise UnreadableInput(
                f"the content is larger than the limit of {options.record_bytes_max} bytes "
                "for one record"
            )
    try:
        yield Record(0, 1, _value(bytes(content), options), len(content))
    except UnicodeDecodeError as error:
        excerpt = bytes(content[:EXCERPT_BYTES])
        line = content[: error.start].count(b"\n") + 1
        yield BadRecord(0, line, f"invalid {options.charset} at byte {error.start}", excerpt)
    except ValueError as error:
        yield BadRecord(0, 1, f"invalid JSON: {error}", bytes(content[:EXCERPT_BYTES]))


def _value(content: bytes, options: ReadOptions) -> Any:
    if options.format == "bytes":
        return content
    if options.format == "json":
        return parse_json(content)
    return content.decode(options.codec)
