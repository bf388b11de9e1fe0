"""A node with broken workers or a slow disk is not relied on, and returns by itself."""

from types import SimpleNamespace

import pytest

from chaos.faults import fsync_faults
from molecule.supervisor.child_starter import FORK_SERVER_VARIABLE
from tests.cluster import processes
from tests.cluster.cluster import MOVED_WITHIN_S
from tests.cluster.polling import wait_for
from tests.cluster.readiness import out_of_service

pytestmark = pytest.mark.asyncio(loop_scope="session")

# The fork server sets this variable in each new worker.
EXIT_AT_START = """
import os, sys

def hook(event, arguments):
    if event == "os.putenv" and arguments[0] == b"MOLECULE_WORKER" and os.path.exists({flag!r}):
        os._exit(3)

sys.addaudithook(hook)
"""


async def test_a_node_that_cannot_start_workers_is_out_of_service_until_it_can(cluster, tmp_path):
    flag, name, broken = tmp_path / "flag", cluster.name("workers"), "n1"
    (tmp_path / "sitecustomize.py").write_text(EXIT_AT_START.format(flag=str(flag)))
    flag.touch()
    await cluster.stop(broken)
    await cluster.deployed(processes.ticking(name, target=cluster.recorder.url, is_on=True), name)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(tmp_path))
        patch.delenv(FORK_SERVER_VARIABLE, raising=False)
        await cluster.start(broken)

    names = [f"{name}.{number}" for number in range(6)]
    await cluster.all_completed(await cluster.accepted_many("once", names, at=broken))
    assert [cluster.recorder.count(each) for each in names] == [1] * 6
    assert "it cannot start workers" in await out_of_service(cluster, broken)
    await cluster.leader(other_than=broken)
    node = await cluster.read(f"nodes/{broken}", fresh="true")
    assert (node["held"], node["triggers"]) == (0, 0)
    assert "exit code 3" in node["unhealthy"]

    flag.unlink()
    await cluster.local.wait_until_ready(cluster.place(broken), within_s=MOVED_WITHIN_S)
    await cluster.deployed(processes.ticking(name, target=cluster.recorder.url, is_on=False), name)
    await cluster.stop(broken)
    await cluster.start(broken)


async def test_no_other_voter_is_safe_to_restart_while_a_disk_is_slow(cluster):
    if because := fsync_faults.unavailable_reason():
        pytest.skip(because)
    leader, status = await cluster.leader(), {}
    slow = next(name for name in ("n3", "n2") if name != leader)
    fault = fsync_faults.SyncFault(
        "sync_slow", (slow,), unseats=False, change="delay_enter=5000000", mark="", seconds=0
    )

    async def until(condition, what):
        async def look():
            status.update((await cluster.get("/api/v1/cluster", at=leader)).json())
            return ("stale_view" not in status and condition()) or None

        await wait_for(look, what, 240, lambda: status)

    await until(lambda: status["may_lose_voters"] == 1, "a voter to spare")
    await fault.begin(SimpleNamespace(processes=cluster.members))
    try:
        await until(lambda: "disk is slow" in status["may_lose_because"], "the disk to be named")
        assert status["may_lose_voters"] == 0
        assert {node["id"] for node in status["nodes"] if node["safe_to_restart"]} <= {slow}
        assert "its disk is slow" in await out_of_service(cluster, slow)
        checks = (await cluster.get("/api/v1/upgrade/preflight", at=leader)).json()["checks"]
        assert [check["ok"] for check in checks if check["check"] == "voters"] == [False]
        await until(lambda: "DiskSlow" in str(status["alerts"]), "the alert")
    finally:
        await fault.detach()
    await until(lambda: status["may_lose_voters"] == 1, "the voter to count again")
