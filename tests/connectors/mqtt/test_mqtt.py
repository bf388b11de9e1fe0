"""`mqtt` on a real Mosquitto: publishes are acknowledged, and each message runs once."""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import aiomqtt
import pytest
import pytest_asyncio

from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.connectors.mqtt.connector import Mqtt
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from molecule.sdk import testing as kit
from tests.components.builders import Fence, a_client, performed
from tests.components.trigger_fakes import Cluster
from tests.connectors import mosquitto_server, tcp_proxy
from tests.connectors.broker_conformance import WRONG_PASSWORD, BrokerConformance
from tests.connectors.consuming import a_trigger, run_until_crash, running_trigger
from tests.connectors.mosquitto_server import PASSWORD, Server
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

DEFINITE, UNKNOWN = ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN
VERSIONS = pytest.mark.parametrize("version", ["5", "3.1.1"])


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with mosquitto_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Server) -> AsyncIterator[Mqtt]:
    async with an_mqtt(server) as made:
        yield made


@asynccontextmanager
async def an_mqtt(server: Server, word: str = PASSWORD, **settings: Any) -> AsyncIterator[Mqtt]:
    made: Mqtt = a_client("mqtt", server.settings(**settings), {"env:WORD": word})
    await made.open()
    try:
        yield made
    finally:
        await made.close()


def publish(topic: str, **fields: Any) -> str:
    result = "".join(f", {name}: {value}" for name, value in fields.items())
    return f"{{type: mqtt.publish, connection: broker, topic: {topic}{result}}}"


async def refusal(client: Mqtt, config: str, **call: Any) -> StepError:
    with pytest.raises(StepError) as caught:
        await performed(client, config, {"id": 1}, **call)
    return caught.value


def listening(topic: str, **fields: Any) -> Any:
    return a_trigger("mqtt", connection="b", topics=f"'{topic}'", client_id=f"'{topic}'", **fields)


async def subscribed(client: Mqtt, topic: str) -> None:
    """The broker keeps what comes from now on."""
    async with client.open_session(client_id=topic) as session:
        assert await session.subscribe_to([topic]) == []


async def foreign(server: Server, topic: str, *bodies: bytes) -> None:
    """Messages of somebody who gives them no id."""
    async with aiomqtt.Client(
        "127.0.0.1", server.port, username="tester", password=PASSWORD
    ) as other:
        for body in bodies:
            await other.publish(topic, body, qos=1)


@VERSIONS
@pytest.mark.parametrize("qos", ["1", "2"])
async def test_a_message_arrives_with_what_is_known_of_it(
    server: Server, version: str, qos: str
) -> None:
    topic = f"open/{version}/{qos}"
    cluster = Cluster()
    async with an_mqtt(server, version=f'"{version}"') as client:
        await subscribed(client, topic)
        config = publish(topic, qos=f'"{qos}"', expires="1h")
        await performed(client, config, {"id": 1}, key="e1/tell/0")
        async with running_trigger(listening(topic), client, cluster) as life:
            assert await life.taken(1) == [{"id": 1}]
    (submission,) = cluster.executions.values()
    result = submission.documents[0].properties["trigger"]["message"]
    assert (result["topic"], result["redelivered"]) == (topic, False)
    if version == "5":
        assert (result["id"], result["content_type"]) == ("e1/tell/0", "application/json")


async def test_a_connection_is_tried_by_logging_in(client: Mqtt, server: Server) -> None:
    assert await client.test() == f"logged in to 127.0.0.1:{server.port}"
    async with an_mqtt(server, port=free_port()) as elsewhere:
        with pytest.raises(StepError, match="refused the connection"):
            await elsewhere.test()


async def test_a_publish_refused_by_the_broker_fails_permanently(client: Mqtt) -> None:
    for qos in ("1", "2"):
        error = await refusal(client, publish("closed/a", qos=f'"{qos}"'))
        assert error.error_class is ErrorClass.PERMANENT
    with pytest.raises(StepError, match="not a valid topic name"):
        await performed(client, publish("'open/${to}'"), {"to": "#"})


async def test_nothing_leaves_once_the_fence_is_down(client: Mqtt) -> None:
    with pytest.raises(StaleToken):
        await performed(client, publish("open/fenced"), {}, fence=Fence(down=True))


async def test_a_certificate_is_checked(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    url = f'"mqtts://tester@127.0.0.1:{server.tls_port}"'
    ca = f'"{server.folder}/ca.pem"'
    async with an_mqtt(server, url=url, tls="verify", ca=ca) as client:
        await performed(client, publish("open/sealed"), {})
    sockets, handshake = [], ssl.SSLSocket.do_handshake
    monkeypatch.setattr(
        ssl.SSLSocket, "do_handshake", lambda self: sockets.append(self) or handshake(self)
    )
    async with an_mqtt(server, url=url, tls="verify") as client:
        error = await refusal(client, publish("open/sealed"))
        assert (error.error_class, error.error_code) == (ErrorClass.PERMANENT, "certificate")
    assert {each.fileno() for each in sockets} == {-1}


async def test_a_lost_answer_leaves_it_unknown_and_the_receiver_knows_it_again(
    server: Server, client: Mqtt
) -> None:
    cluster = Cluster()
    trigger = listening("open/doubtful")
    await subscribed(client, "open/doubtful")
    async with running_trigger(trigger, client, cluster) as life:
        async with tcp_proxy.proxy_to(server.port) as line, an_mqtt(server, port=line.port) as far:
            await performed(far, publish("open/doubtful"), {"id": 1}, key="e1/tell/0")
            await life.taken(1)
            line.loses_answers = True
            error = await refusal(far, publish("open/doubtful"), key="e2/tell/0", timeout_s=2)
            assert (error.error_class, error.error_code) == (UNKNOWN, "timed_out")
            line.cut()
        await life.taken(2)
        await performed(client, publish("open/doubtful"), {"id": 1}, key="e2/tell/0")
        await performed(client, publish("open/doubtful"), {"id": 3}, key="e3/tell/0")
        assert await life.taken(3) == [{"id": 1}, {"id": 1}, {"id": 3}]


@VERSIONS
async def test_a_message_that_is_delivered_again_runs_once(server: Server, version: str) -> None:
    topic = f"open/again/{version}"
    trigger = listening(topic)
    cluster = Cluster()
    async with an_mqtt(server, version=f'"{version}"') as client:
        await subscribed(client, topic)
        async with running_trigger(trigger, client, cluster) as life:
            await foreign(server, topic, b"0")
            await life.taken(1)
        await foreign(server, topic, b"1", b"1", b"no json", b"2")
        # It dies when the first of them are committed, and nothing is acknowledged.
        await run_until_crash(trigger, client, cluster, dies_at=4)
        assert len(cluster.values()) > 1
        async with running_trigger(trigger, client, cluster) as life:
            await life.taken(4, letters=1)
            await foreign(server, topic, b"1")
            assert await life.taken(5) == [0, 1, 1, 2, 1]


@VERSIONS
async def test_a_third_delivery_is_deduplicated_after_newer_messages_arrived(
    server: Server, version: str
) -> None:
    """The acknowledgement of the second time was lost on its way, and newer messages came."""
    topic = f"open/third/{version}"
    trigger = listening(topic)
    async with (
        tcp_proxy.proxy_to(server.port) as line,
        an_mqtt(server, version=f'"{version}"') as client,
    ):

        class Cutting(Cluster):
            def take(self, submissions: Any, group: Any) -> None:
                super().take(submissions, group)
                line.loses_calls = line.loses_calls or bool(submissions)

        cluster = Cutting()
        await subscribed(client, topic)
        await foreign(server, topic, b"1")
        await run_until_crash(trigger, client, cluster, dies_at=4)
        assert cluster.values() == [1]
        await foreign(server, topic, b"2")
        line.loses_calls = False
        async with an_mqtt(server, port=line.port, version=f'"{version}"') as far:
            async with running_trigger(trigger, far, cluster):
                # Long enough for one that does not wait to have taken the second.
                with contextlib.suppress(PollTimeout):
                    await poll_until(partial(has, cluster, 2), what="both", within_s=1)
            line.cut()
        async with running_trigger(trigger, client, cluster) as life:
            assert await life.taken(2) == [1, 2]


async def has(cluster: Cluster, executions: int) -> bool | None:
    return len(cluster.executions) >= executions or None


async def test_a_broker_that_dies_is_used_again_when_it_is_back(
    server: Server, client: Mqtt
) -> None:
    trigger, topic = listening("open/kept"), "open/kept"
    cluster = Cluster()
    await subscribed(client, topic)
    async with running_trigger(trigger, client, cluster) as life:
        await performed(client, publish(topic), {"id": 1}, key="e1/tell/0")
        await life.taken(1)
        await server.kill()
        error = await refusal(client, publish(topic))
        assert error.error_class in (DEFINITE, UNKNOWN)
        with pytest.raises(StepError, match="connection to the broker was closed"):
            await life.task
    error = await refusal(client, publish(topic))
    assert (error.error_class, error.error_code) == (DEFINITE, "unreachable")
    await server.start()
    await performed(client, publish(topic), {"id": 2}, key="e2/tell/0")
    async with running_trigger(trigger, client, cluster) as life:
        assert await life.taken(2) == [{"id": 1}, {"id": 2}]


async def test_many_publish_at_once_on_one_connection(client: Mqtt) -> None:
    calls = [performed(client, publish("open/many"), {"id": n}, key=str(n)) for n in range(60)]
    await asyncio.gather(*calls)


async def test_a_silently_dropped_connection_is_replaced_after_one_timeout(server: Server) -> None:
    async with tcp_proxy.proxy_to(server.port) as proxy, an_mqtt(server, port=proxy.port) as far:
        await performed(far, publish("open/dropped"), {"id": 0})
        proxy.silence()
        assert (await refusal(far, publish("open/dropped"), timeout_s=0.2)).error_class is UNKNOWN
        await proxy.outlast_silence(performed(far, publish("open/dropped"), {"id": 2}))
        assert b'{"id":2}' in proxy.sent
        assert b'{"id":1}' not in proxy.sent


class TestConformance(BrokerConformance):
    connectors = triggers = ("mqtt",)

    @pytest.fixture(autouse=True)
    def _client(self, client):
        self.client = client

    @pytest_asyncio.fixture(loop_scope="module", params=["5", "3.1.1"])
    async def rejected(self, server, request):
        async with an_mqtt(server, WRONG_PASSWORD, version=f'"{request.param}"') as client:
            yield client

    async def route(self, name):
        topic = f"open/rule/{name}"
        await subscribed(self.client, topic)
        return f"topic: {topic}", {"topics": topic, "client_id": topic}

    async def round_trip(self, client):
        (_, source), (target, copies) = await self.route("original"), await self.route("copy")
        headers = [("a", kit.SAMPLE_TEXT), ("a", "007")]
        async with client.open_session(client_id=copies["client_id"]) as other:
            options = {"qos": 1, "retain": False, "properties": {"UserProperty": headers}}
            await other.send(source["topics"], kit.SAMPLE_BYTES, **options)
            await self.relay(client, source, target)
            copy = await other.inbox.get()
        yield kit.RoundTrip(
            (kit.SAMPLE_BYTES, headers), (copy.payload, copy.properties.UserProperty[1:])
        )

    async def refusal(self, client):
        yield kit.Refusal(self.send(client, "topic: closed/a", 1), "Not authorized")

    async def gap(self, client):
        target, source = await self.route("gap")
        await self.send(client, target, 1)
        cluster = (await self.read(client, source, 1)).cluster
        await self.send(client, f"{target}, retain: true", 2)
        context = await self.read(client, {**source, "client_id": "unknown"}, 2, cluster)
        yield kit.Gap(context, "open/rule/gap since the trigger was last connected")
