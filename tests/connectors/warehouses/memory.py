"""A warehouse in memory, which checks the promises of each `WritePlan`."""

from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import cache

import pyarrow as pa

from molecule import sdk
from molecule.component.registry import built_in_components
from molecule.sdk import warehouses


@dataclass
class Table:
    content: pa.Table | None = None
    checksums: dict = field(default_factory=dict)
    before_commit: list = field(default_factory=list)
    after_commit: list = field(default_factory=list)
    """The errors that the next commits raise."""

    @property
    def rows(self):
        return None if self.content is None else self.content.to_pylist()

    def describe(self):
        return None if self.content is None else self.content.schema

    def scan(self, columns=(), among=None):
        return self.content.select(columns or self.content.column_names).to_batches()

    def checksum_of(self, effect_key):
        return self.checksums[effect_key]

    def commit(self, plan):
        if self.before_commit:
            raise self.before_commit.pop()
        if plan.effect_key in self.checksums:
            return False
        new = pa.Table.from_batches(plan.batches(), plan.batch_schema)
        old = plan.schema.empty_table() if plan.creates or plan.resets_schema else self.content
        assert set(plan.schema.names) - set(old.column_names) <= set(plan.added)
        if plan.partial:
            new = _completed(new, old, plan)
        if plan.mode == "merge":
            keys = set(_keys(new, plan.key))
            assert len(keys) == len(new)
            old = old.filter(pa.array([key not in keys for key in _keys(old, plan.key)], "bool"))
            kept = [not deleted for deleted in new[warehouses.DELETED].to_pylist()]
            new = new.filter(pa.array(kept, "bool")).drop_columns([warehouses.DELETED])
        plan.before_commit()
        parts = [old[:0] if plan.mode == "replace" else old, new]
        self.content = pa.concat_tables(parts, promote_options="default")
        self.checksums[plan.effect_key] = plan.checksum
        if self.after_commit:
            raise self.after_commit.pop()
        return True


def _completed(new, old, plan):
    stored = dict(zip(_keys(old, plan.key), old.to_pylist(), strict=True))
    rows = new.to_pylist()
    for key, row in zip(_keys(new, plan.key), rows, strict=True):
        for name in plan.partial:
            if row[warehouses.omitted_flag(name)]:
                assert row[name] is None
                row[name] = stored.get(key, {}).get(name)
    return pa.Table.from_pylist(rows, replace(plan, partial=()).batch_schema)


def _keys(table, key):
    return [tuple(row.values()) for row in table.select(key).to_pylist()]


@sdk.connector("memory", sdk.ConnectorSpec("Tables in memory.", {}, sdk.Example("{}")))
class Memory:
    type_table = warehouses.TypeTable(needs_whole_rows=True)

    def __init__(self, *_):
        self.tables = {}

    def __getitem__(self, name):
        return self.tables.setdefault(name, Table())

    async def open(self):
        pass

    async def close(self):
        pass

    async def test(self):
        return "ready"

    @asynccontextmanager
    async def open_table(self, name, call):
        yield self[name]


@sdk.operation("memory.write", warehouses.Write.spec("Write.", example=None))
class Write(warehouses.Write):
    pass


@sdk.operation("memory.read", warehouses.Read.spec("Read.", example=None))
class Read(warehouses.Read):
    pass


@cache
def registry():
    shared = built_in_components()
    own = replace(shared, steps=dict(shared.steps), connectors=dict(shared.connectors))
    for component in (Memory, Write, Read):
        own.add(component)
    return own
