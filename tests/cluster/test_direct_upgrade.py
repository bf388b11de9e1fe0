"""A cluster of a release before the last one is upgraded only with all its voters stopped."""

import contextlib
import re
from pathlib import Path

import httpx2
import pytest

from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES
from molecule.raft.runtime.data_directory import BEFORE_UPGRADE
from tests.cluster.cluster import NODES
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.versions import MixedVersionCluster
from tests.upgrade import releases

pytestmark = pytest.mark.asyncio(loop_scope="session")

RELEASE = releases.with_rules_below(OLDEST_LIVE_RULES)[-1]
WORKER = "n4"
STEP = "Stop all nodes first"


class OlderCluster(MixedVersionCluster):
    async def deployed(self, files, environment):
        """Leave out a field that the release lacks."""
        known = {path: re.sub("accept_warnings: .*", "", text) for path, text in files.items()}
        await super().deployed(known, environment)


async def test_one_upgraded_node_is_refused_and_all_together_continue(tmp_path: Path) -> None:
    async with OlderCluster(tmp_path, RELEASE, worker_nodes=1) as cluster:
        executions = [await cluster.accepted("once", "direct.before")]
        for node in (WORKER, NODES[0]):
            await cluster.stop(node)
            del cluster.versions.runs[node]
            cluster.local.start(cluster.place(node))
            await logs(cluster, node, STEP)
            await cluster.change(node, RELEASE)
        executions.append(await cluster.accepted("once", "direct.refused"))
        await cluster.all_completed(executions)
        assert (await cluster.read("upgrade"))["rules"] == releases.listed()[RELEASE]["rules"]

        # The worker node keeps running, as if the operator had forgotten it.
        await cluster.kill(*NODES)
        for node in NODES:
            del cluster.versions.runs[node]
        await waits_for_a_majority(cluster, NODES[0])
        await cluster.start_all()
        await logs(cluster, WORKER, "software_too_old")
        await cluster.change(WORKER)
        assert (await cluster.read("upgrade"))["rules"] == OLDEST_LIVE_RULES

        await retry_until_success(lambda: cluster.post("/api/v1/upgrade/finalize", {}))
        executions.append(await cluster.accepted("once", "direct.after"))
        await cluster.all_completed(executions)
        names = ("direct.before", "direct.refused", "direct.after")
        assert cluster.recorder.counts("direct") == dict.fromkeys(names, 1)

        await retry_until_success(lambda: cluster.post("/api/v1/retention/scrub", {}))

        async def has_no_copies() -> bool | None:
            return not any(copy_of(cluster, node).exists() for node in NODES) or None

        await wait_for(has_no_copies, "the scrub", 120, lambda: cluster.log(NODES[0])[-2000:])


async def waits_for_a_majority(cluster: MixedVersionCluster, node: str) -> None:
    cluster.local.start(cluster.place(node))

    async def is_upgrading() -> bool | None:
        with contextlib.suppress(httpx2.TransportError):
            response = await cluster.get("/readyz", at=node)
            return "a majority of the voters" in response.text or None
        return None

    await wait_for(is_upgrading, "the node to wait", 120, lambda: cluster.log(node)[-2000:])
    assert sorted(one.name for one in copy_of(cluster, node).iterdir()) == ["journal", "state.db"]


async def logs(cluster: MixedVersionCluster, node: str, text: str) -> None:
    async def has_text() -> bool | None:
        return text in cluster.log(node) or None

    await wait_for(has_text, text, 120, lambda: cluster.log(node)[-2000:])


def copy_of(cluster: MixedVersionCluster, node: str) -> Path:
    return cluster.place(node).data / BEFORE_UPGRADE
