"""Replacements spare the rows that refer to their table, and check their outcome."""

import pytest
import pytest_asyncio

from tests.connectors import mariadb_server
from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401
from tests.connectors.sql.test_sql_bulk_statements import only
from tests.connectors.sql.test_sql_receipts import discard

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

DEFAULT = "type: sql.replace"
TRUST = f"{DEFAULT}, table_rules: trust"
REPLACE, RELOAD = f"{DEFAULT}, table_rules: keep", "type: sql.write, mode: replace"
SCOPED = f"{REPLACE}, where: {{n: n}}, if_empty: keep"
each_way = pytest.mark.parametrize("way", [REPLACE, SCOPED, RELOAD])
STRICT = f"{DEFAULT}, table_rules: strict"
strictly = pytest.mark.parametrize("way", [STRICT, f"{STRICT}, where: {{n: n}}, if_empty: keep"])
OLD = [(1, "a"), (2, "b"), (3, "c")]
NEW = [{"id": id_, "n": 0, "s": s} for id_, s in [(1, "a"), (2, "x"), (4, "c")]]


@pytest_asyncio.fixture(name="db", loop_scope="module")
async def _db(target):  # noqa: F811 - a fixture
    await target.run("DROP TABLE t")
    await target.run(
        "CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, s varchar(9) UNIQUE, up int)"
    )
    await target.run(f"INSERT INTO t (id, s) VALUES {', '.join(map(str, OLD))}")
    yield target
    await target.run("DROP VIEW IF EXISTS v")
    await target.run("DROP TABLE IF EXISTS notes")
    await target.run("DROP TABLE IF EXISTS items")


async def add_notes(db, action="CASCADE"):
    reference = f"FOREIGN KEY (id) REFERENCES t (id) ON DELETE {action}"
    await db.run(f"CREATE TABLE notes (id int, {reference})")
    await db.run("INSERT INTO notes VALUES (1), (2)")


async def replace(db, way, given=NEW, table="t"):
    return (await db.load(f"{way}, table: {table}", given).outcome()).error


async def assert_stored(db, given=NEW):
    expected = sorted((one["id"], one["s"], one.get("up")) for one in given)
    assert await db.run("SELECT id, s, up FROM t ORDER BY id") == expected


async def notes(db):
    return [id_ for (id_,) in await db.run("SELECT id FROM notes ORDER BY id")]


@each_way
async def test_remaining_rows_keep_their_children(db, way):
    await add_notes(db, "SET NULL")
    many = NEW + [{"id": n, "n": n % 3, "s": str(n)} for n in range(10, 300)]
    assert await replace(db, way, many) == ""
    await assert_stored(db, many)
    assert await notes(db) == [1, 2]


async def test_the_rows_of_a_parent_keep_their_children_and_lose_omitted_values(db):
    await add_notes(db)
    await db.run("UPDATE t SET up = 9")
    given = [{"n": 0, "lines": NEW}, {"n": 5, "lines": []}]
    assert await replace(db, f"{REPLACE}, where: {{n: n}}, children: lines", given) == ""
    await assert_stored(db)
    assert await notes(db) == [1, 2]


@only("postgres")
@each_way
async def test_a_view_hides_no_foreign_key(db, way):
    await add_notes(db)
    await db.run("CREATE VIEW v AS SELECT * FROM t")
    load = db.load(f"{way}, table: v", NEW)
    assert (await load.outcome()).error == ""
    assert "warning" not in load.warnings
    await assert_stored(db)
    assert await notes(db) == [1, 2]


@only("mariadb")
@pytest.mark.parametrize("way", [DEFAULT, REPLACE, SCOPED, RELOAD])
async def test_a_foreign_key_that_the_user_cannot_see(db, way):
    await add_notes(db)
    await replace(db, way)  # Creates the effect ledger.
    await db.run(f"CREATE USER IF NOT EXISTS narrow IDENTIFIED BY '{mariadb_server.PASSWORD}'")
    for (table,) in set(await db.run("SHOW TABLES")) - {("notes",)}:
        await db.run(f"GRANT SELECT, INSERT, DELETE ON {table} TO narrow")
    if way == RELOAD:
        await db.run("DELETE FROM molecule_effects")
    db.settings = db.settings.replace("tester@", "narrow@")
    swapped = [NEW[0] | {"s": "x"}, NEW[1] | {"s": "a"}]
    load = db.load(f"{way}, table: t", swapped)
    assert (await load.outcome()).error == ""
    await assert_stored(db, swapped)
    assert await notes(db) == [1, 2]
    assert "warning" not in load.warnings


@only("mariadb")
async def test_rows_without_their_key_never_cascade_to_hidden_tables_by_default(db):
    await db.run("ALTER TABLE t MODIFY id int AUTO_INCREMENT")
    await add_notes(db)
    ((name,),) = await db.run("SELECT database()")
    await db.run(f"CREATE USER loader IDENTIFIED BY '{mariadb_server.PASSWORD}'")
    await db.run("GRANT SELECT, INSERT, DELETE ON t TO loader")
    db.settings, given = db.settings.replace("tester@", "loader@"), [{"n": 7}]
    for way in (DEFAULT, REPLACE):
        assert "cannot see; set `table_rules: trust`" in await replace(db, way, given)
    assert (await db.ids(), await notes(db)) == ([1, 2, 3], [1, 2])

    await db.run("CREATE ROLE reader")
    await db.run(f"GRANT SELECT ON {name}.* TO reader")
    await db.run("GRANT reader TO loader")
    await db.run(f"SET DEFAULT ROLE reader {'TO' if mariadb_server.IS_MYSQL else 'FOR'} loader")
    assert "refers to it" in await replace(db, DEFAULT, given)
    assert (await db.ids(), await notes(db)) == ([1, 2, 3], [1, 2])
    await db.run("DELETE FROM notes")
    assert await replace(db, DEFAULT, given) == ""
    assert await db.run("SELECT n FROM t") == [(7,)]


@only("postgres", "mariadb")
async def test_rows_without_distinct_keys_are_refused_unless_the_cascade_is_wanted(db):
    await add_notes(db)
    for way in (REPLACE, RELOAD):
        assert "needs rows with the table's primary key" in await replace(db, way, [{"n": 1}])
    assert "several rows have the key" in await replace(db, REPLACE, NEW * 2)
    assert "t was not changed" in await replace(db, REPLACE, [*NEW, {"id": "x"}])
    assert (await db.ids(), await notes(db)) == ([1, 2, 3], [1, 2])
    assert await replace(db, TRUST) == ""
    assert (await db.ids(), await notes(db)) == ([1, 2, 4], [])


@only("postgres", "mariadb")
@pytest.mark.parametrize(
    ("way", "action"), [(REPLACE, "NO ACTION"), (SCOPED, "CASCADE"), (RELOAD, "CASCADE")]
)
async def test_a_table_that_refers_to_itself(db, way, action):
    await add_notes(db)
    await db.run(f"ALTER TABLE t ADD FOREIGN KEY (up) REFERENCES t (id) ON DELETE {action}")
    await db.run("INSERT INTO t (id) VALUES (5)")
    await db.run("UPDATE t SET up = 3 WHERE id <> 3")
    tree = [{"id": n, "n": 0, "s": str(n), "up": up} for n, up in [(1, 2), (2, 7), (7, None)]]
    assert await replace(db, way, tree) == ""
    await assert_stored(db, tree)
    assert await notes(db) == [1, 2]


@only("postgres", "sqlite")
@strictly
async def test_a_trigger_that_keeps_an_old_row_fails_a_strict_replacement(db, way):
    await discard(db, "DELETE", "OLD.id = 3")
    assert "has kept 1 of the old rows" in await replace(db, way, NEW[:1])
    assert await db.ids() == [1, 2, 3]


@only("postgres", "sqlite")
async def test_a_deletion_that_a_trigger_skips_is_reported(db):
    await discard(db, "DELETE", "OLD.id = 3")
    load = db.load("type: sql.delete, table: t, match: id", [{"id": 3}, {"id": 9}])
    outcome = await load.outcome()
    assert (outcome.state, len(outcome.dead_letters)) == ("FAILED", 1)


async def add_view(db, deletion):
    """Create the view `v`, whose trigger runs a statement in place of each deletion."""
    await db.run("CREATE VIEW v AS SELECT * FROM t")
    if "sqlite:" in db.settings:
        insert = "INSERT INTO t VALUES (NEW.id, NEW.n, NEW.s, NEW.up)"
        await db.run(f"CREATE TRIGGER i INSTEAD OF INSERT ON v BEGIN {insert}; END")
        await db.run(f"CREATE TRIGGER d INSTEAD OF DELETE ON v BEGIN {deletion}; END")
        return
    await db.run(
        "CREATE OR REPLACE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql "
        f"AS 'BEGIN {deletion}; RETURN NULL; END'"
    )
    await db.run("CREATE TRIGGER d INSTEAD OF DELETE ON v FOR EACH ROW EXECUTE FUNCTION keep()")


@only("postgres", "sqlite")
@pytest.mark.parametrize("way", [DEFAULT, RELOAD])
async def test_a_trigger_that_only_blocks_a_deletion_fails_a_replacement(db, way):
    await discard(db, "DELETE", "OLD.id = 3")
    assert "has kept 1 of the old rows" in await replace(db, way, NEW[:1])
    assert await db.ids() == [1, 2, 3]


@only("postgres", "sqlite")
@pytest.mark.parametrize("marks", [False, True])
async def test_a_views_trigger_must_at_least_mark_the_old_rows(db, marks):
    await add_view(db, f"UPDATE t SET up = 1 WHERE id = OLD.id AND {marks}")
    error = await replace(db, DEFAULT, [{"id": 4, "n": 0, "s": "d", "up": 0}], table="v")
    assert ("has kept 3 of the old rows" in error, bool(error)) == (not marks, not marks)
    assert await db.ids() == [1, 2, 3, 4][: 3 + marks]


@only("postgres", "sqlite")
@pytest.mark.parametrize("way", [REPLACE, SCOPED])
async def test_a_trigger_that_discards_a_new_row_fails_a_replacement(db, way):
    await discard(db, "INSERT", "NEW.id = 4")
    assert "has discarded 1 of the new rows" in await replace(db, way)
    assert await db.ids() == [1, 2, 3]


@only("postgres")
@each_way
async def test_a_trigger_may_route_rows_to_partitions(db, way):
    await db.run("CREATE TABLE notes () INHERITS (t)")
    await discard(db, "INSERT", "true", "INSERT INTO notes SELECT NEW.* WHERE NEW.id < 9;")
    assert "has discarded 1" in await replace(db, STRICT, [*NEW, {"id": 9}])
    if way != SCOPED:
        assert "has discarded 1" in await replace(db, way, [{"id": 9}])
    assert await replace(db, way) == ""
    await assert_stored(db)


@only("postgres")
async def test_row_level_security_that_keeps_old_rows_fails_the_replacement(db):
    for sql in (
        f"CREATE USER narrow PASSWORD '{mariadb_server.PASSWORD}'",
        "GRANT ALL ON t TO narrow",
        "GRANT ALL ON SCHEMA public TO narrow",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY",
        "CREATE POLICY own ON t USING (id <> 3)",
        "CREATE POLICY shared ON t FOR SELECT USING (true)",
    ):
        await db.run(sql)
    db.settings = db.settings.replace("tester@", "narrow@")
    for way in (REPLACE, SCOPED, RELOAD):
        assert "has kept 1 of the old rows" in await replace(db, way, NEW[:1])
    await db.run("DROP POLICY shared ON t")
    assert await replace(db, REPLACE, NEW[:1]) == ""
    assert await db.ids() == [1, 3]


@only("postgres")
@each_way
async def test_a_trigger_may_mark_old_rows_as_deleted(db, way):
    await discard(db, "DELETE", "true", "UPDATE t SET up = 1 WHERE id = OLD.id;")
    load = db.load(f"{way}, table: t", [{"id": 4, "n": 0}])
    assert (await load.outcome()).error == ""
    assert await db.run("SELECT id, up FROM t ORDER BY id") == [(1, 1), (2, 1), (3, 1), (4, None)]
    assert "has kept old rows" in load.warnings


@only("postgres", "sqlite")
async def test_a_trusted_trigger_may_discard_duplicates(db):
    await discard(db, "INSERT", "NEW.s = 'again'")
    load = db.load(f"{TRUST}, table: t", [*NEW, NEW[0] | {"s": "again"}])
    assert (await load.outcome()).error == ""
    await assert_stored(db)


FILL = "type: sql.insert, table: items, values: {head: id}"
STATEMENT = (
    "type: sql.execute, statement: 'INSERT INTO items (head) VALUES (:id)', parameters: {id: id}"
)


async def add_items(db):
    reference = "FOREIGN KEY (head) REFERENCES t (id) ON DELETE CASCADE"
    await db.run(f"CREATE TABLE items (head int, id int UNIQUE, {reference})")
    await db.run("INSERT INTO items VALUES (1, 1), (2, 2), (3, 3)")


def refill(db, fill=FILL, way=REPLACE, between=""):
    return db.load(fill, NEW, between=f"{{id: heads, connection: db, {way}, table: t}}, {between}")


async def items_after(db, load):
    assert (await load.outcome()).error == ""
    return [head for (head,) in await db.run("SELECT head FROM items ORDER BY head")]


@only("postgres", "mariadb")
@pytest.mark.parametrize(
    "fill",
    [FILL, f"type: transaction, steps: [{{id: add, connection: db, {FILL}}}]"],
    ids=["insert", "block"],
)
async def test_a_child_table_that_a_later_step_fills_is_cleared(db, fill):
    await add_items(db)
    load = refill(db, fill, DEFAULT)
    assert await items_after(db, load) == [1, 2, 4]


@only("postgres", "mariadb")
async def test_an_undeclared_later_write_needs_a_choice_before_any_child_is_deleted(db):
    await add_items(db)
    assert "set `table_rules: keep`" in (await refill(db, STATEMENT, DEFAULT).outcome()).error
    assert await db.run("SELECT count(*) FROM items") == [(3,)]
    trusting = refill(db, STATEMENT, TRUST)
    assert await items_after(db, trusting) == [1, 2, 4]


@only("postgres", "mariadb")
@pytest.mark.parametrize("way", [REPLACE, SCOPED])
@pytest.mark.parametrize("type_", ["sql.insert", "sql.write, mode: append"])
async def test_a_refill_spares_other_tables_and_other_parents(db, way, type_):
    await add_items(db)
    await add_notes(db)
    await db.run("UPDATE t SET n = 1, s = 'z' WHERE id = 3")
    load = refill(db, f"type: {type_}, table: items", way, "{id: m, type: map, to: {head: id}}, ")
    assert await items_after(db, load) == ([1, 2, 3, 4] if way == SCOPED else [1, 2, 4])
    assert await notes(db) == [1, 2]


@only("postgres", "mariadb")
async def test_a_strict_replacement_clears_no_child_table(db):
    await add_items(db)
    assert await items_after(db, refill(db, STATEMENT, STRICT)) == [1, 1, 2, 2, 4]


@only("postgres")
async def test_a_refill_through_a_view(db):
    await add_items(db)
    await db.run("CREATE VIEW v AS SELECT * FROM items")
    assert await items_after(db, refill(db, FILL.replace("items", "v"))) == [1, 2, 4]


@only("postgres", "mariadb")
async def test_a_refill_spares_the_rows_that_refer_to_the_children(db):
    await add_items(db)
    reference = "FOREIGN KEY (id) REFERENCES items (id) ON DELETE CASCADE"
    await db.run(f"CREATE TABLE notes (id int, {reference})")
    await db.run("INSERT INTO notes VALUES (1), (2)")
    assert "notes, which no later step fills" in (await refill(db).outcome()).error
    keyed = "type: sql.replace, table_rules: keep, table: items, values: {head: id, id: id}"
    assert await items_after(db, refill(db, keyed)) == [1, 2, 4]
    assert await notes(db) == [1, 2]


@only("mariadb")
@pytest.mark.parametrize("may_delete", [True, False])
async def test_a_refill_by_a_user_with_few_privileges(db, may_delete):
    await add_items(db)
    user = f"filler{may_delete:d}"
    await db.run(f"CREATE USER {user} IDENTIFIED BY '{mariadb_server.PASSWORD}'")
    await db.run(f"GRANT SELECT, INSERT, DELETE ON t TO {user}")
    await db.run(f"GRANT SELECT, INSERT{', DELETE' * may_delete} ON items TO {user}")
    await add_notes(db)
    db.settings = db.settings.replace("tester@", f"{user}@")
    load = refill(db)
    if may_delete:
        assert await items_after(db, load) == [1, 2, 4]
    else:
        assert "tables that the user cannot see" in (await load.outcome()).error
    assert await notes(db) == [1, 2]


@only("postgres", "mariadb")
@pytest.mark.parametrize("scope", ["", ", where: {n: 0}", ", where: {n: n}, children: lines"])
async def test_children_that_another_writer_may_refill_need_a_choice(db, scope):
    await add_notes(db)
    given = [{"n": 0, "lines": NEW}] if "children" in scope else NEW
    assert "set `table_rules: keep`" in await replace(db, DEFAULT + scope, given)
    assert (await db.ids(), await notes(db)) == ([1, 2, 3], [1, 2])
    await db.run("DELETE FROM notes")
    assert await replace(db, DEFAULT + scope, given) == ""
    await assert_stored(db)


@only("postgres", "mariadb")
async def test_the_children_of_other_parents_need_no_choice(db):
    await add_notes(db)
    await db.run("UPDATE t SET n = 1 WHERE id < 3")
    assert await replace(db, f"{DEFAULT}, where: {{n: n}}, if_empty: keep", NEW[2:]) == ""
    assert (await db.ids(), await notes(db)) == ([1, 2, 4], [1, 2])


@only("postgres", "mariadb")
async def test_a_chosen_cascade_warns_of_a_table_that_no_step_fills(db):
    await add_items(db)
    load = refill(db, STATEMENT, f"{DEFAULT}, table_rules: cascade")
    assert await items_after(db, load) == [1, 2, 4]
    assert "the replacement cascades to" in load.warnings
    assert await items_after(db, refill(db, STATEMENT, STRICT)) == [1, 1, 2, 2, 4, 4]
