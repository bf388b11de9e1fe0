"""`./dev bench --peer restate`: measure Molecule and Restate in alternating pairs.

The speed of a shared machine drifts, so each ratio is taken within a pair, and the result is the
median of those ratios. The systems take turns at going first.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median
from typing import Any, Final

from tests.bench import machine, scratch
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figure, Figures, Goal, Scale
from tests.bench.peer import executions, failover, idle_usage, restate_system
from tests.bench.peer.molecule_system import MoleculeSystem
from tests.bench.peer.system import System


def _ratio(goal: Goal, value: float, *, at_least: bool = False) -> Goal:
    return Goal(goal.workload, goal.name, "", value, at_least)


TARGETS: Final = (
    _ratio(executions.MAP_RATE, 3, at_least=True),
    _ratio(executions.CALLS_RATE, 3.5, at_least=True),
    _ratio(executions.LISTENER_RATE, 4, at_least=True),
    _ratio(executions.MAP_LATENCY, 0.9),
    _ratio(executions.CALLS_LATENCY, 0.9),
    _ratio(failover.FAILOVER, 0.3),
    _ratio(idle_usage.MEMORY, 0.5),
    _ratio(idle_usage.MEMORY_AFTER_LOAD, 0.5),
    _ratio(idle_usage.CPU, 0.5),
)
"""The goals for Molecule's figure divided by Restate's."""


class Comparison:
    """The figures of both systems, with one run for each pair."""

    def __init__(self, log: Callable[[str], None]) -> None:
        self._log = log
        self.molecule = Figures(lambda line: log(f"Molecule {line}"))
        self.restate = Figures(lambda line: log(f"Restate {line}"))
        self.has_fast_failover = False

    async def measure_pair(self, number: int, scale: Scale) -> None:
        """Measure each system once, on a new cluster."""
        self._log(f"pair {number}, load average {machine.load_average()}")
        order = [self._measure_molecule, self._measure_restate]
        for measure in order if number % 2 else reversed(order):
            with scratch.folder() as folder:
                await measure(folder, scale)

    async def _measure_molecule(self, folder: Path, scale: Scale) -> None:
        async with BenchCluster(folder) as site:
            system = MoleculeSystem(site)
            self.has_fast_failover = await system.deploy_failover_process()
            if not self.has_fast_failover:
                self._log("this version of Molecule has no fast_failover; measuring without it")
            async with site.undisturbed():
                await _measure_healthy(system, self.molecule, scale)
                await executions.measure_listener(
                    system, await system.listener_call(), self.molecule, scale
                )
            await failover.measure(system, site.target, self.molecule)

    async def _measure_restate(self, folder: Path, scale: Scale) -> None:
        async with restate_system.running(folder) as system:
            await _measure_healthy(system, self.restate, scale)
            await executions.measure_listener(system, system.call("mapped"), self.restate, scale)
            await failover.measure(system, system.target, self.restate)

    def rows(self) -> list[dict[str, Any]]:
        """Return both systems' figures and their ratio for each target, as JSON objects."""
        rows = []
        for target in TARGETS:
            ours, theirs = self.molecule.figure(target), self.restate.figure(target)
            ratios = [one / other for one, other in zip(ours.runs, theirs.runs, strict=True)]
            rows.append(
                {
                    "molecule": _document(ours),
                    "peer": _document(theirs),
                    "ratio": Figure(target, ratios).document(),
                }
            )
        return rows


async def _measure_healthy(system: System, figures: Figures, scale: Scale) -> None:
    await executions.warm_up(system)
    await idle_usage.measure(system, figures, scale)
    await executions.measure(system, figures, scale)
    await idle_usage.measure_after_load(system, figures, scale)


def _document(figure: Figure) -> dict[str, Any]:
    """Return the figure with the median CPU time per execution of each role, if measured."""
    runs = [note["cpu_us_each"] for note in figure.notes if "cpu_us_each" in note]
    roles = sorted({role for run in runs for role in run})
    spent = {role: round(median(run.get(role, 0) for run in runs)) for role in roles}
    return {**figure.document(), "cpu_us_each": spent}


def lines(rows: list[dict[str, Any]]) -> Iterator[str]:
    """Yield the rows as terminal lines, each followed by its CPU time per execution."""
    yield f"{'':62}{'Molecule':>9}{'Restate':>9}{'ratio':>7}"
    for row in rows:
        ours, theirs, ratio = row["molecule"], row["peer"], row["ratio"]
        name = f"{ours['name']}, {ours['unit']}"
        yield (
            f"{name:62}{ours['median']:>9,}{theirs['median']:>9,}{ratio['median']:>7}"
            f"  {ratio['goal']}: {'met' if ratio['met'] else 'missed'}"
        )
        for system, figure in (("Molecule", ours), ("Restate", theirs)):
            if spent := figure["cpu_us_each"]:
                roles = ", ".join(f"{role} {each:,}" for role, each in spent.items())
                yield f"    {system}, CPU µs per execution: {roles}"
