"""A fault counts when something shows that it worked, and not because it was made."""

import asyncio
import random
from collections.abc import AsyncIterator
from types import SimpleNamespace
from typing import Any, cast

import httpx2
import pytest

from chaos.faults.base import NotConfirmed
from chaos.faults.partitions import OneWayPartition, Partition
from chaos.faults.target_system import TargetMisbehaves
from chaos.faults.traffic_shaping import ConnectionResets, LossyLinks, SlowLinks
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.network_proxy import Links
from chaos.runner.recording_target import RecordingTarget, TargetBehaviour
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.cli.local.cluster_folder import HOST
from molecule.cli.local.local_cluster import LocalCluster

NODES = ("n1", "n2")
SOON_S = 0.2


class _Nodes:
    """Two servers that echo, where nodes would be."""

    files = SimpleNamespace(nodes=[SimpleNamespace(id=node) for node in NODES])

    def __init__(self, dialled: dict[str, dict[str, str]]) -> None:
        self.dialled = dialled

    async def wait_until_ready(self, place: str, *, within_s: float) -> None:
        """Always."""

    def node(self, node: str) -> str:
        return node


@pytest.fixture
async def site() -> AsyncIterator[ClusterUnderTest]:
    target = RecordingTarget(HistoryRecorder(), random.Random(1))
    await target.start()
    links = Links(NODES)
    servers = [await asyncio.start_server(echo, HOST, 0) for _ in NODES]
    dialled = await links.listen()
    ports = [server.sockets[0].getsockname()[1] for server in servers]
    links.forward_to({node: f"{HOST}:{port}" for node, port in zip(NODES, ports, strict=True)})
    async with httpx2.AsyncClient(base_url=target.url, trust_env=False) as http:
        made = ClusterUnderTest(cast("LocalCluster", _Nodes(dialled)), links, target, http)
        made.down = set(dialled["n1"]["n2"].split())
        yield made
    await target.stop()
    for server in servers:
        server.close()
    await links.close()


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(100):
        writer.write(data)
    writer.close()


async def made(fault: Any, site: ClusterUnderTest) -> dict[str, Any]:
    await fault.begin(site)
    try:
        return dict(await fault.confirm(site))
    finally:
        await fault.end(site)


async def test_a_cut_that_nobody_ran_into_is_not_confirmed(site: ClusterUnderTest) -> None:
    cut = Partition("isolate", ("n1",), False, (("n1", "n2"),), 0.0, hits_within_s=SOON_S)

    with pytest.raises(NotConfirmed):
        await made(cut, site)


async def test_a_cut_holds_what_comes_and_lets_it_through_afterwards(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    writer.write(b"a")
    assert await reader.readexactly(1) == b"a"
    cut = Partition("isolate", ("n1",), False, (("n1", "n2"),), 0.0)
    await cut.begin(site)
    writer.write(b"bc")

    evidence = await cut.confirm(site)

    assert evidence["bytes_and_callers_held"] == 2
    await cut.end(site)
    assert await reader.readexactly(2) == b"bc"
    writer.close()


async def test_a_caller_who_dials_across_a_cut_is_seen(site: ClusterUnderTest) -> None:
    (address,) = site.down
    cut = Partition("isolate", ("n1",), False, (("n1", "n2"),), 0.0)
    await cut.begin(site)
    reader, writer = await asyncio.open_connection(*address.split(":"))

    assert (await cut.confirm(site))["bytes_and_callers_held"] == 1

    await cut.end(site)
    writer.write(b"a")
    assert await reader.readexactly(1) == b"a"
    writer.close()


async def test_a_one_way_partition_holds_outbound_bytes_and_passes_inbound_bytes(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    dialled = cast("_Nodes", site.local).dialled
    here, to_other = await asyncio.open_connection(*address.split(":"))
    there, to_one = await asyncio.open_connection(*dialled["n2"]["n1"].split(":"))
    for reader, writer in ((here, to_other), (there, to_one)):
        writer.write(b"a")
        assert await reader.readexactly(1) == b"a"
    fault = OneWayPartition(("n1",), False, is_mute=True, seconds=0.0, kind="mute")
    await fault.begin(site)
    to_one.write(b"bcd")  # passes, and its echo does not

    evidence = await fault.confirm(site)

    assert (evidence["bytes_held"], evidence["bytes_the_other_way"]) == (3, 3)
    await fault.end(site)
    assert await there.readexactly(3) == b"bcd"
    to_other.close()
    to_one.close()


async def test_a_one_way_partition_without_reverse_traffic_is_not_confirmed(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    writer.write(b"a")
    assert await reader.readexactly(1) == b"a"
    fault = OneWayPartition(("n1",), False, is_mute=True, seconds=0.0, kind="mute")
    await fault.begin(site)
    writer.write(b"b")

    with pytest.raises(NotConfirmed, match="no traffic passed in the opposite direction"):
        await fault.confirm(site)

    await fault.end(site)
    assert await reader.readexactly(1) == b"b"
    writer.close()


async def test_a_narrow_link_passes_everything_in_order_and_late(site: ClusterUnderTest) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    result = bytes(range(256)) * 8
    fault = SlowLinks("narrow_link", ("n1",), 0.0, 20_000.0, 0.0)
    await fault.begin(site)
    writer.write(result)

    evidence = await fault.confirm(site)

    assert evidence["late_s_in_sum"] > 0
    assert await reader.readexactly(len(result)) == result
    await fault.end(site)
    writer.write(b"z")
    assert await reader.readexactly(1) == b"z"
    writer.close()


async def test_bytes_queued_at_a_narrow_link_arrive_as_soon_as_it_is_healed(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    result = bytes(100_000)
    # At this rate it would take longer than anybody waits for a test.
    fault = SlowLinks("narrow_link", ("n1",), 0.0, 10.0, 0.0)
    await fault.begin(site)
    writer.write(result)
    await fault.confirm(site)
    await fault.end(site)

    assert await reader.readexactly(len(result)) == result
    writer.close()


async def test_a_slow_link_that_nobody_used_is_not_confirmed(site: ClusterUnderTest) -> None:
    fault = SlowLinks("slow_link", ("n1",), 0.1, 0.0, 0.0, hits_within_s=SOON_S)

    with pytest.raises(NotConfirmed):
        await made(fault, site)


async def test_a_hole_stalls_the_connection_that_says_much_and_no_other(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    stalled, says_much = await asyncio.open_connection(*address.split(":"))
    reader, says_little = await asyncio.open_connection(*address.split(":"))
    fault = LossyLinks("mtu_hole", ("n1",), 0.0, above_bytes=600)
    await fault.begin(site)
    says_much.write(bytes(601))

    assert (await fault.confirm(site))["stalls"] == 1
    says_little.write(b"a")
    assert await reader.readexactly(1) == b"a"
    assert site.links.passed("n1", "n2") == 2

    await fault.end(site)
    assert await stalled.readexactly(601) == bytes(601)
    says_much.close()
    says_little.close()


async def test_lost_packets_arrive_when_the_packet_loss_ends(site: ClusterUnderTest) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    fault = LossyLinks("packet_loss", ("n1",), 0.0, share=1.0)
    await fault.begin(site)
    writer.write(b"ab")

    await fault.confirm(site)
    assert site.links.passed("n1", "n2") == 0

    await fault.end(site)
    assert await reader.readexactly(2) == b"ab"
    writer.close()


async def test_a_loss_that_met_no_packet_is_not_confirmed(site: ClusterUnderTest) -> None:
    with pytest.raises(NotConfirmed):
        await made(LossyLinks("packet_loss", ("n1",), 0.0, share=1.0, hits_within_s=SOON_S), site)


async def test_a_reset_breaks_what_is_open_and_the_next_caller_gets_through(
    site: ClusterUnderTest,
) -> None:
    (address,) = site.down
    reader, writer = await asyncio.open_connection(*address.split(":"))
    writer.write(b"a")
    assert await reader.readexactly(1) == b"a"
    fault = ConnectionResets(("n1",), 1)
    await fault.begin(site)

    assert (await fault.confirm(site))["connections_broken"] == 1
    with pytest.raises(ConnectionResetError):
        await reader.readexactly(1)

    writer.close()
    reader, writer = await asyncio.open_connection(*address.split(":"))
    writer.write(b"b")
    assert await reader.readexactly(1) == b"b"
    writer.close()


async def test_a_reset_that_broke_nothing_is_not_confirmed(site: ClusterUnderTest) -> None:
    with pytest.raises(NotConfirmed):
        await made(ConnectionResets(("n1",), 1), site)


async def test_a_target_fault_that_hit_no_request_is_not_confirmed(site: ClusterUnderTest) -> None:
    fault = TargetMisbehaves(
        "target_fails", TargetBehaviour(failure_probability=1.0), 0.0, hits_within_s=SOON_S
    )

    with pytest.raises(NotConfirmed):
        await made(fault, site)


async def test_a_mood_counts_those_whom_it_harmed_and_passes(site: ClusterUnderTest) -> None:
    fault = TargetMisbehaves("target_fails", TargetBehaviour(failure_probability=1.0), 0.0)
    await fault.begin(site)
    assert (await site.http.post("/plain/pay/x")).status_code == 503

    assert await fault.confirm(site) == {"calls_harmed": 1}

    await fault.end(site)
    assert (await site.http.post("/plain/pay/x")).status_code == 201


async def test_listing_followers_retries_when_the_status_has_no_nodes() -> None:
    """As for a moment between two leaders."""
    nodes = [{"id": "n1", "leader": True, "held": 9}, {"id": "n2", "leader": False, "held": 0}]
    result: list[dict[str, Any]] = [{}, {"nodes": nodes}]

    async def status() -> dict[str, Any]:
        return result.pop(0)

    assert await ClusterUnderTest.followers_by_load(
        cast("ClusterUnderTest", SimpleNamespace(status=status))
    ) == ["n2"]
