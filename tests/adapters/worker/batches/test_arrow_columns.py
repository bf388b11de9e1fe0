"""Steps give the same documents on Arrow columns as on ordinary documents."""

import csv
import random

import pytest

from molecule.component.batches import external_sort
from molecule.config import Limits
from molecule.data.rows import row_batches
from molecule.formats.delimited import columnar_reading
from tests.fakes.loads import Load

READ = "file.read, connection: files, path: rows.csv, format: csv, layout: {nulls: [NA]}"
PAIRS = (
    "map, merge: true, to: {n: $number(key)}",
    "map, to: {key: key, row: $}",
    "aggregate, by: {key: key}, list: {rows: row, texts: row.text}",
)
NESTED = [
    "$count(rows)", "rows[0] = rows[1]", "rows[0] != rows[-1]", "rows[1].text = rows[2].text",
    "rows[1].text != rows[0].n", "rows[2].text", "rows[-2].n + 1", "rows[1]", "rows.text",
    "rows[0].none", "rows = $$.rows", "$exists(rows[1].text)", "$count(rows[0])", "rows",
]  # fmt: skip


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.setattr(columnar_reading, "_ARROW_FROM_LINE", 0)
    monkeypatch.setattr(columnar_reading, "_LINES_MAX", 8)
    monkeypatch.setattr(row_batches, "_ARROW_ROWS_MIN", 1)
    pick = random.Random(3).choice
    with (tmp_path / "rows.csv").open("w", newline="", encoding="utf-8") as file:
        texts = ["NA", "", 'é"\\', "x" * 300]
        rows = ([pick(texts), pick(range(200))] for _ in range(450))
        csv.writer(file).writerows([["text", "key"], *rows])
    return {"files": ("file", f"{{root: {tmp_path}}}")}


def load(files, steps, **options):
    listed = ", ".join(f"{{id: s{at}, type: {one}}}" for at, one in enumerate((READ, *steps)))
    return Load(f"steps: [{listed}]", files, limits=Limits(batch_rows=100), **options)


def stores_arrow(run):
    return any(b'"arrow":[' in content for content in run.node.store.values())


@pytest.mark.parametrize("memory_bytes", [20_000, 10**8])
@pytest.mark.parametrize(
    "steps",
    [
        ["filter, if: text != null"],
        PAIRS,
        [*PAIRS, "aggregate, by: {n: $count(rows)}, list: {all: rows}, last: {one: rows}"],
        [*PAIRS, f"map, to: { {f'f{at}': source for at, source in enumerate(NESTED)} }"],
        ["combine, by: key, size: 2, format: csv"],
    ],
)
async def test_arrow_columns_give_the_same_documents(files, monkeypatch, steps, memory_bytes):
    expected = await load(files, steps, batches=False).outcome()
    monkeypatch.setattr(external_sort, "MEMORY_BYTES_MAX", memory_bytes)
    assert expected.documents, expected.error
    assert await load(files, steps).outcome() == expected


async def test_a_long_list_is_stored_with_arrow_columns(files):
    loaded = load(files, PAIRS)
    await loaded.outcome()
    assert stores_arrow(loaded)
