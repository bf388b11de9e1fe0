"""Write in-doubt effects as CSV, and read the answers after a spreadsheet has saved the file.

Only the columns `doubt`, `execution`, `answer` and `note` are read, so a spreadsheet may convert
all others. A doubt's ID has a checksum that covers its execution, which detects edited or shifted
cells.
"""

import csv
import hashlib
import io
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.cli.client import saved_sheets
from molecule.model.encoding import sheet_rows, spreadsheet_text

_ANSWERS: Final = ("done", "not_done", "fail", "ask")
_REQUIRED: Final = ("doubt", "execution", "answer")
_CELL_LENGTH_MAX: Final = 32_000
"""Excel breaks a row apart at a cell of more than 32,767 characters."""
_LAYOUT: Final = sheet_rows.Layout(_REQUIRED, "molecule execution doubts --csv FILE")


@dataclass(frozen=True, slots=True)
class Row:
    """One row of the file, numbered as a spreadsheet shows it. `answer` may be empty."""

    number: int
    doubt: str
    execution: str
    answer: str
    note: str


def doubt_id(execution: str, effect_key: str, occurrence: str) -> str:
    """Return `d_EFFECT_OCCURRENCE_CHECKSUM`, which no spreadsheet takes for a number or date."""
    return _with_checksum(
        f"d_{_digest(execution + effect_key)[:16]}_{_digest(occurrence)[:12]}", execution
    )


def effect_of(doubt: str) -> str:
    """Return the part of a doubt's ID that stays the same when its effect is in doubt again."""
    return doubt.split("_")[1]


def _with_checksum(body: str, execution: str) -> str:
    return f"{body}_{_digest(body + execution)[:6]}"


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def encode(doubts: Sequence[Mapping[str, str]]) -> bytes:
    """Return the CSV file. Its byte order mark makes Excel read UTF-8."""
    names = dict.fromkeys(name for doubt in doubts for name in doubt)
    business_keys = sorted(name for name in names if name.startswith("track."))
    columns = dict.fromkeys(("answer", "note", *business_keys, *names, "execution", "doubt"))
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_ALL)
    writer.writerow(columns)
    writer.writerows([_cell(doubt.get(name, "")) for name in columns] for doubt in doubts)
    return text.getvalue().encode("utf-8-sig")


def _cell(text: str) -> str:
    if len(text) > _CELL_LENGTH_MAX:
        text = f"{text[:_CELL_LENGTH_MAX]} [truncated]"
    return spreadsheet_text.protect(text)


def decode(content: bytes, file: str) -> list[Row]:
    """Return one row for each doubt. Raises `Failure` with the problems of the whole file."""
    rows: dict[str, Row] = {}
    problems = []
    for number, cells in _records(content, file):
        answer = re.sub(r"[\s-]+", "_", cells["answer"].lower())
        row = Row(number, cells["doubt"], cells["execution"], answer, cells.get("note", ""))
        is_intact = row.doubt == _with_checksum(row.doubt.rpartition("_")[0], row.execution)
        earlier = rows.get(row.doubt)
        if not answer:
            if is_intact:
                rows.setdefault(row.doubt, row)
        elif answer not in _ANSWERS:
            problems.append(
                f"row {number}, column answer: {cells['answer']!r} is not an answer; write "
                f"{', '.join(_ANSWERS)} or nothing"
            )
        elif not is_intact:
            problems.append(
                f"row {number}, columns doubt and execution: {row.doubt!r} and {row.execution!r} "
                "were not exported together; copy the row from a new export"
            )
        elif earlier and earlier.answer not in ("", answer):
            problems.append(
                f"row {number}, column answer: row {earlier.number} answers the same doubt with "
                f"{earlier.answer}; keep one of the rows"
            )
        else:
            rows[row.doubt] = row
    if problems:
        raise saved_sheets.refusal(file, *problems)
    return list(rows.values())


def _records(content: bytes, file: str) -> Iterator[tuple[int, dict[str, str]]]:
    # IDs and answers are ASCII, so a wrong guess of the encoding can affect only a note.
    text = saved_sheets.decode(content, file)
    (first, header), *records = saved_sheets.records(text, file, _LAYOUT)
    names = [cell.strip().lower() for cell in header]
    for name in (*_REQUIRED, "note"):
        if names.count(name) > 1:
            raise saved_sheets.refusal(file, f"row {first} has the column {name} twice; remove one")
    for number, record in records:
        cells = [cell.strip().removeprefix("'") for cell in record]
        if [cell.lower() for cell in cells] != names:  # Joined exports repeat the header.
            yield number, dict.fromkeys(names, "") | dict(zip(names, cells, strict=False))
