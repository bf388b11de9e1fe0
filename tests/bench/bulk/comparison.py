"""`./dev bench --peer dlt`: time the bulk jobs on Molecule and its peers in alternating pairs.

Invariant: a time counts only if the output has the correct row count and checksum.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from statistics import median
from typing import Any, Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine, scratch
from tests.bench.bench_cluster import BenchCluster
from tests.bench.bulk import testbed as testbeds
from tests.bench.bulk.jobs import Job
from tests.bench.bulk.systems import Alone, Dlt, Molecule, System, Timing, cluster_name
from tests.bench.bulk.testbed import Testbed
from tests.bench.figures import Figure, Figures, Goal
from tests.connectors.distant_link import link_to

WARM_UP_ROWS: Final = 100
_WORKER_MEMORY: Final = Goal("bulk", "peak memory of a worker", "MB", worst=600)


@dataclass(frozen=True, slots=True)
class Plan:
    """The jobs, sizes and systems to measure."""

    jobs: Sequence[Job]
    sizes: Sequence[int]
    nodes: Sequence[int]
    pairs: int
    has_peers: bool
    timing_profile: str = "normal"
    round_trip_ms: int = 0
    """If set, the databases are behind a link of 100 Mbit/s with this delay."""

    def systems(self, job: Job) -> list[str]:
        """Return the names of the job's systems, starting with the one that the goals apply to."""
        nodes = self.nodes if job.three_nodes else self.nodes[:1]
        return [*map(cluster_name, nodes), *(job.peers if self.has_peers else ())]


class Comparison:
    """The times of all systems, with one run for each pair."""

    def __init__(self, plan: Plan, log: Callable[[str], None]) -> None:
        self._plan = plan
        self._log = log
        self._figures = Figures(log)
        self._sizes: list[int] = []

    async def measure(self) -> AsyncIterator[None]:
        """Measure everything, and yield after each pair so that the caller can save the results."""
        plan = self._plan
        async with AsyncExitStack() as stack:
            folder = stack.enter_context(scratch.folder())
            testbed = await stack.enter_async_context(testbeds.running(folder))
            if plan.round_trip_ms:
                testbed.port = stack.enter_context(link_to(testbed.port, plan.round_trip_ms)).port
            systems = await self._start_systems(stack, testbed)
            self._log(f"warming up with {WARM_UP_ROWS} rows, in {folder}")
            await testbed.generate(plan.jobs, WARM_UP_ROWS)
            for job in plan.jobs:
                for name in plan.systems(job):
                    for _ in range(systems[name].warm_up_runs):
                        await run_verified(systems[name], job, testbed)
            for rows in plan.sizes:
                self._log(f"generating {rows:,} rows")
                jobs = [job for job in plan.jobs if job.allows(rows)]
                for job in plan.jobs:
                    if job not in jobs:
                        self._log(f"skipping {job.name}, which allows {job.rows_max:,} rows")
                await testbed.generate(jobs, rows)
                for number in range(1, plan.pairs + 1):
                    self._log(f"pair {number}, load average {machine.load_average()}")
                    for job in jobs:
                        names = plan.systems(job)
                        for name in names if number % 2 else reversed(names):
                            timing = await run_verified(systems[name], job, testbed)
                            self.record(job, rows, name, timing)
                    yield

    async def _start_systems(self, stack: AsyncExitStack, testbed: Testbed) -> dict[str, System]:
        systems: list[System] = [Dlt(testbed), Alone(testbed)]
        needed = {name for job in self._plan.jobs for name in self._plan.systems(job)}
        for nodes in self._plan.nodes:
            layout = Layout(nodes=nodes, timing_profile=self._plan.timing_profile)
            site = BenchCluster(testbed.folder / f"nodes-{nodes}", layout)
            if cluster_name(nodes) in needed:
                molecule = Molecule(await stack.enter_async_context(site), testbed)
                await molecule.deploy()
                systems.append(molecule)
        return {system.name: system for system in systems}

    def record(self, job: Job, rows: int, system: str, timing: Timing) -> None:
        """Record and print one run."""
        if rows not in self._sizes:
            self._sizes.append(rows)
        cpu_s = {role: round(seconds, 2) for role, seconds in sorted(timing.cpu_s.items())}
        self._figures.note(_time(job, rows, system), timing.seconds, cpu_s=cpu_s, **timing.details)

    def results(self) -> list[dict[str, Any]]:
        """Return the times, ratios and memory of each size and job, as JSON objects."""
        return [
            self._result(job, rows)
            for rows in self._sizes
            for job in self._plan.jobs
            if job.allows(rows)
        ]

    def _result(self, job: Job, rows: int) -> dict[str, Any]:
        times = {
            name: self._figures.figure(_time(job, rows, name)) for name in self._plan.systems(job)
        }
        first, *others = times
        ratios = {}
        for name in others:
            if name in job.peers:
                # The goals against peers are set for one node.
                limit = job.peers[name] if first == cluster_name(1) else None
                if self._plan.round_trip_ms and limit and name == "dlt":
                    limit = 1.0
                ratios[name] = _ratio(times[first], _without_imports(times[name]), limit)
            else:
                ratios[name] = _ratio(times[name], times[first], job.three_nodes)
        notes = [note for figure in times.values() for note in figure.notes]
        peaks = [note["worker_mb"] for note in notes if "worker_mb" in note]
        return {
            "job": job.name,
            "title": job.title,
            "rows": rows,
            "alone": job.alone,
            "times": {name: _document(figure) for name, figure in times.items()},
            "ratios": ratios,
            "worker_memory": Figure(_WORKER_MEMORY, peaks).document(),
        }


async def run_verified(system: System, job: Job, testbed: Testbed) -> Timing:
    """Reset the target, run the job and verify its output."""
    await testbed.reset(job, system.schema(job))
    before = testbeds.database_cpu_s(testbed.database)
    timing = await system.run(job)
    timing.cpu_s["database"] = max(0.0, testbeds.database_cpu_s(testbed.database) - before)
    await testbed.verify(job, system.schema(job), system.name)
    return timing


def _time(job: Job, rows: int, system: str) -> Goal:
    return Goal(job.name, f"{rows:,} rows, {system}", "s")


def _without_imports(figure: Figure) -> Figure:
    pairs = zip(figure.runs, figure.notes, strict=True)
    return Figure(figure.goal, [note.get("without_imports_s", run) for run, note in pairs])


def _ratio(dividend: Figure, divisor: Figure, limit: float | None) -> dict[str, Any]:
    goal = Goal(dividend.goal.workload, f"{dividend.goal.name} / {divisor.goal.name}", "", limit)
    runs = [one / other for one, other in zip(dividend.runs, divisor.runs, strict=True)]
    return Figure(goal, runs).document()


def _document(figure: Figure) -> dict[str, Any]:
    """Return the figure with the median CPU seconds of each role."""
    runs = [note["cpu_s"] for note in figure.notes]
    roles = sorted({role for run in runs for role in run})
    cpu_s = {role: round(median(run.get(role, 0) for run in runs), 2) for role in roles}
    return {**figure.document(), "cpu_s": cpu_s}
