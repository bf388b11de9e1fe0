"""A crash at any point of a batch leaves the rows and failures of one message at a time."""

import itertools
import json

import pytest

from molecule.connectors.sql.bulk import interleaving
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.bench.servers import password_file
from tests.components import postgresql_server
from tests.fakes.node_side import OwnerDied
from tests.generated.messages import streams
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of
from tests.generated.messages.test_equivalence import SEEDS, Sqlite, delete, executions, put

pytestmark = pytest.mark.slow

WITHOUT_NAME = json.dumps({"op": "put", "row": {"id": 91, "cents": 1}}).encode()
UNREPEATABLE = [WITHOUT_NAME, put(91, email="a"), put(91, email="b"), put(92, email="a")]
"""On their own result, the first of these would succeed and the second would fail."""


class Crashes:
    """Interrupts an attempt at one of the points before a checkpoint or after a commit."""

    def __init__(self, monkeypatch):
        self.remaining, self.loses_reply, self.largest = -1, False, 0
        write = interleaving.write

        async def interrupted(client, request, call):
            reply = await write(client, request, call)
            self.largest = max(self.largest, len(request.changes))
            lost = StepError("lost", error_class=ErrorClass.TRANSIENT_UNKNOWN)
            self._pass(lost if self.loses_reply else OwnerDied())
            return reply

        monkeypatch.setattr(interleaving, "write", interrupted)

    async def before_commit(self, _commands):
        self._pass(OwnerDied())

    def _pass(self, error):
        self.remaining -= 1
        if self.remaining == -1:
            raise error


async def failures_of(node, names):
    """Return the step, error and documents of each dead letter."""
    pages = [await node.read("rejected_rows", name) for name in names]
    return sorted(
        (
            one["step"],
            one["error_code"],
            str([each["value"] for each in one["documents"]]),
            one["error"],
        )
        for page in pages
        for one in page["items"]
    )


async def crash_everywhere(seed, folder, target, crashes, *, has_ledger):
    run_sql, settings, serial = target
    stream, table = streams.generate(seed, 9), f"t{seed}"
    stream.relates_rows, stream.exactly_once = True, False
    stream.shape = streams.SHAPES[seed % 4]
    # Without the ledger, a message is repeated as a single one is, which a list may not survive.
    bodies = [one for one in stream.bodies if has_ledger or b"[" not in one]
    bodies[3:3] = UNREPEATABLE
    await run_sql(*stream.tables(table, serial))
    async with consuming(folder / table, files_of(stream.steps(table), settings)) as node:
        node.before_commit, sent = crashes.before_commit, []

        async def outcome(batches, point=-1):
            await run_sql(f"DELETE FROM {table}")
            node.started.clear()
            for batch in batches:
                sent.extend(batch)
                crashes.remaining = -1
                await deliver(node, messages_of(sent)[-len(batch) :])
                crashes.remaining = point
                await node.settle()
            rows = await run_sql(f"SELECT * FROM {table} ORDER BY id")
            return rows, await failures_of(node, executions(node))

        expected = await outcome([[body] for body in bodies])
        assert expected[1]
        for point in itertools.count():
            crashes.loses_reply = False
            assert await outcome([bodies], point) == expected, (seed, point)
            if crashes.remaining >= 0:
                break
        assert point > 2
        crashes.loses_reply = True
        assert await outcome([bodies], point - 2) == expected, seed
    assert (crashes.largest > 1) == has_ledger


@pytest.mark.parametrize("has_ledger", [True, False])
async def test_sqlite(has_ledger, tmp_path, monkeypatch):
    database, crashes = Sqlite(tmp_path), Crashes(monkeypatch)
    if not has_ledger:
        await database.run("CREATE VIEW molecule_effects AS SELECT '' AS effect_key")
    for seed in SEEDS[:: 3 if has_ledger else 6]:
        target = (database.run, database.settings, streams.SQLITE)
        await crash_everywhere(seed, tmp_path, target, crashes, has_ledger=has_ledger)


@pytest.mark.server
@pytest.mark.parametrize("has_ledger", [True, False])
async def test_postgresql(has_ledger, tmp_path, monkeypatch):
    crashes = Crashes(monkeypatch)
    async with postgresql_server.running() as server:
        await server.run(
            f"CREATE ROLE writer LOGIN PASSWORD '{postgresql_server.PASSWORD}'",
            "REVOKE CREATE ON SCHEMA public FROM PUBLIC",
            "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO writer",
        )
        url = server.url if has_ledger else f"postgresql://writer@{server.url.partition('@')[2]}"
        password = password_file(tmp_path, postgresql_server.PASSWORD)
        target = (server.run, {"url": url, "tls": "off", "password": password}, streams.SERIAL)
        for seed in SEEDS[:: 3 if has_ledger else 6]:
            await crash_everywhere(602 + seed, tmp_path, target, crashes, has_ledger=has_ledger)


@pytest.mark.parametrize("exactly_once", [True, False])
@pytest.mark.parametrize(("per", "shape"), [("auto", "decision"), ("batch", "upsert")])
async def test_a_retry_writes_a_refused_message_unless_it_was_replaced(
    per, shape, exactly_once, tmp_path
):
    database = Sqlite(tmp_path)
    await database.run(
        "CREATE TABLE t (id integer, name text, tier integer)",
        "CREATE TRIGGER k BEFORE INSERT ON t WHEN new.tier < 0 BEGIN SELECT RAISE(ABORT, 'x'); END",
    )
    bodies = [put(1, tier=-1), put(2, tier=-2), put(1, tier=1)]
    bodies += [put(3, tier=-3), delete(3)] if per == "auto" else []
    steps = streams.steps_of(shape, "t", exactly_once=exactly_once)
    files = files_of(steps, database.settings, {"per": per})
    async with consuming(tmp_path / "node", files) as node:
        await deliver(node, messages_of(bodies))
        await node.settle()
        await database.run("DROP TRIGGER k")
        await node.retry(*executions(node))
        await node.settle()
    assert await database.run("SELECT id, tier FROM t ORDER BY id") == [[(1, 1), (2, -2)]]


@pytest.mark.parametrize("options", [{}, {"failover": "restart"}])
async def test_every_message_of_a_batch_may_be_refused(options, tmp_path):
    database = Sqlite(tmp_path)
    await database.run(*streams.Stream("", True, False, []).tables("t", streams.SQLITE))
    steps = streams.steps_of("decision", "t")
    files = files_of(steps, database.settings, {"per": "batch"}, options=options)
    async with consuming(tmp_path / "node", files) as node:
        await deliver(node, messages_of([WITHOUT_NAME] * 30))
        await node.settle()
        view = await node.read("execution", *executions(node))
    assert (view["state"], view["dead_letters"]) == ("COMPLETED", 30)


@pytest.mark.parametrize(
    ("collation", "tiers"), [("BINARY", [(-2,), (-1,), (1,)]), ("NOCASE", [(1,)])]
)
async def test_a_retry_compares_keys_as_the_table_does(collation, tiers, tmp_path):
    database = Sqlite(tmp_path)
    await database.run(
        f"CREATE TABLE t (id text COLLATE {collation}, name text, tier integer)",
        "CREATE TRIGGER k BEFORE INSERT ON t WHEN new.tier < 0 BEGIN SELECT RAISE(ABORT, 'x'); END",
    )
    bodies = [put("A", tier=-1), put("a", tier=1), put("B", tier=-2), delete("b")]
    steps = streams.steps_of("decision", "t", exactly_once=True)
    files = files_of(steps, database.settings, {"per": "auto"})
    async with consuming(tmp_path / "node", files) as node:
        await deliver(node, messages_of(bodies))
        await node.settle()
        await database.run("DROP TRIGGER k")
        await node.retry(*executions(node))
        await node.settle()
        # No row is left that could show whether "B" and "b" are one key.
        assert "the record B was not written" in str(await node.bulk("repair"))
        await node.bulk("repair", overwrite=collation == "BINARY")
    assert await database.run("SELECT tier FROM t ORDER BY tier") == [tiers]
