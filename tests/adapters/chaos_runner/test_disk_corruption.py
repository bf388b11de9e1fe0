"""Each wound of a real voter's folder is noticed by it, and what was refused can be put back."""

import asyncio
import json
import random
import shutil
import signal
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from chaos.crashpoints.scripts import voter
from chaos.faults import file_damage
from chaos.faults.base import NotConfirmed
from chaos.faults.disk_corruption import CorruptFile, RestoreOlderCopy
from chaos.faults.file_damage import FATAL, REPAIRABLE, NothingToDamage
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.config import NodeConfig, TlsFiles
from molecule.model.errors import DamagedData
from molecule.node.wiring.startup import open_data
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.record_format import HEADER_BYTES

SEEDS = range(4)
SOON_S = 0.2


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """What a voter left that was stopped, in `data`."""
    folder = tmp_path_factory.mktemp("voter")
    voter.VoterScript().run(folder)
    return folder


@pytest.fixture
def folder(written: Path, tmp_path: Path) -> Path:
    shutil.copytree(written / "data", tmp_path / "data")
    return tmp_path


def contents(folder: Path) -> dict[str, bytes]:
    files = (path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.read_bytes() for path in files}


async def opened(data: Path) -> None:
    """Open it as a node does; raises what a node would say."""
    nothing = TlsFiles(ca="", certificate="", key="")
    config = NodeConfig(id="n1", data=str(data), tls=nothing, admin_token_file="")
    found = await open_data(config)
    try:
        _, files = found.folder.open_journal(RaftLimits())
        files.close()
    finally:
        await found.close()


class Started:
    """One node, which opens its folder when it is looked at first after each start."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.data = folder / "data"
        self.log = folder / "log.jsonl"
        self.log.write_text("molecule: node n1 cannot run: long ago\n")
        self.signals: list[int] = []
        self.starts = 0
        self.down: set[str] = set()
        self.works = False
        self.told: dict[str, Any] = {}
        self.local = SimpleNamespace(node=lambda _: self)

    def launch(self, node: str) -> None:
        """Say what others tell it; `look` does the rest."""
        if self.told:
            with self.log.open("a") as log:
                log.write(json.dumps(self.told) + "\n")

    def signal(self, node: str, number: int) -> int:
        assert node == "n1"
        self.signals.append(number)
        return 1

    async def wait_until_exited(self, node: str) -> None:
        """At once."""

    async def wait_until_ready(self, node: str) -> None:
        """At once."""

    async def start(self, node: str) -> None:
        await opened(self.data)
        if self.works:
            (self.data / "work").touch()
        self.starts += 1

    async def ensure_running(self, node: str) -> None:
        """At once."""

    async def look(self) -> None:
        try:
            await opened(self.data)
        except DamagedData as error:
            with self.log.open("a") as log:
                log.write(f"molecule: node n1 cannot run: {error}\n")


def a_damage(what: str, **fields: Any) -> CorruptFile:
    return CorruptFile("damage", ("n1",), False, what, random.Random(1), **fields)


@pytest.mark.parametrize("what", FATAL)
async def test_a_wound_is_refused_with_a_message(folder: Path, what: str) -> None:
    for seed in SEEDS:
        data = folder / f"data{seed}"
        shutil.copytree(folder / "data", data)
        done = FATAL[what](random.Random(seed), data)
        assert done
        with pytest.raises(DamagedData):
            await opened(data)


@pytest.mark.parametrize("what", REPAIRABLE)
async def test_repairable_damage_is_recorded_in_the_journal_when_it_is_opened(
    folder: Path, what: str
) -> None:
    for seed in SEEDS:
        data = folder / f"data{seed}"
        shutil.copytree(folder / "data", data)
        before = file_damage.last_doubt_position(data)
        REPAIRABLE[what](random.Random(seed), data)
        await opened(data)
        assert file_damage.last_doubt_position(data) > before


def test_a_disk_without_a_record_cannot_be_wounded(folder: Path) -> None:
    for path in (folder / "data").rglob("*.segment"):
        path.write_bytes(path.read_bytes()[:HEADER_BYTES])
    for wound in (file_damage.tear_tail, file_damage.flip_journal_bit):
        with pytest.raises(NothingToDamage):
            wound(random.Random(1), folder / "data")


@pytest.mark.parametrize("what", FATAL)
async def test_fatal_damage_is_confirmed_by_the_refusal_to_start_and_then_undone(
    folder: Path, what: str
) -> None:
    node = Started(folder)
    before = contents(node.data)
    damage = a_damage(what)
    await damage.begin(cast("ClusterUnderTest", node))
    assert contents(node.data) != before
    await node.look()

    evidence = await damage.confirm(cast("ClusterUnderTest", node))

    assert "cannot run" in evidence["told"]
    assert "long ago" not in evidence["told"]
    await damage.end(cast("ClusterUnderTest", node))
    assert node.starts == 1
    assert node.signals == [signal.SIGKILL]
    assert not list(folder.glob("*.kept"))


async def test_clients_go_on_while_a_wound_is_made(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Seconds in which nobody asked were told as outages of the cluster."""
    loop, went_on = asyncio.get_running_loop(), threading.Event()

    def slow(_rng: random.Random, _data: Path) -> str:
        loop.call_soon_threadsafe(went_on.set)
        assert went_on.wait(timeout=30), "the loop stood still"
        return "a wound"

    monkeypatch.setitem(FATAL, "slow", slow)

    await a_damage("slow").begin(cast("ClusterUnderTest", Started(folder)))

    assert went_on.is_set()


async def test_files_that_the_node_repaired_are_not_restored_when_the_fault_ends(
    folder: Path,
) -> None:
    node = Started(folder)
    damage = a_damage("torn tail")
    await damage.begin(cast("ClusterUnderTest", node))
    await node.look()

    evidence = await damage.confirm(cast("ClusterUnderTest", node))

    assert "a doubt" in evidence["told"]
    mended = contents(node.data)
    await damage.end(cast("ClusterUnderTest", node))
    assert contents(node.data) == mended


@pytest.mark.parametrize("what", ["torn tail", "lost CURRENT"])
async def test_damage_that_the_node_did_not_log_is_not_confirmed(folder: Path, what: str) -> None:
    node = Started(folder)
    damage = a_damage(what, seen_within_s=SOON_S)
    await damage.begin(cast("ClusterUnderTest", node))

    with pytest.raises(NotConfirmed):
        await damage.confirm(cast("ClusterUnderTest", node))


async def test_a_node_that_had_nothing_to_damage_is_started_again(folder: Path) -> None:
    shutil.rmtree(folder / "data")
    (folder / "data").mkdir()
    node = Started(folder)
    damage = a_damage("snapshot cut short")
    await damage.begin(cast("ClusterUnderTest", node))

    with pytest.raises(NotConfirmed):
        await damage.confirm(cast("ClusterUnderTest", node))

    await damage.end(cast("ClusterUnderTest", node))
    assert node.starts == 1


async def test_an_older_copy_is_confirmed_once_a_peer_reports_that_the_disk_is_older(
    folder: Path,
) -> None:
    node = Started(folder)
    before = contents(node.data)
    fault = RestoreOlderCopy(("n1",), False, seconds=0.0, seen_within_s=SOON_S)

    node.works = True
    await fault.begin(cast("ClusterUnderTest", node))
    assert contents(node.data) == before
    with pytest.raises(NotConfirmed):
        await fault.confirm(cast("ClusterUnderTest", node))
    fields = {"msg": "disk_is_older", "peer": "n2", "acknowledged": 9, "here": 7}
    node.told = fields

    evidence = await fault.confirm(cast("ClusterUnderTest", node))

    assert evidence == {"told_by": "n2", "acknowledged": 9, "held": 7, "older_by_s": 0.0}
    await fault.end(cast("ClusterUnderTest", node))
    assert not list(folder.glob("*.kept"))
