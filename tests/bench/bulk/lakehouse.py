"""The `lakehouse` workload: load a PostgreSQL table into Delta and Iceberg, paired with dlt."""

import asyncio
from pathlib import Path
from typing import Final

from tests.bench import servers
from tests.bench.bench_cluster import BenchCluster, Disturbed, Layout
from tests.bench.bulk import dlt_install, orders
from tests.bench.bulk import testbed as testbeds
from tests.bench.bulk.comparison import WARM_UP_ROWS, run_verified
from tests.bench.bulk.jobs import Job
from tests.bench.bulk.systems import Dlt, Molecule, System, Timing
from tests.bench.figures import Figures, Goal, Scale
from tests.components import postgresql_server

NAME: Final = "lakehouse"
_FORMATS: Final = ("delta", "iceberg")
_JOBS: Final = [
    Job(name, name.title(), name, ("source table",), "orders", orders.ORDERS, {})
    for name in _FORMATS
]
_PROCESS: Final = """
molecule: 2
process: {name}
steps:
  - {{id: read, type: sql.query, connection: source, statement: SELECT * FROM orders}}
  - {{id: load, type: {name}.write, connection: {name}, table: "${{$execution.id}}", mode: replace}}
"""
_GROWTH: Final = 10


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Run alternating pairs, and then Molecule alone with ten times the rows."""
    rows, pairs = (20_000, 1) if scale.is_quick else (2_000_000, 2)
    await asyncio.to_thread(dlt_install.install)
    layout = Layout(nodes=1, timing_profile="normal")
    async with testbeds.running(folder) as testbed, BenchCluster(folder / "node", layout) as site:
        await _deploy(site, testbed)
        molecule, dlt = Molecule(site, testbed), Dlt(testbed)
        await testbed.generate(_JOBS, WARM_UP_ROWS)
        for job in _JOBS:
            await _run(molecule, job, testbed)
            await _run(dlt, job, testbed)
        await testbed.generate(_JOBS, rows)
        for pair in range(pairs):
            for job in _JOBS:
                order: list[System] = [dlt, molecule] if pair % 2 else [molecule, dlt]
                timings = {system: await _run(system, job, testbed) for system in order}
                ours, theirs_s = timings[molecule], timings[dlt].details["without_imports_s"]
                _note(figures, job, rows, ours)
                figures.note(_goal(job, rows, "time of dlt", "s"), theirs_s)
                ratio = _goal(job, rows, "time relative to dlt", "times", 0.8)
                figures.note(ratio, ours.seconds / theirs_s)
        await testbed.generate(_JOBS, rows * _GROWTH)
        for job in _JOBS:
            timing = await _run(molecule, job, testbed)
            _note(figures, job, rows * _GROWTH, timing)
            growth = timing.seconds / _GROWTH / figures.figure(_goal(job, rows, "time", "s")).quoted
            name = f"time per row relative to {rows:,} rows"
            figures.note(_goal(job, rows * _GROWTH, name, "times", 1.2), growth)


def _goal(job: Job, rows: int, name: str, unit: str, limit: float | None = None) -> Goal:
    return Goal(NAME, f"{job.title}, {rows:,} rows: {name}", unit, limit)


def _note(figures: Figures, job: Job, rows: int, timing: Timing) -> None:
    cpu_s = {role: round(seconds, 2) for role, seconds in timing.cpu_s.items()}
    figures.note(_goal(job, rows, "time", "s"), timing.seconds, cpu_s=cpu_s)
    figures.note(_goal(job, rows, "worker memory", "MB", 800), timing.details["worker_mb"])


async def _deploy(site: BenchCluster, testbed: testbeds.Testbed) -> None:
    password = servers.password_file(testbed.folder, postgresql_server.PASSWORD)
    connections = {
        "source": {"url": testbed.url("source"), "password": password, "tls": "off"},
        "delta": {"url": str(testbed.output)},
        "iceberg": {"url": str(testbed.output), "catalog": f"sqlite:///{testbed.files}/catalog.db"},
    }
    processes = {name: _PROCESS.format(name=name) for name in _FORMATS}
    connectors = {"source": "sql", **{name: name for name in _FORMATS}}
    await servers.apply(site, processes, connectors, connections)


async def _run(system: System, job: Job, testbed: testbeds.Testbed) -> Timing:
    """Load a new table, and check that it consists of the files whose checksum was verified."""
    timing = await run_verified(system, job, testbed)
    committed = sorted(Path(uri).name for uri in _committed_files(job, testbed.output))
    if committed != sorted(path.name for path in testbed.output.rglob("*.parquet")):
        raise Disturbed(f"the {job.title} table of {system.name} does not list all its files")
    return timing


def _committed_files(job: Job, folder: Path) -> list[str]:
    from deltalake import DeltaTable
    from pyiceberg.table import StaticTable

    if job.name == "delta":
        return DeltaTable(next(folder.rglob("_delta_log")).parent).file_uris()
    table = StaticTable.from_metadata(str(max(folder.rglob("*.metadata.json"))))
    return [task.file.file_path for task in table.scan().plan_files()]
