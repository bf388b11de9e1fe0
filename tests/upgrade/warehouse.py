"""The scenario behind a release's recorded replication, typed checkpoints and dead letters.

Every process writes to a Delta table. The typed rows reach theirs only after the restart, when
their source is gone, so the new table's column types can come only from the node's stored data.
"""

import contextlib
import json
import shutil
import sqlite3
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

import pyarrow as pa
import pyarrow.parquet as pq
from deltalake import DeltaTable, QueryBuilder

from tests.upgrade.single_node import Api, moved_to, running_node, wait_for

STORED: Final = ("data", "systems")
SIZES: Final = {"short": 3, "long": 1_200}
"""A checkpoint holds a short list as documents, and a long one in batches."""
REFUSED: Final = (1, 2)
HASH_KEY: Final = "dummy-key-for-tests"

_SYSTEMS: Final = Path("/tmp/molecule-upgrade-systems")
"""The same in every run, because a replication starts again if its target's URL changes."""
_LOCK_PORT: Final = 19_473
_SCHEMA: Final = pa.schema(
    {
        "id": pa.int64(),
        "amount": pa.decimal128(24, 4),
        "day": pa.date32(),
        "at": pa.timestamp("us", "UTC"),
        "photo": pa.binary(),
    }
)
_SOURCE: Final = f"""
CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT, email TEXT, ssn TEXT, revision INTEGER);
INSERT INTO customers VALUES
  (1, 'Ada', 'mail-1', 'secret', 1), (2, 'Bob', 'mail-2', 'secret', 2),
  (3, 'Zoë', 'mail-3', 'secret', 3);
CREATE TABLE checked (id INTEGER CHECK (id NOT IN {REFUSED}));
CREATE TABLE seen (id INTEGER);
"""
_CHANGES: Final = """
DELETE FROM customers WHERE id = 1;
UPDATE customers SET name = 'Robert', revision = 4 WHERE id = 2;
INSERT INTO customers VALUES (4, 'Dan', 'mail-4', 'secret', 5);
DROP TABLE checked;
CREATE TABLE checked (id INTEGER);
"""
_REPLICATE: Final = {
    "type": "sql.replicate",
    "connection": "source",
    "tables": ["customers"],
    "method": "cursor",
    "cursor": "revision",
    "exclude": ["ssn"],
    "hash": ["email"],
}
_WRITE: Final = {"id": "write", "type": "delta.write", "connection": "lake", "timeout": "2m"}
_INSERT: Final = {
    "id": "check",
    "type": "sql.insert",
    "connection": "source",
    "values": {"id": "id"},
    "timeout": "60s",
}
_OBSTACLES: Final[dict[str, dict[str, Any]]] = {
    "waiting": {**_INSERT, "table": "seen", "retry": {"max": 20, "first": "9m", "cap": "9m"}},
    "refused": {**_INSERT, "table": "checked", "on_error": "dead_letter"},
}


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    systems = folder / "systems"
    (systems / "lake").mkdir(parents=True)
    _execute(systems, _SOURCE)
    for size in SIZES:
        pq.write_table(pa.Table.from_pylist(typed_rows(size), _SCHEMA), systems / f"{size}.parquet")
    with _running(source, folder) as api:
        _apply(api)
        for size in SIZES:
            api.wait_for_state(_submit(api, f"refused-{size}"), "COMPLETED")
        wait_for(lambda: _replication_states(api) == ["replicating"], "the first load")
        with contextlib.closing(sqlite3.connect(_SYSTEMS / "source.db")) as database:
            database.execute("BEGIN IMMEDIATE")  # The lock makes the inserts wait to retry.
            waiting = [_submit(api, f"waiting-{size}") for size in SIZES]
            for execution in waiting:
                api.wait_for_state(execution, "WAITING")
    for size in SIZES:
        (systems / f"{size}.parquet").unlink()
        shutil.rmtree(systems / f"lake/refused_{size}")
    return {"waiting": waiting}


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Change the source, redrive the dead letters, and wait for all writes. Nothing is deployed."""
    _execute(folder / "systems", _CHANGES)
    with _running(source, folder, facts["restart_at_ms"]) as api:
        api.finalize()
        paths = sorted(f"deadletters/{each['id']}" for each in api.get("deadletters")["items"])
        dead_letters = [api.get(path) for path in paths]
        for path in paths:
            api.wait_for_state(api.call("POST", f"{path}/redrive", {})["redriven_as"], "COMPLETED")
        for execution in facts["waiting"]:
            api.wait_for_state(execution, "COMPLETED")
        wait_for(lambda: rows_of(_SYSTEMS, "customers")[-1]["id"] == 4, "the changes")
    tables = sorted(path.parent for path in folder.glob("systems/lake/*/_delta_log"))
    columns = {
        path.name: {
            field.name: json.loads(field.to_json())["type"]
            for field in DeltaTable(path).schema().fields
        }
        for path in tables
    }
    return {"dead_letters": dead_letters, "columns": columns}


def typed_rows(size: str) -> list[dict[str, Any]]:
    """Return the source rows, whose amounts do not fit a float and whose bytes are not UTF-8."""
    return [
        {
            "id": number,
            "amount": Decimal("12345678901234567.8900") + number,
            "day": date(2024, 2, 28) + timedelta(days=number),
            "at": datetime(2024, 3, 31, 1, 30, 0, number, UTC),
            "photo": b"\xff\x00" + number.to_bytes(2),
        }
        for number in range(SIZES[size])
    ]


def rows_of(systems: Path, table: str) -> list[dict[str, Any]]:
    """Return the rows of a Delta table, by ID."""
    query = QueryBuilder().register("target", DeltaTable(systems / "lake" / table))
    return pa.table(query.execute("SELECT * FROM target ORDER BY id").read_all()).to_pylist()


@contextlib.contextmanager
def _running(source: Path, folder: Path, now_ms: int | None = None) -> Iterator[Api]:
    """Run the node while `folder/systems` is at the path that its connections name."""
    with (
        moved_to(_SYSTEMS, folder / "systems", _LOCK_PORT),
        running_node(source, folder, now_ms=now_ms, variables={"HASH_KEY": HASH_KEY}) as api,
    ):
        yield api


def _execute(systems: Path, script: str) -> None:
    with contextlib.closing(sqlite3.connect(systems / "source.db")) as database:
        database.executescript(script)


def _submit(api: Api, process: str) -> str:
    return api.call("POST", "executions", {"process": process, "input": {}})["execution"]


def _replication_states(api: Api) -> list[str]:
    return [table["state"] for table in api.get("replications/test/replicate")["tables"]]


def _apply(api: Api) -> None:
    read = {
        "id": "read",
        "type": "file.read",
        "connection": "files",
        "format": "parquet",
        "timeout": "60s",
    }
    steps: dict[str, object] = {
        f"{name}-{size}": [
            {**read, "path": f"{size}.parquet"},
            obstacle,
            {**_WRITE, "table": f"{name}_{size}", "mode": "append"},
        ]
        for name, obstacle in _OBSTACLES.items()
        for size in SIZES
    }
    steps["replicate"] = [{"id": "read", "type": "sql.extract", "connection": "source"}, _WRITE]
    connections = {
        "source": ("sql", {"url": f"sqlite:///{_SYSTEMS}/source.db", "hash_key": "env:HASH_KEY"}),
        "files": ("file", {"root": str(_SYSTEMS)}),
        "lake": ("delta", {"url": f"{_SYSTEMS}/lake"}),
    }
    api.apply("test", steps, triggers={"replicate": _REPLICATE}, connections=connections)
