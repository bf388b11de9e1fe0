"""Batched inserts give each document the generated key of its own row, on real databases."""

import pytest
import pytest_asyncio

from molecule.connectors.sql.write_operation import WriteOperation
from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches, test_sql_refused_rows
from tests.connectors.sql.test_sql_batches import ORIGIN, fail_after_commit
from tests.fakes.node_side import OwnerDied

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target
requests = test_sql_refused_rows.requests

INSERT = "type: sql.insert, table: t, returning: [id, n, day]"
ONCE = f"{INSERT}, output: {{into: saved}}"
EXACTLY_ONCE = f"{ONCE}, exactly_once: true"
LONG = {"limits": Limits(batch_rows=40)}
ROWS = [{"n": n} for n in range(100)]


@pytest_asyncio.fixture(loop_scope="module")
async def db(target):
    """A table whose keys do not follow the order of its rows."""
    key = "text DEFAULT (hex(randomblob(16)))"
    if "sqlite:" not in target.settings:
        is_postgresql = "postgres" in target.settings
        key = "varchar(36) DEFAULT " + ("gen_random_uuid()" if is_postgresql else "md5(rand())")
    await target.run("DROP TABLE t")
    await target.run(
        f"CREATE TABLE t (id {key} PRIMARY KEY, n integer UNIQUE CHECK (n >= 0), "
        "day date DEFAULT '2026-03-01')"
    )
    return target


async def assert_own_keys(db, outcome, numbers):
    stored = await db.run("SELECT n, id FROM t ORDER BY n")
    assert [n for n, _ in stored] == list(numbers), outcome.error
    assert [(one["n"], one["saved"]["id"]) for one in outcome.values if "saved" in one] == stored


@pytest.mark.parametrize("options", [LONG, {}], ids=["long", "short"])
async def test_bad_and_bypassed_rows_do_not_shift_the_keys(db, requests, options):
    given = [row | ({"day": "2026-01-02"} if row["n"] % 9 == 0 else {}) for row in ROWS]
    given[0], given[50], given[51] = {"n": -1}, {"n": 49}, {"n": 51, "unknown": 1}
    write = f"{EXACTLY_ONCE}, when: n != 7, on_error: dead_letter"
    outcome = await db.load(write, given, **options).outcome()
    await assert_own_keys(db, outcome, (n for n in range(100) if n not in (0, 7, 50, 51)))
    assert [letter[0].id for letter in outcome.dead_letters] == ["0.0", "0.50", "0.51"]
    assert 0 < len(requests) < 10


async def test_a_new_owner_outputs_the_keys_of_an_unacknowledged_commit(db, monkeypatch):
    fail_after_commit(monkeypatch, OwnerDied(), 2)
    await assert_own_keys(db, await db.load(EXACTLY_ONCE, ROWS, **LONG).outcome(), range(100))


async def test_a_retry_outputs_the_stored_keys_however_it_divides_the_rows(db):
    def retry(condition, **options):
        only = f"{{id: only, type: filter, if: {condition}}}, "
        return db.load(EXACTLY_ONCE, ROWS, between=only, origin=ORIGIN, **options).outcome()

    await retry("n < 3", batches=False)
    first = await retry("n % 3 = 1")
    await retry("n % 3 = 2")
    whole = await retry("n >= 0", **LONG)
    await assert_own_keys(db, whole, range(100))
    (alone,) = (await retry("n = 31")).documents
    assert (alone.value, alone.types) == (first.values[10], first.documents[10].types)
    assert all("date" in document.types["saved"] for document in whole.documents)


async def test_documents_with_one_effect_key_share_its_result(db):
    outcome = await db.load(f"{EXACTLY_ONCE}, effect_key: n % 30", ROWS).outcome()
    keys = dict(await db.run("SELECT n, id FROM t"))
    assert len(keys) == 30
    assert [one["saved"]["id"] for one in outcome.values] == [keys[n % 30] for n in range(100)]


async def test_rows_that_were_written_without_returning_get_no_result(db):
    await db.load(test_sql_batches.INSERT, ROWS, origin=ORIGIN).outcome()
    outcome = await db.load(EXACTLY_ONCE, ROWS, origin=ORIGIN).outcome()
    assert "its result was not stored" in outcome.error


async def test_a_once_batch_that_is_resolved_as_done_keeps_its_keys(db, monkeypatch):
    fail_after_commit(monkeypatch, OwnerDied(), 2)
    load = db.load(f"{ONCE}, intents_per_commit: 10, when: n != 12", ROWS, **LONG)
    assert (await load.outcome()).state == "IN_DOUBT"
    ((key, (intent, _)),) = load.node.intents.items()
    load.node.intents[key] = (intent, "done")
    values, keys = (await load.outcome()).values, dict(await db.run("SELECT n, id FROM t"))
    assert values.pop(12) == {"n": 12}
    assert {one["n"]: one["saved"]["id"] for one in values} == keys


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
async def test_rows_go_alone_if_an_older_node_could_lose_their_keys(db, requests, monkeypatch):
    monkeypatch.setattr("tests.fakes.node_side.RULES_VERSION", 12)
    await assert_own_keys(db, await db.load(ONCE, ROWS, **LONG).outcome(), range(100))
    assert not requests


@pytest.mark.parametrize("database", ["postgres", "sqlite"], indirect=True)
async def test_a_row_that_a_trigger_discards_does_not_get_the_next_key(db):
    action = "BEGIN SELECT RAISE(IGNORE); END"
    if "postgres" in db.settings:
        action = "EXECUTE FUNCTION f()"
        await db.run(
            "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'"
        )
    await db.run(f"CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.n = 5) {action}")
    outcome = await db.load(f"{EXACTLY_ONCE}, on_error: dead_letter", ROWS).outcome()
    await assert_own_keys(db, outcome, (n for n in range(100) if n != 5))


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize(
    ("setting", "count"),
    [
        ("", 40),
        (", returning: id", 40),
        (", intents_per_commit: 1", 1),
        (", intents_per_commit: 10", 10),
    ],
)
async def test_a_crash_leaves_the_lists_of_one_transaction_in_doubt(
    db, monkeypatch, setting, count
):
    write = WriteOperation._write

    async def crash(*arguments, **options):
        await write(*arguments, **options)
        monkeypatch.setattr(WriteOperation, "_write", write)
        raise OwnerDied

    monkeypatch.setattr(WriteOperation, "_write", crash)
    given = [{"lines": [{"n": n}, {"n": 100 + n}]} for n in range(100)]
    load = db.load(f"type: sql.insert, table: t, values: lines{setting}", given, **LONG)
    assert (await load.outcome()).state == "IN_DOUBT"
    ((key, (intent, _)),) = load.node.intents.items()
    load.node.intents[key] = (intent, "fail")
    assert len((await load.outcome()).dead_letters) == count
