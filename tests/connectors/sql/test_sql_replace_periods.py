"""An empty list clears the period that a replacement names, or else the run warns."""

import pytest

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.records import field_counts
from tests.connectors.sql.test_sql_batches import database, rows, target  # noqa: F401
from tests.connectors.sql.test_sql_replace import OLD, _db, stored  # noqa: F401
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SET = "{id: period, type: variable.set, set: {p: '$number($substring($trigger.name, 2, 1))'}}"
READ = "{id: read, type: sql.query, connection: db, statement: 'SELECT id, n FROM t WHERE n < 0'}"
SOME = READ.replace("n < 0", "n = 10")
WRITE = "{id: write, type: sql.replace, connection: db, table: t, %s}"
BY_ROW = WRITE % "where: {id: id}"
LOG = "{id: note, type: log, message: done}"
EMPTY_DOCUMENT = "{id: none, type: map, to: '[]'}"


async def warnings_of_run(db, *steps):
    connections = {"db": ("sql", db.settings), "files": ("file", f"{{root: {db.folder}}}")}
    load = Load(f"steps: [{', '.join(steps)}]", connections)
    properties = {TRIGGER_PROPERTY: {"period": 1, "name": "p-1.csv"}}
    load.input = payload.encode_documents([Document("0", {"id": 1}, properties=properties)])
    outcome = await load.outcome()
    assert (outcome.state, outcome.error) == ("COMPLETED", "")
    warnings = field_counts.warnings(load.node.ended.tally)
    return [one for one in warnings if one.endswith("[skipped_replacement]")]


@pytest.mark.parametrize(
    "value", ["'1'", "$trigger.period", "$variables.p", "'$substring($trigger.name, 2, 1)'"]
)
@pytest.mark.parametrize(("read", "new"), [(READ, []), (SOME, [(1, 10)])], ids=["none", "some"])
async def test_a_period_that_is_known_without_rows_is_replaced(db, value, read, new):
    assert await warnings_of_run(db, SET, read, WRITE % f"where: {{id: {value}}}") == []
    assert await stored(db) == [*new, *OLD[2:]]


@pytest.mark.parametrize(
    "steps",
    [
        [READ, BY_ROW],
        [READ, WRITE % "where: {id: id}, if_empty: clear"],
        [READ, WRITE % "where: {id: id}, when_empty: run"],
        [READ, WRITE % "where: {id: $trigger.misspelled}"],
        [READ, WRITE % "where: {id: $properties.period}"],
        [READ, BY_ROW, "{id: done, type: log, message: done, when_empty: run}"],
        [READ, f"{{id: safe, type: try, body: [{BY_ROW}], finally: [{LOG}]}}"],
        [SOME, "{id: few, type: filter, if: n > 10}", BY_ROW],
        [EMPTY_DOCUMENT, BY_ROW],
        [READ, "{id: write, type: sql.write, connection: db, table: 't${id}', mode: replace}"],
    ],
)
async def test_a_run_warns_if_an_empty_list_leaves_the_old_rows(db, steps):
    (warning,) = await warnings_of_run(db, *steps)
    assert "write, the list was empty, so any old rows remain; to clear them" in warning
    assert await stored(db) == OLD


@pytest.mark.parametrize(
    "steps",
    [
        [READ, WRITE % "where: {id: id}, if_empty: keep"],
        [READ, WRITE % "where: {id: id}, accept_warnings: [skipped_replacement]"],
        [READ, WRITE % "where: {id: id}, children: lines"],
        [READ, WRITE % "where: {id: id}, when: $trigger.period = 2"],
        [
            "{id: list, type: file.list, connection: files, pattern: '*.csv'}",
            "{id: read, type: file.read, connection: files, path: '${path}', format: csv}",
            BY_ROW,
        ],
    ],
)
async def test_a_run_does_not_warn_if_an_empty_list_is_normal(db, steps):
    assert await warnings_of_run(db, *steps) == []
    assert await stored(db) == OLD


async def test_a_period_that_the_list_lacks_keeps_its_rows(db):
    assert await warnings_of_run(db, SOME, BY_ROW) == []
    assert await stored(db) == [(1, 10), *OLD[2:]]


@pytest.mark.parametrize("kept", [1, 1_499])
async def test_empty_parts_of_a_long_list_are_not_an_empty_list(db, kept):
    load = db.load(
        "type: sql.replace, table: t, where: {id: id}",
        rows(),
        between=f"{{id: one, type: filter, if: id = {kept}}}, ",
        limits=Limits(batch_rows=100),
    )
    assert (await load.outcome()).state == "COMPLETED"
    assert field_counts.warnings(load.node.ended.tally) == ()
    assert await stored(db) == sorted([(kept, kept), *(row for row in OLD if row[0] != kept)])
