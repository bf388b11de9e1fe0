"""The triggers, writes, options and neutral steps from which jobs are drawn."""

from dataclasses import dataclass

RECORDS = range(4)
FIELDS = ("id", "price", "stock", "version", "gone")
_VALUES = "{'id': id, 'price': price, 'stock': stock}"
_BODY = "${" + _VALUES + "}"


@dataclass(frozen=True)
class Feed:
    """A way in which changes reach a process."""

    trigger: dict
    sends_lists: bool = False
    """True if the steps take the rows of an input together, and not as separate messages."""


_WATCH = {"type": "file.watch", "connection": "files", "pattern": "*.jsonl", "format": "json_lines"}
_WATCH |= {"stable_for": "0s", "if_same_name": "newest"}
_WATCH |= {"after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}}
_OUTBOX = {"type": "sql.watch", "connection": "db", "table": "outbox", "key": "number"}
BROKERS = {
    "nats": ({"subject": "s"}, {"servers": ["127.0.0.1:1"], "tls": "off"}),
    "kafka": ({"topics": ["s"]}, {"servers": ["127.0.0.1:1"], "tls": "off"}),
    "mqtt": ({"topics": ["s"]}, {"url": "mqtt://127.0.0.1:1", "tls": "off"}),
    "redis": ({"stream": "s"}, {"url": "redis://127.0.0.1:1", "tls": "off"}),
    "amqp": ({"queue": "s"}, {"url": "amqp://127.0.0.1:1", "tls": "off"}),
}
"""The settings of each trigger and of its connection, which is never opened."""
FEEDS = {
    "submissions": Feed({"type": "manual"}),
    "lists": Feed({"type": "manual"}, sends_lists=True),
    "webhook": Feed({"type": "http.listen", "path": "/job", "reply": "accepted"}),
    "files": Feed(_WATCH, sends_lists=True),
    "file lines": Feed(_WATCH | {"per": "document"}),
    "outbox": Feed(_OUTBOX),
    "outbox batches": Feed(_OUTBOX | {"per": "batch"}, sends_lists=True),
    "queue": Feed({"type": "queue", "queue": "changes"}),
    "schedule": Feed({"type": "schedule", "every": "5s", "late_after": "5s", "missed": "skip"}),
} | {name: Feed({"type": name, "connection": "bus"} | own) for name, (own, _) in BROKERS.items()}


def _sql(name, verb, **fields):
    return {"id": name, "type": f"sql.{verb}", "connection": "db", **fields}


def _http(name, method, path, **fields):
    step = {"id": name, "type": "http.request", "connection": "app"}
    return step | {"method": method, "path": path} | fields


def _read(condition="true", **fields):
    statement = f"SELECT {', '.join(FIELDS)} FROM source WHERE {condition} ORDER BY version"
    return _sql("read", "query", statement=statement, **fields)


DEDUP = {"id": "new", "type": "dedup", "key": "version", "window": "30d"}
POLLS = {
    "all": [_read()],
    "unpaid": [_read("NOT paid")],
    "cursor": [_read(cursor="version")],
    "bookmark": [
        _read("version > :last", parameters={"last": "$variables.last"}),
        {"id": "position", "type": "variable.set", "set": {"last": "version"}},
    ],
    "dedup": [_read(), DEDUP],
    "diff": [
        _read(),
        {"id": "changes", "type": "diff", "by": "id"},
        {"id": "row", "type": "map", "to": {name: f"value.{name}" for name in FIELDS}},
    ],
}
MARK = _sql("mark", "upsert", table="source", match=["id"], values={"id": "id", "paid": "1"})


@dataclass(frozen=True)
class Write:
    """The steps that write a record to the target with the same name."""

    steps: list
    delete: dict | None = None
    merges: bool = False
    """True if a field that the document lacks keeps its value."""
    counted_by: str = ""
    """For an effect, the field whose every value must arrive exactly once."""
    needs: str = ""
    """The step field that gives the write its key."""
    takes_version: bool = False


def _upsert(table, **fields):
    keyed = {"table": table, "match": ["id"]}
    upsert = _sql(table, "upsert", values=_VALUES, **keyed, **fields)
    return Write([upsert], _sql(f"un{table}", "delete", **keyed), merges=True, takes_version=True)


_FILE = {"connection": "files", "path": "out/${id}.json"}
_TABLE = {"table": "rows", "key": "$string(id)"}
_COLUMNS = {name: name for name in ("id", "price", "stock")}
_CUSTOMER = {
    "id": "exists",
    "type": "decision",
    "if": "found.count > 0",
    "then": [_http("update", "PUT", "/customers/${id}", body=_BODY)],
    "else": [_http("create", "POST", "/customers", body=_BODY)],
}
WRITES = {
    "mirror": _upsert("mirror"),
    "exact": _upsert("exact", exactly_once=True),
    "put": Write(
        [_http("put", "PUT", "/put/${id}", body=_BODY)],
        _http("unput", "DELETE", "/put/${id}"),
        takes_version=True,
    ),
    "patch": Write(
        [_http("patch", "PATCH", "/patch/${id}", body=_BODY, effect="idempotent")], merges=True
    ),
    "file": Write(
        [
            {"id": "file", "type": "file.write", "content": _BODY, "on_same_path": "overwrite"}
            | _FILE
        ],
        {"id": "unfile", "type": "file.delete"} | _FILE,
        takes_version=True,
    ),
    "table": Write(
        [{"id": "table", "type": "table.put", "value": _BODY} | _TABLE],
        {"id": "untable", "type": "table.delete"} | _TABLE,
    ),
    "children": Write(
        [
            _sql("children", "replace", table="children", where={"id": "id"})
            | {"children": "[{'price': price, 'stock': stock}]"}
        ]
    ),
    "custom": Write(
        [
            _sql("custom", "execute", statement="REPLACE INTO custom VALUES (:id, :price, :stock)")
            | {"parameters": _COLUMNS, "effect": "idempotent", "record_key": {"custom": "id"}}
        ],
        needs="record_key",
        takes_version=True,
    ),
    "customers": Write(
        [_http("find", "GET", "/customers/${id}", output={"into": "found"}), _CUSTOMER]
    ),
    "pay": Write([_http("pay", "POST", "/pay/${version}")], counted_by="version"),
    "invoice": Write(
        [_http("invoice", "POST", "/invoice/${id}", once_per={"invoice": "id"})],
        counted_by="id",
        needs="once_per",
    ),
    "ledger": Write(
        [
            _sql("ledger", "insert", table="ledger", exactly_once=True)
            | {"values": {"id": "id", "version": "version"}}
        ],
        counted_by="version",
    ),
}
RECEIPT = _sql("receipt", "upsert", table="receipts", match=["id"])
RECEIPT |= {"values": {"id": "id", "number": "$number(sent.number)"}}
"""Stores a part of the response to `invoice`."""

APPROVAL = {"id": "review", "type": "approval", "when": "price > 1"}
APPROVAL |= {"show": {"id": "id", "price": "price"}, "ask_once_per": {"invoice": "id"}}
REJECTED_PRICE = 3


def verify(target):
    """Return the `verify` of an effect."""
    path = f"/{target}/${{{WRITES[target].counted_by}}}"
    return {
        "steps": [_http(f"ask-{target}", "GET", path)],
        "done_if": "status = 200 and body.count > 0",
        "not_done_if": "status = 200 and body.count = 0",
    }


NEUTRAL_STEPS = {
    "lookup": _sql("", "lookup", statement="SELECT :id AS id", parameters={"id": "id"})
    | {"output": {"into": "looked_up"}},
    "get": _http("", "GET", "/rates/${id}", output={"into": "rate"}),
    "log": {"type": "log", "message": "passed"},
    "map": {"type": "map", "to": {name: name for name in FIELDS}},
    "set": {"type": "set", "set": {"seen": "true"}},
    "filter": {"type": "filter", "if": "id > 0"},
    "wait": {"type": "wait", "for": "3s"},
}
_TRIGGER = "$count($keys($trigger))"  # A submission has no `$trigger`.
TRIGGER_READERS = {
    "log-trigger": {"type": "log", "message": "fields: ${" + _TRIGGER + "}"},
    "set-trigger": {"type": "set", "set": {"trigger_fields": _TRIGGER}},
    "get-trigger": _http("", "GET", "/rates/0", output="keep")
    | {"query": {"size": "${" + _TRIGGER + "}"}},
    "plug-in-trigger": {"type": "note", "value": _TRIGGER},
}
"""Neutral steps that read `$trigger`, without passing it to a read or a write."""
_NOTE = {"id": "note", "type": "log", "message": "noted"}
BLOCKS = {
    "decision": lambda steps: {"type": "decision", "if": "id > 0", "then": steps},
    "foreach": lambda steps: {"type": "foreach", "steps": steps},
    "foreach 2": lambda steps: {"type": "foreach", "size": 2, "steps": steps},
    "branch": lambda steps: {"type": "branch", "paths": {"first": [_NOTE], "second": steps}},
    "try": lambda steps: BLOCKS["try each"](steps) | {"each": False},
    "try each": lambda steps: {"type": "try", "body": steps, "catch": [{"steps": [_NOTE]}]},
    "call": lambda _: {"type": "call", "process": "child"},
    "dispatch": lambda _: {"type": "dispatch", "process": "child"},
    "dispatch and wait": lambda _: {"type": "dispatch", "process": "child", "wait": True},
}
OPTIONS = {
    "concurrency": ({"by": "id"}, {"by": "'all'", "limit": 3}),
    "overlap": ("queue", "skip"),
    "outage_wait": ("0s", "1h"),
    "track": ({"record": "id"},),
    "failover": ("resume", "restart"),
    "priority": (5,),
    "dedup_window": ("7d",),
    "max_failed": (0,),
}
"""Values that must not change the result. `overlap: allow` gives the order up, so it is absent."""
