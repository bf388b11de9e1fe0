"""Run processes with many kinds of trigger and step, on sources whose every name is a marker.

No process spells out a marker, so a name can only have come from a source.
"""

import json

from tests.cluster.hybrid.harness import Member
from tests.cluster.hybrid.markers import PREFIX
from tests.cluster.hybrid.office import process, run_sql
from tests.cluster.polling import wait_for

ENVIRONMENT = "sources"
MARKERS = {
    "structure": {"table", "broken", "keycolumn", "column"},
    "business_keys": {"file", "queue", "track"},
    "error_messages": {"error"},
    "logs": {"log"},
    "payloads": {"cell", "header", "rowkey"},
}
SUFFIXES = set().union(*MARKERS.values())

_COLUMNS = f"{PREFIX}keycolumn TEXT PRIMARY KEY, {PREFIX}column TEXT"
_ROW = f"'{PREFIX}rowkey', '{PREFIX}cell'"
_SOURCE = f"""
    CREATE TABLE {PREFIX}table_found ({_COLUMNS}); INSERT INTO {PREFIX}table_found VALUES ({_ROW});
    CREATE TABLE {PREFIX}broken_found ({_COLUMNS});
    INSERT INTO {PREFIX}broken_found VALUES ({_ROW});
    CREATE TABLE beds ({_COLUMNS}); INSERT INTO beds VALUES ({_ROW});
    CREATE TABLE charts (id INTEGER PRIMARY KEY, prefix TEXT, {PREFIX}column TEXT);
    INSERT INTO charts VALUES (1, '{PREFIX}', '{PREFIX}cell');"""
# The target rejects the row of one table, which becomes a dead letter.
_TARGET = f"""CREATE TABLE {PREFIX}broken_found ({_COLUMNS} CHECK (length({PREFIX}column) < 2));
    CREATE TABLE charts (id INTEGER PRIMARY KEY, prefix TEXT, {PREFIX}column TEXT);"""

QUERY = {"id": "read", "type": "sql.query", "connection": "db", "statement": "SELECT * FROM charts"}
DESCRIBE = {"id": "describe", "type": "sql.describe", "connection": "db"}
LIST_FILES = {"id": "list", "type": "file.list", "connection": "inbox", "pattern": "*.tsv"}
WATCH_TABLE = {"type": "sql.watch", "connection": "db", "table": "charts", "key": "id"}
WATCH_FILES = {"type": "file.watch", "connection": "inbox", "pattern": "*.csv", "format": "csv"}
WATCH_FILES["after"] = {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}
_LOG = {"id": "note", "type": "log", "message": "${prefix}log"}
_RAISE = {"id": "refuse", "type": "raise", "code": "NO_BED", "message": "${prefix}error"}
_EXTRACT = {"id": "read", "type": "sql.extract", "connection": "db"}
_WRITE = {"id": "write", "type": "sql.write", "connection": "copy"}
_REPLICATE = {"type": "sql.replicate", "connection": "db", "method": "full", "every": "1h"}
_UPSERT = {
    "id": "save",
    "type": "sql.upsert",
    "connection": "copy",
    "table": "charts",
    "match": "id",
}
_PUT = {"id": "put", "type": "queue.put", "queue": "${prefix}queue"}
_TRIGGERED = {
    **process("replica", _EXTRACT, _WRITE, **_REPLICATE, tables=["beds", "*_found"]),
    **process(
        "stalled",
        _EXTRACT,
        _WRITE | {"connection": "missing"},
        **_REPLICATE,
        tables=["*table_found"],
    ),
    **process("rows", _UPSERT, _LOG, _PUT, **WATCH_TABLE, watermark="id", **{"from": "beginning"}),
    **process("lines", _LOG, _RAISE | {"on_error": "dead_letter"}, **WATCH_FILES, per="document"),
    **process("files", _RAISE, **WATCH_FILES | {"pattern": "*.txt"}),
    **process("consumer", _LOG, _RAISE, type="queue", queue="work"),
    **process("scheduled", QUERY, _UPSERT, type="schedule", cron="0 0 1 1 *"),
}
_SUBMITTED = {
    **process("catalog", DESCRIBE),
    **process("folder", LIST_FILES),
    **process("producer", QUERY, _PUT | {"queue": "work", "accept_warnings": ["dropped_change"]}),
    **process("caller", QUERY, {"id": "call", "type": "call", "process": "callee"}),
}


def _name(path: str) -> str:
    return path.removeprefix("processes/").removesuffix(".yaml")


PROCESSES = [_name(path) for path in _TRIGGERED | _SUBMITTED]


def _repository(site: Member) -> dict[str, str]:
    connections = {name: {"url": f"sqlite:///{site.inbox / name}.db"} for name in ("db", "copy")}
    connections["missing"] = {"url": f"sqlite:///{site.inbox}/no/such.db"}
    files = {f"connections/{one}.yaml": f"connection: {one}\nconnector: sql" for one in connections}
    settings = {
        "environment": ENVIRONMENT,
        "record_documents": "on",
        "connections": connections | {"inbox": {"root": str(site.inbox)}},
        "triggers": {_name(path): "on" for path in _TRIGGERED},
    }
    tracked = json.loads(_TRIGGERED["processes/lines.yaml"])
    tracked["options"] = {"track": {"patient": 'prefix & "track"'}}
    return {
        **files,
        **_TRIGGERED,
        **_SUBMITTED,
        **process("callee", _LOG, type="called"),
        "processes/lines.yaml": json.dumps(tracked),
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        f"environments/{ENVIRONMENT}.yaml": json.dumps(settings),
    }


async def plant(hub: Member, site: Member) -> None:
    """Deploy the processes from the hub, and wait until each has run at the site."""
    run_sql(site, "db", _SOURCE)
    run_sql(site, "copy", _TARGET)
    for suffix in ("csv", "txt", "tsv"):  # No deployed trigger moves the last one.
        rows = f"{PREFIX}header,prefix\n{PREFIX}cell,{PREFIX}\n"
        (site.inbox / f"{PREFIX}file.{suffix}").write_text(rows)
    await hub.put(f"/api/v1/environments/{ENVIRONMENT}/sites", {"sites": [site.cluster_name]})
    await hub.deployed(_repository(site), ENVIRONMENT)
    seen = []

    async def is_deployed() -> bool | None:
        seen[:] = [await hub.read(f"environments/{ENVIRONMENT}/rollout")]
        return seen[0]["state"] == "complete" or None

    async def have_run() -> bool | None:
        seen[:] = (await site.read("executions", limit="500"))["items"]
        ran = [one["process"] for one in seen if one["state"] not in ("PENDING", "ASSIGNED")]
        return (set(ran) >= set(PROCESSES) and ran.count("replica") >= 3) or None

    await wait_for(is_deployed, "the rollout", 90, lambda: seen)
    for path in _SUBMITTED:
        body = {"process": _name(path), "input": {}}
        (await site.post("/api/v1/executions", body)).raise_for_status()
    (await site.post(f"/api/v1/triggers/{ENVIRONMENT}/scheduled/fire", {})).raise_for_status()
    await wait_for(have_run, "an execution of each process", 60, lambda: seen)
