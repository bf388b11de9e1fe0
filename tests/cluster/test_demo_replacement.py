"""The demo replaces a voter even if the two others lose their majority during the join."""

import signal
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.api_client import ApiRequest, ClusterClient
from molecule.cli.client.failures import Failure
from molecule.cli.install import node_enrollment
from molecule.cli.local import local_cluster, node_processes
from molecule.demo.cluster_observer import Observer
from molecule.demo.node_replacement import NodeReplacement


@pytest.mark.parametrize("retry_for_s", [600, 0], ids=["same-token", "new-token"])
async def test_a_voter_stalls_until_the_join_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, retry_for_s: int
) -> None:
    refusals: list[Failure] = []
    secrets: set[str] = set()
    send = ClusterClient.request

    def send_first_during_a_stall(client: ClusterClient, call: ApiRequest) -> Any:
        secrets.add(call.body["secret"])
        if refusals:
            return send(client, call)
        node_processes.signal_all(stalling, signal.SIGSTOP)
        try:
            return send(client, call)
        except Failure as failure:
            refusals.append(failure)
            raise
        finally:
            node_processes.signal_all(stalling, signal.SIGCONT)

    monkeypatch.setattr(ClusterClient, "request", send_first_during_a_stall)
    monkeypatch.setattr(node_enrollment, "_RETRY_FOR_S", retry_for_s)
    try:
        cluster = await local_cluster.up(tmp_path, timing_profile="relaxed")
        _, stalling, lost = map(cluster.running_supervisor, cluster.files.nodes)
        node_processes.signal_all(lost, signal.SIGKILL)
        async with Observer(cluster) as observer:
            observer.avoid("n3")
            await NodeReplacement(cluster, observer, "n3").run()
            status = await observer.wait_until(
                lambda: observer.get("/api/v1/cluster", {"fresh": "true"}), what="the voters"
            )
    finally:
        await local_cluster.down(tmp_path)

    assert refusals
    assert (len(secrets) == 1) == bool(retry_for_s)
    assert status["voters"] == ["n1", "n2", "n4"]
