"""`amqp1` against a scripted peer. `test_amqp.py` runs it against RabbitMQ."""

import asyncio

import pytest

from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.connectors.amqp1 import _connection
from molecule.connectors.amqp1._addresses import detect_broker
from molecule.connectors.amqp1._codec import encode
from molecule.connectors.amqp1._composites import composite, describe, parse
from molecule.model.errors import StaleToken, StepError
from molecule.model.settings.outbound_list import OutboundList
from tests.components.builders import Fence, a_step
from tests.components.trigger_fakes import Cluster, Context
from tests.connectors.amqp1.clients import PASSWORD, connected, failure, publish, trigger
from tests.connectors.amqp1.fake_broker import fake_broker
from tests.connectors.consuming import run_until_crash, running_trigger
from tests.connectors.test_outbound_guard import connection


async def test_service_bus_receives_a_key_an_entity_name_and_bytes():
    assert detect_broker("shop.servicebus.windows.net", "") == "azure"
    async with fake_broker() as broker, connected(broker.port, broker="azure") as client:
        await publish(client, "x" * 2000, {"key": "k" * 200}, topic="orders", group_id="s1")
    assert broker.received("sasl-init")[0]["initial_response"] == f"\0tester\0{PASSWORD}".encode()
    assert parse(broker.received("attach")[0]["target"])[1] == {"address": "orders"}
    sections = broker.sections()
    assert sections["data"] == b"x" * 2000
    assert len(sections["properties"]["message_id"]) <= 128
    assert sections["properties"]["group_id"] == "s1"


@pytest.mark.parametrize(
    ("send_as", "section", "expected"),
    [
        ("auto", "amqp-value", '{"a":18446744073709551615,"b":0.1}'),
        ("bytes", "data", b'{"a":18446744073709551615,"b":0.1}'),
        ("map", "amqp-value", {"a": "18446744073709551615", "b": 0.1}),
    ],
)
async def test_activemq_receives_each_kind_of_message(send_as, section, expected):
    async with fake_broker(product="ActiveMQ") as broker, connected(broker.port) as client:
        await publish(client, {"a": 2**64 - 1, "b": 0.1}, queue="q", send_as=send_as)
    assert broker.sections()[section] == expected


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("com.microsoft:server-busy", ("transient.definite", "unavailable")),
        ("amqp:resource-limit-exceeded", ("transient.definite", "not_taken")),
        ("com.microsoft:timeout", ("transient.unknown", "not_taken")),
        ("amqp:unauthorized-access", ("permanent", "not_allowed")),
        ("amqp:link:message-size-exceeded", ("permanent", "too_large")),
    ],
)
async def test_a_rejection_is_classified(condition, expected):
    outcome = composite("rejected", error=composite("error", condition=condition))
    async with fake_broker(outcome=outcome) as peer, connected(peer.port, broker="azure") as client:
        assert await failure(publish(client, 1, queue="q")) == expected


async def test_nothing_is_sent_that_is_too_large_fenced_or_for_several_queues():
    async with (
        fake_broker(product="ActiveMQ", attach={"max_message_size": 500}) as broker,
        connected(broker.port) as client,
    ):
        assert await failure(publish(client, "x" * 500, queue="q")) == ("permanent", "too_large")
        with pytest.raises(StaleToken):
            await publish(client, 1, {"fence": Fence(down=True)}, queue="q")
        with pytest.raises(StepError, match="further destinations"):
            await publish(client, {"to": "a,b"}, queue="orders.${to}")
    assert not broker.received("transfer")


async def test_waiting_for_credit_is_a_definite_failure():
    async with fake_broker() as broker, connected(broker.port) as client:
        await publish(client, 1, queue="q")
        error = await failure(publish(client, 2, {"timeout_s": 0.05}, queue="q"))
    assert error == ("transient.definite", "timed_out")
    assert len(broker.received("transfer")) == 1


@pytest.mark.parametrize(
    ("kind", "address", "durable"),
    [("azure", "t/subscriptions/s", None), ("activemq", "topic://t", 2), ("generic", "t", 2)],
)
async def test_a_subscription_outlives_the_trigger(kind, address, durable):
    async with (
        fake_broker() as broker,
        connected(broker.port, broker=kind) as client,
        running_trigger(trigger(topic="t", subscription="s", client_id="c"), client, Cluster()),
    ):
        attach = await broker.wait_for("attach")
    source = parse(attach["source"])[1]
    assert (attach["name"], source["address"], source.get("durable")) == ("s", address, durable)
    assert broker.received("open")[0]["container_id"] == "c"
    assert not broker.received("detach")


async def test_only_committed_messages_are_acknowledged_even_during_shutdown():
    submitting, may_commit, cluster = asyncio.Event(), asyncio.Event(), Cluster()

    class Held(Context):
        async def submit(self, *arguments):
            submitting.set()
            await may_commit.wait()
            return await super().submit(*arguments)

    body = encode(describe("amqp-value", "1"))
    async with fake_broker() as broker, connected(broker.port) as client:
        task = asyncio.create_task(trigger(queue="q").run(Held(cluster, client, rounds=-1)))
        await broker.wait_for("flow")
        broker.send("transfer", b"partial", delivery_id=0, more=True)
        broker.send("transfer", aborted=True)
        broker.send("transfer", body[:2], delivery_id=1, more=True)
        broker.send("transfer", body[2:])
        await submitting.wait()
        broker.send("transfer", body, delivery_id=2)
        broker.frames.clear()
        await broker.wait_for("heartbeat")
        assert not broker.received("disposition")
        task.cancel()
        may_commit.set()
        await asyncio.wait([task])
    assert cluster.values() == [1]
    assert [(each["first"], each["last"]) for each in broker.received("disposition")] == [(1, 1)]


@pytest.mark.parametrize(
    ("attach", "message"),
    [
        ({"snd_settle_mode": 1}, "before they are acknowledged"),
        ({"source": composite("source", address="q")}, "would ignore `selector`"),
        ({"initial_delivery_count": "many"}, "malformed frame"),
    ],
)
async def test_a_link_that_differs_from_the_request_is_refused(attach, message):
    async with fake_broker(attach=attach) as broker, connected(broker.port) as client:
        with pytest.raises(StepError, match=message):
            await run_until_crash(trigger(queue="q", selector="a"), client, Cluster(), dies_at=1)
    assert not broker.received("flow")


async def test_a_silent_broker_fails_the_trigger(monkeypatch):
    monkeypatch.setattr(_connection, "_IDLE_TIMEOUT_S", 0.1)
    async with fake_broker() as broker, connected(broker.port) as client:
        with pytest.raises(StepError, match="stopped responding"):
            await run_until_crash(trigger(queue="q"), client, Cluster(), dies_at=1)


async def test_another_protocol_is_named():
    async def serve(reader, writer):
        await reader.readexactly(8)
        writer.write(b"AMQP\0\0\x09\x01")
        writer.close()

    async with (
        await asyncio.start_server(serve, "127.0.0.1", 0) as server,
        connected(server.sockets[0].getsockname()[1]) as client,
    ):
        with pytest.raises(StepError, match="does not speak AMQP 1"):
            await client.test()


async def test_the_resolved_address_must_be_on_the_allow_list():
    def credential(_):
        return PASSWORD

    credential.outbound = OutboundGuard("prod", OutboundList.parse({"hosts": ["localhost"]}))
    async with fake_broker() as broker:
        settings = connection("amqp1", url=f"amqp://u@localhost:{broker.port}", tls="off")
        error = await failure(settings.client(credential).test())
    assert error == ("permanent", "outbound_refused")
    assert broker.writer is None


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ("topic: t", "exactly one"),
        ("expires: 50d", "49 days"),
        ("send_as: map, format: csv", "remove `format`"),
        ("send_as: text, format: bytes", "use `bytes`"),
    ],
)
def test_contradictory_fields_are_refused(fields, message):
    with pytest.raises(Exception, match=message):
        a_step(f"{{type: amqp1.publish, connection: b, queue: q, {fields}}}")
