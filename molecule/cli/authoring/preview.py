"""The `molecule preview` command, which reads a file as a process would and needs no cluster."""

import base64
import json
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Annotated, Any, Final

import orjson
from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.component.formats.decompression import decompress
from molecule.component.formats.format_detection import detect_compression, detect_format
from molecule.component.formats.layouts import read_layout
from molecule.component.formats.reading import read, read_all
from molecule.component.formats.records import (
    CHARSETS,
    COMPRESSIONS,
    FORMATS,
    SINGLE_RECORD_FORMATS,
    BadRecord,
    ReadOptions,
    UnreadableInput,
)
from molecule.component.formats.xml_reading import detect_record
from molecule.component.formats.zip_archives import zip_members
from molecule.model.errors import InvalidConfig, StepError

_CHUNK_BYTES: Final = 256 * 1024
_RECORD_BYTES_MAX: Final = 1024 * 1024
_FILE_BYTES_MAX: Final = 64 * 1024 * 1024
_ROWS_SHOWN: Final = 10
_COLUMNS_SHOWN: Final = 12
_CELL_LENGTH_MAX: Final = 60


@dataclass(slots=True)
class Preview:
    """The result of reading a file. The last four fields are the settings for a process."""

    records: list[Any] = field(default_factory=list)
    rejected: list[dict[str, Any]] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    format: str = ""
    charset: str = ""
    compression: str = ""
    layout: dict[str, Any] = field(default_factory=dict)


def preview(
    file: Annotated[Path, Parameter(help="File to read.")],
    /,
    *,
    format_: Annotated[
        str | None,
        Parameter(name="--format", help=f"One of {', '.join(FORMATS)}. Default: detected."),
    ] = None,
    layout: Annotated[
        str | None, Parameter(help='Layout settings as JSON, such as \'{"delimiter": ";"}\'.')
    ] = None,
    charset: Annotated[
        str, Parameter(help=f"One of {', '.join(CHARSETS)}. Default: utf-8.")
    ] = "utf-8",
    compression: Annotated[
        str | None, Parameter(help=f"One of {', '.join(COMPRESSIONS)}. Default: detected.")
    ] = None,
    members: Annotated[
        str, Parameter(help="Name pattern of the files to read from a zip archive. Default: all.")
    ] = "",
    record_bytes_max: Annotated[
        int | None,
        Parameter(help="Size limit of one record, as on a connection. Default: 1048576."),
    ] = None,
    form: Annotated[
        output.OutputFormat,
        Parameter(name=["--output", "-o"], help="Output format: table (default), json or yaml."),
    ] = "table",
) -> None:
    """Show the records that a process would read from a file. No cluster is needed."""
    _check_choice("--format", format_, FORMATS)
    _check_choice("--charset", charset, CHARSETS)
    _check_choice("--compression", compression, COMPRESSIONS)
    with tempfile.TemporaryFile("w+", encoding="utf-8") as spool:
        records = _RecordSpool(spool if form == "json" else None)
        try:
            result = read_file(
                file,
                format_,
                _parse_layout(layout),
                charset,
                compression,
                record_bytes_max=record_bytes_max,
                members=members,
                on_record=None if form == "yaml" else records.add,
            )
        except InvalidConfig as error:
            raise Failure(
                "invalid --layout", why=error.message, code=ExitCode.WRONG_USAGE
            ) from None
        except UnreadableInput as error:
            raise Failure(f"cannot read {file}", why=str(error)) from None
        except StepError as error:  # The format needs an extra that is not installed.
            raise Failure(f"cannot read {file}", why=error.message) from None
        fields = {name: getattr(result, name) for name in Preview.__slots__}
        if form == "table":
            _print_table(result, records, file, members)
        elif form == "json":
            _print_json(fields, spool)
        else:
            output.show(fields, form=form)


class _RecordSpool:
    """Counts records, keeps the first ones, and writes all of them to `file` as JSON array items.

    The temporary file keeps memory use constant, and a refused input prints no partial result.
    """

    def __init__(self, file: IO[str] | None) -> None:
        self._file = file
        self.first: list[Any] = []
        self.count = 0

    def add(self, value: Any) -> None:
        """Add the next record."""
        if self._file is not None:
            # Plain `orjson` quotes the numbers that the reader of this output would round.
            line = output.portable_json_line(orjson.Fragment(orjson.dumps(value)))
            self._file.write(f"{',' if self.count else ''}\n    {line}")
        if self.count < _ROWS_SHOWN:
            self.first.append(value)
        self.count += 1


def _print_json(fields: Mapping[str, Any], records: IO[str]) -> None:
    print('{\n  "records": [', end="")
    records.seek(0)
    shutil.copyfileobj(records, sys.stdout)
    print("\n  ]", end="")
    for name, value in fields.items():
        if name != "records":
            print(f',\n  "{name}": {output.portable_json_line(value)}', end="")
    print("\n}")


def read_file(
    path: Path,
    format_: str | None = None,
    layout: dict[str, Any] | None = None,
    charset: str = "utf-8",
    compression: str | None = None,
    *,
    record_bytes_max: int | None = None,
    members: str = "",
    on_record: Callable[[Any], None] | None = None,
) -> Preview:
    """Read all records of a file. Raises `UnreadableInput`, `InvalidConfig` or `OSError`.

    If `on_record` is set, it receives the valid records, and the result does not hold them.
    """
    with path.open("rb") as file:
        beginning = file.read(_CHUNK_BYTES)

        def chunks() -> Iterator[bytes]:
            yield beginning
            yield from iter(lambda: file.read(_CHUNK_BYTES), b"")

        is_raw = format_ == "bytes"
        compression = compression or (
            "none" if is_raw else detect_compression(path.name, beginning)
        )
        if format_ is None:
            format_ = detect_format(*_first_content(path, compression, members))
        if format_ == "xml" and layout is None:
            layout = {"record": detect_record(_first_content(path, compression, members)[1])}
        is_single = format_ in SINGLE_RECORD_FORMATS
        options = ReadOptions(
            format_,
            charset,
            compression,
            record_bytes_max or (_FILE_BYTES_MAX if is_single else _RECORD_BYTES_MAX),
            read_layout(format_, layout),
            members=members,
        )
        result = Preview(format=format_, compression=compression)
        add = on_record or result.records.append
        for record in (read if on_record else read_all)(chunks(), options):
            if isinstance(record, BadRecord):
                result.rejected.append(_rejection(record))
            elif isinstance(record.value, bytes):
                add(base64.b64encode(record.value).decode())
            elif format_ == "json" and isinstance(record.value, list):
                for item in record.value:
                    add(item)
            else:
                add(record.value)
    if is_single and result.rejected and compression != "zip":
        raise UnreadableInput(f"line {result.rejected[0]['line']}: {result.rejected[0]['reason']}")
    report = options.report
    result.charset = report.detected.get("charset", charset)
    result.layout = {**report.layout, **(layout or {})}
    result.warnings = report.warnings
    return result


def _first_content(path: Path, compression: str, members: str) -> tuple[str, bytes]:
    """Return the name and first decompressed bytes of a file, or of an archive's first member."""
    if compression == "zip":
        name, content = next(zip_members(_chunks_of(path), members))
    else:
        name, content = path.name, iter(decompress(_chunks_of(path), compression))
    return name, next(content, b"")


def _chunks_of(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        yield from iter(lambda: file.read(_CHUNK_BYTES), b"")


def _check_choice(option: str, value: str | None, choices: tuple[str, ...]) -> None:
    if value is not None and value not in choices:
        raise Failure(
            f"{option} {value} is not supported",
            hint=f"use one of {', '.join(choices)}",
            code=ExitCode.WRONG_USAGE,
        )


def _parse_layout(text: str | None) -> Any:
    try:
        return None if text is None else json.loads(text)
    except ValueError as error:
        raise InvalidConfig(f"layout: not valid JSON: {error}") from None


def _rejection(record: BadRecord) -> dict[str, Any]:
    return {
        "number": record.number,
        "line": record.line,
        "position": record.place,
        "reason": record.reason,
        "content": record.content.decode(errors="replace"),
    }


def _print_table(result: Preview, records: _RecordSpool, file: Path, members: str) -> None:
    from rich.box import SIMPLE_HEAD
    from rich.table import Table

    rows = [
        record if isinstance(record, Mapping) else {"value": record} for record in records.first
    ]
    names = list(dict.fromkeys(name for row in rows for name in row))
    if names:
        table = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False)
        for name in names[:_COLUMNS_SHOWN]:
            table.add_column(_cell(name), overflow="fold")
        for row in rows:
            table.add_row(*(_cell(row.get(name, "")) for name in names[:_COLUMNS_SHOWN]))
        output.console().print(table)
        print()
    summary = f"{output.pluralize(records.count, 'record')}, {len(result.rejected)} rejected"
    if records.count > _ROWS_SHOWN or len(names) > _COLUMNS_SHOWN:
        summary += "; the table is shortened, and -o json prints everything"
    lines = [
        summary,
        *(f"{file}:{bad['position']}: {bad['reason']}" for bad in result.rejected[:_ROWS_SHOWN]),
        *(f"warning: {warning}" for warning in result.warnings),
        "",
        "Settings for a process:",
        f"  format: {result.format}",
    ]
    if result.charset != "utf-8" and result.charset in CHARSETS:
        lines.append(f"  charset: {result.charset}")
    if result.compression != "none":
        lines.append(f"  compression: {result.compression}")
    if members:
        lines.append(f"  members: {json.dumps(members, ensure_ascii=False)}")
    if result.layout:
        lines.append(f"  layout: {json.dumps(result.layout, ensure_ascii=False)}")
    print(output.escape_control_characters("\n".join(lines)))


def _cell(value: Any) -> str:
    text = value if isinstance(value, str) else output.json_line(value)
    if len(text) > _CELL_LENGTH_MAX:
        text = f"{text[:_CELL_LENGTH_MAX]}..."
    return output.escape_control_characters(text)
