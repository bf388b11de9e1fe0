"""The scenario behind a release's record keys, baselines and sync links.

Each process exists in both language versions, and has run on the first three invoices. A later run
reads those again, so a stored key that no longer matches shows as a second effect at the target.
One more process relies on `detect_refresh` of language version 1, and has a waiting execution.
"""

import contextlib
import json
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from tests.upgrade.data_directory import Target, running_target
from tests.upgrade.single_node import Api, moved_to, running_node, wait_for

STORED: Final = ("data", "systems")
LANGUAGES: Final = (1, 2)
POSTING: Final = ("once-per", "dedup", "diff")
REFRESH: Final = "refresh-1"

_SYSTEMS: Final = Path("/tmp/molecule-upgrade-keys")
"""The same in every run, because a sync's links belong to the addresses of its two sides."""
_LOCK_PORT: Final = 19_478
_READ: Final = {
    "id": "read",
    "type": "sql.query",
    "connection": "erp",
    "statement": "SELECT id, customer, amount, due FROM invoices",
}


def _steps(language: int) -> dict[str, list[dict[str, Any]]]:
    def post(name: str, invoice: str = "id") -> dict[str, Any]:
        request = {"id": "send", "type": "http.request", "connection": "bank", "method": "POST"}
        return {**request, "path": f"/{name}-{language}/${{{invoice}}}", "body": {"pay": True}}

    people = {
        "source": {"table": "people"},
        "target": {"table": f"people_{language}"},
        "match": {"email": "email"},
        "fields": {"email": "email", "name": "name"},
    }
    return {
        "once-per": [
            _READ,
            {**post("once-per"), "once_per": {f"payment{language}": "[customer, id]"}},
        ],
        "dedup": [
            _READ,
            {
                "id": "new",
                "type": "dedup",
                "key": "$string($)",
                "scope": f"v{language}",
                "window": "7d",
            },
            post("dedup"),
        ],
        "diff": [_READ, {"id": "changes", "type": "diff", "by": "id"}, post("diff", "value.id")],
        "effect-key": [
            _READ,
            {
                "id": "book",
                "type": "sql.execute",
                "connection": "shop",
                "statement": f"INSERT INTO booked_{language} VALUES (:id)",
                "parameters": {"id": "id"},
                "exactly_once": True,
                "effect_key": f'"book{language} " & customer & id',
            },
        ],
        "sync": [
            {
                "id": "sync",
                "type": "sync",
                "source": "erp",
                "target": "shop",
                "records": {"p": people},
            }
        ],
    }


def _refresh_steps(language: int) -> list[dict[str, Any]]:
    clear = {"id": "clear", "type": "sql.execute", "connection": "shop", "output": "keep"}
    return [
        {"id": "start", "type": "await", "signal": "go"},
        {
            **clear,
            "statement": "DELETE FROM report",
            **({"write_kind": "clear"} if language > 1 else {}),
        },
        {**_READ, "statement": "SELECT id FROM invoices WHERE id <= 3"},
        {"id": "fill", "type": "sql.insert", "connection": "shop", "table": "report"},
    ]


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    (folder / "systems").mkdir(parents=True)
    with _running(source, folder) as (api, target):
        _create_tables()
        _apply(api, target, is_rewritten=False)
        for invoice in (1, 2):
            _add_invoice(invoice)
        sent = _run_with_invoice(api, target, 3)
        refresh = api.call("POST", "executions", {"process": REFRESH, "input": {}})["execution"]
        api.wait_for_state(refresh, "WAITING")
    return {"sent": sent, "refresh": refresh}


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Run the stored versions with one more invoice, and then the rewritten files with another."""
    with _running(source, folder, facts["restart_at_ms"]) as (api, target):
        api.finalize()
        _apply(api, target, is_rewritten=True, query="&settings_only=true")
        api.call("POST", f"executions/{facts['refresh']}/signals/go", {})
        stored = _run_with_invoice(api, target, 4)
        held = api.held_processes()
        if held:
            wait_for(
                lambda: any(one["paused"] for one in api.get("processes")["items"]),
                "the hold's pause",
            )
        report_before = _rows("shop", "SELECT id FROM report")
        _apply(api, target, is_rewritten=True)
        if held:
            api.call("POST", f"processes/{REFRESH}/resume", {})
        rewritten = _run_with_invoice(api, target, 5)
        api.wait_for_state(facts["refresh"], "COMPLETED")
        return {
            "held": [held, api.held_processes()],
            "stored": stored,
            "rewritten": rewritten,
            "reports": [report_before, _rows("shop", "SELECT id FROM report")],
        }


def _run_with_invoice(api: Api, target: Target, invoice: int) -> dict[str, Any]:
    """Change the source, run every process, and return the new requests and the targets' rows."""
    _add_invoice(invoice)
    # Only a link can pair a record whose match value has changed.
    _rows("erp", f"UPDATE people SET email = 'ann{invoice}' WHERE name = 'Ann'")
    target.requests.clear()
    for language in LANGUAGES:
        for name in _steps(language):
            process = f"{name}-{language}"
            if name == "sync":
                started = api.call("POST", f"syncs/test/{process}/start", {})
            else:
                started = api.call("POST", "executions", {"process": process, "input": {}})
            api.wait_for_state(started["execution"], "COMPLETED")
    return {
        "requests": sorted(request["path"] for request in target.requests),
        "booked": [_rows("shop", f"SELECT id FROM booked_{each}") for each in LANGUAGES],
        "people": [_rows("shop", f"SELECT email FROM people_{each}") for each in LANGUAGES],
    }


@contextlib.contextmanager
def _running(source: Path, folder: Path, now_ms: int | None = None) -> Iterator[tuple[Api, Target]]:
    with (
        moved_to(_SYSTEMS, folder / "systems", _LOCK_PORT),
        running_target() as target,
        running_node(source, folder, now_ms=now_ms) as api,
    ):
        yield api, target


def _rows(database: str, statement: str) -> list[Any]:
    """Run a statement, and return the sorted values of its first column."""
    path = _SYSTEMS / f"{database}.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as connection:
        return sorted(row[0] for row in connection.execute(statement))


def _create_tables() -> None:
    person = "(id INTEGER PRIMARY KEY, email TEXT, name TEXT)"
    _rows("erp", "CREATE TABLE invoices (id INTEGER, customer TEXT, amount REAL, due DATE)")
    _rows("erp", f"CREATE TABLE people {person}")
    _rows("erp", "INSERT INTO people VALUES (11, 'ann', 'Ann'), (12, 'bob', 'Bob')")
    _rows("shop", "CREATE TABLE report (id INTEGER)")
    _rows("shop", "INSERT INTO report VALUES (0)")
    for language in LANGUAGES:
        _rows("shop", f"CREATE TABLE booked_{language} (id INTEGER)")
        _rows("shop", f"CREATE TABLE people_{language} {person}")


def _add_invoice(number: int) -> None:
    values = f"{number}, 'Zoë', {number * 2.5}, '2024-03-0{number}'"
    _rows("erp", f"INSERT INTO invoices VALUES ({values})")


def _apply(api: Api, target: Target, *, is_rewritten: bool, query: str = "") -> None:
    """Deploy the processes. Rewritten files are all in language version 2."""
    processes = {
        f"{name}-{language}": (2 if is_rewritten else language, steps)
        for language in LANGUAGES
        for name, steps in _steps(language).items()
    }
    refresh_language = 2 if is_rewritten else 1
    processes[REFRESH] = (refresh_language, _refresh_steps(refresh_language))
    files: dict[str, object] = {
        f"processes/{name}.yaml": {"molecule": language, "process": name, "steps": steps}
        for name, (language, steps) in processes.items()
    }
    connections = {
        "erp": ("sql", {"url": f"sqlite:///{_SYSTEMS}/erp.db"}),
        "shop": ("sql", {"url": f"sqlite:///{_SYSTEMS}/shop.db"}),
        "bank": ("http", {"base_url": target.url}),
    }
    for name, (connector, _) in connections.items():
        files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
    files["environments/test.yaml"] = {
        "environment": "test",
        "connections": {name: settings for name, (_, settings) in connections.items()},
    }
    texts = {path: json.dumps(content) for path, content in files.items()}
    api.call("POST", f"apply?environment=test{query}", {"files": texts})
