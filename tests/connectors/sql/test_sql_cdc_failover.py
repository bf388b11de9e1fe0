"""After a failover between two real servers, a capture continues exactly, or reports its loss."""

from contextlib import suppress
from dataclasses import replace

import aiomysql
import orjson
import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.connectors.sql.replication.trigger import change_log, table_set
from molecule.model.errors import StepError
from molecule.sdk.testing.triggers import FakeTriggerContext, TriggerCrashed
from tests.connectors import mariadb_server, replicating
from tests.connectors.capturing import ORDERS, Capture, insert
from tests.connectors.mariadb_server import BINARY_LOG, IS_MYSQL, PASSWORD
from tests.connectors.replicating import Replica

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SOURCE = "SOURCE" if IS_MYSQL else "MASTER"
CHANGE_SOURCE = "CHANGE REPLICATION SOURCE TO" if IS_MYSQL else "CHANGE MASTER TO"
LONG = "REPEAT('x', 300)"


class Pair:
    """A primary and its replica, which applies transactions only when a test asks for it."""

    def __init__(self, servers):
        self.servers, self.clients = list(servers), list(map(mariadb_server.a_sql, servers))
        self.capture = Capture(servers[0], self.clients[0])
        self.copy = Replica(self.clients[0], self.capture.run, method="cdc", every="100ms")

    async def on_replica(self, *statements):
        return await mariadb_server.query(self.servers[1].port, *statements)

    async def replicate(self, *statements):
        executed = "gtid_executed" if IS_MYSQL else "gtid_binlog_pos"
        *_, [(gtids,)] = await self.capture.run(*statements, f"SELECT @@global.{executed}")
        wait = "WAIT_FOR_EXECUTED_GTID_SET" if IS_MYSQL else "MASTER_GTID_WAIT"
        results = await self.on_replica(
            "START REPLICA", f"SELECT {wait}('{gtids}', 120)", "SHOW REPLICA STATUS", "STOP REPLICA"
        )
        assert results[1] == [(0,)], results[2]

    def promote(self):
        self.servers.reverse()
        self.clients.reverse()
        self.capture.server = self.servers[0]
        self.capture.client = self.copy.client = self.clients[0]

    async def fail_over(self, *statements):
        await self.replicate(*statements)
        self.promote()

    async def assert_copied(self):
        for table in self.copy.tables:
            (rows,) = await self.capture.run(f"SELECT * FROM {table}")
            assert self.copy.rows(table) == sorted(rows)


async def end_streams(server):
    """Disconnect the readers of the log, whose files the server would otherwise keep."""

    async def are_ended():
        readers = "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
        rows = await mariadb_server.rows(server, readers)
        for (reader,) in rows:
            with suppress(aiomysql.MySQLError):
                await mariadb_server.query(server.port, f"KILL {reader}")
        return not rows or None

    await poll_until(are_ended, what="the streams to end", within_s=120, pause_s=0.01)


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def servers():
    options = *BINARY_LOG, "--log-slave-updates", "--innodb-flush-log-at-trx-commit=0"
    options += ("--gtid-mode=ON", "--enforce-gtid-consistency=ON") * IS_MYSQL
    other_events = "--binlog-row-event-max-size=256"
    async with (
        mariadb_server.running(*options, "--server-id=1") as primary,
        mariadb_server.running(*options, "--server-id=2", other_events) as replica,
    ):
        yield primary, replica


@pytest_asyncio.fixture(loop_scope="module")
async def pair(servers):
    # The replica's log has the lower numbers.
    for server, other, first_file in (*servers, 7), (*reversed(servers), 1):
        await end_streams(server)
        await mariadb_server.query(
            server.port,
            "DROP TABLE IF EXISTS orders, b, c",
            "RESET REPLICA ALL",
            f"RESET {'BINARY LOGS AND GTIDS' if IS_MYSQL else 'MASTER'} TO {first_file}",
            *["SET GLOBAL gtid_slave_pos = ''"] * (not IS_MYSQL),
            f"{CHANGE_SOURCE} {SOURCE}_HOST = '127.0.0.1', {SOURCE}_PORT = {other.port}, "
            f"{SOURCE}_USER = 'tester', {SOURCE}_PASSWORD = '{PASSWORD}', {SOURCE}_SSL = 1, "
            + ("SOURCE_AUTO_POSITION = 1" if IS_MYSQL else "MASTER_USE_GTID = slave_pos"),
        )
    made = Pair(servers)
    await made.capture.run(ORDERS)
    for client in made.clients:
        await client.open()
    yield made
    for client in made.clients:
        await client.close()


def dying_at_batch(number, delayed):
    class Dying(FakeTriggerContext):
        async def submit(self, submissions, group=None):
            if submissions and len(self.cluster.executions) == number:
                delayed.extend(submissions)
                raise TriggerCrashed
            return await super().submit(submissions, group)

    return Dying


@pytest.mark.parametrize("is_snapshot", [False, True])
async def test_a_failover_within_a_batch_loses_and_repeats_nothing(pair, is_snapshot):
    capture, delayed = pair.capture, []
    if not is_snapshot:
        await capture.poll()
    await capture.run(insert(1, 5, LONG), insert(6, 9, LONG))
    with pytest.raises(TriggerCrashed):
        await capture.poll(context=dying_at_batch(1, delayed), rows_max=3)
    capture.cluster.take(delayed, None)
    await pair.fail_over(insert(0, 0))
    await capture.poll("FLUSH BINARY LOGS", insert(-1, -1))
    assert capture.ids() == [*range(1, 10), 0, -1]
    assert "has failed over" in capture.context.warnings[0]

    if not IS_MYSQL:
        await pair.on_replica("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
    await pair.fail_over(insert(10, 10))
    await capture.poll()
    assert (capture.ids(), capture.context.gaps) == ([*range(1, 10), 0, -1, 10], [])


async def test_the_new_server_has_its_own_transaction_before_submitted_ones(pair):
    own = "SET gtid_next = 'AUTOMATIC:own'" if IS_MYSQL else "SET gtid_domain_id = 5"
    await pair.replicate()
    await pair.capture.poll()
    await pair.on_replica(own, insert(3, 4))
    await pair.capture.poll(insert(1, 1), own.replace("5", "6"), insert(2, 2))
    await pair.fail_over(insert(5, 5))
    with pytest.raises(TriggerCrashed):
        await pair.capture.poll(context=dying_at_batch(2, []), rows_max=1)
    await pair.capture.poll()
    assert pair.capture.ids() == [1, 2, 3, 4, 5]


async def test_an_xa_transaction_commits_on_the_new_server(pair):
    await pair.capture.poll()
    await pair.replicate("XA START 'x'", insert(2, 2), "XA END 'x'", "XA PREPARE 'x'")
    await pair.on_replica("FLUSH LOCAL BINARY LOGS")
    await pair.capture.poll(insert(1, 1))
    await pair.fail_over()
    await pair.on_replica("XA ROLLBACK 'x'")
    assert await pair.capture.gaps("XA COMMIT 'x'") == ""
    assert pair.capture.ids() == [1, 2]


@pytest.mark.parametrize("fault", ["lacks a change", "lacks a copied row", "purged"])
async def test_a_new_server_with_another_history_is_a_gap(pair, fault):
    async def purge():
        *_, files = await capture.run("PURGE BINARY LOGS TO 'binlog.000002'", "SHOW BINARY LOGS")
        return len(files) == 1 or None

    capture = pair.capture
    await pair.replicate(insert(1, 1))
    await pair.copy.sync()
    if fault == "lacks a change":
        await capture.poll()
    with suppress(TriggerCrashed):
        await capture.poll(context=dying_at_batch(0, []))
    if fault == "purged":
        await pair.fail_over(insert(2, 2))
        await capture.run("FLUSH BINARY LOGS", insert(5, 5))
        await poll_until(purge, what="the log to be purged", within_s=120, pause_s=0.05)
    else:
        await pair.copy.sync(insert(2, 2))
        with pytest.raises(TriggerCrashed):
            await capture.poll(context=dying_at_batch(1, []))
        pair.promote()
    # MariaDB gives these transactions the numbers of those that it has missed.
    assert fault.split()[0] in await capture.error(insert(3, 3), insert(4, 4))
    assert capture.context.gaps
    with pytest.raises(StepError, match="all tables are loaded again"):
        await pair.copy.sync()
    await pair.copy.sync()
    await pair.assert_copied()


@pytest.mark.parametrize("is_backup_newer", [False, True])
async def test_the_new_server_was_restored_from_a_backup(pair, is_backup_newer):
    await pair.capture.poll()
    await pair.replicate(*[insert(1, 1)] * is_backup_newer)
    restore = ["RESET MASTER"]
    if IS_MYSQL:
        restore = [
            "SET @had = @@global.gtid_executed",
            "RESET BINARY LOGS AND GTIDS",
            "SET GLOBAL gtid_purged = @had",
        ]
    await pair.on_replica(*restore)
    await pair.fail_over(insert(2, 2))
    if is_backup_newer:
        assert "cannot continue" in await pair.capture.error()
    else:
        await pair.capture.poll()
        assert pair.capture.ids() == [2]


async def test_tables_at_different_positions_continue_despite_a_crash(pair, monkeypatch):
    async def is_later():
        created = "SELECT NOW() > MAX(create_time) FROM information_schema.tables"
        rows = await mariadb_server.rows(pair.servers[0], f"{created} WHERE table_schema = 'shop'")
        return rows[0][0] or None

    monkeypatch.setattr(change_log, "_BATCH_ROWS", 2)
    copy = pair.copy
    await copy.sync("CREATE TABLE b (id int PRIMARY KEY)")
    copy.stuck.add("b")
    await copy.sync("INSERT INTO b VALUES (1)")
    await copy.sync(
        *("BEGIN", insert(1, 3, LONG), "INSERT INTO b VALUES (2)", insert(4, 5, LONG), "COMMIT"),
        insert(6, 6),
    )
    await poll_until(is_later, what="the next second", within_s=120, pause_s=0.1)
    await pair.fail_over(insert(7, 7))
    await copy.run_sql("DELETE FROM orders WHERE id = 1")
    copy.stuck.clear()
    for dies_at in range(4, 14):
        with suppress(TriggerCrashed):
            await copy.sync(dies_at=dies_at)
    await copy.sync()
    assert sorted(copy.writes[2:]) == [
        *[("b", "merge", 1)] * 2, ("orders", "merge", 2), ("orders", "merge", 6),
    ]  # fmt: skip
    # MySQL replicates the creation time.
    assert IS_MYSQL or copy.state("b").created != copy.state("b").first_created
    await pair.assert_copied()


async def test_each_of_several_targets_continues(pair, monkeypatch):
    def two_writes(table):
        return [replace(one_write(table)[0], step=step) for step in ("lake", "database")]

    one_write, pair.copy.takes_rows = replicating._one_write, True
    monkeypatch.setattr(replicating, "_one_write", two_writes)
    await pair.copy.sync()
    await pair.copy.sync(insert(1, 2))
    await pair.fail_over(insert(3, 3))
    assert await pair.copy.sync() == [("orders", "merge", 1)] * 2


async def test_only_tables_that_were_being_loaded_or_altered_are_loaded_again(pair):
    copy = pair.copy
    await copy.sync(insert(1, 1, "'old'"), "CREATE TABLE b (id int PRIMARY KEY)")
    copy.stuck.add("c")
    await copy.sync("CREATE TABLE c (id int PRIMARY KEY)")
    await pair.replicate("ALTER TABLE orders DROP note", "ALTER TABLE orders ADD note longtext")
    await copy.run_sql("INSERT INTO c VALUES (1)")
    copy.stuck.clear()
    await copy.run_executions()
    assert copy.rows("c") == [(1,)]
    pair.promote()
    assert sorted(await copy.sync()) == [("c", "replace", 0), ("orders", "replace", 1)]
    await pair.assert_copied()


async def test_a_running_trigger_does_not_mix_the_answers_of_two_servers(pair, monkeypatch):
    await pair.copy.sync()
    await pair.capture.poll()
    await pair.replicate(insert(1, 1))
    (former, new), read_tables = pair.clients, table_set.read_tables
    with monkeypatch.context() as patch:
        patch.setattr(table_set, "read_tables", lambda _, *rest: read_tables(new, *rest))
        with pytest.raises(StepError, match="has taken over"):
            await pair.copy.sync()
        patch.setattr(former, "connect_for_replication", new.connect_for_replication)
        assert "has taken over" in await pair.capture.error()
    assert pair.capture.context.gaps == []
    pair.promote()
    assert await pair.copy.sync() == [("orders", "merge", 1)]


async def test_positions_of_release_0_5_0_continue_and_gain_gtids(pair):
    def as_released(value):
        if not isinstance(value, dict):
            return value
        assert "mark" not in value  # That release rejects unknown fields in a position.
        newer = "gtids", "points", "passed_load", "load_gtids", "created", "first_created"
        return {name: as_released(each) for name, each in value.items() if name not in newer}

    capture, copy = pair.capture, pair.copy
    await capture.poll()
    await copy.sync()
    with pytest.raises(TriggerCrashed):
        await capture.poll(insert(1, 3), context=dying_at_batch(1, []), rows_max=1)
    for groups in capture.cluster.groups, copy.groups:
        for name, group in groups.items():
            stored = as_released(orjson.loads(group.name))
            groups[name] = replace(group, name=orjson.dumps(stored).decode())
    await capture.poll()
    assert await copy.sync() == [("orders", "merge", 3)]
    await pair.fail_over(insert(4, 4))
    await capture.poll()
    assert await copy.sync() == [("orders", "merge", 1)]
    assert capture.ids() == [1, 2, 3, 4]
