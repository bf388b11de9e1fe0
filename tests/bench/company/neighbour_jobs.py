"""Demanding processes that share a cluster with an API, and their input files."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

import xlsxwriter

from tests.company.processes import step

TABLE: Final = "neighbour_rows"
HELD_CALL: Final = "neighbour"


class Neighbour(NamedTuple):
    """A job whose executions each store the numbers from 1 to `rows`."""

    title: str
    steps: list[dict[str, Any]]
    executions: int = 1
    rows: int = 1


def _read(name: str, format_: str, **more: Any) -> dict[str, Any]:
    return step("read", "file.read", connection="exports", path=name, format=format_, **more)


def _store(number: str = "n") -> list[dict[str, Any]]:
    return [
        step("shape", "map", to={"n": f"$number({number})"}),
        step("store", "sql.insert", connection="erp", table=TABLE, exactly_once=True),
    ]


def prepare(folder: Path, *, divisor: int) -> Mapping[str, Neighbour]:
    """Write the input files, and return the jobs by process name. `divisor` shrinks the jobs."""
    rows = [(n, f"customer {n * 104_729 % 99_991}") for n in range(1, 200_000 // divisor + 1)]
    few = rows[: len(rows) // 4]
    (folder / "a.csv").write_text("n,name\n" + "".join(f"{n},{name}\n" for n, name in rows))
    elements = "".join(f"<line><n>{n}</n><name>{name}</name></line>" for n, name in few)
    (folder / "a.xml").write_text(f"<lines>{elements}</lines>")
    with xlsxwriter.Workbook(folder / "a.xlsx") as workbook:
        sheet = workbook.add_worksheet()
        sheet.write_row(0, 0, ("n", "name"))
        for row in few:
            sheet.write_row(row[0], 0, row)

    csv, excel = _read("a.csv", "csv"), _read("a.xlsx", "excel")
    xml = _read("a.xml", "xml", layout={"record": "lines/line"})
    sort = step("order", "sort", by=["name"])
    call = step("ask", "http.request", connection="slow", path=f"/held/{HELD_CALL}", output="keep")
    query = step("ask", "sql.query", connection="erp", statement="SELECT 1 AS n FROM pg_sleep(3)")
    return {
        "csv-load": Neighbour("a CSV load", [csv, *_store()], 1, len(rows)),
        "sorted-loads": Neighbour("four sorted loads", [csv, sort, *_store()], 4, len(rows)),
        "excel-load": Neighbour("an Excel load", [excel, *_store()], 1, len(few)),
        "xml-loads": Neighbour("two XML loads", [xml, *_store("n._")], 2, len(few)),
        "backlog": Neighbour("a backlog", _store(), 5_000 // divisor),
        "slow-partner": Neighbour("calls to a slow partner", [call, *_store()], 500 // divisor),
        "slow-queries": Neighbour("slow queries", [query, *_store()], 60 // divisor),
    }
