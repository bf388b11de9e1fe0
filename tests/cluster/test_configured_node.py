"""A node's configured limits reach its workers, and its corrupt documents reach its metrics."""

from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
import yaml

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import ClusterFolder
from molecule.cli.local.local_cluster import LocalCluster
from tests.cluster.cluster import Cluster
from tests.cluster.test_clocks import metrics

pytestmark = pytest.mark.asyncio(loop_scope="session")

LIMITS = {"expression_digits_max": 150, "expression_items_max": 50, "script_depth_max": 20}
STEPS = {
    "digits": """type: map, to: '$add(n, "1")'""",
    "items": "type: map, to: '$count([1..n])'",
    "depth": r'type: script, code: "def f(n): return n and 1 + f(n - 1)\nreturn f(50)"',
    "upper": "type: map, to: '$uppercase(text)'",
}


class ConfiguredCluster(Cluster):
    def opened(self, place: ClusterFolder) -> LocalCluster:
        for node in place.nodes:
            settings = yaml.safe_load(node.config.read_text())
            node.config.write_text(yaml.safe_dump(settings | {"limits": LIMITS}))
        return super().opened(place)


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def node(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    files = {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\nsteps: [{{id: s, {step}}}]\n"
        for name, step in STEPS.items()
    }
    async with ConfiguredCluster(tmp_path_factory.mktemp("configured"), nodes=1) as cluster:
        await cluster.deployed({**files, "environments/own.yaml": "environment: own\n"}, "own")
        yield cluster


async def test_a_raised_expression_limit_applies(node: Cluster) -> None:
    execution = await node.accepted("digits", node.name("digits"), n="9" * 120)
    await node.all_completed([execution])
    assert f'"1{"0" * 120}"' in (await node.get(f"/api/v1/executions/{execution}/result")).text


@pytest.mark.parametrize(("process", "cause"), [("items", "50"), ("depth", "script_depth_max")])
async def test_a_lowered_limit_applies(node: Cluster, process: str, cause: str) -> None:
    execution = await node.accepted(process, node.name(process), n=100)
    ended = await node.ended(execution)
    assert ended["state"] == "FAILED", ended
    assert cause in ended["error"]


async def test_a_corrupt_document_is_counted(node: Cluster) -> None:
    counter = "molecule_storage_documents_damaged_total"
    execution = await node.accepted("upper", node.name("upper"), text="x" * 100_000)
    await node.all_completed([execution])
    assert (await metrics(node, "n1"))[counter] == 0
    files = (node.place("n1").data / "documents").glob("??/*")
    (result,) = (file for file in files if b"X" * 100 in file.read_bytes())
    result.write_bytes(result.read_bytes().lower())

    assert not (await node.get(f"/api/v1/executions/{execution}/result")).is_success

    async def count() -> float | None:
        # The node reuses a recently rendered metrics text.
        return (await metrics(node, "n1"))[counter] or None

    assert await poll_until(count, what="the counter to rise", within_s=30) == 1
