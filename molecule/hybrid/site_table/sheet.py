"""Write the sites' overrides as a CSV file, and read the rows of such a file."""

import csv
import io
from collections.abc import Iterable
from typing import Final

from molecule.hybrid.site_table import cell_text
from molecule.hybrid.site_table.columns import ABSENT, Columns
from molecule.hybrid.site_table.edits import Row
from molecule.model.encoding import sheet_rows, spreadsheet_text
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.site_cells import CellProblem

_SITE: Final = "site"
_IGNORED: Final = "#"
_LAYOUT: Final = sheet_rows.Layout((_SITE,), "molecule site table export ENVIRONMENT")


def write(columns: Columns, sites: Iterable[str]) -> str:
    """Return the file. A cell is empty if the site has no override, or if it is a credential."""
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow([_SITE, *(column.key for column in columns.shown)])
    for site in sites:
        values = (column.value_in(columns.sites.get(site, {})) for column in columns.shown)
        cells = ("" if value is ABSENT else cell_text.for_spreadsheet(value) for value in values)
        writer.writerow([spreadsheet_text.protect(site), *cells])
    return text.getvalue()


def read(text: str) -> tuple[list[Row], list[CellProblem]]:
    """Return the rows, and the errors in the file's layout."""
    try:
        (first, header), *records = sheet_rows.records(text.removeprefix("\ufeff"), _LAYOUT)
    except InvalidInput as error:
        return [], [CellProblem(None, "", "", error.message)]
    keys = [_SITE if key.strip().lower() == _SITE else key.strip() for key in header]
    used = {at: key for at, key in enumerate(keys) if key and not key.startswith(_IGNORED)}
    problems = [
        CellProblem(first, "", key, "the column appears twice; delete one of them")
        for key in dict.fromkeys(used.values())
        if keys.count(key) > 1
    ]
    rows = []
    for number, cells in records:
        if not any(map(str.strip, cells)):
            continue
        # A missing cell must not pass for an empty one, which would remove an override.
        if len(cells) <= max(used) or any(map(str.strip, cells[len(keys) :])):
            message = (
                f"the row has {len(cells)} cells, but the header has {len(keys)}; write every "
                "cell, and put quotation marks around one that contains the delimiter"
            )
            problems.append(CellProblem(number, "", "", message))
        elif any(cell.strip() and not key for key, cell in zip(keys, cells, strict=False)):
            message = "a cell is in a column without a header; name or delete the column"
            problems.append(CellProblem(number, "", "", message))
        else:
            own = {key: cells[at] for at, key in used.items()}
            site = own.pop(_SITE).strip().removeprefix("'")
            rows.append(Row(number, site, own))
    if not rows and not problems:
        problems.append(CellProblem(first, "", "", "there is no row below the header"))
    return rows, problems
