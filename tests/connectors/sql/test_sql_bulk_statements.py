"""The statements that write many rows give the results of single writes, on each database."""

import asyncio
import time
from dataclasses import replace

import pytest

from molecule.component.contract import RowKeys
from molecule.connectors.sql import effect_expiry
from molecule.connectors.sql.bulk import effect_ledger, writing
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.row_batches import Rows
from molecule.model.naming.execution_ids import make_id
from tests.components.builders import a_call
from tests.connectors.sql.test_sql_batches import INSERT, ORIGIN, database, rows, target  # noqa: F401
from tests.connectors.sql_steps import opened, refused, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

TEXTS = ("", None, "null", "\x1f", "\x1e", "a\\'\"%s", "é", "{a,b}")


def only(*names):
    return pytest.mark.parametrize("database", names, indirect=True)


@pytest.fixture(name="db")
def _db(target):  # noqa: F811 - a fixture
    return target


@pytest.mark.parametrize(
    ("match", "key"),
    [
        ("id", lambda n: {"id": n}),
        ("id", lambda n: {"id": "0" * (n % 2) + str(n // 2), "s": TEXTS[n % 3]}),
        ("id", lambda n: {"id": str(n), "s": TEXTS[n % 8]}),
        ("s", lambda n: {"s": "kK"[n % 2] + str(n // 2)}),
        (["id", "s"], lambda n: {"id": n // 2, "s": "de"[n % 2]}),
    ],
    ids=["integers", "equal after the cast", "odd strings", "equal by collation", "two columns"],
)
async def test_a_list_gives_the_rows_of_single_upserts(db, match, key):
    given = [key(n) | {"n": n} for n in range(210)]
    tables = []
    async with opened(db.settings) as client:
        for documents in ([given], [given[at : at + 1] for at in range(len(given))]):
            await db.run("DELETE FROM t")
            await db.run("INSERT INTO t VALUES (1, 0, 'd'), (1, 0, 'k1'), (999, 0, 'z')")
            for document in documents:
                await step(client, "upsert", document, table="t", match=match)
            tables.append(sorted(await db.run("SELECT * FROM t"), key=repr))
    assert tables[0] == tables[1]


async def upsert_arrays(db, given, match):
    table = Rows.of_values(given)
    table = table.with_columns({name: as_arrow(one) for name, one in table.columns.items()})
    async with (
        opened(db.settings) as client,
        TargetTable("u", [match]).transaction(client, a_call(), table) as write,
    ):
        await writing.write_list(write, table)


@only("postgres")
@pytest.mark.parametrize("every", [1, 3, 1_000])
@pytest.mark.parametrize(
    ("type_", "key"),
    [
        ("int", lambda n: n - 5),
        ("bigint", lambda n: str(n * 10**16)),
        ("varchar(9)", "k\t{}".format),
    ],
)
async def test_new_and_stored_rows_of_arrow_columns_keep_their_values(db, type_, key, every):
    texts = (*TEXTS, "\\N", "\\.", "a\tb\r\n")
    given = [
        {"k": key(n), "s": texts[n % 11], "p": texts[n % 2], "n": n % 5 or None, "b": n % 2 == 0}
        for n in range(700)
    ]
    await db.run(f"CREATE TABLE u (k {type_} UNIQUE, s text, p text, n int, b bool, old int)")
    try:
        await upsert_arrays(
            db, [{"k": row["k"], "s": "x", "old": 1} for row in given[::every]], "k"
        )
        await upsert_arrays(db, given, "k")
        stored = {str(k): rest for k, *rest in await db.run("SELECT * FROM u")}
    finally:
        await db.run("DROP TABLE u")
    assert stored == {
        str(row["k"]): [row["s"], row["p"], row["n"], row["b"], None if n % every else 1]
        for n, row in enumerate(given)
    }


@only("postgres")
async def test_rows_that_a_constraint_relates_are_written_in_order(db):
    given = [{"k": n, "n": n} for n in range(300)]
    try:
        await db.run("CREATE TABLE u (k int PRIMARY KEY, n int UNIQUE)")
        await db.run("INSERT INTO u VALUES (299, 0)")
        async with refused("unique"):
            await upsert_arrays(db, given, "k")
        await db.run("ALTER TABLE u DROP n, ADD n int REFERENCES u")
        await upsert_arrays(db, [row | {"n": 0} for row in given], "k")
        assert await db.run("SELECT count(*) FROM u WHERE n = 0") == [(300,)]
    finally:
        await db.run("DROP TABLE u")


async def test_a_bad_row_late_in_a_list_undoes_all_of_it(db):
    async with opened(db.settings) as client:
        async with refused("(?i)check|constraint"):
            await step(client, "upsert", rows({298}, 300), table="t", match="id")
        assert await db.ids() == []
        await step(client, "upsert", rows(count=300), table="t", match="id")
    assert await db.ids() == list(range(300))


async def test_a_batch_deletes_by_several_columns(db):
    await db.load(INSERT, rows()).outcome()
    keys = [{"id": n, "s": "de"[n % 2]} for n in range(1_400)]
    await db.load("type: sql.delete, table: t, match: [id, s]", keys).outcome()
    assert await db.ids() == [n for n in range(1_500) if n % 2 or n >= 1_400]


@only("postgres")
async def test_a_batch_does_not_read_the_whole_table_and_works_on_a_view(db):
    await db.run("INSERT INTO t SELECT generate_series(1, 3000)")
    await db.run("CREATE VIEW v AS SELECT * FROM t")
    try:
        async with opened(db.settings) as client:
            await step(client, "upsert", rows(), table="v", match="id")
            given = Rows.of_values(rows())
            async with TargetTable("t", ["id"]).transaction(client, a_call(), given) as write:
                connection = write.writer.connection
                scans = "SELECT seq_scan FROM pg_stat_xact_user_tables WHERE relname = 't'"
                before = (await connection.exec_driver_sql(scans)).scalar()
                await writing.write_list(write, given)
                assert (await connection.exec_driver_sql(scans)).scalar() == before
    finally:
        await db.run("DROP VIEW v")
    assert await db.run("SELECT count(*), count(n) FROM t") == [(3_001, 1_500)]


async def test_group_keys_expire_and_their_rows_are_not_written_again(db, monkeypatch):
    origin = make_id(int(time.time() - 500 * 86_400) * 1000, 7)
    monkeypatch.setattr(effect_expiry, "is_cleanup_due", lambda key: False)
    await db.load(INSERT, rows(), origin=origin).outcome()
    assert 1 < len(await db.run("SELECT * FROM molecule_effects")) < 10
    async with opened(db.settings) as client, client.write_transaction(a_call()) as connection:
        await effect_expiry.delete_expired(client.dialect, connection, effect_expiry.KEEP_MS_MIN)
    assert len(await db.run("SELECT * FROM molecule_effects")) == 1
    outcome = await db.load(INSERT, rows(), origin=origin).outcome()
    await db.run("DELETE FROM molecule_answers")
    assert "keep_effects" in outcome.error
    assert await db.ids() == list(range(1_500))


@only("postgres")
@pytest.mark.parametrize("locale", ["et", "da", "en-u-kn-ka-shifted"])
async def test_group_keys_are_found_in_any_collation(db, locale):
    await db.run(f"CREATE COLLATION \"x {locale}\" (provider = icu, locale = '{locale}')")
    await db.run(f'CREATE TABLE molecule_effects (effect_key text COLLATE "x {locale}" UNIQUE)')
    for count in (1_100, 1_500):
        await db.load(INSERT, rows(count=count), origin=ORIGIN).outcome()
    assert await db.ids() == list(range(1_500))


@only("postgres", "mariadb")
async def test_a_user_who_may_not_create_tables_loads_into_existing_ones(db):
    await db.load(INSERT, rows(count=1)).outcome()
    if "mariadb" not in db.settings:  # That server has the user already.
        await db.run("CREATE USER app PASSWORD 'a-test-only-word'")
        await db.run("GRANT SELECT, INSERT ON t, molecule_effects TO app")
    db.settings = db.settings.replace("tester@", "app@")
    await db.run("DELETE FROM t")
    write = f"{INSERT}, on_error: dead_letter"
    for _ in range(2):
        outcome = await db.load(write, rows({7}), origin=ORIGIN).outcome()
        assert outcome.state == "COMPLETED", outcome.error
        assert [one[0].id for one in outcome.dead_letters] == ["0.7"], outcome.dead_letters[0]
    assert await db.ids() == [n for n in range(1_500) if n != 7]


@only("postgres")
async def test_a_repeat_sees_the_commit_that_it_waited_for_under_repeatable_read(db):
    await db.load(INSERT, rows(count=1)).outcome()

    def call(count):
        keys = RowKeys(f"{ORIGIN}/w", head=f"{ORIGIN}/w/", numbers=range(count))
        return replace(a_call(timeout_s=60), row_keys=keys, may_repeat=True)

    async def repeat(client):
        async with client.write_transaction(call(30)) as connection:
            started.set()
            return (await effect_ledger.claim_rows(client, connection, call(30))).is_new

    started = asyncio.Event()
    await db.run("ALTER USER tester SET default_transaction_isolation = 'repeatable read'")
    try:
        async with opened(db.settings) as client:
            async with client.write_transaction(call(20)) as connection:
                await effect_ledger.claim_rows(client, connection, call(20))
                second = asyncio.create_task(repeat(client))
                await started.wait()
            assert await second == [False] * 20 + [True] * 10
    finally:
        await db.run("ALTER USER tester RESET default_transaction_isolation")


@pytest.mark.parametrize("fields", [{}, {"match": "id"}], ids=["insert", "upsert"])
async def test_many_new_rows_keep_every_character(db, fields):
    texts = (*TEXTS, "\\N", "\\.", "a\tb\r\n", '","')
    given = [{"id": str(n), "n": n or None, "s": texts[n % len(texts)]} for n in range(210)]
    async with opened(db.settings) as client:
        await step(client, "upsert" if fields else "insert", given, table="t", **fields)
        await step(client, "upsert", [{"id": n + 209} for n in range(210)], table="t", match="id")
    stored = await db.run("SELECT * FROM t WHERE id < 210 ORDER BY id")
    assert stored == [(int(row["id"]), row["n"], row["s"]) for row in given]
