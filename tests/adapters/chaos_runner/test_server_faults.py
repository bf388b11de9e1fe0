"""Faults of a real server: each is seen to work or not confirmed, and none takes what was kept."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from types import SimpleNamespace
from typing import Any, cast

import pytest
import pytest_asyncio

from chaos.faults.base import NotConfirmed, VictimRole
from chaos.faults.external_servers import DropServerResponses, KillServer, ServerFault, SlowServer
from chaos.runner import servers
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.servers import BROKER, Server
from tests.connectors.redis_server import PASSWORD

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]
SOON_S = 0.05


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def broker() -> AsyncIterator[Server]:
    async with servers.running([BROKER]) as found:
        yield found[BROKER]


def site_of(broker: Server) -> ClusterUnderTest:
    return cast("ClusterUnderTest", SimpleNamespace(servers={BROKER: broker}))


async def add(broker: Server, name: str) -> None:
    """As a node does: over the wire."""
    from redis.asyncio import Redis

    async with Redis(port=broker.proxy.port, password=PASSWORD) as client:
        await client.xadd("names", {"name": name})


async def names(broker: Server) -> list[str]:
    return [
        fields[b"name"].decode() for _, fields in await broker.query("XRANGE", "names", "-", "+")
    ]


async def made(fault: Any, broker: Server, *, meanwhile: Any = None) -> dict[str, Any]:
    site = site_of(broker)
    await fault.begin(site)
    try:
        confirming = asyncio.ensure_future(fault.confirm(site))
        if meanwhile is not None:
            await meanwhile
        return dict(await confirming)
    finally:
        await fault.end(site)


async def test_a_server_that_was_killed_comes_back_with_what_it_had(broker: Server) -> None:
    await add(broker, "kept")

    evidence = await made(KillServer(VictimRole.BROKER, 0.0), broker)

    assert evidence == {"server": BROKER, "refused": "ConnectionRefusedError"}
    assert "kept" in await names(broker)


async def test_an_answer_is_lost_after_its_effect_was_applied(broker: Server) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", broker.proxy.port)
    writer.write(f"AUTH {PASSWORD}\r\n".encode())
    assert await reader.readline() == b"+OK\r\n"

    async def ask() -> None:
        writer.write(b"XADD names * name unheard\r\n")
        answer = b""
        with suppress(ConnectionResetError):
            answer = await reader.read()
        assert answer == b""
        writer.close()

    evidence = await made(DropServerResponses(VictimRole.BROKER, 0.0), broker, meanwhile=ask())

    assert evidence == {"server": BROKER, "answers_lost": 1}
    assert "unheard" in await names(broker)
    await add(broker, "heard")


async def test_a_slow_server_answers_late(broker: Server) -> None:
    fault = SlowServer(VictimRole.BROKER, 0.0, delay_s=0.001)

    evidence = await made(fault, broker, meanwhile=add(broker, "late"))

    assert evidence["answers_late"] > 0
    assert "late" in await names(broker)


@pytest.mark.parametrize("kind", [SlowServer, DropServerResponses])
async def test_a_server_fault_that_hit_no_request_is_not_confirmed(
    broker: Server, kind: type[ServerFault]
) -> None:
    with pytest.raises(NotConfirmed, match=f"the {BROKER} "):
        await made(kind(VictimRole.DATABASE, 0.0, hits_within_s=SOON_S), broker)
