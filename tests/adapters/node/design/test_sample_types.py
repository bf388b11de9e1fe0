"""A sample from a live step keeps its types in draft runs, previews and test cases."""

import base64
import hashlib
import json
import sqlite3
from contextlib import asynccontextmanager, closing

import pytest

from molecule.design import sample_types
from molecule.model.schemas.design.live_results import TriggerSample
from molecule.model.types.typed_values import tagged
from tests.adapters.node.design import test_live_steps
from tests.adapters.node.design.test_live_steps import draft, local, run_step, services
from tests.components import postgresql_server

__all__ = ["services"]
pytestmark = pytest.mark.usefixtures("_password", "services")

SETUP = (
    "CREATE TABLE rates (id INTEGER PRIMARY KEY, rate NUMERIC(8,2))",
    "INSERT INTO rates VALUES (1, 10.05), (2, 0.35)",
)
AMOUNT = "$round_half_up(hours * row.rate, 2)"
MAP = f"{{id: bill, type: map, to: {{amount: '{AMOUNT}'}}}}"
QUERY = "type: sql.query, statement: 'SELECT * FROM rates WHERE id = :id', parameters: {id: id}"
HOURS = [{"id": 1, "hours": 1.5}, {"id": 2, "hours": 0.7}]
BILLED = [{"amount": "15.08"}, {"amount": "0.25"}]


@pytest.fixture
def _password(monkeypatch):
    monkeypatch.setattr(test_live_steps, "SECRET", postgresql_server.PASSWORD)


@asynccontextmanager
async def sqlite(folder):
    with closing(sqlite3.connect(folder / "db")) as connection:
        connection.executescript(";".join(SETUP))
    yield local("sql", f"{{url: 'sqlite:///{folder}/db'}}")


@asynccontextmanager
async def postgresql(_folder):
    async with postgresql_server.running() as server:
        await server.run(*SETUP)
        yield local("sql", server.settings(password="key"))


DATABASES = [sqlite, pytest.param(postgresql, marks=pytest.mark.server)]


async def run_case(api, body, case):
    text = json.dumps({"process": "p", "cases": [{"name": "bills", **case}]})
    return await api("POST draft-runs/tests", {"files": body["files"] | {"tests/p.yaml": text}})


@pytest.mark.parametrize("database", DATABASES)
async def test_pinned_rows_keep_their_decimals(api, tmp_path, database):
    reads = [
        QUERY.replace("sql.query", "sql.lookup"),
        QUERY,
        f"{QUERY}, rows: one",
        f"{QUERY}, rows: all",
    ]
    async with database(tmp_path) as files:
        for read in reads:
            step = f"{{id: it, connection: here, {read}, output: {{into: row}}}}"
            body = draft(files, step, MAP, documents=HOURS)
            ran = await run_step(api, body)
            assert ran["state"] == "DONE", ran
            pins = {name: ran[name] for name in ("answers", "answer_types")}

            outcome = await api("POST draft-runs", body | pins)
            assert outcome["result"] == BILLED, (read, pins, outcome["error"])

            shown = outcome["steps"]["bill"]["input"]["documents"][0]
            preview = {"document": shown["value"], "types": shown["types"]}
            preview["expressions"] = [{"kind": "expression", "source": AMOUNT}]
            (result,) = (await api("POST expressions/evaluate", preview))["results"]
            assert result["value"] == "15.08"

            case = {"input": HOURS, **pins, "expect": {"documents": BILLED}}
            assert (await run_case(api, body, case))["cases"][0]["problems"] == []


@pytest.mark.parametrize("database", DATABASES)
async def test_a_previewed_write_uses_the_types_of_the_read_before_it(api, tmp_path, database):
    read = "{id: read, type: sql.query, connection: here, statement: 'SELECT * FROM rates'}"
    triple = "{id: triple, type: map, to: {id: id, rate: rate * 3}}"
    write = "{id: it, type: sql.upsert, connection: here, table: rates, match: [id]}"
    async with database(tmp_path) as files:
        ran = await run_step(api, draft(files, read, triple, write))

    assert str(json.loads(ran["request"]["content"])["rate"]) == "30.15"


@pytest.mark.parametrize("database", DATABASES)
async def test_a_trigger_sample_keeps_its_decimals(api, tmp_path, database):
    watch = "{type: sql.watch, connection: here, table: rates, key: id}"
    async with database(tmp_path) as files:
        body = draft(files, "{id: a, type: map, to: {total: rate * 3}}", trigger=watch)
        del body["documents"]
        sample = await api("POST draft-runs/trigger", body, model=TriggerSample)

    typed = {name: sample[name] for name in ("documents", "input_types")}
    expected = [{"total": 30.15}, {"total": 1.05}]
    assert (await api("POST draft-runs", body | typed))["result"] == expected
    case = {"input": typed.pop("documents"), **typed, "expect": {"documents": expected}}
    assert (await run_case(api, body, case))["cases"][0]["problems"] == []


@pytest.mark.parametrize("database", DATABASES)
async def test_the_key_in_a_trigger_sample_keeps_its_type(api, tmp_path, database):
    watch = "{type: sql.watch, connection: here, table: rates, key: rate}"
    source = "$type($trigger.key)"
    async with database(tmp_path) as files:
        body = draft(files, f"{{id: a, type: map, to: {{kind: '{source}'}}}}", trigger=watch)
        del body["documents"]
        sample = await api("POST draft-runs/trigger", body, model=TriggerSample)

    typed = {name: sample[name] for name in ("trigger", "trigger_types")}
    expected = [{"kind": "number"}]
    assert (await api("POST draft-runs", body | typed | {"documents": [{}]}))["result"] == expected
    case = {"input": [{}], **typed, "expect": {"documents": expected}}
    assert (await run_case(api, body, case))["cases"][0]["problems"] == []
    preview = {
        "document": {},
        "variables": {"trigger": sample["trigger"]},
        "types": {"trigger": sample["trigger_types"]},
        "expressions": [{"kind": "expression", "source": source}],
    }
    assert (await api("POST expressions/evaluate", preview))["results"][0]["value"] == "number"


async def test_stated_timestamps_compare_as_instants(api):
    body = draft(
        local("sql", "{url: 'sqlite://'}"),
        f"{{id: it, connection: here, {QUERY}}}",
        "{id: a, type: map, to: {is_late: sent > due}}",
    )
    body["answers"] = {"it": {"sent": "2026-03-01T10:00:00+02:00", "due": "2026-03-01T09:00:00Z"}}
    types = {"answer_types": {"it": {"sent": "timestamptz", "due": "timestamptz"}}}

    assert (await api("POST draft-runs", body | types))["result"] == [{"is_late": False}]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"input_types": {"rate": 2}}, "must map each field to its type"),
        ({"input_types": {"row": "{rate"}}, "must map each field to its type"),
        ({"input": ["?"], "input_types": {"[]": "bytea"}}, "is not base64"),
        ({"answer_types": {"gone": {}}}, "has no step gone"),
        ({"answer_types": {"bill": {}}}, "are not rows"),
    ],
)
async def test_types_that_cannot_apply_are_refused(api, fields, message):
    (finding,) = (await run_case(api, draft({}, MAP), fields | {"expect": {}}))["findings"]

    assert message in finding["message"]


PHOTO = b"\xff\x00photo"
HASH = "{id: hash, type: data.hash%s}"


async def test_pinned_bytes_reach_a_later_step_and_its_preview(api, tmp_path):
    read = "{id: it, type: sql.query, connection: here, statement: SELECT photo FROM photos}"
    with closing(sqlite3.connect(tmp_path / "db")) as database, database:
        database.execute("CREATE TABLE photos AS SELECT ? AS photo", (PHOTO,))
    files = local("sql", f"{{url: 'sqlite:///{tmp_path}/db'}}")
    body = draft(files, read, HASH % ", from: photo, output: {into: sum}")
    ran = await run_step(api, body)
    assert ran["state"] == "DONE", ran

    outcome = await api(
        "POST draft-runs", body | {at: ran[at] for at in ("answers", "answer_types")}
    )

    assert hashlib.sha256(PHOTO).hexdigest() in json.dumps(outcome)
    shown = outcome["steps"]["hash"]["input"]["documents"][0]
    assert shown["value"] == {"photo": base64.b64encode(PHOTO).decode()}
    assert shown["types"]["value"] == {"photo": "bytea"}


@pytest.mark.parametrize("is_watched", [False, True])
async def test_a_sampled_binary_file_is_written_unchanged(api, tmp_path, is_watched):
    (tmp_path / "a.jpg").write_bytes(PHOTO)
    files = local("file", f"{{root: '{tmp_path}'}}")
    target = "path: b.png, format: bytes, on_same_path: overwrite"
    write = f"{{id: it, type: file.write, connection: here, {target}}}"
    if is_watched:
        after = "after: {completed: {move: done/}, failed: {move: failed/}}"
        watch = f"{{type: file.watch, connection: here, pattern: '*.jpg', format: bytes, {after}}}"
        body = draft(files, write, trigger=watch)
        del body["documents"]
        sample = await api("POST draft-runs/trigger", body, model=TriggerSample)
        body |= {name: sample[name] for name in ("documents", "input_types")}
    else:
        read = "{id: read, type: file.read, connection: here, path: a.jpg, format: bytes}"
        body = draft(files, read, write)

    preview = await run_step(api, body)

    assert base64.b64decode(preview["request"]["content"]) == PHOTO


def test_tags_and_bytes_count_as_types():
    row = {"rate": tagged("1.50", "numeric"), "photo": b"abc", "day": "2026-03-01"}
    types = {"rate": "numeric", "photo": "bytea", "day": "date"}

    assert sample_types.shared_by([(row, {"day": "date"})]) == types
