"""Read a file as a process would, detecting the settings that are not given."""

import base64
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.formats.compression.decompression import decompress
from molecule.formats.compression.zip_archives import zip_members
from molecule.formats.format_detection import detect_compression, detect_format
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read, read_all
from molecule.formats.records import (
    EXCERPT_BYTES,
    SINGLE_RECORD_FORMATS,
    BadRecord,
    ReadOptions,
    UnreadableInput,
)
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.xml.layout_detection import detect_layout

_RECORD_BYTES_MAX: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class Source:
    """A file's name, and a function that reads the file from its start."""

    name: str
    chunks: Callable[[], Iterator[bytes]]


@dataclass(frozen=True, slots=True)
class Settings:
    """The settings that the user has chosen. None selects detection, or the default limit."""

    format: str | None = None
    layout: dict[str, Any] | None = None
    charset: str = "utf-8"
    compression: str | None = None
    members: str = ""
    record_bytes_max: int | None = None
    file_bytes_max: int = 64 * 1024 * 1024
    """The default limit for formats whose whole content is one record."""
    rejected_max: int | None = None
    """The number of invalid records after which reading stops."""
    schema: Schema | None = None
    is_sample: bool = False
    """Whether to show text that a process must give a type, with a warning."""


@dataclass(slots=True)
class Preview:
    """The result of reading a file. The last four fields are the settings for a process."""

    records: list[Any] = field(default_factory=list)
    columns: list[str] = field(default_factory=list)
    rejected: list[dict[str, Any]] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    format: str = ""
    charset: str = ""
    compression: str = ""
    layout: dict[str, Any] = field(default_factory=dict)


def read_values(
    source: Source, settings: Settings, result: Preview, *, keeps_all: bool = False
) -> Generator[Any]:
    """Yield the valid records, and fill in the other fields of `result`, even if closed early.

    `keeps_all` applies the memory limit for a caller that holds all records. Raises
    `UnreadableInput` or `InvalidConfig`.
    """
    options, layout = _options(source, settings)
    is_single = options.format in SINGLE_RECORD_FORMATS and options.layout is None
    is_single = is_single and settings.schema is None
    is_whole_file = is_single and options.compression != "zip"
    try:
        for record in (read_all if keeps_all else read)(source.chunks(), options):
            if isinstance(record, BadRecord):
                if is_whole_file:
                    raise UnreadableInput(f"line {record.line}: {record.reason}")
                result.rejected.append(_rejection(record))
                if settings.rejected_max == len(result.rejected):
                    return
            elif isinstance(record.value, bytes):
                yield base64.b64encode(record.value).decode()
            elif is_single and isinstance(record.value, list):
                yield from record.value
            else:
                yield record.value
    finally:
        report = options.report
        result.format, result.compression = options.format, options.compression
        result.charset = report.detected.get("charset", options.charset)
        result.layout = {**report.layout, **(layout or {})}
        result.warnings, result.columns = report.warnings, list(report.columns)


def _options(source: Source, settings: Settings) -> tuple[ReadOptions, dict[str, Any] | None]:
    """Return the options for the reader, and the layout settings that they contain."""
    format_, layout, members = settings.format, settings.layout, settings.members
    beginning = next(source.chunks(), b"")
    compression = settings.compression or (
        "none" if format_ == "bytes" else detect_compression(source.name, beginning)
    )
    if format_ is None:
        format_ = detect_format(*_first_content(source, compression, members))
    if format_ == "xml" and layout is None and settings.schema is None:
        layout = detect_layout(_first_content(source, compression, members)[1])
    is_whole = format_ in SINGLE_RECORD_FORMATS and layout is None
    bytes_max = settings.record_bytes_max or (
        settings.file_bytes_max if is_whole else _RECORD_BYTES_MAX
    )
    parsed = read_layout(format_, layout, settings.schema)
    options = ReadOptions(
        format_,
        settings.charset,
        compression,
        bytes_max,
        parsed,
        members=members,
        schema=settings.schema,
        limit_setting="file_bytes_max" if is_whole else "record_bytes_max",
        reopen=source.chunks,
        is_sample=settings.is_sample,
    )
    return options, layout


def _first_content(source: Source, compression: str, members: str) -> tuple[str, bytes]:
    """Return the name and first decompressed bytes of a file, or of an archive's first member."""
    name, content = _content(source, compression, members)
    return name, next(content, b"")


def _content(source: Source, compression: str, members: str) -> tuple[str, Iterator[bytes]]:
    if compression == "zip":
        return next(zip_members(source.chunks(), members))
    return source.name, iter(decompress(source.chunks(), compression))


def _rejection(record: BadRecord) -> dict[str, Any]:
    return {
        "number": record.number,
        "line": record.line,
        "position": record.place,
        "reason": record.reason,
        "content": record.content[:EXCERPT_BYTES].decode(errors="replace"),
    }
