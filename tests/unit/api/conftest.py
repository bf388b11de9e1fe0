"""Fixtures that call the application in memory, with a fake node process behind it."""

from collections.abc import AsyncIterator

import httpx2
import pytest
from fastapi import FastAPI

from molecule.api.application import build
from molecule.config import Limits
from tests.fakes.gateway_service import TOKEN, FakeGatewayService
from tests.fakes.reused_application import reused_application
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
def own_app(node_client: FakeGatewayService, limits: Limits, time: VirtualTime) -> FastAPI:
    """Build a new application. A test of metrics or listeners must use this fixture."""
    return build(node_client, limits, retry_timing=time.retry_timing())


@pytest.fixture
def app(
    request: pytest.FixtureRequest,
    node_client: FakeGatewayService,
    limits: Limits,
    time: VirtualTime,
) -> FastAPI:
    if limits != Limits() or "own_app" in request.fixturenames:
        return request.getfixturevalue("own_app")
    return reused_application(node_client, time)


@pytest.fixture
async def http(request: pytest.FixtureRequest, app: FastAPI) -> AsyncIterator[httpx2.AsyncClient]:
    async def refuse_shared_state(sent: httpx2.Request) -> None:
        if sent.url.path.startswith(("/in/", "/metrics")):
            assert "own_app" in request.fixturenames, "this test needs the fixture own_app"

    transport = httpx2.ASGITransport(app=app, raise_app_exceptions=False)
    async with httpx2.AsyncClient(
        transport=transport,
        base_url="https://gateway.test",
        headers={"authorization": f"Bearer {TOKEN}"},
        event_hooks={"request": [refuse_shared_state]},
    ) as client:
        yield client
