"""Text search, sorting, failure groups, activity and step summaries, through the REST API."""

import time

import pytest

from molecule.access.grants import Right
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.node.access.payloads.redaction import REDACTED
from molecule.node.replication import storage_rows
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import Api, user

OPERATOR, VIEWER = user("operator"), user("viewer")


async def end(node, name, state="FAILED", *, took_ms=10, submission=None, **ending):
    token = await node.start(name, **(submission or {}))
    node.at_ms += took_ms
    attempt = c.EndAttempt(execution=name, token=token, state=state, **ending)
    await node.commit_command(end_attempt=attempt)


async def flush(node):
    node.store.stage(storage_rows.snapshot_batch(node.replica._machine.take_dirty()))
    await node.store.flush()


@pytest.fixture
def get(gateway):
    api = Api(gateway)

    async def read(path, actor=OPERATOR, status=200):
        response = await api.request(actor, "GET", f"/api/v1/{path}")
        assert response.status_code == status, response.text
        return response.json()

    read.api = api
    return read


@pytest.fixture(params=["buffered", "mixed", "stored"])
async def history(gateway, request):
    node = gateway.node
    node.at_ms = int(time.time() * 1000)
    await node.deploy("ledger")
    refused = {"step": "send", "error_code": "http_503"}
    await end(node, "a1", "COMPLETED", took_ms=50, submission={"track": {"order": "PO-17"}})
    await end(node, "a2", took_ms=30, error='Card "4111" is 100% declined', **refused)
    if request.param == "mixed":
        await flush(node)
    await end(node, "a3", took_ms=70, error="gateway down", **refused)
    await end(node, "a4", took_ms=20, error="no step", error_code="http_503")
    await end(node, "b1", error="card expired", submission={"process": "ledger"}, **refused)
    await node.submit("b2", track={"order": "PO-170"})
    if request.param == "stored":
        await flush(node)


def ids(page):
    return [item["id"] for item in page["items"]]


@pytest.mark.usefixtures("history")
async def test_text_search_finds_only_what_the_caller_may_read(get):
    ledger_reader = user("viewer", "*", "*", Right(("payload.read",), "*", "ledger"))
    for text, actor, expected in [
        ("po-17", OPERATOR, ["b2", "a1"]),
        ("CARD", OPERATOR, ["b1", "a2"]),
        ('"4111"', OPERATOR, ["a2"]),
        ("%25", OPERATOR, ["a2"]),
        ("error", OPERATOR, []),
        ("A3", VIEWER, ["a3"]),
        ("503", VIEWER, ["b1", "a4", "a3", "a2"]),
        ("po-17", VIEWER, []),
        ("card", VIEWER, []),
        ("card", ledger_reader, ["b1"]),
    ]:
        assert ids(await get(f"executions?q={text}", actor)) == expected, text


@pytest.mark.usefixtures("history")
async def test_sorted_pages_merge_unfinished_and_finished_executions(get):
    for sort, expected in {
        "accepted": "a1 a2 a3 a4 b1 b2",
        "-ended": "b2 b1 a4 a3 a2 a1",
        "-duration": "a3 a1 a2 a4 b1 b2",
        "process": "b1 a1 a2 a3 a4 b2",
        "-state": "b2 b1 a4 a3 a2 a1",
    }.items():
        found, cursor = [], ""
        while cursor is not None:
            page = await get(f"executions?sort={sort}&limit=2&cursor={cursor}")
            found, cursor = found + ids(page), page["next"]
        assert found == expected.split(), sort


async def test_invalid_parameters_name_the_valid_values(get):
    assert "duration" in (await get("executions?sort=size", status=400))["detail"]
    assert "same sort" in (await get("executions?sort=state&cursor=é", status=400))["detail"]
    assert "24h" in (await get("activity?window=2y", status=400))["detail"]


@pytest.mark.usefixtures("history")
async def test_a_failure_group_selects_exactly_its_executions(get):
    groups = (await get("failures"))["items"]
    assert [(g["process"], g["step"], g["count"], g["execution"], g["error"]) for g in groups] == [
        ("ledger", "send", 1, "b1", "card expired"),
        ("orders", "", 1, "a4", "no step"),
        ("orders", "send", 2, "a3", "gateway down"),
    ]
    for group in groups:
        body = {"action": "retry", "filter": group["selection"], "plan": True}
        plan = await get.api.request(OPERATOR, "POST", "/api/v1/bulk-actions", body)
        assert plan.json()["matching"] == group["count"]
        query = "&".join(f"{name}={value}" for name, value in group["selection"].items())
        assert len(ids(await get(f"executions?{query}"))) == group["count"]
    (visible,) = (await get("failures", user("viewer", "*", "ledger")))["items"]
    assert visible == groups[0] | {"error": REDACTED}


@pytest.mark.usefixtures("history")
async def test_a_retry_supersedes_the_failures_before_it(get, gateway):
    async def check(open_failures, superseded):
        assert (await get("failures"))["failed"] == len(open_failures)
        assert ids(await get("executions?state=FAILED&superseded=false")) == open_failures
        assert ids(await get("executions?superseded=true&sort=-ended")) == superseded

    node, refused = gateway.node, {"step": "send", "error_code": "http_503"}
    token = await node.start("r1", origin="a2")
    await check(["b1", "a4", "a3"], ["a2"])
    assert ids(await get("executions?retry_of=a2")) == ["r1"]
    ending = c.EndAttempt(execution="r1", token=token, state="FAILED", **refused)
    await node.commit_command(end_attempt=ending)
    await check(["r1", "b1", "a4", "a3"], ["a2"])
    await flush(node)
    await end(node, "r2", "COMPLETED", submission={"origin": "a2"})
    for _ in range(2):
        await check(["b1", "a4", "a3"], ["r1", "a2"])
        await flush(node)
    assert ids(await get("executions?retry_of=a2")) == ["r2", "r1"]
    assert ids(await get("executions?retry_of=r2")) == []
    assert (await get("failures?include_superseded=true"))["failed"] == 5
    assert len(ids(await get("executions?state=FAILED"))) == 5
    for superseded, count in [({"superseded": "false"}, 2), ({}, 2)]:
        body = {"action": "retry", "filter": {"process": "orders", **superseded}, "plan": True}
        plan = await get.api.request(OPERATOR, "POST", "/api/v1/bulk-actions", body)
        assert plan.json()["matching"] == count


async def test_a_redrive_supersedes_nothing_but_its_retry_does(get, gateway):
    node = gateway.node
    await end(node, "e1")
    for name, step in [("d1", "send"), ("d2", "check"), ("d3", "check")]:
        redrive = {"origin": "e1", "begins_at": step, "idempotency_key": f"deadletter/{name}"}
        await end(node, name, submission=redrive)
    assert (await get("failures"))["failed"] == 4
    for step in ("send", "check"):
        await node.submit(f"retry-{step}", origin="e1", begins_at=step)
    assert ids(await get("executions?superseded=true")) == ["d1"]


@pytest.mark.usefixtures("history")
async def test_activity_counts_each_execution_once(get, gateway):
    assert (await get("activity"))["failed"] == 4
    await end(gateway.node, "a5")
    for _ in range(2):
        activity = await get("activity")
        assert [(p["process"], p["completed"], p["failed"]) for p in activity["processes"]] == [
            ("orders", 1, 4),
            ("ledger", 0, 1),
        ]
        assert sum(bucket["failed"] for bucket in activity["buckets"]) == 5
        await flush(gateway.node)
    assert (await get("activity", user("viewer", "*", "ledger")))["failed"] == 1


async def test_steps_add_up_runs_and_hide_only_the_error(get, gateway):
    run = {"type": "map", "documents_in": 3, "documents_out": 2, "duration_us": 5}
    steps = [c.StepRecord(step="each/shape", **run)] * 1500
    await end(gateway.node, "e1", steps=steps, step="send", error="secret", error_code="http_500")
    summary = await get("executions/e1/steps", VIEWER)
    shape, send = summary["items"]
    assert (shape["runs"], shape["documents_out"], shape["duration_us"]) == (1500, 3000, 7500)
    assert (shape["state"], shape["nodes"], shape["attempts"]) == ("completed", ["n1"], [1])
    assert (send["state"], send["error_code"], send["error"]) == ("failed", "http_500", REDACTED)
    assert [(item["node"], item["outcome"]) for item in summary["attempts"]] == [("n1", "failed")]
    assert not summary["truncated"]


async def test_the_input_sample_is_bounded_and_needs_payload_read(get, gateway):
    content = payload.encode_documents([Document(str(n), {"n": n}) for n in range(30)])
    await gateway.node.submit("e1", input=c.Payload(inline=content))
    sample = await get("executions/e1/documents")
    assert [document["value"]["n"] for document in sample["documents"]] == list(range(10))
    assert sample["total"] == 30
    await gateway.node.submit("empty")
    assert (await get("executions/empty/documents"))["documents"] == []
    assert (await get("executions/e1/documents", VIEWER))["documents"] == []
    assert "record_documents" in (await get("executions/e1/documents?step=send"))["hint"]
