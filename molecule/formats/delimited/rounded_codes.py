"""Recognize a long code that a spreadsheet has rounded, such as the EAN `4.00638E+12`.

Excel shows a number of twelve or more digits in this form, and saves CSV files as it shows them.
"""

import re
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Final

from molecule.data.rows.columns import Column
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.table_structure import Table
from molecule.formats.records import ReadOptions
from molecule.model.types.field_types import Family, parse

EXPONENT: Final = b"E+"
"""Every line with such a code contains this."""
_ROUNDED: Final = re.compile(r"\s*[1-9](?:[.,]\d{1,8})?E\+(?:1[1-9]|2\d)\s*", re.ASCII)
_MEASURED: Final = re.compile(r"\s*[-+]?\d+(?:[.,]\d+|(?:[.,]\d+)?[eE][-+]?\d+)\s*", re.ASCII)


class RoundedCodes:
    """Checks the columns of one table, except those that hold measurements."""

    def __init__(self, table: Table, layout: CsvLayout, options: ReadOptions) -> None:
        self._table, self._layout, self._options = table, layout, options

    def problem(self, fields: Sequence[str]) -> str:
        """Return the reason for which a row is invalid, or else ""."""
        for at, name in self._columns:
            if at < len(fields) and _ROUNDED.fullmatch(fields[at]):
                return (
                    f"column {name!r}: {fields[at].strip()!r} has lost digits, as a long code does "
                    "when a spreadsheet saves it; export the column as text, or if the value is "
                    "a measurement, give the column the type `float` in layout.kinds"
                )
        return ""

    def occur_in(self, content: bytes, columns: Sequence[Column]) -> bool:
        """Return whether one of the rows with this content and these columns has a `problem`."""
        # The search for a single byte is many times faster.
        if b"+" not in content or EXPONENT not in content:
            return False
        return any(any(map(_ROUNDED.fullmatch, columns[at].values)) for at, _ in self._columns)

    @cached_property
    def _columns(self) -> list[tuple[int, str]]:
        table = self._table
        return [
            (at, name)
            for at, name in enumerate(() if self._options.is_literal else table.names)
            if name
            and (family := self._family(name)) is not Family.FLOAT
            and (
                family is Family.INTEGER
                or not _has_fractions(text for _, row in table.sample for text in row[at : at + 1])
            )
        ]

    def _family(self, name: str) -> Family | None:
        if kind := self._layout.kinds.get(name):
            return parse(kind).family
        schema = self._options.schema
        field = schema.shape.innermost.fields.get(name) if schema else None
        return field.family if field else None


def _has_fractions(texts: Iterable[str]) -> bool:
    return any(_MEASURED.fullmatch(text) and not _ROUNDED.fullmatch(text) for text in texts)
