"""Disks that are full or broken count when nothing can be written and the node says so."""

import signal
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from chaos.faults.base import NotConfirmed
from chaos.faults.disk_corruption import restore
from chaos.faults.disk_full_or_read_only import DiskFull, ReadOnlyDisk
from chaos.runner import volumes
from chaos.runner.cluster_under_test import ClusterUnderTest

_REFUSAL = volumes.unavailable_reason()
pytestmark = pytest.mark.skipif(bool(_REFUSAL), reason=_REFUSAL or "-")

SOON_S = 0.3


class Node:
    """A volume with a node that calls it full when nothing is free, unless it is blind."""

    def __init__(self, folder: Path) -> None:
        self.volumes = {"n1": volumes.make(folder)}
        self.log = folder / "log.jsonl"
        self.log.write_text("Read-only file system: long ago\n")
        self.local = SimpleNamespace(node=lambda _: self)
        self.is_blind = False
        self.down: set[str] = set()
        self.deeds: list[str] = []

    async def get(self, node: str, path: str) -> dict[str, Any]:
        assert (node, path) == ("n1", "/api/v1/retention")
        is_full = self.volumes["n1"].free_bytes() == 0 and not self.is_blind
        return {"level": "no_submissions" if is_full else "roomy"}

    def signal(self, node: str, number: int) -> int:
        assert (node, number) == ("n1", signal.SIGKILL)
        self.deeds.append("killed")
        return 1

    async def wait_until_exited(self, node: str) -> None:
        """At once."""

    async def start(self, node: str) -> None:
        assert node == "n1"
        self.deeds.append("started")

    async def ensure_running(self, node: str) -> None:
        assert node == "n1"
        self.deeds.append("back")

    async def wait_until_ready(self, *nodes: str) -> None:
        self.deeds += [f"{node} ready" for node in nodes]

    def cluster(self) -> ClusterUnderTest:
        return cast("ClusterUnderTest", self)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    made = Node(tmp_path / "n1")
    yield made
    volumes.force_unmount(made.volumes["n1"].root)


@pytest.mark.parametrize("is_greedy", [False, True])
async def test_a_full_disk_is_confirmed_and_emptied(node: Node, is_greedy: bool) -> None:
    before = node.volumes["n1"].free_bytes()
    fault = DiskFull(("n1",), 0.0, is_greedy)
    await fault.begin(node.cluster())

    result = await fault.confirm(node.cluster())

    assert result["free_bytes"] == {"n1": 0}
    await fault.end(node.cluster())
    assert node.volumes["n1"].free_bytes() == before
    assert node.deeds == ["back", "n1 ready"]


async def test_a_full_disk_that_its_node_does_not_see_is_not_confirmed(node: Node) -> None:
    node.is_blind = True
    fault = DiskFull(("n1",), 0.0, is_greedy=False, seen_within_s=SOON_S)
    await fault.begin(node.cluster())

    with pytest.raises(NotConfirmed):
        await fault.confirm(node.cluster())

    await fault.end(node.cluster())


async def test_a_broken_disk_is_confirmed_and_mended(node: Node, tmp_path: Path) -> None:
    data = tmp_path / "n1" / "data"
    fault = ReadOnlyDisk(("n1",), unseats=False)
    await fault.begin(node.cluster())
    with node.log.open("a") as log:
        log.write("cannot run: Read-only file system\n")

    result = await fault.confirm(node.cluster())

    assert result == {"errno": "EROFS", "told": "cannot run: Read-only file system"}
    assert node.down == {"n1"}
    await fault.end(node.cluster())
    (data / "probe").touch()
    assert node.deeds == ["killed", "started"]


async def test_restored_files_survive_a_broken_disk(node: Node, tmp_path: Path) -> None:
    kept, data = tmp_path / "kept", tmp_path / "n1" / "data"
    (kept / "journal").mkdir(parents=True)
    (kept / "journal" / "1.segment").write_bytes(b"kept" * 5_000)
    restore(kept, data)
    volume = node.volumes["n1"]

    volume.fail()
    await volume.repair()

    assert (data / "journal" / "1.segment").read_bytes() == b"kept" * 5_000


async def test_a_broken_disk_that_the_node_did_not_log_is_not_confirmed(node: Node) -> None:
    fault = ReadOnlyDisk(("n1",), unseats=False, seen_within_s=SOON_S)
    await fault.begin(node.cluster())

    with pytest.raises(NotConfirmed):
        await fault.confirm(node.cluster())

    await fault.end(node.cluster())


async def test_a_disk_that_can_be_written_is_not_broken(node: Node) -> None:
    fault = ReadOnlyDisk(("n1",), unseats=False, seen_within_s=SOON_S)
    with pytest.raises(NotConfirmed, match="could still be created"):
        await fault.confirm(node.cluster())
