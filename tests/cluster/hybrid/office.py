"""Plant markers in the data that only the operations of `site.allow` can reach."""

import contextlib
import itertools
import json
import sqlite3
from typing import NamedTuple

from tests.cluster.hybrid.harness import Member
from tests.cluster.hybrid.markers import PREFIX
from tests.cluster.polling import retry_until_success, wait_for

ENVIRONMENT = "office"
MARKERS = {
    "structure": {"table", "column", "copied", "wild", "held"},
    "business_keys": {"rowkey", "syncid", "tray"},
    "error_messages": {"fault"},
    "logs": {"remark"},
    "payloads": {"cell", "rowvalue", "synced", "shown", "item"},
}
SECRET = "secret"
SUFFIXES = {SECRET}.union(*MARKERS.values())

READ = {"id": "read", "type": "sql.query", "connection": "db", "statement": "SELECT * FROM charts"}
SIDE = {"table": "people"}
SYNC = {
    "id": "sync",
    "type": "sync",
    "source": "db",
    "target": "copy",
    "records": {
        "people": {
            "source": SIDE,
            "target": SIDE,
            "match": {"email": "email"},
            "fields": {"name": "name"},
        }
    },
}
STUCK = {"id": "book", "type": "http.request", "connection": "slow", "method": "POST"}
STUCK |= {"path": "/told/stuck", "effect": "once", "timeout": "1s"}
_ORDERED = """molecule: 2
process: ordered
options: {concurrency: {by: name}, on_dead_letter: hold_key}
steps: [{id: refuse, type: raise, code: NO_BED, message: "${prefix}fault", on_error: dead_letter}]
"""
_PEOPLE = "CREATE TABLE people (id TEXT PRIMARY KEY, email TEXT, name TEXT);"
_DATABASES = {
    "db": f"""{_PEOPLE}
        INSERT INTO people VALUES ('{PREFIX}syncid', 'a', '{PREFIX}synced'), ('2', 'b', 'Bo');
        CREATE TABLE {PREFIX}table (id INTEGER PRIMARY KEY);
        CREATE TABLE {PREFIX}wild (id INTEGER PRIMARY KEY);
        CREATE TABLE charts (id INTEGER PRIMARY KEY, {PREFIX}column TEXT, prefix TEXT);
        INSERT INTO charts VALUES (1, '{PREFIX}cell', '{PREFIX}');
        CREATE TABLE ticks (id INTEGER PRIMARY KEY);
        CREATE TABLE beds (id INTEGER PRIMARY KEY, {PREFIX}copied TEXT);
        INSERT INTO beds VALUES (1, '{PREFIX}cell');""",
    # Two candidates for each record keep it undecided, and therefore listed with its values.
    "copy": f"""{_PEOPLE}
        INSERT INTO people VALUES ('5', 'a', '{PREFIX}synced'), ('6', 'a', 'Al');
        INSERT INTO people VALUES ('7', 'b', 'Bo'), ('8', 'b', 'Bob');""",
}
_COLUMNS = itertools.count()


class Supplies(NamedTuple):
    parked_execution: str
    held_column: str


def process(name: str, *steps: dict, **trigger) -> dict[str, str]:
    """Return the file of a process."""
    fields = {"molecule": 2, "process": name, "trigger": trigger or {"type": "manual"}}
    return {f"processes/{name}.yaml": json.dumps(fields | {"steps": steps})}


def _repository(site: Member) -> dict[str, str]:
    connections = {name: {"url": f"sqlite:///{site.inbox / name}.db"} for name in _DATABASES}
    connections["desk"] = {"base_url": site.recorder.url, "credential": "desk-token"}
    connections["slow"] = {"base_url": site.recorder.url}
    settings = {
        "environment": ENVIRONMENT,
        "draft_writes": "on",
        "connections": connections,
        "triggers": {"nightly": "on", "replica": "on", "watcher": "on"},
        "routes": {"desk": {"by": "webhook", "connection": "desk", "path": "/told/desk"}},
    }
    return {
        f"environments/{ENVIRONMENT}.yaml": json.dumps(settings),
        "connections/slow.yaml": "connection: slow\nconnector: http\n",
        "connections/desk.yaml": "connection: desk\nconnector: http\nauth: {type: bearer}\n",
        **{f"connections/{one}.yaml": f"connection: {one}\nconnector: sql\n" for one in _DATABASES},
        **process("nightly", READ, type="schedule", cron="0 0 1 1 *"),
        **process(
            "caller", {"id": "call", "type": "http.request", "connection": "desk", "path": "/"}
        ),
        **process("mirror", SYNC),
        **process(
            "replica",
            {"id": "read", "type": "sql.extract", "connection": "db"},
            {"id": "write", "type": "sql.write", "connection": "copy"},
            type="sql.replicate",
            connection="db",
            tables=["beds", "*wild"],
            method="full",
            new_columns="hold",
        ),
        **process(
            "watcher",
            READ,
            type="sql.watch",
            connection="db",
            table="ticks",
            key="id",
            watermark="id",
            every="1h",
        ),
        **process("stuck", STUCK),
        "processes/ordered.yaml": _ORDERED,
        **process(
            "review",
            {"id": "note", "type": "log", "message": "${prefix}remark"},
            {"id": "file", "type": "queue.put", "queue": "${prefix}tray"},
            {"id": "ask", "type": "approval", "show": {"case": 'prefix & "shown"'}},
            {"id": "answer", "type": "await", "signal": "go"},
        ),
    }


def run_sql(site: Member, database: str, script: str) -> None:
    with contextlib.closing(sqlite3.connect(site.inbox / f"{database}.db")) as connection:
        connection.executescript(script)


async def plant(hub: Member, site: Member) -> None:
    """Deploy the environment from the hub, and fill its databases, table and sync at the site."""
    for database, script in _DATABASES.items():
        run_sql(site, database, script)
    await hub.put(f"/api/v1/environments/{ENVIRONMENT}/sites", {"sites": [site.cluster_name]})
    await hub.deployed(_repository(site), ENVIRONMENT)
    rollouts = []

    async def is_deployed() -> bool | None:
        rollouts.append(await hub.read(f"environments/{ENVIRONMENT}/rollout"))
        return rollouts[-1]["state"] == "complete" or None

    await wait_for(is_deployed, "the rollout", 90, lambda: rollouts[-1])
    for path, suffix in (
        (f"credentials/{ENVIRONMENT}/desk-token", SECRET),
        (f"tables/{ENVIRONMENT}/cases/{PREFIX}rowkey", "rowvalue"),
        (f"tables/{ENVIRONMENT}/cases/{PREFIX}rowkey-2", "rowvalue"),
    ):
        response = await site.put(f"/api/v1/{path}", {"value": PREFIX + suffix})
        assert response.is_success, response.text
    started = await site.post(f"/api/v1/syncs/{ENVIRONMENT}/mirror/start", {})
    await site.ended(started.raise_for_status().json()["execution"])
    await _wait_for_replica(site)
    run_sql(site, "db", f"ALTER TABLE beds ADD COLUMN {PREFIX}held TEXT")


async def _wait_for_replica(site: Member, held: str = "") -> None:
    seen = []

    async def is_copied() -> bool | None:
        seen[:] = (await site.read(f"replications/{ENVIRONMENT}/replica"))["tables"]
        columns = {"", *(name for table in seen for name in table["held_columns"])}
        return ([one["state"] for one in seen] == ["replicating"] * 2 and held in columns) or None

    await wait_for(is_copied, "the replication", 60, lambda: seen)


async def _submit(site: Member, name: str, state: str, /, **value: str) -> str:
    body, key = {"process": name, "input": {"prefix": PREFIX, **value}}, site.name(name)
    started = await retry_until_success(lambda: site.post("/api/v1/executions", body, key=key))
    await site.becomes(started.json()["execution"], lambda now: now["state"] == state, what=name)
    return started.json()["execution"]


async def refill(site: Member) -> Supplies:
    """Restore what a round of requests uses up, such as an approval and a difference in a copy."""
    await site.put(f"/api/v1/tables/{ENVIRONMENT}/cases/plain", {"value": f"{PREFIX}rowvalue"})
    await _submit(site, "review", "WAITING", text=f"{PREFIX}item")
    with site.recorder.hold("stuck"):
        parked = await _submit(site, "stuck", "IN_DOUBT")
    if not (await site.read("processes/ordered"))["held_keys"]:
        await _submit(site, "ordered", "COMPLETED", name="plain")
    column = f"extra{next(_COLUMNS)}"
    await _wait_for_replica(site)
    run_sql(site, "db", f"ALTER TABLE beds ADD COLUMN {column} TEXT")
    await site.post(f"/api/v1/replications/{ENVIRONMENT}/replica/reload", {"table": "beds"})
    await _wait_for_replica(site, column)
    run_sql(site, "db", f"UPDATE beds SET {PREFIX}copied = {PREFIX}copied || '+'")
    return Supplies(parked, column)
