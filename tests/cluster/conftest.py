"""Fixtures of the cluster tests: one cluster per pytest worker, healed before each test.

Starting three nodes takes about ten CPU seconds, so the test files share a cluster. Each test names
its submissions with `Cluster.name` and restores whatever it changes. Drains and pauses are undone
automatically.
"""

import inspect
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio

from tests.cluster.cluster import Cluster
from tests.cluster.members import restore_health

_HERE = f"{Path(__file__).parent}/"
_SESSION_LOOP = pytest.mark.asyncio(loop_scope="session")


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Give the loop factory the scope of the session, before pytest-asyncio parametrizes it.

    A factory with the scope of a function would restart the loop and the cluster for each test.
    """
    if inspect.iscoroutinefunction(metafunc.function):
        metafunc.definition.add_marker(_SESSION_LOOP, append=False)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark these tests as `cluster`, and run them all on one event loop."""
    for item in items:
        if not str(item.path).startswith(_HERE):
            continue
        item.add_marker(pytest.mark.cluster)
        if inspect.iscoroutinefunction(getattr(item, "function", None)):
            item.add_marker(_SESSION_LOOP, append=False)


@pytest_asyncio.fixture(scope="package", loop_scope="session")
async def shared(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    """Run this worker's cluster. It uses CPU while idle, so it stops after this folder's tests."""
    async with Cluster(tmp_path_factory.mktemp("cluster"), with_links=True) as cluster:
        yield cluster


@pytest_asyncio.fixture(loop_scope="session")
async def cluster(shared: Cluster) -> Cluster:
    """Return the shared cluster with all nodes ready and all partitions healed."""
    await restore_health(shared)
    return shared


@pytest_asyncio.fixture(loop_scope="session")
async def own_cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    """Run a separate cluster, for a test that leaves it unusable."""
    async with Cluster(tmp_path) as made:
        yield made
