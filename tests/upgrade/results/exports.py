"""Generate processes that copy typed rows to a file, a request or a table that they create."""

import itertools
from typing import Any, Final

from tests.upgrade.results.typed_writes import LONG_LIST, with_source
from tests.upgrade.results.workloads import Job, Workload

_SUFFIXES: Final = {"csv": "csv", "json": "json", "excel": "xlsx", "parquet": "parquet"}
_NO_RESULT: Final = {"id": "done", "type": "stop"}
_MAPPING: Final = {
    "id": "id",
    "amount": "net",
    "gross": "$mul(net, 1.19)",
    "twice": "quantity * 2",
    "half": "weight / 2",
    "day": "day",
    "at": "utc",
}


def workload(seed: int) -> Workload:
    """Send a query's rows to each destination, unchanged and mapped, in a short and a long list."""
    result, _ = with_source(f"exports-{seed}", seed)
    result.add_connection("api", "http")
    # Excel holds 15 digits, so longer integers have their own job.
    result.sql["db"] += "UPDATE source SET big = big / 10000;"
    lists = [("unchanged", 3), ("mapped", 3), (("mapped", "unchanged")[seed % 2], LONG_LIST)]
    for destination, (shape, count) in itertools.product(("table", "request", *_SUFFIXES), lists):
        name = f"t{len(result.jobs)}"
        steps = [
            _query(f"SELECT * FROM source WHERE id <= {count} ORDER BY id"),
            *([{"id": "row", "type": "map", "to": _MAPPING}] if shape == "mapped" else []),
            *_write(destination, name),
            _NO_RESULT,
        ]
        result.add_process(name, steps=steps)
        title = f"{result.name}/{destination}/{name}: {count} {shape}"
        result.jobs.append(Job(title, name, tables=name))
    name = "long-integer"
    steps = [_query("SELECT 1234567890123456789 AS id"), *_write("excel", name), _NO_RESULT]
    result.add_process(name, steps=steps)
    result.jobs.append(Job(f"{result.name}/{name}", name, tables=name))
    return result


def _query(statement: str) -> dict[str, Any]:
    return {"id": "read", "type": "sql.query", "connection": "db", "statement": statement}


def _write(destination: str, name: str) -> list[dict[str, Any]]:
    combine, write = {"id": "all", "type": "combine"}, {"id": "write", "timeout": "2m"}
    if destination == "table":
        return [write | {"type": "sql.insert", "connection": "db", "table": name, "create": True}]
    if destination == "request":
        return [combine, write | {"type": "http.request", "connection": "api", "method": "POST"}]
    path = f"{name}.{_SUFFIXES[destination]}"
    return [
        combine | {"format": destination},
        write | {"type": "file.write", "connection": "files", "path": path, "format": "bytes"},
    ]
