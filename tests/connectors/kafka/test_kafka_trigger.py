"""The `kafka` trigger runs each message once, wherever the trigger crashes."""

import asyncio
from collections.abc import AsyncIterator, Iterator

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.connectors.kafka import trigger as kafka
from molecule.connectors.kafka.connector import Kafka
from molecule.model.errors import StepError
from molecule.sdk import testing as kit
from tests.components.builders import performed
from tests.components.trigger_fakes import Cluster as Accepted
from tests.connectors import kafka_auth_server, kafka_cluster
from tests.connectors.broker_conformance import WRONG_PASSWORD, BrokerConformance
from tests.connectors.consuming import A_DATE_MS, a_trigger, run_until_crash, running_trigger
from tests.connectors.kafka_cluster import Cluster

pytestmark = [pytest.mark.xdist_group("kafka"), pytest.mark.asyncio(loop_scope="module")]

TAKE = {"connection": "k", "topics": "late"}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with kafka_cluster.named_or_mock() as found:
        found.make_topic("late", partitions=2)
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(cluster: Cluster) -> AsyncIterator[Kafka]:
    made = await kafka_cluster.opened(cluster.server)
    yield made
    await made.close()


async def publish(client: Kafka, *flights: str, key: str = "UA") -> None:
    send = f"{{type: kafka.publish, connection: k, topic: late, format: json, key: {key}}}"
    for flight in flights:
        await performed(client, send, flight, key=f"e/{flight}")


async def test_published_messages_are_consumed_with_their_metadata(
    client: Kafka, cluster: Cluster
) -> None:
    await publish(client, "UA1", "UA2")
    accepted = Accepted()
    async with running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life:
        assert await life.taken(2) == ["UA1", "UA2"]
    (submission, _) = accepted.executions.values()
    assert submission.came_at_ms > A_DATE_MS, "since then it is in the stream"
    result = submission.documents[0].properties["trigger"]["message"]
    assert (result["topic"], result["key"]) == ("late", "UA")
    assert result["headers"] == {"message-id": "e/UA1"}
    assert life.context.lags[-1] == 0


@pytest.mark.parametrize("dies_at", range(2))
async def test_whenever_the_worker_dies_each_message_is_one_execution_in_order(
    client: Kafka, cluster: Cluster, dies_at: int
) -> None:
    """Once before the commit of the submission, once between that and the one of the offset."""
    await publish(client, "UA1", "UA2")
    accepted = Accepted()
    await run_until_crash(a_trigger("kafka", **TAKE), client, accepted, dies_at=dies_at)
    assert len(accepted.executions) == dies_at
    await publish(client, "UA3")
    async with running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life:
        assert await life.taken(3) == ["UA1", "UA2", "UA3"]


@pytest.mark.parametrize(
    ("partitioned", "keys"), [("key", {"UA", "AA"}), ("partition", None), ("none", {""})]
)
async def test_order_is_kept_by_key_or_by_partition(
    client: Kafka, cluster: Cluster, partitioned: str, keys: set[str] | None
) -> None:
    await publish(client, "UA1", "UA2", key="UA")
    await publish(client, "AA1", key="AA")
    accepted = Accepted()
    trigger = a_trigger("kafka", **TAKE, partitioned=partitioned)
    async with running_trigger(trigger, client, accepted) as life:
        await life.taken(3)
    found = {
        submission.stamp.concurrency_key: submission.documents[0].properties["trigger"]["message"]
        for submission in accepted.executions.values()
    }
    expected = keys or {f"late/{message['partition']}" for message in found.values()}
    assert set(found) == expected


async def test_a_group_may_begin_at_the_end_and_loses_nothing_from_then_on(
    client: Kafka, cluster: Cluster
) -> None:
    await publish(client, "UA1")
    accepted = Accepted()
    more = {"from": "end"}
    await run_until_crash(a_trigger("kafka", **TAKE, **more), client, accepted, dies_at=0)
    await publish(client, "UA2")
    async with running_trigger(a_trigger("kafka", **TAKE, **more), client, accepted) as life:
        assert await life.taken(1) == ["UA2"]


async def test_a_broker_outage_stops_the_trigger_and_a_restart_loses_nothing(
    client: Kafka, cluster: Cluster
) -> None:
    accepted = Accepted()
    await publish(client, "UA1")
    async with running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life:
        await life.taken(1)
        cluster.stop()
        with pytest.raises(StepError):
            await life.task
    with pytest.raises(StepError):
        await a_trigger("kafka", **TAKE).run(life.context)
    cluster.start()
    await publish(client, "UA2")
    async with running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life:
        assert await life.taken(2) == ["UA1", "UA2"]


async def test_offsets_are_committed_again_while_the_topic_is_idle(
    client: Kafka, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Brokers forget a place after some days, and a predecessor's commit may arrive late."""
    monkeypatch.setattr(kafka, "_RECOMMIT_INTERVAL_S", 0.0)
    await publish(client, "UA1", "UA2")
    accepted = Accepted()
    places = await client.partitions(["late"])
    async with (
        client.open_consumer(places, "molecule-dev-late") as predecessor,
        running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life,
    ):
        await life.taken(2)
        ends = await predecessor.end_offsets(places)
        await predecessor.commit(dict.fromkeys(places, 0))

        async def is_kept() -> bool | None:
            return {at: await predecessor.committed(at) for at in places} == ends or None

        await poll_until(is_kept, what="the place is committed again", within_s=60)


@pytest.mark.parametrize("packed", ["gzip", "lz4", "snappy", "zstd"])
async def test_compressed_messages_are_read(client: Kafka, cluster: Cluster, packed: str) -> None:
    """Most producers do so; the library reads three of these by another one alone."""
    pytest.importorskip("cramjam", reason="the extra kafka is not installed")
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": cluster.server, "compression.type": packed})
    producer.produce("late", b'"' + b"UA" * 500 + b'"')
    assert await asyncio.to_thread(producer.flush, 60) == 0
    async with running_trigger(a_trigger("kafka", **TAKE), client, Accepted()) as life:
        assert await life.taken(1) == ["UA" * 500]


@pytest.mark.parametrize(("tombstones", "expected"), [("deliver", [None, 2]), ("skip", [2])])
async def test_a_tombstone_is_published_and_is_no_dead_letter(client, tombstones, expected):
    send = "{type: kafka.publish, connection: k, topic: late, key: UA, tombstone: $ = 1}"
    for number in (1, 2):
        await performed(client, send, number, key=f"e/{number}")
    accepted = Accepted()
    trigger = a_trigger("kafka", **TAKE, tombstones=tombstones)
    async with running_trigger(trigger, client, accepted) as life:
        assert await life.taken(len(expected)) == expected
    documents = [each.documents[0] for each in accepted.executions.values()]
    facts = [document.properties["trigger"]["message"] for document in documents]
    assert [(each["key"], each["tombstone"]) for each in facts] == [
        ("UA", value is None) for value in expected
    ]
    assert accepted.bad == []


async def test_a_redelivered_invalid_message_is_one_dead_letter(client):
    send = "{type: kafka.publish, connection: k, topic: late, key: UA, format: text}"
    await performed(client, send, "{", key="e/1")
    accepted = Accepted()
    await run_until_crash(a_trigger("kafka", **TAKE), client, accepted, dies_at=2)
    assert len(accepted.bad) == 1, "stored, but its offset is not committed"
    await performed(client, send, "{", key="e/2")
    await publish(client, "UA1")
    async with running_trigger(a_trigger("kafka", **TAKE), client, accepted) as life:
        await life.taken(1)

        async def has_second():
            return any("/1/" in place[len("kafka late/0") :] for place, _ in accepted.bad) or None

        await poll_until(has_second, what="the second dead letter", within_s=60)
    assert len(accepted.bad) == 2


class TestConformance(BrokerConformance):
    connectors = triggers = ("kafka",)

    @pytest_asyncio.fixture(loop_scope="module", params=["plain", "scram-sha-512"])
    async def rejected(self, request):
        login = {"user": "me", "password": "env:WORD", "mechanism": request.param}
        async with kafka_auth_server.refusing() as port:
            client = await kafka_cluster.opened(f"127.0.0.1:{port}", WRONG_PASSWORD, **login)
            yield client
            await client.close()

    async def route(self, name):
        return "topic: late, key: UA", {"topics": "late"}

    async def round_trip(self, client, cluster):
        from confluent_kafka import Producer

        cluster.make_topic("copy")
        headers = [("a", b"\xff"), ("a", b"2"), ("b", None), ("c", kit.SAMPLE_TEXT.encode())]
        originals = [(kit.SAMPLE_BYTES, key, headers) for key in (b"\0\x80", b"AIA=", None)]
        producer = Producer({"bootstrap.servers": cluster.server})
        for value, key, _ in originals:
            producer.produce("late", value, key, partition=0, headers=headers)
        assert await asyncio.to_thread(producer.flush, 60) == 0
        target = "topic: copy, key: '${$trigger.message.key}'"
        await self.relay(client, {"topics": "late"}, target, 3)
        copies = await cluster.messages("copy")
        yield kit.RoundTrip(originals, [(one.value, one.key, one.headers[:-1]) for one in copies])

    async def refusal(self, client, cluster):
        for code, reason in {10: "TOO_LARGE", 29: "AUTHORIZATION", 87: "INVALID_RECORD"}.items():
            cluster.refuse(code)
            yield kit.Refusal(publish(client, "UA1"), reason)

    async def gap(self, client, cluster):
        if isinstance(cluster, kafka_cluster.NamedBroker):
            pytest.skip("only the mock broker drops old messages at once")
        target, source = await self.route("gap")
        await self.send(client, target, 0)
        await self.read(client, source, 1)
        for _ in range(8):  # The mock retains 5 MB, which is the last five of these.
            await performed(client, self.step(target), ["x" * 900_000])
        yield kit.Gap(await self.read(client, source, 5), "offsets 1 to 3")
