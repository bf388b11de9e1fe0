"""Generate a process, and the events of its life."""

import random
from dataclasses import dataclass, replace

IDS = range(5)
COMMANDS = ("retry", "resume", "redrive", "retry_all", "redrive_all", "repair", "repair_all")
COLUMNS = ("id", "price", "version", "person", "amount", "photo")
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
    "ledger": [
        _sql("ledger", "insert", "ledger", values=_ROW | {"version": "version"}, exactly_once=True)
    ],
    "children": [
        _sql("children", "replace", "children", where={"id": "id"})
        | {"children": "[1, 2].{'price': $$.price}"}
    ],
    "copy": [_sql("copy", "replace", "copy", values=_ROW)],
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
        {"id": "export", "type": "file.write", "connection": "files", "path": "export.json"}
        | {"if_incomplete": "replace"},
    ],
    "stock": [_STOCK],
}
ARCHIVES = {
    "upsert": _sql("archive", "upsert", "archive", match=["version"]),
    "keyed upsert": _sql("archive", "upsert", "archive", match=["version"], exactly_once=True),
    "keyed insert": _sql("archive", "insert", "archive", exactly_once=True),
}
"""The ways to write the target `archive`, which takes each version of a row with all columns."""
_SHAPING = {
    "": [],
    "map": [{"id": "shape", "type": "map", "to": {name: name for name in COLUMNS}}],
    "sort": [{"id": "shape", "type": "sort", "by": [{"by": "version", "order": "descending"}]}],
    "filter": [{"id": "shape", "type": "filter", "if": "id != 3"}],
}
_CATCH = [{"steps": [{"id": "note", "type": "log", "message": "caught"}]}]
_BLOCKS = {
    "decision": lambda steps: {"type": "decision", "if": "id >= 0", "then": steps},
    "foreach": lambda steps: {"type": "foreach", "steps": steps},
    "foreach 3": lambda steps: {"type": "foreach", "size": 3, "steps": steps},
    "try": lambda steps: {"type": "try", "each": False, "body": steps, "catch": _CATCH},
    "try each": lambda steps: {"type": "try", "each": True, "body": steps, "catch": _CATCH},
}
_CLEARS = {
    "step": _sql("empty", "delete", "stock", match=["shop"], values={"shop": "1"}),
    "conditional": _sql("empty", "delete", "stock", match=["shop"], values={"shop": "1"})
    | {"when": "true"},
    "declared": _statement("empty", "DELETE FROM stock", write_kind="clear"),
    "procedure": _statement("empty", "INSERT INTO empty_stock VALUES (1)", effect="idempotent"),
}
_READ = {"id": "read", "type": "sql.query", "connection": "db"}
_ALL = _READ | {"statement": "SELECT * FROM source"}
_DEDUP = {"id": "new", "type": "dedup", "key": "version"}
_DIFF = {"id": "changes", "type": "diff", "by": "id"}
_CHANGED_ROW = {
    "id": "row",
    "type": "map",
    "to": {"id": "$number(key)", "price": "change = 'removed' ? 0 : value.price"},
}
_SOURCES = {
    "events": [],
    "ordered events": [],
    "batches": [],
    "deduplicated batches": [_DEDUP],
    "outbox": [],
    "watched changes": [],
    "watched exports": [_DIFF, _CHANGED_ROW],
    "file": [_ALL],
    "full": [_ALL],
    "cursor": [_ALL | {"cursor": "version"}],
    "bookmark": [
        _READ
        | {"statement": "SELECT * FROM source WHERE version > :last ORDER BY version"}
        | {"parameters": {"last": "$variables.last"}},
        {"id": "mark", "type": "variable.set", "set": {"last": "version"}},
    ],
    "dedup": [_ALL, _DEDUP],
    "diff": [
        _READ | {"statement": "SELECT id, price, person FROM source WHERE price > 0"},
        _DIFF,
        _CHANGED_ROW,
    ],
    "diff of versions": [
        _ALL,
        _DIFF,
        {"id": "present", "type": "filter", "if": "change != 'removed'"},
        {"id": "row", "type": "map", "to": {name: f"value.{name}" for name in COLUMNS}},
    ],
}
"""A price of 0 is a deleted row. A `file` is loaded once, and does not change."""
INCREMENTAL = ("cursor", "bookmark", "dedup", "diff", "diff of versions", "watched exports")
_WATCH = {"type": "file.watch", "connection": "files", "pattern": "*.jsonl", "format": "json_lines"}
_WATCH |= {"stable_for": "0s", "if_duplicate": "run", "if_same_name": "newest"}
_WATCH |= {"after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}}}
_TRIGGERS = {
    "outbox": {"type": "sql.watch", "connection": "db", "table": "outbox", "key": "version"},
    "watched changes": _WATCH,
    "watched exports": _WATCH,
}


@dataclass(frozen=True)
class Plan:
    source: str
    writes: tuple
    on_error: str = "fail"
    """Empty for the product's default."""
    block: str = ""
    clear: str = "step"
    batch_rows: int = 1000
    archive: str = ""
    shaping: str = ""
    is_tracked: bool = False
    events: tuple = ()

    @property
    def is_load(self):
        return any(step["id"] == "read" for step in _SOURCES[self.source])

    @property
    def has_keys(self):
        """Whether every write names the record that it overwrites."""
        appends = {"pay", "ledger", "lines", "stock"}.intersection(self.writes)
        return not appends and self.archive != "keyed insert"

    def path(self, write):
        """Return the path of the step that writes to a target."""
        return f"in-{write}/{write}" if self.block else write

    def process(self, revision):
        steps = [_CLEARS[self.clear]] if "stock" in self.writes else []
        steps += _SOURCES[self.source] + _SHAPING[self.shaping]
        settings = {"on_error": self.on_error} if self.on_error else {}
        settings |= {"retry": {"max": 0}, "timeout": "60s"}
        for name in self.writes:
            own = [
                step | settings if "connection" in step else step
                for step in WRITES.get(name) or [ARCHIVES[self.archive]]
            ]
            if self.block and name in ("mirror", "pay", "ledger", "archive"):
                own = [{"id": f"in-{name}", **_BLOCKS[self.block](own)}]
            steps += own
        options = {"concurrency": {"by": "id"}} if self.source == "ordered events" else {}
        options |= {"track": {"person": "person"}} if self.is_tracked else {}
        head = {"molecule": 2, "process": "job", "description": f"revision {revision}"}
        if self.source == "bookmark":
            head["variables"] = {"last": {"initial": -1, "persist": True}}
        trigger = _TRIGGERS.get(self.source, {"type": "manual"})
        return head | {"trigger": trigger, "options": options, "steps": steps}


class Draw(random.Random):
    def some(self, options, *counts):
        return tuple(self.sample(options, self.choice(counts)))

    def rarely(self, event):
        return [event] if self.random() < 0.2 else []


def generate(seed):
    draw = Draw(seed)
    plan = _archive_plan(draw) if seed % 5 == 4 else _plan(draw)
    events = []
    for _ in range(draw.randint(2, 4)):
        changes = tuple((id_, draw.randint(0, 3)) for id_ in draw.some(IDS, 1, 2, 3))
        events += [("refuse", (draw.choice(plan.writes), draw.some(IDS, 0, 1, 2, 5)))]
        events += draw.rarely(("cancel", draw.randint(0, 3)))
        events += draw.rarely(("crash", draw.some(range(8), 1, 2)))
        if plan.source.startswith("watched"):
            events += draw.rarely(("garble", changes[0][0]))
        if plan.archive:
            events += draw.rarely(("delete", draw.choice(IDS)))
        events += [("change", changes)]
        events += draw.some((("refuse", ("", ())), ("redeploy", 0)), 0, 1, 2)
        if plan.is_tracked:
            events += draw.rarely(("erase", draw.choice(IDS)))
        for command in draw.some(COMMANDS, 0, 1, 2):
            events += [(command, draw.randrange(100))] * draw.randint(1, 2)
    return replace(plan, events=tuple(events))


def _plan(draw):
    source = draw.choice([one for one in _SOURCES if one != "diff of versions"])
    writes = ("mirror",)
    if source == "full":
        writes = draw.some(("mirror", "stock"), 1, 2)
        writes += draw.some(("total", "export", "copy"), 0, 1, 1)
    elif source not in INCREMENTAL:
        writes = draw.some(("mirror", "pay", "ledger"), 1, 2, 3)
        writes += draw.some(("lines", "children"), 0, 0, 1)
    return Plan(
        source,
        writes,
        draw.choice(("fail", "dead_letter", "fail_document")),
        draw.choice(("", "", "decision", "foreach")),
        draw.choice(list(_CLEARS)),
        draw.choice((2, 1000)),
        is_tracked=draw.random() < 0.5,
    )


def _archive_plan(draw):
    return Plan(
        draw.choice(("full", "cursor", "bookmark", "dedup", "diff of versions")),
        ("archive",),
        draw.choice(("fail", "fail", "fail", "dead_letter", "fail_document", "drop")),
        draw.choice(("", *_BLOCKS)),
        batch_rows=draw.choice((1, 2, 7, 1000)),
        archive=draw.choice(list(ARCHIVES)),
        shaping=draw.choice(list(_SHAPING)),
    )
