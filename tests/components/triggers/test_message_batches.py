"""With `per: batch`, messages share an execution but keep their identity, order and outcome."""

from contextlib import suppress
from dataclasses import replace

import pytest

from molecule.component.triggering import PER_MESSAGE, SubmissionRefused
from molecule.config import Limits
from molecule.definition import package
from molecule.engine.operations import retries
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import ErrorClass
from molecule.triggers.messages import FIELDS, Intake, Message
from tests.components.builders import REGISTRY
from tests.components.trigger_fakes import Cluster, Context, Died

UPSERT = "{id: a, type: sql.upsert, connection: db, table: t, match: [id]}"
DELETE = "{id: b, type: sql.delete, connection: db, table: t, match: [id]}"
KINDS = {
    "position": lambda n: {"sequence": "s", "position": n + 1},
    "broker id": lambda _: {},
    "sender id": lambda _: {"has_place": False},
}


def a_process(steps=UPSERT, options="", fields=""):
    process = (
        "molecule: 2\nprocess: p\nowner: a@example.com\n"
        f"trigger: {{type: nats, connection: bus, subject: s, per: batch, {fields}}}\n"
        f"options: {{{options}}}\nsteps: [{steps}]"
    )
    files = {
        "processes/p.yaml": process.encode(),
        "connections/db.yaml": b"{connection: db, connector: sql}",
        "connections/bus.yaml": b"{connection: bus, connector: nats}",
        "environments/dev.yaml": b"environment: dev\nconnections:\n"
        b"  db: {url: 'postgresql://a@127.0.0.1/a'}\n  bus: {servers: ['127.0.0.1:1'], tls: 'off'}",
    }
    built = package.build(files, "dev", REGISTRY)
    assert built.versions, [str(one) for one in built.findings]
    content = built.versions[0].package
    return package.open_package(content, built.environment_settings, REGISTRY, Limits())


def a_consumer(process, cluster, **more):
    intake = Intake(process.definition.trigger.config, "nats")
    context = Context(cluster, None, process.stamper, **more)
    return lambda messages: intake.take(context, messages)


def messages_of(ids, kind="position"):
    return [
        Message(str(n), f'{{"id": {id_}}}'.encode(), source="s", **KINDS[kind](n))
        for n, id_ in enumerate(ids)
    ]


def batches(cluster):
    return [[one.value["id"] for one in each.documents] for each in cluster.executions.values()]


def test_every_message_trigger_has_the_setting():
    fields = {name: one.spec.fields for name, one in REGISTRY.triggers.items()}
    brokers = {name for name, one in fields.items() if one.get("format") is FIELDS["format"]}
    assert brokers >= {"nats", "kafka", "redis", "amqp", "mqtt"}
    assert all(fields[name]["per"] is PER_MESSAGE for name in (*brokers, "queue"))


@pytest.mark.parametrize("kind", KINDS)
async def test_a_redelivery_with_other_boundaries_repeats_nothing(kind):
    process, sent = a_process(), messages_of([*range(130), "{", *range(130, 140)], kind)
    for dies_at in range(10):
        cluster = Cluster()
        with suppress(Died):
            take = a_consumer(process, cluster, dies_at=dies_at)
            await take(sent[:132])
            await take(sent[132:135])
        take = a_consumer(process, cluster)
        await take(sent[:7])
        await take(sent[7:])
        assert [one["id"] for one in cluster.values()] == list(range(140))
        assert [place for place, _ in cluster.bad] == ["nats 130"]
        assert len(cluster.executions) <= 3


async def test_a_run_with_outdated_receipts_is_refused_and_recovers():
    process, cluster, sent = a_process(), Cluster(), messages_of(range(4))
    take = a_consumer(process, cluster)
    await take(sent[:1])
    await a_consumer(process, cluster)(sent[:3])
    with pytest.raises(SubmissionRefused):
        await take(sent)
    await take(sent)
    assert batches(cluster) == [[0], [1, 2], [3]]


async def test_a_position_that_the_broker_reuses_is_a_new_message():
    cluster = Cluster()
    take = a_consumer(a_process(), cluster)
    for at_ms in (1_000, 9_000, 9_000):
        await take([replace(one, came_at_ms=at_ms) for one in messages_of([at_ms])])
    assert batches(cluster) == [[1_000], [9_000]]


async def test_dedup_keys_last_for_the_window_and_are_then_deleted():
    process, cluster = a_process(options="dedup_window: 1m", fields="dedup: id"), Cluster()
    sent = messages_of([*range(130), 1, 2, 500, 3])
    await a_consumer(process, cluster, clock_ms=0)(sent[:131])
    await a_consumer(process, cluster, clock_ms=59_000)(sent[131:133])
    assert len(cluster.groups) == 2
    await a_consumer(process, cluster, clock_ms=61_000)(sent[133:])
    assert batches(cluster) == [list(range(130)), [500], [3]]
    assert len(cluster.groups) == 1


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (UPSERT, [[1, 2, 1, 3]]),
        (f"{UPSERT}, {DELETE}", [[1, 2], [1, 3]]),
        (f"{UPSERT}, {DELETE.replace('table: t', 'table: u')}", [[1, 2, 1, 3]]),
    ],
)
async def test_a_batch_ends_where_the_steps_could_reorder_a_key(steps, expected):
    cluster = Cluster()
    await a_consumer(a_process(steps, "concurrency: {by: id}"), cluster)(messages_of([1, 2, 1, 3]))
    assert batches(cluster) == expected
    assert {one.stamp.concurrency_key for one in cluster.executions.values()} == {"batch"}


def test_steps_fail_one_message_and_wait_out_an_outage():
    catch = "[{steps: [{id: c, type: stop}]}]"
    steps = f"{UPSERT}, {{id: t, type: try, body: [{DELETE}], catch: {catch}}}"
    upsert, block = a_process(steps).definition.steps
    assert (upsert.on_error, block.on_error) == ("dead_letter", "dead_letter")
    assert (block.component.each, block.paths["body"][0].on_error) == (True, "fail")
    for code, delay_ms in (("unreachable", 10_000), ("http_500", None)):
        failure = Failure(ErrorClass.TRANSIENT_DEFINITE, code, "")
        assert retries.delay_ms(upsert, failure, tries=1_000, limits=Limits()) == delay_ms


@pytest.mark.parametrize(
    "settings", [{"options": "overlap: skip"}, {"steps": "{id: a, type: stop, what: execution}"}]
)
def test_settings_that_would_discard_other_messages_are_refused(settings):
    with pytest.raises(AssertionError, match="whole batch"):
        a_process(**settings)
