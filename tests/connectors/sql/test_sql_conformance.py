"""The conformance rules for `sql`, `sql.watch` and `sql.cdc`, on real databases."""

from contextlib import asynccontextmanager
from operator import itemgetter
from typing import ClassVar

import pytest

from molecule.sdk import testing as kit
from tests.components.builders import a_client
from tests.connectors.consuming import a_trigger
from tests.connectors.sql import test_sql_batches, test_sql_cdc
from tests.connectors.sql.test_sql_bulk_statements import only
from tests.connectors.sql.test_sql_watch import looks
from tests.connectors.sql_steps import SECRETS, opened, query, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target
server, capture = test_sql_cdc.server, test_sql_cdc.capture

CHANGES = {"connection": "c", "table": "t", "key": "id"}


async def create_samples(run, settings):
    """Create the table `sample` with one row, and the empty table `copied`."""
    binary, content = "blob", f"x'{kit.SAMPLE_BYTES.hex()}'"
    if "postgresql:" in settings:
        binary, content = "bytea", f"decode({content[1:]}, 'hex')"
    exact = "text" if "sqlite:" in settings else "numeric(19, 2)"
    charset = "" if "sqlite:" in settings or binary == "bytea" else "CHARSET utf8mb4"
    for name in ("sample", "copied"):
        await run(f"DROP TABLE IF EXISTS {name}")
        await run(
            f"CREATE TABLE {name} (id bigint PRIMARY KEY, größe {exact}, s text, b {binary}, "
            f"missing integer) {charset}"
        )
    *_, key, amount = kit.SAMPLE_NUMBERS
    text = kit.SAMPLE_TEXT.replace("'", "''")
    await run(f"INSERT INTO sample VALUES ({key}, '{amount}', '{text}', {content}, NULL)")
    return await run("SELECT * FROM sample")


@asynccontextmanager
async def with_wrong_password(settings):
    client = a_client("sql", settings, dict.fromkeys(SECRETS, "not-the-password"))
    await client.open()
    try:
        yield client
    finally:
        await client.close()


class TestSql(kit.Conformance):
    connectors = ("sql",)

    async def round_trip(self, target):
        original = await create_samples(target.run, target.settings)
        async with opened(target.settings) as client:
            (row,) = await query(client, "SELECT * FROM sample")
            await step(client, "insert", row, table="copied")
            yield kit.RoundTrip(original, await target.run("SELECT * FROM copied"))
            await step(client, "upsert", [row], table="copied", match="id")
            yield kit.RoundTrip(original, await target.run("SELECT * FROM copied"))

    async def refusal(self, target):
        # PostgreSQL refuses the row only at the commit.
        late = "INITIALLY DEFERRED" if "postgresql:" in target.settings else ""
        await target.run("DROP TABLE t")
        await target.run(f"CREATE TABLE t (id integer, badge integer UNIQUE {late})")
        await target.run("INSERT INTO t VALUES (1, 7)")
        async with opened(target.settings) as client:
            for kind, fields in (
                ("insert", {"table": "t"}),
                ("upsert", {"table": "t", "match": "id"}),
                ("execute", {"statement": "INSERT INTO t VALUES (2, 7)"}),
            ):
                yield kit.Refusal(step(client, kind, {"id": 2, "badge": 7}, **fields), "badge")

    @only("postgres", "mariadb")
    async def step_login(self, target):
        async with with_wrong_password(target.settings) as client:
            yield kit.RejectedLogin(query(client, "SELECT 1"))
            yield kit.RejectedLogin(step(client, "insert", {"id": 1}, table="t"))


class TestSqlWatch(kit.Conformance):
    triggers = ("sql.watch",)
    not_applicable: ClassVar = {"gap": "The rows of a table do not expire."}

    async def round_trip(self, target):
        original, cluster = await create_samples(target.run, target.settings), kit.FakeCluster()
        async with opened(target.settings) as client:
            await looks(a_trigger("sql.watch", **CHANGES | {"table": "sample"}), client, cluster, 1)
            await step(client, "insert", cluster.values(), table="copied")
        yield kit.RoundTrip(original, await target.run("SELECT * FROM copied"))

    async def duplicate(self, target):
        cluster = kit.FakeCluster()
        async with opened(target.settings) as client:
            for key in (1, 2, 1):
                await target.run(f"INSERT INTO t (id) VALUES ({key})")
                context = await looks(a_trigger("sql.watch", **CHANGES), client, cluster, 1)
        yield kit.Duplicate(context, executions=2)

    async def order(self, target):
        await target.run("INSERT INTO t (id, n) VALUES (2, 20), (1, 10), (3, 30)")
        cluster = kit.FakeCluster()
        async with opened(target.settings) as client:
            await looks(a_trigger("sql.watch", **CHANGES), client, cluster, 1)
        yield kit.Order(cluster, [10, 20, 30], itemgetter("n"))

    @only("postgres", "mariadb")
    async def trigger_login(self, target):
        async with with_wrong_password(target.settings) as client:
            trigger = a_trigger("sql.watch", **CHANGES)
            yield kit.RejectedLogin(looks(trigger, client, kit.FakeCluster(), 1))


class TestSqlCdc(kit.Conformance):
    triggers = ("sql.cdc",)

    async def round_trip(self, capture):
        run = capture.server.run
        original = await create_samples(run, capture.server.settings())
        for statement in ("ALTER PUBLICATION shop ADD TABLE sample", "UPDATE sample SET s = s"):
            (change,) = await capture.poll(statement, "DELETE FROM copied")
            await step(capture.client, "insert", change["row"], table="copied")
            yield kit.RoundTrip(original, await run("SELECT * FROM copied"))

    async def gap(self, capture):
        await capture.poll()
        await capture.error(test_sql_cdc.RESET[0], test_sql_cdc.insert(1, 1))
        yield kit.Gap(capture.context, "the changes since 1970-01-01")

    async def duplicate(self, capture):
        class LosingPosition(kit.FakeTriggerContext):
            async def submit(self, submissions, group=None):
                if submissions:
                    self.cluster.take(submissions, None)
                    raise kit.TriggerCrashed
                return await super().submit(submissions, group)

        await capture.poll()
        with pytest.raises(kit.TriggerCrashed):
            await capture.poll(test_sql_cdc.insert(1, 1), context=LosingPosition)
        await capture.poll()
        yield kit.Duplicate(capture.context)

    async def order(self, capture):
        await capture.poll(test_sql_cdc.insert(1, 1))
        for note in "ab":
            await capture.poll(f"UPDATE orders SET note = '{note}'")
        yield kit.Order(capture.cluster, [None, "a", "b"], lambda change: change["row"]["note"])

    async def trigger_login(self, capture):
        async with with_wrong_password(capture.server.settings()) as client:
            yield kit.RejectedLogin(test_sql_cdc.Capture(capture.server, client).poll())
