"""A node that cannot start workers gives up its work and its leadership, and returns by itself."""

import pytest

from molecule.supervisor.child_starter import FORK_SERVER_VARIABLE
from tests.cluster import processes
from tests.cluster.cluster import MOVED_WITHIN_S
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
