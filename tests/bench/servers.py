"""Loading a CSV file into PostgreSQL, and consuming messages from RabbitMQ.

Both servers run on the same machine, so their cost is included. Invariant: a result counts only if
every row is stored exactly once, or every message has run.
"""

import csv
import json
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import psutil

from molecule.cli.client.polling import poll_until
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed, LoadUsage
from tests.bench.figures import Figures, Goal, Scale
from tests.components import postgresql_server
from tests.connectors import rabbitmq_server

ROWS: Final = 27_004
"""The number of flights from New York in one month."""
_CSV: Final = f"a CSV of {ROWS:,} flights into PostgreSQL, upsert, exactly once"
INSERTED: Final = Goal("sql-upsert", f"{_CSV}: all new", "rows/s", 8_000, at_least=True)
CHANGED: Final = Goal("sql-upsert", f"{_CSV}: all there", "rows/s", 8_000, at_least=True)
BY_CPU: Final = Goal("sql-upsert", "that, for each second of a processor of all of them", "rows")
"""Depends little on other load on the machine."""
MESSAGES: Final = Goal("rabbitmq", "messages of RabbitMQ, each an execution", "executions/s")
SHARE: Final = Goal(
    "rabbitmq", "that, part of the rate of batches just before", "%", 70, at_least=True
)

ENVIRONMENT: Final = "servers"
_WITHIN_S: Final = 600.0
_HEAD: Final = (
    "molecule: 2\nprocess: {name}\nowner: bench@example.com\ntrigger: {trigger}\nsteps:\n"
)
_LOAD: Final = (
    _HEAD.format(name="load", trigger="{type: manual}")
    + """
  - {id: read, type: file.read, connection: inbox, path: "${name}", format: csv, timeout: 5m}
  - {id: together, type: combine, size: 500}
  - id: store
    type: sql.upsert
    connection: database
    table: flights
    match: [carrier, number, day]
    exactly_once: true
    timeout: 60s
"""
)
_TAKE: Final = (
    _HEAD.format(
        name="take",
        trigger="{type: amqp, connection: broker, queue: asked, prefetch: 1000}",
    )
    + "  - {id: nothing, type: log, message: done}\n"
)
_TABLE: Final = """
    CREATE TABLE flights (
        carrier text, number integer, day date, origin text, destination text, delay integer,
        miles integer, tail text, PRIMARY KEY (carrier, number, day)
    )
"""


async def measure_upsert(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Load the file twice: into an empty table, and then with changed values."""
    async with postgresql_server.running() as database:
        await database.run(_TABLE)
        password = password_file(database.folder, postgresql_server.PASSWORD)
        reach = {"url": database.url, "password": password, "tls": "off"}
        connections = {"inbox": {"root": str(site.folder)}, "database": reach}
        connectors = {"inbox": "file", "database": "sql"}
        await apply(site, {"load": _LOAD}, connectors, connections)
        for delay, goal in enumerate((INSERTED, CHANGED)):
            _write(site.folder / "flights.csv", delay=delay)
            roles = {**site.pids(), **database_pids(database)}
            before = machine.cpu_seconds(roles)
            seconds = await _run(site)
            after = machine.cpu_seconds({**roles, **database_pids(database)})
            found = await database.run("SELECT count(*), min(delay), max(delay) FROM flights")
            if found != [[(ROWS, delay, delay)]]:
                raise Disturbed(
                    f"expected {ROWS} rows with delay {delay}, but count, minimum and maximum "
                    f"are {found}"
                )
            cpu_s = {role: round(after[role] - before[role], 1) for role in after}
            figures.note(goal, ROWS / seconds, cpu_s=cpu_s, load_average=machine.load_average())
            figures.note(BY_CPU, ROWS / (after.total() - before.total()))


async def measure_rabbitmq(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Measure batch submissions as in `throughput`, and then as many queued messages."""
    count = 5_000 if scale.is_quick else 30_000
    await site.load("batches", callers=4, count=1_000)
    batches: LoadUsage = await site.load("batches", callers=4, count=count)
    async with rabbitmq_server.running() as broker:
        await _fill(broker.port, count)
        url = f"amqp://tester@127.0.0.1:{broker.port}/"
        password = password_file(broker.folder, rabbitmq_server.PASSWORD)
        reach = {"url": url, "password": password, "tls": "off"}
        before = (await site.counts())["COMPLETED"]
        roles = site.pids()
        used = machine.cpu_seconds(roles)
        await apply(site, {"take": _TAKE}, {"broker": "amqp"}, {"broker": reach})
        await _completed(site, before + 1)
        began = time.perf_counter()
        await _completed(site, before + count)
        seconds = time.perf_counter() - began
        after = machine.cpu_seconds(roles)
    rate = count / seconds
    each = {role: round((after[role] - used[role]) * 1e6 / count) for role in after}
    figures.note(MESSAGES, rate, cpu_us_each=each, load_average=machine.load_average())
    figures.note(SHARE, 100 * rate / batches.rate, batches_per_s=round(batches.rate))


def database_pids(database: postgresql_server.Server) -> dict[int, str]:
    """Return the database's processes, including one for each connection."""
    assert database.process is not None
    first = psutil.Process(database.process.pid)
    return dict.fromkeys([first.pid, *(one.pid for one in first.children())], "database")


def password_file(folder: Path, password: str) -> str:
    """Write the password to a file and return a credential reference to it."""
    word = folder / "password"
    word.write_text(password, encoding="utf-8")
    return f"file:{word}"


def _write(path: Path, *, delay: int) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        rows = csv.writer(file)
        rows.writerow(
            ("carrier", "number", "day", "origin", "destination", "delay", "miles", "tail")
        )
        for n in range(ROWS):
            day = f"2013-01-{1 + n % 31:02}"
            rows.writerow(("UA", n // 31, day, "EWR", "ORD", delay, 719, f"N{n % 900}"))


async def apply(
    site: BenchCluster,
    processes: Mapping[str, str],
    connectors: Mapping[str, str],
    connections: Mapping[str, Mapping[str, str]],
) -> None:
    environment = {
        "environment": ENVIRONMENT,
        "connections": connections,
        "triggers": {name: "on" for name, text in processes.items() if "type: manual" not in text},
    }
    files = {f"processes/{name}.yaml": text for name, text in processes.items()}
    for name, connector in connectors.items():
        files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: {connector}\n"
    files[f"environments/{ENVIRONMENT}.yaml"] = json.dumps(environment)
    await site.post(await site.leader(), "/apply", {"files": files}, environment=ENVIRONMENT)


async def _run(site: BenchCluster) -> float:
    """Load the file and return the seconds from submission to completion."""
    node = await site.leader()
    body = {"process": "load", "environment": ENVIRONMENT, "input": {"name": "flights.csv"}}
    began = time.perf_counter()
    execution = (await site.post(node, "/executions", body))["execution"]

    async def ended() -> dict[str, Any] | None:
        shown: dict[str, Any] = (await site.get(node, f"/api/v1/executions/{execution}")).json()
        return shown if shown["state"] in TERMINAL | PARKED else None

    shown = await poll_until(ended, what="the file to be loaded", within_s=_WITHIN_S, pause_s=0.05)
    if shown["state"] != "COMPLETED":
        raise Disturbed(f"the execution ended as {shown['state']}: {shown}")
    return time.perf_counter() - began


async def _fill(port: int, count: int) -> None:
    """Publish `count` persistent messages to the queue."""
    import aio_pika

    connection = await aio_pika.connect(
        host="127.0.0.1", port=port, login="tester", password=rabbitmq_server.PASSWORD
    )
    async with connection:
        channel = await connection.channel(publisher_confirms=False)
        await channel.declare_queue("asked", durable=True)
        for number in range(count):
            message = aio_pika.Message(
                b'{"name": "bench"}',
                message_id=str(number),
                delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
            )
            await channel.default_exchange.publish(message, "asked")


async def _completed(site: BenchCluster, count: int) -> None:
    async def look() -> bool | None:
        return (await site.counts())["COMPLETED"] >= count or None

    await poll_until(look, what=f"{count} executions", within_s=_WITHIN_S, pause_s=0.05)
