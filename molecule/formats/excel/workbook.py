"""Open a sheet with openpyxl and iterate over its rows."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from io import BytesIO
from itertools import islice
from typing import Any, Final, NamedTuple

from molecule.formats.excel.archive_limits import check_archive
from molecule.formats.excel.cells import EAST_ASIAN_DATE_FORMATS
from molecule.formats.excel.layout import COLUMNS_MAX, ROWS_MAX, ExcelLayout
from molecule.formats.records import ReadOptions, UnreadableInput
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

MESSAGE_LENGTH_MAX: Final = 120
_COVER_NAME: Final = re.compile(
    r"read ?me|cover(?: ?(?:page|sheet))?|title(?: page)?|about|info(?:rmation)?|instructions|"
    r"notes|deckblatt|hinweise",
    re.IGNORECASE,
)
_RECALCULATES: Final = re.compile(rb"""\sfullCalcOnLoad=["'](?:1|true)""")
"""A library's request that Excel calculates all formulas when it opens the workbook."""
_COVER_ROWS_MAX: Final = 30
_PROGRESS_STRINGS: Final = 50_000

Row = tuple[int, Sequence[Any]]
"""A 1-based row number and the row's cells, starting at column A."""


class Sheet(NamedTuple):
    """A sheet that is ready to be read."""

    title: str
    rows: Iterator[Row]
    skipped: int
    """The number of non-empty rows on a cover sheet before it."""
    merged: Sequence[str]
    """The merged ranges, such as `A2:A4`."""


def import_openpyxl() -> Any:
    """Import and return `openpyxl`. Raises `StepError` (permanent) if it is not installed."""
    try:
        import openpyxl
    except ImportError:
        raise missing_library_error("openpyxl") from None
    return openpyxl


def missing_library_error(name: str) -> StepError:
    """Return the error for an Excel library that is not installed on this node."""
    return StepError(
        f"format excel requires the {name} library, which is not installed on this node; "
        f"{install_hint()}",
        error_class=ErrorClass.PERMANENT,
        error_code="missing_library",
    )


def sheet_rows(content: bytes, layout: ExcelLayout, options: ReadOptions) -> Sheet:
    """Return the selected sheet. Raises `UnreadableInput`."""
    merged = check_archive(content, options.on_progress)
    report = options.report
    sheet = open_sheet(content, layout, options.on_progress)
    others = [
        each
        for each in sheet.parent.worksheets
        if each is not sheet and each.sheet_state == "visible"
    ]
    skipped = None
    if len(others) == 1 and not layout.sheet:
        skipped = _cover_rows(sheet, others[0], layout)
    if skipped is not None:
        report.warn(
            f"the sheet {sheet.title} has no table, so the sheet {others[0].title} is read; set "
            "layout.sheet to choose a sheet"
        )
        sheet = others[0]
        report.layout["sheet"] = sheet.title
    elif others and not layout.sheet:
        report.layout["sheet"] = sheet.title
        names = ", ".join(each.title for each in others)[:MESSAGE_LENGTH_MAX]
        report.warn(
            f"only the sheet {sheet.title} is read, and not {names}; set layout.sheet to choose a "
            "sheet"
        )
    has_placeholders = sheet.parent.calculation.fullCalcOnLoad and not options.is_literal
    rows = _numbered_rows(sheet, has_placeholders=has_placeholders)
    part = sheet._worksheet_path  # noqa: SLF001
    return Sheet(sheet.title, rows, skipped or 0, merged.get(part, ()))


def _cover_rows(first: Any, second: Any, layout: ExcelLayout) -> int | None:
    """Return the number of non-empty rows of `first` if it is only a cover for the table `second`.

    A column of text can also be a table, so a cover that is not empty must have a typical name.
    """
    cover, table = (
        list(islice(filter(None, map(_values, _numbered_rows(sheet))), _COVER_ROWS_MAX))
        for sheet in (first, second)
    )
    is_cover = not cover or (
        _COVER_NAME.fullmatch(first.title.strip())
        and len(layout.columns) != 1
        and len(cover) < _COVER_ROWS_MAX
        and all(len(values) == 1 for values in cover)
    )
    return len(cover) if is_cover and any(len(values) > 1 for values in table) else None


def _values(row: Row) -> list[Any]:
    return [cell.value for cell in row[1] if cell.value is not None and cell.data_type != "f"]


def _load_workbook(content: bytes, on_progress: Callable[[], None]) -> Any:
    """Load a workbook as `openpyxl.load_workbook` does, with three corrections."""
    openpyxl = import_openpyxl()
    constants = openpyxl.xml.constants
    reader = openpyxl.reader.excel.ExcelReader(
        BytesIO(content), read_only=True, data_only=True, keep_links=False
    )

    def text_of(node: Any) -> Any:
        is_plain = len(node) == 1 and node[0].tag.endswith("}t")
        return node[0].text or "" if is_plain else openpyxl.cell.text.Text.from_tree(node).content

    def read_strings() -> None:
        # openpyxl removes every `x005F_`, after which an escape and its literal text look alike.
        if (part := reader.package.find(constants.SHARED_STRINGS)) is None:
            return
        strings, tag = reader.shared_strings, f"{{{constants.SHEET_MAIN_NS}}}si"
        with reader.archive.open(part.PartName[1:]) as source:
            events = openpyxl.xml.functions.iterparse(source, ("start", "end"))
            _, root = next(events)
            for event, node in events:
                if event == "end" and node.tag == tag:
                    strings.append(text_of(node))
                    node.clear()
                    root.clear()
                    if not len(strings) % _PROGRESS_STRINGS:
                        on_progress()

    reader.read_strings = read_strings
    reader.read()
    book = reader.wb
    # openpyxl reports this request also for a workbook that does not make it.
    settings = reader.archive.read(reader.parser.workbook_part_name)
    book.calculation = openpyxl.workbook.properties.CalcProperties(
        fullCalcOnLoad=_RECALCULATES.search(settings) is not None
    )
    # openpyxl has no public way to declare further date formats.
    book._date_formats = set(book._date_formats) | {  # noqa: SLF001
        at
        for at, style in enumerate(book._cell_styles)  # noqa: SLF001
        if style.numFmtId in EAST_ASIAN_DATE_FORMATS
    }
    return book


def open_sheet(
    content: bytes, layout: ExcelLayout, on_progress: Callable[[], None] = lambda: None
) -> Any:
    """Return the named sheet, or else the first visible one. Raises `UnreadableInput`."""
    book = _load_workbook(content, on_progress)
    sheets = {sheet.title: sheet for sheet in book.worksheets}
    visible = [sheet for sheet in sheets.values() if sheet.sheet_state == "visible"]
    if layout.sheet and layout.sheet not in sheets:
        sheet_names = ", ".join(sheets)[:MESSAGE_LENGTH_MAX]
        raise UnreadableInput(
            f"the workbook has no sheet named {layout.sheet}; its sheets are {sheet_names}"
        )
    if not sheets:
        raise UnreadableInput("the workbook has no sheets")
    return sheets[layout.sheet] if layout.sheet else (visible or list(sheets.values()))[0]


def _numbered_rows(sheet: Any, *, has_placeholders: bool = False) -> Iterator[Row]:
    from molecule.formats.excel.sheet_cells import SheetCells

    return limited_rows(SheetCells(sheet, has_placeholders=has_placeholders))


def limited_rows(rows: Iterable[Row]) -> Iterator[Row]:
    """Pass rows through. Raises `UnreadableInput` beyond the size of an Excel sheet."""
    for number, cells in rows:
        if number > ROWS_MAX or len(cells) > COLUMNS_MAX:
            raise UnreadableInput(
                f"the sheet exceeds Excel's limit of {ROWS_MAX} rows or {COLUMNS_MAX} columns"
            )
        yield number, cells
