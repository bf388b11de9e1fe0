"""Check that the warehouse loads account for every record."""

import asyncio
import random
import sqlite3
import zlib
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from molecule.node.erasure.content import plain_text
from tests.cluster.cluster import Cluster
from tests.components.postgresql_server import Server

MARKER: Final = "Marker-7c41e9d2"
"""The name of the customer who asks to be erased."""
_TRACED_MAX: Final = 1_000
_PLACES: Final = """
    SELECT id, 'warehouse/sales' FROM sales WHERE id IN ({0})
    UNION ALL SELECT id, 'warehouse/wholesale' FROM wholesale WHERE id IN ({0})
"""
_COUNTS: Final = """
    SELECT 'warehouse/sales', count(*) FROM sales WHERE channel = '{0}'
    UNION ALL SELECT 'warehouse/wholesale', count(*) FROM wholesale WHERE channel = '{0}'
"""


async def trace(cluster: Cluster, sale: int) -> list[dict[str, Any]]:
    return (await cluster.read("records", **{"track.sale": str(sale)}))["items"]


async def check_traces(cluster: Cluster, server: Server, loads: Sequence[str], each: int) -> int:
    """Compare the journeys of random rows with the warehouse, and return their number."""
    sales = random.Random(1).sample(range(2 * each), min(_TRACED_MAX, each // 400))
    (rows,) = await server.run(_PLACES.format(",".join(map(str, sales))), database="warehouse")
    tables = dict(map(tuple, rows))
    for sale in sales:
        journeys = await trace(cluster, sale)
        problem = f"the trace of sale {sale} is wrong: {journeys}"
        assert [len(one["events"]) for one in journeys] == [1], problem
        outcome, origin, (event,) = (journeys[0][name] for name in ("outcome", "origin", "events"))
        source = (loads[sale // each], "" if sale >= each else "store-sales.csv", sale % each + 1)
        assert (origin["execution"], origin["name"], origin["row"]) == source, problem
        if sale in tables:
            assert (outcome, event["system"]) == ("delivered", tables[sale]), problem
        else:
            assert (outcome, len(event["dead_letters"])) == ("rejected", 1), problem
            letter = await cluster.read(f"deadletters/{event['dead_letters'][0]['id']}")
            row = letter["documents"][0]["value"]
            assert int(row.get("id", row.get("sale"))) == sale, problem
    return len(sales)


async def check_balances(cluster: Cluster, server: Server, loads: Sequence[str], each: int) -> None:
    """Compare the balance of each load with the warehouse's own counts."""
    for execution, channel in zip(loads, ("store", "shop"), strict=True):
        (rows,) = await server.run(_COUNTS.format(channel), database="warehouse")
        counts = {table: count for table, count in rows if count}
        balance, written = (
            await cluster.read(f"executions/{execution}/balance"),
            sum(counts.values()),
        )
        problem = f"the balance differs from the warehouse's counts {counts}: {balance}"
        totals = {name: count for name, count in balance["totals"].items() if count}
        expected = {"executions": 1, "read": each, "delivered": written, "rejected": each - written}
        assert totals == expected, problem
        targets = (line for line in balance["lines"] if line["role"] == "target")
        assert {line["system"]: line["delivered"] for line in targets} == counts, problem


async def check_erasure(
    cluster: Cluster, environment: str, loads: Sequence[str], sale: int
) -> None:
    """Erase the rejected sale of the marked customer, and check that nothing else changes."""

    async def rejected_rows() -> list[str]:
        paths = (f"/api/v1/executions/{execution}/rejected-rows" for execution in loads)
        files = [(await cluster.get(path, format="jsonl")).raise_for_status() for path in paths]
        return [line for file in files for line in file.text.splitlines()]

    async def neighbours() -> list[Any]:
        return [await trace(cluster, sale + offset) for offset in (-1, 1, 20)]

    async def marked_files() -> list[Path]:
        return await asyncio.to_thread(_marked_files, cluster.local.files.folder)

    async def is_scrubbed() -> bool | None:
        status = await cluster.read("retention/scrub")
        return (
            all(one["scrubbed_index"] >= status["requested_index"] for one in status["voters"])
            or None
        )

    rows, journeys = await rejected_rows(), await neighbours()
    others = [row for row in rows if MARKER not in row]
    assert len(others) == len(rows) - 1, "one dead letter must have the marker"
    assert await marked_files(), "the disks must have the marker before the erasure"
    # The Parquet file cannot be searched.
    subject = {"key_name": "sale", "key_value": str(sale), "exclude": ["export-sales-table"]}
    report = await cluster.post(f"/api/v1/environments/{environment}/erase", subject)
    assert report.is_success, report.text
    assert report.json()["complete"], report.text
    assert await trace(cluster, sale) == [], "the erased sale can still be traced"
    assert await rejected_rows() == others, "exactly the customer's dead letter must be erased"
    assert await neighbours() == journeys, "the erasure changed the journeys of other sales"
    (await cluster.post("/api/v1/retention/scrub", {})).raise_for_status()
    await poll_until(is_scrubbed, what="the voters to scrub their disks", within_s=900, pause_s=0.5)
    assert not (files := await marked_files()), f"the marker is still in {files}"


def _marked_files(folder: Path) -> list[Path]:
    """Return the files of the nodes that have the marker, even in a compressed document."""
    marked = []
    for path in filter(Path.is_file, folder.rglob("*")):
        with suppress(FileNotFoundError):
            content = path.read_bytes()
            documents = [content] if "documents" in path.parts and not path.suffix else []
            if path.name == "documents.db":
                with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as database:
                    bodies = database.execute("SELECT body FROM documents WHERE body IS NOT NULL")
                    documents = [body for (body,) in bodies]
            if MARKER.encode() in content or any(map(_has_marker, documents)):
                marked.append(path)
    return marked


def _has_marker(document: bytes) -> bool:
    try:
        return MARKER.encode() in zlib.decompress(document)
    except zlib.error:
        return any(MARKER in text for text in plain_text.texts(document))
