"""Connect the processes of `tests/generated` to PostgreSQL and HTTP instead of the fake target."""

import functools
import json
from typing import Any, Final

from tests.generated.reference.ordering import all_steps, nested_lists
from tests.generated.reference.steps import NAMES
from tests.upgrade import releases
from tests.upgrade.results.workloads import Job, Workload, sql_literal

_PROCESSES: Final = 40
_LEFT_OUT: Final = ("wait", "parallel")
"""A `wait` takes a minute, and the writes before a failure in `parallel` depend on timing."""
_TABLES: Final = """
CREATE TABLE written (step text, document jsonb CHECK (document -> 'refused' <> 'true'));
CREATE TABLE source (
    seed integer, id integer, k text, n jsonb, price text, refused boolean, at timestamptz,
    note text, blob bytea, big jsonb, lines jsonb);
"""
_UPGRADED: Final = {
    "$exists(note)": "$exists(note) or $type(note) = 'null'",
    "n * 2": "$type(n) = 'null' ? $require(n, 'n is null') : n * 2",
}
"""The expressions that told null from missing, as the changelog says to rewrite them."""


def workload(release: str, seed: int, *, is_upgraded: bool = False) -> Workload:
    """Return processes from the release's own generator, which later changes cannot alter."""
    cases = _generated(release, seed)
    for before, after in _UPGRADED.items() if is_upgraded else ():
        cases = cases.replace(json.dumps(before), json.dumps(after))
    result = Workload(f"flows-{seed}", sql={"db": _TABLES})
    result.add_connection("db", "sql")
    result.add_connection("api", "http")
    result.files["tables/names.csv"] = "k,name\n" + "".join(f"{k},{v}\n" for k, v in NAMES.items())
    for number, case in json.loads(cases).items():
        types = {step["type"] for step in all_steps(case["steps"])}
        if types & {"cache.find", "cache.clear"} and "cache.add" not in types:
            continue  # A deployment refuses the use of a cache that nothing fills.
        name = f"p{number}"
        rows = sql_literal(json.dumps([row | {"seed": number} for row in case["rows"]]))
        result.sql["db"] += (
            f"INSERT INTO source SELECT * FROM json_populate_recordset(NULL::source, {rows});"
            f"CREATE TABLE {name} (LIKE written INCLUDING ALL);"
        )
        query = f"SELECT * FROM source WHERE seed = {number} ORDER BY id"
        steps = [
            {"id": "read", "type": "sql.query", "connection": "db", "statement": query},
            *case["steps"],
            {"id": "last", "type": "target.put"},
        ]
        if is_upgraded:
            _state_failure_defaults(steps, "fail")
        for step in reversed(list(all_steps(steps))):
            _connect(step, name)
            if step["type"] == "call":
                step["process"] = f"{name}-{step['id']}"
                called = _fields(step.pop("steps"))
                result.add_process(step["process"], trigger={"type": "called"}, **called)
        result.add_process(name, **_fields(steps))
        result.jobs.append(Job(f"{result.name}/{name}", name, tables=name))
    return result


@functools.cache
def _generated(release: str, seed: int) -> str:
    seeds = str(seed * _PROCESSES), str((seed + 1) * _PROCESSES)
    return releases.run(
        releases.shared_source(release), "generate_processes.py", *seeds, *_LEFT_OUT
    )


def _state_failure_defaults(steps: list[dict[str, Any]], on_error: str) -> None:
    """Write the settings with which, as the changelog says, a failure stops the other documents."""
    for step in steps:
        step.setdefault("on_error", on_error)
        if step["type"] == "try":
            step.setdefault("each", False)
        inner = {"foreach": "fail_document", "try": "fail", "call": "fail"}
        for nested in nested_lists(step):
            _state_failure_defaults(nested, inner.get(step["type"], on_error))


def _fields(steps: list[dict[str, Any]]) -> dict[str, Any]:
    variables = {"variables": {"total": {"initial": 0}}}
    return {"steps": steps} | (variables if "$variables" in json.dumps(steps) else {})


def _connect(step: dict[str, Any], process: str) -> None:
    """Replace a fake operation by a real one, and keep the step independent of other jobs."""
    kind = step["type"]
    if kind in ("target.tell", "target.put"):
        method = "POST" if kind == "target.tell" else "PUT"
        step.update(type="http.request", connection="api", method=method, path=f"/{step['id']}")
        step["body"] = {"value": "${" + step.get("body", "$") + "}"}
    elif kind in ("target.insert", "target.upsert"):
        values = {"step": f"'{step['id']}'", "document": step.pop("body", "$")}
        step.update(
            type=kind.replace("target", "sql"), connection="db", table=process, values=values
        )
        if kind == "target.upsert":
            step["match"] = list(values)
    elif kind == "target.rows":
        step.update(type="split", path=step.pop("of"))
    elif kind == "foreach":
        step.pop("concurrency", None)
    elif kind == "dedup":
        step["scope"] += process
    elif kind.startswith("table."):
        step["table"] = process
