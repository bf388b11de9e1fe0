"""The event stream, served over TLS in front of a real node's gateway service."""

import asyncio
import contextlib
import json
from types import SimpleNamespace

import httpx2
import pytest

from molecule.api import server as api_server
from molecule.api.application import build
from molecule.api.http import event_streams
from molecule.api.http.event_streams import Cursor, Feed
from molecule.config import Limits
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.access.callers import Api, user
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import one_node

LIMITS = Limits(event_streams_max=2, http_requests_max=1)


@pytest.fixture
async def site(tmp_path, authority, monkeypatch):
    monkeypatch.setattr(event_streams, "POLL_S", 0.01)
    context = api_server.tls_context(authority.files, setting="http_tls")
    listening = api_server.bind("127.0.0.1:0", setting="http")
    async with one_node(tmp_path) as node, asyncio.TaskGroup() as group:
        api = Api(GatewayFixture(node))
        api.actor = user("viewer")
        await node.submit("earlier")
        server = api_server.create_server(build(api, LIMITS), context, limits=LIMITS)
        group.create_task(server.serve(sockets=[listening]))
        async with httpx2.AsyncClient(
            base_url=f"https://127.0.0.1:{listening.getsockname()[1]}/api/v1",
            verify=authority.trust(),
            trust_env=False,
            headers={"authorization": "Bearer caller"},
            timeout=30,
        ) as http:
            yield SimpleNamespace(node=node, api=api, server=server, http=http)
        server.stop()


@contextlib.asynccontextmanager
async def stream(site, **headers):
    """Yield an iterator of (id, topics) pairs."""

    async def events(response):
        async for line in response.aiter_lines():
            name, _, value = line.partition(": ")
            if name == "id":
                index = int(value)
            elif name == "data":
                yield index, json.loads(value)["topics"]

    async with site.http.stream("GET", "/events", headers=headers) as response:
        assert response.headers["content-type"].startswith("text/event-stream")
        async with contextlib.aclosing(events(response)) as iterator:
            yield iterator


async def next_change(events):
    return await anext(event async for event in events if event[1])


async def test_changes_arrive_and_resume_within_the_callers_permissions(site):
    async with stream(site) as events:
        start, topics = await anext(events)
        assert topics == []
        await site.node.start("e1")
        assert (await next_change(events))[1] == ["executions"]
    await site.node.deploy("ledger")
    await site.node.commit_command(register_node=c.RegisterNode(node="n2", life="1", slots=4))
    await asyncio.sleep(2 * event_streams.POLL_S)
    async with stream(site, **{"last-event-id": str(start)}) as events:
        assert {"cluster", "executions", "processes"} <= set((await anext(events))[1])
    site.api.actor = user("launcher")
    async with stream(site, **{"last-event-id": str(start)}) as events:
        assert await anext(events) == (site.node.state.index, ["executions", "processes"])


async def test_a_stream_ends_when_access_is_revoked(site):
    async with stream(site) as events:
        await anext(events)
        site.api.actor = None
        change = c.AccessChange(kind="session", name="s1", value=b"{}")
        await site.node.commit_command(change_access=c.ChangeAccess(changes=[change]))
        assert [topics async for _, topics in events if topics] == []
    assert (await site.http.get("/events")).status_code == 401


async def test_streams_have_their_own_limit_and_end_when_the_gateway_stops(site):
    assert (await site.http.head("/events")).status_code == 200
    assert (await site.http.get("/events?after=x")).status_code == 400
    async with stream(site) as first, stream(site) as second:
        assert (await site.http.get("/cluster")).status_code == 200
        assert (await site.http.get("/events")).json()["limit"] == "event_streams_max"
        site.server.stop()
        # A stream that was cut off after the grace period would raise a protocol error.
        assert [topics async for _, topics in first if topics] == []
        assert [topics async for _, topics in second if topics] == []


def test_many_streams_get_fewer_events_but_cluster_changes_at_once():
    allowed = frozenset({"cluster", "executions"})

    def events_per_minute(cursor, streams):
        feeds = (Feed(tick, "n1", {"executions": tick}) for tick in range(1, 241))
        return sum(
            bool(cursor.advance(feed, allowed, now_s=100 + feed.index / 4, streams=streams))
            for feed in feeds
        )

    assert events_per_minute(Cursor(0, "n1"), 1) == 50
    assert events_per_minute(cursor := Cursor(0, "n1"), 50) == 5
    failover = Feed(240, "", {"executions": 240})
    assert cursor.advance(failover, allowed, now_s=160, streams=50) == ["cluster", "executions"]
