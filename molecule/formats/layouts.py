"""Parse the `layout` field, which configures a format for both reading and writing.

Invalid settings are rejected when the process is built, with their path inside the field.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.conversions.sql_columns import read_types
from molecule.formats.binary.layout import BINARY_FORMATS, BinaryLayout, binary_layout
from molecule.formats.column_kinds import (
    FIXED_CELL_KINDS,
    cell_kind,
    read_kind,
)
from molecule.formats.delimited.layout import CsvLayout, csv_layout
from molecule.formats.delimited.table_layout import TableLayout, date_settings
from molecule.formats.edi.layout import EdiLayout, edi_layout
from molecule.formats.edi.standards import STANDARDS
from molecule.formats.excel.layout import ExcelLayout, excel_layout
from molecule.formats.hl7.layout import Hl7Layout, hl7_layout
from molecule.formats.layout_validation import SettingsReader, uses_source_types
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.xml.layout import XmlLayout, xml_layout
from molecule.model.errors import InvalidConfig

__all__ = [
    "Column",
    "CsvLayout",
    "EdiLayout",
    "ExcelLayout",
    "FixedLayout",
    "Hl7Layout",
    "JsonLayout",
    "Layout",
    "ParquetLayout",
    "XmlLayout",
    "read_layout",
]

_WIDTH_MAX: Final = 100_000
_NOTATION_SETTINGS: Final = ("decimal", "date_format", "date_time_format", "first_year")
_LINE_ENDS: Final = {"lf": "\n", "crlf": "\r\n", "none": ""}


@dataclass(frozen=True, slots=True)
class Column:
    """One column of a fixed-width line.

    `decimals` is the number of digits after an implied decimal point.
    """

    name: str
    width: int
    align: str = "left"
    pad: str = " "
    is_number: bool = False
    decimals: int = 0
    declared: str = ""
    """The type to which values are converted, or "" if they are strings."""
    sign: str = "leading"


@dataclass(frozen=True, slots=True)
class FixedLayout:
    """Fixed-width settings.

    `records` maps the code at the start of a line to that line's columns. If all lines have the
    same columns, the only code is the empty string.
    """

    records: Mapping[str, tuple[Column, ...]]
    trimmed: bool = False
    """If True, lines may lack trailing spaces when read and are written without them."""
    line_end: str = "\n"
    counts_bytes: bool | None = None
    """Whether widths count bytes instead of characters, or None if the layout does not say."""
    decimal: str = ""
    """The decimal mark, or "" to take it from the file and to write a point."""
    dates: TableLayout = field(default_factory=TableLayout)
    """The declared types of the columns, and the formats of dates."""

    @property
    def code_width(self) -> int:
        """The number of leading characters that hold a line's record code."""
        return len(next(iter(self.records)))


@dataclass(frozen=True, slots=True)
class ParquetLayout:
    """Parquet settings: the column types for writing. Input files declare their own."""

    columns: Mapping[str, str] = field(default_factory=dict)
    has_source_types: bool = True
    """If False, only binary and JSON fields keep the type that their source declares."""


@dataclass(frozen=True, slots=True)
class JsonLayout:
    """JSON settings for reading. `record` is the path of the array that holds the records."""

    record: tuple[str, ...]


Layout = (
    CsvLayout
    | FixedLayout
    | EdiLayout
    | Hl7Layout
    | XmlLayout
    | ExcelLayout
    | ParquetLayout
    | JsonLayout
    | BinaryLayout
)


def read_layout(
    format_: str, value: Any, schema: Schema | None = None, *, refuses_formulas: bool = False
) -> Layout | None:
    """Validate and return a format's layout, or None if the format has no settings.

    Raises `InvalidConfig`.
    """
    if format_ in BINARY_FORMATS:
        return binary_layout(format_, value, schema)
    if schema is not None:
        from molecule.formats.typed.layout_defaults import with_defaults

        value = with_defaults(format_, value, schema)
    if format_ in ("csv", "excel"):
        settings = SettingsReader({} if value is None else value, "layout")
        if format_ == "excel":
            return excel_layout(settings, has_schema=schema is not None)
        return csv_layout(
            settings, has_schema=schema is not None, refuses_formulas=refuses_formulas
        )
    if format_ == "fixed_width":
        if value is None:
            raise InvalidConfig(
                "layout is missing: format fixed_width requires layout.columns or layout.records"
            )
        return _fixed(SettingsReader(value, "layout"))
    if format_ == "xml":
        if value is None and schema is None:
            raise InvalidConfig(
                "layout is missing: format xml requires layout.record, the name of the "
                "record element"
            )
        return xml_layout(SettingsReader({} if value is None else value, "layout"), schema)
    if format_ == "json" and value is not None:
        return _json(SettingsReader(value, "layout"))
    if format_ in STANDARDS:
        return edi_layout(
            SettingsReader({} if value is None else value, "layout"), STANDARDS[format_], schema
        )
    parsers: dict[str, Callable[[SettingsReader], Layout]] = {
        "hl7": hl7_layout,
        "parquet": _parquet,
    }
    if format_ in parsers:
        return parsers[format_](SettingsReader({} if value is None else value, "layout"))
    if value is not None and not format_:
        raise InvalidConfig(
            "layout: cannot be used without `format`; set the format or remove `layout`"
        )
    if value is not None:
        raise InvalidConfig(f"layout: format {format_} has no layout settings; remove `layout`")
    return None


def _json(settings: SettingsReader) -> JsonLayout:
    settings.reject_unknown("record")
    text = settings.text("record")
    path = () if text == "$" else tuple(text.split("/"))
    if not all(path) or text.startswith(("$.", "$/", "$[")):
        raise settings.error(
            "record", "must be the path of an array, such as data/items, or $ for the whole file"
        )
    return JsonLayout(path)


def _parquet(settings: SettingsReader) -> ParquetLayout:
    settings.reject_unknown("columns", "types")
    if not settings.has("columns"):
        return ParquetLayout({}, uses_source_types(settings))
    inner = settings.nested("columns")
    columns = read_types({name: inner.text(name) for name in inner.names()}, "layout.columns")
    for name, kind in columns.items():
        if kind == "HUGEINT":
            raise inner.error(name, "HUGEINT values would be rounded in Parquet; use DECIMAL(38,0)")
    return ParquetLayout(columns, uses_source_types(settings))


def _fixed(settings: SettingsReader) -> FixedLayout:
    settings.reject_unknown(
        "columns", "records", "trimmed", "line_end", "widths", *_NOTATION_SETTINGS
    )
    if settings.has("columns") == settings.has("records"):
        raise settings.error(
            "columns",
            "set exactly one of `columns` (all lines alike) and `records` (columns per "
            "record code)",
        )
    if settings.has("columns"):
        records = {"": _columns(settings, "columns")}
    else:
        inner = settings.nested("records")
        records = {code: _columns(inner, code) for code in inner.names()}
        _check_codes(settings, records)
    line_end = _LINE_ENDS[settings.choice("line_end", tuple(_LINE_ENDS), "lf")]
    trimmed = settings.boolean("trimmed", default=False)
    if trimmed and not line_end:
        raise settings.error("trimmed", "records without line ends need their full width")
    counts_bytes = settings.choice("widths", ("characters", "bytes"), "characters") == "bytes"
    pads = (column.pad for columns in records.values() for column in columns)
    if counts_bytes and not "".join((*records, *pads)).isascii():
        raise settings.error("widths", "`bytes` requires record codes and padding in ASCII")
    decimal = settings.choice("decimal", (".", ","), ".") if settings.has("decimal") else ""
    kinds = {one.name: one.declared for each in records.values() for one in each if one.declared}
    dates = TableLayout(kinds=kinds, **date_settings(settings))
    stated = counts_bytes if settings.has("widths") else None
    return FixedLayout(records, trimmed, line_end, stated, decimal, dates)


def _columns(settings: SettingsReader, name: str) -> tuple[Column, ...]:
    columns = tuple(_column(item) for item in settings.items(name))
    names = [column.name for column in columns]
    for at, column_name in enumerate(names):
        if column_name in names[:at]:
            raise settings.error(f"{name}[{at}].name", f"duplicate column name {column_name}")
    if sum(column.width for column in columns) > _WIDTH_MAX:
        raise settings.error(
            name, f"the total column width exceeds the limit of {_WIDTH_MAX} characters"
        )
    return columns


def _column(settings: SettingsReader) -> Column:
    settings.reject_unknown("name", "width", "kind", "align", "pad", "decimals", "sign")
    kind = read_kind(settings, "kind", FIXED_CELL_KINDS) if settings.has("kind") else "text"
    is_number = cell_kind(kind) == "number"
    column = Column(
        settings.text("name"),
        settings.integer("width", minimum=1, maximum=_WIDTH_MAX),
        settings.choice("align", ("left", "right"), "right" if is_number else "left"),
        settings.character("pad", " "),
        is_number,
        settings.integer("decimals", minimum=0, maximum=_WIDTH_MAX, default=0),
        "" if kind in FIXED_CELL_KINDS else kind,
        settings.choice("sign", ("leading", "trailing", "overpunch"), "leading"),
    )
    if settings.has("sign") and not is_number:
        raise settings.error("sign", "is only allowed on a column with a numeric `kind`")
    if is_number and (column.pad not in " 0" or (column.pad == "0" and column.align == "left")):
        raise settings.error(
            "pad",
            "a number column must be padded with spaces, or with zeros if it is right-aligned",
        )
    if column.decimals and not is_number:
        raise settings.error(
            "decimals", "is only allowed on a column with `kind: decimal` or another numeric type"
        )
    if column.decimals >= column.width:
        raise settings.error(
            "decimals",
            "must be less than `width`, to leave room for a digit before the decimal point",
        )
    return column


def _check_codes(settings: SettingsReader, records: Mapping[str, tuple[Column, ...]]) -> None:
    """Check that every record type starts with the same text column, which holds its code."""
    if not records:
        raise settings.error("records", "must map at least one record code to its columns")
    first = next(iter(records.values()))[0]
    for code, (column, *_) in records.items():
        if column != first or column.is_number or column.declared:
            message = (
                "the first column holds the record code, so it must be the same text column "
                "in every record"
            )
            raise settings.error(f"records.{code}[0]", message)
        if len(code) != column.width:
            message = (
                f"the code {code} must have {column.width} characters, the width of column "
                f"{column.name}"
            )
            raise settings.error(f"records.{code}", message)
