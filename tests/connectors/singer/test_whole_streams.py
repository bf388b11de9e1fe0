"""A process that replaces a table gets each stream of a tap in one execution."""

import sqlite3
from contextlib import closing, suppress

import pytest
import yaml

from molecule import sdk
from molecule.model.codec import payload
from molecule.sdk import testing
from molecule.wire.v1 import door_pb2 as d
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository
from tests.unit.definition.analysis.test_extents import LOOKUP, REPLACE, parsed

pytestmark = pytest.mark.slow

TAP = """
for n in range(state.get("next", 0), %d):
    record(id=n)
    emit("STATE", value={"next": n + 1})
"""
BY_STREAM = "{id: w, type: sql.write, connection: db, table: '${$trigger.stream}', mode: replace}"
FILTERED = "{id: f, type: filter, if: id < 5}, " + REPLACE
READ_BACK = LOOKUP.replace("id: find", "id: back")
PARTS = ", if_incomplete: replace}"


async def sync(client, cluster, *steps, more="", **context):
    process = parsed(
        f"{{type: singer.tap, connection: c, streams: [orders], {more}}}", *steps
    ).definition
    fake = testing.FakeTriggerContext(cluster, client, rounds=1, **context)
    with suppress(testing.TriggerIdle):
        await process.trigger.component.run(fake)
    return [len(one.documents) for one in cluster.executions.values()]


@pytest.mark.parametrize("write", [REPLACE, BY_STREAM, FILTERED, f"{REPLACE}, {READ_BACK}"])
async def test_every_sync_has_all_rows(scripted, write):
    client, cluster = await scripted(TAP % 2_500), testing.FakeCluster(finished=True)
    assert await sync(client, cluster, LOOKUP, write) == [2_500]
    assert await sync(
        client, cluster, LOOKUP, write, activated_at_ms=10**9, clock_ms=2 * 10**9
    ) == [2_500, 2_500]


@pytest.mark.parametrize("tap", [TAP % 10_001, TAP % 1_500 + "sys.exit(1)"], ids=["long", "crash"])
async def test_an_incomplete_stream_starts_no_execution(scripted, tap):
    cluster = testing.FakeCluster(finished=True)
    with pytest.raises(sdk.StepError):
        await sync(await scripted(tap), cluster, REPLACE)
    assert not cluster.executions


async def test_a_staging_table_still_gets_batches(scripted):
    merge = "{id: merge, type: sql.execute, connection: db, statement: CALL merge_staged()}"
    sizes = await sync(
        await scripted(TAP % 2_500), testing.FakeCluster(finished=True), REPLACE[:-1] + PARTS, merge
    )
    assert sum(sizes) == 2_500
    assert max(sizes) <= 1_000


@pytest.mark.parametrize(
    "steps",
    [
        REPLACE[:-1] + ", where: {id: id}, if_empty: keep" + PARTS,
        REPLACE[:-1] + PARTS + ", {id: use, type: http.request, connection: api, method: POST}",
        REPLACE[:-1] + PARTS + ", " + LOOKUP,
    ],
    ids=["by parent", "imported", "read back"],
)
async def test_a_long_stream_is_divided_if_the_author_accepts_parts(scripted, steps):
    sizes = await sync(await scripted(TAP % 10_002), testing.FakeCluster(finished=True), steps)
    assert sum(sizes) == 10_002


async def test_an_incremental_stream_keeps_its_state(scripted):
    client, cluster = await scripted(TAP % 2_500), testing.FakeCluster(finished=True)
    more = "replication_keys: {orders: id}"
    write = BY_STREAM[:-1] + PARTS
    await sync(client, cluster, write, more=more)
    later = {"activated_at_ms": 10**9, "clock_ms": 2 * 10**9}
    assert await sync(client, cluster, write, more=more, **later) == [2_500]


@pytest.mark.parametrize(
    ("write", "remaining"),
    [
        (BY_STREAM, []),
        ("{id: w, type: sql.replace, connection: db, table: orders, if_empty: clear}", []),
        ("{id: w, type: sql.replace, connection: db, table: orders}", [(1,)]),
        ("{id: w, type: sql.write, connection: db, table: absent, mode: replace}", [(1,)]),
    ],
)
async def test_an_empty_stream_clears_its_table_if_the_write_allows(
    scripted, tmp_path, write, remaining
):
    steps = "{id: m, type: map, to: {id: '7'}}", write
    cluster = testing.FakeCluster(finished=True)
    await sync(await scripted('emit("SCHEMA", stream="orders", schema={})'), cluster, *steps)
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}}
    process["steps"] = list(map(yaml.safe_load, steps))
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript("CREATE TABLE orders (id INTEGER); INSERT INTO orders VALUES (1)")
        async with working_node(tmp_path) as node:
            await node.apply(
                repository([process], {"db": ("sql", {"url": f"sqlite:///{tmp_path}/db"})})
            )
            for one in cluster.executions.values():
                await node._submit(
                    d.SubmitRequest(process="job"), payload.encode_documents(one.documents)
                )
            await node.settle()
            assert not (await node.read("failures"))["items"]
        assert list(database.execute("SELECT id FROM orders")) == remaining
