"""A `transaction` block writes each invoice whole or not at all, on real databases."""

import asyncio
import re

import pytest
import pytest_asyncio

from molecule.config import Limits
from molecule.connectors.sql import connector
from molecule.connectors.sql.execute import SqlExecute
from tests.connectors.distant_link import link_to
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql.test_sql_batches import ORIGIN
from tests.fakes.loads import Load
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

HEADER = "{id: h, type: sql.insert, table: heads, values: {n: n}, returning: id, output: {into: h}}"
SPLIT = "{id: each, type: split, path: items}"
LINE = "{id: line, type: sql.insert, table: items, values: {head: $parent.h.id, qty: qty}}"
UPSERT = "{id: h, type: sql.upsert, table: heads, match: id, values: {id: n + 1, n: n}}"
DELETE = "{id: old, type: sql.delete, table: items, match: head, values: {head: n + 1}}"
REPLACE = (UPSERT, DELETE, SPLIT, LINE.replace("h.id", "n + 1"))
CALL = "{id: call, type: sql.call, routine: post, parameters: {wanted: h.id}}"
KEYS = "result: h.id, output: {into: key}"
ASIDE = "on_error: dead_letter"


def block(*steps, options=ASIDE):
    return f"type: transaction, {options}, steps: [{', '.join(steps or (HEADER, SPLIT, LINE))}]"


def invoice(n, *quantities):
    return {"n": n, "items": [{"qty": one} for one in quantities]}


def invoices(count, bad=()):
    return [invoice(n, n + 1, -1 if n in bad else n + 2) for n in range(count)]


async def assert_stored(db, given):
    rows = await db.run("SELECT n, qty FROM heads LEFT JOIN items ON head = id ORDER BY n, qty")
    assert rows == [(one["n"], x["qty"]) for one in given for x in one["items"] or [{"qty": None}]]


@pytest_asyncio.fixture(loop_scope="module")
async def db(target):
    target.kind = re.search(r"sqlite|postgres|mariadb|mysql", target.settings)[0]
    key = {"sqlite": "integer", "postgres": "serial"}.get(target.kind, "integer AUTO_INCREMENT")
    for statement in (
        "DROP TABLE IF EXISTS items",
        "DROP TABLE IF EXISTS heads",
        f"CREATE TABLE heads (id {key} PRIMARY KEY, n integer)",
        "CREATE TABLE items (head integer REFERENCES heads (id), qty integer CHECK (qty > 0))",
    ):
        await target.run(statement)
    return target


@pytest.fixture
def server(db):
    if db.kind == "sqlite":
        pytest.skip("SQLite has no server")
    return db


@pytest.mark.parametrize("options", [{"limits": Limits(batch_rows=20)}, {}, {"batches": False}])
async def test_a_bad_invoice_is_set_aside_whole(db, options):
    given = [*invoices(30, bad=(0, 17)), invoice(30), invoice(31, 1, "many")]
    outcome = await db.load(block(options=f"{ASIDE}, {KEYS}"), given, **options).outcome()
    bad = [given[0], given[17], given[31]]
    assert [(one[0].value, one[1]) for one in outcome.dead_letters] == [(x, "write") for x in bad]
    assert all("step line: " in one[2] for one in outcome.dead_letters)
    await assert_stored(db, [one for one in given if one not in bad])
    keys = await db.run("SELECT n, id FROM heads ORDER BY n")
    assert [(one["n"], one["key"]) for one in outcome.values] == keys


async def test_two_retries_write_only_what_is_missing(db):
    for bad in ((3, 20), (20,), ()):
        await db.load(block(), invoices(40, bad), origin=ORIGIN).outcome()
    await assert_stored(db, invoices(40))


async def test_the_last_version_in_a_list_replaces_the_lines(db):
    await db.load(block(*REPLACE), invoices(4)).outcome()
    given = [invoice(0, 7, 8), invoice(1), invoice(0, 9), invoice(2, 5, -1), invoice(3, 6)]
    await db.load(block(*REPLACE), given, origin=ORIGIN).outcome()
    await assert_stored(db, [invoice(0, 9), invoice(1), invoice(2, 3, 4), invoice(3, 6)])


async def test_a_deletion_removes_the_row_that_the_previous_document_has_added(db):
    take = "{id: take, type: sql.delete, table: heads, match: id, values: {id: n}}"
    put = "{id: put, type: sql.insert, table: heads, values: {id: n + 1, n: n}}"
    await db.load(block(take, put), invoices(9)).outcome()
    assert await db.run("SELECT id, n FROM heads") == [(9, 8)]


async def test_the_rows_that_a_document_adds_to_one_table_are_consecutive(db):
    debit = "{id: debit, type: sql.insert, table: heads, values: {n: n + 1}}"
    credit = "{id: credit, type: sql.insert, table: heads, values: {n: -1 - n}}"
    await db.load(block(debit, credit), invoices(3)).outcome()
    rows = await db.run("SELECT n FROM heads ORDER BY id")
    assert [n for (n,) in rows] == [1, -1, 2, -2, 3, -3]


async def test_a_trigger_sees_the_earlier_documents_whole(db):
    total = "(SELECT coalesce(sum(qty), 0) FROM items)"
    body = f"'BEGIN new.n = {total}; RETURN new; END'"
    on = "CREATE TRIGGER opening {} INSERT ON heads FOR EACH ROW "
    statements = {
        "postgres": (
            f"CREATE OR REPLACE FUNCTION opening() RETURNS trigger LANGUAGE plpgsql AS {body}",
            on.format("BEFORE") + "EXECUTE FUNCTION opening()",
        ),
        "sqlite": (
            on.format("AFTER") + f"BEGIN UPDATE heads SET n = {total} WHERE id = new.id; END",
        ),
    }
    for statement in statements.get(db.kind, (on.format("BEFORE") + f"SET new.n = {total}",)):
        await db.run(statement)
    given = [invoice(0, 2), invoice(1, 3), invoice(2, -1), invoice(3, 4), invoice(4, 1)]
    outcome = await db.load(block(), given).outcome()
    assert [one[0].value for one in outcome.dead_letters] == [given[2]]
    assert [n for (n,) in await db.run("SELECT n FROM heads ORDER BY id")] == [0, 2, 5, 9]


async def test_steps_between_the_writes_work_as_they_do_outside(db):
    lines = (
        f"{SPLIT}, {{id: some, type: filter, if: qty != 2}}, "
        "{id: big, type: decision, if: qty > 3, then: [{id: m, type: map, to: {qty: qty * 10}}]}, "
        f"{LINE[:-1]}, when: qty != 3}}"
    )
    fee = """{id: fee, type: sql.insert, table: items, values: '[{"head": h.id, "qty": 99}]'}"""
    both = f"{{id: both, type: branch, paths: {{a: [{lines}], b: [{fee}]}}}}"
    stop = "{id: stop, type: raise, code: blocked, when: n = 1}"
    given = [invoice(n, 1, 2, 3, 4) for n in range(3)]
    await db.load(block(HEADER, both, stop), given).outcome()
    await assert_stored(db, [invoice(0, 1, 40, 99), invoice(2, 1, 40, 99)])


@pytest.mark.parametrize("read", ["sql.query, rows: one", "sql.lookup"])
async def test_a_query_sees_the_earlier_steps_and_documents(db, read):
    count = f"{{id: q, type: {read}, statement: SELECT count(*) AS qty FROM heads}}"
    await db.load(block(HEADER, count, LINE), invoices(3)).outcome()
    await assert_stored(db, [invoice(n, n + 1) for n in range(3)])


async def test_a_batch_can_look_up_the_keys_of_its_upserts(db):
    upsert = "{id: u, type: sql.upsert, table: heads, match: n, values: {n: n}}"
    key = "{id: k, type: sql.lookup, statement: 'SELECT id FROM heads WHERE n = :n', "
    key += "parameters: {n: n}, output: {into: h}}"
    steps = (upsert, key, DELETE.replace("n + 1", "h.id"), SPLIT, LINE)
    await db.load(block(*steps, options="batch: always"), [invoice(1, 9), *invoices(20)]).outcome()
    await assert_stored(db, invoices(20))


def interrupt_commit(monkeypatch, error, *, is_applied):
    commit, errors = connector._commit, [error]

    async def interrupted(connection, *others):
        if is_applied or not errors:
            await commit(connection, *others)
        if errors:
            raise errors.pop()

    monkeypatch.setattr(connector, "_commit", interrupted)
    return errors


@pytest.mark.parametrize("count", [1, 20])
@pytest.mark.parametrize("is_applied", [False, True])
@pytest.mark.parametrize("error", [OwnerDied, ConnectionResetError])
async def test_an_interrupted_commit_happens_once(db, monkeypatch, error, is_applied, count):
    unraised = interrupt_commit(monkeypatch, error(), is_applied=is_applied)
    options = f"{KEYS}, retry: {{max: 2, first: 1ms}}"
    outcome = await db.load(block(options=options), invoices(count)).outcome()
    assert not unraised
    await assert_stored(db, invoices(count))
    assert [(x["key"],) for x in outcome.values] == await db.run("SELECT id FROM heads ORDER BY n")


async def test_without_the_ledger_an_unanswered_commit_is_in_doubt(db, monkeypatch):
    interrupt_commit(monkeypatch, ConnectionResetError(), is_applied=True)
    outcome = await db.load(block(options="exactly_once: false"), invoices(1)).outcome()
    assert outcome.state == "IN_DOUBT"
    await assert_stored(db, invoices(1))


async def test_the_victim_of_a_deadlock_runs_all_its_steps_again(server, monkeypatch):
    await server.run("ALTER TABLE t ADD PRIMARY KEY (id)")
    await server.run("INSERT INTO t (id, n) VALUES (1, 0), (2, 0)")
    update = "{id: %s, type: sql.execute, statement: 'UPDATE t SET n = n + 1 WHERE id = :id', "
    update += "parameters: {id: %s}}"
    steps = block(HEADER, update % ("a", "n"), update % ("b", "3 - n"), SPLIT, LINE)
    await server.load(steps, [invoice(0, 1)]).outcome()  # This creates the ledger.
    perform, barrier, calls = SqlExecute.perform, asyncio.Barrier(2), []

    async def in_step(*arguments):
        calls.append(reply := await perform(*arguments))
        if len(calls) <= 2:
            await barrier.wait()
        return reply

    monkeypatch.setattr(SqlExecute, "perform", in_step)
    process, connections = f"steps: [{{id: w, connection: db, {steps}}}]", ("sql", server.settings)
    loads = [Load(process, {"db": connections}, invoice(n, 1)) for n in (1, 2)]
    loads[1].execution = "e2"
    await asyncio.gather(*(one.outcome() for one in loads))
    assert (len(calls), await server.run("SELECT n FROM t")) == (5, [(2,), (2,)])
    await assert_stored(server, [invoice(n, 1) for n in range(3)])


@pytest.mark.parametrize("is_nested", [True, False])
async def test_a_timeout_rolls_back_and_leaves_nothing_in_doubt(server, is_nested):
    function = "pg_sleep" if server.kind == "postgres" else "sleep"
    own, whole = (", timeout: 300ms", "") if is_nested else ("", ", timeout: 500ms")
    slow = f"{{id: slow, type: sql.query, statement: SELECT {function}(1){own}}}"
    options = f"exactly_once: false, retry: {{max: 0}}{whole}"
    outcome = await server.load(block(HEADER, slow, options=options), invoices(1)).outcome()
    assert outcome.state == "FAILED"
    await assert_stored(server, [])


async def create_procedure(db, ending=""):
    body = f"BEGIN INSERT INTO items VALUES (wanted, 99); {ending} END"
    body = f"LANGUAGE plpgsql AS $$ {body} $$" if db.kind == "postgres" else body
    await db.run(f"CREATE OR REPLACE PROCEDURE post(wanted integer) {body}")


async def test_a_procedure_is_rolled_back_with_the_block(server):
    await create_procedure(server)
    await server.load(block(HEADER, CALL, SPLIT, LINE), invoices(2, bad=[0])).outcome()
    await assert_stored(server, [invoice(1, 2, 3, 99)])


STATEMENT = "{id: call, type: sql.execute, statement: 'CALL post(:id)', parameters: {id: h.id}}"


@pytest.mark.parametrize("call", [CALL, STATEMENT], ids=["call", "execute"])
async def test_a_procedure_that_commits_never_looks_like_success(server, call):
    await create_procedure(server, "COMMIT;")
    for _ in range(2):
        load = server.load(block(HEADER, call, SPLIT, LINE), invoices(1), origin=ORIGIN)
        ((_, _, error),) = (await load.outcome()).dead_letters
        assert "own COMMIT" in error
    await assert_stored(server, [] if server.kind == "postgres" else [invoice(0, 99)])


async def test_a_table_without_transactions_is_refused(server):
    if server.kind == "postgres":
        pytest.skip("every table has transactions")
    await server.run("CREATE OR REPLACE TABLE items (head integer, qty integer) ENGINE = MyISAM")
    outcome = await server.load(block(options=KEYS), invoices(2)).outcome()
    assert "ENGINE = InnoDB" in outcome.error
    await assert_stored(server, [])


@pytest.mark.parametrize("steps", [(), REPLACE], ids=["insert", "replace"])
async def test_a_list_shares_its_round_trips(server, steps):
    port = re.search(r":(\d+)/", server.settings)[1]
    with link_to(int(port), 2) as link:
        server.settings = server.settings.replace(f":{port}/", f":{link.port}/")
        await server.load(block(*steps), invoices(500)).outcome()
    await assert_stored(server, invoices(500))
    assert link.round_trips < 80
