"""A process that replaces a table gets each stream of a tap in one execution."""

from contextlib import suppress

import pytest

from molecule import sdk
from molecule.sdk import testing
from tests.unit.definition.analysis.test_extents import LOOKUP, REPLACE, parsed

pytestmark = pytest.mark.slow

TAP = """
for n in range(state.get("next", 0), %d):
    record(id=n)
    emit("STATE", value={"next": n + 1})
"""
BY_STREAM = "{id: w, type: sql.write, connection: db, table: '${$trigger.stream}', mode: replace}"


async def sync(client, cluster, *steps, **context):
    process = parsed("{type: singer.tap, connection: c, streams: [orders]}", *steps).definition
    fake = testing.FakeTriggerContext(cluster, client, rounds=1, **context)
    with suppress(testing.TriggerIdle):
        await process.trigger.component.run(fake)
    return [len(one.documents) for one in cluster.executions.values()]


@pytest.mark.parametrize("write", [REPLACE, BY_STREAM])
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
        await scripted(TAP % 2_500), testing.FakeCluster(finished=True), REPLACE, merge
    )
    assert sum(sizes) == 2_500
    assert max(sizes) <= 1_000
