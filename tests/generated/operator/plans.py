"""Generate a process, and the events of its life."""

import random
from dataclasses import dataclass

IDS = range(5)
COMMANDS = ("retry", "resume", "redrive", "retry_all", "redrive_all", "repair", "repair_all")
_ROW = {"id": "id", "price": "price"}


def _sql(name, verb, table, **fields):
    return {"id": name, "type": f"sql.{verb}", "connection": "db", "table": table, **fields}


def _statement(name, statement, **fields):
    return {"id": name, "type": "sql.execute", "connection": "db", "statement": statement} | fields


_STOCK = _sql("stock", "insert", "stock", values=_ROW, exactly_once=True)
WRITES = {
    "mirror": [
        _sql("remove", "delete", "mirror", match=["id"], when="price = 0"),
        _sql("mirror", "upsert", "mirror", match=["id"], values=_ROW, when="price > 0"),
    ],
    "pay": [
        {"id": "pay", "type": "http.request", "connection": "bank", "method": "POST", "path": "/"}
        | {"write_kind": "append"}
    ],
    "ledger": [_sql("ledger", "insert", "ledger", exactly_once=True)],
    "lines": [
        _sql("clear", "delete", "lines", match=["id"]),
        {"id": "make", "type": "map", "to": {"all": "[1, 2].{'id': $$.id, 'price': $$.price}"}},
        {"id": "each", "type": "split", "path": "all"},
        _sql("lines", "insert", "lines", exactly_once=True),
    ],
    "total": [
        {"id": "sum", "type": "aggregate", "by": {"id": "0"}, "sum": {"price": "price"}},
        _sql("total", "upsert", "total", match=["id"]),
    ],
    "export": [
        {"id": "all", "type": "combine"},
        {"id": "export", "type": "file.write", "connection": "files", "path": "export.json"},
    ],
    "stock": [_STOCK],
}
_CLEARS = {
    "step": _sql("empty", "delete", "stock", match=["shop"], values={"shop": "1"}),
    "conditional": _sql("empty", "delete", "stock", match=["shop"], values={"shop": "1"})
    | {"when": "true"},
    "declared": _statement("empty", "DELETE FROM stock", write_kind="clear"),
    "procedure": _statement("empty", "INSERT INTO empty_stock VALUES (1)", effect="idempotent"),
}
_READ = {"id": "read", "type": "sql.query", "connection": "db"}
_SOURCES = {
    "events": [],
    "ordered events": [],
    "batches": [],
    "deduplicated batches": [{"id": "new", "type": "dedup", "key": "version"}],
    "file": [_READ | {"statement": "SELECT * FROM source"}],
    "full": [_READ | {"statement": "SELECT * FROM source"}],
    "cursor": [_READ | {"statement": "SELECT * FROM source", "cursor": "version"}],
    "diff": [
        _READ | {"statement": "SELECT id, price FROM source WHERE price > 0"},
        {"id": "changes", "type": "diff", "by": "id"},
        {
            "id": "row",
            "type": "map",
            "to": {"id": "$number(key)", "price": "change = 'removed' ? 0 : value.price"},
        },
    ],
}
"""A price of 0 is a deleted row. A `file` is loaded once, and does not change."""


@dataclass(frozen=True)
class Plan:
    source: str
    writes: tuple
    on_error: str = "fail"
    block: str = ""
    clear: str = "step"
    batch_rows: int = 1000
    events: tuple = ()

    @property
    def is_load(self):
        return any(step["id"] == "read" for step in _SOURCES[self.source])

    def process(self, revision):
        steps = [_CLEARS[self.clear]] if "stock" in self.writes else []
        steps += _SOURCES[self.source]
        for name in self.writes:
            own = [
                step | {"on_error": self.on_error, "retry": {"max": 0}, "timeout": "60s"}
                if "connection" in step
                else step
                for step in WRITES[name]
            ]
            if self.block and name in ("mirror", "pay", "ledger"):
                inner = (
                    {"if": "id >= 0", "then": own} if self.block == "decision" else {"steps": own}
                )
                own = [{"id": f"in-{name}", "type": self.block, **inner}]
            steps += own
        order = {"concurrency": {"by": "id"}} if self.source == "ordered events" else {}
        head = {"molecule": 2, "process": "job", "description": f"revision {revision}"}
        return head | {"trigger": {"type": "manual"}, "options": order, "steps": steps}


def generate(seed):
    draw = random.Random(seed)

    def some(options, *counts):
        return tuple(draw.sample(options, draw.choice(counts)))

    source = draw.choice(list(_SOURCES))
    writes = ("mirror",)
    if source == "full":
        writes = some(("mirror", "stock"), 1, 2) + some(("total", "export"), 0, 1, 1)
    elif source not in ("cursor", "diff"):
        writes = some(("mirror", "pay", "ledger"), 1, 2, 3) + some(("lines",), 0, 0, 1)
    events = []
    for _ in range(draw.randint(2, 4)):
        changes = tuple((id_, draw.randint(0, 3)) for id_ in some(IDS, 1, 2, 3))
        events += [("refuse", (draw.choice(writes), some(IDS, 0, 1, 2, 5)))]
        events += some((("cancel", draw.randint(0, 3)),), 0, 0, 0, 0, 1)
        events += [("change", changes), *some((("refuse", ("", ())), ("redeploy", 0)), 0, 1, 2)]
        for command in some(COMMANDS, 0, 1, 2):
            events += [(command, draw.randrange(100))] * draw.randint(1, 2)
    return Plan(
        source,
        writes,
        draw.choice(("fail", "dead_letter", "fail_document")),
        draw.choice(("", "", "decision", "foreach")),
        draw.choice(list(_CLEARS)),
        draw.choice((2, 1000)),
        tuple(events),
    )
