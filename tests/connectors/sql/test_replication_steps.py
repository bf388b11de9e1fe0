"""The steps of a replication treat changed rows like loaded ones, and each target stands alone."""

import pytest
import pytest_asyncio

from molecule.cluster.views import replication_views
from tests.generated.replication import systems
from tests.generated.replication.stage import staged

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

DOMESTIC = {"id": "domestic", "type": "filter", "if": 'country = "US"'}
CHANGES = (
    "UPDATE pay SET country = CASE id WHEN 1 THEN 'DE' ELSE 'US' END, at = 2",
    "INSERT INTO pay VALUES (3, 'US', 'c', 2), (4, 'DE', 'd', 2)",
)


def mapped(**to):
    return {"id": "shape", "type": "map", "to": to}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def servers():
    async with systems.servers() as running:
        yield running


@pytest_asyncio.fixture(loop_scope="module")
async def stage(servers, tmp_path):
    async with staged(servers, tmp_path, "postgresql", ["delta", "iceberg", "replica"]) as stage:
        await stage.source.run(
            "CREATE TABLE pay (id integer PRIMARY KEY, country text, card text, at integer)",
            "INSERT INTO pay VALUES (1, 'US', 'a', 1), (2, 'DE', 'b', 1)",
        )
        yield stage


async def copy(stage, *columns, target="delta", table="pay"):
    rows = await stage.targets[target].rows(table)
    return sorted(tuple(row[name] for name in columns or row) for row in rows)


@pytest.mark.parametrize(
    "method", [{"method": "cdc"}, {"method": "cursor", "cursor": "at"}, {"method": "full"}], ids=str
)
async def test_rows_enter_and_leave_a_filter_under_a_renamed_key(stage, method):
    steps = [DOMESTIC, mapped(number="id", card='card & "*"'), stage.write("delta")]
    await stage.deploy(steps, every="10s", **method)
    await stage.catch_up()
    assert await copy(stage) == [(1, "a*")]
    await stage.catch_up(*CHANGES)
    assert await copy(stage) == [(2, "b*"), (3, "c*")]
    await stage.catch_up("UPDATE pay SET country = 'FR', at = 3")
    assert await copy(stage) == []
    assert method["method"] == "full" or stage.tables["pay"].table.load == 1


async def test_the_operation_is_beside_the_fields_and_is_named_as_not_compared(stage):
    steps = [mapped(id="id", why="$trigger.op"), stage.write("delta")]
    await stage.deploy(steps, exclude=["card"])
    await stage.catch_up()
    await stage.catch_up("UPDATE pay SET at = 2 WHERE id = 2", "INSERT INTO pay VALUES (3)")
    assert await copy(stage) == [(1, "snapshot"), (2, "update"), (3, "insert")]
    (result,) = await stage.compare()
    assert result["result"] == "match"
    assert result["not_compared"] == ["card (excluded)", "why (differs between executions)"]


async def test_compare_sees_only_the_differences_that_the_steps_let_through(stage):
    await stage.deploy([DOMESTIC, mapped(id="id", size="$length(card)"), stage.write("delta")])
    await stage.catch_up()
    await stage.source.run("UPDATE pay SET card = 'z'", "DELETE FROM pay WHERE id = 2")
    assert (await stage.compare())[0]["result"] == "match"
    await stage.source.run("UPDATE pay SET card = 'zz'")
    assert (await stage.compare())[0]["detail"] == "values differ in size"


async def test_a_computed_key_makes_the_table_reload_instead_of_missing_deletes(stage):
    await stage.deploy([mapped(id="id + 100"), stage.write("delta")])
    await stage.catch_up()
    await stage.catch_up("DELETE FROM pay WHERE id = 1")
    assert await copy(stage) == [(102,)]
    assert "its key does not reach step delta" in stage.tables["pay"].table.note


async def test_a_process_may_ask_for_events(stage):
    keep = {"id": "keep", "type": "filter", "if": '$not(op = "delete")'}
    await stage.deploy([keep, stage.write("delta")], shape="events")
    await stage.catch_up()
    await stage.catch_up("UPDATE pay SET card = 'z'", "DELETE FROM pay WHERE id = 1")
    assert await copy(stage, "id", "card") == [(1, "z"), (2, "z")]
    assert (await stage.compare())[0]["not_compared"] == ["the effect of step keep"]


async def test_a_row_that_a_step_sets_aside_arrives_when_it_is_corrected(stage):
    await stage.source.run("UPDATE pay SET card = '7' WHERE id = 1")
    step = mapped(id="id", card="$number(card)") | {"on_error": "dead_letter"}
    await stage.deploy([step, stage.write("delta")])
    await stage.catch_up()
    assert await copy(stage) == [(1, 7)]
    assert (await stage.compare())[0]["detail"] == "the steps fail for 1 source rows"
    await stage.catch_up("UPDATE pay SET card = '8' WHERE id = 2")
    assert await copy(stage) == [(1, 7), (2, 8)]


async def test_a_failing_target_is_repaired_without_touching_the_other(stage):
    def steps(card):
        first = [mapped(id="id", card=card), stage.write("iceberg")]
        return [
            {"id": "each", "type": "branch", "paths": {"a": first, "b": [stage.write("delta")]}}
        ]

    await stage.deploy(steps("$number(card)"))
    await stage.catch_up(failing=["pay"])
    await stage.catch_up("DELETE FROM pay WHERE id = 1", failing=["pay"])
    assert await copy(stage, "id") == [(2,)]
    assert stage.tables["pay"].table.phase == "failing"
    await stage.deploy(steps("card"))
    await stage.catch_up()
    assert await copy(stage, target="iceberg") == [(2, "b")]
    assert stage.tables["pay@each/delta"].table.load == 1


async def test_the_deletes_of_one_table_never_reach_the_write_of_another(stage):
    await stage.source.run("CREATE TABLE other (id int PRIMARY KEY); INSERT INTO other VALUES (1)")
    paths = {"pay": {"is": ["pay"], "steps": [stage.write("delta", table="payments")]}}
    route = {"id": "pick", "type": "route", "by": "$trigger.table", "paths": paths}
    await stage.deploy([route | {"default": [stage.write("iceberg")]}])
    await stage.catch_up()
    await stage.catch_up("DELETE FROM other", "DELETE FROM pay WHERE id = 2")
    assert await copy(stage, "id", table="payments") == [(1,)]
    assert await copy(stage, target="iceberg", table="other") == []
    assert await stage.targets["iceberg"].tables() == ["other"]


@pytest.mark.parametrize(("fields", "generated"), [({"generated_columns": "skip"}, ()), ({}, (6,))])
async def test_generated_columns_arrive_unless_they_are_skipped(stage, fields, generated):
    await stage.source.run("ALTER TABLE pay ADD twice integer GENERATED ALWAYS AS (at * 2) STORED")
    await stage.deploy([stage.write("replica")], **fields)
    await stage.catch_up()
    await stage.catch_up("UPDATE pay SET at = 3")
    assert (await copy(stage, target="replica"))[0] == (1, "US", "a", 3, *generated)


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
async def test_a_cascade_writes_only_the_affected_rows(servers, tmp_path, action):
    async with staged(servers, tmp_path, "mariadb", ["replica"]) as stage:
        replica = stage.targets["replica"]
        await stage.source.run(
            "CREATE TABLE a (id int PRIMARY KEY)",
            *(
                f"CREATE TABLE {child} (id int PRIMARY KEY, up int, fee decimal(5,2) DEFAULT 1.5, "
                f"FOREIGN KEY (up) REFERENCES {parent} (id) ON DELETE {action} ON UPDATE CASCADE)"
                for parent, child in ("ab", "bc")
            ),
            "INSERT INTO a VALUES (1), (2), (3), (4)",
            "INSERT INTO b (id, up) VALUES (1, 1), (2, 2), (3, 3), (4, NULL)",
            "INSERT INTO c SELECT * FROM b",
        )
        await stage.deploy([stage.write("replica")])
        await stage.catch_up()
        versions = "SELECT id, xmin::text AS version FROM {} WHERE id > 2"
        await replica.run(f"CREATE VIEW v AS {' UNION ALL '.join(map(versions.format, 'bc'))}")
        before = await copy(stage, target="replica", table="v")
        await stage.catch_up("DELETE FROM a WHERE id IN (1, 4)", "UPDATE a SET id = 9 WHERE id = 2")
        for table in "bc":
            right = sorted(tuple(row.values()) for row in await stage.source.rows(table))
            assert await copy(stage, target="replica", table=table) == right
        assert await copy(stage, target="replica", table="v") == before


@pytest.mark.parametrize("target", ["delta", "replica"])
async def test_a_computed_number_may_start_whole_or_null(stage, target):
    await stage.deploy([mapped(id="id", a="1 / at", b="at > 1 ? at / 8"), stage.write(target)])
    await stage.catch_up()
    await stage.catch_up("UPDATE pay SET at = 2 WHERE id = 2")
    assert await copy(stage, target=target) == [(1, 1, None), (2, 0.5, 0.25)]


def masked(column, source='"*" & $length(%s)', **fields):
    return mapped(**{column: source.replace("%s", column)}) | {"merge": True, **fields}


async def stopped_by(stage, *statements):
    """Run the statements, and return the columns whose loss has stopped a table."""
    await stage.source.run(*statements, "UPDATE pay SET at = at + 1")
    for _ in range(3):
        await stage.poll()
        await stage.node.settle()
    return replication_views.missing_columns(stage.node.node.state, ("dev", "job"))


@pytest.mark.parametrize(
    "method", [{"method": "cdc"}, {"method": "cursor", "cursor": "at"}, {"method": "full"}], ids=str
)
async def test_a_lost_column_stops_its_table_until_the_step_is_corrected(stage, method):
    async def deploy(*steps):
        await stage.deploy([*steps, stage.write("replica")], every="10s", **method)

    await deploy(DOMESTIC, masked("card"))
    await stage.catch_up()
    assert await stopped_by(stage, "ALTER TABLE pay RENAME card TO pan") == {"pay.card": "pan"}
    await stage.stop()
    assert await stopped_by(stage) == {"pay.card": "pan"}
    assert "step shape uses the column `card`" in stage.tables["pay"].table.error
    assert await copy(stage, target="replica") == [(1, "US", "*1", 1)]
    await deploy(DOMESTIC, masked("pan"))
    await stage.catch_up()
    assert await stopped_by(stage, "ALTER TABLE pay DROP country") == {"pay.country": ""}
    assert await copy(stage, "id", "pan", "at", target="replica") == [(1, "*1", 3)]
    await stage.catch_up("ALTER TABLE pay ADD country text DEFAULT 'US'")
    assert await copy(stage, "id", "pan", target="replica") == [(1, "*1"), (2, "*1")]


@pytest.mark.parametrize(
    ("mask", "trigger"),
    [
        (masked("card", '"*"'), {}),
        (masked("card", '%s ? "*" : null'), {}),
        ({"id": "m", "type": "map", "to": '$ ~> |$|{"card": "*"}|'}, {"method": "full"}),
        ({"id": "m", "type": "map", "to": '$ ~> |(row ?? $)|{"card": "*"}|'}, {"shape": "events"}),
    ],
)
async def test_any_kind_of_mask_stops_every_copy_after_a_rename(stage, mask, trigger):
    await stage.deploy([mask, stage.write("replica"), stage.write("delta")], every="10s", **trigger)
    await stage.catch_up()
    assert await stopped_by(stage, "ALTER TABLE pay RENAME card TO pan") == {"pay.card": "pan"}
    assert await stopped_by(stage, "ALTER TABLE pay RENAME pan TO pin") == {"pay.card": "pin"}
    assert {one.table.phase for one in stage.tables.values()} == {"failing"}
    for target in ("replica", "delta"):
        assert await copy(stage, "card", "at", target=target) == [("*", 1), ("*", 1)]


async def test_a_table_continues_without_columns_that_its_steps_do_not_need(stage):
    others = masked("card", id="others", when='$trigger.table = "other"')
    either = DOMESTIC | {"if": '(land ?? country) = "US"'}
    await stage.deploy([others, either, masked("at", "%s ?? 0"), stage.write("delta")])
    await stage.catch_up()
    await stage.catch_up(
        "ALTER TABLE pay RENAME card TO pan", "ALTER TABLE pay RENAME country TO land"
    )
    await stage.catch_up("ALTER TABLE pay DROP at")
    assert await copy(stage, "id", "land", "pan", "at") == [(1, "US", "a", 0)]


@pytest.mark.parametrize("method", ["cdc", "full"])
async def test_a_masked_column_is_held_if_another_takes_its_name(stage, method):
    steps = [DOMESTIC, masked("card"), stage.write("replica")]
    await stage.deploy(steps, method=method, every="10s")
    await stage.catch_up()
    assert not await stopped_by(
        stage,
        "ALTER TABLE pay RENAME card TO old_card",
        "ALTER TABLE pay RENAME country TO old_country",
        "ALTER TABLE pay ADD card text DEFAULT 'new', ADD country text DEFAULT 'US'",
    )
    await stage.catch_up()
    assert stage.tables["pay"].table.held == ["old_card"]
    assert await copy(stage, "id", "card", target="replica") == [(1, "*3"), (2, "*3")]
    first, _ = await copy(stage, target="replica")
    assert (first.count("US"), "a" in first) == (2, False)


SWAP = ("card TO was_card", "note TO card", "was_card TO note")


@pytest.mark.parametrize(
    ("source", "changes", "held"),
    [
        ("postgresql", [f"RENAME COLUMN {one}" for one in SWAP], ["note"]),
        ("mariadb", [f"RENAME COLUMN {one}" for one in SWAP], ["note"]),
        ("mariadb", ["RENAME COLUMN card TO old_card, ADD card text DEFAULT 'new'"], ["old_card"]),
        ("mariadb", ["ADD extra text AFTER id"], []),
        ("mariadb", ["MODIFY card text AFTER note"], []),
    ],
)
async def test_a_masked_column_is_held_under_another_name(servers, tmp_path, source, changes, held):
    async with staged(servers, tmp_path, source, ["replica"]) as stage:
        await stage.source.run(
            "CREATE TABLE pay (id integer PRIMARY KEY, card text, at integer, note text)",
            "INSERT INTO pay VALUES (1, 'secret', 1, 'n')",
        )
        await stage.deploy([masked("card"), stage.write("replica")], method="full", every="10s")
        await stage.catch_up()
        assert not await stopped_by(stage, *(f"ALTER TABLE pay {one}" for one in changes))
        await stage.catch_up()
        assert stage.tables["pay"].table.held == held
        (row,) = await copy(stage, target="replica")
        assert ("secret" in row, 2 in row) == (False, True)


@pytest.mark.parametrize(
    ("step", "method", "missing"),
    [
        (masked("crad", '"*"'), "cdc", {"pay.crad": "card"}),
        (masked("crad", "$length(card)"), "full", {"pay.crad": "card"}),
        (masked("CARD"), "full", {"pay.CARD": "card"}),
        (masked("cards"), "cdc", {"pay.cards": "card"}),
        (DOMESTIC | {"if": 'contry = "US"'}, "cdc", {"pay.contry": "country"}),
    ],
)
async def test_a_mistyped_name_stops_its_table_before_the_first_load(stage, step, method, missing):
    await stage.deploy([step, stage.write("replica")], method=method, every="10s")
    assert await stopped_by(stage) == missing
    assert not stage.node.started
    await stage.deploy([masked("card"), stage.write("replica")], method=method, every="10s")
    await stage.catch_up()
    assert await copy(stage, "card", target="replica") == [("*1",), ("*1",)]


async def test_new_fields_and_the_columns_of_other_tables_are_not_mistyped(stage):
    await stage.source.run("CREATE TABLE other (id integer PRIMARY KEY, county text)")
    added = mapped(cart='"new"', county='county & "*"', ssn='ssn & "*"') | {"merge": True}
    later = DOMESTIC | {"if": 'cart = "new"'}
    await stage.deploy([added, later, stage.write("delta")])
    await stage.catch_up()
    assert await copy(stage, "card", "cart") == [("a", "new"), ("b", "new")]
