"""A connection that cannot work fails its step, and makes no record a dead letter."""

import json

import pytest
import pytest_asyncio

from molecule.config import Limits
from tests.components import postgresql_server
from tests.fakes import loads
from tests.fakes.loads import Load
from tests.fakes.scripted_http import serving

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

ROWS = ({"id": 1}, {"id": 2}, {"id": 3})
WRITE = "id: save, type: sql.upsert, connection: db, table: t, match: [id]"
STEPS = f"steps: [{{{WRITE}}}]"
SET_ASIDE = f"{{{WRITE}, on_error: dead_letter}}"
CATCH = "catch: [{steps: [{id: note, type: map, to: {caught: $error.code}}]}]"
OTHER = "catch: [{errors: [data], steps: [{id: end, type: stop}]}]"
LIMITS = Limits(retry_default_first_ms=1)
MESSAGES = {
    "unset": "needs the credential word, which is not set in test: molecule credential set word",
    "database": '"gone" does not exist; create it, or correct the connection\'s `url`',
    "no_password": "set `password` on the connection",
    "wrong_password": "password authentication failed",
}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running() as running:
        await running.run("CREATE TABLE t (id int PRIMARY KEY CHECK (id <> 2))")
        yield running


@pytest.fixture
def run(server, monkeypatch):
    async def outcome(step, mistake="database", *, options="{}", **more):
        settings = {"url": server.url, "password": "env:PGWORD", "tls": "off"}
        match mistake:
            case "unset":
                monkeypatch.delattr(loads._Opened, "new_client")
                settings["password"] = "word"
            case "database":
                settings["url"] = server.url.removesuffix("postgres") + "gone"
            case "no_password":
                del settings["password"]
            case "wrong_password":
                monkeypatch.setitem(loads.SECRETS, "env:PGWORD", "another-word")
        text = f"options: {options}\nsteps: [{step}]"
        connections = {"db": ("sql", json.dumps(settings))}
        return await Load(text, connections, *ROWS, limits=LIMITS, **more).outcome()

    return outcome


@pytest.mark.parametrize("batches", [True, False])
@pytest.mark.parametrize("mistake", MESSAGES)
async def test_the_step_fails_with_the_cause(run, mistake, batches):
    outcome = await run(SET_ASIDE, mistake, batches=batches)
    assert MESSAGES[mistake] in outcome.error
    assert (outcome.state, outcome.dead_letters) == ("FAILED", ())


@pytest.mark.parametrize(
    "step",
    [
        f"{{{WRITE}, on_error: fail_document}}",
        f"{{id: all, type: foreach, on_error: dead_letter, steps: [{{{WRITE}}}]}}",
        f"{{{WRITE}}}",
        f"{{id: all, type: try, on_error: dead_letter, body: [{{{WRITE}}}], {OTHER}}}",
        f"{{id: all, type: foreach, steps: [{{id: t, type: try, body: [{{{WRITE}}}], {OTHER}}}]}}",
        f"{{id: a, type: transaction, connection: db, on_error: dead_letter, {STEPS}}}",
    ],
)
async def test_no_block_sets_the_rows_aside(run, step):
    outcome = await run(step)
    assert MESSAGES["database"] in outcome.error
    assert (outcome.state, outcome.dead_letters) == ("FAILED", ())


async def test_a_bad_row_is_still_set_aside(run, server):
    outcome = await run(SET_ASIDE, None)
    assert [letter.value for letter, *_ in outcome.dead_letters] == [{"id": 2}]
    assert outcome.state == "COMPLETED"
    assert await server.run("SELECT id FROM t ORDER BY id") == [[(1,), (3,)]]


async def test_a_process_can_still_handle_the_error(run):
    continued = await run(f"{{{WRITE}, on_error: continue}}")
    assert (continued.state, continued.values) == ("COMPLETED", list(ROWS))
    caught = await run(f"{{id: all, type: try, each: true, body: [{{{WRITE}}}], {CATCH}}}")
    assert (caught.state, caught.values) == ("COMPLETED", [{"caught": "statement"}] * 3)


@pytest.mark.parametrize(
    ("step", "settings"),
    [
        (f"{{id: all, type: try, body: [{SET_ASIDE}], {CATCH}}}", {}),
        (f"{{id: all, type: foreach, on_error: drop, steps: [{SET_ASIDE}]}}", {}),
        (SET_ASIDE, {"options": "{outage_wait: 0s}"}),
    ],
)
async def test_dead_letters_remain_if_a_block_would_hide_the_failure_or_by_choice(
    run, step, settings
):
    outcome = await run(step, **settings)
    assert (outcome.state, len(outcome.dead_letters)) == ("COMPLETED", 3)


async def test_an_api_without_its_credential_gets_no_request(monkeypatch):
    monkeypatch.delattr(loads._Opened, "new_client")
    step = (
        "{id: a, type: http.request, connection: c, method: PUT, path: /a, on_error: dead_letter}"
    )
    async with serving() as api:
        settings = {"base_url": api.url, "auth": {"type": "bearer"}, "credential": "word"}
        load = Load(f"steps: [{step}]", {"c": ("http", json.dumps(settings))}, *ROWS, limits=LIMITS)
        outcome = await load.outcome()
    assert MESSAGES["unset"] in outcome.error
    assert (outcome.state, outcome.dead_letters, api.requests) == ("FAILED", (), [])


@pytest.mark.parametrize(
    ("code", "state", "count"), [("NoSuchBucket", "FAILED", 0), ("NoSuchKey", "COMPLETED", 3)]
)
async def test_a_missing_bucket_fails_the_step_unlike_a_missing_object(code, state, count):
    step = "{id: a, type: object.get, connection: c, path: '${id}.json', on_error: dead_letter}"
    async with serving() as store:
        for _ in range(10):
            store.respond(f"<Error><Code>{code}</Code></Error>".encode(), 404, "application/xml")
        settings = {"url": "s3://lake", "endpoint": store.url, "tls": "off", "anonymous": True}
        load = Load(f"steps: [{step}]", {"c": ("object", json.dumps(settings))}, *ROWS)
        outcome = await load.outcome()
    assert (outcome.state, len(outcome.dead_letters)) == (state, count)
