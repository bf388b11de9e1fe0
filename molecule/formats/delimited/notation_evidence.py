"""Collect what the cells of a whole file show about its decimal mark and its order of dates."""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import batched, groupby
from typing import Final, NamedTuple

from molecule.data.rows.columns import Column
from molecule.formats.delimited.spellings import date_readings, number_readings, without_currency
from molecule.formats.records import ReadResult, Record, RecordBlock

NUMBER_SHAPE: Final = bytes.maketrans(b"12345678", b"99999999")
"""Only zeros differ from other digits in the readings of a number."""
DATE_SHAPE: Final = bytes.maketrans(b"012345678", b"999999999")
ISO_DATE: Final = re.compile(
    r"(?:\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d(?::?\d\d)?)?)?)?",
    re.ASCII,
)
"""A cell that is empty, or has a date in ISO 8601."""
_PAGE_RECORDS: Final = 1_000


class Example(NamedTuple):
    """The first cell that has some property."""

    line: int
    column: str
    text: str

    def __str__(self) -> str:
        return f"{self.text.strip()!r} in column {self.column!r}"


def shapes(column: Column, digits: bytes) -> Collection[str]:
    """Return the distinct strings of a column after translating their digits, which are few."""
    if column.is_arrow:
        from molecule.formats.delimited import _arrow_reading

        return _arrow_reading.shapes(column, digits)
    content = "\0".join(column.values).encode(errors="replace")
    if content.count(0) >= len(column.values):
        return set(column.values)
    return set(content.translate(digits).decode().split("\0"))


class Evidence:
    """The evidence in one file, by column.

    `kinds` has `number`, `integer`, `date`, `date_time` or `untyped` for each column to examine.
    """

    def __init__(self, kinds: Mapping[str, str], thousands: str) -> None:
        self._kinds, self._thousands = kinds, thousands
        self.marks: dict[str, dict[str, Example]] = defaultdict(dict)
        """The numbers that fit only one decimal mark, by that mark."""
        self.open_numbers: dict[str, dict[str, Example]] = defaultdict(dict)
        """The numbers with two readings, by the mark that they contain."""
        self.currencies: dict[str, set[str]] = defaultdict(set)
        """The currency signs of the numbers, with "" for a number that has none."""
        self.orders: dict[str, dict[str, Example]] = defaultdict(dict)
        """The dates that fit only one order, by their separator and then by that order."""
        self.ordered_dates: dict[str, dict[str, Example]] = defaultdict(dict)
        """The dates that depend on the order, by their separator."""
        self.short_years: dict[str, Example] = {}
        self.iso_columns: set[str] = set()

    def add(self, records: Iterable[ReadResult]) -> None:
        """Examine records whose numbers and dates are still text."""
        folded = {name.casefold(): name for name in self._kinds}
        for lines, columns in _pages(records):
            for spelling, column in columns.items():
                name = spelling if spelling in self._kinds else folded.get(spelling.casefold())
                if name is None:
                    continue
                examine = self._add_dates if "date" in self._kinds[name] else self._add_numbers
                examine(name, column, _finder(name, column, lines))

    def _add_numbers(
        self, name: str, column: Column, first: Callable[[Callable[[str], bool]], Example]
    ) -> None:
        def note(examples: dict[str, Example], mark: str, shape: str) -> None:
            if mark not in examples:
                examples[mark] = first(lambda text: _shape(text) == _shape(shape))

        for shape in sorted(shapes(column, NUMBER_SHAPE)):
            is_typed = self._kinds[name] != "untyped"
            number, currency = without_currency(shape) if is_typed else (shape, "")
            if readings := number_readings(number, self._thousands):
                self.currencies[name].add(currency)
            if len(readings) == 1:
                note(self.marks[name], next(iter(readings)), shape)
            elif len(set(readings.values())) > 1:
                mark, other = (".", ",") if "." in shape else (",", ".")
                note(self.open_numbers[name], mark, shape)
                if self._kinds[name] == "integer" and not readings[mark].endswith(".000"):
                    note(self.marks[name], other, shape)

    def _add_dates(
        self, name: str, column: Column, first: Callable[[Callable[[str], bool]], Example]
    ) -> None:
        forms = [shape.strip() for shape in shapes(column, DATE_SHAPE)]
        if any(form and ISO_DATE.fullmatch(form) for form in forms):
            self.iso_columns.add(name)
        if all(map(ISO_DATE.fullmatch, forms)):
            return
        for text in dict.fromkeys(column.values):
            by_order, separator, lacks_century = date_readings(text)
            if lacks_century:
                if name not in self.short_years:
                    self.short_years[name] = first(text.__eq__)
            elif len(by_order) == 1 or len(set(by_order.values())) > 1:
                if separator not in self.ordered_dates[name]:
                    self.ordered_dates[name][separator] = first(text.__eq__)
                if len(by_order) == 1 and by_order.keys().isdisjoint(self.orders[separator]):
                    self.orders[separator] |= dict.fromkeys(by_order, first(text.__eq__))


def _shape(text: str) -> bytes:
    return text.encode(errors="replace").translate(NUMBER_SHAPE)


def _finder(
    name: str, column: Column, lines: Sequence[int]
) -> Callable[[Callable[[str], bool]], Example]:
    def first(test: Callable[[str], bool]) -> Example:
        cells = zip(lines, column.values, strict=True)
        return next(Example(line, name, text) for line, text in cells if test(text))

    return first


def _pages(records: Iterable[ReadResult]) -> Iterator[tuple[Sequence[int], dict[str, Column]]]:
    """Yield the lines and the columns of consecutive records, with "" for all but strings."""
    valid = (record for record in records if isinstance(record, Record))
    for is_block, run in groupby(valid, lambda record: isinstance(record, RecordBlock)):
        for page in batched(run, 1 if is_block else _PAGE_RECORDS, strict=False):
            if is_block:
                line, rows = page[0].line, page[0].value
                columns = {name: _texts(column) for name, column in rows.fields().items()}
                yield range(line, line + len(rows)), columns
                continue
            names = dict.fromkeys(name for record in page for name in record.value)
            yield (
                [record.line for record in page],
                {name: _texts(Column([one.value.get(name) for one in page])) for name in names},
            )


def _texts(column: Column) -> Column:
    if column.is_arrow and not column.array.null_count:
        return column
    return Column([value if type(value) is str else "" for value in column.values])
