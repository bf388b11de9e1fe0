"""Read and write history files: one JSON record per line, starting with the header."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from pydantic import ValidationError

from molecule.chaos.history.header import HARNESS_FIELDS, Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import RECORD
from molecule.chaos.history.validation import BrokenHistory
from molecule.migrations.chaos_history import converter_for

FILE: Final = "history.jsonl"
LINE_CHARACTERS_MAX: Final = 4 * 2**20
"""Molecule never writes a longer line."""


def read_history(path: Path) -> History:
    """Read a history file of any format version; raise `BrokenHistory` if it is invalid."""
    with path.open(encoding="utf-8", errors="replace") as file:
        return parse_history(file)


def parse_history(lines: Iterable[str]) -> History:
    """Parse the lines of a history file; raise `BrokenHistory` for the first invalid one."""
    return History.from_records(_parse_records(lines))


def write_history(history: History, path: Path) -> None:
    """Write a history in the current format."""
    with path.open("w", encoding="utf-8") as file:
        file.writelines(to_line(record) for record in history.records)


def to_line(record: Record) -> str:
    """Serialize a record as one line, including the newline."""
    is_command_header = isinstance(record, Header) and not record.is_from_harness
    return record.model_dump_json(exclude=set(HARNESS_FIELDS) if is_command_header else None) + "\n"


def _parse_records(lines: Iterable[str]) -> Iterator[Record]:
    may_end_early = False
    for number, line in enumerate(lines, start=1):
        if len(line) > LINE_CHARACTERS_MAX:
            raise BrokenHistory(number, f"longer than {LINE_CHARACTERS_MAX} characters")
        if not line.endswith("\n"):
            if may_end_early:
                # The writer was killed in the middle of this line, so its content is unknown.
                return
            raise BrokenHistory(number, "truncated: the line has no newline")
        if number == 1:
            convert = converter_for(line)
        try:
            record: Record = RECORD.validate_json(convert(line))
        except ValidationError as error:
            raise BrokenHistory(number, _describe_error(error)) from error
        if isinstance(record, Header):
            may_end_early = not record.is_from_harness
        yield record


def _describe_error(error: ValidationError) -> str:
    first = error.errors(include_url=False, include_input=False)[0]
    location = ".".join(str(part) for part in first["loc"])
    return f"{location}: {first['msg']}" if location else first["msg"]
