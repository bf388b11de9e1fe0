"""Play random events on a replication. Every target must then equal the transformed source."""

import hmac
import json
import re
from collections import Counter
from itertools import count
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pyarrow.parquet as pq

from tests.connectors.replicating import HASH_KEY
from tests.fakes.node_side import OwnerDied
from tests.generated.replication import steps
from tests.generated.replication.stage import staged
from tests.generated.replication.systems import LOCAL, plain

_EVENTS = {
    "insert": 10, "update": 14, "delete": 5, "move": 3, "order": 6, "spoil": 4, "correct": 3,
    "bulk": 1, "alter": 2, "truncate": 1, "backup": 1, "poll": 10, "execute": 8, "verify": 2,
    "restart": 3, "crash": 2, "cancel": 1, "redeploy": 1, "maintain": 2,
}  # fmt: skip
_IDS = range(1, 9)
_COUNTRIES = ("'US'", "'DE'", "'FR'")
_SECRET = "SECRET-"
_EXPECTED = re.compile(r"all rows were refused|extra\d|backup")
"""A load may find only spoiled rows, or lose a column or its table before it runs."""
PLAYED = Counter()
"""How often each event has happened, and how many rows were set aside."""


class Player:
    """Plays one history. Its methods raise `AssertionError` at a wrong result."""

    def __init__(self, random, stage, source, log):
        self.random, self.stage, self.log = random, stage, log
        self._is_mariadb, self._numbers = source == "mariadb", count(1)
        self._steps, self._extra = {}, None

    async def sql(self, *statements):
        self.log += [one[:150] for one in statements]
        await self.stage.source.run(*statements)

    async def start(self):
        action = self.random.choice(("CASCADE", "SET NULL"))
        await self.sql(
            "CREATE TABLE people (id integer PRIMARY KEY, country text, card text, body text, "
            "ssn text, email text, born date DEFAULT '2000-01-02', note text DEFAULT '')",
            "CREATE TABLE orders (id integer PRIMARY KEY, person integer, quantity integer, "
            "total integer GENERATED ALWAYS AS (quantity * 3) STORED, "
            f"FOREIGN KEY (person) REFERENCES people (id) ON DELETE {action} ON UPDATE CASCADE)",
        )
        for _ in range(self.random.randrange(6)):
            await self.insert()
            await self.order()
        await self.redeploy()
        await self.poll()

    async def redeploy(self):
        """Give each target some steps, one after the other or on paths of their own."""
        random, stage, paths, shared = self.random, self.stage, {}, []
        unused = random.sample(sorted(steps.STEPS), len(steps.STEPS))
        block = random.choice((None, "branch", "parallel")) if len(stage.targets) > 1 else None
        for target in random.sample(sorted(stage.targets), len(stage.targets)):
            own = [unused.pop() for _ in range(random.randrange(4))]
            self._steps[target] = shared = own if block else shared + own
            paths[f"to-{target}"] = [*steps.written(own), stage.write(target)]
        body = [step for path in paths.values() for step in path]
        upkeep = [
            {"id": name, "type": f"{name}.maintain", "connection": name}
            for name in sorted(stage.targets.keys() & {"delta", "iceberg"})
        ] or [{"id": "none", "type": "log", "message": "no lake"}]
        maintenance = json.dumps({"molecule": 2, "process": "upkeep", "steps": upkeep})
        self.log.append(f"{block}: {self._steps}")
        await stage.deploy(
            [{"id": "each", "type": block, "paths": paths}] if block else body,
            files=steps.FILES | {"processes/upkeep.yaml": maintenance},
            exclude=["people.ssn"],
            hash=["people.email"],
            generated_columns="include",
        )

    def _values(self):
        random, number = self.random, next(self._numbers)
        return {
            "country": random.choice(_COUNTRIES),
            "card": f"'4111{number:04}'",
            "body": f"'{random.randbytes(random.choice((2, 3_000))).hex()}'",
            "ssn": f"'{_SECRET}{number}'",
            "email": f"'{_SECRET}{number}@example.com'",
        }

    async def _id(self, *, is_used=True):
        used = {row["id"] for row in await self.stage.source.rows("people")}
        return self.random.choice([one for one in _IDS if (one in used) == is_used] or [0])

    async def _insert(self, ids):
        values = self._values()
        rows = ", ".join(f"({one}, {', '.join(values.values())})" for one in ids)
        await self.sql(f"INSERT INTO people (id, {', '.join(values)}) VALUES {rows}")

    async def insert(self):
        if free := await self._id(is_used=False):
            await self._insert([free])

    async def bulk(self):
        first = 1_000 * next(self._numbers)
        await self._insert(range(first, first + 300))

    async def update(self):
        values = self._values()
        column, test = self.random.choice(["country", *values]), self.random.choice("==>")
        where = f"id {test} {await self._id()}"
        await self.sql(f"UPDATE people SET {column} = {values[column]} WHERE {where}")

    async def delete(self):
        await self.sql(f"DELETE FROM people WHERE id = {await self._id()}")

    async def move(self):
        if free := await self._id(is_used=False):
            await self.sql(f"UPDATE people SET id = {free} WHERE id = {await self._id()}")

    async def order(self):
        number, person = next(self._numbers), await self._id() or "NULL"
        await self.sql(
            "BEGIN",
            f"UPDATE orders SET quantity = quantity + 1 WHERE person = {person}",
            f"INSERT INTO orders (id, person, quantity) VALUES ({number}, {person}, 1)",
            self.random.choice(("COMMIT", "COMMIT", "ROLLBACK")),
        )

    async def spoil(self):
        """Store a value that some targets refuse, together with another change."""
        bad = "note = 'bad', born = 'infinity'"
        if self._is_mariadb:
            bad = self.random.choice(("note = 'bad\\0'", "note = 'bad', born = '2020-00-00'"))
        body = self._values()["body"]
        await self.sql(f"UPDATE people SET {bad}, body = {body} WHERE id = {await self._id()}")

    async def correct(self):
        await self.sql("UPDATE people SET note = '', born = '2001-02-03' WHERE note <> ''")

    async def alter(self):
        old, self._extra = self._extra, f"extra{next(self._numbers)}"
        change = f"ADD {self._extra} integer DEFAULT 7"
        if old:
            change = self.random.choice((f"RENAME COLUMN {old} TO {self._extra}", f"DROP {old}"))
            self._extra = None if change.startswith("DROP") else self._extra
        await self.sql(f"ALTER TABLE people {change}")

    async def truncate(self):
        await self.sql(self.random.choice(("TRUNCATE orders", "DELETE FROM people")))

    async def backup(self):
        name = self.random.choice(("_people_new", "backup"))
        await self.sql(f"CREATE TABLE {name} AS SELECT id, ssn, email FROM people")
        await self.poll()
        await self.execute()
        await self.sql(f"DROP TABLE {name}")

    async def poll(self):
        await self.stage.poll()

    async def execute(self):
        await self.stage.node.settle()

    async def restart(self):
        await self.stage.stop()

    async def crash(self):
        """Kill the worker before it commits that it has written."""
        node = self.stage.node

        async def die(_):
            node.before_commit = None
            raise OwnerDied

        await self.poll()
        node.before_commit = die
        await node.settle()
        node.before_commit = None

    async def cancel(self):
        await self.poll()
        for execution in list(self.stage.node.node.state.executions)[:1]:
            await self.stage.node.act("cancel", execution)

    async def maintain(self):
        execution = await self.stage.node.submit({}, process="upkeep")
        await self.execute()
        ended = await self.stage.node.read("execution", execution)
        assert ended["state"] == "COMPLETED", ended["error"]

    async def verify(self):
        await self.correct()
        await self.stage.catch_up()
        people = await self.stage.source.rows("people")
        for row in people:
            del row["ssn"]
            row["email"] = hmac.digest(HASH_KEY.encode(), row["email"].encode(), "sha256").hex()
        orders = await self.stage.source.rows("orders")
        for name, target in self.stage.targets.items():
            right = {"people": steps.transformed(people, self._steps[name]), "orders": orders}
            for table, rows in right.items():
                actual, expected = _counted(await target.rows(table)), _counted(rows)
                difference = f"has {_few(actual - expected)}, lacks {_few(expected - actual)}"
                assert actual == expected, f"{table} in {name} {difference}"

    async def finish(self, folder):
        await self.verify()
        for result in await self.stage.compare():
            assert result["result"] == "match", result
            assert result["table"] != "people" or "ssn (excluded)" in result["not_compared"]
        for target in self.stage.targets.values():
            for table in await target.tables() if target.connector == "sql" else ():
                assert _SECRET not in str(await target.rows(table)), f"{table} has a secret"
        for file in filter(Path.is_file, folder.rglob("*")):
            assert _SECRET.encode() not in _content(file), f"{file} has a secret"
        # A reload after a failed execution would hide its fault.
        for execution in {order.execution for order in self.stage.node.started}:
            ended = await self.stage.node.read("execution", execution)
            assert ended["state"] != "FAILED" or _EXPECTED.search(ended["error"]), ended["error"]
        for letter in (await self.stage.node.read("deadletters"))["items"]:
            PLAYED["rows set aside"] += 1
            for part in ("table people", r"\bid\W+\d", "column (born|note)"):
                assert re.search(part, letter["error"]), letter["error"]


def _content(file):
    if file.suffix == ".parquet":
        return str(pq.ParquetFile(file).read().to_pydict()).encode()
    return file.read_bytes()


def _counted(rows):
    return Counter(
        tuple(sorted((name, plain(cell)) for name, cell in row.items() if cell is not None))
        for row in rows
    )


def _few(rows):
    return [{name: cell[:12] for name, cell in row} for row in list(rows)[:2]]


async def check(servers, seed):
    """Return None if the history holds, or else its events and the wrong result."""
    random = Random(seed)
    source = random.choice(("postgresql", "postgresql", "mariadb"))
    kinds = [one for one in (*LOCAL, "replica", "mariadb") if one != source]
    targets, log = random.sample(kinds, random.choice((1, 1, 2))), [f"from {source}"]
    with TemporaryDirectory() as folder:
        async with staged(servers, Path(folder), source, targets) as stage:
            player = Player(random, stage, source, log)
            try:
                await player.start()
                for event in random.choices(list(_EVENTS), list(_EVENTS.values()), k=24):
                    log.append(event)
                    PLAYED[event] += 1
                    await getattr(player, event)()
                await player.finish(Path(folder))
            except AssertionError as error:
                return "\n".join([*log, str(error)])
    return None
