"""Open a sheet with openpyxl and iterate over its rows."""

from collections.abc import Iterator, Sequence
from io import BytesIO
from typing import Any, Final

from molecule.component.formats.excel_archive import has_formulas
from molecule.component.formats.excel_cells import EAST_ASIAN_DATE_FORMATS
from molecule.component.formats.excel_layout import COLUMNS_MAX, ROWS_MAX, ExcelLayout
from molecule.component.formats.records import ReadReport, UnreadableInput
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

MESSAGE_LENGTH_MAX: Final = 120

Row = tuple[int, Sequence[Any]]
"""A 1-based row number and the row's cells, starting at column A."""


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
        f"{install_hint('excel')}",
        error_class=ErrorClass.PERMANENT,
        error_code="missing_library",
    )


def sheet_rows(
    content: bytes, layout: ExcelLayout, report: ReadReport
) -> tuple[str, Iterator[Row]]:
    """Return the name and the rows of the selected sheet. Raises `UnreadableInput`."""
    is_computed = has_formulas(content)
    sheet = _open_sheet(content, layout, computed=True)
    rows = _numbered_rows(sheet)
    others = [
        each.title
        for each in sheet.parent.worksheets
        if each is not sheet and each.sheet_state == "visible"
    ]
    if others and not layout.sheet:
        report.layout["sheet"] = sheet.title
        report.warn(
            f"only the sheet {sheet.title} is read, and not "
            f"{', '.join(others)[:MESSAGE_LENGTH_MAX]}; set layout.sheet to choose a sheet"
        )
    if is_computed:
        rows = _mark_uncomputed(rows, _numbered_rows(_open_sheet(content, layout, computed=False)))
    return sheet.title, rows


def _load_workbook(content: bytes, *, computed: bool) -> Any:
    """Load a workbook as `openpyxl.load_workbook` does, with two corrections."""
    openpyxl = import_openpyxl()
    constants = openpyxl.xml.constants
    reader = openpyxl.reader.excel.ExcelReader(
        BytesIO(content), read_only=True, data_only=computed, keep_links=False
    )

    def read_strings() -> None:
        # openpyxl removes every `x005F_`, after which an escape and its literal text look alike.
        if (part := reader.package.find(constants.SHARED_STRINGS)) is None:
            return
        with reader.archive.open(part.PartName[1:]) as source:
            for _, node in openpyxl.xml.functions.iterparse(source):
                if node.tag == f"{{{constants.SHEET_MAIN_NS}}}si":
                    reader.shared_strings.append(openpyxl.cell.text.Text.from_tree(node).content)
                    node.clear()

    reader.read_strings = read_strings
    reader.read()
    book = reader.wb
    # openpyxl has no public way to declare further date formats.
    book._date_formats = set(book._date_formats) | {  # noqa: SLF001
        at
        for at, style in enumerate(book._cell_styles)  # noqa: SLF001
        if style.numFmtId in EAST_ASIAN_DATE_FORMATS
    }
    return book


def _open_sheet(content: bytes, layout: ExcelLayout, *, computed: bool) -> Any:
    """Open the selected sheet. If `computed`, cells hold saved results instead of formulas."""
    book = _load_workbook(content, computed=computed)
    sheets = {sheet.title: sheet for sheet in book.worksheets}
    visible = [sheet for sheet in sheets.values() if sheet.sheet_state == "visible"]
    if layout.sheet and layout.sheet not in sheets:
        sheet_names = ", ".join(sheets)[:MESSAGE_LENGTH_MAX]
        raise UnreadableInput(
            f"the workbook has no sheet named {layout.sheet}; its sheets are {sheet_names}"
        )
    if not sheets:
        raise UnreadableInput("the workbook has no sheets")
    sheet = sheets[layout.sheet] if layout.sheet else (visible or list(sheets.values()))[0]
    # The dimensions that a file declares are often wrong and would truncate the sheet.
    sheet.reset_dimensions()
    return sheet


def _numbered_rows(sheet: Any) -> Iterator[Row]:
    for number, cells in enumerate(sheet.iter_rows(), start=1):
        if number > ROWS_MAX or len(cells) > COLUMNS_MAX:
            raise UnreadableInput(
                f"the sheet exceeds Excel's limit of {ROWS_MAX} rows or {COLUMNS_MAX} columns"
            )
        yield number, cells


def _mark_uncomputed(rows: Iterator[Row], formula_rows: Iterator[Row]) -> Iterator[Row]:
    """Mark formulas that have no saved result, which would otherwise look like empty cells.

    A cell of type `str` without a value is a formula whose result is the empty string.
    """
    for (number, cells), (_, formulas) in zip(rows, formula_rows, strict=True):
        yield (
            number,
            [
                _NOT_COMPUTED
                if cell.value is None and cell.data_type != "str" and formula.data_type == "f"
                else cell
                for cell, formula in zip(cells, formulas, strict=True)
            ],
        )


class _NotComputed:
    """A placeholder for a cell whose formula was saved without a result."""

    value = "formula"
    data_type = "f"


_NOT_COMPUTED: Final = _NotComputed()
