"""The progress of a load and the file of its rejected rows, through the REST API."""

import csv
import io
import json
from dataclasses import asdict

import pytest

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.encoding.load_progress import FIELD, LoadProgress
from molecule.node.queries import dead_letters
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import Api, user

OPERATOR, VIEWER = user("operator"), user("viewer")
ROWS = {
    "0.17": {"id": -18, "name": "=cmd()", "step": "mine"},
    "0.2": {"id": 3, "name": 'é,"\n', "tags": ["a"], "@x": None},
    "0.100": "-1+1",
}


@pytest.fixture
def get(gateway):
    api = Api(gateway)

    async def read(path, actor=OPERATOR, status=200):
        response = await api.request(actor, "GET", f"/api/v1/executions/{path}")
        assert response.status_code == status, response.text
        return response

    return read


async def checkpoint(node, load=None, rows=()):
    token = await node.start("e1")
    position = json.dumps({FIELD: asdict(load)} if load else {}).encode()
    rejected = [
        c.DeadLetter(
            document=name,
            step="store",
            error_class="data",
            error_code="bad",
            error=f"+no {name}",
            payload=c.Payload(inline=payload.encode_documents([Document(name, ROWS[name])])),
        )
        for name in rows
    ]
    command = c.RecordCheckpoint(
        execution="e1",
        token=token,
        sequence=1,
        position=c.Payload(inline=position),
        dead_letters=rejected,
    )
    await node.commit_command(record_checkpoint=command)
    return token


async def test_a_viewer_sees_the_counts_the_rate_and_the_time_left(get, gateway):
    load = LoadProgress(9_000, 1_997, "store", 2_000, 8_000, started_at_ms=1_000, at_ms=5_000)
    await checkpoint(gateway.node, load, ROWS)
    assert (await get("e1/progress", VIEWER)).json()["progress"] == {
        "read": 9_000,
        "written": 1_997,
        "left_out": 0,
        "rejected": 3,
        "step": "store",
        "done": 2_000,
        "total": 8_000,
        "total_is_estimate": False,
        "rows_per_second": 500,
        "time_left_ms": 12_000,
    }
    (step,) = (await get("e1/steps")).json()["items"]
    assert (step["step"], step["state"]) == ("store", "running")


async def test_a_read_of_unknown_length_counts_its_rows_so_far(get, gateway):
    await checkpoint(gateway.node, LoadProgress(5, 0, "read", 2_000, at_ms=1_000, is_reading=True))
    progress = (await get("e1/progress")).json()["progress"]
    assert (progress["read"], progress["total"], progress["time_left_ms"]) == (2_005, None, None)


async def test_an_ordinary_execution_has_no_progress_and_an_empty_file(get, gateway):
    await checkpoint(gateway.node)
    assert (await get("e1/progress")).json()["progress"] is None
    assert len((await get("e1/rejected-rows")).text.splitlines()) == 1
    await get("e2/progress", status=404)
    await get("e2/rejected-rows", status=404)
    assert "csv or jsonl" in (await get("e1/rejected-rows?format=xml", status=400)).text


@pytest.mark.parametrize("page_bytes", [1, 1 << 20])
async def test_the_csv_file_is_in_source_order_and_has_no_formula(
    get, gateway, monkeypatch, page_bytes
):
    monkeypatch.setattr(dead_letters, "_PAGE_BYTES", page_bytes)
    await checkpoint(gateway.node, rows=ROWS)
    text = (await get("e1/rejected-rows")).content.decode("utf-8-sig")
    assert [row[:4] + row[5:] for row in csv.reader(io.StringIO(text))] == [
        [
            "record_number",
            "step",
            "error_code",
            "reason",
            "id",
            "name",
            "tags",
            "'@x",
            "row.step",
            "value",
        ],
        ["3", "store", "bad", "'+no 0.2", "3", 'é,"\n', '["a"]', "", "", ""],
        ["18", "store", "bad", "'+no 0.17", "-18", "'=cmd()", "", "", "mine", ""],
        ["101", "store", "bad", "'+no 0.100", "", "", "", "", "", "'-1+1"],
    ]


async def test_json_lines_keep_the_rows_unchanged(get, gateway):
    await checkpoint(gateway.node, rows=ROWS)
    lines = map(json.loads, (await get("e1/rejected-rows?format=jsonl")).text.splitlines())
    assert {f"0.{line['record_number'] - 1}": line["row"] for line in lines} == ROWS


async def test_the_file_needs_the_payload_permission(get, gateway):
    await checkpoint(gateway.node, rows=ROWS)
    assert "payload.read" in (await get("e1/rejected-rows", VIEWER, 403)).text


@pytest.mark.parametrize("state", ["COMPLETED", "FAILED"])
async def test_a_finished_load_keeps_its_counts_and_mean_rate(get, gateway, state):
    token = await checkpoint(gateway.node, LoadProgress(9_000, 10, "store"), ROWS)
    gateway.node.at_ms += 2_000
    steps = [c.StepRecord(step="store")] * 150
    rows = c.RowTotals(read=9_000, written=8_997)
    end = c.EndAttempt(execution="e1", token=token, state=state, steps=steps, rows=rows)
    await gateway.node.commit_command(end_attempt=end)
    progress = (await get("e1/progress", VIEWER)).json()["progress"]
    assert [progress[name] for name in ("read", "written", "rejected")] == [9_000, 8_997, 3]
    assert progress["rows_per_second"] == pytest.approx(4_500, rel=0.02)
    assert (progress["step"], progress["time_left_ms"]) == ("", None)
