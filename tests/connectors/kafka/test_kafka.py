"""`kafka.publish` over the real protocol: partitions, errors by class, a broker that is gone."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import pytest_asyncio

from molecule.connectors.kafka.connector import Kafka
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components.builders import Fence, let_pass, performed
from tests.connectors import certificates, kafka_cluster, tcp_proxy
from tests.connectors.kafka_cluster import Cluster, opened
from tests.ports import free_port

pytestmark = [pytest.mark.xdist_group("kafka"), pytest.mark.asyncio(loop_scope="module")]

SEND = "{type: kafka.publish, connection: k, topic: late, key: '${flight}'}"
ROW = {"flight": "UA1"}
NO_REPLICAS, TOO_LARGE, NO_RIGHT = 19, 10, 29


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with kafka_cluster.named_or_mock() as found:
        found.make_topic("late", partitions=3)
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(cluster: Cluster) -> AsyncIterator[Kafka]:
    made = await opened(cluster.server)
    yield made
    await made.close()


async def error_of(client: Kafka, config: str = SEND, **call: Any) -> tuple[ErrorClass, str]:
    with pytest.raises(StepError) as raised:
        await performed(client, config, ROW, **call)
    return raised.value.error_class, raised.value.error_code


async def test_a_message_holds_the_document_its_headers_and_its_key(
    client: Kafka, cluster: Cluster
) -> None:
    config = f"{SEND[:-1]}, headers: {{carrier: UA, seats: 7}}}}"
    report = Mock()
    reply = await performed(client, config, ROW, key="e1/tell/0", report_sent=report)
    assert ["{}:{}".format(*call.args) for call in report.call_args_list] == [cluster.server]
    (message,) = await cluster.messages("late")
    assert (message.key, message.value) == (b"UA1", b'{"flight":"UA1"}')
    assert dict(message.headers) == {"carrier": b"UA", "seats": b"7", "message-id": b"e1/tell/0"}
    assert reply.values == ({"topic": "late", "partition": message.partition, "offset": 0},)


async def test_messages_of_one_key_keep_their_order_and_others_may_name_a_partition(
    client: Kafka, cluster: Cluster
) -> None:
    for at in range(5):
        reply = await performed(client, SEND, ROW)
        assert reply.values[0]["offset"] == at
    there = f"{SEND[:-1]}, partition: '${{wanted}}'}}"
    for wanted in range(3):
        reply = await performed(client, there, {**ROW, "wanted": wanted})
        assert reply.values[0]["partition"] == wanted
    with pytest.raises(StepError, match="has no partition 3") as raised:
        await performed(client, there, {**ROW, "wanted": 3})
    assert raised.value.error_class is ErrorClass.DATA


async def test_many_at_once_are_stored_once_each(client: Kafka, cluster: Cluster) -> None:
    calls = (performed(client, SEND, {"flight": f"F{at}"}) for at in range(60))
    await asyncio.gather(*calls)
    found = await cluster.messages("late")
    assert sorted(each.key.decode() for each in found) == sorted(f"F{at}" for at in range(60))


async def test_the_fence_stops_the_message(client: Kafka, cluster: Cluster) -> None:
    with pytest.raises(StaleToken):
        await performed(client, SEND, ROW, fence=Fence(down=True))
    await performed(client, SEND, ROW)
    assert len(await cluster.messages("late")) == 1


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        (NO_REPLICAS, (ErrorClass.TRANSIENT_DEFINITE, "unavailable")),
        (TOO_LARGE, (ErrorClass.LIMIT, "too_large")),
        (NO_RIGHT, (ErrorClass.PERMANENT, "rejected")),
    ],
)
async def test_a_refusal_is_sorted_by_its_code_and_the_next_message_goes_on(
    client: Kafka, cluster: Cluster, code: int, expected: tuple[ErrorClass, str]
) -> None:
    cluster.refuse(code)
    assert await error_of(client) == expected
    assert (await performed(client, SEND, ROW)).values[0]["offset"] == 0


async def test_a_certificate_is_checked_unless_tls_is_off(cluster: Cluster, tmp_path: Path) -> None:
    files = certificates.create_files(tmp_path)
    identity = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    identity.load_cert_chain(files.certificate, files.key)
    async with tcp_proxy.proxy_to(cluster.port, tls=identity) as line:
        cluster.advertise(line.port)
        trusting = await opened(f"127.0.0.1:{line.port}", tls="verify", ca=str(files.ca))
        await performed(trusting, SEND, ROW)
        await trusting.close()
        other = await opened(f"127.0.0.1:{line.port}", tls="verify", ca=str(files.other_ca))
        assert await error_of(other) == (ErrorClass.PERMANENT, "certificate")
        await other.close()


async def test_an_unreachable_broker_is_a_definite_failure(cluster: Cluster) -> None:
    nobody = await opened(f"127.0.0.1:{free_port()}")
    assert await error_of(nobody) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    await nobody.close()


async def test_a_topic_that_is_not_there_is_made_or_definite(
    client: Kafka, cluster: Cluster
) -> None:
    reply = await performed(client, SEND.replace("late", "new"), ROW)
    assert reply.values[0]["offset"] == 0


async def test_a_broker_that_is_gone_answers_again_when_it_is_back(
    client: Kafka, cluster: Cluster
) -> None:
    await performed(client, SEND, ROW)
    cluster.stop()
    with pytest.raises(StepError):  # it may leave before anybody knows that the connection broke
        await performed(client, SEND, ROW, timeout_s=0.3)
    assert await error_of(client) == (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
    cluster.start()
    assert (await performed(client, SEND, ROW)).values[0]["offset"] == 1


async def test_a_lost_answer_is_asked_for_again_under_the_same_number(
    client: Kafka, cluster: Cluster
) -> None:
    async with tcp_proxy.proxy_to(cluster.port) as line:
        cluster.advertise(line.port)
        far = await opened(f"127.0.0.1:{line.port}")
        await performed(far, SEND, ROW)
        line.sent.clear()
        line.cuts_answers = True
        sending = asyncio.ensure_future(performed(far, SEND, ROW))
        await line.lost.wait()
        line.cuts_answers = False
        await sending
        await far.close()
    first, again, _ = bytes(line.sent).split(b'{"flight":"UA1"}')
    # Producer, epoch, number and checksum: by these a broker drops it (this one keeps both).
    assert again[-60:] == first[-60:]


async def test_no_answer_in_time_is_unknown_and_nothing_is_sent_afterwards(
    client: Kafka, cluster: Cluster
) -> None:
    await performed(client, SEND, ROW)
    cluster.delay(5_000)
    assert await error_of(client, timeout_s=2) == (ErrorClass.TRANSIENT_UNKNOWN, "timed_out")
    cluster.delay(0)
    await performed(client, SEND, ROW)


async def test_a_connection_test_reports_the_brokers_or_a_refused_connection(
    client: Kafka, cluster: Cluster
) -> None:
    assert await client.test() == "connected; brokers: 1"
    nobody = await opened(f"127.0.0.1:{free_port()}")
    with pytest.raises(StepError) as raised:
        await nobody.test()
    await nobody.close()
    assert raised.value.error_code == "refused"


@pytest.mark.parametrize("topic", ["late", "not-used-before"])
async def test_a_publish_replaces_a_silently_dropped_connection(
    cluster: Cluster, topic: str
) -> None:
    async with tcp_proxy.proxy_to(cluster.port) as proxy:
        cluster.advertise(proxy.port)
        client = await opened(f"127.0.0.1:{proxy.port}")
        await performed(client, SEND, ROW)
        proxy.silence()
        config = SEND.replace("late", topic)
        sending = asyncio.create_task(performed(client, config, {"flight": "UA2"}, timeout_s=30))
        await proxy.lost.wait()
        let_pass(11)
        await sending
        await client.close()
        assert [each.key for each in await cluster.messages(topic)].count(b"UA2") == 1


async def test_an_idle_connection_is_closed_before_a_load_balancer_drops_it(client: Kafka) -> None:
    await performed(client, SEND, ROW)
    (connection,) = client._client._conns.values()
    assert connection._max_idle_ms < 240_000
