"""Do each job in plain Python, one row at a time, with money in integers.

A target is a table, a file (whose name has a full stop), `API` or `DEAD_LETTERS`.
"""

import csv
import http.client
import json
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from itertools import groupby, islice
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

import xlsxwriter

from tests.bench.loads.order_lines import COUNTRIES, INVALID_DATE

API: Final = "api"
DEAD_LETTERS: Final = "dead letters"
Row = dict[str, Any]


def _flagged(row: Row) -> Row:
    return {"sales": row | {"status": "review"} if int(row["pieces"]) > 15 else row}


def _with_surname(row: Row) -> Row:
    return {"sales": row | {"buyer": row["buyer"].split(" ")[-1]}}


def _validated(row: Row) -> Row:
    rejected = {"id": row["id"], "reason": "fewer than 20 pieces"}
    return {"sales": row} if int(row["pieces"]) < 20 else {"rejects": rejected}


_BY_ROW: Final[Mapping[str, Callable[[Row], Row]]] = {
    "decision": _flagged,
    "decision-insert": _flagged,
    "script": _with_surname,
    "javascript": _with_surname,
    "validate": _validated,
    "route": lambda row: {"overseas" if row["country"] in ("US", "BR") else "sales": row},
    "branch": lambda row: {"sales": row, "sales.csv": row},
    "lookup-table": lambda row: {"sales": row | {"country": COUNTRIES[row["country"].lower()]}},
    "sql-lookup": lambda row: {"sales": row | {"buyer": f"Customer {row['customer']}"}},
    "sql-update": lambda row: {"stock": {"id": row["id"], "pieces": row["pieces"]}},
    "bad-rows": lambda row: {DEAD_LETTERS: None} if row["day"] == INVALID_DATE else {"sales": row},
    "post-each": lambda row: {API: row},
    "excel": lambda row: {"sales.xlsx": row},
    "gzip": lambda row: {"sales.csv.gz": row},
    "file-per-country": lambda row: {f"{row['country']}.csv": row},
}


def results(job: str, path: Path) -> Iterator[tuple[str, Any]]:
    """Yield each row that the job must deliver, after its target."""
    rows = sales(path)
    orders = (list(lines) for _, lines in groupby(rows, itemgetter("order_no")))
    match job:
        case "dedup" | "distinct":
            yield from (("sales", lines[0]) for lines in orders)
        case "nested-orders":
            yield from (("orders.jsonl", _order(lines)) for lines in orders)
        case "header-upsert":
            for lines in orders:
                header = {name: lines[-1][name] for name in ("customer", "day")}
                yield "headers", header | {"id": lines[-1]["order_no"]}
                yield from (("sales", line) for line in lines)
        case "post-200":
            while body := list(islice(rows, 200)):
                yield API, body
        case _:
            for row in rows:
                yield from _BY_ROW[job](row).items() if job in _BY_ROW else [("sales", row)]


def script_cpu_s(job: str, path: Path, api_port: int) -> float:
    """Perform `excel` or `post-each`, and return the CPU time."""
    started = time.thread_time()
    if job == "excel":
        with xlsxwriter.Workbook(path.with_suffix(".xlsx"), {"constant_memory": True}) as book:
            sheet = book.add_worksheet()
            for at, row in enumerate(sales(path)):
                sheet.write_row(at, 0, row.values())
    else:
        with closing(http.client.HTTPConnection("127.0.0.1", api_port)) as connection:
            for row in sales(path):
                connection.request("POST", "/sales", json.dumps(row).encode())
                connection.getresponse().read()
    return time.thread_time() - started


def sales(path: Path, *, with_cancelled: bool = False) -> Iterator[Row]:
    """Yield the order lines of a file as rows of the table `sales`."""
    with path.open(newline="", encoding="utf-8") as file:
        for line in csv.DictReader(file):
            if line["status"] == "cancelled" and not with_cancelled:
                continue
            gross = int(line["quantity"]) * _cents(line["unit_price"])
            yield {
                "id": line["line_id"],
                "order_no": line["order_no"],
                "customer": line["customer_id"],
                "buyer": line["customer_name"],
                "country": line["country"].upper(),
                "status": line["status"],
                "pieces": line["quantity"],
                "price": line["unit_price"],
                "day": line["order_date"],
                "changed_at": line["updated_at"],
                "remark": line["note"] or None,
                "total": _money((gross * (100 - _cents(line["discount"])) + 50) // 100),
            }


def _order(lines: list[Row]) -> Row:
    return {
        "order_no": lines[0]["order_no"],
        "total": _money(sum(_cents(line["total"]) for line in lines)),
        "lines": [{"id": line["id"], "pieces": line["pieces"]} for line in lines],
    }


def _money(cents: int) -> str:
    return f"{cents // 100}.{cents % 100:02}"


def _cents(text: str) -> int:
    return int(text.replace(".", "") or 0)
