"""An empty list clears the period that a replacement names without rows."""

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
BY_ROW = WRITE % "where: {id: id}, if_empty: keep"
EMPTY_DOCUMENT = "{id: none, type: map, to: '[]'}"


async def warnings_of_run(db, *steps):
    connections = {"db": ("sql", db.settings), "files": ("file", f"{{root: {db.folder}}}")}
    load = Load(f"steps: [{', '.join(steps)}]", connections)
    properties = {TRIGGER_PROPERTY: {"period": 1, "name": "p-1.csv"}}
    load.input = payload.encode_documents([Document("0", {"id": 1}, properties=properties)])
    outcome = await load.outcome()
    assert (outcome.state, outcome.error) == ("COMPLETED", "")
    return list(field_counts.warnings(load.node.ended.tally))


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
        [READ, WRITE % "where: {id: id}, if_empty: keep, when_empty: run"],
        [READ, WRITE % "where: {id: $trigger.misspelled}"],
        [READ, WRITE % "where: {id: id}, children: lines"],
        [SOME, "{id: few, type: filter, if: n > 10}", BY_ROW],
        [EMPTY_DOCUMENT, BY_ROW],
    ],
)
async def test_an_empty_list_that_names_no_period_leaves_the_old_rows(db, steps):
    assert await warnings_of_run(db, *steps) == []
    assert await stored(db) == OLD


async def test_a_period_that_the_list_lacks_keeps_its_rows(db):
    assert await warnings_of_run(db, SOME, BY_ROW) == []
    assert await stored(db) == [(1, 10), *OLD[2:]]


@pytest.mark.parametrize("kept", [1, 1_499])
async def test_empty_parts_of_a_long_list_are_not_an_empty_list(db, kept):
    load = db.load(
        "type: sql.replace, table: t, where: {id: id}, if_empty: keep",
        rows(),
        between=f"{{id: one, type: filter, if: id = {kept}}}, ",
        limits=Limits(batch_rows=100),
    )
    assert (await load.outcome()).state == "COMPLETED"
    assert field_counts.warnings(load.node.ended.tally) == ()
    assert await stored(db) == sorted([(kept, kept), *(row for row in OLD if row[0] != kept)])
