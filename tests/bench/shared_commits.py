"""The `shared-commits` workload: a `once` write for each row or message, beside a plain script."""

import asyncio
import contextlib
import http.client
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import asyncpg

from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.bulk.systems import time_execution
from tests.bench.events import scripts, systems
from tests.bench.events.driver import Contender, Driver
from tests.bench.events.systems import SHAPE, Systems, consumer
from tests.bench.events.workload import start_cluster
from tests.bench.figures import Figures, Goal, Scale

NAME: Final = "shared-commits"
_ROWS, _MESSAGES = 400, 2_000
_ADD: Final = "UPDATE accounts SET cents = cents + {} WHERE id = {}"
_HTTP: Final = {"id": "send", "type": "http.request", "connection": "api"}
_VERIFY: Final = {
    "steps": [_HTTP | {"id": "ask", "path": "/sent/${id}"}],
    "done_if": "status = 200",
    "not_done_if": "status = 404",
}
_ROW: Final = '{"id": $, "customer": $execution.id, "cents": 1}'
_LIST: Final = (
    {"type": "manual"},
    {"id": "rows", "type": "map", "to": {"rows": f"[1..{_ROWS}].{_ROW}"}},
    {"id": "each", "type": "split", "path": "rows"},
)
_EXECUTE: Final = {
    "id": "add",
    "type": "sql.execute",
    "connection": "db",
    "statement": _ADD.format(":cents", ":id"),
    "parameters": {"id": "id", "cents": "cents"},
}
_PAY: Final = _HTTP | {"method": "POST", "path": "/pay", "verify": _VERIFY}
_CONSUMERS: Final = {
    "put": ("a `PUT` for each record", {"method": "PUT", "path": "/put/${id}"}),
    "post": ("a `POST`", {"method": "POST", "path": "/post"}),
    "verified": ("a verified `POST`", {"method": "POST", "path": "/verified", "verify": _VERIFY}),
}


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Warm each job up, and then measure it and its script in each round."""
    processes: dict[str, tuple[dict[str, Any], ...]] = {
        name: (consumer(name), SHAPE, _HTTP | request) for name, (_, request) in _CONSUMERS.items()
    }
    processes["add"] = (*_LIST, _EXECUTE)
    processes["pay"] = (*_LIST, _PAY | {"once_per": {"payment": 'customer & "/" & id'}})
    async with contextlib.AsyncExitStack() as stack:
        outside = await stack.enter_async_context(systems.running())
        for name in ("accounts", "script_http", *_CONSUMERS):
            await outside.create(name)
        client = await stack.enter_async_context(outside.database.client())
        accounts = [(n, "", 0) for n in range(1, _ROWS + 1)]
        await client.copy_records_to_table("accounts", records=accounts)
        addresses = (outside.broker_url, outside.database_url, outside.target_url)
        command = [sys.executable, scripts.__file__, "script_http", *addresses]
        child = stack.enter_context(subprocess.Popen(command))
        stack.callback(child.kill)
        script = Contender("script_http", {child.pid: "script"}.copy)
        site = BenchCluster(folder / "node", Layout(nodes=1))
        contenders = await start_cluster(stack, outside, site, processes)
        driver = Driver(outside, client)
        for number in range(3 if scale.is_quick else 1 + scale.rounds):
            ratios = {
                ("`sql.execute` for each row", 3): await _ratio(site, outside, "add", _add),
                ("A `POST` for each row", 6): await _ratio(site, outside, "pay", _pay),
            }
            cents = {row[0] for row in await client.fetch("SELECT cents FROM accounts")}
            if cents != {2 * number + 2} or len(outside.received.pop("pay")) != 2 * _ROWS:
                raise Disturbed("a row was not written exactly once")
            count = _MESSAGES if number else _MESSAGES // 10
            floor = await driver.to_http(script, count)
            for name, (title, _) in _CONSUMERS.items():
                cost = await driver.to_http(contenders[name], count)
                ratios[f"Broker to HTTP, {title}", 8] = cost.own_ms / floor.own_ms
            for (title, goal), ratio in ratios.items() if number else ():
                figures.note(Goal(NAME, f"{title}: CPU time", "x script", goal), ratio)


async def _ratio(
    site: BenchCluster, outside: Systems, process: str, script: Callable[[Systems, Path], None]
) -> float:
    def script_s() -> float:
        started_s = time.thread_time()
        script(outside, site.folder)
        return time.thread_time() - started_s

    floor_s, node = await asyncio.to_thread(script_s), await site.leader()
    pids = {pid: pid for pid in site.pids()}
    before_s = sum(machine.cpu_seconds(pids).values())
    await time_execution(site, process, node)
    return (sum(machine.cpu_seconds(pids).values()) - before_s) / floor_s


def _add(outside: Systems, _folder: Path) -> None:
    async def run() -> None:
        connection = await asyncpg.connect(outside.database_url)
        for number in range(1, _ROWS + 1):
            await connection.execute(_ADD.format("$1", "$2"), 1, number)
        await connection.close()

    asyncio.run(run())


def _pay(outside: Systems, folder: Path) -> None:
    api = http.client.HTTPConnection(urlsplit(outside.target_url).netloc)
    with (folder / "sent").open("w") as sent, contextlib.closing(api):
        for number in range(1, _ROWS + 1):
            print(number, file=sent, flush=True)
            os.fsync(sent.fileno())
            api.request("POST", "/pay", json.dumps({"id": number, "customer": "", "cents": 1}))
            api.getresponse().read()
