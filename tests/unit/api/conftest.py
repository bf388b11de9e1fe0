"""Fixtures that call the application in memory, with a fake node process behind it."""

from collections.abc import AsyncIterator

import httpx2
import pytest

from molecule.api.application import build
from molecule.config import Limits
from tests.fakes.gateway_service import TOKEN, FakeGatewayService
from tests.fakes.virtual_time import VirtualTime


@pytest.fixture
def node_client() -> FakeGatewayService:
    return FakeGatewayService()


@pytest.fixture
def limits() -> Limits:
    return Limits()


@pytest.fixture
def time() -> VirtualTime:
    return VirtualTime()


@pytest.fixture
async def http(
    node_client: FakeGatewayService, limits: Limits, time: VirtualTime
) -> AsyncIterator[httpx2.AsyncClient]:
    app = build(node_client, limits, retry_timing=time.retry_timing())
    transport = httpx2.ASGITransport(app=app, raise_app_exceptions=False)
    async with httpx2.AsyncClient(
        transport=transport,
        base_url="https://gateway.test",
        headers={"authorization": f"Bearer {TOKEN}"},
    ) as client:
        yield client
