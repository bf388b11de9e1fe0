"""Combine an author's changes with those that others have deployed since the author started.

`base` is what the author started from, `mine` is what the author wants to deploy, and `theirs` is
deployed now. Settings are compared by field, lookup tables by row, and other files by line.

Invariant: a part that only one side changed gets that side's value. A part that the two sides
changed differently is a conflict, unless the author has chosen a side.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import orjson

from molecule.component.contract import Table
from molecule.definition.resources import settings_tree
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.resources.settings_tree import KeyPath, Tree
from molecule.definition.syntax.findings import Findings
from molecule.model.codec import lossless_json
from molecule.model.encoding import unified_diff
from molecule.model.operations.deployments import Side

_ABSENT: Final[Any] = object()
_CASE_NAME: Final = re.compile(r"^ {0,2}- \{? ?name: *([^,\n]*)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Contents:
    """The text of files by path, and an environment's settings."""

    files: Mapping[str, str] = field(default_factory=dict)
    settings: Tree = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Difference:
    """A part in which the two sides differ. None means that a side lacks it."""

    file: str
    """Empty for a setting."""
    part: str
    mine: str | None
    theirs: str | None

    @property
    def name(self) -> str:
        """The part as people read it, such as `tables/lands.csv, row DE`."""
        return ", ".join(filter(None, (self.file, self.part)))

    @property
    def id(self) -> str:
        """A digest that includes both values, so that a choice covers only what was shown."""
        return hashlib.sha256(orjson.dumps(self)).hexdigest()[:12]


class Merged(NamedTuple):
    """The result of a merge. For each conflict, `contents` has the author's value."""

    contents: Contents
    kept: list[Difference]
    conflicts: list[Difference]


def merge(
    base: Contents,
    mine: Contents,
    theirs: Contents,
    choices: Mapping[str, Side] | None = None,
    on_conflict: Side | None = None,
) -> Merged:
    """Merge both sides. `choices` settles conflicts by ID, and `on_conflict` settles the rest."""
    merger = _Merger(choices or {}, on_conflict)
    files = {}
    for path in sorted({*mine.files, *theirs.files}):
        text = merger.file(path, *(side.files.get(path) for side in (base, mine, theirs)))
        if text is not None:
            files[path] = text
    settings = merger.setting((), base.settings, mine.settings, theirs.settings)
    return Merged(Contents(files, settings), merger.kept, merger.conflicts)


class _Edit(NamedTuple):
    """Lines that replace a range of the base's lines."""

    start: int
    end: int
    lines: Sequence[str]
    is_mine: bool


@dataclass(slots=True)
class _Merger:
    choices: Mapping[str, Side]
    on_conflict: Side | None
    kept: list[Difference] = field(default_factory=list)
    conflicts: list[Difference] = field(default_factory=list)

    def _theirs_wins(self, file: str, part: str, sides: Sequence[str | None]) -> bool:
        base, mine, theirs = sides
        if theirs in (base, mine):
            return False
        difference = Difference(file, part, mine, theirs)
        winner = "theirs" if mine == base else self.choices.get(difference.id, self.on_conflict)
        if winner is None:
            self.conflicts.append(difference)
        elif winner == "theirs":
            self.kept.append(difference)
        return winner == "theirs"

    def setting(self, path: KeyPath, *sides: Any) -> Any:
        if settings_tree.is_section(path):
            sides = tuple({} if side is _ABSENT else side for side in sides)
        elif not (settings_tree.has_fields(path) and all(isinstance(s, dict) for s in sides)):
            # An added or removed connection is one part, so that two systems are never mixed.
            is_theirs = self._theirs_wins("", ".".join(path), [_json(side) for side in sides])
            return sides[2] if is_theirs else sides[1]
        merged = {
            key: self.setting((*path, key), *(side.get(key, _ABSENT) for side in sides))
            for key in sides[1] | sides[2]
        }
        return {key: value for key, value in merged.items() if value is not _ABSENT}

    def file(self, path: str, *sides: str | None) -> str | None:
        _, mine, theirs = sides
        texts = [side and _normalized(side) for side in sides]
        if texts[2] in texts[:2]:
            return mine
        present = [text for text in texts if text is not None]
        if len(present) == len(sides):
            if not path.startswith("tables/"):
                merged = "".join(self._lines(path, *map(_split, present)))
                return {texts[2]: theirs, texts[1]: mine}.get(merged, merged)
            if tables := _comparable_tables([side or "" for side in sides]):
                return self._table(path, tables, mine, theirs)
        return theirs if self._theirs_wins(path, "", texts) else mine

    def _table(
        self, path: str, tables: Sequence[Table], mine: str | None, theirs: str | None
    ) -> str | None:
        sides = [
            {key: _csv_line(list(row.values())) for key, row in table.rows.items()}
            for table in tables
        ]
        rows = {}
        for key in sides[1] | sides[2]:
            lines = [side.get(key) for side in sides]
            if line := lines[2] if self._theirs_wins(path, f"row {key}", lines) else lines[1]:
                rows[key] = line
        if rows in sides[1:]:
            return mine if rows == sides[1] else theirs
        return "\n".join([_csv_line(tables[1].columns), *rows.values(), ""])

    def _lines(
        self, path: str, base: list[str], mine: list[str], theirs: list[str]
    ) -> Iterator[str]:
        edits = [*_edits(base, mine, is_mine=True), *_edits(base, theirs, is_mine=False)]
        position = 0
        for start, end, group in _overlapping(edits):
            own = _edited(base, start, end, [edit for edit in group if edit.is_mine])
            other = _edited(base, start, end, [edit for edit in group if not edit.is_mine])
            sides = ("".join(base[start:end]), own, other)
            yield from base[position:start]
            if start == end and path.startswith("tests/") and _are_other_cases(own, other):
                yield other + own
            else:
                yield other if self._theirs_wins(path, f"line {start + 1}", sides) else own
            position = end
        yield from base[position:]


def _are_other_cases(*insertions: str) -> bool:
    """Return whether both sides add different test cases, whose order does not matter."""
    mine, theirs = (set(_CASE_NAME.findall(text)) for text in insertions)
    are_cases = all(_CASE_NAME.match(text) and text.endswith("\n") for text in insertions)
    return are_cases and mine.isdisjoint(theirs)


def _json(value: Any) -> str | None:
    if value is _ABSENT:
        return None
    return lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS).decode()


def _normalized(text: str) -> str:
    return text.removeprefix("\ufeff").replace("\r\n", "\n").removesuffix("\n") + "\n"


def _split(text: str) -> list[str]:
    return re.findall(r"[^\n]*\n|[^\n]+", text)


def _comparable_tables(texts: Sequence[str]) -> list[Table]:
    """Parse the tables, or return none unless all are valid and have the same columns."""
    parsed = [read_table("", text.encode(), Findings("", limit=1)) for text in texts]
    tables = [table for table in parsed if table is not None]
    is_alike = len(tables) == len(texts) and len({tuple(each.columns) for each in tables}) == 1
    return tables if is_alike else []


def _csv_line(cells: Sequence[str]) -> str:
    # The reader detects the delimiter, so it must not find another one outside quotes.
    if any(mark in cell for cell in cells for mark in ',;\t|"\r\n') or not any(cells):
        cells = ['"' + cell.replace('"', '""') + '"' for cell in cells]
    return ",".join(cells)


def _edits(base: list[str], lines: list[str], *, is_mine: bool) -> Iterator[_Edit]:
    for start, end, new in unified_diff.replacements(base, lines):
        if end - start == len(new):
            yield from (_Edit(at, at + 1, [line], is_mine) for at, line in enumerate(new, start))
        else:
            yield _Edit(start, end, new, is_mine)


def _overlapping(edits: list[_Edit]) -> list[tuple[int, int, list[_Edit]]]:
    """Group the edits by the range of lines that they compete for.

    Edits that only touch compete too, unless one of them rewrites a line in place. Otherwise, a
    field that was added to a deleted step would move to the step before it.
    """
    groups: list[tuple[int, int, list[_Edit]]] = []
    for edit in sorted(edits):
        if groups:
            start, end, group = groups[-1]
            is_in_place = any(e.end - e.start == len(e.lines) for e in (edit, group[-1]))
            if edit.start < end or (edit.start == end and not is_in_place):
                group.append(edit)
                groups[-1] = (start, max(end, edit.end), group)
                continue
        groups.append((edit.start, edit.end, [edit]))
    return groups


def _edited(base: list[str], start: int, end: int, edits: list[_Edit]) -> str:
    lines: list[str] = []
    for edit in edits:
        lines += (*base[start : edit.start], *edit.lines)
        start = edit.end
    return "".join([*lines, *base[start:end]])
