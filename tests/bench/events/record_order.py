"""The `record-order` workload: the cost of keeping each record's writes in order.

One node of the last release and one of the current source take turns, in alternating order.
"""

import contextlib
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from molecule.cli.local.cluster_folder import ClusterFolder, Layout
from molecule.cli.local.local_cluster import LocalCluster
from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.events import systems
from tests.bench.events.driver import Contender, Cost, Driver
from tests.bench.events.systems import SHAPE, consumer, upsert
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.loads.overhead import RELEASE
from tests.cluster.versions import VersionedLocalCluster
from tests.upgrade import releases

NAME: Final = "record-order"
_NODE: Final = "n1"
_COUNTS: Final = {"webhooks": 1_000, "messages": 15_000, "backlog": 1_000, "computed": 1_000}


class _Node(BenchCluster):
    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        super().__init__(folder, Layout(nodes=1), installs_extension=False)
        self._side = folder.name

    def opened(self, place: ClusterFolder) -> LocalCluster:
        local = VersionedLocalCluster(place)
        local.runs = {_NODE: RELEASE} if self._side == "release" else {}
        return local

    async def apply(self, extra=None) -> None:
        """Deploy nothing until the systems are known."""

    async def deploy(self, outside: systems.Systems) -> None:
        processes = {}
        for job in _COUNTS:
            await outside.create(name := f"{job}{self._side}")
            trigger = {"type": "http.listen", "method": "POST", "path": f"/{name}"}
            trigger["reply"] = "result" if job == "webhooks" else "accepted"
            key = {"id": "id + 0"} if job == "computed" else {}
            shape = SHAPE | {"to": SHAPE["to"] | key}
            processes[name] = (
                consumer(name) if job == "messages" else trigger,
                shape,
                upsert(name),
            )
        await outside.deploy(self, **processes)

    async def run(self, driver: Driver, job: str, count: int) -> Cost:
        name, files = f"{job}{self._side}", self.local.files
        contender = Contender(name, self.pids, self.nodes[_NODE].http, str(files.ca), files.token)
        if job in ("webhooks", "messages"):
            send = driver.webhooks if job == "webhooks" else driver.to_database
            return await send(contender, count)
        act = partial(self.post, _NODE, body={"reason": NAME, "environment": servers.ENVIRONMENT})
        await act(f"/processes/{name}/pause")
        return await driver.backlog(contender, count, partial(act, f"/processes/{name}/resume"))


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Record one ratio for each job and round, after a round that warms the nodes up."""
    try:
        releases.shared_source(RELEASE)
    except pytest.skip.Exception as missing:
        raise Disturbed(str(missing)) from None
    old, new, unit = _Node(folder / "release"), _Node(folder / "current"), f"x {RELEASE}"
    async with systems.running() as outside, contextlib.AsyncExitStack() as stack:
        driver = Driver(outside, await stack.enter_async_context(outside.database.client()))
        for node in (old, new):
            await (await stack.enter_async_context(node)).deploy(outside)
        for number in range(scale.rounds + 1):
            for job, full in _COUNTS.items():
                count = full // 3 if scale.is_quick or not number else full
                pair = (old, new) if number % 2 else (new, old)
                cost = {node: await node.run(driver, job, count) for node in pair}
                if number and job in ("webhooks", "messages"):
                    ratio = cost[new].own_ms / cost[old].own_ms
                    goal = Goal(NAME, f"{job} to an upsert, CPU", unit, 1.05)
                    figures.note(goal, ratio, release_ms=round(cost[old].own_ms, 3))
                elif number:
                    key = "computed" if job == "computed" else "copied"
                    goal = Goal(NAME, f"backlog of webhooks, {key} key, rate", unit, 0.8, True)
                    figures.note(goal, cost[new].per_second / cost[old].per_second)
