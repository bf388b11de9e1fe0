"""Measure how many executions the leader of three real voters can give to 50 worker nodes.

The leader's node process uses about one core at most. Its executions per CPU second therefore
estimate the ceiling, even on a machine where the other processes keep it from reaching that.
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import Final

from molecule.cli.local import serve
from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.leader.simulated_node import SimulatedNode

NAME: Final = "leader"
_NODES: Final = 50
_CALLERS: Final = 6
_PROCESS: Final = """options: {placement: {require: {pool: simulated}}}
steps: [{id: nothing, type: log, message: done}]
"""
IDLE: Final = Goal(NAME, f"leader's CPU for the heartbeats of {_NODES} nodes", "% of a core")
RATE: Final = Goal(NAME, "throughput with everything on one machine", "executions/s")
CEILING: Final = Goal(NAME, "throughput per CPU second of the leader", "executions")


class _VotersOnly(BenchCluster):
    """Creates the files of the worker nodes, but does not start them."""

    async def start_all(self) -> None:
        self.nodes = {name: node for name, node in self.nodes.items() if node.role == "voter"}
        await super().start_all()


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    labels = {f"n{number}": {"pool": "simulated"} for number in range(4, 4 + _NODES)}
    layout = Layout(worker_nodes=_NODES, labels=labels)
    async with _VotersOnly(folder, layout) as site, site.undisturbed():
        leader = await site.leader()
        configs = [serve.load_config(site.local.node(n).config, dict(os.environ)) for n in labels]
        nodes = [SimulatedNode(config, leader) for config in configs]
        async with _running(nodes):
            await site.apply({"noop": _PROCESS})
            finished = await _measure_load(site, figures, scale)
            # A caller can receive a result before the node's commit returns.
            await asyncio.sleep(1)
            status = await site.status(site.nodes[leader])
    counts = [len(node.completed) for node in nodes]
    if sum(counts) != finished or not all(counts):
        raise Disturbed(f"callers received {finished} results, but the nodes completed {counts}")
    if not all(node["up"] for node in status["nodes"]):
        raise Disturbed("a node lost its lease although no fault was injected")


@contextlib.asynccontextmanager
async def _running(nodes: list[SimulatedNode]) -> AsyncIterator[None]:
    tasks = []
    try:
        async with asyncio.TaskGroup() as group:
            for node in nodes:
                tasks.append(group.create_task(node.run()))
                await asyncio.wait_for(node.has_lease.wait(), 60)
            yield
            for task in tasks:
                task.cancel()
    except ExceptionGroup as errors:
        raise Disturbed(f"a node or a caller failed, as after an election: {errors!r}") from errors


async def _measure_load(site: BenchCluster, figures: Figures, scale: Scale) -> int:
    """Record the figures, and return the number of finished executions."""
    pids, seconds = site.pids(await site.leader()), 2 if scale.is_quick else 10

    def leader_cpu_s() -> float:
        return machine.cpu_seconds(pids)["node"]

    before_s = leader_cpu_s()
    await asyncio.sleep(seconds)
    figures.note(IDLE, (leader_cpu_s() - before_s) / seconds * 100)
    # The executions of a batch go to different nodes, while single ones would keep only a few busy.
    submit = partial(site.load, "batches", callers=_CALLERS, batch=_NODES)
    finished = (await submit(count=_CALLERS * _NODES)).found.done
    for _ in range(scale.pairs):
        before_s = leader_cpu_s()
        usage = await submit(count=1_000 if scale.is_quick else 10_000)
        figures.note(CEILING, usage.found.done / (leader_cpu_s() - before_s))
        figures.note(RATE, usage.rate, cpu_us_each=usage.us_each())
        finished += usage.found.done
    return finished
