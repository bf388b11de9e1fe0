"""Parse the `layout` field of the Excel format."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.formats.column_kinds import (
    read_kinds,
)
from molecule.formats.layout_validation import SettingsReader, named_columns, uses_source_types

ROWS_MAX: Final = 1_048_576
COLUMNS_MAX: Final = 16_384
_SHEET: Final = re.compile(r"(?!')[^\[\]:*?/\\]{1,31}(?<!')")


@dataclass(frozen=True, slots=True)
class ExcelLayout:
    """Excel settings. The table starts at `first_row` of `sheet` (default: the first sheet)."""

    sheet: str = ""
    columns: tuple[str, ...] = ()
    has_header: bool = True
    first_row: int = 1
    kinds: Mapping[str, str] = field(default_factory=dict)
    """The kind of each column, by name; see `column_kinds`."""
    skips_title: bool = True
    """True if `first_row` was not set, so the reader may find the header below a title."""
    has_source_types: bool = True
    """If False, a string is written as text even if its source declares a number or a date."""


def excel_layout(settings: SettingsReader) -> ExcelLayout:
    settings.reject_unknown("sheet", "header", "columns", "first_row", "kinds", "types")
    sheet = settings.text("sheet") if settings.has("sheet") else ""
    if sheet and not _SHEET.fullmatch(sheet):
        raise settings.error(
            "sheet",
            "invalid Excel sheet name: use at most 31 characters, none of [ ] : * ? / \\, "
            "and no apostrophe at either end",
        )
    columns, has_header = named_columns(settings)
    first_row = settings.integer("first_row", minimum=1, maximum=ROWS_MAX, default=1)
    kinds = read_kinds(settings, columns)
    skips_title, has_source_types = not settings.has("first_row"), uses_source_types(settings)
    return ExcelLayout(sheet, columns, has_header, first_row, kinds, skips_title, has_source_types)
