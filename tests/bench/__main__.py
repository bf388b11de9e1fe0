"""Run benchmark workloads and compare the results with their goals.

Each run of a workload starts a new three-node cluster. If the leader changes or a process dies
unexpectedly, the benchmark fails and reports no results.
"""

import argparse
import asyncio
import contextlib
import gc
import json
import os
import signal
import sys
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final
from unittest import mock

from molecule.cli.local.cluster_folder import Layout
from tests.bench import (
    access_control,
    backlog,
    browser,
    command_start,
    decimals,
    disk_usage,
    documents,
    failures,
    idle,
    kernels,
    large_file,
    loops,
    machine,
    manual,
    monitoring,
    once_per,
    overload,
    rates,
    regulated,
    replay,
    scratch,
    servers,
    shared_commits,
    singer,
    source_version,
    standby,
    typed_maps,
)
from tests.bench.applications import as2, change_capture, edi_interchanges, everyday_jobs
from tests.bench.applications import workload as applications
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.bulk import comparison as bulk
from tests.bench.bulk import dlt_install, lakehouse
from tests.bench.bulk import jobs as bulk_jobs
from tests.bench.company import workload as company
from tests.bench.depth import (
    console_lists,
    erasure,
    keyed_scan,
    outage_backlog,
    record_search,
    repair_cost,
    repair_plan,
    stored_keys,
)
from tests.bench.depth import workload as depth
from tests.bench.distance import workload as distance
from tests.bench.events import faults as event_faults
from tests.bench.events import record_order, release_cost, shared_requests
from tests.bench.events import workload as events
from tests.bench.figures import Figures, Scale
from tests.bench.growth import plot
from tests.bench.growth import workload as growth
from tests.bench.hybrid import distant_sites, site_table
from tests.bench.hybrid import workload as hybrid
from tests.bench.leader import workload as leader
from tests.bench.loads import comparison as loads
from tests.bench.loads import jobs as load_jobs
from tests.bench.loads import overhead
from tests.bench.migration import workloads as migration
from tests.bench.peer import (
    comparison,
    distant_voters,
    earlier_release,
    executions,
    installer,
    restate_install,
)
from tests.bench.replication import backlog as replica_backlog
from tests.bench.replication import idle_tables, transaction
from tests.bench.schemas import workload as schemas
from tests.bench.sync import workload as sync
from tests.company import processes as company_processes
from tools import performance_page, performance_tables


@dataclass(frozen=True, slots=True)
class Workload:
    """A workload that runs on its own cluster, and the conditions that make its run valid."""

    run: Callable[[BenchCluster, Figures, Scale], Awaitable[None]]
    keeps_processes: bool = True
    keeps_leader: bool = True
    is_repeated: bool = True
    settings: Mapping[str, str] = field(default_factory=dict)
    """Environment variables for the nodes."""


WORKLOADS: Final = {
    "throughput": Workload(rates.measure_throughput),
    "latency": Workload(rates.measure_latency),
    # Each kill is one sample, so one run is enough.
    "failover": Workload(
        failures.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    # It restarts a follower.
    "backlog": Workload(backlog.measure, keeps_processes=False),
    "idle": Workload(idle.measure),
    # It kills a worker and measures memory, which does not depend on the leader.
    "large-file": Workload(
        large_file.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    "as2": Workload(as2.measure, keeps_leader=False, is_repeated=False),
    "sql-upsert": Workload(servers.measure_upsert),
    "rabbitmq": Workload(servers.measure_rabbitmq),
    "disk": Workload(disk_usage.measure),
    # Its pairs of measurements are the repetitions.
    "access-control": Workload(access_control.measure, is_repeated=False),
    "console": Workload(monitoring.measure, is_repeated=False, settings=monitoring.SETTINGS),
    "hybrid": Workload(hybrid.measure, is_repeated=False, settings=hybrid.SETTINGS),
    "distant-sites": Workload(
        distant_sites.measure, is_repeated=False, settings=distant_sites.SETTINGS
    ),
    site_table.NAME: Workload(site_table.measure, is_repeated=False),
    "singer": Workload(singer.measure, is_repeated=False),
    "applications": Workload(applications.measure, is_repeated=False),
    "capture": Workload(change_capture.measure, is_repeated=False),
    "map-and-calls": Workload(executions.measure_on_cluster),
    # It stops the nodes to fill their state stores.
    "large-state": Workload(
        depth.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    event_faults.NAME: Workload(
        event_faults.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    "overload": Workload(overload.measure),
    "regulated": Workload(regulated.measure, is_repeated=False),
    # It stops the nodes to fill their state stores, and then checks for elections itself.
    "erasure": Workload(
        erasure.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    "lists": Workload(
        console_lists.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    "repair-plan": Workload(
        repair_plan.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
    stored_keys.NAME: Workload(
        stored_keys.measure,
        keeps_processes=False,
        keeps_leader=False,
        is_repeated=False,
        settings=stored_keys.SETTINGS,
    ),
    keyed_scan.NAME: Workload(
        keyed_scan.measure,
        keeps_processes=False,
        keeps_leader=False,
        is_repeated=False,
        settings=keyed_scan.SETTINGS,
    ),
    "tracing": Workload(
        record_search.measure, keeps_processes=False, keeps_leader=False, is_repeated=False
    ),
}


STANDALONE: Final = "documents"
"""The workload that runs in a single worker, without a cluster."""
_SELF_CONTAINED: Final = {
    "boomi-import": migration.measure_import,
    "boomi-map": migration.measure_map,
    standby.NAME: standby.measure,
    distance.NAME: distance.measure,
    events.NAME: events.measure,
    edi_interchanges.NAME: edi_interchanges.measure,
    schemas.NAME: schemas.measure,
    lakehouse.NAME: lakehouse.measure,
    loops.NAME: loops.measure,
    once_per.NAME: once_per.measure,
    shared_commits.NAME: shared_commits.measure,
    source_version.NAME: source_version.measure,
    record_order.NAME: record_order.measure,
    overhead.NAME: overhead.measure,
    "company": company.measure,
    leader.NAME: leader.measure,
    outage_backlog.NAME: outage_backlog.measure,
    repair_cost.NAME: repair_cost.measure,
    distant_voters.NAME: distant_voters.measure,
    earlier_release.NAME: earlier_release.measure,
    release_cost.NAME: release_cost.measure,
    shared_requests.NAME: shared_requests.measure,
    replica_backlog.NAME: replica_backlog.measure,
    transaction.NAME: transaction.measure,
    idle_tables.NAME: idle_tables.measure,
    replay.NAME: replay.measure,
    kernels.NAME: kernels.measure,
    decimals.NAME: decimals.measure,
    typed_maps.NAME: typed_maps.measure,
    sync.NAME: sync.measure,
    command_start.NAME: command_start.measure,
    everyday_jobs.NAME: everyday_jobs.measure,
}
"""The workloads that start whatever they need in a folder."""
_ALL: Final = (*WORKLOADS, STANDALONE, growth.NAME, *_SELF_CONTAINED)
_DESCRIPTIONS: Final = {
    "throughput": "executions per second",
    "latency": "time from submission to result",
    "failover": "time until work resumes after a node is killed",
    "backlog": "memory, restart time and drain rate with a large backlog",
    "idle": "memory and CPU usage of an idle cluster",
    "documents": "many documents in one execution (one worker, no cluster)",
    "large-file": "a 2 GB file, with the worker killed halfway",
    "sql-upsert": "loading a CSV file into PostgreSQL",
    "rabbitmq": "consuming messages from RabbitMQ",
    "disk": "disk space per finished execution",
    "access-control": "CPU added by access control, with 1,000 users and 10,000 grants",
    "console": "response times (needs Chromium), and the cost of fifty open consoles",
    "hybrid": "a hub with 200 sites, deployment time, relay latency and a site's throughput",
    "applications": "change data capture from PostgreSQL, HL7 parsing and imported APIs",
    "map-and-calls": "throughput and latency of a map step and of three durable HTTP calls",
    "scaling": "throughput and leader CPU by callers, voters, worker nodes and document size",
    "large-state": "searches over a million finished executions, and a backlog of a million",
    "overload": "throughput and rejections at three times capacity",
    "regulated": "throughput lost to the regulated profile, encryption and audit streaming",
    "erasure": "erasing one business key among a million finished executions",
    "singer": "records per CPU second from a Singer tap, and the growth of memory",
    "as2": "memory for sending and receiving a 100 MB file over AS2",
    "boomi-import": "importing a Boomi export of 1,000 components (no cluster)",
    "boomi-map": "a translated map with a JavaScript function (one worker, no cluster)",
    "tracing": "tracing one record among 20,000,000, and the disk space of each",
    "standby": "lag and cost of a standby that is 40 ms away, and the time to promote it",
    "events": "brokers, webhooks and lookups with a database, beside plain scripts",
    "event-faults": "a million messages while the leader, a worker and the database are killed",
    "edi-interchanges": "the same EDI orders in 400 interchanges and in one (one node)",
    "schemas": "loading a schema, and reading, checking and mapping with one",
    "capture": "change capture from MariaDB or MySQL, compared with PostgreSQL",
    "loops": "CPU time of `foreach` and `try`, relative to plain scripts (one node)",
    "lakehouse": "a PostgreSQL table into Delta and Iceberg, compared with dlt (one node)",
    "once-per": f"CPU time of requests with `once_per`, relative to {overhead.RELEASE} without it",
    "shared-commits": "a statement or request for each row or message, beside scripts (one node)",
    "source-version": "round trips and commits that `source_version` adds to an upsert",
    "record-order": f"keyed writes of webhooks and messages, relative to {overhead.RELEASE}",
    "overhead": f"CPU time of executions and loads, relative to {overhead.RELEASE} (one node each)",
    "repair-plan": "planning the repair of 100,000 failed executions",
    "repair-cost": "CPU time to repair each of 100 or 10,000 dead letters (one node)",
    "company": "CPU, memory, isolation, recovery and deployment with 2,000 processes",
    "leader": "the throughput ceiling of one leader with 50 simulated worker nodes",
    "lists": "the console's lists with 2,000 processes and 500,000 executions",
    "replica-backlog": "replicating a million changes, beside a native subscription (one node)",
    "replica-transaction": "memory for replicating a transaction of 5,000,000 rows (one node)",
    "replica-tables": "CPU time for replicating 1,000 tables, of which 10 change (one node)",
    "replay": "replaying 10,000 executions: CPU, memory and an API's latency (one node)",
    "decimals": "a load with operators on decimals, relative to decimal functions (no cluster)",
    "typed-maps": f"maps of typed columns, relative to {earlier_release.RELEASE} (no cluster)",
    "kernels": "column kernels, relative to one document at a time (no cluster)",
    "stored-keys": "cost per key, memory and failover with 10,000,000 keys in the keyed store",
    "keyed-scan": "elections and latency while three voters scan 10,000,000 stored keys",
    "distance": "loads, transfers and APIs at 40 ms and 200 ms, beside plain scripts (one node)",
    "outage-backlog": "CPU time for each input that waits for an outage, at two backlog sizes",
    "distant-voters": "`map-and-calls` with a round trip of 2 ms between the voters",
    "calls-rate": f"throughput of three durable HTTP calls, relative to {earlier_release.RELEASE}",
    "sync": "API calls, CPU and delay of a sync with a million records (one node)",
    "distant-sites": "a relayed action, and the hub's pages with 200 distant sites",
    "site-table": "the site table and the fleet's plans with 200 sites, of which 20 are offline",
    "shared-requests": "CPU time of lookups and webhooks, relative to a plain script (one node)",
    "request-cost": f"CPU time per request or message, relative to {earlier_release.RELEASE}",
    "command-start": "CPU time of lint, test and --help, relative to starting Python (no cluster)",
    "everyday-jobs": "a sync's poll, a profile's list, HL7, X12 and JSON, relative to scripts",
}
_ALIASES: Final = {f"W{number}": name for number, name in enumerate(_DESCRIPTIONS, start=1)}
"""Invariant: a new workload goes last in `_DESCRIPTIONS`, so that these keep their meaning."""
_WORKLOAD_HELP: Final = "workloads (W1, W2 and so on are aliases, in this order):\n" + "".join(
    f"  {name:21}{description}\n" for name, description in _DESCRIPTIONS.items()
)


def _log(line: str) -> None:
    sys.stdout.write(f"{time.strftime('%H:%M:%S')} {line}\n")
    sys.stdout.flush()


async def measure(names: list[str], *, runs: int, scale: Scale, figures: Figures) -> None:
    """Run each named workload `runs` times and record the results in `figures`."""
    for run in range(1, runs + 1):
        for name in names:
            if name == STANDALONE:
                await _measure_standalone(run, scale, figures)
                continue
            if name in _SELF_CONTAINED:
                with scratch.folder() as folder:
                    await _SELF_CONTAINED[name](figures, scale, folder)
                continue
            if name == growth.NAME:
                _log(f"{name}, run {run} of {runs}, load average {machine.load_average()}")
                await growth.measure(figures, scale)
                continue
            workload = WORKLOADS[name]
            if run > 1 and not workload.is_repeated:
                continue
            _log(f"{name}, run {run} of {runs}, load average {machine.load_average()}")
            with (
                scratch.folder() as folder,
                mock.patch.dict(os.environ, workload.settings),
            ):
                async with BenchCluster(folder) as site:
                    await _measure(site, workload, scale, figures)


async def _measure_standalone(run: int, scale: Scale, figures: Figures) -> None:
    _log(f"{STANDALONE}, run {run}, load average {machine.load_average()}")
    with scratch.folder() as folder:
        await documents.measure(figures, scale, folder, is_first=run == 1)


async def _measure(site: BenchCluster, workload: Workload, scale: Scale, figures: Figures) -> None:
    async with site.undisturbed(
        keeps_processes=workload.keeps_processes, keeps_leader=workload.keeps_leader
    ):
        await workload.run(site, figures, scale)


def _parse_arguments(words: list[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./dev bench",
        description=__doc__,
        epilog=_WORKLOAD_HELP,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument(
        "--only",
        action="append",
        metavar="WORKLOAD",
        type=lambda name: _ALIASES.get(name, name),
        choices=_ALL,
        help="run only this workload (repeatable; default: all)",
    )
    selection.add_argument(
        "--peer",
        choices=["restate", "dlt"],
        help="install this system and compare Molecule with it in alternating pairs "
        "(restate needs npm, dlt needs PostgreSQL)",
    )
    selection.add_argument(
        "--loads",
        nargs="*",
        metavar="JOB",
        choices=load_jobs.NAMES,
        help="compare ordinary loads with the plain one (needs PostgreSQL; default: all of "
        "%(choices)s)",
    )
    selection.add_argument(
        "--manual",
        nargs="*",
        metavar="NAME",
        choices=tuple(performance_page.MEASUREMENTS),
        help="measure the manual's figures at their fixed sizes and regenerate its pages; with "
        "--quick, store nothing (default: all of %(choices)s)",
    )
    parser.add_argument(
        "--seconds",
        type=int,
        default=30,
        help="duration of a throughput run in `map-and-calls` and --peer restate (default: 30)",
    )
    parser.add_argument(
        "--rounds",
        type=int,
        default=5,
        help="rounds of `events`, `overhead`, `calls-rate`, `company` and `leader` (default: 5)",
    )
    parser.add_argument(
        "--runs", type=int, help="runs of each workload (default: 3), or pairs (default: 5)"
    )
    parser.add_argument(
        "--quick", action="store_true", help="shorten the workloads, to compare two commits"
    )
    parser.add_argument(
        "--kills", type=int, default=20, help="kills of each kind in `failover` (default: 20)"
    )
    parser.add_argument(
        "--json", type=Path, metavar="FILE", help="also write the results to FILE as JSON"
    )
    parser.add_argument(
        "--pending",
        type=int,
        help="size of `backlog` and `outage-backlog` (default: 100,000, or 6,000 with --quick)",
    )
    parser.add_argument(
        "--percent",
        type=int,
        help="size of `sync` and the `replica-` workloads (default: 100, or 2 with --quick)",
    )
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw `scaling` in FILE as SVG")
    _add_bulk_options(parser)
    _add_company_options(parser)
    arguments = parser.parse_args(words)
    _check_company_options(parser, arguments)
    if arguments.peer != "dlt" and (arguments.job or arguments.without_peer):
        parser.error("--job and --without-peer need --peer dlt")
    if arguments.round_trip and arguments.peer != "dlt":
        parser.error("--round-trip needs --peer dlt")
    is_bulk = arguments.peer == "dlt" or arguments.loads is not None
    if not is_bulk and (arguments.rows or arguments.nodes or arguments.timing_profile):
        parser.error("--rows, --nodes and --timing-profile need --peer dlt or --loads")
    if arguments.rows and min(arguments.rows) < bulk.WARM_UP_ROWS:
        parser.error(f"--rows must be at least {bulk.WARM_UP_ROWS}")
    for job in bulk_jobs.JOBS:
        if set(arguments.job or ()) == {job.process} and not job.allows(max(arguments.rows or [0])):
            parser.error(f"--rows must be at most {job.rows_max:,} for {job.process}")
    for option in ("runs", "seconds", "rounds", "percent"):
        if (value := getattr(arguments, option)) is not None and value < 1:
            parser.error(f"--{option} must be at least 1")
    if arguments.plot and (arguments.peer or growth.NAME not in (arguments.only or _ALL)):
        parser.error(f"--plot needs workload {growth.NAME}")
    return arguments


def _add_company_options(parser: argparse.ArgumentParser) -> None:
    options = parser.add_argument_group("the company (--only company)")
    options.add_argument(
        "--part",
        action="append",
        metavar="NAME",
        choices=tuple(company.PARTS),
        help="run only this part: %(choices)s (repeatable; default: all)",
    )
    options.add_argument(
        "--processes",
        type=int,
        metavar="N",
        help="number of processes, which `growth` compares with ten times as many (default: "
        "2,000, or 30 with --quick)",
    )


def _check_company_options(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> None:
    if (arguments.part or arguments.processes) and "company" not in (arguments.only or ()):
        parser.error("--part and --processes need --only company")
    if arguments.processes is not None and arguments.processes < company_processes.SIZE_MIN:
        parser.error(f"--processes must be at least {company_processes.SIZE_MIN}")


def _add_bulk_options(parser: argparse.ArgumentParser) -> None:
    options = parser.add_argument_group("bulk jobs (--peer dlt or --loads)")
    options.add_argument(
        "--job",
        action="append",
        metavar="NAME",
        choices=bulk_jobs.PROCESSES,
        help="run only this job: %(choices)s (repeatable; default: all)",
    )
    options.add_argument(
        "--rows",
        action="append",
        type=int,
        metavar="N",
        help="number of rows (repeatable; default: 200,000, 50,000 with --loads, or 20,000 with "
        "--quick)",
    )
    options.add_argument(
        "--nodes",
        type=int,
        choices=(1, 3),
        help="cluster size (default: 1, and also 3 for the jobs that have a goal for it)",
    )
    options.add_argument(
        "--timing-profile",
        choices=("normal", "relaxed"),
        help="use `relaxed` on a busy machine (default: normal)",
    )
    options.add_argument(
        "--round-trip",
        type=int,
        default=0,
        metavar="MS",
        help="reach the databases over a link of 100 Mbit/s with this delay",
    )
    options.add_argument(
        "--without-peer",
        action="store_true",
        help="time only Molecule, once unless --runs is given",
    )


def _run_workloads(arguments: argparse.Namespace, scale: Scale) -> None:
    result, figures = _conditions(scale), Figures(_log)
    names = arguments.only or list(_ALL)
    if "console" in names:
        browser.build_console()
    asyncio.run(measure(names, runs=arguments.runs or 3, scale=scale, figures=figures))
    result["figures"] = figures.documents()
    _save(result, arguments.json)
    if arguments.plot:
        arguments.plot.write_text(plot.svg(result), encoding="utf-8")
    for line in performance_tables.lines(result):
        _log(line)


def _compare_with_restate(arguments: argparse.Namespace, scale: Scale) -> None:
    _log(f"installing Restate into {restate_install.FOLDER}, unless it is there")
    versions = restate_install.install()
    result = {**_conditions(scale), "peer": {"name": "Restate", **versions}}
    result["throughput_s"] = scale.throughput_s
    compared = comparison.Comparison(_log)
    for number in range(1, (arguments.runs or 5) + 1):
        asyncio.run(compared.measure_pair(number, scale))
        # Saved after each pair, so that an invalid pair does not cost the earlier ones.
        result |= {"fast_failover": compared.has_fast_failover, "rows": compared.rows()}
        _save(result, arguments.json)
    for line in comparison.lines(result["rows"]):
        _log(line)


def _compare_with_dlt(arguments: argparse.Namespace, scale: Scale) -> None:
    plan = bulk.Plan(
        jobs=[job for job in bulk_jobs.JOBS if not arguments.job or job.process in arguments.job],
        sizes=sorted(set(arguments.rows or [20_000 if scale.is_quick else 200_000])),
        nodes=[arguments.nodes] if arguments.nodes else [1, 3],
        pairs=arguments.runs or (1 if arguments.without_peer else 5),
        has_peers=not arguments.without_peer,
        round_trip_ms=arguments.round_trip,
        timing_profile=arguments.timing_profile or "normal",
    )
    result = _conditions(scale)
    if plan.has_peers:
        _log(f"installing dlt into {dlt_install.FOLDER}, unless it is there")
        result["peer"] = {"name": "dlt", "version": dlt_install.install()}
    compared = bulk.Comparison(plan, _log)

    async def measure_and_save() -> None:
        async with contextlib.aclosing(compared.measure()) as pairs:
            async for _ in pairs:
                result["bulk"] = compared.results()
                _save(result, arguments.json)

    asyncio.run(measure_and_save())
    sys.stdout.write(f"\n{performance_tables.bulk_section(result)}\n")


def _compare_loads(arguments: argparse.Namespace, scale: Scale) -> None:
    result, figures = _conditions(scale), Figures(_log)
    measurements = loads.measure(
        figures,
        arguments.loads or load_jobs.NAMES,
        arguments.rows or [20_000 if scale.is_quick else 50_000],
        runs=arguments.runs or 3,
        layout=Layout(
            nodes=arguments.nodes or 1, timing_profile=arguments.timing_profile or "normal"
        ),
    )
    try:
        asyncio.run(measurements)
    finally:  # An invalid run does not cost the earlier ones.
        result["loads"] = figures.documents()
        _save(result, arguments.json)
    sys.stdout.write(f"\n{performance_tables.loads_section(result)}\n")


def _conditions(scale: Scale) -> dict[str, Any]:
    return {
        "machine": machine.description(),
        "taken": time.strftime("%Y-%m-%d"),
        "load_average_before": machine.load_average(),
        "quick": scale.is_quick,
    }


def _save(result: Mapping[str, Any], path: Path | None) -> None:
    if path:
        path.write_text(json.dumps(result, indent=1) + "\n", encoding="utf-8")


def _run(words: list[str]) -> None:
    arguments = _parse_arguments(words)
    if arguments.manual is not None:
        manual.measure(arguments.manual, _run, is_trial=arguments.quick)
        return
    scale = Scale(
        is_quick=arguments.quick,
        kills=arguments.kills,
        pending=arguments.pending or (6_000 if arguments.quick else 100_000),
        throughput_s=3 if arguments.quick else arguments.seconds,
        rounds=arguments.rounds,
        processes=arguments.processes
        or (30 if arguments.quick else company_processes.DEFAULT_SIZE),
        parts=tuple(arguments.part or ()),
        percent=arguments.percent or (2 if arguments.quick else 100),
    )
    commands = {None: _run_workloads, "restate": _compare_with_restate, "dlt": _compare_with_dlt}
    (commands[arguments.peer] if arguments.loads is None else _compare_loads)(arguments, scale)


def main() -> int:
    """Return exit code 1 if the results are invalid. A missed goal is not an error."""
    # Treat SIGTERM like Ctrl-C, so that the nodes are stopped.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # A script that runs in this process must not pay for collecting the benchmarks' modules.
    gc.freeze()
    try:
        _run(sys.argv[1:])
    except (Disturbed, installer.InstallFailed) as error:
        lines = [f"benchmark failed: {error}", *getattr(error, "__notes__", ())]
        sys.stderr.write("\n".join(lines) + "\n")
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
