"""Parse the `layout` field of the CSV format."""

from dataclasses import dataclass
from typing import Final

from molecule.formats.delimited.table_layout import TABLE_SETTINGS, TableLayout, table_settings
from molecule.formats.layout_validation import SettingsReader

_ROWS_MAX: Final = 1_048_576
_LINE_ENDS: Final = {"lf": "\n", "crlf": "\r\n"}
_SETTINGS: Final = (
    "delimiter", "quote", *TABLE_SETTINGS, "line_end", "escape_formulas",
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class CsvLayout(TableLayout):
    """CSV settings."""

    delimiter: str = ""
    """The field separator. If empty, it is detected when reading and is a comma when writing."""
    quote: str = '"'
    """The quote character. An empty string disables quoting."""
    line_end: str = "\r\n"
    first_row: int = 0
    """The 1-based line where the table starts, or 0 to detect it."""
    escape_formulas: str = "default"
    refuses_formulas: bool = False
    """True if a file with a field such as `="00123"` is unreadable, to protect stored keys."""
    is_quote_stated: bool = False
    """True if the layout sets `quote`, so a quoted field may hold lines that look like rows."""


def csv_layout(
    settings: SettingsReader, *, has_schema: bool = False, refuses_formulas: bool = False
) -> CsvLayout:
    """Validate and return the CSV settings. Raises `InvalidConfig`."""
    # Only the migration of a stored version writes this setting, so no message offers it.
    is_stated = settings.is_word("formulas", "refuse")
    settings.reject_unknown(*_SETTINGS, *["formulas"] * is_stated)
    delimiter = settings.character("delimiter", ",") if settings.has("delimiter") else ""
    quote = "" if settings.is_word("quote", "none") else settings.character("quote", '"')
    for name, character in (("delimiter", delimiter), ("quote", quote)):
        if not character.isascii() or character.isalnum():
            raise settings.error(
                name, f"must be an ASCII character other than a letter or digit, got {character!r}"
            )
    if quote == (delimiter or ","):
        raise settings.error("quote", "must be different from the delimiter")
    return CsvLayout(
        delimiter,
        quote,
        line_end=_LINE_ENDS[settings.choice("line_end", tuple(_LINE_ENDS), "crlf")],
        first_row=(
            settings.integer("first_row", minimum=1, maximum=_ROWS_MAX)
            if settings.has("first_row")
            else 0
        ),
        escape_formulas=settings.choice(
            "escape_formulas", ("default", "strict", "none"), "default"
        ),
        refuses_formulas=refuses_formulas or is_stated,
        is_quote_stated=settings.has("quote"),
        **table_settings(settings, has_schema=has_schema),
    )
