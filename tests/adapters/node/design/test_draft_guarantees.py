"""A draft's real write keeps the guarantees of the deployed process."""

import json
import sqlite3
from contextlib import asynccontextmanager, closing

import orjson
import pytest

from molecule.engine.operations import record_keys
from molecule.model.codec import payload
from molecule.model.encoding.key_sets import digest
from molecule.model.schemas.design.live_results import StepRun
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.design import test_live_steps
from tests.adapters.node.design.test_live_steps import create, draft, local, run_step, send
from tests.components import postgresql_server

services, shop = test_live_steps.services, test_live_steps.shop

PAY = (
    "{id: it, type: http.request, connection: shop, method: POST, path: '/${path}', "
    "once_per: {payment: id}, output: {into: paid}}"
)
BLOCK = (
    "{id: %s, type: transaction, connection: here, effect_key: '\"order \" & n', steps: ["
    "{id: %s, type: sql.insert, connection: here, table: heads, values: {n: n}, returning: id,"
    " output: {into: saved}}, {id: each, type: split, path: lines},"
    "{id: line, type: sql.insert, connection: here, table: lines,"
    " values: {head: $parent.saved.id, total: qty * price}}]}"
)
HEADER, WHOLE = BLOCK % ("book", "it"), BLOCK % ("it", "header")
ORDER = {"n": 7, "lines": [{"qty": 3, "price": 4.1}, {"qty": 1, "price": 2}]}
LINES = "CREATE TABLE lines (head integer, total numeric(12,2) CHECK (total > 0))"
STORED = "SELECT n, total FROM heads LEFT JOIN lines ON head = id ORDER BY total"


def payment(shop, number, path="pay"):
    return draft(shop.files, PAY, documents=[{"id": number, "path": path}])


def declared(number):
    return c.RecordKey(digest=record_keys.declared_digest("payment", [str(number)]), keep_ms=1_000)


async def verdict_for_execution(api, key):
    """Return what the cluster tells a deployed process that is about to pay a record."""
    await api.node.deploy("deployed")
    activation = c.ActivateVersion(environment="dev", process="deployed", version="v1")
    await api.node.commit_command(activate_version=activation)
    token = await api.node.start("run", process="deployed", environment="dev")
    intent = c.Intent(effect_key="run/it/0", effect="once", record=key)
    outcome = await api.node.commit_command(
        record_intents=c.RecordIntents(execution="run", token=token, intents=[intent])
    )
    ((_, verdict, _, result),) = orjson.loads(outcome.facts["value"])
    return verdict, result


async def test_a_record_is_sent_once_by_drafts_and_executions(api, shop):
    await create(api)
    body = payment(shop, 1)
    first, second = await run_step(api, body), await run_step(api, body)

    sent = await send(api, body, first, model=StepRun)
    refused = [await send(api, body, second, model=StepRun), await run_step(api, body)]

    assert [one["state"] for one in (sent, *refused)] == ["DONE", "ALREADY_SENT", "ALREADY_SENT"]
    assert len(shop.seen) == 1
    assert (await run_step(api, payment(shop, 2)))["request"]["has_key"]
    verdict, result = await verdict_for_execution(api, declared(1))
    assert verdict in ("sent", "differs")
    assert payload.decode_entry(result.encode())["value"][0]["path"] == "/v1/pay"
    assert test_live_steps.SECRET not in result


async def test_a_record_without_an_outcome_stays_in_doubt(api, shop):
    await create(api)
    body = payment(shop, 1, "down")

    assert (await send(api, body, await run_step(api, body)))["state"] == "IN_DOUBT"

    assert "may have sent" in (await run_step(api, body))["error"]["message"]
    assert (await verdict_for_execution(api, declared(1)))[0] == "in_doubt"


async def test_a_refused_record_can_be_sent_again(api, shop):
    await create(api)
    bad, good = payment(shop, 1, "refuses"), payment(shop, 1)

    assert (await send(api, bad, await run_step(api, bad)))["state"] == "FAILED"
    assert (await send(api, good, await run_step(api, good)))["state"] == "DONE"


DEDUP = "{id: new, type: dedup, key: id}"
POST = "{id: %s, type: http.request, connection: shop, method: POST, path: /pay}"


@pytest.mark.parametrize("deployed_name", ["it", "renamed"])
async def test_a_key_from_dedup_is_shared_with_executions(api, shop, deployed_name):
    await create(api)
    body = draft(shop.files, DEDUP, POST % "it")
    preview = await run_step(api, body)

    assert preview["request"]["has_key"]
    assert (await send(api, body, preview))["state"] == "DONE"

    renamed = draft(shop.files, DEDUP, POST % deployed_name) | {"step": deployed_name}
    assert (await api("POST draft-runs/step", renamed))["state"] == "ALREADY_SENT"
    other = draft(shop.files, DEDUP, POST % "it", documents=[{"id": 2}])
    assert (await run_step(api, other))["state"] == "NEEDS_CONFIRMATION"
    assert len(shop.seen) == 1
    key = c.RecordKey(
        digest=digest(f"default\0{digest(b'1').hex()}".encode()),
        keep_ms=1_000,
        step=deployed_name,
        steps=[deployed_name],
        source="default",
    )
    assert (await verdict_for_execution(api, key))[0] in ("differs", "may_repeat")


async def test_a_change_from_diff_is_sent_only_with_a_key_of_its_own(api, shop):
    await create(api)
    diff = "{id: changes, type: diff, by: id}"
    keyed = POST % "it, once_per: {payment: key}"

    refused = await run_step(api, draft(shop.files, diff, POST % "it"))

    assert (refused["error"]["code"], refused["confirmation"]) == ("needs_key", None)
    assert (await run_step(api, draft(shop.files, diff, keyed)))["request"]["has_key"]
    assert not shop.seen


@asynccontextmanager
async def sqlite(folder):
    with closing(sqlite3.connect(folder / "db")) as db:
        db.executescript(f"CREATE TABLE heads (id integer PRIMARY KEY, n integer); {LINES}")

        async def query(statement):
            return db.execute(statement).fetchall()

        yield local("sql", f"{{url: 'sqlite:///{folder}/db'}}"), query


@asynccontextmanager
async def postgresql(_folder):
    async with postgresql_server.running() as server:
        await server.run("CREATE TABLE heads (id serial PRIMARY KEY, n integer)", LINES)

        async def query(statement):
            return (await server.run(statement))[0]

        yield local("sql", server.settings(password="key")), query


@pytest.mark.usefixtures("services")
@pytest.mark.parametrize("database", [sqlite, pytest.param(postgresql, marks=pytest.mark.server)])
async def test_a_transaction_runs_whole_or_is_rolled_back(api, tmp_path, database, monkeypatch):
    monkeypatch.setattr(test_live_steps, "SECRET", postgresql_server.PASSWORD)
    await create(api)

    async def attempt(block, order, **options):
        body = draft(files, block, documents=[order])
        preview = await run_step(api, body)
        assert list(preview["request"]["settings"].values()) == [
            "sql.insert heads",
            "sql.insert lines",
        ]
        return body, await send(api, body | options, preview, model=StepRun)

    async with database(tmp_path) as (files, query):
        body, tried = await attempt(HEADER, ORDER, roll_back=True)
        assert (tried["state"], await query(STORED)) == ("DONE", []), tried
        pins = {name: tried[name] for name in ("answers", "answer_types")}
        effects = (await api("POST draft-runs", body | pins))["effects"]
        assert json.dumps(effects[1]["sent"]) == '{"head": 1, "total": 12.3}'

        bad = {"n": 7, "lines": [{"qty": -1, "price": 1}]}
        for options in ({}, {"roll_back": True}):
            _, failed = await attempt(HEADER, bad, **options)
            assert (failed["state"], await query(STORED)) == ("FAILED", [])
            assert failed["error"]["message"].startswith("step line:")

        for block in (HEADER, WHOLE):  # The second one finds the key of the first.
            assert (await attempt(block, ORDER))[1]["state"] == "DONE"
            assert [(n, float(total)) for n, total in await query(STORED)] == [(7, 2), (7, 12.3)]


async def test_an_assumed_response_lets_a_draft_run_to_its_end(api):
    body = draft(local("sql", "{url: 'sqlite:///absent'}"), HEADER, documents=[ORDER])

    missing = (await api("POST draft-runs", body))["missing_response"]
    outcome = await api("POST draft-runs", body | {"answers": {"it": missing["example"]}})

    assert (missing["is_write"], outcome["state"]) == (True, "COMPLETED")
    assert outcome["effects"][2]["sent"] == {"head": 1, "total": 2}
