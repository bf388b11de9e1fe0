"""Parse a repository's lookup tables: CSV files whose first column is the row key."""

import csv
import re
from itertools import islice
from typing import Final

from molecule.component.contract import Table
from molecule.definition.syntax.findings import Findings

_LINE: Final = re.compile(r"[^\r\n]*(?:\r\n|\r|\n)|[^\r\n]+")
"""Matches one line of a CSV file. `str.splitlines` is not used, because it also splits at Unicode
line separators.
"""


def read_table(name: str, content: bytes, findings: Findings) -> Table | None:
    """Parse a table. If it is invalid, report every bad row and return None."""
    try:
        text = content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        findings.add(
            (content[: error.start].count(b"\n") + 1, 1), "", "the file is not valid UTF-8"
        )
        return None
    reader = csv.reader(_LINE.findall(text), strict=True)
    before = len(findings.errors)
    rows: dict[str, dict[str, str]] = {}
    columns: tuple[str, ...] = ()
    try:
        columns = tuple(next(islice(reader, 1), ()))
        if not columns or len(set(columns)) != len(columns) or not all(columns):
            findings.add(
                (1, 1),
                "",
                "invalid CSV header: the first line must give every column a unique, "
                "non-empty name",
            )
            return None
        for row in reader:
            if row:
                _add_row(rows, row, columns, reader.line_num, findings)
    except csv.Error as error:
        findings.add((reader.line_num, 1), "", f"invalid CSV: {error}")
    return Table(name, columns, rows) if len(findings.errors) == before else None


def _add_row(
    rows: dict[str, dict[str, str]],
    row: list[str],
    columns: tuple[str, ...],
    line: int,
    findings: Findings,
) -> None:
    if len(row) != len(columns):
        findings.add(
            (line, 1), "", f"the row has {len(row)} fields, but the header has {len(columns)}"
        )
    elif not row[0]:
        findings.add((line, 1), columns[0], "the key in the first column is empty")
    elif row[0] in rows:
        findings.add((line, 1), columns[0], f"duplicate key {row[0]!r}")
    else:
        rows[row[0]] = dict(zip(columns, row, strict=True))
