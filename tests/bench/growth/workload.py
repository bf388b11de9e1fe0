"""Run the one-step `map` process while one quantity at a time varies."""

import contextlib
import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine, processes, scratch
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer.client import Call
from tests.bench.peer.molecule_system import MoleculeSystem
from tests.bench.peer.system import INPUT, load

NAME: Final = "scaling"

_CALLERS: Final = (1, 4, 16, 64, 256)
_DOCUMENT_KB: Final = (1, 10, 100, 1_000)
_WORKER_NODES: Final = (4, 2, 1)
"""In descending order, because nodes are stopped between the measurements."""
_FULL_LOAD: Final = 128
_DOCUMENT_CALLERS: Final = 32
_ON_WORKER_NODES: Final = "options: {placement: {require: {pool: workers}}}\n"


@dataclass(frozen=True, slots=True)
class _Recorder:
    figures: Figures
    seconds: float

    async def point(
        self, system: MoleculeSystem, call: Call, *, callers: int, axis: str, value: int
    ) -> None:
        measured = await load(system, call, callers=callers, seconds=self.seconds, warm_up_s=1.0)
        if not measured.latencies_ms:
            raise Disturbed(f"{axis} {value}: no execution finished in {self.seconds} s")
        self.figures.note(
            Goal(NAME, f"{axis}: {value:,}", "executions/s"),
            measured.rate,
            axis=axis,
            position=value,
            cpu_us_each=measured.us_each(),
            load_average=machine.load_average(),
        )


async def measure(figures: Figures, scale: Scale) -> None:
    """Measure every point once, on four clusters in turn."""
    record = _Recorder(figures, 1.0 if scale.is_quick else 2.0)
    for voters in (1, 3, 5):
        async with _cluster(Layout(nodes=voters)) as site, site.undisturbed():
            system = MoleculeSystem(site)
            call = system.call("mapped")
            await load(system, call, callers=12, seconds=0.5)
            await record.point(system, call, callers=_FULL_LOAD, axis="Voters", value=voters)
            if voters == 3:
                await _vary_load(system, record)
    await _vary_worker_nodes(record)


async def _vary_load(system: MoleculeSystem, record: _Recorder) -> None:
    for callers in _CALLERS:
        call = system.call("mapped")
        await record.point(system, call, callers=callers, axis="Callers", value=callers)
    for size in _DOCUMENT_KB:
        call = system.call("mapped", {**INPUT, "padding": secrets.token_urlsafe(size * 750)})
        await record.point(
            system,
            replace(call, is_unique=True),
            callers=_DOCUMENT_CALLERS,
            axis="Input document, kB",
            value=size,
        )


async def _vary_worker_nodes(record: _Recorder) -> None:
    """Run the process on worker nodes only. Otherwise the voter that receives it would run it."""
    workers = [f"n{number}" for number in range(4, 4 + max(_WORKER_NODES))]
    layout = Layout(
        worker_nodes=len(workers), labels={node: {"pool": "workers"} for node in workers}
    )
    async with _cluster(layout) as site, site.undisturbed(keeps_processes=False):
        await site.apply({"mapped": _ON_WORKER_NODES + processes.MAPPED})
        system = MoleculeSystem(site)
        call = system.call("mapped")
        await load(system, call, callers=_FULL_LOAD, seconds=0.5)
        for count in _WORKER_NODES:
            for node in workers[count:]:
                await site.local.stop(site.nodes[node])
            await record.point(system, call, callers=_FULL_LOAD, axis="Worker nodes", value=count)


@contextlib.asynccontextmanager
async def _cluster(layout: Layout) -> AsyncIterator[BenchCluster]:
    with scratch.folder() as folder:
        async with BenchCluster(folder, layout) as site:
            yield site
