"""A statement that changes no rows of a real SQLite file is reported, unless that is expected."""

import json
import sqlite3
from contextlib import closing

import pytest

from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.rehearsal import suite
from molecule.rehearsal.mock_targets import MockTargets
from tests.components.builders import a_call, a_client, a_step
from tests.unit.definition.mistakes.test_beginner_mistakes import repository
from tests.unit.rehearsal.case_runner import REGISTRY

STEP = "{id: w, type: sql.execute, connection: store, statement: '%s', parameters: {e: email}%s}"
UPDATE = "UPDATE people SET tier = 2 WHERE email = :e"
DELETE = "DELETE FROM people WHERE email = :e"
NO_ROWS = "changed no rows for a document"


@pytest.fixture
async def client(tmp_path):
    with closing(sqlite3.connect(tmp_path / "a.db")) as database, database:
        database.execute("CREATE TABLE people (email TEXT UNIQUE, tier INTEGER)")
        database.execute("INSERT INTO people VALUES ('ann', 1), ('bob', 1)")
    opened = a_client("sql", f'{{url: "sqlite:///{tmp_path}/a.db"}}')
    await opened.open()
    yield opened
    await opened.close()


@pytest.mark.parametrize(
    ("steps", "email", "advice"),
    [
        (STEP % (UPDATE, ""), "Ann", NO_ROWS),
        (STEP % (UPDATE, ", exactly_once: true"), "Ann", NO_ROWS),
        (STEP % (UPDATE, ""), None, NO_ROWS),
        (STEP % ("UPDATE people SET tier = :e", ""), 3, "no WHERE"),
        (STEP % (UPDATE, ""), "ann", ""),
        (STEP % (UPDATE + " AND tier = 0", ""), "ann", ""),
        (STEP % ("DELETE FROM people WHERE email < :e", ""), "a", ""),
        (STEP % (DELETE, ""), "Ann", ""),
        (STEP % ("INSERT INTO people VALUES (:e, 1) ON CONFLICT DO NOTHING", ""), "ann", ""),
        (STEP % (UPDATE, ", accept_warnings: [unchecked_row_count]"), "Ann", ""),
        (
            STEP % (UPDATE, ", output: {into: n}") + "\n- {id: f, type: filter, if: n.rows > 0}",
            "x",
            "",
        ),
    ],
)
async def test_a_run_reports_an_unexpected_miss(client, monkeypatch, steps, email, advice):
    mocked = MockTargets.perform

    async def perform(targets, item, call):
        if item.step.type != "sql.execute":
            return await mocked(targets, item, call)
        return await item.step.component.perform(client, item.request, a_call())

    monkeypatch.setattr(MockTargets, "perform", perform)
    case = {"name": "it", "input": [{"email": email}], "expect": {"state": "COMPLETED"}}
    cases = {"tests/p.yaml": json.dumps({"process": "p", "cases": [case]}).encode()}
    (result,) = (await suite.run(repository(f"- {steps}") | cases, REGISTRY, Limits())).results
    assert result.problems == ()
    assert [advice in one for one in result.warnings] == [True] * bool(advice)


@pytest.mark.parametrize(("email", "codes"), [("Ann", ["unchecked_row_count"]), ("ann", [])])
async def test_one_miss_in_a_batch_is_a_doubt(client, email, codes):
    operation = a_step(
        f"type: sql.execute\nconnection: w\nstatement: {UPDATE}\nparameters: {{e: e}}"
    ).component
    rows = Rows.of_values([{"e": "ann"}, {"e": email}])
    reply = await operation.perform_rows(client, rows, a_call())
    assert [one.code for one in operation.find_doubts(reply)] == codes
