"""Incremental loads with `cursor`, against real databases, through the worker's runner."""

import pytest
import pytest_asyncio

from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.saved_cursors import SavedCursor
from molecule.connectors.sql.polling import delivered_rows
from tests.components.faults import faults_of
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql.test_sql_long_queries import COUNT, NUMBERS, steps
from tests.fakes.loads import Load
from tests.unit.migrations.test_sql_cursors import MISREAD

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database = test_sql_batches.database


class Source:
    """A table, and the baselines that the cluster keeps between executions."""

    def __init__(self, database):
        self.settings, self.run = database
        self.baselines, self.store = {}, {}

    async def insert(self, *rows):
        values = (f"({id_}, '2026-03-01 {at}')" if at else f"({id_}, NULL)" for id_, at in rows)
        await self.run(f"INSERT INTO s VALUES {', '.join(values)}")

    def load(self, statement="SELECT * FROM s", *inputs, then="", **fields):
        process = steps(statement, **{"cursor": "at", **fields})[:-1] + then + "]"
        load = Load(process, {"db": ("sql", self.settings)}, *inputs)
        load.node.store, load.node.baselines = self.store, self.baselines
        return load

    async def finish(self, load):
        self.outcome = await load.outcome()
        return sorted(row["id"] for row in self.outcome.values if "id" in row)

    async def ids(self, *arguments, **fields):
        return await self.finish(self.load(*arguments, **fields))


@pytest_asyncio.fixture(loop_scope="module")
async def source(database):
    made = Source(database)
    await made.run("DROP TABLE IF EXISTS s")
    await made.run("CREATE TABLE s (id integer, at timestamp NULL)")
    return made


async def test_later_loads_read_changes_ties_and_nulls(source):
    assert await source.ids() == []
    await source.insert((1, "09:00:00"), (2, "10:00:00"), (3, None))
    assert await source.ids() == [1, 2, 3]
    assert await source.ids() == []
    await source.insert((4, "10:00:00"), (5, "11:00:00"))
    assert await source.ids() == [4, 5]
    await source.run("DELETE FROM s WHERE id IN (3, 5)")
    assert await source.ids() == []
    assert await source.ids(rows="all") == []
    assert source.outcome.values == [[]]


async def test_a_cursor_with_the_fingerprint_of_0_8_continues(source, monkeypatch):
    dialect = next((one for one in ("postgres", "sqlite") if one in source.settings), "mysql")
    statement, former = next(iter(MISREAD[dialect].items()))
    await source.insert((1, "09:00:00"))
    with monkeypatch.context() as patch:
        patch.setattr(Statement, "fingerprint", lambda _: former)
        assert await source.ids(statement) == [1]
    await source.insert((2, "10:00:00"))
    assert await source.ids(statement) == [2]
    assert await source.ids(statement) == []


@pytest.mark.parametrize("fields", [{}, {"lookback": "2h"}])
@pytest.mark.parametrize("at", ["10:00:00", "10:00:00.5", None])
async def test_a_row_comes_again_only_if_it_has_changed(source, at, fields):
    await source.insert((1, at), (2, at))
    assert await source.ids(**fields) == [1, 2]
    for old, new in ((2, 3), (3, 2)):
        assert await source.ids(**fields) == []
        await source.run(f"UPDATE s SET id = {new} WHERE id = {old}")
        assert await source.ids(**fields) == [new]
    await source.insert((1, at))
    assert await source.ids(**fields) == [1]


@pytest.mark.parametrize(
    ("ids", "expected"), [({2, 3}, [2, 3, 4, 5]), ({3, 4}, [3, 4, 5]), ({4}, [1, 2, 3, 4, 5])]
)
async def test_a_repeated_load_has_the_delivered_rows_and_keeps_the_cursor(source, ids, expected):
    await source.insert((1, "09:00:00"), (2, "10:00:00.5"), (3, "11:00:00"), (4, None))
    await source.ids()
    rows = [row for row in source.outcome.values if row["id"] in ids]
    await source.insert((5, "12:00:00"))
    load = source.load()
    query = load.packages.opened.process.definition.steps[0].component
    query.repeats_from = query.for_repeat(rows).repeats_from
    assert await source.finish(load) == expected
    assert await source.ids() == [5]


async def test_a_list_in_one_document_leaves_out_the_same_rows(source):
    await source.insert((1, "10:00:00"))
    await source.ids()
    await source.insert((2, "10:00:00"))
    await source.ids(rows="all")
    assert [[row["id"] for row in rows] for rows in source.outcome.values] == [[2]]
    assert await source.ids() == []


async def test_an_overlap_beyond_the_limit_repeats_its_oldest_rows(source, monkeypatch):
    monkeypatch.setattr(delivered_rows, "_ROWS_MAX", 2)
    await source.insert((1, "09:00:00"), (2, "09:30:00"), (3, "10:00:00"))
    load = source.load(lookback="2h")
    await source.finish(load)
    assert "may repeat unchanged records" in load.warnings
    assert await source.ids(lookback="2h") == [1]


@pytest.mark.parametrize("order", ["id", "id DESC", "id % 7, id"])
@pytest.mark.parametrize("held", [0, 1 << 24])
async def test_a_long_overlap_is_recognised_in_any_order(source, monkeypatch, order, held):
    monkeypatch.setattr(delivered_rows, "_HELD_BYTES_MAX", held)
    statement = f"SELECT * FROM ({NUMBERS}) n ORDER BY {order}"
    assert len(await source.ids(statement, cursor="id", lookback=2_500)) == COUNT
    assert await source.ids(statement, cursor="id", lookback=2_500) == []


async def test_later_loads_keep_the_order_of_the_statement(source):
    for statement in (
        "SELECT * FROM s ORDER BY at, s.id DESC -- newest first",
        "WITH c AS (SELECT id AS n, at FROM s) SELECT c.n AS id, at FROM c ORDER BY c.n DESC, -n",
    ):
        for at in ("10:00:00", "11:00:00"):
            await source.run("DELETE FROM s")
            await source.insert((2, at), (1, at), (3, at))
            await source.ids(statement)
            assert [row["id"] for row in source.outcome.values] == [3, 2, 1]


async def test_a_stored_cursor_with_only_its_highest_value_continues(source, monkeypatch):
    submit = SavedCursor.submit

    async def submit_value(self, state):
        await submit(self, {name: state[name] for name in ("settings", "value")})

    await source.insert((1, "09:00:00"), (2, "09:55:00"), (3, "10:00:00"))
    with monkeypatch.context() as patch:
        patch.setattr(SavedCursor, "submit", submit_value)
        await source.ids(lookback="10m")
    await source.insert((4, "11:00:00"))
    assert await source.ids(lookback="10m") == [2, 3, 4]
    await source.insert((5, "09:52:00"))
    assert await source.ids(lookback="10m") == [5]


async def test_a_lookback_finds_rows_that_were_committed_late(source):
    await source.insert((1, "10:00:00"))
    await source.ids(lookback="10m")
    await source.insert((2, "09:50:00"))
    assert await source.ids(lookback="10m") == [2]
    assert await source.ids(lookback="10m") == []


async def test_a_late_commit_is_found_without_a_lookback(source):
    await source.insert((1, "08:00:00"), (2, "09:00:00"), (3, "10:00:00"))
    await source.ids()
    await source.insert((4, "09:00:00"))
    assert await source.ids() == [4]
    assert await source.ids() == []
    await source.insert((5, "08:00:00"))
    assert await source.ids() == [5]


async def test_an_outlier_hides_no_later_row(source):
    await source.insert((1, None), (999_999, None))
    await source.ids(cursor="id")
    await source.insert((2, None))
    assert await source.ids(cursor="id") == [2]


async def test_a_future_time_does_not_become_the_cursor(source):
    await source.insert((1, "09:00:00"))
    await source.run("INSERT INTO s VALUES (2, '2037-12-31 00:00:00')")
    load = source.load()
    assert await source.finish(load) == [1, 2]
    assert "1 rows in the future" in str(load.node.ended)
    await source.insert((3, "10:00:00"))
    assert await source.ids() == [3]


@pytest.mark.parametrize(("saved", "ids"), [("2026-03-01", [2]), ("2999-03-01", [1, 2])])
async def test_a_cursor_of_the_previous_format_applies_unless_it_is_in_the_future(
    source, saved, ids
):
    await source.insert((1, "09:00:00"), (2, "10:00:00"))
    await source.ids()
    (name,), load = source.baselines, source.load()
    state = load.node.keep(f'{{"settings":["at",null],"value":"{saved} 10:00:00"}}'.encode())
    source.baselines[name] = f"{state.digest} {state.size_bytes}"
    assert await source.finish(load) == ids
    assert await source.ids() == []


async def test_a_changed_statement_reads_everything_again(source):
    await source.insert((1, "09:00:00"), (2, "10:00:00"))
    await source.ids()
    assert await source.ids("SELECT *   FROM s /* all */;") == []
    assert await source.ids("SELECT s.*, 1 AS more FROM s") == [1, 2]


async def test_only_a_limit_on_the_result_is_refused(source):
    await source.insert((1, "09:00:00"))
    for statement in ("SELECT * FROM s LIMIT 5", "SELECT * FROM (SELECT * FROM s limit 5) t"):
        await source.ids(statement)
        assert "remove LIMIT" in source.outcome.error
    assert await source.ids("SELECT s.*, (SELECT 'LIMIT 2' FROM s LIMIT 1) AS x FROM s") == [1]


async def test_the_column_may_have_any_name(source):
    await source.insert((1, "09:00:00"), (2, "10:00:00"))
    statement = 'SELECT id, at AS "Geändert :am" FROM s'
    assert await source.ids(statement, cursor="geändert :AM") == [1, 2]
    assert await source.ids(statement, cursor="geändert :AM") == []


async def test_a_long_result_saves_its_highest_number(source):
    assert len(await source.ids(f"{NUMBERS};", cursor="id", lookback=2)) == COUNT
    load = source.load(f"{NUMBERS};", cursor="id", lookback=2)
    assert await source.finish(load) == []
    assert f"id from {COUNT - 3}, new cursor {COUNT - 1}" in str(load.node.ended)


async def test_changing_since_resets_the_cursor(source):
    await source.insert((1, None), (2, None), (3, None))
    assert await source.ids(cursor="id", since=2) == [2, 3]
    assert await source.ids(cursor="id", since=2) == []
    assert await source.ids(cursor="id", since=0) == [1, 2, 3]


async def test_a_failed_load_or_query_keeps_the_cursor(source):
    await source.insert((1, "09:00:00"), (2, "10:00:00"))
    await source.ids()
    await source.insert((3, "11:00:00"))
    await source.ids(then=", {id: fail, type: raise, code: BROKEN, message: broken}")
    assert source.outcome.state == "FAILED"
    await source.ids("SELECT * FROM missing", on_error="continue")
    assert source.outcome.state == "COMPLETED"
    assert await source.ids() == [3]


async def test_each_parameter_value_has_its_own_cursor(source):
    await source.insert((1, "08:00:00"), (2, "12:00:00"), (3, "09:00:00"))
    arguments = ("SELECT * FROM s WHERE id % 2 = :odd", {"odd": 1}, {"odd": 0})
    assert await source.ids(*arguments, parameters={"odd": "odd"}) == [1, 2, 3]
    await source.insert((5, "10:00:00"))
    assert await source.ids(*arguments, parameters={"odd": "odd"}) == [5]


async def test_a_failover_keeps_the_lower_bound_despite_an_overlapping_load(source):
    await source.insert((1, "09:00:00"), (2, "10:00:00"))
    load = source.load()
    load.die_at(lambda message: load.attempts == 1 and "end_attempt" in str(message), before=True)
    await load.attempt()
    await source.ids()
    assert await source.finish(load) == [1, 2]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"cursor": "other"}, "has no column other, only id, at, name"),
        ({"cursor": "name"}, "cursor: name "),
        ({"lookback": 5}, "must be a duration"),
        ({"cursor": "id", "lookback": "5m"}, "must be a number"),
    ],
)
async def test_an_unsuitable_column_fails_the_first_load(source, fields, message):
    await source.insert((1, "09:00:00"))
    await source.ids("SELECT s.*, 'x' AS name FROM s", **fields)
    assert message in source.outcome.error


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ("lookback: 5m", "requires `cursor`"),
        ("cursor: at, lookback: -1", "must be a duration"),
        ("cursor: at, since: 2026-13-01", "since: must be"),
    ],
)
async def test_invalid_settings_are_reported(fields, message):
    config = f"{{id: q, type: sql.query, connection: c, statement: SELECT 1, {fields}}}"
    assert message in str(faults_of(config))
