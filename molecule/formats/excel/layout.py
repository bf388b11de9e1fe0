"""Parse the `layout` field of the Excel format."""

import re
from dataclasses import dataclass
from typing import Final

from molecule.formats.delimited.table_layout import TABLE_SETTINGS, TableLayout, table_settings
from molecule.formats.layout_validation import SettingsReader, uses_source_types

ROWS_MAX: Final = 1_048_576
COLUMNS_MAX: Final = 16_384
_SHEET: Final = re.compile(r"(?!')[^\[\]:*?/\\]{1,31}(?<!')")


@dataclass(frozen=True, slots=True)
class ExcelLayout(TableLayout):
    """Excel settings. The table starts at `first_row` of `sheet` (default: the first sheet)."""

    sheet: str = ""
    first_row: int = 1
    skips_title: bool = True
    """True if `first_row` was not set, so the reader may find the header below a title."""
    has_source_types: bool = True
    """If False, a string is written as text even if its source declares a number or a date."""
    merged_cells: str = ""
    """How to read a merged cell: `repeat`, `first`, or "" to repeat all but numbers."""


def excel_layout(settings: SettingsReader, *, has_schema: bool = False) -> ExcelLayout:
    """Validate and return the Excel settings. Raises `InvalidConfig`."""
    settings.reject_unknown("sheet", *TABLE_SETTINGS, "merged_cells", "types")
    sheet = settings.text("sheet") if settings.has("sheet") else ""
    if sheet and not _SHEET.fullmatch(sheet):
        raise settings.error(
            "sheet",
            "invalid Excel sheet name: use at most 31 characters, none of [ ] : * ? / \\, "
            "and no apostrophe at either end",
        )
    return ExcelLayout(
        sheet,
        first_row=settings.integer("first_row", minimum=1, maximum=ROWS_MAX, default=1),
        skips_title=not settings.has("first_row"),
        has_source_types=uses_source_types(settings),
        merged_cells=(
            settings.choice("merged_cells", ("repeat", "first"), "")
            if settings.has("merged_cells")
            else ""
        ),
        **table_settings(settings, has_schema=has_schema),
    )
