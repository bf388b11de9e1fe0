"""The source system of a plan, which delivers its changes in the plan's way."""

import json

from tests.generated.operator.plans import COLUMNS, IDS


def person(id_):
    return f"person-{id_:04}"


def full_row(id_, price, version):
    return id_, price, version, person(id_), f"{version}.10", bytes([255, version])


def document(change):
    return dict(zip(COLUMNS[:4], full_row(*change), strict=False))


class Source:
    def __init__(self, plan, node, targets):
        self._plan, self._node, self._targets = plan, node, targets
        self.changes = []
        """Every `(id, price, version)` so far."""
        self.garbles = None
        """The row whose line is cut off in the next file."""
        self.garbled = {}
        """The document that each such line should have been, by the file's name."""
        self._files = 0

    def current(self):
        return self._targets.sql("SELECT id, price, version FROM source").fetchall()

    async def change(self, prices):
        plan = self._plan
        if (plan.is_load or plan.source == "watched exports") and not self.changes:
            prices = [(id_, 1) for id_ in (*IDS, 9)]
        elif plan.source == "file":
            return
        rows = [(*row, version) for version, row in enumerate(prices, len(self.changes))]
        self.changes += rows
        table, width = "outbox" if plan.source == "outbox" else "source", 6 if plan.archive else 4
        statement = f"REPLACE INTO {table} VALUES ({', '.join('?' * width)})"
        for row in rows:
            self._targets.sql(statement, full_row(*row)[:width])
        await self.deliver(rows)

    async def deliver(self, rows=()):
        """Send these changes, or all rows if the process reads the whole source."""
        source, values = self._plan.source, list(map(document, rows))
        self._node.node.at_ms += 10
        if source == "watched exports":
            values = [document((id_, price, 0)) for id_, price, _ in self.current() if price]
        if source.startswith("watched") and values:
            self._write_file(values)
        if source.startswith(("watched", "outbox")):
            await self._node.poll()
            await self._node.settle()
            await self._node.poll()
            return
        inputs = [values] if "batches" in source and values else [[one] for one in values]
        for given in [[{}]] if self._plan.is_load else inputs:
            await self._node.submit(*given)
            await self._node.settle()

    def _write_file(self, values):
        self._files += 1
        name, lines = f"{self._files:03}.jsonl", []
        for value in values:
            lines.append(json.dumps(value))
            if value["id"] == self.garbles:
                self.garbled[name], lines[-1] = value, lines[-1][:12]
        self.garbles = None
        (self._targets.folder / name).write_text("\n".join(lines) + "\n")
