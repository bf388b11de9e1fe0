"""`cluster leave` stops a local node only if it left, not another node of the same name."""

import json

import pytest

from molecule.cli.local import cluster_folder
from molecule.cli.local.cluster_folder import Layout
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


@pytest.mark.parametrize("is_ours", [True, False])
def test_a_namesake_of_another_cluster_stays(
    shell: Shell, service: FakeGatewayService, is_ours: bool
) -> None:
    made = [
        cluster_folder.create(shell.folder / name, Layout(nodes=3)) for name in ("here", "there")
    ]
    context = shell.folder / ".molecule" / "context.json"
    text = json.loads(context.read_text())
    context.write_text(json.dumps({**text, "ca": str(made[0 if is_ours else 1].ca)}))
    service.resources["leave/n2"] = {"node": "n2", "left": True}
    result = shell.run("cluster", "leave", "n2", "--dead", "--yes", "--folder", "here")
    assert result.code == 0, result.stderr
    left = [node.id for node in cluster_folder.load(made[0].folder).nodes]
    assert left == (["n1", "n3"] if is_ours else ["n1", "n2", "n3"])
    assert ("its files are kept" in result.stderr) == is_ours
