"""A database, a folder and a bank that keep their contents, and a model of the right contents."""

import asyncio
import contextlib
import json
import re
import sqlite3

_SCHEMA = """
PRAGMA synchronous = OFF;
BEGIN;
CREATE TABLE source (id INTEGER PRIMARY KEY, price INTEGER, version INTEGER, person TEXT {more});
CREATE TABLE outbox (
  id INTEGER, price INTEGER, version INTEGER PRIMARY KEY AUTOINCREMENT, person TEXT);
CREATE TABLE archive (id INTEGER, price INTEGER, version INTEGER {unique}, person TEXT {more});
CREATE TABLE arrivals (version INTEGER);
CREATE TRIGGER added AFTER INSERT ON archive BEGIN INSERT INTO arrivals VALUES (new.version); END;
CREATE TRIGGER again AFTER UPDATE ON archive BEGIN INSERT INTO arrivals VALUES (new.version); END;
CREATE TABLE children (id INTEGER, price INTEGER);
CREATE TABLE copy (id INTEGER, price INTEGER);
CREATE TABLE mirror (id INTEGER PRIMARY KEY, price INTEGER);
CREATE TABLE total (id INTEGER PRIMARY KEY, price INTEGER);
CREATE TABLE ledger (id INTEGER, price INTEGER, version INTEGER);
CREATE TABLE lines (id INTEGER, price INTEGER);
CREATE TABLE stock (id INTEGER, price INTEGER, shop INTEGER DEFAULT 1);
CREATE TABLE refused (target TEXT, id INTEGER);
CREATE VIEW empty_stock AS SELECT 1;
CREATE TRIGGER empties INSTEAD OF INSERT ON empty_stock BEGIN DELETE FROM stock; END;
"""
_REFUSE = """
CREATE TRIGGER refuse_{0}_{1} BEFORE {1} ON {0} WHEN ('{0}', new.id) IN (SELECT * FROM refused)
BEGIN SELECT RAISE(ABORT, 'the row is refused'); END;
"""


def expected(target, changes):
    """Return the rows of a target after a clean run of these `(id, price, version)` changes."""
    rows = sorted({id_: price for id_, price, _ in changes}.items())
    return {
        "mirror": [row for row in rows if row[1]],
        "pay": sorted(changes),
        "ledger": sorted(changes),
        "lines": sorted(rows * 2),
        "children": sorted(rows * 2),
        "total": [(0, sum(price for _, price in rows))],
    }.get(target, rows)


def repository(processes, connections):
    """Return the files for `job` and further processes. A connection is a kind and settings."""
    settings = {name: one for name, (_, one) in connections.items()}
    triggers = {} if processes[0]["trigger"]["type"] == "manual" else {"triggers": {"job": "on"}}
    files = {f"processes/{one['process']}": one for one in processes}
    files["environments/dev"] = {"environment": "dev", "connections": settings} | triggers
    for name, (kind, _) in connections.items():
        files[f"connections/{name}"] = {"connection": name, "connector": kind}
    return {f"{name}.yaml": json.dumps(content) for name, content in files.items()}


class Targets:
    def __init__(self, folder, database, plan):
        self.folder, self.sql, self.payments, self.port = folder, database.execute, [], 0
        tables = [one for one in plan.writes if one not in ("pay", "export")]
        triggers = (_REFUSE.format(one, verb) for one in tables for verb in ("INSERT", "UPDATE"))
        more = ", amount TEXT, photo BLOB" if plan.archive else ""
        schema = _SCHEMA.format(more=more, unique="UNIQUE" * ("upsert" in plan.archive))
        database.executescript(schema + "".join(triggers) + "COMMIT;")
        self.refused, self.paid_keys = set(), set()

    def files(self, process):
        """Return a repository with this process."""
        connections = {
            "db": ("sql", {"url": f"sqlite:///{self.folder}/shop.db"}),
            "files": ("file", {"root": str(self.folder)}),
            "bank": ("http", {"base_url": f"http://127.0.0.1:{self.port}"}),
        }
        return repository([process], connections)

    async def wait_for_rollback(self):
        """Wait for the lock of an interrupted write, whose rollback needs the event loop."""

        def lock():
            with contextlib.closing(
                sqlite3.connect(self.folder / "shop.db", timeout=60)
            ) as database:
                database.execute("BEGIN IMMEDIATE")

        await asyncio.to_thread(lock)

    def refuse(self, target="", ids=()):
        self.refused = {(target, id_) for id_ in ids}
        self.sql("DELETE FROM refused")
        for row in self.refused:
            self.sql("INSERT INTO refused VALUES (?, ?)", row)

    def rows(self, target):
        if target == "pay":
            return sorted(self.payments)
        if target == "export":
            path = self.folder / "export.json"
            rows = json.loads(path.read_text()) if path.exists() else []
            return sorted((row["id"], row["price"]) for row in rows)
        return sorted(
            self.sql(f"SELECT {'*' if target == 'ledger' else 'id, price'} FROM {target}")
        )

    async def serve_bank(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            if asked := re.match(r"GET /(\d+)", head):
                status = 200 if any(one[0] == int(asked[1]) for one in self.payments) else 404
            else:
                length = re.search(r"(?i)content-length: (\d+)", head)
                row = json.loads(await reader.readexactly(int(length[1])))
                status = 422 if ("pay", row["id"]) in self.refused else 200
                if status == 200:
                    self.payments.append((row["id"], row["price"], row["version"]))
                    self.paid_keys.add(re.search(r"(?i)idempotency-key: (\S+)", head)[1])
            writer.write(
                b"HTTP/1.1 %d X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % status
            )


@contextlib.asynccontextmanager
async def open_targets(folder, plan):
    with contextlib.closing(sqlite3.connect(folder / "shop.db", isolation_level=None)) as database:
        targets = Targets(folder, database, plan)
        async with await asyncio.start_server(targets.serve_bank, "127.0.0.1", 0) as server:
            targets.port = server.sockets[0].getsockname()[1]
            yield targets
