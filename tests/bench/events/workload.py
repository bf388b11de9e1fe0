"""Compare Molecule with plain scripts and mq-bridge in four patterns, in alternating order."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from molecule.cli.local.cluster_folder import Layout
from tests.bench.bench_cluster import BenchCluster
from tests.bench.events import scripts, systems
from tests.bench.events.driver import CUSTOMERS, Contender, Cost, Driver
from tests.bench.events.systems import SHAPE, Systems, consumer, upsert
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.peer import installer
from tests.connectors import certificates
from tests.ports import free_port
from tests.tidy.source import ROOT

NAME: Final = "events"
_BRIDGE: Final = ROOT / ".venv-mq-bridge"
_SCRIPTS: Final = ("script", "script_batched", "script_http", "script_web", "bridge")
_ID: Final = "$number($trigger.query.id)"
_QUERY: Final = {
    "id": "find",
    "type": "sql.query",
    "connection": "db",
    "statement": "SELECT id, customer, cents FROM customers WHERE id = :id",
    "parameters": {"id": _ID},
}
_MAP: Final = SHAPE | {"to": {"id": _ID, "customer": '"SHOP " & $trigger.query.id', "cents": "750"}}
_LOOKUP: Final = _QUERY | {"parameters": {"id": "$trigger.query.id"}}
_RESPOND: Final = {"id": "answer", "type": "respond"}
_PUT: Final = {"id": "put", "type": "http.request", "connection": "api", "method": "PUT"}
_RUNS: Final = (
    ("script", "to_database", 3_000),
    ("single", "to_database", 600),
    ("listed", "to_database", 20_000),
    ("clustered", "to_database", 20_000),
    ("script_batched", "to_database", 10_000),
    ("bridge", "to_database", 10_000),
    ("script", "with_deletes", 3_000),
    ("mixed", "with_deletes", 20_000),
    ("script_http", "to_http", 2_000),
    ("forward", "to_http", 600),
    ("script_web", "webhooks", 3_000),
    ("webhook", "webhooks", 2_000),
    ("script_web", "lookups", 3_000),
    ("query", "lookups", 4_000),
    ("mapped", "lookups", 4_000),
    ("durable", "lookups", 4_000),
    ("volatile", "lookups", 4_000),
    ("single", "latency_ms", 25),
    ("listed", "latency_ms", 25),
)
"""The contender, the method of `Driver`, and the number of messages or requests."""


def _listener(name: str, method: str) -> dict[str, str]:
    return {"type": "http.listen", "method": method, "path": f"/{name}"}


def _lookup(name: str) -> dict[str, Any]:
    return _listener(name, "GET") | {"parameters": {"id": "integer"}, "result": "one"}


PROCESSES_BY_SIZE: Final = {
    1: {
        "single": (consumer("single", per="message"), SHAPE, upsert("single")),
        "listed": (consumer("listed"), SHAPE, upsert("listed")),
        "mixed": (consumer("mixed"), systems.upsert_or_delete("mixed")),
        "forward": (consumer("forward"), SHAPE, _PUT | {"path": "/forward"}),
        "webhook": (_listener("webhook", "POST"), SHAPE, upsert("webhook")),
        "query": (_listener("query", "GET"), _QUERY, _RESPOND),
        "mapped": (_listener("mapped", "GET"), _MAP, _RESPOND),
        "durable": (_lookup("durable"), _LOOKUP),
        "volatile": (_lookup("volatile"), _LOOKUP),
    },
    3: {"clustered": (consumer("clustered"), SHAPE, upsert("clustered"))},
}
"""The trigger and the steps of each process, by the number of nodes that run it."""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Warm every contender up, and then measure the full rounds, or one short round."""
    async with contextlib.AsyncExitStack() as stack:
        outside = await stack.enter_async_context(systems.running())
        client = await prepare_tables(stack, outside)
        contenders = start_scripts(stack, outside, folder, _SCRIPTS)
        for size, processes in PROCESSES_BY_SIZE.items():
            site = BenchCluster(folder / str(size), Layout(nodes=size))
            contenders |= await start_cluster(stack, outside, site, processes)
        driver = Driver(outside, client)
        for number, divisor in enumerate((10, 5) if scale.is_quick else (10, *[1] * scale.rounds)):
            results = {
                (name, method): await getattr(driver, method)(contenders[name], count // divisor)
                for name, method, count in (_RUNS[::-1] if number % 2 else _RUNS)
            }
            if number:
                _record(figures, results)


def start_scripts(
    stack, outside: Systems, folder: Path, names: Sequence[str]
) -> dict[str, Contender]:
    """Start plain scripts, and return a contender for each."""
    bridge_python = _BRIDGE / "bin" / "python"
    if "bridge" in names:
        if not bridge_python.exists():
            installer.run(sys.executable, "-m", "venv", _BRIDGE)
        installer.run(bridge_python, "-m", "pip", "install", "mq-bridge~=1.2.0")
    tls, port = certificates.create_files(folder), free_port()
    listener = json.dumps([port, str(tls.certificate), str(tls.key)])
    contenders = {}
    for name in names:
        python = bridge_python if name == "bridge" else sys.executable
        target = listener if name == "script_web" else outside.target_url
        command = [python, scripts.__file__, name, outside.broker_url, outside.database_url, target]
        child = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL))
        stack.callback(child.kill)
        contenders[name] = Contender(name, {child.pid: name}.copy, f"127.0.0.1:{port}", str(tls.ca))
    return contenders


async def prepare_tables(stack, outside: Systems):
    """Create every contender's table, fill `customers`, and return a database client."""
    for name in {"customers", *(name for name, _, _ in _RUNS)}:
        await outside.create(name)
    client = await stack.enter_async_context(outside.database.client())
    customers = [systems.row(key, 3) for key in range(CUSTOMERS)]
    await client.copy_records_to_table("customers", records=customers)
    return client


async def start_cluster(
    stack, outside: Systems, site: BenchCluster, processes: Mapping[str, Any]
) -> dict[str, Contender]:
    """Start a cluster, deploy the processes, and return a contender for each."""
    await stack.enter_async_context(site)
    await outside.deploy(site, {"volatile": {"durability": "volatile"}}, **processes)
    await stack.enter_async_context(site.undisturbed(keeps_processes=False))
    files = site.local.files
    access = (files.nodes[0].http, str(files.ca), files.token)
    return {name: Contender(name, site.pids, *access) for name in processes}


def _record(figures: Figures, results: Mapping[tuple[str, str], Cost]) -> None:
    def note(name: str, value: float, unit: str = "x script", goal: float | None = None) -> None:
        figures.note(Goal(NAME, name, unit, goal, at_least=unit == "%"), value)

    sync = {name: cost for (name, method), cost in results.items() if method == "to_database"}
    script, single, listed = sync["script"], sync["single"], sync["listed"]
    note("Broker to database: the script's CPU time", script.own_ms * 1000, "µs")
    note("`per: message`: CPU time", single.own_ms / script.own_ms, goal=8)
    note("`per: message`: database CPU time", single.database_ms / script.database_ms, goal=2)
    note("`per: message`: rate", single.per_second, "messages/s")
    note("Default settings: CPU time", listed.own_ms / script.own_ms, goal=0.5)
    note("Default settings: rate", listed.per_second, "messages/s")
    mixed, mixed_script = results["mixed", "with_deletes"], results["script", "with_deletes"]
    note("Deletes and repeated keys: CPU time", mixed.own_ms / mixed_script.own_ms, goal=1)
    note("Deletes and repeated keys: rate", mixed.per_second, "messages/s")
    on_three = sync["clustered"].own_ms / listed.own_ms
    note("Default settings on three nodes: CPU time", on_three, "x one node", 1.5)
    latency = results["listed", "latency_ms"] / results["single", "latency_ms"]
    note("Default settings: latency of a lone message", latency, "x `per: message`", 1)
    note("Script with 100 messages a commit", sync["script_batched"].own_ms / script.own_ms)
    note("`mq-bridge` 1.2", sync["bridge"].own_ms / script.own_ms)
    for pattern, ours, theirs, method, goal in (
        ("Broker to HTTP", "forward", "script_http", "to_http", 7),
        ("Webhook to database", "webhook", "script_web", "webhooks", 6),
        ("GET with one query", "query", "script_web", "lookups", None),
        ("Durable lookup API", "durable", "script_web", "lookups", 6),
        ("Volatile lookup API", "volatile", "script_web", "lookups", 4),
    ):
        ratio = results[ours, method].own_ms / results[theirs, method].own_ms
        note(f"{pattern}: CPU time", ratio, goal=goal)
        note(f"{pattern}: rate", results[ours, method].per_second, "per second")
    share = results["query", "lookups"].per_second / results["mapped", "lookups"].per_second
    note("GET with one query: share of the rate with one `map`", 100 * share, "%", 70)
