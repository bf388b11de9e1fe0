"""An older write never replaces a newer one, judged by what the target finally holds."""

import contextlib
import sqlite3

import pytest

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.write_order import pages
from molecule.config import Limits
from molecule.model.errors import Conflict
from molecule.node.actions.repair import neighbours
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository

pytestmark = pytest.mark.slow

SCHEMA = """
PRAGMA synchronous = OFF;
CREATE TABLE t (id {key} PRIMARY KEY, n INTEGER, s TEXT);
CREATE TABLE seen (n INTEGER);
CREATE TABLE bad (n INTEGER);
CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO seen VALUES (new.n); END;
CREATE TRIGGER changed AFTER UPDATE ON t BEGIN INSERT INTO seen VALUES (new.n); END;
CREATE TRIGGER refuses BEFORE INSERT ON seen WHEN new.n IN (SELECT n FROM bad)
BEGIN SELECT RAISE(ABORT, 'the row is refused'); END;
"""
UPSERT = {"id": "write", "type": "sql.upsert", "connection": "db", "table": "t", "match": ["id"]}
SET_ASIDE = UPSERT | {"on_error": "dead_letter", "exactly_once": True}
SPLIT = {"id": "rows", "type": "split", "path": "rows", "max": 9999}
STATEMENT = {"id": "write", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
STATEMENT |= {"statement": "REPLACE INTO t (id, n) VALUES (:id, :n)", "record_key": {"order": "id"}}
STATEMENT |= {"parameters": {"id": "id", "n": "n"}}


class Shop:
    def __init__(self, node, database, process, connections):
        self.node, self.sql = node, database.execute
        self._process, self._connections = process, connections

    async def deploy(self, *steps):
        await self.node.apply(repository([self._process | {"steps": steps}], self._connections))

    def rows(self, columns="id, n"):
        return sorted(self.sql(f"SELECT {columns} FROM t"))

    async def run(self, value, refusing=()):
        for n in refusing:
            self.sql("INSERT INTO bad VALUES (?)", (n,))
        name = await self.node.submit(value)
        await self.node.settle()
        self.sql("DELETE FROM bad")
        return name

    async def open_failures(self):
        letters = (await self.node.read("deadletters", state="open"))["items"]
        return letters or (await self.node.read("failures"))["items"]


@contextlib.asynccontextmanager
async def shop_with(folder, *steps, key="INTEGER", batch_rows=1000, **options):
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}}
    process |= {"options": options}
    connections = {"db": ("sql", {"url": f"sqlite:///{folder}/shop.db"})}
    with contextlib.closing(sqlite3.connect(folder / "shop.db", isolation_level=None)) as database:
        database.executescript(SCHEMA.format(key=key))
        async with working_node(folder, Limits(batch_rows=batch_rows)) as node:
            shop = Shop(node, database, process, connections)
            await shop.deploy(*steps)
            yield shop


def listed(*pairs):
    return {"rows": [{"id": id_, "n": n} for id_, n in pairs]}


@pytest.mark.parametrize("write", [UPSERT, STATEMENT])
async def test_a_backlog_delivers_every_state_of_a_record_in_order(tmp_path, write):
    async with shop_with(tmp_path, write) as shop:
        for n in range(5):
            await shop.node.submit({"id": 1, "n": n})
        await shop.node.settle()  # The newest execution goes first, if it may.
        assert list(shop.sql("SELECT n FROM seen")) == [(n,) for n in range(5)]


SLOW = {"id": "later", "type": "wait", "for": "1m", "when": "n = 1"}
WITH_RESULT = STATEMENT | {"output": {"into": "stored"}}


@pytest.mark.parametrize(
    ("write", "seen"), [(WITH_RESULT, [9, 1, 2]), (UPSERT, [9, 2])], ids=["needed", "skipped"]
)
async def test_a_wait_holds_up_its_record_only_if_its_write_cannot_be_skipped(
    tmp_path, write, seen
):
    async with shop_with(tmp_path, SLOW, write) as shop:
        turns = shop.node.interleave(0)
        for id_, n in ((1, 1), (2, 9), (1, 2)):
            await turns.advance(200, only=await shop.node.submit({"id": id_, "n": n}))
        await shop.node.settle()
        assert [n for (n,) in shop.sql("SELECT n FROM seen")] == seen
        assert (shop.node.unfinished(), await shop.open_failures()) == ([], [])


async def test_runs_that_count_in_a_persistent_variable_lose_no_update(tmp_path):
    count = {"id": "count", "type": "variable.set", "set": {"runs": "$variables.runs + 1"}}
    write = UPSERT | {"values": {"id": "id", "n": "$variables.runs"}}
    async with shop_with(tmp_path, UPSERT) as shop:
        shop._process["variables"] = {"runs": {"initial": 0, "persist": True}}
        await shop.deploy(count, write)
        shop.node.interleave(0)
        for id_ in range(1, 6):
            await shop.node.submit({"id": id_})
        await shop.node.settle()
        assert shop.rows() == [(n, n) for n in range(1, 6)]


async def test_different_records_overlap_without_a_further_commit(tmp_path):
    async with shop_with(tmp_path, UPSERT) as shop:
        names, kinds = [await shop.node.submit({"id": n, "n": n}) for n in range(4)], set()

        async def record(commands):
            kinds.update(one.claim_writes.HasField("claim") for one in commands)

        shop.node.before_commit, turns = record, shop.node.interleave(0)
        for name in names:
            await turns.advance(1, only=name)
        await shop.node.settle()
        assert (turns.overlaps, kinds, len(shop.rows())) == (3, {False}, 4)


@pytest.mark.parametrize("write", [UPSERT, STATEMENT])
@pytest.mark.parametrize(("options", "last"), [({}, 3), ({"overlap": "allow"}, 1)])
async def test_only_an_explicit_setting_lets_an_older_list_win(tmp_path, write, options, last):
    async with shop_with(tmp_path, SPLIT, write, **options) as shop:
        await shop.node.act("pause", "job")
        await shop.node.submit(listed((1, 1), (2, 2)))
        await shop.node.submit(listed((1, 3), (3, 4)))
        await shop.node.act("resume", "job")
        await shop.node.settle()
        assert shop.rows() == [(1, last), (2, 2), (3, 4)]


async def test_a_late_row_sets_only_the_columns_that_no_newer_one_has_set(tmp_path):
    async with shop_with(tmp_path, UPSERT) as shop:
        await shop.run({"id": 1, "n": 1, "s": "Ada"}, refusing=[1])
        await shop.run({"id": 1, "n": 2})
        await shop.node.bulk("repair")
        assert shop.rows("*") == [(1, 2, "Ada")]


STAGE = {"id": "stage", "type": "sql.replace", "connection": "db", "table": "t"}
MERGE = {"id": "merge", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
MERGE |= {"statement": "REPLACE INTO merged SELECT id, n FROM t"}


async def test_every_list_of_a_backlog_passes_through_its_staging_table(tmp_path):
    async with shop_with(tmp_path, SPLIT, STAGE, MERGE) as shop:
        shop.sql("CREATE TABLE merged (id INTEGER PRIMARY KEY, n INTEGER)")
        await shop.node.submit(listed((1, 1), (2, 2)))
        await shop.node.submit(listed((1, 3), (3, 4)))
        await shop.node.settle()
        assert sorted(shop.sql("SELECT * FROM merged")) == [(1, 3), (2, 2), (3, 4)]


async def test_the_repair_of_an_old_staged_list_keeps_the_newer_rows(tmp_path):
    async with shop_with(tmp_path, SPLIT, STAGE, MERGE) as shop:
        shop.sql("CREATE TABLE merged (id INTEGER PRIMARY KEY, n INTEGER)")
        await shop.run(listed((1, 1), (2, 2)), refusing=[1])
        await shop.run(listed((1, 3)))
        await shop.node.bulk("repair")
        assert list(shop.sql("SELECT * FROM merged")) == [(1, 3)]
        assert await shop.open_failures()


async def test_a_refused_newer_write_replaces_nothing(tmp_path):
    async with shop_with(tmp_path, UPSERT) as shop:
        first = await shop.run({"id": 1, "n": 1}, refusing=[1])
        await shop.run({"id": 1, "n": 2}, refusing=[2])
        await shop.node.bulk("repair", {"execution": first})
        assert shop.rows() == [(1, 1)]


async def test_the_retry_of_a_completed_execution_keeps_the_newer_state(tmp_path):
    async with shop_with(tmp_path, UPSERT) as shop:
        first = await shop.run({"id": 1, "n": 1})
        await shop.run({"id": 1, "n": 2})
        await shop.node.retry(first)
        await shop.node.settle()
        assert shop.rows() == [(1, 2)]


SHAPES = {
    "plain": [SET_ASIDE],
    "own keys": [SET_ASIDE | {"effect_key": "$string(n)"}],
    "loop": [{"id": "each", "type": "foreach", "size": 400, "steps": [SET_ASIDE]}],
    "sorted": [{"id": "sort", "type": "sort", "by": [{"by": "n"}]}, SET_ASIDE],
}


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("command", ["redrive", "retry"])
async def test_a_repeated_key_in_a_long_list_ends_with_its_last_row(tmp_path, shape, command):
    pairs = [(n % 1100, n) for n in range(2500)]
    async with shop_with(tmp_path, SPLIT, *SHAPES[shape]) as shop:
        given = pairs[::-1] if shape == "sorted" else pairs
        name = await shop.run(listed(*given), refusing=[3, 1104, 1105, 2205, 2499])
        await (shop.node.retry(name) if command == "retry" else shop.node.bulk("redrive"))
        await shop.node.settle()
        assert dict(shop.rows()) == dict(pairs)
        assert not await shop.open_failures()


@pytest.mark.parametrize(
    ("key", "old", "new", "rows"),
    [
        ("INTEGER", 7, "007", [(7, 2)]),
        ("TEXT", "7", "007", [("007", 2), ("7", 1)]),
        ("TEXT COLLATE NOCASE", "ab", "Ab", [("Ab", 2)]),
        ("TEXT", "ab", "Ab", [("Ab", 2), ("ab", 1)]),
    ],
)
async def test_only_the_database_equates_two_spellings_of_a_key(tmp_path, key, old, new, rows):
    async with shop_with(tmp_path, UPSERT, key=key) as shop:
        await shop.run({"id": old, "n": 1}, refusing=[1])
        await shop.run({"id": new, "n": 2})
        await shop.node.bulk("repair")
        assert shop.rows() == rows


async def test_a_late_increment_is_not_dropped_but_asks_about_its_record(tmp_path):
    lookup = {"id": "old", "type": "sql.lookup", "connection": "db", "output": {"into": "old"}}
    lookup |= {"statement": "SELECT n FROM t WHERE id = :id", "parameters": {"id": "id"}}
    write = UPSERT | {"values": {"id": "id", "n": "old.n + n"}}
    async with shop_with(tmp_path, lookup, write) as shop:
        shop.sql("INSERT INTO t (id, n) VALUES (4711, 0)")
        await shop.run({"id": 4711, "n": 1}, refusing=[1])
        await shop.run({"id": 4711, "n": 10})
        await shop.node.bulk("repair")
        assert "the record 4711 was not written" in str(await shop.node.bulk("repair"))
        await shop.node.bulk("repair", overwrite=True)
        assert shop.rows() == [(4711, 11)]


async def test_a_repair_that_is_older_than_the_log_writes_nothing_unasked(tmp_path, monkeypatch):
    monkeypatch.setattr(pages, "_PAGE_BYTES", 1)
    monkeypatch.setattr(pages, "LOG_BYTES_MAX", 400)
    async with shop_with(tmp_path, UPSERT) as shop:
        await shop.run({"id": 1, "n": 1}, refusing=[1])
        for id_ in range(1, 8):
            await shop.run({"id": id_, "n": 2})
        await shop.node.bulk("repair")
        assert shop.rows()[0] == (1, 2)
        assert await shop.open_failures()


async def test_a_search_continues_over_several_commands(tmp_path, monkeypatch):
    monkeypatch.setattr(pages, "_PAGE_BYTES", 1)
    monkeypatch.setattr(pages, "_SEARCHED_BYTES_MAX", 1)
    async with shop_with(tmp_path, SPLIT, UPSERT) as shop:
        await shop.run(listed((1, 1), (9, 1)), refusing=[1])
        for id_ in range(1, 5):
            await shop.run(listed((id_, 2)))
        await shop.node.bulk("repair")
        assert shop.rows() == [(1, 2), (2, 2), (3, 2), (4, 2), (9, 1)]


@pytest.mark.parametrize("command", ["repair", "retry"])
async def test_a_failure_from_before_the_upgrade_asks_about_newer_data(
    tmp_path, monkeypatch, command
):
    monkeypatch.setattr(replay_table, "has_logged_writes", lambda *_: False)
    monkeypatch.setattr(pages, "append", lambda *_: None)
    async with shop_with(tmp_path, SPLIT, SET_ASIDE) as shop:
        name = await shop.run(listed((1, 1), (2, 1), (3, 1), (3, 2)), refusing=[1])
        await shop.run(listed((1, 3)))
        if command == "retry":
            with pytest.raises(Conflict, match="had newer data"):
                await shop.node.retry(name)
        else:
            assert "had newer data" in str(await shop.node.bulk("repair"))
        await shop.node.settle()
        assert shop.rows() == [(1, 3), (3, 2)]
        assert await shop.open_failures()


async def test_the_repair_of_a_keyed_write_reads_no_other_execution(tmp_path, monkeypatch):
    monkeypatch.delattr(neighbours.Neighbours, "load")
    async with shop_with(tmp_path, SPLIT, SET_ASIDE) as shop:
        await shop.run(listed((1, 1), (2, 1)), refusing=[1])
        await shop.run(listed((1, 2)))
        await shop.node.bulk("repair")
        assert shop.rows() == [(1, 2), (2, 1)]


@pytest.mark.parametrize("mistake", [{"table": "missing"}, {"match": ["missing"]}])
async def test_the_log_checks_a_write_whose_key_was_corrected(tmp_path, mistake):
    async with shop_with(tmp_path, UPSERT | mistake) as shop:
        for id_, n in ((1, 1), (2, 1), (2, 2)):
            await shop.run({"id": id_, "n": n})
        await shop.deploy(UPSERT)
        await shop.run({"id": 1, "n": 3})
        await shop.node.bulk("repair")
        assert (shop.rows(), await shop.open_failures()) == ([(1, 3), (2, 2)], [])


@pytest.mark.parametrize(
    "former", [UPSERT | {"match": ["id", "s"]}, STATEMENT | {"record_key": None}]
)
async def test_a_repair_asks_about_a_newer_write_under_another_key(tmp_path, former):
    async with shop_with(tmp_path, {name: one for name, one in former.items() if one}) as shop:
        shop.sql("CREATE UNIQUE INDEX both ON t (id, s)")
        await shop.run({"id": 1, "n": 1, "s": "a"}, refusing=[1])
        await shop.run({"id": 1, "n": 2, "s": "a"})
        await shop.deploy(UPSERT)
        assert "had newer data" in str(await shop.node.bulk("repair"))
        assert shop.rows() == [(1, 2)]


async def test_completed_inputs_are_resent_to_another_table_without_a_question(tmp_path):
    async with shop_with(tmp_path, UPSERT | {"table": "former"}) as shop:
        shop.sql("CREATE TABLE former (id INTEGER PRIMARY KEY, n INTEGER)")
        for n in (1, 2):
            await shop.run({"id": 1, "n": n})
        await shop.deploy(UPSERT)
        items = await shop.node.bulk("retry", {"process": "job", "state": "COMPLETED"})
        assert ([one["outcome"] for one in items], shop.rows()) == (["done"] * 2, [(1, 2)])


async def test_a_retry_asks_about_a_newer_load_whose_records_were_not_listed(tmp_path):
    async with shop_with(tmp_path, SPLIT, UPSERT) as shop:
        first = await shop.run(listed((1100, 1)))
        await shop.run(listed(*((id_, 2) for id_ in range(1200))))
        with pytest.raises(Conflict, match="had newer data"):
            await shop.node.retry(first)
        assert dict(shop.rows())[1100] == 2


@pytest.mark.parametrize("write", [UPSERT, SET_ASIDE])
async def test_a_later_success_closes_only_the_failures_that_it_has_replaced(tmp_path, write):
    async with shop_with(tmp_path, write) as shop:
        await shop.run({"id": 1, "n": 1}, refusing=[1])
        await shop.run({"id": 2, "n": 1, "s": "Ada"}, refusing=[1])
        for id_ in (2, 1):
            await shop.run({"id": id_, "n": 2})
            await shop.node._bulks.covered.tick()
        assert len(await shop.node.bulk("repair")) == 1
        assert shop.rows("*") == [(1, 2, None), (2, 2, "Ada")]


async def test_a_failure_stays_open_while_it_owes_a_later_step(tmp_path):
    note = {"id": "note", "type": "sql.insert", "connection": "db", "table": "seen"}
    async with shop_with(tmp_path, UPSERT, note | {"values": {"n": "-n"}}) as shop:
        await shop.run({"id": 1, "n": 1}, refusing=[1])
        await shop.run({"id": 1, "n": 2})
        await shop.node._bulks.covered.tick()
        await shop.node.bulk("repair")
        assert list(shop.sql("SELECT n FROM seen")) == [(2,), (-2,), (-1,)]


async def test_the_retry_of_a_large_input_from_before_the_upgrade_keeps_its_order(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(replay_table, "has_logged_writes", lambda *_: False)
    monkeypatch.setattr(pages, "append", lambda *_: None)
    async with shop_with(tmp_path, SPLIT, SET_ASIDE) as shop:
        name = await shop.run(listed((1, 1), (2, 1), (1, 2)) | {"pad": "x" * 300_000}, refusing=[1])
        await shop.node.retry(name)
        await shop.node.settle()
        assert shop.rows() == [(1, 2), (2, 1)]


@pytest.mark.parametrize("batch_rows", [2, 1000])
async def test_a_condition_may_select_no_row_of_a_batch(tmp_path, batch_rows):
    delete = UPSERT | {"id": "remove", "type": "sql.delete", "when": "n = 0"}
    rename = {"id": "rename", "type": "map", "to": {"key": "id", "n": "n"}}
    upsert = UPSERT | {"when": "n > 0", "values": {"id": "key", "n": "n"}}
    steps = SPLIT, rename, delete | {"values": {"id": "key"}}, upsert
    async with shop_with(tmp_path, *steps, batch_rows=batch_rows) as shop:
        await shop.run(listed(*((id_, 1) for id_ in range(200))))
        await shop.run(listed(*((id_, 0) for id_ in range(1, 200))))
        assert not await shop.open_failures()
        assert shop.rows() == [(0, 1)]


WATCH = {"type": "file.watch", "connection": "files", "pattern": "*.jsonl", "stable_for": "0s"}
WATCH |= {"format": "json_lines", "after": {x: {"move": f"{x}/"} for x in ("completed", "failed")}}


@pytest.mark.parametrize("per", ["event", "document"])
@pytest.mark.parametrize(("setting", "kept"), [("correction", 3), ("newest", 1)])
async def test_a_failed_file_that_is_edited_and_put_back_keeps_its_age(
    tmp_path, per, setting, kept
):
    async with shop_with(tmp_path, UPSERT) as shop:
        (inbox := tmp_path / "inbox").mkdir()
        shop._process["trigger"] = WATCH | {"per": per, "if_same_name": setting}
        shop._connections["files"] = ("file", {"root": str(inbox)})
        await shop.deploy(UPSERT)
        shop.sql("INSERT INTO bad VALUES (-1)")

        async def deliver(name, *pairs):
            lines = (f'{{"id": {id_}, "n": {n}}}\n' for id_, n in pairs)
            (inbox / name).write_text("".join(lines))
            while (inbox / name).exists():
                await shop.node.poll()
                await shop.node.settle()

        await deliver("monday.jsonl", (1, 1), (4, 1), (2, -1))
        await deliver("tuesday.jsonl", (1, 3))
        await deliver("monday.jsonl", (1, 1), (4, 2), (2, 2))
        assert shop.rows() == [(1, kept), (2, 2), (4, 2)]
        await deliver("monday.jsonl", (1, 5))  # The name is free again.
        assert shop.rows()[0] == (1, 5)


@pytest.mark.parametrize(("answer", "kept"), [("correction", 3), ("newest", 1)])
async def test_a_returned_file_needs_an_answer_only_after_other_files(tmp_path, answer, kept):
    async with shop_with(tmp_path, UPSERT) as shop:
        (inbox := tmp_path / "inbox").mkdir()
        shop._process["trigger"] = WATCH
        shop._connections["files"] = ("file", {"root": str(inbox)})
        await shop.deploy(UPSERT)
        shop.sql("INSERT INTO bad VALUES (-1)")

        async def deliver(name, *pairs):
            (inbox / name).write_text("".join(f'{{"id": {x}, "n": {n}}}\n' for x, n in pairs))
            while (inbox / name).exists():
                await shop.node.poll()
                await shop.node.settle()

        await deliver("sunday.jsonl", (5, 1), (6, -1))
        await deliver("sunday.jsonl", (5, 2), (6, 2))
        assert shop.rows() == [(5, 2), (6, 2)]

        await deliver("monday.jsonl", (1, 1), (2, -1))
        await deliver("tuesday.jsonl", (1, 3))
        for _ in range(2):
            await deliver("monday.jsonl", (1, 1), (2, 2))
            assert shop.rows()[:2] == [(1, 3), (5, 2)]
        assert any("if_same_name: correction" in str(one) for one in await shop.open_failures())

        shop._process["trigger"] = WATCH | {"if_same_name": answer}
        await shop.deploy(UPSERT)
        await deliver("monday.jsonl", (1, 1), (2, 2))
        assert shop.rows()[:2] == [(1, kept), (2, 2)]
