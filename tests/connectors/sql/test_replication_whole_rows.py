"""Changes from PostgreSQL arrive as whole rows, with the values that a load would give them."""

from unittest.mock import patch

import pytest
import pytest_asyncio

from molecule.connectors.sql.replication.catalog_fingerprint import read_fingerprint
from molecule.connectors.sql.replication.trigger import (
    change_log,
    replicator,
    table,
    table_set,
    whole_rows,
)
from tests.components import postgresql_server
from tests.components.builders import a_client
from tests.connectors.replicating import HASH_KEY, Replica

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]
in_both_shapes = pytest.mark.parametrize("replica", ["rows", "events"], indirect=True)

VALUES = {
    "bool": ("t", "f"),
    "int8": ("-9223372036854775808", "0"),
    "numeric": ("NaN", "0.00000000010"),
    "float4": ("0.1", "-Infinity"),
    "float8": ("1e300", "NaN"),
    'text COLLATE "POSIX"': ('\\N\t"é\n', ""),
    "char(3)": ("n", "u"),
    "bytea": ("\\x00ff", ""),
    "date": ("0044-03-15 BC", "infinity"),
    "time": ("01:02:03.4", "24:00"),
    "timestamp": ("2026-01-02 03:04:05.6", "12026-01-02"),
    "timestamptz": ("2026-01-02 03:04:05.6+05:30", "1800-01-01"),
    "timestamptz(0)": ("-infinity", "0044-03-15 BC"),
    "interval": ("1 month", "-1 second"),
    "jsonb": ("null", '{"$bytes": 0.12345678901234567890}'),
    "int[]": ("{1,NULL}", "{}"),
    "inet": ("10.0.0.1", "10.0.0.0/8"),
}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def postgresql():
    options = ("timezone=Asia/Kolkata", "fsync=off")
    async with postgresql_server.running(wal_level="logical", options=options) as server:
        yield server


@pytest_asyncio.fixture(loop_scope="module")
async def replica(request, postgresql):
    await postgresql.run(
        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
        "DROP TABLE IF EXISTS a, b",
        "CREATE TABLE a (id int, part char(2), number int, body text, PRIMARY KEY (id, part))",
        "ALTER TABLE a ALTER body SET STORAGE EXTERNAL",
        "INSERT INTO a SELECT n, 'ab', 0, repeat(n::text, 9000) FROM generate_series(1, 6) n",
    )
    secrets = {"env:KEY": HASH_KEY, "env:PGWORD": postgresql_server.PASSWORD}
    client = a_client("sql", postgresql.settings(hash_key="env:KEY"), secrets)
    await client.open()
    replica = Replica(client, postgresql.run, method="cdc", every="100ms")
    replica.takes_rows = getattr(request, "param", "rows") == "rows"
    yield replica
    await client.close()


async def assert_merged_like_a_load(replica):
    assert replica.state("a").load == 1
    await replica.sync(prefix="loaded_")
    assert replica.tables["a"] == replica.tables["loaded_a"]


@in_both_shapes
async def test_large_and_generated_values_arrive_in_bounded_orders(replica, monkeypatch):
    monkeypatch.setattr(whole_rows, "_READ_BYTES_MAX", 10_000)
    await replica.sync(
        "ALTER TABLE a ADD twice int GENERATED ALWAYS AS (number * 2) STORED", hash=["a.id"]
    )
    replica.tables["a"].clear()
    writes = await replica.sync(
        "UPDATE a SET number = id",
        "UPDATE a SET id = id + 10 WHERE id < 3",
        "DELETE FROM a WHERE id IN (3, 11)",
    )
    assert len(writes) > 1
    assert sorted(row["twice"] for row in replica.tables["a"].values()) == [4, 8, 10, 12]
    await assert_merged_like_a_load(replica)


@in_both_shapes
async def test_logged_and_reread_values_equal_loaded_ones(replica):
    await replica.sync(*(f"ALTER TABLE a ADD c{at} {name}" for at, name in enumerate(VALUES)))
    for row, texts in enumerate(zip(*VALUES.values(), strict=True)):
        cells = ", ".join(f"c{at} = '{text}'" for at, text in enumerate(texts))
        await replica.run_sql(f"UPDATE a SET {cells} WHERE id % 3 = {row}")
    await replica.sync("UPDATE a SET body = '' WHERE id > 3")
    await assert_merged_like_a_load(replica)


async def test_a_locked_table_keeps_its_changes_and_delays_no_other(replica, postgresql):
    await replica.sync("CREATE TABLE b (id int PRIMARY KEY)")
    await replica.run_sql("UPDATE a SET number = 1", "INSERT INTO b VALUES (1)")
    async with postgresql.client() as migration, migration.transaction():
        await migration.execute("LOCK TABLE a")
        assert await replica.sync(polls=1) == [("b", "merge", 1)]
    await replica.sync()
    await assert_merged_like_a_load(replica)


async def test_a_column_that_takes_a_replicated_name_is_not_read(replica, monkeypatch):
    read = whole_rows.WholeRows.read

    async def rename_first(*arguments):
        await replica.run_sql("ALTER TABLE a DROP body", "ALTER TABLE a RENAME ssn TO body")
        return await read(*arguments)

    await replica.sync("ALTER TABLE a ADD ssn text DEFAULT 'secret'", exclude=["a.ssn"])
    monkeypatch.setattr(whole_rows.WholeRows, "read", rename_first)
    assert await replica.sync("UPDATE a SET number = 1") == [("a", "replace", 6)]
    assert "secret" not in repr(replica.tables)


async def test_a_column_generated_from_a_protected_one_is_held_until_approved(replica):
    generated = "ALTER TABLE a ADD hint text GENERATED ALWAYS AS (left(body, number)) STORED"
    await replica.sync(generated, exclude=["a.body"])
    assert replica.rows("a")[0] == (1, "ab", 0)
    replica.approve("a", "hint")
    await replica.sync()
    assert await replica.sync("UPDATE a SET number = 2") == [("a", "merge", 6)]
    assert replica.rows("a")[0] == (1, "ab", 2, "11")
    await replica.sync(hash=["a.number"])
    assert replica.state("a").held == ["hint"]


async def test_a_table_with_a_generated_key_is_loaded_periodically(replica):
    await replica.sync("CREATE TABLE b (n int, id int GENERATED ALWAYS AS (-n) STORED PRIMARY KEY)")
    await replica.sync("INSERT INTO b VALUES (1)", reload_every="1m")
    assert replica.rows("b") == [(1, -1)]
    assert "its key is generated" in replica.state("b").note


async def test_a_slow_target_holds_back_the_log_and_is_not_loaded_again(replica, monkeypatch):
    monkeypatch.setattr(change_log, "_BATCH_ROWS", 1)
    monkeypatch.setattr(replicator, "_BUFFER_BYTES_MAX", 1)
    monkeypatch.setattr(table, "_OPEN_SLOW", 1)
    monkeypatch.setattr(table, "_OPEN_MAX", 2)
    replica.while_waiting = [(), ("UPDATE a SET body = ''",)]
    assert (await replica.sync(polls=10))[1:] == [("a", "merge", 1)] * 6
    await assert_merged_like_a_load(replica)


async def test_the_fingerprint_changes_with_definitions_and_not_with_rows(replica, postgresql):
    seen = [await read_fingerprint(replica.client, 60)]
    async with postgresql.client() as session:
        await session.execute("DELETE FROM a; CREATE TEMP TABLE t (id serial PRIMARY KEY)")
        assert await read_fingerprint(replica.client, 60) == seen[0]
        for statement in (
            "ALTER TABLE a RENAME body TO ssn",
            "ALTER TABLE a RENAME ssn TO body",
            "ALTER TABLE a ALTER body TYPE varchar",
            "ALTER TABLE a DROP number",
            "ALTER TABLE a DROP CONSTRAINT a_pkey",
            "ALTER TABLE a REPLICA IDENTITY FULL",
            "TRUNCATE a",
            "CREATE TYPE mood AS ENUM ('x')",
            "ALTER TYPE mood RENAME VALUE 'x' TO 'y'",
            "CREATE PUBLICATION other",
            "ALTER PUBLICATION other ADD TABLE a",
        ):
            await session.execute(statement)
            seen.append(await read_fingerprint(replica.client, 60))
            assert seen[-1] not in seen[:-1], statement


async def test_an_idle_trigger_skips_the_catalog_and_still_notices_a_rename(replica):
    await replica.sync("ALTER TABLE a ADD ssn text DEFAULT 'secret'", exclude=["a.ssn"])
    with patch.object(table_set, "read_tables", wraps=table_set.read_tables) as read:
        await replica.sync(polls=4)
    assert read.call_count == 1
    assert replica.lag_ms("a") < 1_000
    rename = "ALTER TABLE a DROP body", "ALTER TABLE a RENAME ssn TO body"
    replica.while_waiting = [(), (*rename, "UPDATE a SET number = 1")]
    await replica.sync(polls=4)
    assert (replica.state("a").held, replica.rows("a")[0]) == (["body"], (1, "ab", 1))
