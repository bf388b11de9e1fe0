"""Decide the notation of numbers and dates for a whole file, where its layout does not state it.

Most files have only plain numbers and ISO 8601 dates, and are read once. The first cell that
depends on the notation makes the reader examine the whole file before it continues.

Invariant: a cell's value depends only on the file, and not on where reading has started.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from molecule.data.rows.columns import Column, Kind
from molecule.formats.column_kinds import CELL_KIND_OF, cell_kind
from molecule.formats.delimited.notation_evidence import (
    DATE_SHAPE,
    ISO_DATE,
    NUMBER_SHAPE,
    Evidence,
    Example,
    shapes,
)
from molecule.formats.delimited.spellings import (
    date_pattern,
    date_readings,
    number_readings,
    without_currency,
)
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.records import ReadOptions, ReadResult, UnreadableInput
from molecule.model.types.field_types import Family, parse

_GROUPED: Final = r"[+-]?[1-9]\d{0,2}\.\d{3}"
_OPEN_NUMBER: Final = re.compile(rf"\s*{_GROUPED}\s*", re.ASCII)
"""Text that a step would read as a fraction, although its point may separate thousands."""
_OPEN_DIGITS: Final = re.compile(rb"\.\d{3}(?![\w.])(?<!\d{4}\.\d{3})(?<!:\d\d\.\d{3})")
"""Every line with such a cell contains this."""
_PLAIN_NUMBERS: Final = {
    "": re.compile(rf"(?!{_GROUPED}$)(?:[+-]?\d+(?:\.\d+)?)?", re.ASCII),
    ".": re.compile(r"(?:[+-]?\d+(?:\.\d+)?)?", re.ASCII),
    ",": re.compile(r"(?:[+-]?\d+)?", re.ASCII),
}
"""The cells that need no translation, by the decimal mark that is known."""
_FRACTION: Final = re.compile(r"^ *[-+(]?[\d.,]*[.,]\d+[-)]? *$", re.ASCII | re.MULTILINE)
_SAME_DIGITS: Final = str.maketrans("12345678", "99999999")
_MIDNIGHT: Final = "T00:00:00"
_DATE_LENGTH_MAX: Final = 60


def typed_columns(
    names: Iterable[str], layout: TableLayout, options: ReadOptions
) -> tuple[dict[str, str], list[str]]:
    """Return the kinds of the columns whose cells may need translating, and those without a type.

    A kind is `number`, `integer`, `date` or `date_time`.
    """
    fields = options.schema.shape.innermost.fields if options.schema else {}
    folded = {name.casefold(): field for name, field in fields.items()}
    kinds, untyped = {}, []
    for name in () if options.is_literal else filter(None, names):
        field, declared = fields.get(name) or folded.get(name.casefold()), layout.kinds.get(name)
        kind, family = (cell_kind(declared), parse(declared).family) if declared else ("", None)
        if field is not None and field.family and kind in ("", "text"):
            own = field.annotations.get("format")
            has_format = isinstance(own, Mapping) and "date_format" in own
            kind = "text" if has_format else CELL_KIND_OF.get(field.family, "text")
            family = field.family
        if not kind:
            untyped.append(name)
        elif kind not in ("text", "boolean", *layout.date_formats):
            kinds[name] = "integer" if family is Family.INTEGER else kind
    return kinds, untyped


def may_group_digits(sample: Iterable[Sequence[str]], *, has_commas: bool = False) -> bool:
    """Return whether a point in a table with these first rows may separate thousands.

    `has_commas` is true if commas separate the fields, which programs with decimal commas avoid.
    """
    text = "\n".join(map("\n".join, sample))
    if has_commas and "," not in text:
        return False
    forms = set(_FRACTION.findall(text.translate(_SAME_DIGITS)))
    marks = {mark for one in map(number_readings, forms) if len(one) == 1 for mark in one}
    return "," in marks or not (marks or has_commas)


class FileNotation:
    """Translates the cells of one file into the notation that the strict parsers expect.

    A cell that has no reading in the file's notation is returned unchanged, so that they reject it.
    The methods raise `UnreadableInput` if the file has two readings.
    """

    def __init__(
        self,
        kinds: Mapping[str, str],
        untyped: Sequence[str],
        layout: TableLayout,
        options: ReadOptions,
        reread: Callable[[], Iterable[ReadResult]],
        *,
        point: str = "",
    ) -> None:
        """Use the results of `typed_columns`. `reread` returns all records with text cells."""
        self.kinds = kinds
        self._layout, self._options, self._reread = layout, options, reread
        self._nulls = frozenset(layout.nulls)
        self._point = point or layout.decimal
        self._declared = layout.decimal if layout.has_decimal else ""
        self._plain_number = _PLAIN_NUMBERS[self._declared]
        self.untyped = () if self._declared == "." else untyped
        """The columns that `check_untyped` must see."""
        has_dates = any("date" in kind for kind in kinds.values())
        self.is_open = bool(self.untyped or kinds)
        """Whether the file may have to be read again."""
        may_be_refused = self.untyped or has_dates or (kinds and not self._declared)
        if may_be_refused and options.refuses_early:
            _ = self._evidence

    def plain(self, name: str, text: str) -> str:
        """Translate a cell of one of `kinds`."""
        kind = self.kinds[name]
        is_date = kind[0] == "d"
        if (ISO_DATE if is_date else self._plain_number).fullmatch(text):
            return text
        if text.strip() in self._nulls:
            return text
        return (self._date(text, kind) if is_date else self._number(name, text)) or text

    def plain_column(self, name: str, column: Column) -> Column:
        """Translate the cells of one of `kinds`."""
        is_date = self.kinds[name][0] == "d"
        form, digits = (ISO_DATE, DATE_SHAPE) if is_date else (self._plain_number, NUMBER_SHAPE)
        if all(map(form.fullmatch, shapes(column, digits))):
            return column
        plain = {text: self.plain(name, text) for text in set(column.values)}
        return Column(list(map(plain.__getitem__, column.values)), Kind.TEXT)

    def may_be_open(self, content: bytes) -> bool:
        """Return False if `check_untyped` would accept all cells of these lines."""
        return bool(self.untyped) and _OPEN_DIGITS.search(content) is not None

    def check_untyped(self, texts: Iterable[str]) -> None:
        """Refuse the file if a step could misread one of these cells of `untyped` columns."""
        if any(map(_OPEN_NUMBER.fullmatch, texts)):
            _ = self._evidence

    def _number(self, name: str, text: str) -> str:
        number, currency = without_currency(text)
        readings = number_readings(number, self._layout.thousands)
        if currency and readings and self._evidence.currencies[name] != {currency}:
            return ""  # The sign tells this amount apart from others in its column.
        if self._declared:
            digits = readings.get(self._declared, "")
        elif readings.get(",") in (None, readings.get(".")):
            digits = readings.get(".", "")
        else:
            marks = self._marks(self._evidence, self.kinds)
            digits = readings.get(next(iter(marks)), "") if len(marks) == 1 else ""
        return digits.replace(".", self._point)

    def _date(self, text: str, kind: str) -> str:
        if len(text) > _DATE_LENGTH_MAX:
            return ""
        by_order, separator, lacks_century = date_readings(text)
        if not by_order:
            return ""
        if not lacks_century and by_order.get("DM") == by_order.get("MD"):
            iso = by_order["DM"]
        else:
            orders = self._evidence.orders[separator]
            iso = by_order.get(next(iter(orders)), "") if len(orders) == 1 else ""
        if lacks_century:
            return ""
        if kind == "date":
            iso = iso.removesuffix(_MIDNIGHT)
            return "" if "T" in iso else iso
        return iso

    @property
    def _evidence(self) -> Evidence:
        if isinstance(self._examined, UnreadableInput):
            raise self._examined
        return self._examined

    @cached_property
    def _examined(self) -> Evidence | UnreadableInput:
        try:
            return self._examine()
        except UnreadableInput as error:
            return error

    def _examine(self) -> Evidence:
        kinds = {**dict.fromkeys(self.untyped, "untyped"), **self.kinds}
        evidence = Evidence(kinds, self._layout.thousands)
        evidence.add(self._reread())
        for problem in (*self._number_problems(evidence), *self._date_problems(evidence)):
            raise UnreadableInput(problem)
        if problem := self._untyped_problem(evidence):
            if not self._options.is_sample:
                raise UnreadableInput(problem)
            self._options.report.warn(f"a process would refuse this file: {problem}")
        self.untyped = ()
        if not self._declared and self._marks(evidence, self.kinds).keys() == {"."}:
            self._plain_number = _PLAIN_NUMBERS["."]
        return evidence

    @staticmethod
    def _marks(evidence: Evidence, names: Iterable[str]) -> dict[str, Example]:
        return {mark: one for name in names for mark, one in evidence.marks[name].items()}

    def _number_problems(self, evidence: Evidence) -> Iterator[str]:
        marks = self._marks(evidence, self.kinds)
        if self._declared or len(marks) == 1:
            return
        for cell in sorted(
            one for name in self.kinds for one in evidence.open_numbers[name].values()
        ):
            readings = number_readings(without_currency(cell.text)[0])
            yield (
                f"line {cell.line}: {cell} can be {readings['.']} or {readings[',']}, and "
                f'{_lacking(marks)}; set layout.decimal to the decimal mark, "." or ","'
            )

    def _date_problems(self, evidence: Evidence) -> Iterator[str]:
        # Among ISO 8601 dates, another notation is a fault of its row and not of the file.
        for name in (name for name in self.kinds if name not in evidence.iso_columns):
            setting = f"layout.{self.kinds[name]}_format"
            for separator, cell in evidence.ordered_dates[name].items():
                if len(orders := evidence.orders[separator]) != 1:
                    yield (
                        f"line {cell.line}: {cell} depends on the order of day and month, and "
                        f"{_lacking(orders)}; set {setting} to {date_pattern(cell.text, 'DM')} or "
                        f"{date_pattern(cell.text, 'MD')}"
                    )
            if short := evidence.short_years.get(name):
                pattern = date_pattern(short.text, next(iter(date_readings(short.text).by_order)))
                yield (
                    f"line {short.line}: the year of {short} has no century; set {setting}, such "
                    f"as {pattern}, and layout.first_year, such as 1950 for the years 1950 to 2049"
                )

    def _untyped_problem(self, evidence: Evidence) -> str:
        """Describe the cells without a type that a step could misread as fractions."""
        marks = self._marks(evidence, (*self.kinds, *self.untyped))
        cells = sorted(
            cell
            for name in self.untyped
            if (cell := evidence.open_numbers[name].get("."))
            and (self._declared or (evidence.marks[name] or marks).keys() != {"."})
        )
        if not cells:
            return ""
        cell, kinds = cells[0], ", ".join(f"{one.column}: decimal" for one in cells)
        readings = number_readings(cell.text)
        problem = (
            f"line {cell.line}: {cell} has no type, so a step would use it as {readings['.']} and "
            f"not as {readings[',']}; "
        )
        if self._declared or marks.keys() == {","}:
            return f"{problem}add {{{kinds}}} to layout.kinds, or the type `text` to keep the text"
        return (
            f'{problem}if that is right, set layout.decimal to "."; otherwise set it to ",", and '
            f"add {{{kinds}}} to layout.kinds"
        )


def _lacking(proofs: Mapping[str, Example]) -> str:
    """Explain why the other cells do not decide."""
    if not proofs:
        return "no other value shows which is meant"
    first, second = sorted(proofs.values())
    return f"the file has both {first} (line {first.line}) and {second} (line {second.line})"
