"""Each row of a change table runs once, even if the polling node fails."""

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster import processes
from tests.cluster.cluster import Cluster

pytestmark = pytest.mark.asyncio(loop_scope="session")

TRIGGER = "trigger: {type: sql.watch, connection: store, table: changes, key: number, every: 100ms}"


async def test_the_node_that_takes_rows_dies_and_each_runs_once(
    cluster: Cluster, tmp_path: Path
) -> None:
    path = tmp_path / "store.db"
    with closing(sqlite3.connect(path)) as store, store:
        store.execute("CREATE TABLE changes (number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT)")
    files = {
        "processes/changes.yaml": processes.ONCE.replace(
            "process: once", "process: changes"
        ).replace("trigger: {type: manual}", TRIGGER),
        "connections/store.yaml": "connection: store\nconnector: sql\n",
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/rows.yaml": (
            "environment: rows\ntriggers: {changes: on}\nconnections:\n"
            f'  target: {{base_url: "{cluster.recorder.url}"}}\n'
            f'  store: {{url: "sqlite:///{path}"}}\n'
        ),
    }
    await cluster.deployed(files, "rows")

    async def taking(other_than: str = "") -> str:
        async def look() -> str | None:
            listed = await cluster.get("/api/v1/processes/changes")
            shown: dict[str, Any] = listed.json()["deployments"][0]
            is_taking = shown["trigger_last_success_at_ms"] and shown["trigger_node"] != other_than
            return shown["trigger_node"] if is_taking else None

        return await poll_until(look, what="a trigger that takes rows", within_s=120)

    node = await taking()
    name = cluster.name("row")
    names = [f"{name}.{number:03}" for number in range(200)]
    for begin in (0, 100):
        with closing(sqlite3.connect(path, timeout=30)) as store, store:
            given = [(each,) for each in names[begin : begin + 100]]
            store.executemany("INSERT INTO changes (name) VALUES (?)", given)
        if not begin:
            await cluster.kill(node)

    async def all_told() -> bool | None:
        return True if cluster.recorder.counts(name) == dict.fromkeys(names, 1) else None

    await poll_until(all_told, what="each change at the target, once", within_s=120)
    await taking(other_than=node)

    async def all_gone() -> bool | None:
        with closing(sqlite3.connect(path, timeout=30)) as store:
            return store.execute("SELECT 1 FROM changes").fetchone() is None or None

    await poll_until(all_gone, what="an empty change table", within_s=120)
    await cluster.conserved()
