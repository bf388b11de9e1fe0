"""The counts that real databases confirm, also if triggers or rules intercept a write."""

from dataclasses import astuple

import pytest

from molecule.component.contract import Receipt
from molecule.config import Limits
from molecule.engine.operations import request_accounting
from molecule.model.effect import ErrorClass
from tests.components.builders import performed
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql.test_sql_bulk_statements import only
from tests.connectors.sql_steps import opened, refused, step
from tests.fakes import records

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

INSERT = "type: sql.insert, table: t"
UPSERT = "type: sql.upsert, table: t, match: id"
DELETE = "type: sql.delete, table: t, match: id"
EXECUTE = "type: sql.execute, parameters: {id: id, n: n}, statement: '%s'"
TRUST = ", table_rules: trust"
OWN_INSERT = "INSERT INTO t (id, n) VALUES (:id, :n)"


def rows(ids, n=1):
    return [{"id": id_, "n": n} for id_ in ids]


@pytest.fixture(params=["single", "batched"])
def write(request, target, monkeypatch):
    """Return a function that writes rows and returns the sum of the receipts."""
    receipts = []

    def record(_run, flow, reply):
        if flow.facts.path == "write":
            receipts.append(reply.receipt)

    async def run(config, given, rejected=0):
        receipts.clear()
        if request.param == "batched":
            load = target.load(config, given, limits=Limits(batch_rows=17))
            assert len((await load.outcome()).dead_letters) == rejected
        else:
            async with opened(target.settings) as client:
                for number, row in enumerate(given):
                    step_config = f"{{connection: c, {config}}}"
                    reply = await performed(client, step_config, row, key=f"k{number}")
                    receipts.append(reply.receipt)
        if None in receipts:
            return None
        return Receipt(*map(sum, zip(*(astuple(one)[:4] for one in receipts), strict=True)))

    monkeypatch.setattr(request_accounting, "_count_receipt", record)
    return run


async def discard(target, event, condition, action=""):
    """Add a trigger that discards the rows which satisfy a condition."""
    body = "BEGIN SELECT RAISE(IGNORE); END"
    if "sqlite:" not in target.settings:
        await target.run(
            "CREATE OR REPLACE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql "
            f"AS 'BEGIN {action} RETURN NULL; END'"
        )
        body = "EXECUTE FUNCTION discard()"
    await target.run(f"CREATE TRIGGER d BEFORE {event} ON t FOR EACH ROW WHEN ({condition}) {body}")


@only("postgres", "sqlite")
@pytest.mark.parametrize("config", [INSERT, UPSERT, EXECUTE % OWN_INSERT])
async def test_a_discarded_row_is_explained_by_trust(target, write, config):
    await discard(target, "INSERT", "NEW.id = 3")
    assert await write(f"{config}, table_rules: trust", rows(range(5))) == Receipt(5, 4, 1)


@only("postgres", "sqlite")
async def test_a_row_that_survives_its_deletion_is_explained_by_trust(target, write):
    await target.run("INSERT INTO t (id) VALUES (1), (2)")
    await discard(target, "DELETE", "OLD.id = 2")
    assert await write(f"{DELETE}, table_rules: trust", rows([1, 2, 9])) == Receipt(3, 1, 2)


@only("postgres")
async def test_a_marked_row_does_not_hide_a_kept_one(target):
    await target.run("INSERT INTO t (id) VALUES (1), (2)")
    await discard(target, "DELETE", "true", "UPDATE t SET n = 7 WHERE id = OLD.id AND id = 1;")
    outcome = await target.load(DELETE, rows([1, 2])).outcome()
    assert (outcome.state, len(outcome.dead_letters)) == ("FAILED", 1)
    assert await target.run("SELECT n FROM t ORDER BY id") == [(7,), (None,)]


@only("postgres", "sqlite")
async def test_a_row_that_a_trigger_marks_as_deleted_is_filtered(target, write):
    await target.run("INSERT INTO t (id) VALUES (1)")
    mark = "UPDATE t SET n = 7 WHERE id = OLD.id;"
    if "sqlite:" in target.settings:
        await target.run(
            f"CREATE TRIGGER d BEFORE DELETE ON t BEGIN {mark} SELECT RAISE(IGNORE); END"
        )
    else:
        await discard(target, "DELETE", "true", mark)
    assert await write(DELETE, rows([1])) == Receipt(1, 0, 1)
    assert await target.run("SELECT n FROM t") == [(7,)]


@only("postgres", "sqlite")
@pytest.mark.parametrize("batches", [False, True])
@pytest.mark.parametrize("insert", [f"{INSERT}, exactly_once: true", UPSERT, EXECUTE % OWN_INSERT])
async def test_only_the_skipped_rows_become_dead_letters(target, batches, insert):
    async def dead_letters(config):
        config += ", on_error: dead_letter"
        return len(
            (await target.load(config, rows(range(5)), batches=batches).outcome()).dead_letters
        )

    await discard(target, "INSERT", "NEW.id = 3")
    assert await dead_letters(insert) == 1
    assert await target.ids() == [0, 1, 2, 4]
    await target.run("DROP TRIGGER d" + ("" if "sqlite:" in target.settings else " ON t"))
    await discard(target, "DELETE", "OLD.id = 1")
    assert await dead_letters(DELETE) == 1
    assert await target.ids() == [1]


async def test_ordinary_writes_leave_no_difference(target, write):
    for known in (0, 20):
        assert await write(f"{INSERT}, exactly_once: true", rows(range(20))) == Receipt(
            20, 20, 0, known
        )
    assert await write(UPSERT, rows([*range(10, 30), 10, 10]) + rows([10], 2)) == Receipt(23, 23)
    update = EXECUTE % "UPDATE t SET n = :n WHERE id = :id"
    assert await write(update, rows(range(15, 35))) == Receipt(20, 15, 5)
    delete = "type: sql.delete, table: t, match: id"
    assert await write(delete, rows(range(15, 35))) == Receipt(20, 15, 5)
    assert await target.ids() == list(range(15))


@only("postgres", "sqlite")
async def test_a_discarded_insert_is_a_difference(target, write):
    await discard(target, "INSERT", "NEW.id < 3")
    for config in (UPSERT, INSERT, EXECUTE % OWN_INSERT, EXECUTE % f"{OWN_INSERT} RETURNING id"):
        assert await write(config + TRUST, rows(range(20))) == Receipt(20, 17, 3), config
    assert await write(UPSERT + TRUST, rows([1, 50] * 10)) == Receipt(20, 10, 10)
    async with opened(target.settings) as client, refused("a trigger", ErrorClass.PERMANENT):
        await step(client, "insert", {"id": 1}, table="t", returning="id")


@only("postgres", "sqlite")
async def test_a_skipped_update_inserts_nothing_and_differs_only_if_values_do(target, write):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id integer, n numeric(9, 2))")
    await write(INSERT, rows(range(18)))
    await discard(target, "UPDATE", "NEW.n = OLD.n OR NEW.id < 3")
    assert await write(UPSERT, rows(range(20))) == Receipt(20, 20)
    assert await write(UPSERT + TRUST, rows(range(20), 2)) == Receipt(20, 17, 3)
    assert await write(UPSERT + TRUST, rows([1, 20] * 10, 3)) == Receipt(20, 10, 10)
    assert await target.ids() == list(range(21))


@only("postgres")
async def test_a_rule_that_discards_updates(target, write):
    await write(INSERT, rows(range(18)))
    await target.run("CREATE RULE r AS ON UPDATE TO t WHERE OLD.id < 3 DO INSTEAD NOTHING")
    assert await write(UPSERT + TRUST, rows(range(20), 2)) == Receipt(20, 17, 3)
    assert await target.ids() == list(range(20))


@only("postgres")
async def test_partitions_leave_no_difference(target, write):
    await target.run("CREATE TABLE child () INHERITS (t)")
    await discard(target, "INSERT", "true", "INSERT INTO child SELECT NEW.*;")
    assert await write(UPSERT, rows(range(20))) is None
    assert await write(EXECUTE % OWN_INSERT, rows(range(20, 40))) is None
    assert await target.ids() == list(range(40))
    await target.run("DROP TABLE t CASCADE")
    await target.run("CREATE TABLE t (id integer, n integer) PARTITION BY LIST (id)")
    await target.run("CREATE TABLE child PARTITION OF t DEFAULT")
    await target.run(
        "CREATE TRIGGER s BEFORE UPDATE ON child FOR EACH ROW "
        "EXECUTE FUNCTION suppress_redundant_updates_trigger()"
    )
    assert await write(INSERT, rows(range(20))) == Receipt(20, 20)
    assert await write(UPSERT, rows(range(25))) == Receipt(25, 25)
    assert await target.ids() == list(range(25))


@only("postgres", "mariadb")
async def test_padded_keys_and_midnights_with_an_offset_find_their_rows(target, write):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id char(9), n date)")
    given = rows(map(str, range(20)), "2026-04-01T00:00:00+02:00")
    for _ in range(2):
        assert await write("type: sql.upsert, table: t, match: [id, n]", given) == Receipt(20, 20)
    assert await target.run("SELECT count(*) FROM t WHERE n = '2026-04-01'") == [(20,)]


@only("sqlite")
async def test_an_upsert_through_a_view_inserts_each_row_once(target, write):
    await target.run("DROP VIEW IF EXISTS v")
    await target.run("CREATE VIEW v AS SELECT id, n FROM t")
    for event, action in (
        ("INSERT", "INSERT INTO t (id, n) VALUES (NEW.id, NEW.n)"),
        ("UPDATE", "UPDATE t SET n = NEW.n WHERE id = OLD.id"),
    ):
        await target.run(f"CREATE TRIGGER v{event} INSTEAD OF {event} ON v BEGIN {action}; END")
    upsert = "type: sql.upsert, table: v, match: id"
    assert await write(upsert, rows(range(10)) + rows(range(10), 2)) is None
    assert await target.run("SELECT count(*), min(n) FROM t") == [(10, 2)]


@pytest.mark.parametrize("write", ["batched"], indirect=True)
async def test_a_refused_row_is_not_counted_as_sent(write):
    given = rows(range(9)) + rows([9], -1) + rows(range(10, 20))
    for config in (INSERT, UPSERT, EXECUTE % OWN_INSERT):
        assert await write(f"{config}, on_error: dead_letter", given, 1) == Receipt(19, 19)


@only("sqlite")
async def test_duplicates_that_the_table_ignores_are_skipped(target, write):
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id integer UNIQUE ON CONFLICT IGNORE, n integer)")
    assert await write(INSERT, rows([*range(15), *range(5)])) == Receipt(20, 15, 5)


@pytest.mark.parametrize("deletes", [False, True])
async def test_a_trace_shows_the_rows_that_a_statement_has_changed(target, monkeypatch, deletes):
    before = [n for n in range(40) if n % 3]
    await target.load(INSERT, rows(before)).outcome()
    update = EXECUTE % "UPDATE t SET n = :n WHERE id = :id" + ", exactly_once: true"
    config = "type: sql.delete, table: t, match: id" if deletes else update
    run, given = records.observe(monkeypatch), rows(range(40), 2)
    given[7]["n"] = -1
    await target.load(
        f"{config}, when: id != 5, on_error: dead_letter",
        given,
        head="options: {track: {row: id}}\n",
        limits=Limits(batch_rows=17),
    ).outcome()
    changed = set(before) - {row[0] for row in await target.run("SELECT id FROM t WHERE n = 1")}
    expected = {n: "delivered" if n in changed else "filtered" for n in range(40)}
    expected |= {5: "unwritten"} if deletes else {5: "unwritten", 7: "rejected"}
    vague = "unconfirmed" if deletes and "postgres" not in target.settings else ""
    traced = zip(expected, records.outcomes(expected, run), strict=True)
    assert [n for n, outcome in traced if outcome not in (expected[n], vague)] == []
    assert records.totals(run)["delivered"] == len(changed)


@only("postgres", "sqlite")
@pytest.mark.parametrize(
    "statement",
    [
        "INSERT INTO t (id, n) SELECT :id, :n WHERE :id <> 1",
        "INSERT INTO t (id, n) SELECT :id, :n WHERE :id <> 1 RETURNING id;",
        "WITH s AS (SELECT :id AS id) INSERT INTO t (id, n) SELECT id, :n FROM s WHERE id <> 1",
        "INSERT INTO t (id, n) SELECT :id, :n WHERE :id <> 1 UNION SELECT 9, 1 WHERE :id = 3",
    ],
)
async def test_a_selected_row_that_is_discarded_fails_its_document(target, statement):
    await discard(target, "INSERT", "NEW.id = 3")
    config = f"{EXECUTE % statement}, on_error: dead_letter"
    outcome = await target.load(config, rows(range(6))).outcome()
    assert (len(outcome.dead_letters), await target.ids()) == (1, [0, 2, 4, 5])
    assert not (await target.load(config + TRUST, rows([3])).outcome()).dead_letters


@only("postgres", "sqlite")
async def test_a_query_that_finds_nothing_has_no_discarded_row(target):
    await target.run("ALTER TABLE t ADD COLUMN day date")
    await discard(target, "INSERT", "NEW.id = 3")
    select = "SELECT :id, :n WHERE NOT EXISTS (SELECT 1 FROM t WHERE day = :n)"
    config = EXECUTE % f"INSERT INTO t (id, day) {select}"
    outcome = await target.load(config, rows([1, 2, 3], "2026-11-23")).outcome()
    assert (outcome.state, await target.ids()) == ("COMPLETED", [1])
