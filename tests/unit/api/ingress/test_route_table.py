"""Who waits to hear which listeners there are, while the cluster has no leader."""

import asyncio
from typing import Any
from unittest.mock import Mock

import pytest

from molecule.api.http.retry import RetryTiming
from molecule.api.ingress.route_table import RouteTable
from molecule.config import Limits
from molecule.model.errors import NoLeader, Unavailable
from molecule.model.naming import http_path
from molecule.wire.v1.door_pb2 import ReadReply, ReadRequest
from tests.fakes.gateway_service import FakeGatewayService
from tests.fakes.virtual_time import VirtualTime
from tests.unit.api.ingress.test_handler import a_listener

KNOWN = ["dev", "orders", "7"]


class WithoutLeader(FakeGatewayService):
    """Its own copy answers; what is to be fresh does not."""

    async def read(self, request: ReadRequest, *, timeout_s: float) -> ReadReply:
        if request.fresh:
            raise NoLeader("electing")
        return await super().read(request, timeout_s=timeout_s)


class Remote(FakeGatewayService):
    """Others go on while it answers, and its own copy may be behind."""

    def __init__(self, *listeners: dict[str, Any]) -> None:
        super().__init__()
        self.committed, self.copy = [*listeners], [*listeners]

    async def read(self, request: ReadRequest, *, timeout_s: float) -> ReadReply:
        await asyncio.sleep(0)
        listeners = self.committed if request.fresh else self.copy
        self.resources = {"listeners": {"items": listeners}}
        return await super().read(request, timeout_s=timeout_s)


class Shared(VirtualTime):
    """Others go on while one pauses."""

    async def pause(self, seconds: float) -> None:
        await super().pause(seconds)
        await asyncio.sleep(0)

    def look(self) -> float:
        """No two looks at a real clock are the same."""
        self.now_s += 1e-6
        return self.now_s

    def retry_timing(self, repeat_s: float = 0.1) -> RetryTiming:
        return RetryTiming(now_s=self.look, pause_s=self.pause, repeat_s=repeat_s)


async def test_callers_do_not_wait_for_a_leader_one_after_the_other() -> None:
    time, limits = Shared(), Limits()
    routes = RouteTable(WithoutLeader(), limits, time.retry_timing())
    found = await asyncio.gather(
        *(routes.find("POST", KNOWN) for _ in range(20)), return_exceptions=True
    )

    assert all(isinstance(error, Unavailable) for error in found)
    assert time.now_s == pytest.approx(limits.gateway_wait_for_leader_ms / 1000, abs=1)


async def test_a_known_listener_does_not_wait_for_who_asks_for_an_unknown_path() -> None:
    time, limits = Shared(), Limits()
    node_client = FakeGatewayService(resources={"listeners": {"items": [a_listener()]}})
    routes = RouteTable(node_client, limits, time.retry_timing())
    await routes.find("POST", KNOWN)
    node_client.read = WithoutLeader(resources=node_client.resources).read  # type: ignore[method-assign]  # it was lost

    stranger = asyncio.create_task(routes.find("GET", ["dev", "wp-login"]))
    await asyncio.sleep(0)
    time.now_s += limits.listeners_kept_ms / 1000
    began_s = time.now_s
    (route, _) = await routes.find("POST", KNOWN)

    assert (route.process, time.now_s - began_s < 1) == ("echo", True)
    with pytest.raises(Unavailable):
        await stranger


async def test_callers_that_come_together_after_a_silence_all_hear_of_what_is_new() -> None:
    """The second one took what was known an hour ago, and so another process."""
    time = Shared()
    node_client = Remote(a_listener(path="/orders/{id}"))
    routes = RouteTable(node_client, Limits(), time.retry_timing())
    await routes.find("POST", KNOWN)
    time.now_s += 3_600
    node_client.copy = node_client.committed = [
        *node_client.copy,
        a_listener(path="/orders/7", process="seventh"),
    ]

    found = await asyncio.gather(*(routes.find("POST", KNOWN) for _ in range(3)))
    assert [route.process for route, _ in found] == ["seventh"] * 3


async def test_a_listener_missing_only_from_the_local_replica_is_found() -> None:
    time = Shared()
    node_client = Remote(a_listener(path="/others"))
    routes = RouteTable(node_client, Limits(), time.retry_timing())
    await routes.find("POST", ["dev", "others"])
    time.now_s += 3_600
    node_client.committed = [*node_client.copy, a_listener(path="/orders/{id}")]

    (route, _) = await routes.find("POST", KNOWN)
    assert route.process == "echo"


async def test_a_request_is_compared_only_with_routes_that_may_match(monkeypatch) -> None:
    paths = [*(f"/api-{number}/{{id}}" for number in range(200)), "/{kind}/7", "/orders/{id}"]
    table = {"items": [a_listener(path=path) for path in paths], "revision": "r1"}
    time, node_client = Shared(), FakeGatewayService(resources={"listeners": table})
    routes = RouteTable(node_client, Limits(), time.retry_timing())
    await routes.find("POST", KNOWN)
    time.now_s += 3_600
    node_client.resources = {"listeners": {"revision": "r1"}}
    monkeypatch.setattr(http_path, "match", match := Mock(wraps=http_path.match))

    route, parameters = await routes.find("POST", KNOWN)
    assert (route.path, parameters, match.call_count) == ("/orders/{id}", {"id": "7"}, 2)
