"""The `molecule preview` command, which reads a file as a process would and needs no cluster."""

import json
import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.records import (
    CHARSETS,
    COMPRESSIONS,
    READ_FORMATS,
    UnreadableInput,
)
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.schema_files import load_named
from molecule.model.errors import InvalidConfig, StepError

_CHUNK_BYTES: Final = 256 * 1024
_ROWS_SHOWN: Final = 10
_COLUMNS_SHOWN: Final = 12
_CELL_LENGTH_MAX: Final = 60


def preview(
    file: Annotated[Path, Parameter(help="File to read.")],
    /,
    *,
    format_: Annotated[
        str | None,
        Parameter(name="--format", help=f"One of {', '.join(READ_FORMATS)}. Default: detected."),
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
    schema: Annotated[
        str, Parameter(help="Name of a schema of the repository in the current folder.")
    ] = "",
    form: output.OutputOption = "table",
) -> None:
    """Show the records that a process would read from a file. No cluster is needed."""
    _check_choice("--format", format_, READ_FORMATS)
    _check_choice("--charset", charset, CHARSETS)
    _check_choice("--compression", compression, COMPRESSIONS)
    with tempfile.TemporaryFile("w+", encoding="utf-8") as spool:
        records = _RecordSpool(spool if form == "json" else None)
        try:
            source = Source(file.name, lambda: _chunks_of(file))
            settings = Settings(
                format_,
                _parse_layout(layout),
                charset,
                compression,
                members,
                record_bytes_max,
                schema=_load_schema(schema) if schema else None,
            )
            result = Preview()
            for value in read_values(source, settings, result, keeps_all=form == "yaml"):
                (result.records.append if form == "yaml" else records.add)(value)
        except InvalidConfig as error:
            raise Failure(
                "invalid --schema or --layout" if schema else "invalid --layout",
                why=error.message,
                code=ExitCode.WRONG_USAGE,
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
            line = output.portable_json_line(value)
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


def _load_schema(name: str) -> Schema:
    paths = repository_files.files_under(Path(), "schemas")
    return load_named(name, {path.as_posix(): path.read_bytes() for path in paths})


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
