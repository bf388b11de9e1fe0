"""The scenario behind keys whose expressions release 0.8.0 spelled differently from later ones.

Each process has run on the first three records. A later run reads those again with a fourth, so a
stored key that no longer matches shows as a second effect at the target.
"""

import contextlib
import json
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from tests.upgrade.data_directory import Target, running_target
from tests.upgrade.single_node import Api, moved_to, running_node

STORED: Final = ("data", "systems")

RECORDS: Final = (
    '{"id":1,"suffix":null,"qty":3,"price":1.10,"amount":19.90,"no":1.0,"rate":"1.10"}',
    '{"id":2,"qty":7,"price":0.10,"amount":2500.00,"no":2.00,"rate":"20.00"}',
    '{"id":3,"suffix":"a","qty":2,"price":100.10,"amount":2.0,"no":3,"rate":"0.5"}',
    '{"id":4,"suffix":null,"qty":3,"price":2.20,"amount":0.700,"no":4.0,"rate":"1.50"}',
)
KEYS: Final = {
    "null": 'id & "-" & suffix',
    "string": "id & $string(suffix)",
    "default": 'id & "-" & (suffix ?? "none")',
    "whole": "no",
    "digits": 'id & "-" & amount',
    "product": 'id & "-" & qty * price & "-" & (price - 100) & "-" & $sum([price, 0.2])',
    "third": 'id & "-" & amount / 3 & $string([amount / 3]) & $serialize([amount / 3])',
    "decimal": 'id & "-" & rate & "-" & qty * rate & "-" & rate / 3 & "-" & (rate + price)',
    "mul": 'id & "-" & $mul(price, qty) & "-" & $mul(rate, amount)',
    "text": "$string($)",
    "hash": "$sha256($serialize($))",
    "names": "id & $join($keys($)) & $join($each($, function($v, $k) { $k & $v }))",
    "built": '$serialize({"z": id, "b": suffix, "a": amount}) & $string({"z": id, "a": amount})',
}
CONDITIONS: Final = {
    "fallback": '"p-" & (suffix ?? id)',
    "exists": 'id & "-" & $exists(suffix)',
    "equal": 'id & "-" & (suffix = null)',
    "unequal": 'id & "-" & (suffix != "a")',
}
"""Keys that could not tell some records apart, so that they cannot be kept."""

_SYSTEMS: Final = Path("/tmp/molecule-upgrade-spelled-keys")
_LOCK_PORT: Final = 19_479
_TYPED: Final = {"id": "typed", "type": "map", "to": {"id": "id"}, "merge": True}
_READ: Final = {"id": "read", "type": "file.read", "connection": "disk"}
_SOURCES: Final[dict[str, list[dict[str, Any]]]] = {
    "input": [{"id": "each", "type": "split", "path": "records"}],
    "file": [{**_READ, "path": "records.jsonl", "format": "json_lines"}],
}


def _post(name: str, record: str = "id", **fields: object) -> dict[str, Any]:
    request = {"id": "send", "type": "http.request", "connection": "bank", "method": "POST"}
    return {**request, "path": f"/{name}/${{{record}}}", "body": {"pay": True}, **fields}


def _keyed_steps(store: str, name: str, key: str) -> list[dict[str, Any]]:
    changes = {"id": "changes", "type": "diff"}
    match store:
        case "once":
            return [_post(name, once_per={name: key})]
        case "dedup":
            claim = {"id": "new", "type": "dedup", "key": key, "scope": name, "window": "7d"}
            return [claim, _post(name)]
        case "diff":
            return [{**changes, "by": key}, _post(name, "value.id")]
        case "compare":
            return [{**changes, "by": "id", "compare": key}, _post(name, "value.id")]
    return [_post(name, effect_key=key)]


def sending() -> dict[str, list[dict[str, Any]]]:
    """Return the steps of each process that posts a record under the process's name."""
    processes = {}
    typed = {**_TYPED, "types": {"rate": "decimal"}}
    for store in ("once", "dedup", "diff", "compare", "effect"):
        for case, key in KEYS.items():
            mapped = {"id": "name", "type": "map", "to": {"id": "id", "ref": key, "note": "note"}}
            for name, steps, own_key in (
                (f"{store}-{case}", [], key),
                (f"{store}-mapped-{case}", [mapped], "ref"),
            ):
                first = _SOURCES["file" if store in ("dedup", "diff") else "input"]
                processes[name] = [*first, typed, *steps, *_keyed_steps(store, name, own_key)]
        name = f"{store}-unnamed"
        processes[name] = [
            *_SOURCES["input"],
            {"id": "first", "type": "map", "to": {"id": "id", "s": "suffix", "t": "qty * price"}},
            {"id": "second", "type": "map", "to": {"t": "t", "id": "id", "u": 's & "/" & t'}},
            *_keyed_steps(store, name, "$string($)"),
        ]
    # A request that counts as different from the stored one fails its execution.
    strict = {"if_request_differs": "fail", "on_error": "fail"}
    for source, first in _SOURCES.items():
        for kind, body in (("template", {"z": "${id}", "a": "${amount}"}), ("whole", None)):
            name = f"same-{source}-{kind}"
            post = _post(name, once_per={name: "id"}, **strict) | {"body": body}
            processes[name] = [*first, {k: v for k, v in post.items() if v is not None}]
    return processes


def _processes() -> dict[str, dict[str, Any]]:
    book = {
        "id": "book",
        "type": "sql.execute",
        "connection": "shop",
        "statement": "INSERT INTO booked VALUES (:id)",
        "parameters": {"id": "id"},
        "exactly_once": True,
        "effect_key": KEYS["null"] + ' & "-" & amount',
    }
    lines = {
        "source": {"table": "lines"},
        "target": {"table": "totals"},
        "match": {"code": "code"},
        "fields": {"code": "code", "total": "qty * price", "third": "price / 3"},
    }
    sync = {"id": "sync", "type": "sync", "source": "erp", "target": "shop"}
    hook = {"type": "http.listen", "path": "/hook", "method": "POST", "dedup": KEYS["hash"]}
    steps = sending() | {
        "book": [*_SOURCES["input"], book],
        "sync": [{**sync, "records": {"lines": lines}}],
        "submit": [_post("submit")],
    }
    for case, key in CONDITIONS.items():
        steps[f"held-{case}"] = [*_SOURCES["input"], *_keyed_steps("once", case, key)]
    return {name: {"steps": one} for name, one in steps.items()} | {
        "hook": {"trigger": hook, "steps": [_post("hook")]}
    }


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what the targets have received."""
    (folder / "systems").mkdir(parents=True)
    with _running(source, folder) as (api, target):
        _rows("erp", "CREATE TABLE lines (id INTEGER PRIMARY KEY, code, qty INTEGER, price REAL)")
        _rows("erp", "INSERT INTO lines VALUES (1, 1, 3, 1.1), (2, 2, 7, 0.1), (3, 3, 10, 0.7)")
        _rows("shop", "CREATE TABLE totals (id INTEGER PRIMARY KEY, code, total REAL, third REAL)")
        _rows("shop", "CREATE TABLE booked (id INTEGER)")
        _rows("shop", "CREATE TABLE updated (code)")
        log = "BEGIN INSERT INTO updated VALUES (new.code); END"
        _rows("shop", f"CREATE TRIGGER log AFTER UPDATE ON totals {log}")
        _apply(api, target)
        sent = _run(api, target, RECORDS[:3])
        for case in CONDITIONS:
            _submit(api, f"held-{case}", _listed(RECORDS[:3]))
        return {"sent": sent}


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Run the stored versions with one more record, and then confirm the keys of the held ones."""
    with _running(source, folder, facts["restart_at_ms"]) as (api, target):
        api.finalize()
        _apply(api, target, "&settings_only=true")
        _rows("erp", "INSERT INTO lines VALUES (4, 4, 3, 2.2)")
        effects, held = _run(api, target, RECORDS), api.held_processes()
        _apply(api, target, comment="# keys: checked\n")
        return {**effects, "held": [held, api.held_processes()]}


def _run(api: Api, target: Target, records: tuple[str, ...]) -> dict[str, Any]:
    (_SYSTEMS / "records.jsonl").write_text("\n".join(records))
    started = [_submit(api, name, _listed(records)) for name in (*sending(), "book")]
    started.append(api.call("POST", "syncs/test/sync/start", {})["execution"])
    for number, record in enumerate(records):
        started.append(_submit(api, "submit", record, key=f"request-{number}"))
        api.call("POST", "/in/test/hook", record.encode())
    for execution in started:
        api.wait_for_state(execution, "COMPLETED")
    requests: dict[str, dict[str, str]] = {}
    for request in target.requests:
        _, name, record = request["path"].split("/")
        assert record not in requests.setdefault(name, {}), request
        requests[name][record] = request["effect_key"]
    return {
        "requests": requests,
        "booked": _rows("shop", "SELECT id FROM booked"),
        "created": _rows("shop", "SELECT code FROM totals"),
        "updated": _rows("shop", "SELECT code FROM updated"),
    }


def _listed(records: tuple[str, ...]) -> str:
    return f'{{"records":[{",".join(records)}]}}'


def _submit(api: Api, process: str, value: str, **headers: str) -> str:
    """Submit JSON text, because a parsed value would lose the digits of its numbers."""
    body = f'{{"process":"{process}","input":{value}}}'.encode()
    return str(api.call("POST", "executions", body, **headers)["execution"])


@contextlib.contextmanager
def _running(source: Path, folder: Path, now_ms: int | None = None) -> Iterator[tuple[Api, Target]]:
    with (
        moved_to(_SYSTEMS, folder / "systems", _LOCK_PORT),
        running_target() as target,
        running_node(source, folder, now_ms=now_ms) as api,
    ):
        yield api, target


def _rows(database: str, statement: str) -> list[Any]:
    path = _SYSTEMS / f"{database}.db"
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as connection:
        return sorted(row[0] for row in connection.execute(statement))


def _apply(api: Api, target: Target, query: str = "", comment: str = "") -> None:
    files: dict[str, object] = {
        f"processes/{name}.yaml": {"molecule": 2, "process": name, **fields}
        for name, fields in _processes().items()
    }
    connections = {
        "erp": ("sql", {"url": f"sqlite:///{_SYSTEMS}/erp.db"}),
        "shop": ("sql", {"url": f"sqlite:///{_SYSTEMS}/shop.db"}),
        "disk": ("file", {"root": str(_SYSTEMS)}),
        "bank": ("http", {"base_url": target.url}),
    }
    for name, (connector, _) in connections.items():
        files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
    files["environments/test.yaml"] = {
        "environment": "test",
        "triggers": {"hook": "on"},
        "connections": {name: settings for name, (_, settings) in connections.items()},
    }
    texts = {path: json.dumps(content) for path, content in files.items()}
    texts |= {path: comment + text for path, text in texts.items() if "/held-" in path}
    api.call("POST", f"apply?environment=test{query}", {"files": texts})
