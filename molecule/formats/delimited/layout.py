"""Parse the `layout` field of the CSV format."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.formats.column_kinds import (
    cell_kind,
    read_kinds,
)
from molecule.formats.delimited.date_formats import DateFormat
from molecule.formats.layout_validation import SettingsReader, named_columns

_ROWS_MAX: Final = 1_048_576
_FOOTER_ROWS_MAX: Final = 100
_LINE_ENDS: Final = {"lf": "\n", "crlf": "\r\n"}
_SETTINGS: Final = (
    "delimiter", "quote", "header", "columns", "first_row", "footer_rows", "trim", "kinds",
    "nulls", "decimal", "thousands", "date_format", "date_time_format", "line_end",
    "escape_formulas",
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class CsvLayout:
    """CSV settings. Without `columns`, the names come from the header or the written documents."""

    delimiter: str = ""
    """The field separator. If empty, it is detected when reading and is a comma when writing."""
    quote: str = '"'
    """The quote character. An empty string disables quoting."""
    columns: tuple[str, ...] = ()
    has_header: bool = True
    line_end: str = "\r\n"
    first_row: int = 0
    """The 1-based line where the table starts, or 0 to detect it."""
    footer_rows: int | None = None
    """The number of last rows to skip, or None to skip only a row of totals."""
    trim: bool | None = None
    """Whether to remove the spaces around values, or None to detect it."""
    kinds: Mapping[str, str] = field(default_factory=dict)
    """The kind of each column, by name; see `column_kinds`."""
    nulls: tuple[str, ...] = ()
    decimal: str = "."
    thousands: str = ""
    date_formats: Mapping[str, DateFormat] = field(default_factory=dict)
    """The formats of the kinds `date` and `date_time`, where they are not ISO 8601."""
    escape_formulas: str = "default"


def csv_layout(settings: SettingsReader, *, has_schema: bool = False) -> CsvLayout:
    """Validate and return the CSV settings. Raises `InvalidConfig`."""
    settings.reject_unknown(*_SETTINGS)
    delimiter = settings.character("delimiter", ",") if settings.has("delimiter") else ""
    quote = "" if settings.is_word("quote", "none") else settings.character("quote", '"')
    for name, character in (("delimiter", delimiter), ("quote", quote)):
        if not character.isascii() or character.isalnum():
            raise settings.error(
                name, f"must be an ASCII character other than a letter or digit, got {character!r}"
            )
    if quote == (delimiter or ","):
        raise settings.error("quote", "must be different from the delimiter")
    columns, has_header = named_columns(settings)
    kinds = read_kinds(settings, columns) if has_schema else _kinds(settings, columns)
    decimal = settings.choice("decimal", (".", ","), ".")
    thousands = settings.character("thousands", "") if settings.has("thousands") else ""
    if thousands not in {"", ",", ".", " ", "'"} - {decimal}:
        raise settings.error(
            "thousands",
            f"must be a comma, point, space or apostrophe, and differ from `decimal` ({decimal!r})",
        )
    return CsvLayout(
        delimiter,
        quote,
        columns,
        has_header,
        line_end=_LINE_ENDS[settings.choice("line_end", tuple(_LINE_ENDS), "crlf")],
        first_row=(
            settings.integer("first_row", minimum=1, maximum=_ROWS_MAX)
            if settings.has("first_row")
            else 0
        ),
        footer_rows=(
            settings.integer("footer_rows", minimum=0, maximum=_FOOTER_ROWS_MAX)
            if settings.has("footer_rows")
            else None
        ),
        trim=settings.boolean("trim", default=False) if settings.has("trim") else None,
        kinds=kinds,
        nulls=settings.texts("nulls") if settings.has("nulls") else (),
        decimal=decimal,
        thousands=thousands,
        date_formats=_date_formats(settings),
        escape_formulas=settings.choice(
            "escape_formulas", ("default", "strict", "none"), "default"
        ),
    )


def _kinds(settings: SettingsReader, columns: tuple[str, ...]) -> dict[str, str]:
    kinds = read_kinds(settings, columns)
    for name, kind in (
        ("decimal", "number"),
        ("thousands", "number"),
        ("date_format", "date"),
        ("date_time_format", "date_time"),
    ):
        if settings.has(name) and kind not in map(cell_kind, kinds.values()):
            raise settings.error(
                name, f"applies only to columns of kind {kind}; list them in layout.kinds"
            )
    return kinds


def _date_formats(settings: SettingsReader) -> dict[str, DateFormat]:
    formats = {}
    for kind in ("date", "date_time"):
        if settings.has(name := f"{kind}_format"):
            try:
                formats[kind] = DateFormat(settings.text(name), has_time=kind == "date_time")
            except ValueError as error:
                raise settings.error(name, str(error)) from None
    return formats
