"""`singer.tap` with scripted taps."""

import itertools

import pytest

from molecule import sdk
from molecule.model.runtime import trigger_offsets
from molecule.sdk import programs, testing
from tests.connectors.singer.programs import sync

pytestmark = pytest.mark.slow

COUNTING = """
for n in range(state.get("next", 0), 6):
    record(id=n)
    if n % 3 == 2:
        emit("STATE", value={"next": n + 1})
"""


def ids(cluster):
    return [value["id"] for value in cluster.values()]


async def test_a_crash_anywhere_loses_nothing_and_repeats_only_what_follows_the_state(scripted):
    client = await scripted(COUNTING, selection="none")
    for point in itertools.count():
        cluster = testing.FakeCluster(finished=True)
        try:
            await sync(client, cluster, {"dies_at": point}, batch=3)
            break
        except testing.TriggerCrashed:
            await sync(client, cluster, batch=3)
        assert list(dict.fromkeys(ids(cluster))) == list(range(6))
        assert len(ids(cluster)) <= 9
    assert point > 10


async def test_a_failover_keeps_the_interval_and_a_rewind_discards_the_state(scripted):
    client = await scripted(COUNTING)
    cluster = (await sync(client)).cluster
    assert (await sync(client, cluster, {"clock_ms": 1_600_000})).waits == [3000]
    group = cluster.groups[trigger_offsets.offset_group("dev", "late", "singer.tap")]
    name, through = trigger_offsets.rewind(
        "late", "singer.tap", name=group.name, through=group.through, to="beginning", now_ms=0
    )
    cluster.go_back(group.group, through, name=name)
    await sync(client, cluster)
    assert ids(cluster) == [*range(6), *range(6)]


async def test_streams_are_separate_and_numbers_exact(scripted):
    client = await scripted("""
        record("customers", id=10**30 + 1)
        print()
        emit("ACTIVATE_VERSION", stream="orders", version=1)
        sys.stdout.write('{"type": "record", "stream": "orders", "record": {"id": 1}}')
    """)
    cluster = (await sync(client, streams=["orders", "customers"])).cluster
    assert programs.dumps(ids(cluster)) == b"[%d,1]" % (10**30 + 1)
    keys = [each.stamp.concurrency_key for each in cluster.executions.values()]
    assert keys == ["customers", "orders"]
    assert ids((await sync(client)).cluster) == [1]


async def test_unfinished_executions_hold_an_endless_tap_back(scripted):
    client = await scripted("while True: record(id=1)")
    context = await sync(client, testing.FakeCluster(), {"rounds": 5}, batch=10)
    assert len(context.cluster.executions) == 16


async def test_rejected_records_become_dead_letters(scripted):
    context = await sync(await scripted(COUNTING), testing.FakeCluster(accepts_max=0))
    assert len(context.cluster.bad) == 6


@pytest.mark.parametrize(
    ("ending", "code", "problem"),
    [
        ("sys.stdout.write('{\"type'); sys.exit(3)", "singer_failed", "exited with status 3"),
        ("os.kill(os.getpid(), 9)", "singer_failed", "was killed"),
        ("bytearray(300 << 20)", "singer_failed", "memory limit"),
        ("print('Welcome')", "singer_output", "'Welcome', which is not a Singer message"),
        ("print([1])", "singer_output", "not a Singer message"),
        ("emit('RECORD', stream='orders', record=1)", "singer_output", "not a Singer message"),
        ("emit('BATCH')", "singer_output", "batch_config"),
        ("emit('STATE', value='x' * 2**20)", "singer_output", "a state of over"),
        ("while True: sys.stdout.write('x' * 2**20)", "singer_output", "a message of over"),
    ],
)
async def test_a_failure_shows_the_log_and_keeps_the_progress(
    scripted, monkeypatch, ending, code, problem
):
    monkeypatch.setenv("MOLECULE_WORKER_MEMORY", str(200 << 20))
    client = await scripted(f"{COUNTING}log('noise\\n' * 50_000, 'last page')\n{ending}")
    cluster = testing.FakeCluster(finished=True)
    with pytest.raises(sdk.StepError, match=f"tap-test .*{problem}.*last page") as raised:
        await sync(client, cluster)
    assert raised.value.error_code == code
    await sync(await scripted(COUNTING), cluster)
    assert ids(cluster) == list(range(6))


async def test_a_silent_tap_is_stopped(scripted):
    client = await scripted("time.sleep(600)", idle_timeout="200ms", selection="none")
    with pytest.raises(sdk.StepError, match=r"printed nothing for 0\.2 s \(idle_timeout\)"):
        await sync(client)


async def test_a_wrong_selection_is_explained(scripted):
    body = "if option('--properties'): record(id=1)"
    client = await scripted(body)
    with pytest.raises(sdk.StepError, match=r"no stream order; .*: orders"):
        await sync(client, streams=["order"])
    with pytest.raises(sdk.StepError, match="no field day; its fields: id"):
        await sync(client, replication_keys={"orders": "day"})
    assert "selection: properties" in (await sync(client)).warnings[0]
    context = await sync(await scripted(body, selection="properties"))
    assert (ids(context.cluster), context.warnings) == ([1], [])


async def test_fields_are_selected_and_left_out_even_if_the_tap_ignores_that(scripted):
    client = await scripted('record(id=1, seen=option("--catalog")["streams"][0]["metadata"][-1])')
    context = await sync(client, fields={"orders": {"id": False}})
    entry = {"breadcrumb": ["properties", "id"], "metadata": {"selected": False}}
    assert context.cluster.values() == [{"seen": entry}]
    with pytest.raises(sdk.StepError, match="orders has no field salary"):
        await sync(client, fields={"orders": {"salary": False}})


async def test_batches_have_the_types_of_the_schema_and_say_if_they_continue_a_sync(scripted):
    client = await scripted("""
        fields = {"n": {"type": ["integer", "null"]}, "day": {"type": "string", "format": "date"}}
        emit("SCHEMA", stream="orders", schema={"properties": fields})
        record(n=1, day="2026-04-01")
        record(n=1.5)
    """)
    executions = (await sync(client, batch=1)).cluster.executions.values()
    first, second = (execution.documents[0] for execution in executions)
    assert (first.types, second.types) == ({"n": "bigint", "day": "date"}, {"day": "date"})
    assert "continues_sync" not in first.properties["trigger"]
    assert second.properties["trigger"]["continues_sync"]
