"""A time without a zone enters a column with one only if the step or the connection names it."""

# ruff: noqa: F811  # Imported fixtures.

import pytest

from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

PARAMETERS = "parameters: {id: id, v: v}"
WRITES = [
    *(
        (write, count)
        for write in (
            "sql.insert, table: times",
            "sql.upsert, table: times, match: id",
            f"sql.execute, statement: 'INSERT INTO times VALUES (:id, :v)', {PARAMETERS}",
        )
        for count in (1, 300)
    ),
    ("sql.write, table: times, key: [id], on_error: dead_letter", 3),
    ("sql.replace, table: times", 3),
]


async def written(target, step, values, *, zone="", type_=""):
    """Return the distinct stored times in UTC, and the errors."""
    if "sqlite" in target.settings:
        pytest.skip("SQLite has no column with a time zone")
    is_postgresql = "postgresql:" in target.settings
    type_ = type_ or ("timestamptz" if is_postgresql else "timestamp NULL")
    for table in ("times", "molecule_effects", "molecule_answers"):
        await target.run(f"DROP TABLE IF EXISTS {table}")
    await target.run(f"CREATE TABLE times (id int PRIMARY KEY, v {type_})")
    settings = target.settings.replace("{", f"{{time_zone: {zone}, ", 1 if zone else 0)
    steps = f"steps: [{{id: s, type: split, path: rows}}, {{id: w, connection: db, type: {step}}}]"
    rows = [{"id": number, "v": value} for number, value in enumerate(values)]
    outcome = await Load(steps, {"db": ("sql", settings)}, {"rows": rows}).outcome()
    epoch = "extract(epoch FROM v)" if is_postgresql else "unix_timestamp(v)"
    stored = await target.run(f"SELECT DISTINCT {epoch} FROM times")
    return [int(seconds) for (seconds,) in stored], outcome.error + "".join(
        str(error) for *_, error in outcome.dead_letters
    )


AT_0615_UTC = 1_782_886_500
"""2026-07-01T06:15:00Z"""


@pytest.mark.parametrize(("step", "count"), WRITES)
async def test_a_local_time_needs_its_zone(target, step, count):
    values = ["2026-07-01T01:15:00-05:00"] * (count - 1) + ["2026-07-01 08:15"]
    stored, error = await written(target, step, values)
    assert set(stored) <= ({AT_0615_UTC} if count > 1 else set())
    assert "has no time zone" in error
    assert "`time_zone: Europe/Berlin`" in error
    assert await written(target, step, values, zone="Europe/Berlin") == ([AT_0615_UTC], "")
    own = f"{step}, time_zone: Europe/Berlin"
    assert await written(target, own, values, zone="Asia/Tokyo") == ([AT_0615_UTC], "")


async def test_a_date_is_the_start_of_its_day_and_a_skipped_time_is_refused(target):
    insert = "sql.insert, table: times"
    assert "has no time zone" in (await written(target, insert, ["2026-07-01"]))[1]
    midnight = AT_0615_UTC - 8 * 3600 - 15 * 60
    assert await written(target, insert, ["2026-07-01"], zone="Europe/Berlin") == ([midnight], "")
    stored, error = await written(target, insert, ["2026-03-29T02:30:00"], zone="Europe/Berlin")
    assert (stored, "does not exist in Europe/Berlin" in error) == ([], True)


async def test_other_spellings_and_nested_times_on_postgresql(target):
    if "postgresql:" not in target.settings:
        pytest.skip("only PostgreSQL reads these spellings")
    insert = "sql.insert, table: times"
    zoned = [
        "Wed, 01 Jul 2026 06:15:00 GMT",
        "2026-07-01 08:15 Europe/Berlin",
        "20260701T011500-05",
    ]
    assert await written(target, insert, zoned) == ([AT_0615_UTC], "")
    local = ["Jul 1 2026 8:15 AM"]
    assert "has no time zone" in (await written(target, insert, local))[1]
    assert await written(target, insert, local, zone="Europe/Berlin") == ([AT_0615_UTC], "")
    await target.run("DROP TABLE times")
    await target.run("CREATE TABLE times (a timestamptz[], r tstzrange, t timetz)")
    row = {"a": ["2026-07-01 08:15"], "r": '["2026-07-01 08:15",infinity)'}
    for name, value in (*row.items(), ("t", "08:15")):
        assert "has no " in (await target.load(f"type: {insert}", [{name: value}]).outcome()).error
    named = target.load(f"type: {insert}, time_zone: Europe/Berlin", [row])
    assert (await named.outcome()).error == ""
    query = "SELECT extract(epoch FROM a[1]), extract(epoch FROM lower(r)) FROM times"
    assert await target.run(query) == [(AT_0615_UTC, AT_0615_UTC)]
