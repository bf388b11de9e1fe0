"""`sql.cdc` on a real PostgreSQL server submits each change once, despite kills on both sides."""

import asyncio
import itertools
import os
from contextlib import suppress
from dataclasses import dataclass, field

import asyncpg
import pytest
import pytest_asyncio
import uvloop

from molecule.cli.client.polling import poll_until
from molecule.component.triggering import SubmissionRefused
from molecule.connectors.sql.cdc import polling
from molecule.connectors.sql.cdc.position import parse_lsn
from molecule.model.errors import StepError
from molecule.model.runtime import trigger_offsets
from molecule.model.settings import outbound_list
from molecule.model.settings.outbound_list import OutboundList
from molecule.model.types.field_types import unnest
from molecule.sdk.testing.triggers import (
    FakeCluster,
    FakeTriggerContext,
    TriggerCrashed,
    TriggerIdle,
)
from tests.components import postgresql_server
from tests.components.builders import a_client, performed
from tests.connectors import certificates
from tests.connectors.consuming import a_trigger

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SECRETS = {"env:PGWORD": postgresql_server.PASSWORD}
RESET = (
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
    "DROP PUBLICATION IF EXISTS shop",
    "DROP SCHEMA public CASCADE",
    "CREATE SCHEMA public",
    "GRANT USAGE ON SCHEMA public TO PUBLIC",
    "CREATE TABLE orders (id integer PRIMARY KEY, note text)",
    "CREATE PUBLICATION shop FOR TABLE orders",
)


def insert(first, last):
    return f"INSERT INTO orders SELECT generate_series({first}, {last})"


@dataclass
class Capture:
    server: postgresql_server.Server
    client: object
    cluster: FakeCluster = field(default_factory=FakeCluster)
    clock_ms: int = 1_000_000

    async def poll(self, *statements, dies_at=-1, context=FakeTriggerContext, polls=1, **fields):
        """Run the statements and then a new instance of the trigger, and return its documents."""
        if statements:
            await self.server.run(*statements)
        before = len(self.cluster.values())
        fields = {"connection": "db", "publication": "shop", "slot": "shop", **fields}
        self.clock_ms += 60_000
        self.context = context(
            self.cluster, self.client, rounds=polls, dies_at=dies_at, clock_ms=self.clock_ms
        )
        with suppress(TriggerIdle):
            await a_trigger("sql.cdc", **fields).run(self.context)
        return self.cluster.values()[before:]

    async def error(self, *statements, **fields):
        with pytest.raises(StepError) as raised:
            await self.poll(*statements, **fields)
        return raised.value.message

    async def slot_lsn(self):
        return (await self.server.run("SELECT confirmed_flush_lsn FROM pg_replication_slots"))[0][0]

    def ids(self):
        return [value["key"]["id"] for value in self.cluster.values()]

    async def reconnect(self, settings=None):
        await self.client.close()
        self.client = a_client("sql", settings or self.server.settings(), SECRETS)
        await self.client.open()


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running(wal_level="logical") as started:
        yield started


@pytest_asyncio.fixture(loop_scope="module")
async def capture(server):
    await server.run(*RESET)
    made = Capture(server, a_client("sql", server.settings(), SECRETS))
    await made.client.open()
    yield made
    await made.client.close()


@pytest_asyncio.fixture(loop_scope="module")
async def pooled(capture):
    async with postgresql_server.pooler(capture.server) as pooler:
        await capture.reconnect(pooler.settings())
        yield capture


async def test_snapshot_then_changes_in_commit_order(capture):
    values = await capture.poll(insert(1, 1))
    async with capture.server.client() as slow, slow.transaction():
        await slow.execute(insert(3, 3))
        values += await capture.poll(insert(2, 2))
    values += await capture.poll(
        "UPDATE orders SET id = 4, note = 'é' WHERE id = 1",
        "DELETE FROM orders WHERE id = 2",
        "TRUNCATE orders",
    )
    assert [(each["op"], each["key"], each["row"], each["old"]) for each in values] == [
        ("snapshot", {"id": 1}, {"id": 1, "note": None}, None),
        ("insert", {"id": 2}, {"id": 2, "note": None}, None),
        ("insert", {"id": 3}, {"id": 3, "note": None}, None),
        ("update", {"id": 4}, {"id": 4, "note": "é"}, {"id": 1}),
        ("delete", {"id": 2}, None, {"id": 2}),
        ("truncate", None, None, None),
    ]
    assert {each["table"] for each in values} == {"public.orders"}
    assert {each.stamp.concurrency_key for each in capture.cluster.executions.values()} == {
        "sql.cdc"
    }


async def test_values_equal_those_of_a_query(capture):
    literals = (
        "true, 9007199254740993, 1.50::numeric(9,2), 0.1::real, 'NaN'::float8, 'a'::char(3), "
        "now(), 'infinity'::date, '1 mon 2 s'::interval, '\\x00ff'::bytea, gen_random_uuid(), "
        """'{"a": [1.10]}'::jsonb, '{{1,2},{3,NULL}}'::int[], '[1,5)'::int4range, B'101', """
        "'ok'::mood, ROW(1, 'x y')::pair, 3::positive, '10.0.0.1'::inet, 1.5::money, "
        """localtime, localtimestamp, '{"b": 1e2}'::json"""
    )
    names = ", ".join(f"c{number}" for number in range(23))
    (copied,) = await capture.poll(
        "CREATE TYPE mood AS ENUM ('ok')",
        "CREATE TYPE pair AS (a integer, b text)",
        "CREATE DOMAIN positive AS integer NOT NULL CHECK (VALUE > 0)",
        f"CREATE TABLE typed (id, {names}) AS SELECT 1, {literals}",
        "ALTER TABLE typed ADD PRIMARY KEY (id), ADD g int GENERATED ALWAYS AS (id) STORED",
        "ALTER PUBLICATION shop ADD TABLE typed",
    )
    (changed,) = await capture.poll("UPDATE typed SET id = 1")
    query = f"{{type: sql.query, connection: db, statement: 'SELECT id, {names} FROM typed'}}"
    (queried,) = (await performed(capture.client, query, {})).values
    assert repr(copied["row"]) == repr(changed["row"]) == repr(queried)

    (renamed,) = await capture.poll(
        "UPDATE typed SET id = 1", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"
    )
    assert renamed["row"] == queried
    assert "delivered as strings" in capture.context.warnings[0]


async def test_unchanged_toast_columns(capture):
    await capture.poll(
        "ALTER TABLE orders ALTER note SET STORAGE EXTERNAL",
        "INSERT INTO orders VALUES (1, repeat('x', 9000))",
    )
    marked, moved = await capture.poll("UPDATE orders SET id = 1", "UPDATE orders SET id = 0")
    assert (marked["row"], marked["unchanged"]) == ({"id": 1}, ["note"])
    assert (moved["row"], moved["unchanged"]) == ({"id": 0, "note": "x" * 9000}, [])
    gone, full = await capture.poll(
        "UPDATE orders SET id = 2",
        "ALTER TABLE orders REPLICA IDENTITY FULL",
        "UPDATE orders SET id = 3",
    )
    assert (gone["row"], gone["unchanged"]) == ({"id": 2}, ["note"])
    assert (full["key"], full["row"]["note"], full["unchanged"]) == ({"id": 3}, "x" * 9000, [])


async def test_snapshot_follows_the_publication_and_a_composite_key(capture):
    values = await capture.poll(
        'CREATE TABLE "Odd ""T" (a text, b int, secret text, PRIMARY KEY (b, a))',
        """INSERT INTO "Odd ""T" VALUES ('x', 10), ('y''', 2), ('z', 2), ('z', 0)""",
        'ALTER PUBLICATION shop ADD TABLE "Odd ""T" (a, b) WHERE (b > 0)',
        rows_max=1,
    )
    rows = [{"a": "y'", "b": 2}, {"a": "z", "b": 2}, {"a": "x", "b": 10}]
    assert [each["row"] for each in values] == rows


async def test_a_crash_at_every_call_loses_and_repeats_nothing(capture):
    for dies_at in itertools.count():
        await capture.server.run(RESET[0], "TRUNCATE orders", insert(1, 3))
        capture.cluster = FakeCluster()
        try:
            await capture.poll(dies_at=dies_at, rows_max=2)
        except TriggerCrashed:
            await capture.poll(rows_max=3)
            assert capture.ids() == [1, 2, 3]
        else:
            break
    last = 3
    for dies_at in itertools.count():
        statements = (insert(last + 1, last + 5), insert(last + 6, last + 6))
        last += 6
        try:
            await capture.poll(*statements, dies_at=dies_at, rows_max=2)
        except TriggerCrashed:
            await capture.poll(rows_max=3)
            assert capture.ids() == list(range(1, last + 1))
        else:
            break
    assert dies_at >= 10


async def test_a_dead_workers_submission_may_commit_late(capture):
    delayed = []

    class Dying(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            if submissions:
                delayed.extend(submissions)
                raise TriggerCrashed
            return await super().submit(submissions, group)

    for first in (1, 4):  # The snapshot, and then changes.
        with pytest.raises(TriggerCrashed):
            await capture.poll(insert(first, first + 2), context=Dying, rows_max=2)
        capture.cluster.take(delayed, None)
        await capture.poll(rows_max=10)
        assert capture.ids() == list(range(1, first + 3))


async def test_a_backlog_takes_one_commit_per_batch_and_one_may_commit_late(capture):
    calls = []

    class Dying(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            calls.append(submissions)
            if len(calls) == 4:
                raise TriggerCrashed
            return await super().submit(submissions, group)

    await capture.poll()
    with pytest.raises(TriggerCrashed):
        await capture.poll(insert(1, 9), context=Dying, rows_max=2)
    assert [len(each) for each in calls] == [0, 1, 1, 1]
    capture.cluster.take(calls[-1], None)
    await capture.poll(rows_max=10)
    assert capture.ids() == list(range(1, 10))


async def test_replay_converges_where_snapshot_and_changes_overlap(capture):
    with pytest.raises(TriggerCrashed):
        await capture.poll(insert(1, 6), dies_at=12, rows_max=2)
    assert capture.ids() == [1, 2]
    await capture.poll(
        "UPDATE orders SET note = 'new' WHERE id IN (1, 5)",
        "DELETE FROM orders WHERE id IN (2, 4)",
        "UPDATE orders SET id = 0 WHERE id = 6",
        insert(7, 7),
    )
    copy = {}
    for change in capture.cluster.values():
        copy.pop((change["old"] or change["key"])["id"], None)
        if change["row"]:
            copy[change["key"]["id"]] = change["row"]["note"]
    assert copy == dict((await capture.server.run("SELECT * FROM orders"))[0])


async def test_the_database_is_killed_within_a_transaction(capture):
    class Killing(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            if submissions:
                await capture.server.kill()
            return await super().submit(submissions, group)

    await capture.poll()
    await capture.poll(insert(1, 5), polls=2)
    larger_than_buffers = insert(6, 1000).replace("1000)", "1000), repeat('x', 30000)")
    await capture.error(larger_than_buffers, context=Killing, rows_max=100)
    assert 5 < len(capture.ids()) < 1000
    await capture.server.start()
    await capture.poll(insert(1001, 1001))
    assert capture.ids() == list(range(1, 1002))


async def test_an_owner_that_cannot_commit_does_not_advance_the_slot(capture):
    class Fenced(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            raise TriggerCrashed

    await capture.poll()
    await capture.poll(polls=2)
    before = await capture.slot_lsn()
    with pytest.raises(TriggerCrashed):
        await capture.poll(insert(1, 2), context=Fenced, polls=2)
    assert await capture.slot_lsn() == before
    assert len(await capture.poll()) == 2


async def test_the_slot_advances_when_only_other_tables_change(capture):
    await capture.poll()
    _, (written,) = await capture.server.run(
        "CREATE TABLE other AS SELECT 1", "SELECT pg_current_wal_flush_lsn()"
    )
    assert await capture.poll(polls=2) == []
    assert await capture.slot_lsn() >= written
    record = capture.cluster.groups[trigger_offsets.slot_group("dev", "late")]
    assert trigger_offsets.slot_current_at_ms(record.name) == capture.clock_ms


async def test_refused_batches_are_retried_or_become_dead_letters(capture):
    class Refusing(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            await super().submit((), group)
            if submissions:
                raise SubmissionRefused("forbidden")

    with pytest.raises(SubmissionRefused):
        await capture.poll(insert(1, 1), context=Refusing)
    capture.cluster.accepts_max = 0
    await capture.poll()
    assert [place for place, _ in capture.cluster.bad] == ['public.orders snapshot {"id":1}']


async def test_a_lost_slot_or_publication_stops_the_trigger(capture):
    create = "SELECT pg_create_logical_replication_slot('shop', 'pgoutput')"
    await capture.poll()
    assert "no longer exists" in await capture.error(RESET[0], insert(1, 1))
    assert "was recreated" in await capture.error(create)
    assert [each["op"] for each in await capture.poll(slot="second")] == ["snapshot"]
    assert "shop was recreated" in await capture.error(RESET[1], RESET[-1], slot="second")
    assert "did not create it" in await capture.error()


async def test_a_recreated_publication_is_a_gap_with_the_code_publication(capture):
    await capture.poll()
    for statement, is_gap in ((RESET[1], False), (RESET[-1], True)):
        with pytest.raises(StepError) as raised:
            await capture.poll(statement)
        assert (raised.value.error_code, bool(capture.context.gaps)) == ("publication", is_gap)


async def test_setup_errors_name_the_fix(capture):
    assert 'CREATE PUBLICATION "none"' in await capture.error(publication="none")
    assert "public.log has no primary key" in await capture.error(
        "CREATE TABLE log (line text)", "ALTER PUBLICATION shop ADD TABLE log"
    )
    await capture.reconnect(capture.server.settings().replace("tester@", "reader@"))
    assert 'ALTER ROLE "reader" REPLICATION' in await capture.error(
        "DROP TABLE log", f"CREATE ROLE reader LOGIN PASSWORD '{postgresql_server.PASSWORD}'"
    )
    assert "GRANT SELECT" in await capture.error("ALTER ROLE reader REPLICATION")
    assert len(await capture.poll("GRANT SELECT ON orders TO reader", insert(1, 1))) == 1
    assert len(await capture.poll(insert(2, 2))) == 1

    await capture.server.run(RESET[0])
    await capture.server.kill()
    capture.server.wal_level = "replica"
    try:
        await capture.server.start()
        await capture.reconnect()
        assert "ALTER SYSTEM SET wal_level = logical" in await capture.error()
    finally:
        await capture.server.kill()
        capture.server.wal_level = "logical"
        await capture.server.start()


async def test_partitions_and_a_backlog_of_several_polls_through_a_pooler(pooled, monkeypatch):
    capture = pooled
    monkeypatch.setattr(polling, "_MESSAGES_PER_POLL", 10)
    await capture.poll(
        "DROP TABLE orders",
        "CREATE TABLE orders (id integer PRIMARY KEY) PARTITION BY RANGE (id)",
        "CREATE TABLE rest PARTITION OF orders DEFAULT",
        'CREATE PUBLICATION "A,b" FOR TABLE orders WITH (publish_via_partition_root)',
        insert(1, 1),
        publication="'A,b'",
    )
    statements = (insert(2, 20), *(insert(each, each) for each in range(21, 31)))
    await capture.poll(*statements, publication="'A,b'", rows_max=3, polls=6)
    assert capture.ids() == list(range(1, 31))
    assert {each["table"] for each in capture.cluster.values()} == {"public.orders"}
    assert capture.context.waits[0] == 0
    assert "the slot is polled" in capture.context.warnings[0]


async def test_nested_values_equal_those_of_a_query(capture):
    await capture.poll(
        "CREATE DOMAIN big AS bigint",
        "CREATE DOMAIN days AS date[]",
        "CREATE TYPE line AS (n big, at timestamptz, d days, j jsonb, b bytea, r tsrange, f real)",
        "CREATE DOMAIN checked AS public.line",
        "ALTER TABLE orders ADD lines public.line[], ADD one checked, ADD bigs big[]",
    )
    line = """ROW(9007199254740993, '2026-01-02 03:04+01', '{infinity}', '{"a": 1.5}', 'x',
        '[2026-01-01,)', 0.1)::public.line"""
    (changed,) = await capture.poll(
        f"INSERT INTO orders VALUES (1, '', ARRAY[{line}], {line}, '{{7}}')"
    )
    query = "{type: sql.query, connection: db, statement: 'SELECT * FROM orders'}"
    (queried,) = (await performed(capture.client, query, {})).values
    assert repr(changed["row"]) == repr(queried)
    assert queried["lines"] == [queried["one"]]
    assert queried["one"] == {
        "n": 9007199254740993,
        "at": "2026-01-02T02:04:00+00:00",
        "d": ["infinity"],
        "j": {"a": 1.5},
        "b": b"x",
        "r": "[2026-01-01T00:00:00,)",
        "f": 0.1,
    }


async def test_a_row_that_enters_the_row_filter_has_its_large_column(capture):
    await capture.poll(
        "ALTER TABLE orders ALTER note SET STORAGE EXTERNAL",
        "ALTER PUBLICATION shop SET TABLE orders WHERE (id > 0)",
        "INSERT INTO orders VALUES (0, repeat('x', 9000))",
    )
    (entered,) = await capture.poll("UPDATE orders SET id = 1")
    assert (entered["op"], entered["row"]) == ("insert", {"id": 1, "note": "x" * 9000})

    (unread,) = await capture.poll("UPDATE orders SET id = 2", "ALTER TABLE orders DROP note")
    assert unread["unchanged"] == ["note"]
    assert "large columns cannot be read" in capture.context.warnings[0]


async def test_a_replaced_table_stops_the_trigger_until_it_is_published(capture):
    await capture.poll()
    await capture.poll("CREATE TABLE o2 (LIKE orders INCLUDING ALL)", "DROP TABLE orders")
    assert "public.orders was dropped or renamed" in capture.context.warnings[0]
    error = await capture.error("ALTER TABLE o2 RENAME TO orders", insert(1, 1))
    assert 'ALTER PUBLICATION "shop" ADD TABLE public.orders' in error
    assert "public.orders was replaced" in capture.context.gaps[0]
    await capture.poll("ALTER PUBLICATION shop ADD TABLE orders", insert(2, 2))
    assert capture.ids() == [2]
    assert "some of its rows may be missing" in capture.context.warnings[0]

    await capture.poll("ALTER PUBLICATION shop DROP TABLE orders")
    assert "was removed from publication shop" in capture.context.warnings[0]
    await capture.poll()
    assert capture.context.warnings == []


async def test_one_stream_serves_every_poll_and_confirms_what_is_committed(capture):
    senders = []

    class Writing(FakeTriggerContext):
        async def wait(self, seconds):
            number = len(senders) + 1
            (sender,), _ = await capture.server.run(
                "SELECT pid FROM pg_stat_replication", insert(number, number)
            )
            senders.append(sender)
            await super().wait(seconds)

    await capture.poll(context=Writing, polls=4)
    assert (capture.ids(), len(set(senders)), capture.context.warnings) == ([1, 2, 3], 1, [])
    assert (await capture.slot_lsn())[0] > parse_lsn(capture.cluster.values()[-1]["lsn"])


async def test_a_backlog_larger_than_the_receive_buffer(capture):
    await capture.poll()
    await capture.poll(
        "INSERT INTO orders SELECT n, repeat('x', n * 9000) FROM generate_series(1, 50) n"
    )
    assert [len(each["row"]["note"]) for each in capture.cluster.values()] == [
        n * 9000 for n in range(1, 51)
    ]


async def test_a_slot_made_in_advance_can_be_adopted(capture):
    create = "SELECT pg_create_logical_replication_slot('{}', '{}')"
    made = (create.format("shop", "pgoutput"), create.format("other", "test_decoding"))
    error = await capture.error(*made, insert(1, 1), slot="other", adopt_slot="true")
    assert "not a pgoutput slot" in error
    await capture.poll(adopt_slot="true", snapshot="false")
    assert capture.ids() == [1]


async def test_the_trigger_never_becomes_a_synchronous_standby():
    async with postgresql_server.running(wal_level="logical") as server:
        await server.run(*RESET)
        await server.kill()
        server.options = ("synchronous_standby_names=*", "synchronous_commit=local")
        await server.start()
        capture = Capture(server, a_client("sql", server.settings(), SECRETS))
        await capture.reconnect()
        await capture.poll()
        assert len(await capture.poll(insert(1, 1))) == 1
        assert "synchronous standby" in capture.context.warnings[0]
        await capture.client.close()


async def test_the_stream_uses_the_connections_tls_settings():
    async with postgresql_server.running(wal_level="logical") as server:
        await server.run(*RESET)
        await server.kill()
        files = certificates.create_files(server.folder)
        for path in (files.key, files.certificate):
            os.chown(path, server.folder.stat().st_uid, -1)
        (server.folder / "data/pg_hba.conf").write_text("hostssl all all all scram-sha-256\n")
        server.options = (
            "ssl=on",
            f"ssl_cert_file={files.certificate}",
            f"ssl_key_file={files.key}",
        )
        await server.start()
        settings = server.settings(tls="verify", ca=files.ca)

        async def capture_changes():
            capture = Capture(server, a_client("sql", settings, SECRETS))
            await capture.client.open()
            await capture.poll()
            await capture.poll("INSERT INTO orders VALUES (1, repeat('x', 3000000))", insert(2, 2))
            await capture.client.close()
            return capture.ids(), capture.context.warnings

        # Workers run on uvloop, which has its own TLS transport.
        assert await asyncio.to_thread(uvloop.run, capture_changes()) == ([1, 2], [])


async def test_the_stream_obeys_the_outbound_allow_list(capture):
    capture.client._guard.allowed = OutboundList()
    with pytest.raises(StepError) as raised:
        await capture.poll()
    assert raised.value.error_code == outbound_list.ERROR_CODE


@pytest.mark.parametrize("has_everything", [True, False])
async def test_the_slot_survives_a_failover_unless_submitted_changes_are_lost(has_everything):
    programs = postgresql_server.newest_programs()
    async with postgresql_server.running(wal_level="logical", programs=programs) as primary:
        await primary.run(*RESET)
        capture = Capture(primary, a_client("sql", primary.settings(), SECRETS))
        await capture.reconnect()
        await capture.poll()
        async with postgresql_server.standby_of(primary) as standby:

            async def is_synchronized():
                # The standby keeps a copy once the slot has caught up with its own position.
                await capture.poll("SELECT pg_log_standby_snapshot()")
                with suppress(asyncpg.PostgresError):
                    await standby.run("SELECT pg_sync_replication_slots()")
                return (await standby.run("SELECT FROM pg_replication_slots WHERE synced"))[
                    0
                ] or None

            async def is_replayed():
                return (await standby.run("SELECT FROM orders WHERE id = 2"))[0] or None

            await poll_until(is_synchronized, what="the slot to be copied", within_s=120)
            await capture.poll(insert(1, 1))
            await primary.run(insert(2, 2))
            await poll_until(is_replayed, what="the standby", within_s=120)
            if not has_everything:
                await standby.kill()
                await capture.poll(insert(3, 3))
            await primary.kill()
            if not has_everything:
                await standby.start()
            await standby.run("SELECT pg_promote()")
            capture.server = standby
            await capture.reconnect()
            if has_everything:
                await capture.poll(insert(3, 3))
                await capture.poll(insert(4, 4))
                assert capture.ids() == [1, 2, 3, 4]
            else:
                assert "the database failed over" in await capture.error(insert(4, 4))
            await capture.client.close()


async def test_events_have_the_types_that_their_columns_had_at_the_time(capture):
    await capture.poll(
        "ALTER TABLE orders ADD price numeric(12,2), ADD day date, ADD at timestamptz",
        "INSERT INTO orders (id, price, day) VALUES (1, 1.50, '2024-02-29')",
    )
    await capture.poll(
        "UPDATE orders SET price = 2.50",
        "ALTER TABLE orders ALTER price TYPE numeric(20,4)",
        "DELETE FROM orders",
    )
    times = {"day": "date", "at": "timestamptz"}
    assert [
        (document.value["op"], unnest(document.types["row"]))
        for submission in capture.cluster.executions.values()
        for document in submission.documents
    ] == [
        ("snapshot", {"price": "numeric(12,2)", **times}),
        ("update", {"price": "numeric(12,2)", **times}),
        ("delete", {"price": "numeric(20,4)", **times}),
    ]
