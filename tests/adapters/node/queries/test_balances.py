"""The balances of executions and days, through the REST API."""

import csv
import io
import time

import pytest

from molecule.model.records.balance_sheets import DAY_MS
from molecule.node.queries.executions import balances
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import Api, user
from tests.fakes.tallies import load_tally

VIEWER = user("viewer")


@pytest.fixture
def get(gateway):
    api = Api(gateway)
    gateway.node.at_ms = int(time.time() * 1000) // DAY_MS * DAY_MS + DAY_MS

    async def read(path, actor=VIEWER, status=200):
        response = await api.request(actor, "GET", f"/api/v1/{path}")
        assert response.status_code == status, response.text
        return response.content.decode("utf-8-sig") if "export" in path else response.json()

    return read


def totals(balance):
    return {name: count for name, count in balance["totals"].items() if count}


async def complete(node, name, tally, **fields):
    token = await node.start(name, **fields)
    end = c.EndAttempt(execution=name, token=token, state="COMPLETED", tally=tally)
    await node.commit_command(end_attempt=end)


async def test_a_cancelled_execution_keeps_the_counts_of_its_checkpoint(get, gateway):
    async def check(**expected):
        (day,) = (await get("balances"))["items"]
        assert (
            totals(day)
            == totals(await get("executions/e1/balance"))
            == {"executions": 1, **expected}
        )

    token = await gateway.node.start("e1")
    await check(uncounted=1)
    checkpoint = c.RecordCheckpoint(
        execution="e1",
        token=token,
        sequence=1,
        position=c.Payload(inline=b"{}"),
        tally=load_tally(done=4),
    )
    await gateway.node.commit_command(record_checkpoint=checkpoint)
    await check(read=10, delivered=4, waiting=6)
    await gateway.node.commit_command(cancel_execution=c.CancelExecution(execution="e1"))
    await check(read=10, delivered=4, failed=6)
    assert "tally" not in await get("executions/e1", user("admin"))


async def test_a_retry_is_not_new_input_and_a_difference_can_be_found(get, gateway):
    await complete(gateway.node, "e1", load_tally(sent=10, accepted=7))
    await complete(gateway.node, "e2", load_tally(3, sent=3, accepted=3), origin="e1")
    (day,) = (await get("balances"))["items"]
    assert totals(day) == {
        "executions": 2,
        "read": 10,
        "redriven": 3,
        "delivered": 10,
        "unexplained": 3,
    }
    assert [(one["system"], one["confirmed"]) for one in day["lines"]] == [
        ("inbox", None),
        ("erp/orders", 10),
    ]
    found = await get("executions?track.balance=unexplained", user("operator"))
    assert [one["id"] for one in found["items"]] == ["e1"]
    stranger = user("viewer", "*", "ledger")
    assert (await get("balances", stranger))["items"] == []
    assert len((await get("balances/export", stranger)).splitlines()) == 1
    assert "since must be a date" in (await get("balances?since=soon", status=400))["detail"]


async def test_the_export_has_every_page_and_keeps_text_as_text(get, gateway, monkeypatch):
    monkeypatch.setattr(balances, "_PAGE_ITEMS", 1)
    for number, system in enumerate(("=1+1", "007", "mar-1", 'a,"b')):
        gateway.node.at_ms += DAY_MS
        await complete(gateway.node, f"e{number}", load_tally(system=system))
    rows = list(csv.DictReader(io.StringIO(await get("balances/export"))))
    assert [row["system"] for row in rows[1::3]] == ['a,"b', "'mar-1", "'007", "'=1+1"]
    assert [(row["role"], row["delivered"]) for row in rows[2::3]] == [("total", "10")] * 4
    day = rows[3]["day"]
    assert [one["day"] for one in (await get(f"balances?since={day}&until={day}"))["items"]] == [
        day
    ]
    assert "'007" in await get("executions/e1/balance/export")
