"""A broker connection with `failover_servers` uses the address that answers."""

import asyncio
import json

import pytest

from molecule.model.errors import InvalidConfig, StepError
from molecule.sdk.testing import make_client
from tests.connectors.amqp1.clients import connected, publish
from tests.connectors.amqp1.fake_broker import fake_broker
from tests.ports import free_port, free_ports


async def test_a_message_goes_to_the_standby():
    async with (
        fake_broker() as standby,
        connected(free_port(), failover_servers=[f"127.0.0.1:{standby.port}"]) as client,
    ):
        await publish(client, 1, queue="q")
        assert f"logged in to 127.0.0.1:{standby.port}" in await client.test()
    assert standby.sections()["amqp-value"] == "1"


async def test_a_silent_address_does_not_use_up_the_retry_too():
    accepted = asyncio.Queue()
    server = await asyncio.start_server(lambda _, line: accepted.put_nowait(line), "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with (
        server,
        fake_broker() as standby,
        connected(port, failover_servers=[f"127.0.0.1:{standby.port}"]) as client,
    ):
        attempt = asyncio.create_task(publish(client, 1, queue="q"))
        line = await accepted.get()
        attempt.cancel()
        await asyncio.wait([attempt])
        line.close()
        await publish(client, 2, queue="q")
    assert (accepted.qsize(), standby.sections()["amqp-value"]) == (0, "2")


@pytest.mark.parametrize("connector", ["amqp", "amqp1", "mqtt"])
async def test_the_error_names_every_address_that_was_tried(connector):
    first, second = (f"127.0.0.1:{port}" for port in free_ports(2))
    settings = {"url": f"{connector[:4]}://{first}", "failover_servers": [second], "tls": "off"}
    client = make_client(connector, json.dumps(settings))
    await client.open()
    with pytest.raises(StepError, match=f"{first}: .*; {second}: "):
        await client.test()
    await client.close()


def test_a_failover_url_points_to_the_setting():
    with pytest.raises(InvalidConfig, match="failover_servers"):
        make_client("amqp1", '{url: "failover:(amqps://a.example.com,amqps://b.example.com)"}')
