"""Parse the `layout` field, which configures a format for both reading and writing.

Invalid settings are rejected when the process is built, with their path inside the field.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.formats.edi_segments import Delimiters
from molecule.component.formats.edi_standards import DELIMITERS, STANDARDS, Standard
from molecule.component.formats.settings_reader import SettingsReader
from molecule.component.formats.xml_names import XmlNames
from molecule.component.sql_columns import TYPES
from molecule.model.errors import InvalidConfig

_WIDTH_MAX: Final = 100_000
_ROWS_MAX: Final = 1_048_576
_SHEET: Final = re.compile(r"(?!')[^\[\]:*?/\\]{1,31}(?<!')")
CELL_KINDS: Final = ("text", "number", "boolean", "date", "date_time")
_LINE_ENDS: Final = {"lf": "\n", "crlf": "\r\n"}


@dataclass(frozen=True, slots=True)
class CsvLayout:
    """CSV settings. Without `columns`, the names come from the header or the written documents."""

    delimiter: str = ","
    quote: str = '"'
    """The quote character. An empty string disables quoting."""
    columns: tuple[str, ...] = ()
    has_header: bool = True
    line_end: str = "\r\n"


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

    @property
    def code_width(self) -> int:
        """The number of leading characters that hold a line's record code."""
        return len(next(iter(self.records)))


@dataclass(frozen=True, slots=True)
class EdiLayout:
    """X12 and EDIFACT settings. `delimiters` applies only to writing; input declares its own."""

    standard: Standard
    delimiters: Delimiters
    line_end: str = ""
    """The line ending written after each segment."""
    below: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """For each parent tag, the tags of the segments that nest under it."""


@dataclass(frozen=True, slots=True)
class XmlLayout:
    """XML settings. `record` is the record element's path, or a name that matches at any depth."""

    record: tuple[str, ...]
    names: XmlNames = field(default_factory=XmlNames)
    lists: frozenset[str] = frozenset()
    """The elements that are always read as lists, even if they occur once."""
    order: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The order in which children are written, by parent element name."""


@dataclass(frozen=True, slots=True)
class ExcelLayout:
    """Excel settings. The table starts at `first_row` of `sheet` (default: the first sheet)."""

    sheet: str = ""
    columns: tuple[str, ...] = ()
    has_header: bool = True
    first_row: int = 1
    kinds: Mapping[str, str] = field(default_factory=dict)
    """The cell type of each column, by name. Each is one of `CELL_KINDS`."""


@dataclass(frozen=True, slots=True)
class ParquetLayout:
    """Parquet settings: the column types for writing. Input files declare their own."""

    columns: Mapping[str, str] = field(default_factory=dict)


Layout = CsvLayout | FixedLayout | EdiLayout | XmlLayout | ExcelLayout | ParquetLayout


def read_layout(format_: str, value: Any) -> Layout | None:
    """Validate and return a format's layout, or None if the format has no settings.

    Raises `InvalidConfig`.
    """
    if format_ == "csv":
        return _csv(SettingsReader({} if value is None else value, "layout"))
    if format_ == "fixed_width":
        if value is None:
            raise InvalidConfig(
                "layout is missing: format fixed_width requires layout.columns or layout.records"
            )
        return _fixed(SettingsReader(value, "layout"))
    if format_ == "xml":
        if value is None:
            raise InvalidConfig(
                "layout is missing: format xml requires layout.record, the name of the "
                "record element"
            )
        return _xml(SettingsReader(value, "layout"))
    if format_ in STANDARDS:
        return _edi(SettingsReader({} if value is None else value, "layout"), STANDARDS[format_])
    if format_ == "excel":
        return _excel(SettingsReader({} if value is None else value, "layout"))
    if format_ == "parquet":
        return _parquet(SettingsReader({} if value is None else value, "layout"))
    if value is not None and not format_:
        raise InvalidConfig(
            "layout: cannot be used without `format`; set the format or remove `layout`"
        )
    if value is not None:
        raise InvalidConfig(f"layout: format {format_} has no layout settings; remove `layout`")
    return None


def _csv(settings: SettingsReader) -> CsvLayout:
    settings.reject_unknown("delimiter", "quote", "header", "columns", "line_end")
    delimiter = settings.character("delimiter", ",")
    quote = "" if settings.is_word("quote", "none") else settings.character("quote", '"')
    for name, character in (("delimiter", delimiter), ("quote", quote)):
        if not character.isascii() or character.isalnum():
            raise settings.error(
                name, f"must be an ASCII character other than a letter or digit, got {character!r}"
            )
    if delimiter == quote:
        raise settings.error("quote", "must be different from the delimiter")
    columns, has_header = _named_columns(settings)
    line_end = _LINE_ENDS[settings.choice("line_end", tuple(_LINE_ENDS), "crlf")]
    return CsvLayout(delimiter, quote, columns, has_header, line_end)


def _named_columns(settings: SettingsReader) -> tuple[tuple[str, ...], bool]:
    """Return the column names and whether the file has a header."""
    columns = settings.texts("columns") if settings.has("columns") else ()
    has_header = settings.boolean("header", default=True)
    if not has_header and not columns:
        raise settings.error("columns", "is required when `header` is false")
    if not all(columns) or len(set(columns)) < len(columns):
        raise settings.error("columns", "column names must be unique and non-empty")
    return columns, has_header


def _excel(settings: SettingsReader) -> ExcelLayout:
    settings.reject_unknown("sheet", "header", "columns", "first_row", "kinds")
    sheet = settings.text("sheet") if settings.has("sheet") else ""
    if sheet and not _SHEET.fullmatch(sheet):
        raise settings.error(
            "sheet",
            "invalid Excel sheet name: use at most 31 characters, none of [ ] : * ? / \\, "
            "and no apostrophe at either end",
        )
    columns, has_header = _named_columns(settings)
    first_row = settings.integer("first_row", minimum=1, maximum=_ROWS_MAX, default=1)
    kinds = {}
    if settings.has("kinds"):
        inner = settings.nested("kinds")
        kinds = {name: inner.choice(name, CELL_KINDS, "") for name in inner.names()}
        if columns and (unknown := kinds.keys() - set(columns)):
            raise inner.error(min(unknown), "this column is not listed in layout.columns")
    return ExcelLayout(sheet, columns, has_header, first_row, kinds)


def _parquet(settings: SettingsReader) -> ParquetLayout:
    settings.reject_unknown("columns")
    if not settings.has("columns"):
        return ParquetLayout()
    inner = settings.nested("columns")
    columns = {name: inner.text(name) for name in inner.names()}
    for name, kind in columns.items():
        if not TYPES.fullmatch(kind):
            raise inner.error(
                name,
                f"{kind} is not a supported column type; use a type such as VARCHAR, BIGINT "
                "or DECIMAL(12,2)",
            )
        if kind == "HUGEINT":
            raise inner.error(name, "HUGEINT values would be rounded in Parquet; use DECIMAL(38,0)")
    return ParquetLayout(columns)


def _fixed(settings: SettingsReader) -> FixedLayout:
    settings.reject_unknown("columns", "records", "trimmed", "line_end")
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
    return FixedLayout(records, settings.boolean("trimmed", default=False), line_end)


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
    settings.reject_unknown("name", "width", "kind", "align", "pad", "decimals")
    is_number = settings.choice("kind", ("text", "number"), "text") == "number"
    column = Column(
        settings.text("name"),
        settings.integer("width", minimum=1, maximum=_WIDTH_MAX),
        settings.choice("align", ("left", "right"), "right" if is_number else "left"),
        settings.character("pad", " "),
        is_number,
        settings.integer("decimals", minimum=0, maximum=_WIDTH_MAX, default=0),
    )
    if is_number and (column.pad not in " 0" or (column.pad == "0" and column.align == "left")):
        raise settings.error(
            "pad",
            "a number column must be padded with spaces, or with zeros if it is right-aligned",
        )
    if column.decimals and not is_number:
        raise settings.error("decimals", "is only allowed on a column with `kind: number`")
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
        if column != first or column.is_number:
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


def _edi(settings: SettingsReader, standard: Standard) -> EdiLayout:
    defaults = DELIMITERS[standard.name]
    names = ["element", "component", "repetition", "segment"]
    if defaults.release:
        names += ["release", "decimal"]
    settings.reject_unknown(*names, "line_end", "below")
    characters = {name: settings.character(name, getattr(defaults, name, ".")) for name in names}
    for at, (name, character) in enumerate(characters.items()):
        if not character.isascii() or character.isalnum() or character in " \t":
            raise settings.error(
                name, "must be an ASCII character other than a letter, digit, space or tab"
            )
        if name != "decimal" and character in list(characters.values())[:at]:
            raise settings.error(name, f"{character} is already used as another delimiter")
    line_ends = {"none": "", **_LINE_ENDS}
    line_end = line_ends[settings.choice("line_end", tuple(line_ends), "none")]
    return EdiLayout(standard, Delimiters(**characters), line_end, _below(settings))


def _below(settings: SettingsReader) -> dict[str, frozenset[str]]:
    if not settings.has("below"):
        return {}
    inner = settings.nested("below")
    return {tag: frozenset(inner.texts(tag)) for tag in inner.names()}


def _xml(settings: SettingsReader) -> XmlLayout:
    settings.reject_unknown("record", "lists", "namespace", "namespaces", "order")
    record = tuple(settings.text("record").split("/"))
    if not all(record):
        raise settings.error(
            "record", "must be an element name, or a path from the root such as orders/order"
        )
    namespaces = {}
    if settings.has("namespaces"):
        inner = settings.nested("namespaces")
        namespaces = {prefix: inner.text(prefix) for prefix in inner.names()}
    default = settings.text("namespace") if settings.has("namespace") else ""
    order = {}
    if settings.has("order"):
        inner = settings.nested("order")
        order = {name: inner.texts(name) for name in inner.names()}
    lists = frozenset(settings.texts("lists") if settings.has("lists") else ())
    return XmlLayout(record, XmlNames(namespaces, default), lists, order)
