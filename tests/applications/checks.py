"""The suite that every profile passes. Each check is judged by what the application stores.

An application may have records of its own, so no check assumes that it is empty.
"""

import functools
import itertools
import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any, Final

import pytest

from molecule.definition.imported.profile_sections import fields_of
from molecule.definition.imported.record_operations import search_fields
from molecule.model.errors import StepError
from tests.applications.added_profile import AddedProfile
from tests.applications.peer import Record, Sample
from tests.fakes.sync_job import Database, SyncJob

_COLUMN_TYPES: Final = {str: "text", int: "integer", float: "real", bool: "boolean"}


async def check_sign_in(profile: AddedProfile) -> None:
    assert profile.file.connection["options"].get("test"), "the profile has no test call"
    assert await profile.test_connection()
    stranger = AddedProfile(profile.name, profile.peer, profile.peer.wrong_credentials())
    with pytest.raises(StepError):
        await stranger.test_connection()


class RecordChecks:
    """The checks of one record type."""

    def __init__(self, profile: AddedProfile, record: str) -> None:
        self.profile, self.record, self.peer = profile, record, profile.peer
        self.sample: Sample = self.peer.samples[record]
        self._settings = profile.file.records[record]
        self._numbers = itertools.count()

    async def check_steps(self) -> None:
        """Run each step that the record type has."""
        await self._seed(2)
        checks = {
            "get": self._get,
            "find": self._find,
            "create": self._create,
            "update": self._update,
            "save": self._save,
            # The list's many records would slow the checks above down.
            "list": self._list,
            "delete": self._delete,
        }
        for action, check in checks.items():
            if self._has(action):
                await check()

    async def _list(self) -> None:
        await self._seed(self.sample.count)
        requests = getattr(self.peer, "requests", None)
        earlier = len(requests or ())
        listed, stored = await self._run("list"), await self._stored()
        assert sorted(map(self._id, listed)) == sorted(stored)
        for one in listed:
            assert self._mapped(one) == self._mapped(stored[self._id(one)])
        if requests is not None and self._settings.get("by") != "none":
            pages = [one for one in requests[earlier:] if "token" not in one.partition("?")[0]]
            assert len(pages) > 2, f"the sample's count fills only these pages: {pages}"

    async def _get(self) -> None:
        stored = await self._new_record()
        (read,) = await self._run("get", {"id": _at(stored, self.sample.id)}, record_id="${id}")
        assert (self._id(read), self._mapped(read)) == (self._id(stored), self._mapped(stored))
        declared = [k for k, one in fields_of(self._settings).items() if not one.get("write_only")]
        if selected := self._settings.get("params", {}).get("fields", {}).get("default"):
            declared = [name for name in declared if name in selected]
        assert not [name for name in declared if "." not in name and name not in read]

    async def _find(self) -> None:
        stored, key = await self._new_record(), self.sample.key
        find = self._settings.get("find")
        if isinstance(find, dict) and key not in find.get("fields", [key]):
            key = find["fields"][0]
        value = self._read(stored, key)
        inputs = self.profile.file.api.operations[f"{self.record}.find"].inputs
        search = {"match": {key: value}} if "match" in inputs else {"value": value}
        assert self._id(stored) in map(self._id, await self._run("find", **search))

    async def _create(self) -> None:
        before, values = await self._stored(), self._new_values()
        (result,) = await self._run("create", _nested(values), output="replace")
        after = await self._stored()
        (new_id,) = after.keys() - before.keys()
        assert self._id(result) == (new_id if self.sample.returns_id else str(None))
        assert after.keys() >= before.keys()
        self._assert_shows(after[new_id], values)

    async def _update(self) -> None:
        stored = await self._new_record()
        others, settings = await self._stored(), {"record_id": "${id}", "values": "${change}"}
        document = {"id": _at(stored, self.sample.id), "change": _nested(self.sample.change)}
        if version := self._settings.get("version"):
            document["version"], settings["version"] = _at(stored, version), "${version}"
        await self._run("update", document, **settings)
        after = await self._stored()
        updated = after.pop(self._id(stored))
        del others[self._id(stored)]
        assert after == others
        assert self._mapped(updated) != self._mapped(stored)
        self._assert_shows(updated, self._mapped(stored) | _leaves(self.sample.change))
        await self._clear(updated)

    async def _save(self) -> None:
        before, values, key = await self._stored(), self._new_values(), self.sample.key
        if key not in (search_fields(self._settings) or [key]):
            return
        values = values if key in values else _leaves(values)
        match = {key: values.pop(key)}

        async def saved(values: Record) -> Record:
            document = {"key": match, "fields": _nested(values)}
            await self._run("save", document, match="${key}", values="${fields}")
            after = await self._stored()
            (new_id,) = after.keys() - before.keys()
            self._assert_shows(after[new_id], values | match)
            return after[new_id]

        created = await saved(values)
        comparable = {k: x for k, x in values.items() if k not in self.sample.create_only}
        assert await saved(comparable) == created
        if self._has("update"):
            await saved(_leaves(self.sample.change))

    async def _clear(self, stored: Record) -> None:
        """Write null to each changed field. The application must empty it, or refuse."""
        for name in filter(self._reads_back, _leaves(self.sample.change)):
            settings = {"record_id": "${id}", "values": "${values}", **self.sample.params}
            document = {"id": _at(stored, self.sample.id), "values": _nested({name: None})}
            step = self.profile.step(f"{self.record}.update", **settings)
            outcome = await self.profile.load([step], document).outcome()
            shown = self._read((await self._stored())[self._id(stored)], name)
            if outcome.state == "COMPLETED":
                empty = fields_of(self._settings).get(name, {}).get("empty")
                assert not shown or shown == empty, name
            else:
                assert shown == self._read(stored, name), outcome.error

    async def _delete(self) -> None:
        stored = await self._new_record()
        others = await self._stored()
        await self._run("delete", {"id": _at(stored, self.sample.id)}, record_id="${id}")
        after = await self._stored()
        # An application may only mark the record as deleted.
        assert after.pop(self._id(stored), None) != others.pop(self._id(stored))
        assert after == others

    async def check_sync(self, monkeypatch: pytest.MonkeyPatch, folder: Path) -> None:
        """Synchronize with a table, in each direction that the record type allows."""
        if (missing := self.sample.count - len(await self._stored())) > 0:
            await self._seed(missing)
        edited_there, edited_here = await self._new_record(), await self._new_record()
        job, table = self.new_sync(monkeypatch, folder)

        async def agreed() -> dict[str, Record]:
            assert not (questions := await job.questions()), questions[:3]
            stored = await self._stored()
            shown = [self._mapped(one) for one in stored.values()]
            keyed = [one for one in shown if one[self.sample.key] is not None]
            assert table.by(self.sample.key) == {one[self.sample.key]: one for one in keyed}
            assert table.size() == len(keyed)
            assert not (await job.poll())["records"]["written"]
            assert await self._stored() == stored
            return stored

        before = await self._stored()
        assert await agreed() == before

        change, key = self.sample.change, self.sample.key
        await self.peer.edit(self.record, _at(edited_there, self.sample.id), _nested(change))
        expected = {self._read(await self._new_record(), key): {}}
        expected[self._read(edited_there, key)] = change
        if self._has("update"):
            table.update(key, self._read(edited_here, key), _leaves(change))
            expected[self._read(edited_here, key)] = self._mapped(edited_here) | _leaves(change)
        # Without updates, the record type is only the source of this sync.
        creates = self._has("create") and self._has("update")
        if creates:
            values = _leaves(self._new_values())
            table.insert(values)
            expected[values[key]] = {name: values[name] for name in values if name in table.columns}
        after = await agreed()
        assert len(after) == len(before) + 1 + creates
        by_key = {self._read(one, key): one for one in after.values()}
        for value, values in expected.items():
            self._assert_shows(by_key[value], values)

    def new_sync(
        self, monkeypatch: pytest.MonkeyPatch, folder: Path, *, is_two_way: bool = True
    ) -> tuple[SyncJob, _Table]:
        """Return a sync of the record type with an empty table."""
        table = _Table(folder / f"{self.record}.db", self._fields())
        step = self._sync_step(table)
        if not is_two_way:
            step["records"]["records"].pop("direction", None)
        return ProfileSync(monkeypatch, self.profile, table, step), table

    def _sync_step(self, table: _Table) -> Record:
        sample, name = self.sample, self.profile.name
        paths = {field: sample.read_as.get(field, field) for field in table.columns}
        side: Record = {
            "record": f"{name}.{self.record}",
            "when": f"{_quoted(paths[sample.key])} != null",
        }
        if sample.params:
            side["params"] = sample.params
        if self._has("update"):
            if not self._has("create"):
                side["create"] = False
            fields = {
                field: {"from": column}
                | ({"read": paths[field]} if field in sample.read_as else {})
                for field, column in table.columns.items()
            }
            constants = {k: v for k, v in _leaves(sample.values(0)).items() if k not in fields}
            if constants and self._has("create"):
                side["on_create"] = {k: json.dumps(value) for k, value in constants.items()}
            sides = {"source": "table", "target": name}
            record = {"source": table.side, "target": side, "direction": "both"}
            match = {sample.key: fields.pop(sample.key)}
        else:
            fields = {column: f"{_quoted(paths[k])} ?? null" for k, column in table.columns.items()}
            sides, record = (
                {"source": name, "target": "table"},
                {"source": side, "target": table.side},
            )
            match = {table.columns[sample.key]: _quoted(paths[sample.key])}
            del fields[table.columns[sample.key]]
        records = {"records": record | {"match": match, "fields": fields}}
        return {"id": "sync", "type": "sync", **sides, "records": records}

    def _fields(self) -> Record:
        """Return an example of each single value that reads back as it is written."""
        values = _leaves(self.sample.values(0)) | _leaves(self.sample.change)
        return {
            name: value
            for name, value in values.items()
            if type(value) in _COLUMN_TYPES and self._reads_back(name)
        }

    def _reads_back(self, name: str) -> bool:
        return not any(f"{name}.".startswith(f"{one}.") for one in self.sample.create_only)

    def _assert_shows(self, stored: Record, values: Record) -> None:
        expected = {k: value for k, value in _leaves(values).items() if self._reads_back(k)}
        shown = {name: _like(self._read(stored, name), expected[name]) for name in expected}
        assert shown == expected

    def _mapped(self, record: Record) -> Record:
        """Return the compared fields. Each way to spell "nothing" counts as null."""
        examples = self._fields()
        values = {name: self._read(record, name) for name in examples}
        declared = fields_of(self._settings)
        return {
            name: None
            if value in ("", declared.get(name, {}).get("empty"))
            or (value is False and type(examples[name]) is not bool)
            else value
            for name, value in values.items()
        }

    def _read(self, record: Record, name: str) -> Any:
        return _at(record, self.sample.read_as.get(name, name))

    def _id(self, record: Record) -> str:
        return str(_at(record, self.sample.id))

    def _has(self, action: str) -> bool:
        return self.profile.has(self.record, action)

    def _new_values(self) -> Record:
        return self.sample.values(next(self._numbers))

    async def _seed(self, count: int) -> None:
        await self.peer.seed(self.record, [_nested(self._new_values()) for _ in range(count)])

    async def _new_record(self) -> Record:
        before = await self._stored()
        await self._seed(1)
        if self.record in self.peer.fixed:
            return next(iter(before.values()))
        (record,) = (one for key, one in (await self._stored()).items() if key not in before)
        return record

    async def _stored(self) -> dict[str, Record]:
        return {self._id(one): one for one in await self.peer.stored(self.record)}

    async def _run(self, action: str, document: Any = None, **settings: Any) -> list[Any]:
        operation = f"{self.record}.{action}"
        return await self.profile.run(operation, document, **self.sample.params, **settings)


class _Table(Database):
    """An SQLite table with one column for each field of the application."""

    def __init__(self, path: Path, examples: Record) -> None:
        super().__init__(path)
        self.side = {"table": "records", "key": "id"}
        self.columns = {name: f"field_{index}" for index, name in enumerate(examples)}
        types = (f"{self.columns[k]} {_COLUMN_TYPES[type(one)]}" for k, one in examples.items())
        self.run(f"CREATE TABLE records (id integer PRIMARY KEY, {', '.join(types)})")

    def size(self) -> int:
        return len(self._execute("SELECT id FROM records"))

    def by(self, key: str) -> dict[Any, Record]:
        rows = self._execute(f"SELECT {', '.join(self.columns.values())} FROM records")
        records = (
            {name: None if one == "" else one for name, one in zip(self.columns, row, strict=True)}
            for row in rows
        )
        return {one[key]: one for one in records}

    def insert(self, values: Record) -> None:
        marks = ", ".join("?" for _ in self.columns)
        self._execute(f"INSERT INTO records VALUES (NULL, {marks})", *map(values.get, self.columns))

    def update(self, key: str, key_value: Any, values: Record) -> None:
        for name in values.keys() & self.columns:
            statement = f"UPDATE records SET {self.columns[name]} = ? WHERE {self.columns[key]} = ?"
            self._execute(statement, values[name], key_value)

    def _execute(self, statement: str, *values: Any) -> list[Any]:
        with closing(sqlite3.connect(self._path)) as connection, connection:
            return connection.execute(statement, values).fetchall()


class ProfileSync(SyncJob):
    """A sync step between the profile's connection and the connection `table`."""

    def __init__(self, monkeypatch, profile: AddedProfile, table: Database, step: Record) -> None:
        super().__init__(monkeypatch, table, table, "")
        self._profile, self._table, self._step = profile, table, step

    def _new_load(self, *inputs):
        connections = {"table": self._table.connection}
        return self._profile.load([self._step], *inputs, connections=connections)


def _leaves(values: Record) -> Record:
    """Return the values that are no maps, by their dotted names."""
    leaves = {}
    for name, value in values.items():
        if isinstance(value, dict):
            leaves |= {f"{name}.{inner}": one for inner, one in _leaves(value).items()}
        else:
            leaves[name] = value
    return leaves


def _nested(values: Record) -> Record:
    nested: Record = {}
    for name, value in values.items():
        *parents, last = _parts(name)
        functools.reduce(lambda inner, part: inner.setdefault(part, {}), parents, nested)[last] = (
            value
        )
    return nested


def _parts(name: str) -> list[str]:
    # The dot of an OData annotation, such as `owner@odata.bind`, does not nest.
    return [name] if "@" in name else name.split(".")


def _quoted(name: str) -> str:
    return ".".join(part if part.isidentifier() else f"`{part}`" for part in _parts(name))


def _at(record: Any, name: str) -> Any:
    for part in _parts(name):
        record = record.get(part) if isinstance(record, dict) else None
    return record


def _like(shown: Any, sent: Any) -> Any:
    """Return `shown` without the members that the application has added to what was sent."""
    if isinstance(shown, dict) and isinstance(sent, dict):
        return {name: _like(shown.get(name), sent[name]) for name in sent}
    if isinstance(shown, list) and isinstance(sent, list) and len(shown) == len(sent):
        return list(map(_like, shown, sent))
    return None if sent is None and not shown else shown
