"""`sql.cdc` on a real MariaDB or MySQL server submits each change once, or reports the gap."""

import itertools
import re
from array import array
from contextlib import suppress
from datetime import UTC, datetime, timedelta

import aiomysql
import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.connectors.sql.cdc.position import parse_lsn
from molecule.model.errors import StepError
from molecule.model.runtime import trigger_offsets
from molecule.model.settings import outbound_list
from molecule.model.types.field_types import unnest
from molecule.sdk.testing.triggers import (
    FakeCluster,
    FakeTriggerContext,
    TriggerCrashed,
)
from tests.components.builders import performed
from tests.connectors import mariadb_server
from tests.connectors.capturing import ORDERS, Capture, insert
from tests.connectors.mariadb_server import IS_MYSQL, PASSWORD

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

LONG_LABEL = "x" * 200
VALUES = {
    "year": ("0", "1901", "2155"),
    **{
        f"{size}int {sign}": ("-1e30", "1e30", "1")
        for size in ("tiny", "small", "medium", "", "big")
        for sign in ("signed", "unsigned")
    },
    "int(5) zerofill": ("7",),
    "boolean": ("true",),
    "decimal(65,30)": ("-1e60", "0", "-0.000000000000000000000000000001", "1000000000.5"),
    "decimal(9,0) unsigned": ("0", "999999999"),
    "decimal(4,4)": ("-0.01", "0"),
    "float": ("0.1", "16777217", "-1.2345678e-20", "3.4e38", "1234565"),
    "float(12,3)": ("1234567.891", "0.1"),
    "double": ("0.1e0 + 0.2e0", "-1.7976931348623157e308", "5e-324", "1"),
    "double(20,2)": ("1.005", "1.14", "-7.56"),
    "bit(1)": ("0", "1"),
    "bit(13)": ("4097",),
    "bit(64)": ("18446744073709551615",),
    "date": ("'0000-00-00'", "'2024-00-05'", "'2023-02-31'", "'0001-01-01'", "'9999-12-31'"),
    **{
        f"time({digits})": ("'-838:59:59'", "'-00:00:00.51234'", "'-1:2:3.000001'", "'25:0:0.12'")
        for digits in range(7)
    },
    **{
        f"{kind}({digits})": (
            *("'0000-00-00'", "'2024-02-29 23:59:58.123456'", "'2038-01-19 03:14:07'"),
            *("'2024-00-01 01:02:03.4'", "'0099-01-01'"),
        )
        for kind in ("datetime", "timestamp")
        for digits in (0, 1, 3, 6)
    },
    "geometry": ("ST_GeomFromText('LINESTRING(0 0, 1 2)')",),
    f"enum('b','é€','{LONG_LABEL}') charset latin1": ("'é€'", "'none'", "3"),
    "enum('a','b') charset binary": ("'b'",),
    "enum('a','日') charset utf16": ("2",),
    "set('z','a','日') charset sjis": ("''", "'a,z'", "7"),
    f"set{tuple(f'm{n}' for n in range(64))}": ("'m63,m0'",),
    "binary(4)": ("X'6100'", "''", "'a   '"),
    "binary(16)": ("X'01'",),
    "varbinary(300)": ("X'00ff00'", "''"),
    "char(255)": ("'😀 '", "''"),
    "varchar(9) collate utf8mb4_bin": ("'a '",),
    **{
        f"{size}{kind}": ("'é'", "''")
        for size in ("tiny", "medium", "long")
        for kind in ("blob", "text")
    },
    "text charset latin1": ("X'80818d9dff'",),
    **{
        f"char(20) charset {charset}": ("'aéЖ€日本①~ '", "'a[~'", "''")
        for charset in (
            *("utf8mb3", "ucs2", "utf16", "utf16le", "utf32", "ascii", "cp1251", "swe7"),
            *("sjis", "cp932", "ujis", "gbk", "big5", "euckr"),
        )
    },
    "json": (
        """'{"é": [1.10, 1e2, -5, 70000, 18446744073709551615, true, null, {}, []], "": ""}'""",
        "'null'",
        """'"text"'""",
        "JSON_ARRAY(REPEAT('x', 70000), 70000, JSON_OBJECT('a', 0.1e0 + 0.2e0))",
        (
            "JSON_ARRAY(1.50, 0.12345678901234567890123, DATE'2024-01-02', TIME'-30:00:00.5', "
            "TIMESTAMP'2024-01-02 03:04:05', X'61', CAST(REPEAT('a', 114) AS BINARY))"
        ),
    ),
}
MYSQL_VALUES = {
    "vector(2)": ("TO_VECTOR('[0.1, -2]')",),
    "text charset gb18030": ("'😀日'",),
}
MARIADB_VALUES = {
    "uuid": ("'123e4567-e89b-12d3-a456-426655440000'", "'018f4567-e89b-72d3-a456-426655440001'"),
    "inet4": ("'10.0.0.0'",),
    "inet6": ("'::'", "'::1'", "'::ffff:1.2.3.4'", "'::1.2.3.4'", "'1:0:2:3:4:5:6:0'"),
    "text compressed": ("REPEAT('é', 500)", "'a'", "''"),
    "varbinary(255) compressed": ("REPEAT('a', 255)", "''"),
    "text collate utf16_uca1400_ai_ci": ("'é'",),
}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server(tmp_path_factory):
    # With this option, MySQL hides cascades from its log as it did before version 9.6.
    options = ("--loose-innodb-native-foreign-keys=ON", "--binlog-ignore-db=unlogged")
    if IS_MYSQL:
        options += ("--gtid-mode=OFF", "--enforce-gtid-consistency=OFF")
    else:
        keys = tmp_path_factory.mktemp("binlog") / "keys"
        keys.write_text(f"1;{'ab' * 32}\n")
        options += ("--encrypt-binlog", "--plugin-load-add=file_key_management")
        options += (f"--file-key-management-filename={keys}",)
    async with mariadb_server.running(*mariadb_server.BINARY_LOG, *options) as started:
        yield started


@pytest_asyncio.fixture(loop_scope="module")
async def capture(server):
    made = Capture(server, mariadb_server.a_sql(server))
    await made.run("DROP DATABASE shop", "CREATE DATABASE shop CHARSET utf8mb4", "USE shop", ORDERS)
    await made.client.open()
    yield made
    await made.client.close()


async def test_snapshot_then_changes_in_commit_order(capture):
    values = await capture.poll(insert(1, 1), "CREATE TABLE other (id int)")
    async with mariadb_server.session(capture.server.port) as slow:
        await slow("BEGIN", insert(3, 3))
        values += await capture.poll(insert(2, 2), "BEGIN", insert(9, 9), "ROLLBACK")
        await slow("COMMIT")
    values += await capture.poll(
        "UPDATE orders SET id = 4, note = 'é' WHERE id = 1",
        "INSERT INTO other VALUES (1)",
        "FLUSH BINARY LOGS",
        "DELETE FROM orders WHERE id = 2",
        "TRUNCATE other",
        *("CREATE SEQUENCE numbers", "DO NEXTVAL(numbers)") * (not IS_MYSQL),
        "/* nightly */ truncate table `shop`.orders",
    )
    assert [(each["op"], each["key"], each["row"], each["old"]) for each in values] == [
        ("snapshot", {"id": 1}, {"id": 1, "note": None}, None),
        ("insert", {"id": 2}, {"id": 2, "note": None}, None),
        ("insert", {"id": 3}, {"id": 3, "note": None}, None),
        ("update", {"id": 4}, {"id": 4, "note": "é"}, {"id": 1, "note": None}),
        ("delete", {"id": 2}, None, {"id": 2, "note": None}),
        ("truncate", None, None, None),
    ]
    assert {each["table"] for each in values} == {"shop.orders"}
    lsns = [parse_lsn(each["lsn"]) for each in values[1:]]
    assert lsns == sorted(set(lsns))
    age = datetime.now(UTC) - datetime.fromisoformat(values[-1]["committed_at"])
    assert abs(age) < timedelta(minutes=20)
    assert capture.context.gaps == capture.context.warnings == []


async def test_values_equal_those_of_a_query(capture):
    types = VALUES | (MYSQL_VALUES if IS_MYSQL else MARIADB_VALUES)
    names = [f"`{at} {declared[:40].strip()}`" for at, declared in enumerate(types)]
    columns = ", ".join(f"{name} {type_} NULL" for name, type_ in zip(names, types, strict=True))
    rows = itertools.zip_longest("123456", *types.values(), fillvalue="NULL")
    hidden_column = "INDEX ((id + 1))" if IS_MYSQL else "u text UNIQUE"
    await capture.poll()
    inserted = await capture.poll(
        "SET sql_mode = 'ALLOW_INVALID_DATES', time_zone = '+05:30'",
        f"CREATE TABLE typed (id int PRIMARY KEY, {columns}, n int, v int AS (id + 1) VIRTUAL, "
        f"s int AS (id + 2) STORED, {hidden_column})",
        *(f"INSERT INTO typed (id, {','.join(names)}) VALUES ({','.join(row)})" for row in rows),
    )
    assert capture.context.gaps == []
    query = "{type: sql.query, connection: db, statement: 'SELECT * FROM typed ORDER BY id'}"
    queried = (await performed(capture.client, query, {})).values
    single = names[list(types).index("float")].strip("`")
    for row, stored in zip(queried, array("f", map(float, types["float"])), strict=False):
        row[single] = stored  # A query gives the shortest form.
    copied = await capture.poll(slot="again")
    updated = await capture.poll("UPDATE typed SET n = 1", "DELETE FROM typed", slot="again")

    def cells(rows):
        return {(row["id"], name): (type(row[name]), row[name]) for row in rows for name in row}

    assert len(queried) == 6
    assert cells(each["row"] for each in inserted) == cells(queried)
    assert repr([each["row"] for each in inserted]) == repr(list(queried))
    assert cells(each["row"] for each in copied) == cells(queried)
    assert cells(each["old"] for each in updated[:6]) == cells(queried)
    assert cells(each["row"] | {"n": None} for each in updated[:6]) == cells(queried)
    assert cells(each["old"] | {"n": None} for each in updated[6:]) == cells(queried)


async def test_the_snapshot_pages_through_keys_of_any_type(capture):
    keys = {
        "enum('z','a')": ("'z'", "'a'"),
        "varchar(9) collate latin1_german2_ci": ("'ä''%'", "'B'"),
        "varchar(9) collate utf8mb4_bin": ("'B'", "'a'"),
        "float": ("0.1", "0.10000001"),
        "bigint unsigned": ("18446744073709551614", "18446744073709551615"),
        "binary(2)": ("X'00'", "X'ff'"),
        "bit(9)": ("2", "256"),
        "time(1)": ("'-10:00:00.5'", "'-09:00:00'"),
        "timestamp(6)": ("'2024-01-01'", "'2024-01-01 00:00:00.000001'"),
        "char(36)" if IS_MYSQL else "uuid": tuple(
            f"'{n * 8}-1111-1111-8111-{n * 12}'" for n in "12"
        ),
    }
    columns = ", ".join(f"k{at} {declared}" for at, declared in enumerate(keys))
    key = ", ".join(f"k{at}" for at in range(len(keys)))
    # Consecutive rows differ in one key column each.
    rows = (
        f"({n}, {', '.join(pair[at >= len(keys) - n] for at, pair in enumerate(keys.values()))})"
        for n in range(len(keys) + 1)
    )
    values = await capture.poll(
        f"CREATE TABLE `Odd ``%T` (n int, {columns}, PRIMARY KEY ({key}))",
        f"INSERT INTO `Odd ``%T` VALUES {', '.join(rows)}",
        rows_max=1,
    )
    assert [each["row"]["n"] for each in values] == list(range(len(keys) + 1))


async def test_rows_have_the_columns_of_their_time(capture):
    await capture.poll()
    values = await capture.poll(
        insert(1, 1),
        "ALTER TABLE orders ADD size int FIRST, RENAME COLUMN note TO memo",
        "INSERT INTO orders VALUES (5, 2, 'a')",
        "CREATE TABLE keyless ENGINE = MyISAM SELECT id FROM orders WHERE id = 2",
        "DROP TABLE orders",
    )
    assert "shop.orders was dropped" in capture.context.warnings[0]
    values += await capture.poll(
        ORDERS, insert(3, 3), ORDERS.replace("TABLE", "TABLE IF NOT EXISTS")
    )
    assert [(each["op"], each["table"], each["key"], each["row"]) for each in values] == [
        ("insert", "shop.orders", {"id": 1}, {"id": 1, "note": None}),
        ("insert", "shop.orders", {"id": 2}, {"size": 5, "id": 2, "memo": "a"}),
        ("insert", "shop.keyless", {"id": 2}, {"id": 2}),
        ("truncate", "shop.orders", None, None),
        ("insert", "shop.orders", {"id": 3}, {"id": 3, "note": None}),
    ]


async def test_a_crash_at_every_call_loses_and_repeats_nothing(capture):
    await capture.run(insert(1, 3))
    for dies_at in itertools.count():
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
        statements = (
            *("BEGIN", insert(last + 1, last + 3), insert(last + 4, last + 5), "COMMIT"),
            *("XA START 'x'", insert(last + 6, last + 8), "XA END 'x'", "XA PREPARE 'x'"),
            "XA COMMIT 'x'",
        )
        last += 8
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
    # The batch keeps its extent, although one of its tables is no longer captured.
    with pytest.raises(TriggerCrashed):
        await capture.poll("CREATE TABLE t SELECT 7 id", insert(8, 9), context=Dying, rows_max=2)
    capture.cluster.take(delayed, None)
    await capture.poll(tables=["orders"])
    assert capture.ids() == list(range(1, 10))


async def test_replay_converges_where_snapshot_and_changes_overlap(capture):
    with pytest.raises(TriggerCrashed):
        await capture.poll(insert(1, 6), dies_at=7, rows_max=2)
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
    assert copy == dict((await capture.run("SELECT * FROM orders"))[0])


async def test_xa_transactions_arrive_only_when_they_commit(capture):
    def ended(number, note="NULL"):
        return "XA START 'a b'", insert(number, number, note), "XA END 'a b'"

    await capture.poll()
    async with mariadb_server.session(capture.server.port) as run:
        await run(*ended(2), "XA PREPARE 'a b'")
        await capture.poll(insert(1, 1), "FLUSH BINARY LOGS")
        await run("XA COMMIT 'a b'", *ended(9), "XA PREPARE 'a b'", "XA ROLLBACK 'a b'")
        await run(*ended(3, "REPEAT('x', 99999)"), "XA COMMIT 'a b' ONE PHASE")
    assert await capture.gaps() == ""
    assert capture.ids() == [1, 2, 3]


async def test_compressed_events_and_a_log_without_checksums(capture):
    name = "binlog_transaction_compression" if IS_MYSQL else "GLOBAL log_bin_compress"
    await capture.poll()
    values = await capture.poll(
        "SET GLOBAL binlog_checksum = NONE",
        f"SET {name} = ON",
        insert(1, 2, "REPEAT('x', 999)"),
        "SET GLOBAL binlog_checksum = CRC32",
        "UPDATE orders SET id = 3 WHERE id = 2",
        "DELETE FROM orders WHERE id = 1",
        f"TRUNCATE /* {'x' * 999} */ orders",
        f"SET {name} = OFF",
    )
    assert [each["op"] for each in values] == ["insert", "insert", "update", "delete", "truncate"]
    assert values[2]["row"] == {"id": 3, "note": "x" * 999}


async def test_what_the_log_does_not_show_is_a_gap(capture):
    await capture.poll(
        insert(1, 1),
        "CREATE TABLE other (id int) ENGINE = MyISAM",
        "CREATE TABLE parts (id int PRIMARY KEY, j json) PARTITION BY HASH (id) PARTITIONS 2",
        "INSERT INTO parts VALUES (1, JSON_ARRAY(1, REPEAT('x', 99)))",
    )
    as_statement, minimal = "SET binlog_format = STATEMENT", "SET binlog_row_image = MINIMAL"
    gaps = await capture.gaps(as_statement, insert(2, 2, "'private'"))
    assert re.search("shop.orders .* binlog_format", gaps)
    assert "private" not in gaps
    capture.clock_ms -= 1000  # A successor that starts within a day keeps the alert firing.
    assert await capture.gaps() == gaps
    assert await capture.gaps(as_statement, "INSERT INTO other VALUES (1)") == ""
    assert "view, trigger or function" in capture.context.warnings[0]
    temporary = "CREATE TEMPORARY TABLE orders (id int)"
    assert await capture.poll(as_statement, temporary, "TRUNCATE orders") == []

    (change,) = await capture.poll(minimal, "UPDATE orders SET note = 'a' WHERE id = 1")
    assert (change["row"], capture.context.gaps) == ({"id": 1, "note": "a"}, [])
    (change,) = await capture.poll(minimal, "UPDATE orders SET id = 0 WHERE id = 1")
    assert (change["row"], change["unchanged"]) == ({"id": 0}, ["note"])
    assert "binlog_row_image" in capture.context.gaps[0]
    metadata = "SET GLOBAL binlog_row_metadata = "
    assert "names" in await capture.gaps(metadata + "MINIMAL", insert(3, 3), metadata + "FULL")
    if IS_MYSQL:
        assert "JSON" in await capture.gaps(
            "SET binlog_row_value_options = PARTIAL_JSON",
            "UPDATE parts SET j = JSON_SET(j, '$[0]', 2)",
        )
    gaps = await capture.gaps(
        *("BEGIN", insert(4, 4), "SAVEPOINT a", insert(5, 5), "INSERT INTO other VALUES (1)"),
        *("ROLLBACK TO a", "COMMIT"),
    )
    # MySQL removes the undone row from its log, and MariaDB does not.
    assert (capture.ids()[-1], "rolled back" in gaps) == ((4, False) if IS_MYSQL else (5, True))
    assert "shop.parts" in await capture.gaps("ALTER TABLE parts TRUNCATE PARTITION p0")
    assert "renamed" in await capture.gaps("RENAME TABLE orders TO other2, other TO orders")


async def test_a_cascade_is_a_gap_in_the_tables_that_it_may_reach(capture):
    await capture.poll(
        insert(1, 2),
        "CREATE TABLE other (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id) "
        "ON DELETE CASCADE ON UPDATE CASCADE)",
        "CREATE TABLE notes (id int PRIMARY KEY, line int, CONSTRAINT of_line FOREIGN KEY (line) "
        "REFERENCES other (id) ON DELETE SET NULL ON UPDATE CASCADE)",
    )
    assert "foreign key of_line" in capture.context.warnings[0]
    assert await capture.gaps("UPDATE orders SET note = 'a'") == ""
    assert "shop.notes" in await capture.gaps("UPDATE orders SET id = 3 WHERE id = 2")
    assert "shop.notes" in await capture.gaps("DELETE FROM orders")


async def test_the_database_is_killed_within_a_transaction(capture):
    class Killing(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            if submissions:
                await capture.server.kill()
            return await super().submit(submissions, group)

    await capture.poll()
    larger_than_buffers = insert(1, 1000, "REPEAT('x', 50000)")
    await capture.error(larger_than_buffers, context=Killing, rows_max=10)
    await capture.server.start()
    assert 0 < len(capture.ids()) < 1000
    await capture.poll(insert(1001, 1001))
    assert capture.ids() == list(range(1, 1002))


async def test_an_expired_or_replaced_log_is_a_gap(capture):
    async def purge():
        (files,) = await capture.run("SHOW BINARY LOGS")
        # The write makes the server notice closed streams, whose files it would keep.
        await capture.run("UPDATE orders SET id = id + 1", f"PURGE BINARY LOGS TO '{files[-1][0]}'")
        return len(files) == 1 or None

    async def reset():
        await purge()
        with suppress(aiomysql.MySQLError):  # MariaDB refuses until it has noticed.
            return await capture.run("RESET BINARY LOGS AND GTIDS" if IS_MYSQL else "RESET MASTER")

    await capture.poll(insert(1, 1))
    assert capture.context.warnings == []
    await capture.run("FLUSH BINARY LOGS")
    await poll_until(purge, what="the log to be purged", within_s=120, pause_s=0.05)
    assert "has expired" in await capture.error()
    assert "cannot be read" in capture.context.gaps[0]
    on_rds = await capture.error(
        "CREATE TABLE mysql.rds_configuration (name text, value text)",
        "INSERT INTO mysql.rds_configuration VALUES ('binlog retention hours', NULL)",
    )
    await capture.run("DROP TABLE mysql.rds_configuration")
    assert "rds_set_configuration" in on_rds
    assert "as soon as possible" in capture.context.warnings[0]

    assert len(await capture.poll(slot="second")) == 1
    await poll_until(reset, what="the log to be reset", within_s=120, pause_s=0.05)
    assert "was replaced" in await capture.error(slot="second")

    # Another server has a file of the same name, which is long enough.
    await capture.poll(slot="third")
    await capture.run("SET GLOBAL server_id = 2")
    await poll_until(reset, what="the log to be reset", within_s=120, pause_s=0.05)
    assert "was replaced" in await capture.error(insert(-99, 0), slot="third")
    assert capture.context.gaps


async def test_each_setup_error_names_the_statement_that_fixes_it(capture):
    await capture.run(
        f"CREATE USER reader IDENTIFIED BY '{PASSWORD}' REQUIRE SSL",
        "CREATE TABLE keyless (id int)",
        "GRANT SELECT ON keyless TO reader",
        insert(1, 1),
        "SET GLOBAL binlog_format = MIXED, GLOBAL binlog_row_metadata = MINIMAL",
    )
    fixes = ("SELECT", "binlog_format", "CLIENT", *["PROCESS"] * IS_MYSQL, "SLAVE")
    for expected in fixes:
        await capture.connect_as("reader")
        fix = (await capture.error(tables=["orders"])).split("`")[1]
        assert expected in fix
        await capture.run(fix)
    assert "keyless has no primary key" in await capture.error()
    await capture.poll(tables=["orders"])
    await capture.poll(insert(2, 2), tables=["orders"])
    assert ('"executed"' in repr(capture.cluster.groups)) != IS_MYSQL  # There, GTIDs are off.
    assert capture.ids() == [1, 2]

    await capture.connect_as("tester")
    assert "remove `binlog_ignore_db = unlogged`" in await capture.error(
        "CREATE DATABASE unlogged", "CREATE TABLE unlogged.t (id int)", tables=["unlogged.t"]
    )


async def test_the_stream_obeys_the_outbound_allow_list(capture):
    capture.client._guard.allowed = outbound_list.OutboundList()
    with pytest.raises(StepError) as raised:
        await capture.poll()
    assert raised.value.error_code == outbound_list.ERROR_CODE


async def test_one_run_follows_rotations_and_reconnects(capture):
    class Writing(FakeTriggerContext):
        async def wait(self, seconds):
            await super().wait(seconds)
            await capture.run("FLUSH BINARY LOGS", insert(len(self.waits), len(self.waits)))

    await capture.poll(context=Writing, polls=5, every="25s")
    assert capture.ids() == [1, 2, 3, 4]
    (record,) = capture.cluster.groups.values()
    assert trigger_offsets.slot_current_at_ms(record.name) == capture.clock_ms + 100_000


async def test_events_have_the_types_that_their_columns_had_at_the_time(capture):
    await capture.poll(
        "ALTER TABLE orders ADD price numeric(12,2), ADD day date, ADD at timestamp NULL",
        "INSERT INTO orders (id, price, day) VALUES (1, 1.50, '2024-02-29')",
    )
    await capture.poll(
        "UPDATE orders SET price = 2.50",
        "ALTER TABLE orders MODIFY price numeric(20,4)",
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
