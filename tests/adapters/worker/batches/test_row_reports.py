"""One report lists the rows that the reader and later steps reject, by their lines in the file."""

import csv

import pytest

from molecule.config import Limits
from molecule.model.codec import payload
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import live, names
from tests.fakes.loads import Load

CSV = 'sku,n\na,1,extra\n"b\nb",2\n\nc,-3\nd,x\ne,5\nf,6\ng,-7\n'
EXPECTED = [("2", "", "a"), ("6", "n", "c"), ("7", "n", "d"), ("10", "n", "g")]
SCHEMA = {"schemas/item.yaml": "schema: item\nfields: {sku: text, n: integer}"}
READ = "id: read, type: file.read, connection: files, path: in.csv, format: csv"
REPORT = """{id: rows, type: try, each: true,
  body: [{id: check, type: validate, fields: {n: {type: integer, minimum: 0}}}],
  catch: [{errors: [data], steps: [
    {id: describe, type: error.describe}, {id: join, type: combine, format: csv},
    {id: write, type: file.write, connection: files, path: bad.csv, format: bytes, timeout: 9s},
    {id: end, type: stop}]}]}"""
WATCH = """molecule: 2
process: load
trigger: {type: file.watch, connection: files, pattern: in.csv, schema: item,
  after: {completed: {move: done/}, failed: {move: failed/}}}
"""


def a_load(root, steps, content=CSV, *, is_watch=False, batch_rows=2):
    (root / "in.csv").write_text(content)
    text, connections = f"steps: [{steps}]", {"files": ("file", f"{{root: {root}}}")}
    files = SCHEMA | ({"processes/load.yaml": WATCH + text} if is_watch else {})
    return Load(text, connections, files=files, limits=Limits(batch_rows=batch_rows))


def reported(root):
    rows = list(csv.DictReader((root / "bad.csv").read_text().splitlines()))
    assert list(rows[0]) == ["file", "row", "column", "reason", "sku", "n"]
    assert all(row["file"] == "in.csv" and row["reason"] for row in rows)
    return [(row["row"], row["column"], row["sku"]) for row in rows]


async def watched(root, content, runs=REPORT):
    trigger = a_load(root, REPORT, is_watch=True).packages.opened.process.definition.trigger
    load, cluster = a_load(root, runs, content, is_watch=True), Cluster(finished=True)
    trigger.component._batch_size = load.limits.batch_size
    await live(root, cluster, trigger.component)
    (submission,) = cluster.executions.values()
    load.input = payload.encode_documents(submission.documents)
    load.node.store |= {part.digest: content for part, content in cluster.parts.items()}
    return await load.outcome()


@pytest.mark.parametrize(("batch_rows", "schema"), [(2, ""), (2, "item"), (100, "item")])
async def test_a_read_reports_every_bad_row(tmp_path, batch_rows, schema):
    read = f"{{{READ}, schema: {schema}}}" if schema else f"{{{READ}}}"
    outcome = await a_load(tmp_path, f"{read}, {REPORT}", batch_rows=batch_rows).outcome()
    assert (outcome.error, outcome.dead_letters, outcome.caught_errors) == ("", (), 4)
    assert [row["n"] for row in outcome.values] == [2, 5, 6]
    assert outcome.documents[0].id == "0.0"
    assert reported(tmp_path) == EXPECTED


@pytest.mark.parametrize(
    "read",
    [
        f"{{{READ}, schema: item, on_error: dead_letter}}",
        f"{{{READ}, schema: item}}, {{id: keep, type: filter, if: n != 5}}",
    ],
    ids=["on_error", "step between"],
)
async def test_unread_rows_that_no_block_takes_are_dead_letters(tmp_path, read):
    outcome = await a_load(tmp_path, f"{read}, {REPORT}").outcome()
    assert [one.value for one, *_ in outcome.dead_letters] == ["a,1,extra", "d,x"]
    assert reported(tmp_path) == EXPECTED[1::2]


async def test_a_watch_reports_every_bad_row_and_keeps_the_field_order(tmp_path):
    outcome = await watched(tmp_path, CSV, REPORT + ", {id: good, type: combine, format: csv}")
    assert outcome.values == [b'sku,n\r\n"b\nb",2\r\ne,5\r\nf,6\r\n']
    assert (reported(tmp_path), names(tmp_path)) == (EXPECTED, ["bad.csv", "done/in.csv"])


async def test_a_watched_file_without_a_valid_row_is_reported_and_fails(tmp_path):
    assert (await watched(tmp_path, "sku,n\na,1,extra\n")).values == []
    assert (reported(tmp_path), names(tmp_path)) == (EXPECTED[:1], ["bad.csv", "failed/in.csv"])


async def test_a_version_without_the_report_refuses_unread_rows(tmp_path):
    outcome = await watched(tmp_path, "sku,n\na,1\nb,2\nc,3\nd,x\n", "{id: out, type: return}")
    assert "the input has unreadable rows" in outcome.error
