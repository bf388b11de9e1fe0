"""Voters scan their keyed stores after the same log entry, and the one that differs stops."""

import pytest

from molecule.access.policy import Actor, ActorKind
from molecule.node.access.records.record_store import RecordStore
from molecule.node.retention import keyed_comparison
from molecule.node.retention.keyed_comparison import REPORTS, REQUEST, REQUESTS, ScanReport
from molecule.node.retention.keyed_scanner import KeyedScanner
from molecule.storage.keyed.damage_marker import KeyedStoreDamaged
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.one_node import one_node

DAY_MS = 86_400_000


@pytest.fixture
async def scanner(tmp_path):
    """The leader n1 of three voters, after it has answered its own request."""
    async with one_node(tmp_path) as node:
        for name in ("n1", "n2", "n3"):
            await node.commit_command(register_node=c.RegisterNode(node=name, life="x", voter=True))
        node.state.keyed.put("a", b"invoice", b"paid")
        scanner = KeyedScanner(
            node="n1",
            replica=node.replica,
            reader=node.store.keyed,
            records=RecordStore(lambda: node.state, node.forwarder, node.now_ms),
            every_ms=DAY_MS,
            voters=lambda: ("n1", "n2", "n3"),
            is_leader=lambda: True,
            now_ms=node.now_ms,
        )
        node.replica.add_listener(scanner.entry_applied)
        scanner.fixture = node
        await scanner.tick()
        assert not scanner.records.version(REQUESTS, REQUEST)
        node.at_ms += 600_000
        await scanner.tick()
        node.state.keyed.put("a", b"later", b"paid")
        await scanner.scan_next()
        await scanner.tick()
        yield scanner


async def report(scanner, name, *, differs):
    own = scanner.records.get(REPORTS, "n1")
    change = REPORTS.put(name, ScanReport(own.index, own.keys, own.checksum + differs))
    await scanner.records.commit(Actor(ActorKind.NODE, name), [change], within_s=60)


async def test_a_voter_that_differs_from_the_majority_is_damaged(scanner):
    assert scanner.records.get(REPORTS, "n1").keys == 1
    await report(scanner, "n2", differs=True)
    await scanner.tick()
    assert keyed_comparison.disputed(scanner.replica.state) == ["n1", "n2"]
    await report(scanner, "n3", differs=True)
    with pytest.raises(KeyedStoreDamaged, match="differ from the 1 keys of n2, n3"):
        await scanner.tick()


@pytest.mark.parametrize(("agrees", "wait_ms"), [(True, DAY_MS), (False, 600_000)])
async def test_the_next_scan_comes_sooner_if_no_majority_agrees(scanner, agrees, wait_ms):
    first = scanner.records.version(REQUESTS, REQUEST)
    await report(scanner, "n2", differs=True)
    if agrees:
        await report(scanner, "n3", differs=False)
    scanner.fixture.at_ms += wait_ms - 1_000
    await scanner.tick()
    assert scanner.records.version(REQUESTS, REQUEST) == first
    scanner.fixture.at_ms += 2_000
    await scanner.tick()
    assert scanner.records.version(REQUESTS, REQUEST) > first
    await scanner.scan_next()
