"""A column's scale and time zone, through a whole sync on real databases."""

from contextlib import asynccontextmanager

import pytest

from molecule.model.sync.links import SOURCE, State
from tests.connectors.sql import test_sync_side
from tests.connectors.sql.sync_sides import a_side, listed
from tests.fakes.synced_tables import Sync, Table, field

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, db = test_sync_side.database, test_sync_side.db


async def synced(db, **values):
    """Copy one record into the table, and return the sync."""
    sync, side = Sync(), a_side(db.client, matched=("code",))
    await side.field_names()
    options = {"owner": SOURCE, "traits": ({}, side.field_traits)}
    fields = tuple(field(name, **options) for name in ("code", *values))
    source, _ = sync.declare("people", fields, (Table(1), side))
    source.add(code="A", **values)
    await sync.poll(2)
    return sync


async def test_rounding_to_any_scale_of_a_column_is_agreed(db):
    await db.table("id {serial} PRIMARY KEY, code varchar(9), a numeric(6,1), b numeric(6)")
    sync = await synced(db, a=10.44, b=24.49)
    assert await sync.counts() == {State.AGREED: 1}
    expected = (10.44, 24.49) if db.name == "sqlite" else (10.4, 24)
    assert tuple(map(float, (await db.run("SELECT a, b FROM t"))[0])) == expected


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
@pytest.mark.parametrize("column", ["timestamp", "timestamptz"])
@pytest.mark.parametrize("sent", ["2026-08-01T10:00:00", "2026-08-01T12:00:00+02:00"])
async def test_a_time_keeps_its_instant_in_a_session_that_is_not_in_utc(db, column, sent):
    await db.table(f"id {{serial}} PRIMARY KEY, code text, at {column}")
    await db.run("ALTER ROLE CURRENT_USER SET timezone = 'Europe/Berlin'")
    try:
        async with test_sync_side.opened(db.settings) as db.client:
            sync = await synced(db, at=sent)
    finally:
        await db.run("ALTER ROLE CURRENT_USER RESET timezone")
    assert await sync.counts() == {State.AGREED: 1}
    assert await db.run("SELECT extract(epoch FROM at)::bigint FROM t") == [(1_785_578_400,)]


@asynccontextmanager
async def two_tables(db, columns, rows):
    """Copy the rows of a table `s` into the table `t`, and yield the sync."""
    await db.run("DROP TABLE IF EXISTS s")
    await db.table(f"id {{serial}} PRIMARY KEY, code varchar(9), {columns}")
    await db.run(
        "CREATE TABLE s (id integer PRIMARY KEY, code varchar(9), a varchar(9), n numeric)"
    )
    await db.run(f"INSERT INTO s VALUES {rows}")
    sync, sides = Sync(), [a_side(db.client, matched=("code",), table=name) for name in "st"]
    for side in sides:
        await side.field_names()
    options = {"owner": SOURCE, "traits": tuple(side.field_traits for side in sides)}
    sync.declare("people", tuple(field(name, **options) for name in ("code", "a", "n")), sides)
    await sync.poll(2)
    yield sync
    assert set(await sync.counts()) == {State.AGREED}
    await db.run("DROP TABLE s")


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
async def test_a_number_keeps_its_digits_but_they_alone_are_no_change(db):
    async with two_tables(
        db, "a text, n numeric", "(1, 'A', 'x', 19.90), (2, 'B', 'x', 5.5)"
    ) as sync:
        await db.run("UPDATE s SET n = 5.50 WHERE id = 2")
        await sync.poll(2)
        assert await db.run("SELECT n::text FROM t ORDER BY code") == [("19.90",), ("5.5",)]


@pytest.mark.parametrize(("constraint", "expected"), [("", [None, ""]), ("NOT NULL", ["", "x"])])
async def test_a_change_between_null_and_the_empty_string_reaches_a_nullable_column(
    db, constraint, expected
):
    rows = "(1, 'A', '', 1), (2, 'B', " + ("'x'" if constraint else "NULL") + ", 1)"
    async with two_tables(db, f"a varchar(9) {constraint}, n numeric", rows) as sync:
        await db.run("UPDATE s SET a = NULLIF(COALESCE(a, ''), a) WHERE COALESCE(a, '') = ''")
        await sync.poll(2)
        assert [a for (a,) in await db.run("SELECT a FROM t ORDER BY code")] == expected


async def test_a_link_that_has_agreed_on_null_and_the_empty_string_is_not_written_again(db):
    async with two_tables(db, "a varchar(9), n numeric", "(1, 'A', 'x', 1)") as sync:
        await db.run("UPDATE s SET a = NULL")
        await db.run("UPDATE t SET a = ''")
        await sync.poll(3)
        assert await db.run("SELECT a FROM t") == [("",)]


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
async def test_a_decimal_key_has_no_trailing_zeros(db):
    await db.table("id numeric(6,2) PRIMARY KEY")
    await db.run("INSERT INTO t VALUES (19.90)")
    assert (await listed(a_side(db.client)))[0] == ["19.9"]
