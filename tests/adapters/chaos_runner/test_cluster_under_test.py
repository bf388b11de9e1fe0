"""Whatever goes wrong with a cluster under test, nothing of it outlives its run."""

import random
import threading
from pathlib import Path

import pytest

from chaos.runner import volumes
from chaos.runner.cluster_under_test import ClusterUnderTest, open_cluster
from chaos.runner.network_proxy import Links
from chaos.runner.recording_target import RecordingTarget
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.cli.client.polling import PollTimeout
from molecule.cli.local import cluster_folder
from molecule.cli.local.cluster_folder import Layout
from molecule.cli.local.local_cluster import LocalCluster


def of_links() -> list[threading.Thread]:
    """They would keep this process for ever."""
    return [thread for thread in threading.enumerate() if thread.name == "links"]


async def test_a_cluster_that_cannot_be_made_leaves_no_links(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    target = RecordingTarget(HistoryRecorder(), random.Random(1))

    with pytest.raises(NotADirectoryError):
        async with open_cluster(tmp_path / "file" / "cluster", target, voters=3):
            pass

    assert of_links() == []


async def test_a_node_that_does_not_end_keeps_neither_links_nor_disks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unmounted: list[object] = []

    async def wait_until_exited(_site: ClusterUnderTest, node: str) -> None:
        raise PollTimeout(f"the end of {node}")

    async def unmount_all(disks: list[object]) -> None:
        unmounted.append(disks)

    monkeypatch.setattr(ClusterUnderTest, "wait_until_exited", wait_until_exited)
    monkeypatch.setattr(volumes, "unmount_all", unmount_all)
    links = Links(("n1",))
    await links.listen()
    local = LocalCluster(cluster_folder.create((tmp_path / "cluster").resolve(), Layout(nodes=1)))
    site = ClusterUnderTest(
        local, links, RecordingTarget(HistoryRecorder(), random.Random(1)), local.client()
    )

    with pytest.raises(PollTimeout, match="the end of n1"):
        await site.close()

    assert of_links() == []
    assert site.http.is_closed
    assert unmounted == [[]]
