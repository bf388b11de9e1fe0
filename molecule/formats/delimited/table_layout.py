"""Parse the `layout` settings with which both CSV files and Excel sheets are read."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Self

from molecule.formats.column_kinds import cell_kind, read_kinds
from molecule.formats.delimited.date_formats import FIRST_YEARS, DateFormat
from molecule.formats.layout_validation import SettingsReader, named_columns

TABLE_SETTINGS: Final = (
    "header", "columns", "first_row", "footer_rows", "trim", "kinds", "nulls", "decimal",
    "thousands", "date_format", "date_time_format", "first_year",
)  # fmt: skip
_FOOTER_ROWS_MAX: Final = 100
_NAMES_LENGTH_MAX: Final = 120


@dataclass(frozen=True, slots=True, kw_only=True)
class TableLayout:
    """The columns of a table, and the way in which its text spells values.

    Without `columns`, the names come from the header or the written documents.
    """

    columns: tuple[str, ...] = ()
    has_header: bool = True
    is_header_stated: bool = False
    """True if the layout sets `header`, so the first row is no record whatever it looks like."""
    footer_rows: int | None = None
    """The number of last rows to skip, or None to skip only a row of totals."""
    trim: bool | None = None
    """Whether to remove the spaces around values, or None to let the format decide."""
    kinds: Mapping[str, str] = field(default_factory=dict)
    """The kind of each column, by name; see `column_kinds`."""
    nulls: tuple[str, ...] = ()
    decimal: str = "."
    has_decimal: bool = False
    """True if the layout states the decimal mark. Otherwise a reader takes it from the file."""
    thousands: str = ""
    date_formats: Mapping[str, DateFormat] = field(default_factory=dict)
    """The formats of the kinds `date` and `date_time`, where they are not ISO 8601."""
    first_year: int | None = None
    """The first of the hundred years that a two-digit year stands for."""

    def as_text(self) -> Self:
        """Return the layout that reads the same rows without converting or checking their text."""
        return replace(
            self, kinds={}, date_formats={}, decimal=".", has_decimal=True, is_header_stated=True
        )

    def declared_spelling(self, header: Sequence[str], warn: Callable[[str], None]) -> list[str]:
        """Return the header with the layout's spelling of the names that differ only in case."""
        declared = dict.fromkeys((*self.columns, *self.kinds))
        absent = declared.keys() - set(header)
        if not absent:
            return list(header)
        folded, wanted = [name.casefold() for name in header], {}
        for name in absent:
            is_unique = sum(other.casefold() == name.casefold() for other in declared) == 1
            if is_unique and folded.count(name.casefold()) == 1:
                wanted[name.casefold()] = name
        names = [wanted.get(key, name) for key, name in zip(folded, header, strict=True)]
        if wanted and (others := [name for name in names if name and name not in declared]):
            warn(
                "the header differs in case from layout.kinds, and the columns that it does not "
                f"list keep the header's spelling: {', '.join(others)[:_NAMES_LENGTH_MAX]}; list "
                "all columns in layout.columns"
            )
        return names

    def header_index(self, rows: Sequence[set[str]]) -> int | None:
        """Return the index of the first row with exactly `columns`, or else in any case."""
        for spelling in (str, str.casefold):
            declared = {spelling(name.strip()) for name in self.columns}
            for at, names in enumerate(rows):
                if set(map(spelling, names)) == declared:
                    return at
        return None


def table_settings(settings: SettingsReader, *, has_schema: bool) -> dict[str, Any]:
    """Validate the shared settings, and return them as arguments of a `TableLayout`.

    `first_row` is left to the format. Raises `InvalidConfig`.
    """
    columns, has_header = named_columns(settings)
    kinds = read_kinds(settings, columns) if has_schema else _kinds(settings, columns)
    decimal = settings.choice("decimal", (".", ","), ".")
    thousands = settings.character("thousands", "") if settings.has("thousands") else ""
    if thousands not in {"", ",", ".", " ", "'"} - {decimal}:
        raise settings.error(
            "thousands",
            f"must be a comma, point, space or apostrophe, and differ from `decimal` ({decimal!r})",
        )
    return {
        "columns": columns,
        "has_header": has_header,
        "is_header_stated": settings.has("header"),
        "footer_rows": (
            settings.integer("footer_rows", minimum=0, maximum=_FOOTER_ROWS_MAX)
            if settings.has("footer_rows")
            else None
        ),
        "trim": settings.boolean("trim", default=False) if settings.has("trim") else None,
        "kinds": kinds,
        "nulls": settings.texts("nulls") if settings.has("nulls") else (),
        "decimal": decimal,
        "has_decimal": settings.has("decimal") or thousands == ",",
        "thousands": thousands,
        **date_settings(settings),
    }


def _kinds(settings: SettingsReader, columns: tuple[str, ...]) -> dict[str, str]:
    kinds = read_kinds(settings, columns)
    for name, kind in (
        ("decimal", "number"),
        ("thousands", "number"),
        ("date_format", "date"),
        ("date_time_format", "date_time"),
    ):
        # A decimal point also confirms how steps read the columns without a kind.
        is_set = settings.has(name) and not (name == "decimal" and settings.is_word(name, "."))
        if is_set and kind not in map(cell_kind, kinds.values()):
            raise settings.error(
                name, f"applies only to columns of kind {kind}; list them in layout.kinds"
            )
    return kinds


def date_settings(settings: SettingsReader) -> dict[str, Any]:
    """Validate the formats of dates, and return them as arguments of a `TableLayout`."""
    first_year = (
        settings.integer("first_year", minimum=FIRST_YEARS[0], maximum=FIRST_YEARS[-1])
        if settings.has("first_year")
        else None
    )
    formats = {}
    for kind in ("date", "date_time"):
        if settings.has(name := f"{kind}_format"):
            try:
                formats[kind] = DateFormat(
                    settings.text(name), has_time=kind == "date_time", first_year=first_year
                )
            except ValueError as error:
                raise settings.error(name, str(error)) from None
    return {"date_formats": formats, "first_year": first_year}
