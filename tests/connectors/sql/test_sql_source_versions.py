"""A row with an older source version leaves the stored one alone, on every path to a table."""

import pytest

from tests.connectors.sql import test_sql_batches

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

UPSERT = "type: sql.upsert, table: t, match: id, source_version: v"
DELETE = "type: sql.delete, table: t, match: id, source_version: v"
KEYS = {"primary key": "id integer PRIMARY KEY", "no index": "id integer"}


async def create(target, key="id integer PRIMARY KEY", version="integer"):
    await target.run("DROP TABLE t")
    await target.run(f"CREATE TABLE t ({key}, v {version}, s varchar(9), n integer DEFAULT 7)")


async def write(target, rows, step=UPSERT, **options):
    outcome = await target.load(step, rows, **options).outcome()
    assert outcome.state == "COMPLETED", outcome
    return outcome


def only(target, *kinds):
    return any(kind in target.settings for kind in kinds)


@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize(("count", "batches"), [(5, False), (5, True), (1_500, True)])
async def test_only_rows_that_are_not_older_are_written(target, key, count, batches):
    await create(target, KEYS[key])
    stored = [at for at in range(count) if at % 5 < 4]
    await write(target, [{"id": at, "v": 10, "s": "stored"} for at in stored])
    await target.run("UPDATE t SET v = NULL WHERE id % 5 = 3")
    given = [{"id": at, "v": (9, 10, 11, 1, 1)[at % 5], "s": "given"} for at in range(count)]
    await write(target, given, batches=batches)
    assert await target.run("SELECT id, v, s, n FROM t ORDER BY id") == [
        (at, 10, "stored", 7) if at % 5 == 0 else (at, given[at]["v"], "given", 7)
        for at in range(count)
    ]


@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("count", [2, 300])
async def test_the_newest_version_wins_within_one_list(target, key, count):
    await create(target, KEYS[key])
    rows = [{"id": at, "v": v, "s": f"v{v}"} for v in (2, 5, 3, 5, 1) for at in range(count)]
    await write(target, [*rows, {"id": 0, "v": 4}, {"id": 1, "v": 6, "n": 1}])
    assert await target.run("SELECT id, v, s, n FROM t ORDER BY id") == [
        (1, 6, "v5", 1) if at == 1 else (at, 5, "v5", 7) for at in range(count)
    ]


async def test_an_older_row_that_lacks_a_required_column_is_left_out(target):
    await create(target, "id integer PRIMARY KEY, needed integer NOT NULL")
    await write(target, [{"id": 1, "v": 2, "needed": 1}])
    await write(target, [{"id": 1, "v": 1, "s": "old"}])
    assert await target.run("SELECT v, s FROM t") == [(2, None)]


async def test_a_bad_row_does_not_let_older_rows_through(target):
    await create(target, "id integer PRIMARY KEY, c integer CHECK (c > 0)")
    await write(target, [{"id": at, "v": 5, "c": 1} for at in range(300)])
    rows = [{"id": at, "v": 4 + 2 * (at % 2), "c": -1 if at == 7 else 2} for at in range(300)]
    await write(target, rows, f"{UPSERT}, on_error: dead_letter")
    assert await target.run("SELECT id FROM t WHERE c = 2 ORDER BY id") == [
        (at,) for at in range(1, 300, 2) if at != 7
    ]


@pytest.mark.parametrize("batches", [False, True])
@pytest.mark.parametrize(
    ("newer", "older"),
    [
        ("10", "9"),
        ("2027-01-04T09:00:00Z", "2027-01-04T10:00:00+02:00"),
        ("2027-01-04T05:00:00-05:00", "2027-01-04 09:59:59"),
        ("2027-01-04T09:00:00.000002Z", "2027-01-04T09:00:00.000001Z"),
        ("2027-01-04T00:00:01Z", "2027-01-04"),
    ],
)
async def test_versions_in_a_text_column_compare_by_their_meaning(target, newer, older, batches):
    await create(target, version="text")
    rows = [{"id": 1, "v": newer}, {"id": 1, "v": older}, {"id": 2, "v": older}]
    outcome = await target.load(UPSERT, [*rows, {"id": 2, "v": newer}], batches=batches).outcome()
    if only(target, "postgres", "sqlite"):
        assert await target.run("SELECT v FROM t") == [(newer,), (newer,)]
    else:
        assert "change it to a numeric or a timestamp type" in outcome.error
        assert await target.ids() == []


async def test_times_in_a_timestamp_column_compare_with_their_offsets(target):
    await create(target, version="timestamp NULL")
    await write(target, [{"id": 1, "v": "2027-01-04T09:00:00Z", "s": "new"}])
    await write(target, [{"id": 1, "v": "2027-01-04T10:00:00+02:00", "s": "old"}])
    assert await target.run("SELECT s FROM t") == [("new",)]


@pytest.mark.parametrize("version", [None, "", "yesterday"])
async def test_a_row_without_a_usable_version_fails_alone(target, version):
    await create(target, version="text" if only(target, "postgres", "sqlite") else "integer")
    rows = [{"id": 1, "v": 1}, {"id": 2, "v": version}, {"id": 3}, {"id": 4, "v": 1}]
    await write(target, rows, f"{UPSERT}, on_error: dead_letter")
    assert await target.ids() == [1, 4]


async def test_a_table_without_the_column_is_not_written(target):
    step = f"{UPSERT}, new_columns: ignore"
    outcome = await target.load(step, [{"id": 1, "v": 1}]).outcome()
    assert "v: the table has no such column" in outcome.error
    assert await target.ids() == []


@pytest.mark.parametrize(("count", "batches"), [(3, False), (600, True)])
async def test_an_older_deletion_keeps_the_row(target, count, batches):
    await create(target)
    await write(target, [{"id": at, "v": 10} for at in range(count)])
    await write(
        target, [{"id": at, "v": 9 + at % 3} for at in range(count)], DELETE, batches=batches
    )
    assert await target.ids() == list(range(0, count, 3))
