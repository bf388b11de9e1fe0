"""Compare a corrected file of `deadletter export` with the rows that the cluster holds.

Invariant: a field changes only if its cell has changed, and a change that a spreadsheet may have
made by itself needs the operator's consent.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.cli.client import saved_sheets
from molecule.cli.repair import cells
from molecule.model.codec import lossless_json
from molecule.model.encoding import sheet_rows
from molecule.model.encoding.rejected_row_cells import COLUMNS, cell_of, column_of, fields_of

_LAYOUT: Final = sheet_rows.Layout(
    ("record_number", "dead_letter"), "molecule deadletter export ID --file FILE", keeps_spaces=True
)
Exported = Mapping[str, Any]
"""One line of the export in JSON Lines."""


@dataclass(frozen=True, slots=True)
class Sheet:
    """The cells of a saved file, by row number and column."""

    file: str
    rows: dict[int, dict[str, str]]


@dataclass(frozen=True, slots=True)
class Correction:
    """The new document of a dead letter. `row` is its number in the spreadsheet."""

    row: int
    dead_letter: str
    document: Any
    changes: str


def read(content: bytes, file: str) -> Sheet:
    """Parse a file. Raises `Failure` if its cells cannot be assigned to columns."""
    text = saved_sheets.decode(content, file)
    (first, header), *records = saved_sheets.records(text, file, _LAYOUT)
    # A field may differ from one of the export's own columns only by case.
    renamed = set(COLUMNS) - set(header)
    names = [one.strip().lower() if one.strip().lower() in renamed else one for one in header]
    if twice := [name for name in names if name and names.count(name) > 1]:
        raise saved_sheets.refusal(file, f"row {first} has the column {twice[0]} twice; remove one")
    named = {index: name for index, name in enumerate(names) if name}
    rows = {}
    for number, record in records:
        filled = {index for index, cell in enumerate(record) if cell.strip(" \t\x1a")}
        if not filled or record == header:
            continue
        if len(record) <= max(named) or filled - named.keys():
            raise saved_sheets.refusal(
                file,
                f"row {number} has {len(record)} cells for {len(named)} named columns; give every "
                "column one cell, and quote a cell that contains the separator",
            )
        rows[number] = {name: record[index] for index, name in named.items()}
    return Sheet(file, rows)


def corrections(
    sheet: Sheet, exported: Sequence[Exported], accepted: Collection[str] = ()
) -> list[Correction]:
    """Return the changed rows in source order. Raises `Failure` with the problems of all rows."""
    by_identity = defaultdict(list)
    examples: dict[str, Any] = {}
    for one in exported:
        by_identity[_identity(one)].append(one)
        for name, value in fields_of(one["row"]).items():
            if examples.get(name) is None:
                examples[name] = value
    comparison = _Comparison(examples, accepted)
    compared: dict[str, Correction] = {}
    problems = []
    for number, row in sheet.rows.items():
        try:
            correction = comparison.of_row(number, row, _only(by_identity[_identity(row)], row))
        except ValueError as error:
            problems.append(f"row {number}, {error}")
            continue
        earlier = compared.setdefault(correction.dead_letter, correction)
        if earlier.changes != correction.changes:
            problems.append(f"rows {earlier.row} and {number} are the same dead letter; keep one")
    if problems:
        raise saved_sheets.refusal(sheet.file, *problems)
    ordered = (compared.pop(one["dead_letter"], None) for one in exported)
    return [one for one in ordered if one and one.changes]


def _identity(row: Exported) -> tuple[str, str]:
    """Return what identifies a row after a spreadsheet has saved the ID 7.10 as 7.1 or 7,1."""
    # An export through a hub appends the site, unless the request names it.
    digits = re.sub(r"[.,'\s]|@.*", "", row["dead_letter"]).rstrip("0")
    return cell_of(row["record_number"]).strip(), digits


def _only(matches: Sequence[Exported], row: Mapping[str, str]) -> Exported:
    name = row["dead_letter"].strip()
    if len(matches) > 1 and (name.startswith("'") or "@" in name):
        matches = [one for one in matches if one["dead_letter"] == name.removeprefix("'")]
    if len(matches) != 1:
        raise ValueError(
            f"columns dead_letter and record_number: {name!r} and {row['record_number']!r} do not "
            "identify one rejected row of this execution; copy both from a new export, and put an "
            "apostrophe before the ID"
        )
    return matches[0]


@dataclass(frozen=True, slots=True)
class _Comparison:
    examples: Mapping[str, Any]
    """A value of each field, whose type a cell gets if it was empty."""
    accepted: Collection[str]

    def of_row(self, number: int, row: Mapping[str, str], exported: Exported) -> Correction:
        original, changed = fields_of(exported["row"]), {}
        is_object = isinstance(exported["row"], dict)
        for column, text in row.items():
            name = self._field(column)
            if column in COLUMNS or cells.is_unchanged(original.get(name), text):
                continue
            like = self.examples.get(name) if original.get(name) is None else original[name]
            if not is_object and name == "value" and exported["error_code"] == "bad_record":
                like = {}  # The steps after a read expect a record, not its corrected text.
            try:
                self._check(name, original.get(name), text)
                changed[name] = cells.parse(text, like)
            except ValueError as error:
                raise ValueError(f"column {column}: {error}") from None
        if not is_object and changed.keys() - {"value"}:
            raise ValueError("column value: this row has no fields; write all of it here as JSON")
        changes = "; ".join(
            f"{name}: {_json(original.get(name))} -> {_json(value)}"
            for name, value in changed.items()
        )
        document = original | changed if is_object else changed.get("value")
        return Correction(number, exported["dead_letter"], document, changes)

    def _field(self, column: str) -> str:
        name = column.removeprefix("row.")
        if name in self.examples or column in self.accepted:
            return name
        similar = [one for one in self.examples if one.lower() == name.strip().lower()]
        return similar[0] if len(similar) == 1 else name

    def _check(self, name: str, original: Any, text: str) -> None:
        if column_of(name) in self.accepted:
            return
        consent = f"add --accept-column {column_of(name)!r} if you meant it"
        if name not in self.examples:
            raise ValueError(f"no rejected row has this field; delete the column, or {consent}")
        if cells.is_reformatted(original, text):
            raise ValueError(
                f"a spreadsheet may have changed {cell_of(original)!r} to {text!r}; delete the "
                f"column to keep its original values, or {consent}"
            )


def _json(value: Any) -> str:
    return lossless_json.dumps(value).decode()
