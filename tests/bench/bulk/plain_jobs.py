"""The jobs that write files, with DuckDB or lxml alone. This script runs in the files' folder."""

import json
import os
import sys
from pathlib import Path


def parquet_export() -> None:
    """Convert the CSV that psql writes to standard input."""
    import duckdb

    duckdb.execute(
        "COPY (FROM read_csv('/dev/stdin', header=false, auto_detect=false, "
        f"columns={os.environ['ORDER_COLUMNS']})) TO 'out/orders.parquet'"
    )


def xml_conversion() -> None:
    from lxml import etree

    with Path("out/labels.jsonl").open("w", encoding="utf-8") as file:
        for _, row in etree.iterparse("orders.xml", tag="row"):
            cells = {cell.tag: cell.text for cell in row}
            label = {
                "id": cells["order_id"],
                "buyer": cells["customer_name"],
                "country": cells["country"].upper(),
                "label": f"{cells['city']}/{cells['status']}",
                "price": cells["unit_price"],
            }
            file.write(json.dumps(label) + "\n")
            row.clear()
            while row.getprevious() is not None:
                del row.getparent()[0]


def reconciliation() -> None:
    import duckdb

    duckdb.execute("""
        COPY (
            SELECT coalesce(ours.order_id, theirs.order_id) AS id,
                CASE WHEN theirs.order_id IS NULL THEN 'orders'
                    WHEN ours.order_id IS NULL THEN 'theirs' ELSE 'changed' END AS what
            FROM read_csv('orders.csv', all_varchar=true) AS ours
            FULL JOIN read_csv('theirs.csv', all_varchar=true) AS theirs
                ON ours.order_id = theirs.order_id
            WHERE ours IS DISTINCT FROM theirs
        ) TO 'out/differences.jsonl' (FORMAT json)
    """)


if __name__ == "__main__":
    {
        "parquet-export": parquet_export,
        "xml-conversion": xml_conversion,
        "reconciliation": reconciliation,
    }[sys.argv[1]]()
