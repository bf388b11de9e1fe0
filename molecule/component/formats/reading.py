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

from molecule.component.formats.csv_records import csv_records
from molecule.component.formats.edi_reading import edi_records
from molecule.component.formats.excel_reading import excel_records
from molecule.component.formats.fixed_width import fixed_records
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
    KEPT_BYTES,
    LINES,
    RECODED,
    BadRecord,
    Declared,
    Read,
    Record,
    Unreadable,
)
from molecule.component.formats.unpacking import unpacked
from molecule.component.formats.xml_reading import xml_records
from molecule.model import json_numbers

_EXACT_MAX: Final = 2**53 - 1
_RECORD_BYTES: Final = 600
_FIELD_BYTES: Final = 100
"""The estimated memory overhead of a document and of a field, excluding their text."""


class Memory:
    """The memory limit at which this process is killed. Readers must stop before reaching it."""

    bytes_max: int = 4 * 1024 * 1024 * 1024

    def know(self, environ: Mapping[str, str]) -> None:
        """Load the limit that the supervisor passed in the worker's environment."""
        if told := environ.get("MOLECULE_WORKER_MEMORY"):
            self.bytes_max = int(told)


MEMORY: Final = Memory()


def read(chunks: Iterable[bytes], declared: Declared) -> Iterator[Read]:
    """Return an iterator over the records in the input. Raises `UnreadableInput`."""
    plain = unpacked(chunks, declared.compression)
    layout = declared.layout
    if isinstance(layout, XmlLayout):
        plain = plain if declared.charset == "utf-8" else recoded(plain, declared.charset)
        return xml_records(plain, declared, layout)
    if isinstance(layout, ExcelLayout):
        return excel_records(plain, declared, layout)
    if isinstance(layout, ParquetLayout):
        return parquet_records(plain, declared)
    if declared.charset in RECODED and declared.format not in {"json", "json_lines", "bytes"}:
        plain = recoded(plain, declared.charset)
    if declared.format in {"text", "bytes"}:
        return _whole(plain, declared)
    return _unmarked(plain, declared)


def _unmarked(chunks: Iterable[bytes], declared: Declared) -> Iterator[Read]:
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
    if beginning.startswith(codecs.BOM_UTF8) and not declared.is_middle:
        beginning = beginning.removeprefix(codecs.BOM_UTF8)
        declared = replace(declared, charset="utf-8")
    yield from _parted(chain((beginning,), rest), declared)


def _parted(plain: Iterable[bytes], declared: Declared) -> Iterator[Read]:
    """Dispatch to the reader of a format that is read sequentially."""
    bound, layout = declared.record_bytes_max, declared.layout
    if declared.format == "json":
        return _whole(plain, declared)
    if declared.format == "json_lines":
        return _json_lines(lines(plain, bound), bound)
    if declared.format == LINES:
        return _texts(lines(plain, bound), declared)
    if isinstance(layout, FixedLayout):
        return fixed_records(lines(plain, bound), declared, layout)
    if isinstance(layout, EdiLayout):
        return edi_records(plain, declared, layout.standard, layout.below)
    layout = layout if isinstance(layout, CsvLayout) else CsvLayout()
    return csv_records(lines(plain, bound), declared, layout)


def read_all(chunks: Iterable[bytes], declared: Declared) -> Iterator[Read]:
    """Read records like `read`, for callers that keep all of them in memory.

    Also raises `UnreadableInput` if the records would use more than half the memory limit, however
    small the compressed input is.
    """
    left = kept_max = MEMORY.bytes_max // 2
    for found in read(chunks, declared):
        if isinstance(found, BadRecord):
            left -= len(found.content) + _RECORD_BYTES
        else:
            fields = len(found.value) if isinstance(found.value, dict) else 1
            left -= found.size_bytes + fields * _FIELD_BYTES + _RECORD_BYTES
        if left < 0:
            raise Unreadable(f"the file has too many records to fit in {kept_max} bytes of memory")
        yield found


def recoded(chunks: Iterable[bytes], charset: str) -> Iterator[bytes]:
    """Transcode the input from `charset` to UTF-8.

    An unpaired UTF-16 surrogate is passed through as invalid UTF-8, so only its own record fails.
    """
    decoder = codecs.getincrementaldecoder(charset)("surrogatepass")
    try:
        for chunk in chunks:
            yield decoder.decode(chunk).encode("utf-8", "surrogatepass")
        yield decoder.decode(b"", final=True).encode("utf-8", "surrogatepass")
    except UnicodeDecodeError as error:
        raise Unreadable(f"invalid {charset}: {error.reason}") from None
    except UnicodeError as error:  # UTF-16 without a byte order mark
        raise Unreadable(f"invalid {charset}: {error}") from None


def lines(chunks: Iterable[bytes], bytes_max: int) -> Iterator[bytes]:
    """Yield lines with their line endings, truncating long lines to `bytes_max + 1` bytes."""
    waiting = bytearray()
    skipping = False
    for chunk in chunks:
        waiting += chunk
        start = 0
        while (end := waiting.find(b"\n", start)) >= 0:
            if not skipping:
                yield bytes(waiting[start : min(end + 1, start + bytes_max + 1)])
            skipping = False
            start = end + 1
        del waiting[:start]
        if len(waiting) > bytes_max:
            if not skipping:
                yield bytes(waiting[: bytes_max + 1])
            skipping = True
            waiting.clear()
    if waiting and not skipping:
        yield bytes(waiting)


def exact(value: Any) -> Any:
    """Convert integers beyond 2^53 to strings, recursively, so expressions cannot round them."""
    if isinstance(value, dict):
        return {key: exact(item) for key, item in value.items()}
    if isinstance(value, list):
        return [exact(item) for item in value]
    if isinstance(value, int) and not isinstance(value, bool) and abs(value) > _EXACT_MAX:
        return str(value)
    return value


def parse_json(content: bytes) -> Any:
    """Parse JSON without losing digits. Raises `ValueError` with the position of the error."""
    return exact(json_numbers.loads(content, str))


def _json_lines(found: Iterator[bytes], bytes_max: int) -> Iterator[Read]:
    number = 0
    for line, content in enumerate(found, start=1):
        text = content.strip()
        if not text:
            continue
        try:
            if len(content) > bytes_max:
                yield BadRecord(
                    number,
                    line,
                    f"the line is longer than the limit of {bytes_max} bytes",
                    content[:KEPT_BYTES],
                )
            else:
                yield Record(number, line, parse_json(text), len(content))
        except ValueError as error:
            yield BadRecord(number, line, f"invalid JSON: {error}", content[:KEPT_BYTES])
        number += 1


def _texts(found: Iterator[bytes], declared: Declared) -> Iterator[Read]:
    """Yield each line as a string without its line ending."""
    for number, content in enumerate(found):
        if len(content) > declared.record_bytes_max:
            reason = f"the line is longer than the limit of {declared.record_bytes_max} bytes"
            yield BadRecord(number, number + 1, reason, content[:KEPT_BYTES])
            continue
        try:
            text = content.decode(declared.codec).removesuffix("\n").removesuffix("\r")
            yield Record(number, number + 1, text, len(content))
        except UnicodeDecodeError as error:
            reason = f"invalid {declared.charset} at byte {error.start} of the line"
            yield BadRecord(number, number + 1, reason, content[:KEPT_BYTES])


def _whole(chunks: Iterable[bytes], declared: Declared) -> Iterator[Read]:
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > declared.record_bytes_max:
            raise Unreadable(
                f"the content is larger than the limit of {declared.record_bytes_max} bytes "
                "for one record"
            )
    try:
        yield Record(0, 1, _value(bytes(content), declared), len(content))
    except UnicodeDecodeError as error:
        kept = bytes(content[:KEPT_BYTES])
        line = content[: error.start].count(b"\n") + 1
        yield BadRecord(0, line, f"invalid {declared.charset} at byte {error.start}", kept)
    except ValueError as error:
        yield BadRecord(0, 1, f"invalid JSON: {error}", bytes(content[:KEPT_BYTES]))


def _value(content: bytes, declared: Declared) -> Any:
    if declared.format == "bytes":
        return content
    if declared.format == "json":
        return parse_json(content)
    return content.decode(declared.codec)
