"""Fixtures for a single node with its data in the test's temporary directory."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import OneNode, one_node


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[OneNode]:
    async with one_node(tmp_path) as made:
        yield made


@pytest.fixture
async def gateway(tmp_path: Path) -> AsyncIterator[GatewayFixture]:
    async with one_node(tmp_path) as node:
        yield GatewayFixture(node)
