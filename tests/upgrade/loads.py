"""The scenario behind a release's recorded loads and saved progress.

`populate` stops several loads midway, and leaves a cursor, a baseline, claims, a variable, EDI
control numbers and the record of an erasure. Each process writes to its own SQLite database. The
tables have no unique key, so a row that is written twice shows.
"""

import contextlib
import json
import shutil
import sqlite3
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from tests.upgrade.single_node import Api, restore_command, running_node, wait_for

STORED: Final = ("data", "backups", "systems")
ROWS: Final = 6_000
REFUSED: Final = (700, 5_900)
"""The rows that the targets refuse: one before a load is stopped, and one after."""

_STOP_AFTER_ROWS: Final = 1_000

_READ: Final = {
    "id": "read",
    "type": "file.read",
    "connection": "files",
    "path": "rows.csv",
    "format": "csv",
    "timeout": "60s",
}
_MAP: Final = {"id": "row", "type": "map", "to": {"id": "$number(id)", "name": "name"}}


def _query(table: str, **fields: object) -> dict[str, Any]:
    statement = f"SELECT id, name FROM {table}"
    step = {"id": "read", "type": "sql.query", "connection": "source", "timeout": "60s"}
    return {**step, "statement": statement, **fields}


def _write(target: str, **fields: object) -> dict[str, Any]:
    return {
        "id": "write",
        "type": "sql.insert",
        "connection": target,
        "table": "loaded",
        "exactly_once": True,
        "timeout": "60s",
        "retry": {"max": 20, "first": "9m", "cap": "9m"},
        "on_error": "dead_letter",
        **fields,
    }


def _foreach(target: str) -> dict[str, Any]:
    steps = [_MAP, _write(target)]
    return {"id": "each", "type": "foreach", "size": 400, "pass_output": False, "steps": steps}


LOADS: Final[dict[str, list[dict[str, Any]]]] = {
    "batched": [_READ, _MAP, _write("batched")],
    "once": [_READ, _MAP, _write("once", exactly_once=False)],
    "incremental": [_query("many", cursor="id"), _write("incremental")],
    "in-try": [
        _READ,
        {
            "id": "guard",
            "type": "try",
            "body": [_MAP, _write("in-try")],
            "catch": [{"steps": [{"id": "caught", "type": "raise", "code": "CAUGHT"}]}],
        },
    ],
    "in-decision": [
        _READ,
        _MAP,
        {
            "id": "route",
            "type": "decision",
            "if": "id % 3 > 0",
            "then": [_write("in-decision")],
            "else": [_write("in-decision", id="others")],
        },
    ],
    "in-foreach": [_READ, _foreach("in-foreach")],
    "large": [
        {**_READ, "format": "bytes", "large": True},
        {"id": "rows", "type": "split", "format": "csv"},
        _foreach("large"),
    ],
    "killed": [_READ, _MAP, _write("killed")],
}
"""The last load is running when the node is killed. The others wait to retry their write."""

_PERIODIC: Final[dict[str, list[dict[str, Any]]]] = {
    "cursor": [_query("few", cursor="id")],
    "diff": [
        _query("few"),
        {"id": "changes", "type": "diff", "by": "id"},
        {"id": "brief", "type": "map", "to": {"change": "change", "id": "value.id"}},
    ],
    "dedup": [_query("few"), {"id": "new", "type": "dedup", "key": "name", "window": "7d"}],
    "variable": [
        {"id": "add", "type": "variable.set", "set": {"runs": "$variables.runs + 1"}},
        {"id": "show", "type": "map", "to": {"runs": "$variables.runs"}},
    ],
    "edi": [
        {
            "id": "invoice",
            "type": "edi.send",
            "connection": "partner",
            "timeout": "60s",
            "output": "replace",
            "content": {"message": {"e1": "810"}, "segments": [{"tag": "BIG", "e2": "I-1"}]},
        }
    ],
}
"""The processes whose result depends on what their previous run saved."""


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    # The node stores this path, so it must not reveal where the recording was made.
    with tempfile.TemporaryDirectory(prefix="molecule-systems-") as systems:
        _create_systems(Path(systems))
        facts = _run_until_killed(source, folder, Path(systems))
        shutil.copytree(systems, folder / "systems")
    return facts


def _run_until_killed(source: Path, folder: Path, systems: Path) -> dict[str, Any]:
    settings = {"backup": {"to": "backups"}}
    with (
        contextlib.ExitStack() as locks,
        running_node(source, folder, settings=settings, kill=True) as api,
    ):
        _apply(api, systems)
        people = _erase_after_a_backup(api, folder)
        for process in _PERIODIC:
            _run(api, process)
        executions = {}
        for name in LOADS:
            executions[name] = _submit(api, name)
            _lock_midway(locks.enter_context(_database(systems, name)))
            if name != "killed":
                api.wait_for_state(executions[name], "WAITING")
            api.call("POST", f"processes/{name}/freeze", {"reason": "upgrade"})
    return {"executions": executions, "people": people}


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Change the sources, let the loads finish, and run the periodic processes again.

    A held process runs last, once its new version is applied.
    """
    systems, now_ms = folder / "systems", facts["restart_at_ms"]
    (systems / "rows.csv").unlink()
    with _database(systems, "source") as database:
        database.execute("INSERT INTO few VALUES (4, 'd')")
        database.execute("INSERT INTO many VALUES (?, 'late')", [ROWS])
    with running_node(source, folder, now_ms=now_ms) as api:
        api.finalize()
        # The stored paths are those of the recording, so replace them before anything runs.
        _apply(api, systems, "&settings_only=true")
        for name in LOADS:
            api.call("POST", f"processes/{name}/resume", {})
        rejected = {}
        for name, execution in facts["executions"].items():
            api.wait_for_state(execution, "COMPLETED")
            lines = api.send("GET", f"executions/{execution}/rejected-rows?format=jsonl").text
            rejected[name] = [json.loads(line)["row"]["id"] for line in lines.splitlines()]
        held = api.held_processes()
        results = {name: _run(api, name) for name in _PERIODIC if name not in held}
        _apply(api, systems)
        results |= {name: _run(api, name) for name in held}
        return {"rejected": rejected, "held": held, "results": results}


def people_after_restore(source: Path, folder: Path, facts: dict[str, Any]) -> list[str]:
    """Restore the backup from before the erasure, and return whose executions remain."""
    restored = folder / "restored"
    shutil.copytree(folder / "backups", restored / "backups")
    command = restore_command(restored, options="")
    with running_node(source, restored, now_ms=facts["restart_at_ms"], prepare=command) as api:

        def remaining() -> list[str]:
            return [
                name
                for name, execution in facts["people"].items()
                if api.send("GET", f"executions/{execution}/result").is_success
            ]

        wait_for(lambda: "erased" not in remaining(), "the erasure to be repeated")
        return remaining()


def source_rows() -> list[tuple[int, str]]:
    """Return the rows that each load reads."""
    return [(number, f"Zoë {number % 7}") for number in range(ROWS)]


def loaded_rows(systems: Path, load: str) -> list[tuple[int, str]]:
    """Return the rows in a load's target, in the order in which they were written."""
    with _database(systems, load) as database:
        return database.execute("SELECT id, name FROM loaded ORDER BY rowid").fetchall()


@contextlib.contextmanager
def _database(systems: Path, name: str) -> Iterator[sqlite3.Connection]:
    path = systems / f"{name}.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=0)) as database:
        yield database


def _create_systems(systems: Path) -> None:
    lines = "".join(f"{number},{name}\n" for number, name in source_rows())
    (systems / "rows.csv").write_text(f"id,name\n{lines}", encoding="utf-8")
    with _database(systems, "source") as database:
        database.execute("BEGIN")
        for table, rows in {"many": source_rows(), "few": enumerate("abc", 1)}.items():
            database.execute(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, name TEXT)")
            database.executemany(f"INSERT INTO {table} VALUES (?, ?)", rows)
        database.execute("COMMIT")
    for name in LOADS:
        with _database(systems, name) as database:
            database.execute(f"CREATE TABLE loaded (id INT CHECK (id NOT IN {REFUSED}), name TEXT)")


def _lock_midway(database: sqlite3.Connection) -> None:
    """Take the target's write lock between two transactions of its load."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(sqlite3.OperationalError):
            database.execute("BEGIN IMMEDIATE")
            (count,) = database.execute("SELECT count(*) FROM loaded").fetchone()
            if count >= _STOP_AFTER_ROWS:
                assert count < REFUSED[-1] - 1, "the load was too fast to stop; record again"
                return
            database.execute("ROLLBACK")
        time.sleep(0.0005)
    raise AssertionError("the load wrote too few rows")


def _erase_after_a_backup(api: Api, folder: Path) -> dict[str, str]:
    people = {name: _submit(api, "visit", person=f"person-{name}") for name in ("erased", "kept")}
    for execution in people.values():
        api.wait_for_state(execution, "COMPLETED")
    api.call("POST", "cluster/backup", {})

    def ledgers() -> set[bytes]:
        return {path.read_bytes() for path in (folder / "backups").glob("*.ledger")}

    before = wait_for(ledgers, "the ledger")
    subject = {"key_name": "person", "key_value": "person-erased"}
    assert api.call("POST", "environments/test/erase", subject)["complete"]
    wait_for(lambda: ledgers() - before, "the erasure to reach the ledger")
    return people


def _submit(api: Api, process: str, **document: str) -> str:
    return api.call("POST", "executions", {"process": process, "input": document})["execution"]


def _run(api: Api, process: str) -> list[Any]:
    execution = _submit(api, process)
    api.wait_for_state(execution, "COMPLETED")
    return [each["value"] for each in api.get(f"executions/{execution}/result")["documents"]]


def _apply(api: Api, systems: Path, query: str = "") -> None:
    note = [{"id": "note", "type": "log", "message": "received"}]
    fields: dict[str, dict[str, object]] = {
        "variable": {"variables": {"runs": {"initial": 0, "persist": True}}},
        "visit": {"options": {"track": {"person": "person"}}},
    }
    files: dict[str, object] = {
        f"processes/{name}.yaml": {
            "molecule": api.language,
            "process": name,
            "trigger": {"type": "manual"},
            "steps": steps,
            **fields.get(name, {}),
        }
        for name, steps in {**LOADS, **_PERIODIC, "visit": note, "deliver": note}.items()
    }
    partner = {"standard": "x12", "local_id": "SHOP", "partner_id": "ACME", "transport": "deliver"}
    connections = {
        **{name: ("sql", {"url": f"sqlite:///{systems}/{name}.db"}) for name in (*LOADS, "source")},
        "files": ("file", {"root": str(systems)}),
        "partner": ("edi", partner),
    }
    for name, (connector, _) in connections.items():
        files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
    files["environments/test.yaml"] = {
        "environment": "test",
        "connections": {name: settings for name, (_, settings) in connections.items()},
    }
    texts = {path: json.dumps(content) for path, content in files.items()}
    api.call("POST", f"apply?environment=test{query}", {"files": texts})
