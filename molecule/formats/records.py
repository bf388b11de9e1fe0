"""The supported formats, the options for reading them and the record types returned."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from typing import IO, Any, Final, Protocol

from molecule.data.rows.row_batches import Rows
from molecule.formats.layouts import Layout
from molecule.formats.schemas.json_schema import Schema
from molecule.model.types.field_types import NO_TYPES, FieldTypes

FORMATS: Final = (
    "csv", "fixed_width", "x12", "edifact", "hl7", "xml", "excel", "parquet", "json",
    "json_lines", "text", "bytes", "avro", "protobuf",
)  # fmt: skip
READ_ONLY_FORMATS: Final = ("mt940",)
READ_FORMATS: Final = (*FORMATS, *READ_ONLY_FORMATS)
MEDIA_TYPES: Final[Mapping[str, str]] = {
    "csv": "text/csv",
    "fixed_width": "text/plain",
    "x12": "application/edi-x12",
    "edifact": "application/edifact",
    "hl7": "x-application/hl7-v2+er7",
    "xml": "application/xml",
    "excel": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    "parquet": "application/vnd.apache.parquet",
    "avro": "application/avro",
    "protobuf": "application/protobuf",
    "json": "application/json",
    "json_lines": "application/jsonl",
    "text": "text/plain",
    "bytes": "application/octet-stream",
}
"""The media type of the output of each format."""
LINES: Final = "lines"
"""A pseudo-format that `split` uses to read a string as one record per line."""
SINGLE_RECORD_FORMATS: Final = frozenset({"json", "text", "bytes"})
"""The formats whose whole content is a single record."""
JSON_ITEMS_FIX: Final = (
    "to read the items of a JSON array of any size, set layout.record to its path, such as "
    "data/items, or to $ if the file is the array"
)
COMPRESSIONS: Final = ("none", "gzip", "bzip2", "zip")
EXCERPT_BYTES: Final = 1024
"""The number of bytes of a bad record that a preview shows."""
WARNINGS_MAX: Final = 20
_PART_STRIDE: Final = 10**10
EBCDIC_CHARSETS: Final = ("ibm037", "ibm273", "ibm500", "ibm1140")
VARIABLE_WIDTH_CHARSETS: Final = ("utf-8", "shift_jis", "cp932")
CHARSETS: Final = (
    "utf-8", "ascii", "iso-8859-1", "iso-8859-15", "windows-1252", "cp437", "cp850", "utf-16",
    "iso-8859-2", "windows-1250", "windows-1251", "shift_jis", "cp932", *EBCDIC_CHARSETS,
)  # fmt: skip
TRANSCODED_CHARSETS: Final = frozenset({"utf-16", "utf-32", "shift_jis", "cp932", *EBCDIC_CHARSETS})
"""Charsets that are transcoded to UTF-8 first. In all others, byte 10 always ends a line."""


@dataclass(slots=True)
class ReadReport:
    """The findings of a reader about a whole input, filled in while its records are read."""

    detected: dict[str, Any] = field(default_factory=dict)
    """The `format`, `charset` and `compression`, where the content determined them."""
    layout: dict[str, Any] = field(default_factory=dict)
    """The layout settings that the content determined, such as `delimiter` and `first_row`."""
    warnings: list[str] = field(default_factory=list)
    """Reasons to doubt that the input was read as its author meant it, each with the fix."""
    columns: tuple[str, ...] = ()
    """The column names of a CSV or Excel file, which may have no records."""
    has_cr_lines: bool = False
    """True if lines end with CR alone."""
    unmatched: set[str] = field(default_factory=set)
    """The `warnings` about an input that has content, but no record where the layout expects it."""
    _taken: int = 0

    def take_warnings(self) -> list[str]:
        """Return the warnings that no earlier call has returned."""
        start, self._taken = self._taken, len(self.warnings)
        return self.warnings[start : self._taken]

    def warn(self, message: str, *, is_unmatched: bool = False) -> None:
        """Add a warning, unless it is a repetition or there are already `WARNINGS_MAX`."""
        if message not in self.warnings and len(self.warnings) < WARNINGS_MAX:
            self.warnings.append(message)
            if is_unmatched:
                self.unmatched.add(message)


@dataclass(frozen=True, slots=True)
class Readers:
    """The readers that detect an input's structure, with the arguments of the standard ones."""

    lines: Callable[..., Iterator[ReadResult]]
    edi: Callable[..., Iterator[ReadResult]]
    excel: Callable[..., Iterator[ReadResult]]


class Rereader(Protocol):
    """Reads the current input again from its start, without moving its first reader."""

    def again(self) -> Iterator[bytes]:
        """Yield the input's bytes."""
        ...

    def records(self, layout: Layout) -> Iterator[ReadResult]:
        """Read all records with another layout, and without the schema."""
        ...

    def release(self) -> None:
        """Declare that the input will not be read again."""
        ...


@dataclass(frozen=True, slots=True)
class ReadOptions:
    """The options for reading an input. `record_bytes_max` limits the size of one record."""

    format: str
    charset: str = "utf-8"
    compression: str = "none"
    record_bytes_max: int = 1024 * 1024
    layout: Layout | None = None
    is_text: bool = False
    """True if the bytes were encoded from a string, so any charset they declare is obsolete."""
    report: ReadReport = field(default_factory=ReadReport, compare=False)
    """Receives the reader's findings. To reuse options for another input, replace the report."""
    members: str = ""
    """The name pattern of the files to read from a zip archive. Empty selects all of them."""
    readers: Readers | None = None
    """Replaces the standard readers, to restore a batch that other ones have read."""
    in_blocks: bool = False
    """True if the caller accepts `RecordBlock`s, ignores record numbers and keeps no records."""
    spool: Callable[[Iterable[bytes]], AbstractContextManager[IO[bytes]]] | None = None
    """Provides an input of any size as a file, for formats that are not read front to back."""
    schema: Schema | None = None
    """The schema to which the records are conformed. `layout` must have been read with it."""
    limit_setting: str = field(default="", compare=False, repr=False)
    """The setting of the connection that `record_bytes_max` comes from, if there is one."""
    reopen: Callable[[], Iterator[bytes]] | None = field(default=None, compare=False, repr=False)
    """Returns the input again. Without it, a reader that may need a second pass keeps a copy."""
    refuses_early: bool = False
    """True if the caller acts on each record, so a file must be refused before its first one."""
    is_literal: bool = False
    """True to take a table's rows and cells as they are written, except where the layout says."""
    is_sample: bool = False
    """True if the records only show what a file contains, so text needs no type yet."""
    on_progress: Callable[[], None] = field(default=lambda: None, compare=False, repr=False)
    """Is called regularly while a reader examines the input without yielding records."""

    def size_limit(self, unit: str = "bytes") -> str:
        """Return the words for `record_bytes_max` in a message, with the way to raise it."""
        fix = f"; raise `{self.limit_setting}` in the connection" if self.limit_setting else ""
        return f"the limit of {self.record_bytes_max} {unit}{fix}"

    @property
    def codec(self) -> str:
        """The encoding of the bytes that the format readers receive, after any transcoding."""
        return "utf-8" if self.charset in TRANSCODED_CHARSETS else self.charset


@dataclass(slots=True, kw_only=True)
class _Numbered:
    """The position of a record among those that share its number.

    Records share a number if the reader recovers them from one row, such as the CSV lines between
    two stray quotes.

    Invariant: a record is never changed. It is not frozen, because that makes each several times
    as costly to create.
    """

    part: int = 0
    is_continued: bool = False
    """True if the next record has the same number, so reading cannot resume after this one."""


@dataclass(slots=True)
class Record(_Numbered):
    """One successfully read record.

    `number` is 0-based and also counts bad records and skipped rows that are not empty. `line` is
    1-based. `size_bytes` is the record's size in the input.
    """

    number: int
    line: int
    value: Any
    size_bytes: int = 0
    member: str = ""
    """The name of the archive member that holds the record, if the input is an archive."""
    types: FieldTypes = field(default_factory=lambda: NO_TYPES, compare=False, repr=False)
    """The types that the format or its layout declares for the fields of `value`."""
    content: bytes = field(default=b"", compare=False, repr=False)
    """The record as the input has it, which is kept if the record does not fit a schema."""


@dataclass(slots=True)
class RecordBlock(Record):
    """Consecutive valid records. `line` is where the block starts."""

    value: Rows
    source: Callable[[int], tuple[int, bytes]] | None = field(default=None, compare=False)
    """Returns the line and the content of the record at an index."""


@dataclass(slots=True)
class BadRecord(_Numbered):
    """An unreadable record, with the reason. `column` is 0 if unknown.

    `content` is the whole record, unless that exceeds `record_bytes_max`.
    """

    number: int
    line: int
    reason: str
    content: bytes
    column: int = 0
    cell: str = ""
    """The cell reference for Excel input, such as `Sheet!C5`."""
    member: str = ""
    """The name of the archive member that holds the record, if the input is an archive."""
    fields: dict[str, str] | None = field(default=None, kw_only=True, compare=False, repr=False)
    """The fields of a delimited row by their position in the header, which may be the wrong one."""
    cells: dict[str, Any] | None = field(default=None, kw_only=True, compare=False, repr=False)
    """The whole row of a table for an operator to correct; see `corrected_rows.py`."""
    mismatch: dict[str, Any] | None = field(default=None, kw_only=True, compare=False, repr=False)
    """The `schema`, `path`, `value` and `expected` of a record that does not fit its schema."""

    @property
    def size_bytes(self) -> int:
        """The size of `content`."""
        return len(self.content)

    @property
    def place(self) -> str:
        """The position as `LINE` or `LINE:COLUMN` (1-based), or the Excel cell reference.

        In an archive, the position starts with `MEMBER:`.
        """
        position = self.cell or (f"{self.line}:{self.column}" if self.column else str(self.line))
        return f"{self.member}:{position}" if self.member else position

    @property
    def location(self) -> str:
        """The position for a message that does not name a file, such as `line 3`."""
        return self.place if self.cell or self.member else f"line {self.place}"


class UnreadableInput(Exception):
    """The rest of the input cannot be read.

    Causes include corrupt compression, a missing header and an oversized single record.
    """


ReadResult = Record | BadRecord


def record_key(record: ReadResult) -> int:
    """Return the number that identifies a record within its input, for ids and keys."""
    return record.number + record.part * _PART_STRIDE


def link_parts(records: Iterable[ReadResult]) -> Iterator[ReadResult]:
    """Give records that share a number distinct parts, and mark all but the last as continued."""
    held: ReadResult | None = None
    try:
        for record in records:
            if held is not None and held.number == record.number:
                yield replace(held, is_continued=True)
                held = replace(record, part=max(record.part, held.part + 1))
                continue
            if held is not None:
                yield held
            held = record
    except UnreadableInput:
        if held is not None:
            yield held
        raise
    if held is not None:
        yield held
