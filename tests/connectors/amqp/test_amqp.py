"""`amqp` and `amqp1` on a real RabbitMQ: publishes are confirmed, and messages run once."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from typing import Any, ClassVar

import aio_pika
import pytest
import pytest_asyncio
from aio_pika.abc import AbstractChannel, AbstractIncomingMessage

from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.connectors.amqp.connector import Amqp
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from molecule.sdk import testing as kit
from tests.components.builders import Fence, a_client, let_pass, performed
from tests.components.trigger_fakes import Cluster, Context
from tests.connectors import rabbitmq_server, tcp_proxy
from tests.connectors.amqp1 import clients as amqp1
from tests.connectors.broker_conformance import WRONG_PASSWORD, BrokerConformance
from tests.connectors.consuming import a_trigger, run_until_crash, running_trigger
from tests.connectors.programs import WITHIN_S
from tests.connectors.rabbitmq_server import PASSWORD, Server
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

DEFINITE, UNKNOWN = ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with rabbitmq_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Server) -> AsyncIterator[Amqp]:
    async with an_amqp(server) as made:
        yield made


@asynccontextmanager
async def an_amqp(server: Server, word: str = PASSWORD, **settings: Any) -> AsyncIterator[Amqp]:
    made: Amqp = a_client("amqp", server.settings(**settings), {"env:WORD": word})
    await made.open()
    try:
        yield made
    finally:
        await made.close()


@asynccontextmanager
async def a_channel(server: Server) -> AsyncIterator[AbstractChannel]:
    """Of another client of the broker."""
    connection = await aio_pika.connect(
        host="127.0.0.1", port=server.port, login="tester", password=PASSWORD
    )
    async with connection, connection.channel() as channel:
        yield channel


async def a_queue(server: Server, name: str, **arguments: Any) -> str:
    async with a_channel(server) as channel:
        given = {name.replace("_", "-"): value for name, value in arguments.items()}
        await channel.declare_queue(name, durable=True, arguments=given)
    return name


async def emptied(server: Server, queue: str) -> list[AbstractIncomingMessage]:
    """All that waits in a queue; nobody has it any more then."""
    async with a_channel(server) as channel:
        found = await channel.get_queue(queue)
        messages = []
        while (message := await found.get(fail=False, no_ack=True)) is not None:
            messages.append(message)
        return messages


async def sent(server: Server, queue: str, *bodies: bytes, ids: Sequence[str] = ()) -> None:
    async with a_channel(server) as channel:
        for body, id_ in zip(bodies, ids or map(str, range(len(bodies))), strict=True):
            message = aio_pika.Message(body, message_id=id_, headers={"n": 5}, delivery_mode=2)
            await channel.default_exchange.publish(message, queue)


async def is_there(server: Server, queue: str) -> bool | None:
    async with a_channel(server) as channel:
        try:
            await channel.get_queue(queue)
        except aio_pika.exceptions.ChannelNotFoundEntity:
            return None
    return True


async def is_held_back(client: Amqp) -> bool | None:
    """Whether it has heard that it must not publish now."""
    if client._connection is None or client._connection.transport is None:
        return None
    try:
        async with asyncio.timeout(0.05):
            await client._connection.transport.ready()
    except TimeoutError:
        return True
    return None


async def has_executions(cluster: Cluster) -> bool | None:
    return bool(cluster.executions) or None


def publish(key: str, **fields: Any) -> str:
    result = "".join(f", {name}: {value}" for name, value in fields.items())
    return f"{{type: amqp.publish, connection: broker, routing_key: {key}{result}}}"


async def refusal(client: Amqp, config: str, **call: Any) -> StepError:
    with pytest.raises(StepError) as caught:
        await performed(client, config, {"id": 1}, **call)
    return caught.value


async def test_a_message_arrives_with_its_properties(client: Amqp, server: Server) -> None:
    queue = await a_queue(server, "plain")
    config = publish(
        queue,
        headers="{source: '${id}', urgent: true}",
        message_type="order",
        priority=3,
        expires="1h",
    )
    await performed(client, config, {"id": 1}, key="e1/tell/0")
    (message,) = await emptied(server, queue)
    assert message.body == b'{"id":1}'
    assert message.message_id == "e1/tell/0"
    assert message.headers == {"source": 1, "urgent": True}
    result = (message.type, message.priority, message.expiration, message.content_type)
    assert result == ("order", 3, 3600, "application/json")
    assert message.delivery_mode == aio_pika.DeliveryMode.PERSISTENT


async def test_a_connection_is_tried_by_logging_in(client: Amqp, server: Server) -> None:
    assert await client.test() == f"logged in to 127.0.0.1:{server.port}"
    url = f'"amqp://tester@127.0.0.1:{server.port}/none"'
    async with an_amqp(server, url=url) as elsewhere:
        with pytest.raises(StepError, match="denied access to the virtual host"):
            await elsewhere.test()
    async with an_amqp(server, port=free_port()) as elsewhere:
        with pytest.raises(StepError, match="refused the connection"):
            await elsewhere.test()


async def test_a_certificate_is_checked(server: Server) -> None:
    url = f'"amqps://tester@127.0.0.1:{server.tls_port}"'
    async with an_amqp(server, url=url, tls="verify", ca=f'"{server.folder}/ca.pem"') as client:
        await client.test()
    async with an_amqp(server, url=url, tls="verify") as client:
        with pytest.raises(StepError) as caught:
            await client.test()
    assert caught.value.error_code == "certificate"


async def test_an_unroutable_message_fails_permanently(client: Amqp) -> None:
    error = await refusal(client, publish("nowhere"))
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "unroutable")
    await performed(client, publish("nowhere", mandatory="false"), {})
    error = await refusal(client, publish("any", exchange="missing"))
    assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "not_found")


async def test_a_full_queue_is_no_loss_and_takes_more_later(client: Amqp, server: Server) -> None:
    queue = await a_queue(server, "full", x_max_length=1, x_overflow="reject-publish")
    await performed(client, publish(queue), {"id": 0})
    error = await refusal(client, publish(queue))
    # The broker says the same when the queue's node was lost, which may have the message.
    assert (error.error_class, error.error_code) == (UNKNOWN, "not_taken")
    assert len(await emptied(server, queue)) == 1
    await performed(client, publish(queue), {"id": 2})


async def test_a_partly_rejected_publish_to_an_exchange_has_an_unknown_outcome(
    client: Amqp, server: Server
) -> None:
    full = await a_queue(server, "one", x_max_length=1, x_overflow="reject-publish")
    free = await a_queue(server, "other")
    async with a_channel(server) as channel:
        for queue in (full, free):
            await (await channel.get_queue(queue)).bind("amq.topic", "both")
    await performed(client, publish("both", exchange="amq.topic"), {"id": 0})
    error = await refusal(client, publish("both", exchange="amq.topic"))
    assert (error.error_class, error.error_code) == (UNKNOWN, "not_taken")
    assert len(await emptied(server, free)) == 2


async def test_nothing_leaves_once_the_fence_is_down(client: Amqp, server: Server) -> None:
    queue = await a_queue(server, "fenced")
    with pytest.raises(StaleToken):
        await performed(client, publish(queue), {}, fence=Fence(down=True))
    assert await emptied(server, queue) == []


async def test_nothing_is_sent_to_a_broker_that_is_short_of_memory(
    client: Amqp, server: Server
) -> None:
    queue = await a_queue(server, "short")
    await server.control("set_vm_memory_high_watermark", "absolute", "1")
    try:
        # The broker says so when somebody publishes, and reads nothing from then on.
        publishing = asyncio.create_task(refusal(client, publish(queue), timeout_s=30))
        await poll_until(partial(is_held_back, client), what="the broker's word", within_s=60)
        let_pass(30)
        error = await publishing
        assert (error.error_class, error.error_code) == (UNKNOWN, "timed_out")
        error = await refusal(client, publish(queue), timeout_s=0.3)
        assert (error.error_class, error.error_code) == (DEFINITE, "timed_out")
    finally:
        await server.control("set_vm_memory_high_watermark", "0.4")
    await performed(client, publish(queue), {"id": 3}, timeout_s=60)
    assert [one.body for one in await emptied(server, queue)] == [b'{"id":1}', b'{"id":3}']


async def test_a_lost_confirmation_leaves_it_unknown_and_the_receiver_knows_it_again(
    server: Server, client: Amqp
) -> None:
    queue = await a_queue(server, "doubtful")
    async with tcp_proxy.proxy_to(server.port) as line, an_amqp(server, port=line.port) as far:
        await performed(far, publish(queue), {"id": 1}, key="e1/tell/0")
        line.loses_answers = True
        error = await refusal(far, publish(queue), key="e2/tell/0", timeout_s=2)
        assert (error.error_class, error.error_code) == (UNKNOWN, "timed_out")
        line.cut()
    await performed(client, publish(queue), {"id": 1}, key="e2/tell/0")
    cluster = Cluster()
    async with running_trigger(
        a_trigger("amqp", connection="b", queue=queue), client, cluster
    ) as life:
        assert await life.taken(2) == [{"id": 1}, {"id": 1}]
    assert await emptied(server, queue) == []


async def test_a_broker_that_says_nothing_any_more_is_an_error_and_no_cancel(
    server: Server,
) -> None:
    queue = await a_queue(server, "silent")
    async with tcp_proxy.proxy_to(server.port) as line, an_amqp(server, port=line.port) as far:
        await performed(far, publish(queue), {"id": 1}, key="e1/tell/0")
        trigger = a_trigger("amqp", connection="b", queue=queue)
        async with running_trigger(trigger, far, Cluster()) as life:
            await life.taken(1)
            line.loses_answers = True
            publishing = asyncio.create_task(refusal(far, publish(queue), timeout_s=600))
            await line.lost.wait()
            let_pass(100)
            error = await publishing
            assert (error.error_class, error.error_code) == (UNKNOWN, "unreachable")
            with pytest.raises(StepError):
                await life.task
        line.cut()


@pytest.mark.parametrize("kind", ["classic", "quorum"])
async def test_a_message_that_is_delivered_again_runs_once(
    client: Amqp, server: Server, kind: str
) -> None:
    queue = f"again-{kind}"
    trigger = a_trigger("amqp", connection="b", queue=queue, declare=kind, prefetch=2)
    cluster = Cluster()
    async with running_trigger(trigger, client, cluster) as life:
        await poll_until(
            partial(is_there, server, queue), what="the queue is declared", within_s=WITHIN_S
        )
        await sent(server, queue, b"0", ids=["first"])
        await life.taken(1)
    await sent(server, queue, b"1", b"2", b"3", b"no json")
    # It dies when all that it had is committed, and nothing acknowledged.
    await run_until_crash(trigger, client, cluster, dies_at=1)
    assert 1 < len(cluster.values()) <= 3
    async with running_trigger(trigger, client, cluster) as life:
        assert await life.taken(4, letters=1) == [0, 1, 2, 3]
    assert await emptied(server, queue) == []
    result = next(iter(cluster.executions.values())).documents[0].properties["trigger"]
    assert result["message"]["id"] == "first"
    assert (result["message"]["queue"], result["message"]["headers"]) == (queue, {"n": 5})


async def test_a_message_accepted_during_shutdown_is_not_redelivered(
    client: Amqp, server: Server
) -> None:
    queue = await a_queue(server, "told")
    async with a_channel(server) as channel:
        # Without an id: nobody would know it again.
        await channel.default_exchange.publish(aio_pika.Message(b"1", delivery_mode=2), queue)
    accepted = asyncio.Event()

    class Slow(Context):
        async def submit(self, *asked: Any) -> Sequence[str]:
            in_vain = await super().submit(*asked)
            accepted.set()
            await asyncio.sleep(0.05)  # the answer is on its way
            return in_vain

    trigger = a_trigger("amqp", connection="b", queue=queue)
    task = asyncio.create_task(trigger.run(Slow(Cluster(), client, rounds=-1)))
    await accepted.wait()
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()
    assert await emptied(server, queue) == []


@pytest.mark.parametrize("kind", ["classic", "quorum"])
async def test_messages_requeued_by_a_predecessor_keep_their_order(
    client: Amqp, server: Server, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr("molecule.connectors.amqp.trigger._PREDECESSOR_S", 60.0)
    queue = await a_queue(server, f"handed-{kind}", x_queue_type=kind)
    await sent(server, queue, b"1", b"2", b"3", b"4")
    cluster, arrived = Cluster(), asyncio.Event()

    async def never_done(message: AbstractIncomingMessage) -> None:
        if message.body == b"2":
            arrived.set()

    async with AsyncExitStack() as before:
        predecessor = await before.enter_async_context(a_channel(server))
        await predecessor.set_qos(prefetch_count=2)
        await (await predecessor.get_queue(queue)).consume(never_done)
        await arrived.wait()
        async with running_trigger(
            a_trigger("amqp", connection="b", queue=queue), client, cluster
        ) as life:
            # Long enough for one that does not wait to have taken what is left.
            with suppress(PollTimeout):
                await poll_until(partial(has_executions, cluster), what="it overtakes", within_s=1)
            await before.aclose()
            assert await life.taken(4) == [1, 2, 3, 4]


async def test_a_queue_that_belongs_to_others_is_never_made(client: Amqp, server: Server) -> None:
    trigger = a_trigger("amqp", connection="b", queue="theirs")
    with pytest.raises(StepError, match="no queue 'theirs'"):
        await run_until_crash(trigger, client, Cluster(), dies_at=9)


async def test_a_trigger_ends_when_its_queue_is_deleted(client: Amqp, server: Server) -> None:
    queue = await a_queue(server, "short-lived")
    cluster = Cluster()
    await sent(server, queue, b"1")
    trigger = a_trigger("amqp", connection="b", queue=queue)

    async def delete() -> None:
        await poll_until(partial(has_executions, cluster), what="an execution", within_s=WITHIN_S)
        async with a_channel(server) as channel:
            await channel.queue_delete(queue)

    async with asyncio.TaskGroup() as both:
        both.create_task(delete())
        with pytest.raises(StepError, match=r"deleted|no queue"):
            await run_until_crash(trigger, client, cluster, dies_at=99)


async def test_a_broker_that_dies_is_used_again_when_it_is_back(
    client: Amqp, server: Server
) -> None:
    queue = await a_queue(server, "kept")
    # Messages are on disk when they are confirmed, but queues only a moment after they were made.
    await server.control("eval", "catch mnesia:sync_log().")
    await performed(client, publish(queue), {"id": 1}, key="e1/tell/0")
    trigger = a_trigger("amqp", connection="b", queue=queue)
    cluster = Cluster()
    async with running_trigger(trigger, client, cluster) as life:
        await life.taken(1)
        await server.kill()
        error = await refusal(client, publish(queue))
        assert error.error_class in (DEFINITE, UNKNOWN)
        with pytest.raises(StepError, match="onnection"):
            await life.task
    error = await refusal(client, publish(queue))
    assert (error.error_class, error.error_code) == (DEFINITE, "unreachable")
    await server.start()
    await performed(client, publish(queue), {"id": 2}, key="e2/tell/0")
    async with running_trigger(trigger, client, cluster) as life:
        assert await life.taken(2) == [{"id": 1}, {"id": 2}]


async def test_a_silently_dropped_connection_is_replaced_after_one_timeout(server: Server) -> None:
    queue = await a_queue(server, "dropped")
    async with tcp_proxy.proxy_to(server.port) as proxy, an_amqp(server, port=proxy.port) as far:
        await performed(far, publish(queue), {"id": 0})
        proxy.silence()
        assert (await refusal(far, publish(queue), timeout_s=0.2)).error_class is UNKNOWN
        await proxy.outlast_silence(performed(far, publish(queue), {"id": 2}))
    assert [one.body for one in await emptied(server, queue)] == [b'{"id":0}', b'{"id":2}']


class Broken(Context):
    async def submit(self, *_: Any) -> Sequence[str]:
        raise ValueError("injected")


@pytest.mark.parametrize("is_declared_by_trigger", [True, False])
async def test_a_trigger_that_keeps_failing_loses_no_message_to_the_delivery_limit(
    client: Amqp, server: Server, is_declared_by_trigger: bool
) -> None:
    queue = f"limited-{is_declared_by_trigger}"
    fields = {"republish_after": 0} if is_declared_by_trigger else {}
    trigger = a_trigger("amqp", connection="b", queue=queue, declare="quorum", **fields)
    if is_declared_by_trigger:
        async with running_trigger(trigger, client, Cluster()):
            await poll_until(partial(is_there, server, queue), what="the queue", within_s=WITHIN_S)
    else:
        await a_queue(server, queue, x_queue_type="quorum")
    async with a_channel(server) as channel:
        await (await channel.get_queue(queue)).bind("amq.topic", queue)
        exchange = await channel.get_exchange("amq.topic")
        for number in range(20):
            message = aio_pika.Message(b"%d" % number, headers={"n": 5}, type="order")
            await exchange.publish(message, queue)
    for _ in range(25):
        with pytest.raises(ValueError, match="injected"):
            await trigger.run(Broken(Cluster(), client, rounds=-1))
    cluster = Cluster()
    async with running_trigger(trigger, client, cluster) as run:
        assert sorted(await run.taken(20)) == list(range(20))
    assert await emptied(server, queue) == []
    first = next(each for each in cluster.executions.values() if each.documents[0].value == 0)
    facts = first.documents[0].properties["trigger"]["message"]
    assert (facts["exchange"], facts["routing_key"], facts["type"]) == ("amq.topic", queue, "order")
    assert facts["headers"].keys() - {"x-delivery-count"} == {"n"}


class TestAmqp1:
    """`amqp1` on the same broker, with an AMQP 0-9-1 client at the other end."""

    async def test_a_login_is_checked_over_tls(self, server):
        tls = {"url": f"amqps://tester@127.0.0.1:{server.tls_port}/%2F", "tls": "verify"}
        async with amqp1.connected(0, **tls, ca=f"{server.folder}/ca.pem") as client:
            assert "(broker: rabbitmq)" in await client.test()
        async with amqp1.connected(server.port, "wrong") as client:
            assert await amqp1.failure(client.test()) == ("permanent", "credential")

    async def test_a_message_arrives_with_its_properties(self, server):
        queue = await a_queue(server, "one/0 a")
        fields = {"headers": {"n": 5}, "correlation_id": "c", "priority": 3, "expires": "1h"}
        async with amqp1.connected(server.port) as client:
            await amqp1.publish(client, {"id": 1}, {"key": "e1/tell/0"}, queue=queue, **fields)
        (message,) = await emptied(server, queue)
        assert (message.body, message.content_type) == (b'{"id":1}', "application/json")
        assert (message.message_id, message.correlation_id) == ("e1/tell/0", "c")
        assert (message.headers["n"], message.priority, message.expiration) == (5, 3, 3600)
        assert message.delivery_mode == aio_pika.DeliveryMode.PERSISTENT

    async def test_refusals_are_classified_and_leave_the_client_usable(self, server):
        queue = await a_queue(server, "one-full", x_max_length=1, x_overflow="reject-publish")
        async with a_channel(server) as channel:
            await (await channel.get_queue(queue)).bind("amq.direct", "a/b")
        async with amqp1.connected(server.port, pool=1) as client:
            send = partial(amqp1.publish, client, 1)
            run = run_until_crash(amqp1.trigger(queue="none"), client, Cluster(), dies_at=1)
            assert await amqp1.failure(run) == ("permanent", "not_found")
            assert await amqp1.failure(send(queue="none")) == ("permanent", "not_found")
            assert await amqp1.failure(send(topic="amq.direct")) == ("permanent", "unroutable")
            await send(topic="amq.direct", subject="a/b")
            assert await amqp1.failure(send(queue=queue)) == ("transient.unknown", "not_taken")

    @pytest.mark.parametrize("kind", ["classic", "quorum"])
    async def test_a_redelivered_message_runs_once(self, server, kind):
        queue = await a_queue(server, f"one-{kind}", x_queue_type=kind)
        await sent(server, queue, b"1", b"2", b"3", b"no json")
        trigger, cluster = amqp1.trigger(queue=queue, prefetch=2), Cluster()
        async with amqp1.connected(server.port) as client:
            with pytest.raises(ValueError, match="injected"):
                await trigger.run(Broken(cluster, client, rounds=-1))
            await run_until_crash(trigger, client, cluster, dies_at=1)
            assert len(cluster.values()) <= 2
            async with running_trigger(trigger, client, cluster) as run:
                assert sorted(await run.taken(3, letters=1)) == [1, 2, 3]
        assert amqp1.facts(cluster)[0]["headers"] == {"n": 5}

    async def test_many_and_large_messages_pass_flow_control(self, server):
        queue = await a_queue(server, "one-many")
        values = [{"n": n, "text": "" if n else "x" * 600_000} for n in range(450)]
        async with amqp1.connected(server.port, pool=2) as client:
            send = partial(amqp1.publish, client, queue=queue, send_as="map", persistent=False)
            await asyncio.gather(*(send(value, {"timeout_s": WITHIN_S}) for value in values))
            async with running_trigger(amqp1.trigger(queue=queue), client, Cluster()) as run:
                assert sorted(await run.taken(450), key=lambda value: value["n"]) == values
        assert await emptied(server, queue) == []

    async def test_a_lost_confirmation_is_in_doubt_and_the_client_reconnects(self, server):
        queue = await a_queue(server, "one-doubt")
        async with tcp_proxy.proxy_to(server.port) as line, amqp1.connected(line.port) as client:
            await amqp1.publish(client, 1, queue=queue)
            line.cuts_answers = True
            error = await amqp1.failure(amqp1.publish(client, 2, queue=queue))
            assert error == ("transient.unknown", "unreachable")
            line.cuts_answers = False
            await amqp1.publish(client, 3, queue=queue)
        assert [each.body for each in await emptied(server, queue)] == [b"1", b"2", b"3"]


class TestConformance(BrokerConformance):
    connectors = triggers = ("amqp",)
    not_applicable: ClassVar = {"gap": "A consumer cannot learn that a message has expired."}

    @pytest.fixture(autouse=True)
    def _server(self, server):
        self.server = server

    @pytest_asyncio.fixture(loop_scope="module")
    async def rejected(self, server):
        async with an_amqp(server, WRONG_PASSWORD) as client:
            yield client

    async def route(self, name):
        queue = await a_queue(self.server, f"rule-{name}")
        return f"routing_key: {queue}", {"queue": queue}

    async def round_trip(self, client, server):
        (_, source), (target, _) = await self.route("original"), await self.route("copy")
        headers = {
            "id": bytearray(b"\xff"),
            "text": kit.SAMPLE_TEXT,
            "long": 2**53 + 1,
            "table": {"list": [True, None, bytearray(b"\x80")]},
        }
        async with a_channel(server) as channel:
            message = aio_pika.Message(kit.SAMPLE_BYTES, headers=headers)
            await channel.default_exchange.publish(message, source["queue"])
        await self.relay(client, source, target)
        (copy,) = await emptied(server, "rule-copy")
        yield kit.RoundTrip((kit.SAMPLE_BYTES, headers), (copy.body, copy.headers))

    async def refusal(self, client):
        yield kit.Refusal(self.send(client, "exchange: none, routing_key: a", 1), "no exchange")


async def test_triggers_share_a_connection_and_end_separately(server: Server) -> None:
    queues = [await a_queue(server, f"shared-{n}") for n in range(3)]
    *others, crashing = (a_trigger("amqp", connection="b", queue=queue) for queue in queues)
    async with AsyncExitStack() as stack:
        line = await stack.enter_async_context(tcp_proxy.proxy_to(server.port))
        client = await stack.enter_async_context(an_amqp(server, port=line.port))
        runs = [
            await stack.enter_async_context(running_trigger(each, client, Cluster()))
            for each in others
        ]
        await sent(server, queues[2], b"2")
        await asyncio.sleep(0)
        await run_until_crash(crashing, client, Cluster(), dies_at=1)
        async with running_trigger(crashing, client, Cluster()) as again:
            assert await again.taken(1) == [2]
        for queue, run in zip(queues, runs, strict=False):
            await sent(server, queue, b"1")
            assert await run.taken(1) == [1]
        assert len(line.writers) == 2
