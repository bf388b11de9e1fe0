"""`./dev bench --loads`: divide the CPU time of each job by that of the plain loads around it.

Invariant: a run counts only if every target is correct and the execution needed one attempt.
"""

import asyncio
import json
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from tests.bench import machine, scratch, servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.bulk.testbed import database_cpu_s
from tests.bench.figures import Figures, Goal
from tests.bench.loads import jobs, order_lines, reference
from tests.bench.loads.business.job import exchange_text
from tests.bench.loads.targets import Checksums, Targets, running
from tests.components import postgresql_server

_WARM_UP_ROWS: Final = 20_000
_SHORT_WARM_UP_ROWS: Final = 1_200
_JOBS_BETWEEN_PLAIN_LOADS: Final = 4
_WITHIN_S: Final = 3_600
_MEMORY_MB_MAX: Final = 600
_TIMES_TRACKED_MAX: Final = 4
_TIMES_SCRIPT_MAX: Final = 2


class _Usage(NamedTuple):
    cpu_s: float
    seconds: float
    worker_mb: float


async def measure(
    figures: Figures, names: Sequence[str], sizes: Sequence[int], *, runs: int, layout: Layout
) -> None:
    """Measure the jobs `runs` times at each size."""
    with scratch.folder() as folder:
        async with running(folder) as targets, BenchCluster(folder, layout) as site:
            loads = LoadRunner(site, targets)
            await loads.deploy()
            loads.use_new_input(_WARM_UP_ROWS)
            await loads.run(jobs.PLAIN)
            if business := [name for name in names if name in jobs.BUSINESS]:
                await loads.warm_up(business)
            for size in sorted([*sizes] * runs):
                for rows in sorted({jobs.rows_of(name, size) for name in names}, reverse=True):
                    loads.use_new_input(rows)
                    chosen = [name for name in names if jobs.rows_of(name, size) == rows]
                    if variations := [one for one in chosen if one not in jobs.BUSINESS]:
                        await _compare(loads, figures, jobs.PLAIN, variations, rows)
                    if business := [one for one in chosen if one in jobs.BUSINESS]:
                        await _compare(loads, figures, jobs.TRACKED, business, rows)


async def _compare(
    loads: LoadRunner, figures: Figures, baseline: str, names: list[str], rows: int
) -> None:
    async def run(job: str) -> _Usage:
        usage = await loads.run(job)
        memory = Goal(job, f"{rows:,} rows, worker memory", "MB", worst=_MEMORY_MB_MAX)
        figures.note(memory, usage.worker_mb, cpu_s=round(usage.cpu_s, 2), seconds=usage.seconds)
        if job == baseline == jobs.PLAIN:
            figures.note(Goal(job, f"{rows:,} rows, CPU", "s"), usage.cpu_s)
        return usage

    names = [name for name in names if name != baseline]
    before = await run(baseline)
    for start in range(0, len(names), _JOBS_BETWEEN_PLAIN_LOADS):
        usages = {job: await run(job) for job in names[start : start + _JOBS_BETWEEN_PLAIN_LOADS]}
        after = await run(baseline)
        for job, usage in usages.items():
            divisor, unit = (before.cpu_s + after.cpu_s) / 2, "x plain"
            if job in jobs.BUSINESS:
                script_s = await loads.script_cpu_s(job)
                limit = max(_TIMES_TRACKED_MAX, round(_TIMES_SCRIPT_MAX * script_s / divisor, 1))
                goal = Goal(job, f"{rows:,} rows, CPU", "x tracked", limit)
                figures.note(
                    goal, usage.cpu_s / divisor, times_script=round(usage.cpu_s / script_s, 2)
                )
                continue
            if job in jobs.SCRIPTED:
                divisor, unit = max(divisor, await loads.script_cpu_s(job)), "x script"
            figures.note(
                Goal(job, f"{rows:,} rows, CPU", unit, jobs.ratio_goal(job)), usage.cpu_s / divisor
            )
        before = after


class LoadRunner:
    """Runs and verifies one job at a time."""

    def __init__(self, site: BenchCluster, targets: Targets) -> None:
        self._site, self._targets, self._node = site, targets, next(iter(site.nodes))
        self._ids = range(0)
        self._expected: dict[str, Checksums] = {}
        self._script_cpu_s: dict[str, float] = {}
        self._sales: list[reference.Row] = []

    async def deploy(self) -> None:
        targets, name = self._targets, servers.ENVIRONMENT
        connections = {
            "files": {"root": str(targets.files)},
            "inbox": {"root": str(targets.inbox)},
            "api": {"base_url": f"http://127.0.0.1:{targets.api_port}"},
            "store": {
                "url": f"postgresql://tester@127.0.0.1:{targets.database.port}/store",
                "password": servers.password_file(self._site.folder, postgresql_server.PASSWORD),
                "tls": "off",
            },
        }
        settings = {
            "environment": name,
            "connections": connections,
            "triggers": {"watched-folder": "on"},
        }
        files = jobs.repository() | {f"environments/{name}.yaml": json.dumps(settings)}
        await self._site.post(self._node, "/apply", {"files": files}, environment=name)

    def use_new_input(self, rows: int) -> None:
        """Continue with other keys, because `dedup` and the watcher remember the earlier ones."""
        self._ids, self._expected = range(self._ids.stop, self._ids.stop + rows), {}
        self._sales = []
        for path in self._targets.files.glob("*.csv"):
            path.unlink()

    async def warm_up(self, names: Sequence[str]) -> None:
        """Let the node import libraries and compile the processes, as the scripts have done."""
        self.use_new_input(_SHORT_WARM_UP_ROWS)
        for job in (jobs.TRACKED, *names):
            await self._reset(job)
            await self._execute(job, self._input(job))

    async def script_cpu_s(self, job: str) -> float:
        """Return the CPU time of the script of a job that has run."""
        if job in jobs.BUSINESS:
            return self._script_cpu_s[job]
        return await asyncio.to_thread(
            reference.script_cpu_s, job, self._input(job), self._targets.api_port
        )

    async def run(self, job: str) -> _Usage:
        site, path = self._site, self._input(job)
        if job in jobs.BUSINESS:
            await self._prepare_comparison(job)
        await self._reset(job)
        if job == "delete-missing":
            await self._execute(job, self._input(jobs.PLAIN))
        async with site.undisturbed():
            for pid in site.pids():
                machine.reset_peak(pid)
            cpu_before, started = self._cpu_s(), time.perf_counter()
            execution = await self._execute(job, path)
            cpu_s, seconds = self._cpu_s() - cpu_before, time.perf_counter() - started
        peak_mb = max(machine.peak_mb(pid) for pid, role in site.pids().items() if role == "worker")
        if job not in self._expected:
            self._expected[job] = Checksums().add(reference.results(job, path))
        actual, expected = (
            await self._targets.checksums(execution["dead_letters"]),
            self._expected[job],
        )
        if actual != expected:
            missing, wrong = expected.items() - actual.items(), actual.items() - expected.items()
            raise Disturbed(f"the rows and checksums of {job} should be {missing}, not {wrong}")
        return _Usage(cpu_s, round(seconds, 1), peak_mb)

    async def _reset(self, job: str) -> None:
        await self._targets.reset(job, self._ids)
        if job in jobs.BUSINESS:
            self._sales = self._sales or list(
                reference.sales(self._input(job), with_cancelled=True)
            )
            async with self._targets.database.client("store") as database:
                await jobs.BUSINESS[job](self._targets, database).prepare(self._sales)

    async def _prepare_comparison(self, job: str) -> None:
        """Get the expected result from a business job's script, and give `diff` its baseline."""
        targets = self._targets
        if job not in self._expected:
            await self._reset(job)
            # The script has its own thread, because this one serves the API.
            self._script_cpu_s[job] = await asyncio.to_thread(asyncio.run, self._run_script(job))
            self._expected[job] = await targets.checksums(0)
        if jobs.BUSINESS[job].has_previous_run:
            await self._reset(job)
            await self._execute(
                job, (targets.input / "previous.csv").replace(targets.input / "sales.csv")
            )

    async def _run_script(self, job: str) -> float:
        """Return the CPU time of the script and the database."""
        server = self._targets.database
        async with server.client("store") as database:
            await exchange_text(database)
            before = database_cpu_s(server) + time.thread_time()
            async with database.transaction():
                await jobs.BUSINESS[job](self._targets, database).script()
            return time.thread_time() + database_cpu_s(server) - before

    def _input(self, job: str) -> Path:
        path = self._targets.files / order_lines.file_of(job)
        if not path.exists():
            order_lines.write(path, self._ids)
        return path

    def _cpu_s(self) -> float:
        pids = self._site.pids()
        node_s = sum(machine.cpu_seconds(pids).values()) + machine.exited_children_seconds(pids)
        return node_s + database_cpu_s(self._targets.database)

    async def _execute(self, job: str, path: Path) -> dict[str, Any]:
        site, started = self._site, time.monotonic()
        if job == "watched-folder":
            execution = await self._deliver(job, path)
        else:
            body = {
                "process": job,
                "environment": servers.ENVIRONMENT,
                "input": {"file": path.name},
            }
            execution = (await site.post(self._node, "/executions", body))["execution"]
        while True:
            shown: dict[str, Any] = await site.send("GET", self._node, f"/executions/{execution}")
            seconds = time.monotonic() - started
            if (shown["state"], shown["attempts"]) == ("COMPLETED", 1):
                return shown
            if shown["state"] in TERMINAL | PARKED or seconds > _WITHIN_S:
                raise Disturbed(f"{job} did not complete in one attempt: {shown}")
            await asyncio.sleep(min(2, 0.1 + seconds / 10))

    async def _deliver(self, job: str, path: Path) -> str:
        """Put the file into the watched folder, and return its execution once it has been moved."""
        delivered = self._targets.inbox / f"{self._ids.start}.csv"
        delivered.hardlink_to(path)

        async def is_moved() -> bool | None:
            return None if delivered.exists() else True

        await poll_until(is_moved, what="the watched file to be moved", within_s=_WITHIN_S)
        listed = await self._site.send("GET", self._node, "/executions", process=job)
        if not listed["items"]:
            raise Disturbed("the watched file started no execution")
        return str(max(item["id"] for item in listed["items"]))
