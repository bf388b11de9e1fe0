"""An execution fails with its failed writes, and a record gets its ID once a create succeeds."""

import pytest
from aiohttp import web

from tests.fakes import rest_collections
from tests.fakes.sync_job import Database, SyncJob

CUSTOMERS = """
    customers:
      source: {table: customers}
      target: {list: /parties, item: "/parties/${id}", by: none, settle: 90s}
      match: {code: code}
      fields:
        name: name
        id: {from: crm_id, owner: target}
"""


@pytest.fixture
async def app():
    async with rest_collections.serving() as application:
        application.add("parties", code="900", name="Other")
        yield application


@pytest.fixture
def erp(tmp_path):
    database = Database(tmp_path / "erp.db")
    database.run(
        """CREATE TABLE customers (id integer PRIMARY KEY, code text, name text, crm_id integer);
        INSERT INTO customers (code, name) VALUES ('001', 'Ada'), ('002', 'Bob'), ('003', 'Cy')"""
    )
    return database


def failing_creates(status):
    failure = {"error": "warning: no such language"}
    return lambda request, act: (
        web.json_response(failure, status=status) if request.startswith("POST") else act()
    )


async def warnings_of_poll(job):
    await job.poll()
    assert not job.error
    return job.load.warnings


@pytest.mark.parametrize(("status", "state"), [(500, "writing"), (422, "refused")])
async def test_failed_creates_fail_the_execution(monkeypatch, erp, app, status, state):
    job, app.intercept = SyncJob(monkeypatch, erp, app, CUSTOMERS), failing_creates(status)
    await job.poll()
    phrase = "waiting" if state == "writing" else "refused"
    assert f"records are not synchronized: 3 of customers {phrase}" in job.error
    assert str(status) in job.error
    assert "no such language" in job.error
    command = f"`molecule sync records load --environment test --state {state}`"
    assert command in job.error


async def test_a_refused_record_does_not_hold_up_the_others(monkeypatch, erp, app):
    job, responses = SyncJob(monkeypatch, erp, app, CUSTOMERS), [web.Response(status=422)]
    app.intercept = lambda request, act: (
        responses.pop() if responses and request.startswith("POST") else act()
    )
    await job.poll()
    assert ("1 of customers refused" in job.error, len(app.all("parties"))) == (True, 3)
    job.now_ms += 86_400_000
    assert not await warnings_of_poll(job)
    assert sorted(one["code"] for one in app.all("parties")) == ["001", "002", "003", "900"]


async def test_each_poll_warns_until_the_records_are_written(monkeypatch, erp, app):
    job, app.intercept = SyncJob(monkeypatch, erp, app, CUSTOMERS), failing_creates(500)
    await job.poll()
    app.intercept = lambda _, act: act()
    warning = await warnings_of_poll(job)
    assert "no such language" in warning
    assert len(app.writes()) == 3
    assert not await warnings_of_poll(job)
    assert sorted(one["code"] for one in app.all("parties")) == ["001", "002", "003", "900"]


async def test_a_create_in_doubt_is_a_warning(monkeypatch, erp, app):
    job, app.intercept = SyncJob(monkeypatch, erp, app, CUSTOMERS), failing_creates(500)
    app.add("parties", code="901", name="Ada")
    await job.poll()
    app.intercept = lambda _, act: act()
    await job.poll()
    warning = await warnings_of_poll(job)
    assert "1 of customers waiting for your decision" in warning
    assert "--state in_doubt`" in warning


async def test_the_id_is_written_back_in_the_run_that_creates_or_matches(monkeypatch, erp, app):
    app.add("parties", code="002", name="Bob")
    job = SyncJob(monkeypatch, erp, app, CUSTOMERS)
    assert not await warnings_of_poll(job)
    assert erp.rows("SELECT code, crm_id FROM customers") == [("001", 3), ("002", 2), ("003", 4)]
    assert [one["code"] for one in app.all("parties")] == ["900", "002", "001", "003"]
    await job.agree()
