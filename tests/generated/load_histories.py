"""Generate the life of a recurring load between two SQLite databases, and check what arrives.

The model is a set of row versions. After an undisturbed run, each current one must have been
delivered, filtered or handled, or be a dead letter.
"""

import json
import random
import sqlite3
from collections import defaultdict
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from molecule.config import Limits
from molecule.model.encoding import payload
from tests.fakes.batched_execution import BATCH_SIZES
from tests.fakes.load_history import LoadHistory

_SCHEMA = """
PRAGMA synchronous = OFF;
CREATE TABLE source (id INTEGER PRIMARY KEY, version INTEGER, price TEXT, photo BLOB);
CREATE TABLE target (id INTEGER, version INTEGER {unique}, price TEXT, photo BLOB);
CREATE TABLE refused (id INTEGER);
CREATE TRIGGER refuse BEFORE INSERT ON target WHEN new.id IN (SELECT id FROM refused)
BEGIN SELECT RAISE(ABORT, 'the row is refused'); END;
"""
_COLUMNS = ("id", "version", "price", "photo")
_IDS = range(12)
_TRACKING = {
    "none": [],
    "cursor": [],
    "diff": [
        {"id": "changes", "type": "diff", "by": "id"},
        {"id": "present", "type": "filter", "if": "change != 'removed'"},
        {"id": "row", "type": "map", "to": {name: f"value.{name}" for name in _COLUMNS}},
    ],
    "dedup": [{"id": "new", "type": "dedup", "key": "version"}],
}
_SHAPING = {
    "map": {"type": "map", "to": {name: name for name in _COLUMNS}},
    "sort": {"type": "sort", "by": [{"by": "version", "order": "descending"}]},
    "filter": {"type": "filter", "if": "id != 3"},
}
_WRITES = {
    "upsert": {"type": "sql.upsert", "match": ["version"]},
    "keyed upsert": {"type": "sql.upsert", "match": ["version"], "exactly_once": True},
    "keyed insert": {"type": "sql.insert", "exactly_once": True},
}
_CATCH = [{"steps": [{"id": "note", "type": "log", "message": "caught"}]}]
_BLOCKS = {
    "none": lambda write: write,
    "decision": lambda write: {"type": "decision", "if": "id >= 0", "then": [write]},
    "foreach": lambda write: {"type": "foreach", "size": 3, "steps": [write]},
    "try": lambda write: {"type": "try", "body": [write], "catch": _CATCH},
    "try each": lambda write: {"type": "try", "each": True, "body": [write], "catch": _CATCH},
}


@dataclass(frozen=True)
class Plan:
    """A process, and the events that happen to it, each with its row ids or crash points."""

    tracking: str
    shaping: str
    write: str
    block: str
    on_error: str
    size: int
    events: tuple

    def process(self):
        read = {"id": "read", "type": "sql.query", "connection": "db"}
        read["statement"] = "SELECT * FROM source ORDER BY id"
        read |= {"cursor": "version"} if self.tracking == "cursor" else {}
        write = {"id": "write", "connection": "db", "table": "target", "on_error": self.on_error}
        block = {"id": "block"} | _BLOCKS[self.block](write | _WRITES[self.write])
        steps = [read, *_TRACKING[self.tracking], {"id": "shape"} | _SHAPING[self.shaping], block]
        return f"steps: {json.dumps(steps)}\n"


def generate(seed):
    draw = random.Random(seed)

    def some(options, *counts):
        return tuple(sorted(draw.sample(options, draw.choice(counts))))

    events = [("change", some(_IDS, 1, 5, 9))]
    for _ in range(draw.randint(2, 4)):
        events += [
            ("refuse", some(_IDS, 0, 1, 3)),
            (draw.choice(("run", "retry", "retry", "redrive")), some(range(14), 0, 0, 1, 2)),
            (draw.choice(("change", "change", "delete")), some(_IDS, 0, 1, 3)),
        ]
    events += [("refuse", ()), ("retry", ()), ("redrive", ()), ("run", ())]
    on_error = ("fail", "fail", "fail", "dead_letter", "fail_document", "drop")
    options = (_TRACKING, _SHAPING, _WRITES, _BLOCKS, on_error, BATCH_SIZES)
    return Plan(*(draw.choice(list(one)) for one in options), tuple(events))


class _Player:
    """Plays the events of a plan. Its methods raise `AssertionError` at a wrong result."""

    def __init__(self, plan, path, database):
        self._plan, self._path, self._database = plan, path, database
        self._cluster = LoadHistory()
        self._rows, self._current, self._refused = {}, {}, ()
        self._settled, self._by_origin = set(), defaultdict(set)
        self._dead_letters, self._failed = [], None
        self._behind_position = set()
        """The versions that an undisturbed run has read, which need not come again."""

    async def change(self, ids):
        for number in ids:
            version = self._current[number] = len(self._rows) + 1
            row = self._rows[version] = (number, version, f"{version}.10", bytes([255, version]))
            self._database.execute("REPLACE INTO source VALUES (?, ?, ?, ?)", row)

    async def delete(self, ids):
        for number in ids:
            self._current.pop(number, None)
            self._database.execute("DELETE FROM source WHERE id = ?", (number,))

    async def refuse(self, ids):
        self._refused = ids
        self._database.execute("DELETE FROM refused")
        self._database.executemany("INSERT INTO refused VALUES (?)", zip(ids))

    async def retry(self, crashes):
        await self.run(crashes, self._failed)

    async def run(self, crashes, retry_of=None):
        plan, load = self._plan, self._load(retry_of)
        outcome, written = await self._execute(load, crashes)
        self._failed = load if outcome.state == "FAILED" else None
        # A cursor reads the rows at its saved value again.
        repeated = written & self._behind_position - {max(self._behind_position, default=0)}
        assert plan.tracking == "none" or not repeated, f"versions {repeated} came again"
        wanted = {v for n, v in self._current.items() if n != 3 or plan.shaping != "filter"}
        if not self._refused and outcome.state == "COMPLETED":
            kept = {document.value["version"] for _, document, _ in self._dead_letters}
            missing = wanted - self._settled - kept
            assert not missing, f"versions {missing} are lost"
            self._behind_position = wanted

    async def redrive(self, crashes):
        letters, self._dead_letters = self._dead_letters, []
        for origin, document, step in letters:
            load = self._load(origin)
            load.input, load.begins_at = payload.encode_documents([document]), step
            await self._execute(load, crashes)
            version = document.value["version"]
            assert self._refused or version in self._settled, f"the redrive lost version {version}"

    def _load(self, retry_of):
        connections = {"db": ("sql", f"{{url: 'sqlite:///{self._path}'}}")}
        limits = Limits(batch_rows=self._plan.size)
        process = self._plan.process()
        return self._cluster.load(process, connections, limits=limits, retry_of=retry_of)

    async def _execute(self, load, crashes):
        plan, messages = self._plan, count()
        load.die_at(lambda _: next(messages) in crashes, before=True)
        outcome = await load.outcome()
        # A retry cannot tell which changes it has inserted if the source has changed again.
        is_refused = load.origin and load.node.ended.error_code == "source_changed"
        may_fail = self._refused or (
            is_refused and (plan.tracking, plan.write) == ("diff", "keyed insert")
        )
        assert may_fail or outcome.state == "COMPLETED", f"the load failed: {outcome.error}"
        rows = self._database.execute("DELETE FROM target RETURNING *").fetchall()
        earlier = self._by_origin[load.origin or load.name]
        for row in rows:
            assert row == self._rows[row[1]], f"{self._rows[row[1]]} arrived as {row}"
            assert plan.write != "keyed insert" or row not in earlier, f"{row} was inserted twice"
            earlier.add(row)
        written = {row[1] for row in rows}
        self._settled |= written
        if plan.on_error == "drop":
            self._settled |= {self._current.get(number) for number in self._refused}
        self._dead_letters += [(load, document, step) for document, step, _ in outcome.dead_letters]
        return outcome, written


async def check(plan):
    """Return the first wrong result of a plan, or None."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "load.db")
        with closing(sqlite3.connect(path, isolation_level=None)) as database:
            database.executescript(_SCHEMA.format(unique="UNIQUE" * ("upsert" in plan.write)))
            player = _Player(plan, path, database)
            for number, (event, argument) in enumerate(plan.events, 1):
                try:
                    await getattr(player, event)(argument)
                except AssertionError as error:
                    return f"event {number} ({event}): {error}"
    return None


async def report(plan, problem):
    """Remove the events that a failure does not need, and describe the rest."""
    for at in reversed(range(len(plan.events))):
        shorter = replace(plan, events=plan.events[:at] + plan.events[at + 1 :])
        if remaining := await check(shorter):
            plan, problem = shorter, remaining
    return f"{problem}\n  {plan}\n"
