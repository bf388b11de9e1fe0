"""A hub and a site that are linked in this process."""

import asyncio

import pytest

from tests.adapters.hybrid.link_nodes import LinkNode, listening, until
from tests.adapters.node import conftest as node_fixtures

node = node_fixtures.node
_responses_are_declared = node_fixtures._responses_are_declared


@pytest.fixture
async def start(tmp_path):
    nodes = []

    def start_node(name, **options):
        nodes.append(LinkNode(name, tmp_path / "master.key", **options))
        return nodes[-1]

    yield start_node
    for node in reversed(nodes):
        await node.close()
    await until(lambda: len(asyncio.all_tasks()) == 1)
    await asyncio.sleep(0)  # Aborted transports close their sockets in the next iteration.


@pytest.fixture
async def hub(start):
    return await listening(start("hub", is_hub=True))


@pytest.fixture
async def site(start, hub):
    node = start("original")
    await node.connect(token=await hub.token("east", labels={"region": "eu"}))
    return node
