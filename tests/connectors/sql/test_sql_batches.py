"""SQL writes of many documents, against real databases, through the worker's runner."""

import itertools
import json
import sqlite3
from contextlib import closing

import pytest
import pytest_asyncio

from molecule.connectors.sql.write_operation import WriteOperation
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components import postgresql_server
from tests.connectors import mariadb_server, named_database
from tests.fakes.loads import Load
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

ROWS = 1_500
BAD = (0, 700, 701, 1_499)
ORIGIN = "e0000000000000000000a"
READ = "{id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"


@pytest_asyncio.fixture(
    loop_scope="module",
    scope="module",
    params=["named"] if named_database.SETTINGS else ["postgres", "mariadb", "sqlite"],
)
async def database(request, tmp_path_factory):
    """Yield the connection's settings, and a function that runs a statement."""
    if request.param == "named":
        async with named_database.connected() as named:
            yield named
    elif request.param == "postgres":
        async with postgresql_server.running() as server:
            yield server.settings(), server.run
    elif request.param == "mariadb":
        async with mariadb_server.running() as server:
            yield (
                mariadb_server.settings(server),
                lambda sql: mariadb_server.query(server.port, sql),
            )
    else:
        path = tmp_path_factory.mktemp("sqlite") / "load.db"

        async def run(sql):
            with closing(sqlite3.connect(path)) as connection, connection:
                return [connection.execute(sql).fetchall()]

        yield f'{{url: "sqlite:///{path}"}}', run


class Target:
    def __init__(self, database, folder):
        self.settings, self._run = database
        self.folder, self._retries = folder, itertools.count(2)

    async def run(self, sql):
        return [tuple(row) for row in (await self._run(sql))[0]]

    async def ids(self):
        return [row[0] for row in await self.run("SELECT id FROM t ORDER BY id")]

    def load(self, write, rows, *, between="", head="", origin="", loops=False, **options):
        (self.folder / "rows.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
        step = f"{{id: write, connection: db, {write}}}"
        if loops:
            step = f"{{id: each, type: foreach, steps: [{step}]}}"
        connections = {"files": ("file", f"{{root: {self.folder}}}"), "db": ("sql", self.settings)}
        load = Load(f"{head}steps: [{READ}, {between}{step}]", connections, **options)
        if origin:
            load.origin, load.execution = origin, f"e{next(self._retries)}"
        return load


@pytest_asyncio.fixture(loop_scope="module")
async def target(database, tmp_path):
    made = Target(database, tmp_path)
    await made.run("DROP TABLE IF EXISTS t")
    await made.run("DROP TABLE IF EXISTS molecule_effects")
    await made.run("DROP TABLE IF EXISTS molecule_answers")
    await made.run(
        "CREATE TABLE t (id integer, n integer CHECK (n >= 0), s varchar(9) DEFAULT 'd')"
    )
    await made.run("CREATE INDEX t_id ON t (id)")
    return made


def rows(bad=(), count=ROWS):
    return [{"id": n, "n": ("x" if n % 2 else -1) if n in bad else n} for n in range(count)]


INSERT = "type: sql.insert, table: t, exactly_once: true"
WRITES = {
    "insert": INSERT,
    "once": "type: sql.insert, table: t",
    "upsert": "type: sql.upsert, table: t, match: id, values: {id: id, n: n}, exactly_once: true",
}


@pytest.mark.parametrize("write", WRITES)
async def test_bad_rows_are_set_aside_with_their_own_errors(target, write):
    outcome = await target.load(f"{WRITES[write]}, on_error: dead_letter", rows(BAD)).outcome()
    good = [n for n in range(ROWS) if n not in BAD]
    assert await target.ids() == good
    assert [document.id for document in outcome.documents] == [f"0.{n}" for n in good]
    only_bad = [row for row in rows(BAD) if row["id"] in BAD]
    alone = await target.load(
        f"{WRITES[write]}, on_error: dead_letter", only_bad, batches=False, origin=ORIGIN
    ).outcome()
    assert [letter[0].id for letter in outcome.dead_letters] == [f"0.{n}" for n in BAD]
    assert [(one[0].value, one[2]) for one in outcome.dead_letters] == [
        (one[0].value, one[2]) for one in alone.dead_letters
    ]


@pytest.mark.parametrize("count", [ROWS, 900])
async def test_nothing_is_written_after_the_row_that_fails_the_step(target, count):
    outcome = await target.load(f"{INSERT}, on_error: fail", rows({700}, count)).outcome()
    assert outcome.state == "FAILED"
    assert await target.ids() == list(range(700))


@pytest.mark.parametrize("between", ["", "{id: m, type: map, to: {id: id, n: '$add(n, 1)'}}, "])
async def test_by_default_a_bad_row_fails_alone(target, between):
    outcome = await target.load(INSERT, rows({1_499}), between=between).outcome()
    assert (outcome.state, len(outcome.dead_letters)) == ("FAILED", 1)
    assert await target.ids() == [n for n in range(ROWS) if n != 1_499]


async def test_a_failure_in_an_earlier_step_prevents_all_writes(target):
    check = "{id: m, type: map, to: {id: id, n: '$add(n, 1)'}, on_error: fail}, "
    outcome = await target.load(INSERT, rows({1_499}), between=check).outcome()
    assert (outcome.state, await target.ids()) == ("FAILED", [])


async def test_a_batch_has_few_keys_and_a_retry_writes_only_the_missing_rows(target):
    odd = "{id: f, type: filter, if: id % 5 != 1}, "
    write = f"{INSERT}, on_error: dead_letter"
    await target.load(write, rows({700}), between=odd, origin=ORIGIN).outcome()
    assert (await target.run("SELECT count(*) FROM molecule_effects"))[0][0] < 40
    # The file is corrected, the filter is gone, and a short list is divided differently.
    await target.load(write, rows(count=2), origin=ORIGIN).outcome()
    await target.load(write, rows(count=1), origin=ORIGIN).outcome()
    await target.load(write, rows(), origin=ORIGIN).outcome()
    assert await target.ids() == list(range(ROWS))


async def test_rows_that_were_written_one_at_a_time_are_not_written_again(target):
    await target.load(INSERT, rows(count=20), origin=ORIGIN, batches=False).outcome()
    await target.load(INSERT, rows(), origin=ORIGIN).outcome()
    assert await target.ids() == list(range(ROWS))


async def test_a_custom_effect_key_is_written_once(target):
    write = f"{INSERT}, effect_key: id % 1000, when: id != 3"
    await target.load(write, rows()).outcome()
    assert await target.ids() == [n for n in range(1_000) if n != 3] + [1_003]


async def test_repeated_keys_and_omitted_columns_give_the_rows_of_single_upserts(target):
    given = [{"id": n % 40, "n": n} | ({"s": f"s{n}"} if n % 7 == 0 else {}) for n in range(120)]
    tables = []
    for batches in (True, False):
        await target.run("DELETE FROM t")
        await target.load("type: sql.upsert, table: t, match: id", given, batches=batches).outcome()
        tables.append(await target.run("SELECT * FROM t ORDER BY id"))
    assert tables[0] == tables[1]
    assert len(tables[0]) == 40


async def test_deletes_and_statements_share_transactions_too(target):
    await target.load(INSERT, rows(count=60)).outcome()
    update = "type: sql.execute, statement: 'UPDATE t SET n = n + 1 WHERE id = :id'"
    await target.load(
        f"{update}, parameters: {{id: id}}, exactly_once: true", rows(count=50), origin=ORIGIN
    ).outcome()
    await target.load("type: sql.delete, table: t, match: id", rows(count=48)).outcome()
    assert (await target.run("SELECT id, n FROM t ORDER BY id"))[:3] == [
        (48, 49),
        (49, 50),
        (50, 50),
    ]


def fail_after_commit(monkeypatch, error, number):
    original, calls = WriteOperation.perform_rows, []

    async def perform_rows(*arguments):
        calls.append(await original(*arguments))
        if len(calls) == number:
            raise error
        return calls[-1]

    monkeypatch.setattr(WriteOperation, "perform_rows", perform_rows)


@pytest.mark.parametrize(
    "error",
    [
        OwnerDied(),
        StepError("timed out", error_class=ErrorClass.TRANSIENT_UNKNOWN, error_code="timed_out"),
    ],
    ids=["owner died", "outcome unknown"],
)
async def test_each_row_is_written_once_when_a_commit_is_not_acknowledged(
    target, monkeypatch, error
):
    fail_after_commit(monkeypatch, error, 2)
    outcome = await target.load(INSERT, rows()).outcome()
    assert (outcome.state, len(outcome.documents)) == ("COMPLETED", ROWS)
    assert await target.ids() == list(range(ROWS))


@pytest.mark.parametrize(("resolution", "letters"), [("done", 0), ("fail", 500)])
async def test_a_once_batch_is_in_doubt_as_a_whole(target, monkeypatch, resolution, letters):
    fail_after_commit(monkeypatch, OwnerDied(), 2)
    load = target.load(WRITES["once"], rows())
    assert (await load.outcome()).state == "IN_DOUBT"
    assert await target.ids() == list(range(1_000))
    ((key, (intent, _)),) = load.node.intents.items()
    assert intent.target == "db: sql.insert: 500 documents in one transaction"
    load.node.intents[key] = (intent, resolution)
    outcome = await load.outcome()
    assert await target.ids() == list(range(ROWS))
    assert [one[0].id for one in outcome.dead_letters] == [f"0.{500 + n}" for n in range(letters)]


@pytest.mark.parametrize("database", ["mariadb"], indirect=True)
async def test_a_table_without_transactions_gets_each_row_once(target):
    await target.run("ALTER TABLE t ENGINE = MyISAM")
    await target.load(f"{WRITES['once']}, on_error: drop", rows({5}, 1_010)).outcome()
    assert await target.ids() == [n for n in range(1_010) if n != 5]
