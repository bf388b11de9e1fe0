"""An undo restores deleted rows whole, on real databases."""

import re
from types import SimpleNamespace

import pytest

from molecule.connectors.sql.sync import kept_columns
from molecule.steps.sync import reconciler
from molecule.steps.sync.history import whole_records
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.connectors.sql import test_sync_children
from tests.fakes import rest_collections
from tests.fakes.sync_job import SyncJob

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, db = test_sync_children.database, test_sync_children.db
HEADS = """
    heads:
      source: {table: heads}
      target: {list: /heads, item: "/heads/${id}", by: none}
      match: {no: no}
      direction: both
      deletes: delete
      fields: {name: name}
"""
LINES = """\
      children:
        lines:
          source: {table: items, parent: order_id}
          target: items
          match: {position: position}
          fields: {quantity: quantity}
"""
ITEMS = """\
    items:
      source: {table: items}
      target: {list: /items, item: "/items/${id}", by: none}
      match: {position: position}
      direction: both
      deletes: delete
      fields:
        head: {from: order_id, ref: heads}
"""
HEAD = "id {serial} PRIMARY KEY, no integer UNIQUE, name varchar(9)"
ITEM = "id {serial} PRIMARY KEY, order_id integer, position integer, quantity integer"


@pytest.fixture
def story(db, monkeypatch):
    async def synchronized(shop, records, *statements):
        for statement in ("INSERT INTO heads (no, name) VALUES (1, 'a'), (2, 'b')", *statements):
            await db.run(statement)
        job = SyncJob(monkeypatch, SimpleNamespace(connection=("sql", db.settings)), shop, records)
        await job.agree()
        return job

    return synchronized


def remove_first(shop):
    del shop.records["heads"][shop.all("heads")[0]["id"]]


async def test_unmapped_columns_of_a_row_and_its_lines_come_back(db, story):
    blob = {"postgres": "bytea"}.get(db.name, "blob")
    more = (
        ", tax varchar(9) NOT NULL DEFAULT 'none', memo varchar(9) DEFAULT 'new', due date, "
        f"price decimal(9, 2), photo {blob}, twice integer GENERATED ALWAYS AS (price * 2) STORED"
    )
    await db.tables(HEAD + more, ITEM + more)
    fill = "SET tax = 'DE', memo = NULL, due = '2026-02-03', price = 1.5, photo = "
    fill += "'\\xff00'" if db.name == "postgres" else "x'ff00'"
    columns = ", ".join(f"h.{k}, i.{k}" for k in ("tax", "memo", "due", "price", "photo", "twice"))
    query = (
        f"SELECT no, position, {columns} FROM heads h JOIN items i ON order_id = h.id ORDER BY 1, 2"
    )
    async with rest_collections.serving() as shop:
        lines = "INSERT INTO items (order_id, position, quantity) VALUES (1, 1, 5), (1, 2, 6)"
        job = await story(
            shop, HEADS + LINES, lines, f"UPDATE heads {fill}", f"UPDATE items {fill}"
        )
        before = await db.run(query)
        remove_first(shop)
        await job.poll()
        assert await db.run("SELECT * FROM items") == []
        (item,) = (await job.undo())["heads"]["items"]
        assert (item["action"], item["message"]) == ("recreate", "")
        await job.agree()
        assert await db.run(query) == before

        del shop.all("heads")[-1]["items"][0]
        await job.poll()
        assert await db.run(query) == before[1:]
        assert (await job.undo())["heads"]["restored"] == 1
        await job.agree()
        assert await db.run(query) == before


async def test_a_line_and_a_row_that_return_get_their_unmapped_columns(db, story):
    await db.tables(f"{HEAD}, tax varchar(9)", f"{ITEM}, tax varchar(9)")
    query = "SELECT no, position, h.tax, i.tax FROM heads h JOIN items i ON order_id = h.id"
    async with rest_collections.serving() as shop:
        line = "INSERT INTO items (order_id, position, quantity, tax) VALUES (1, 1, 5, 'FR')"
        job = await story(shop, HEADS + LINES, line, "UPDATE heads SET tax = 'DE'")
        before, head = await db.run(query), shop.all("heads")[0]
        for holder, key in ((head["items"], 0), (shop.records["heads"], head["id"])):
            removed = holder.pop(key)
            await job.poll()
            assert await db.run(query) == []
            job.now_ms += 2 * 3_600_000
            await job.poll()
            holder.append(removed) if isinstance(holder, list) else holder.update({key: removed})
            await job.poll()
            assert (await db.run(query), job.load.warnings) == (before, "")
        await job.agree()


async def test_a_large_column_is_named_and_does_not_prevent_the_deletion(db, story):
    text = "text" if db.name in ("postgres", "sqlite") else "longtext"
    await db.tables(f"{HEAD}, tax varchar(9), scan {text}", ITEM)
    large = "hex(zeroblob(1000000))" if db.name == "sqlite" else "repeat('x', 2000000)"
    async with rest_collections.serving() as shop:
        job = await story(shop, HEADS, f"UPDATE heads SET tax = 'DE', scan = {large}")
        remove_first(shop)
        await job.poll()
        since_ms = job.now_ms
        for action in ("plan_undo", "undo"):
            (item,) = (await job.undo(action, since_ms=since_ms))["heads"]["items"]
            assert item["message"].startswith("The history lacks `scan`")
    assert await db.run("SELECT tax, scan FROM heads WHERE no = 1") == [("DE", None)]


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
async def test_an_unreadable_column_costs_neither_the_deletion_nor_other_columns(db, story):
    more = (
        "tags int[], span interval, extra jsonb, host inet, during int4range, ratio float8, "
        "at timestamptz, words tsvector, code uuid, bits bit(3)"
    )
    await db.tables(f"{HEAD}, {more}", ITEM)
    await db.run("CREATE VIEW shown AS SELECT *, 1 / (no - no) AS broken FROM heads")
    fill = (
        "UPDATE heads SET tags = '{1,2}', span = '1 mon 2 days', extra = '{\"a\": [1]}', "
        "host = '10.0.0.0/8', during = '[1,5)', ratio = 'NaN', at = now(), words = 'a b', "
        "code = gen_random_uuid(), bits = '101'"
    )
    query = "SELECT CAST(to_jsonb(heads) - 'id' AS text) FROM heads ORDER BY no"
    try:
        async with rest_collections.serving() as shop:
            job = await story(shop, HEADS.replace("table: heads", "table: shown, key: id"), fill)
            before = await db.run(query)
            remove_first(shop)
            await job.poll()
            (item,) = (await job.undo())["heads"]["items"]
    finally:
        await db.run("DROP VIEW shown")
    assert await db.run(query) == before
    assert item["message"].startswith("The history lacks `broken`")


@pytest.mark.parametrize("record", [{}, {"record": "heads"}])
@pytest.mark.parametrize("effect", ["DELETE FROM items", "UPDATE items SET order_id = NULL", ""])
async def test_children_follow_a_parent_that_is_created_again(db, story, effect, record):
    await db.tables(HEAD, ITEM)
    async with rest_collections.serving() as shop:
        lines = "INSERT INTO items (order_id, position) VALUES (1, 1), (2, 2)"
        job = await story(shop, HEADS + ITEMS, lines)
        remove_first(shop)
        await job.poll()
        since_ms = job.now_ms
        if effect:
            await db.run(f"{effect} WHERE order_id = 1")
        if record:
            await job.poll()
        planned = await job.undo("plan_undo", since_ms=since_ms, **record)
        assert planned["items"]["restored"] == 1
        assert ("only the mapped" in planned["items"]["warning"]) == effect.startswith("DELETE")
        assert (await job.undo(since_ms=since_ms, **record))["items"]["left"] == 0
        joined = "SELECT no, position FROM heads h JOIN items ON order_id = h.id ORDER BY 1"
        assert await db.run(joined) == [(1, 1), (2, 2)]
        assert [shop.records["heads"][one["head"]]["no"] for one in shop.all("items")] == [1, 2]
        await job.agree()
        again = (await job.undo(since_ms=since_ms))["items"]
        assert again["left"] == again["restored"] == again["recreated"] == 0


@pytest.mark.parametrize("direction", ["both", "one_way"])
async def test_the_plan_leaves_a_deletion_on_a_side_without_creates(db, story, direction):
    await db.tables(HEAD, ITEM)
    async with rest_collections.serving() as shop:
        shop.add("heads", no=1, name="a"), shop.add("heads", no=2, name="b")
        records = HEADS.replace("by: none", "by: none, create: false").replace("both", direction)
        job = await story(shop, records)
        await db.run("DELETE FROM heads WHERE no = 1")
        await job.poll()
        since_ms = job.now_ms
        for action in ("plan_undo", "undo"):
            (item,) = (await job.undo(action, since_ms=since_ms))["heads"]["items"]
            assert (item["action"], "`create: false`" in item["message"]) == ("leave", True)
        assert [one["no"] for one in shop.all("heads")] == [2]


@pytest.mark.parametrize("is_key", [False, True])
async def test_a_line_gets_the_new_id_of_its_product_unless_that_is_its_key(db, story, is_key):
    await db.tables(HEAD, ITEM)
    parts = """
    parts:
      source: {table: heads, where: no = 1}
      target: {list: /heads, item: "/heads/${id}", by: none}
      match: {no: no}
      direction: both
      deletes: delete
      fields: {name: name}"""
    orders = HEADS.replace("/heads", "/orders").replace("e: heads", "e: heads, where: no = 2")
    part = "part: {from: quantity, ref: parts}"
    lines = LINES.replace("quantity: quantity", part)
    if is_key:
        lines = LINES.replace("position: position", part).replace(
            "quantity: quantity", "at: position"
        )
    async with rest_collections.serving() as shop:
        line = "INSERT INTO items (order_id, position, quantity) VALUES (2, 1, 1)"
        job = await story(shop, parts + orders + lines, line)
        remove_first(shop)
        await job.poll()
        since_ms = job.now_ms
        for action in ("plan_undo", "undo"):
            report = (await job.undo(action, since_ms=since_ms))["heads"]
            assert (report["left"], bool(report["restored"])) == (is_key, not is_key)
        if is_key:
            assert "former ID" in report["items"][0]["message"]
            return
        await job.agree()
        assert await db.run("SELECT no FROM items JOIN heads h ON quantity = h.id") == [(1,)]
        assert [x["part"] for x in shop.all("orders")[0]["items"]] == [shop.all("heads")[0]["id"]]


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
async def test_column_privileges_do_not_prevent_a_deletion_or_its_undo(db, monkeypatch):
    await db.tables(f"{HEAD}, tax text, salary integer, audited text", ITEM)
    for statement in (
        "INSERT INTO heads (no, tax, salary, audited) VALUES (1, 'DE', 5, 'x'), (2, 'DE', 5, 'x')",
        f"CREATE ROLE limited LOGIN PASSWORD '{postgresql_server.PASSWORD}'",
        "GRANT SELECT (id, no, name, tax, audited), DELETE ON heads TO limited",
        "GRANT INSERT (no, name, tax), UPDATE (name) ON heads TO limited",
        "GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO limited",
    ):
        await db.run(statement)
    settings = re.sub(r"://[^@/]*@", "://limited@", str(db.settings))
    async with rest_collections.serving() as shop:
        job = SyncJob(monkeypatch, SimpleNamespace(connection=("sql", settings)), shop, HEADS)
        await job.agree()
        remove_first(shop)
        await job.poll()
        (item,) = (await job.undo())["heads"]["items"]
    assert await db.run("SELECT tax, salary FROM heads WHERE no = 1") == [("DE", None)]
    assert "values in `audited`. The history lacks `salary`" in item["message"]


async def test_a_line_that_was_removed_before_its_row_comes_back_whole(db, story):
    await db.tables(HEAD, f"{ITEM}, tax varchar(9) DEFAULT 'none'")
    async with rest_collections.serving() as shop:
        lines = "INSERT INTO items (order_id, position, tax) VALUES (1, 1, 'DE'), (1, 2, 'FR')"
        job = await story(shop, HEADS + LINES, lines)
        del shop.all("heads")[0]["items"][0]
        await job.poll()
        since_ms = job.now_ms
        remove_first(shop)
        await job.poll()
        (item,) = (await job.undo(since_ms=since_ms))["heads"]["items"]
        await job.agree()
    assert await db.run("SELECT position, tax FROM items ORDER BY 1") == [(1, "DE"), (2, "FR")]
    assert (item["action"], item["message"]) == ("recreate", "")


@pytest.mark.parametrize("database", ["mariadb"], indirect=True)
async def test_the_history_admits_columns_that_the_user_cannot_see(db, monkeypatch):
    await db.tables(f"{HEAD}, tax text, salary integer", ITEM)
    for statement in (
        "INSERT INTO heads (no, tax, salary) VALUES (1, 'DE', 5), (2, 'DE', 5)",
        f"CREATE USER limited IDENTIFIED BY '{mariadb_server.PASSWORD}'",
        "GRANT SELECT (id, no, name, tax), DELETE ON heads TO limited",
        "GRANT INSERT (id, no, name, tax), UPDATE (name) ON heads TO limited",
    ):
        await db.run(statement)
    settings = re.sub(r"://[^@/:]*", "://limited", str(db.settings))
    async with rest_collections.serving() as shop:
        job = SyncJob(monkeypatch, SimpleNamespace(connection=("sql", settings)), shop, HEADS)
        await job.agree()
        remove_first(shop)
        await job.poll()
        (item,) = (await job.undo())["heads"]["items"]
    assert await db.run("SELECT tax, salary FROM heads WHERE no = 1") == [("DE", None)]
    assert "The history lacks `(columns without a privilege)`" in item["message"]


@pytest.mark.parametrize(
    ("table", "is_line"), [("heads", False), ("items", False), ("items", True)]
)
@pytest.mark.parametrize("edits", [1, 2, 3, 9])
@pytest.mark.parametrize("width", [0, 5_000])
async def test_an_unmapped_edit_just_before_a_deletion_is_kept(
    db, story, monkeypatch, *, table, is_line, edits, width
):
    await db.tables(f"{HEAD}, visits text", f"{ITEM}, visits text")
    complete, due = (
        reconciler.complete_deletions,
        [f"UPDATE {table} SET visits = '{n:0{width}}'" for n in range(edits, 0, -1)],
    )

    async def then_edit(pairing, writes):
        obstacles = await complete(pairing, writes)
        if writes and due:
            await db.run(due.pop())
        return obstacles

    async with rest_collections.serving() as shop:
        job = await story(
            shop, HEADS + LINES, "INSERT INTO items (order_id, position) VALUES (1, 1)"
        )
        await db.run(f"UPDATE {table} SET visits = '{0:0{width}}'")
        monkeypatch.setattr(reconciler, "complete_deletions", then_edit)
        shop.all("heads")[0]["items"].clear() if is_line else remove_first(shop)
        await job.poll()
        # A column that keeps changing does not prevent the deletion.
        assert await db.run("SELECT * FROM items") == []
        due.clear()
        report = (await job.undo())["heads"]
    assert report["left"] == 0
    assert ("visits (a last-moment edit, if any)" in str(report)) == (edits >= 3)
    query = f"SELECT {table}.visits FROM heads JOIN items ON order_id = heads.id"
    assert await db.run(query) == [(f"{min(edits, 3):0{width}}",)]


@pytest.mark.parametrize("has_large", [False, True])
async def test_the_history_names_the_long_values_that_it_has_not_checked(
    db, story, monkeypatch, has_large
):
    monkeypatch.setattr(kept_columns, "_LONG_TOTAL_MAX", 6_000)
    if has_large:
        monkeypatch.setattr(whole_records, "_RECORD_BYTES_MAX", 8_000)
    await db.tables(f"{HEAD}, memo text, body text", ITEM)
    async with rest_collections.serving() as shop:
        job = await story(shop, HEADS, f"UPDATE heads SET memo = '{0:05500}', body = '{0:05000}'")
        remove_first(shop)
        await job.poll()
        (item,) = (await job.undo())["heads"]["items"]
    assert "body (a last-moment edit, if any)" in item["message"]
    assert ("`memo`" in item["message"]) == has_large
    assert await db.run("SELECT body FROM heads WHERE no = 1") == [("0" * 5_000,)]
