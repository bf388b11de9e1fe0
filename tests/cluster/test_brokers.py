"""Each message of a real broker runs once, even if the consuming node fails."""

from collections.abc import AsyncIterator
from typing import Any

import aiomqtt
import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from tests.cluster import processes
from tests.cluster.cluster import Cluster
from tests.connectors import mosquitto_server
from tests.connectors.mosquitto_server import PASSWORD, Server

pytestmark = pytest.mark.asyncio(loop_scope="session")

TRIGGER = "trigger: {type: mqtt, connection: gates, topics: [open/#]}"


@pytest_asyncio.fixture(loop_scope="session")
async def broker() -> AsyncIterator[Server]:
    async with mosquitto_server.running() as found:
        yield found


async def taking(cluster: Cluster, *, other_than: str = "") -> dict[str, Any]:
    """The deployment, once its trigger has come through a round on some (other) node."""

    async def look() -> dict[str, Any] | None:
        shown = (await cluster.read("processes/gates"))["deployments"][0]
        has_come_through = shown["trigger_last_success_at_ms"] and not shown["trigger_failures"]
        is_taking = has_come_through and shown["trigger_node"] != other_than
        return shown if is_taking else None

    return await poll_until(look, what="a trigger that takes messages", within_s=120)


async def test_the_node_that_takes_messages_dies_and_each_runs_once(
    cluster: Cluster, broker: Server
) -> None:
    word = broker.folder / "word"
    word.write_text(PASSWORD)
    settings = broker.settings(password=f'"file:{word}"')
    process = processes.ONCE.replace("process: once", "process: gates")
    files = {
        "processes/gates.yaml": process.replace("trigger: {type: manual}", TRIGGER),
        "connections/gates.yaml": "connection: gates\nconnector: mqtt\n",
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/brokers.yaml": (
            "environment: brokers\ntriggers: {gates: on}\nconnections:\n"
            f'  target: {{base_url: "{cluster.recorder.url}"}}\n  gates: {settings}\n'
        ),
    }
    await cluster.deployed(files, "brokers")
    node = (await taking(cluster))["trigger_node"]
    name = cluster.name("gate")
    names = [f"{name}.{number:03}" for number in range(200)]
    async with aiomqtt.Client(
        "127.0.0.1", broker.port, username="tester", password=PASSWORD
    ) as gates:
        for number, each in enumerate(names):
            await gates.publish("open/gate", f'{{"name": "{each}"}}', qos=1)
            if number == 100:
                await gates.publish("open/gate", f"{name}: no json", qos=1)
                await cluster.kill(node)

    async def all_told() -> bool | None:
        return True if cluster.recorder.counts(name) == dict.fromkeys(names, 1) else None

    await poll_until(all_told, what="each message at the target, once", within_s=120)

    async def kept() -> list[dict[str, Any]] | None:
        listed = await cluster.get("/api/v1/deadletters", process="gates")
        items: list[dict[str, Any]] = listed.json()["items"]
        return items or None

    letters = await poll_until(kept, what="the message that is no JSON", within_s=120)
    assert "invalid JSON" in letters[0]["error"]
    assert (await taking(cluster, other_than=node))["trigger_state"] == "running"
    await cluster.conserved()
