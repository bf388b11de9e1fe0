"""Write the generated orders as CSV, XML and pages of JSON."""

import shutil
from itertools import count, islice
from pathlib import Path
from typing import Final

import duckdb

from tests.bench.bulk.orders import ORDERS

PAGE_SIZE: Final = 1_000


def write_csv(views: duckdb.DuckDBPyConnection, view: str, path: Path) -> None:
    views.execute(f"COPY (FROM {view}) TO '{path}' (FORMAT csv, HEADER)")


def write_xml(views: duckdb.DuckDBPyConnection, path: Path) -> None:
    """Write one `row` element per order, without the elements of null values."""
    cells = ", ".join(
        f"'<{name}>' || replace({name}::text, '&', '&amp;') || '</{name}>'" for name in ORDERS
    )
    views.execute(f"SELECT concat('<row>', {cells}, '</row>\n') FROM orders_as_text")
    with path.open("w", encoding="utf-8") as file:
        file.write('<?xml version="1.0" encoding="UTF-8"?>\n<orders>\n')
        while rows := views.fetchmany(10_000):
            file.writelines(row for (row,) in rows)
        file.write("</orders>\n")


def write_pages(views: duckdb.DuckDBPyConnection, folder: Path) -> None:
    """Write the API's responses as 1.json, 2.json and so on. Decimals are strings."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    all_items = folder / "items.jsonl"
    views.execute(f"COPY (FROM orders_as_text) TO '{all_items}' (FORMAT json)")
    with all_items.open("rb") as file:
        for number in count(1):
            items = b",".join(line.rstrip() for line in islice(file, PAGE_SIZE))
            more = b"true" if file.peek(1) else b"false"
            (folder / f"{number}.json").write_bytes(b'{"items":[%b],"more":%b}' % (items, more))
            if more == b"false":
                break
    all_items.unlink()
