"""`amqp1` on ActiveMQ Classic 5, with a JMS client at the other end.

Debian builds ActiveMQ without AMQP. Set MOLECULE_TEST_ACTIVEMQ to a Java class path that has the
broker, activemq-amqp and proton-j.
"""

import asyncio
import os
from dataclasses import dataclass
from pathlib import Path
from subprocess import PIPE

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.model.errors import StepError
from tests.components.trigger_fakes import Cluster
from tests.connectors import programs
from tests.connectors.amqp1.clients import PASSWORD, connected, facts, failure, publish, trigger
from tests.connectors.consuming import run_until_crash, running_trigger
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@dataclass
class Broker:
    process: asyncio.subprocess.Process
    port: int

    async def jms(self, command):
        self.process.stdin.write(f"{command}\n".encode())
        line = await asyncio.wait_for(self.process.stdout.readline(), programs.WITHIN_S)
        assert line, "the broker exited"
        return line.decode().strip()


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def broker(tmp_path_factory):
    if not (class_path := os.environ.get("MOLECULE_TEST_ACTIVEMQ")):
        pytest.skip("no ActiveMQ with AMQP is configured (MOLECULE_TEST_ACTIVEMQ)")
    port = free_port()
    process = await asyncio.create_subprocess_exec(
        *("java", "-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8", "-cp", class_path),
        # Otherwise ActiveMQ briefly listens on all interfaces, to derive unique IDs.
        *("-Dactivemq.idgenerator.localport=1", "-Dactivemq.idgenerator.hostname=localhost"),
        *(Path(__file__).with_name("Broker.java"), str(port), PASSWORD),
        stdin=PIPE,
        stdout=PIPE,
        cwd=tmp_path_factory.mktemp("activemq"),
    )
    try:
        started = Broker(process, port)
        await started.jms("text ready 1")
        yield started
    finally:
        await programs.kill(process)


@pytest_asyncio.fixture(loop_scope="module")
async def client(broker):
    async with connected(broker.port) as opened:
        yield opened


async def test_a_login_is_checked(broker, client):
    assert "(broker: activemq)" in await client.test()
    async with connected(broker.port, "wrong") as other:
        assert await failure(other.test()) == ("permanent", "credential")


async def test_jms_messages_run_once_despite_a_crash(broker, client):
    commands = ('text in "grün"', 'bytes in {"a": 1}', "map in Zoë", "object in java")
    ids = [await broker.jms(command) for command in commands]
    cluster = Cluster()
    await run_until_crash(trigger(queue="in"), client, cluster, dies_at=1)
    async with running_trigger(trigger(queue="in", prefetch=2), client, cluster) as run:
        values = await run.taken(3, letters=1)
    numbers = {"long": 2**63 - 1, "short": -2, "double": 1.5}
    assert values == ["grün", {"a": 1}, {"name": "Zoë", "char": "x", "bytes": "AQI=", **numbers}]
    first = facts(cluster)[0]
    assert (first["id"], first["headers"]) == (ids[0], {"region": "eu"})
    await publish(client, 1, address=first["reply_to"])
    assert await broker.jms("receive replies") == "text 1"
    await broker.jms("text in last")
    assert await broker.jms("receive in") == "text last"


async def test_a_jms_client_reads_each_kind_of_message(broker, client):
    await publish(client, {"name": "Zoë"}, queue="out")
    assert await broker.jms("receive out") == 'text {"name":"Zoë"}'
    await publish(client, "x" * 999_998, queue="out", send_as="bytes")
    assert await broker.jms("receive out") == "bytes 1000000"
    fields = {"subject": "order", "correlation_id": "c1", "reply_to": "back", "expires": "1h"}
    await publish(client, {"id": 7}, queue="out", send_as="map", headers={"n": 5}, **fields)
    assert await broker.jms("receive out") == "map 7 5 order c1 queue://back"


async def test_a_subscription_keeps_matching_messages_while_the_trigger_is_down(broker, client):
    async def is_subscribed():
        return await broker.jms("subscriptions news") == "1" or None

    news, cluster = trigger(topic="news", selector="n <> 2", prefetch=2), Cluster()
    async with running_trigger(news, client, cluster):
        await poll_until(is_subscribed, what="the subscription", within_s=programs.WITHIN_S)
        with pytest.raises(StepError, match="already connected"):
            await run_until_crash(news, client, cluster, dies_at=1)
    for number in range(6):
        await publish(client, number, topic="news", headers={"n": number})
    await run_until_crash(news, client, cluster, dies_at=1)
    async with running_trigger(news, client, cluster) as run:
        assert await run.taken(5) == [0, 1, 3, 4, 5]
    await publish(client, 6, topic="news", headers={"n": 6})
    async with running_trigger(news, client, Cluster()) as run:
        assert await run.taken(1) == [6]


async def test_an_invalid_selector_is_reported(client):
    run = run_until_crash(trigger(queue="q", selector="a = = 1"), client, Cluster(), dies_at=1)
    assert await failure(run) == ("permanent", "rejected")
