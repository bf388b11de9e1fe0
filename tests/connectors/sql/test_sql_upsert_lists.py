"""`sql.upsert` of a list of rows, on PostgreSQL and SQLite: all at once, and the last one stays."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components import postgresql_server
from tests.components.builders import a_call, a_client, a_context, a_document, a_step
from tests.components.postgresql_server import PASSWORD, Server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

ALL = """
    type: sql.upsert
    connection: w
    table: late
    match: [flight]
    values: flights
    exactly_once: true
"""
ONE = ALL.replace("values: flights\n", "\n")
"""The document itself: a row, or a list of them."""
COLUMNS = "flight text, minutes integer, day date, facts json, sealed bytea, ok boolean"
SHOWN = 'type: sql.query\nconnection: w\nstatement: "SELECT * FROM late ORDER BY flight"'


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Server]:
    async with postgresql_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module", params=["postgresql", "sqlite"])
async def client(
    server: Server, tmp_path: Path, request: pytest.FixtureRequest
) -> AsyncIterator[Sql]:
    settings = server.settings()
    if request.param == "sqlite":
        settings = f'{{url: "sqlite:///{tmp_path}/late.db"}}'
    made: Sql = a_client("sql", settings, {"env:PGWORD": PASSWORD})
    await made.open()
    async with made.write_transaction(a_call()) as connection:
        for statement in (
            "DROP TABLE IF EXISTS late",
            "DROP TABLE IF EXISTS molecule_effects",
            f"CREATE TABLE late ({COLUMNS})",
        ):
            await connection.exec_driver_sql(statement)
    yield made
    await made.close()


async def perform(client: Sql, config: str, value: Any, **call: Any) -> Any:
    operation = a_step(config).component
    request = operation.prepare(a_document(value), a_context())
    return await operation.perform(client, request, a_call(**call))


async def minutes(client: Sql) -> dict[str, Any]:
    found = (await perform(client, SHOWN, {})).values
    assert len({row["flight"] for row in found}) == len(found)
    return {row["flight"]: row["minutes"] for row in found}


async def test_rows_are_changed_where_they_are_and_inserted_where_they_are_not(
    client: Sql,
) -> None:
    await perform(client, ONE, {"flight": "UA2", "minutes": 2, "ok": True}, key="e0/all/0")
    rows = [{"flight": f"UA{n}", "minutes": 10 * n} for n in range(1, 4)]

    reply = await perform(client, ALL, {"flights": rows}, key="e1/all/0")

    assert reply.detail == "3 rows"
    assert await minutes(client) == {"UA1": 10, "UA2": 20, "UA3": 30}
    (kept,) = [row for row in (await perform(client, SHOWN, {})).values if row["ok"] is not None]
    assert kept["flight"] == "UA2"


async def test_the_last_of_several_rows_with_the_same_key_wins(client: Sql) -> None:
    rows = [{"flight": f"UA{n % 2}", "minutes": n} for n in range(8)]
    rows.append({"flight": "UA1", "ok": True})  # other columns: the minutes stay

    await perform(client, ALL, {"flights": rows})

    assert await minutes(client) == {"UA0": 6, "UA1": 7}


async def test_the_same_key_changes_nothing_again(client: Sql) -> None:
    first, then = ({"flights": [{"flight": "UA1", "minutes": n}]} for n in (1, 2))
    await perform(client, ALL, first, key="e1/all/0")
    await perform(client, ALL, then, key="e2/all/0")

    reply = await perform(client, ALL, first, key="e1/all/0")

    assert "already done" in reply.detail
    assert await minutes(client) == {"UA1": 2}


async def test_values_arrive_as_when_a_row_goes_alone(client: Sql) -> None:
    row = {
        "flight": "'); DROP TABLE late; -- :rows",
        "minutes": "12",
        "day": "2013-01-01",
        "sealed": b"\x00\xff",
        "ok": True,
    }
    await perform(client, ONE, row, key="e1/all/0")
    alone = (await perform(client, SHOWN, {})).values
    await perform(client, ONE, [dict.fromkeys(row) | {"flight": row["flight"]}])
    assert (await perform(client, SHOWN, {})).values[0]["day"] is None

    await perform(client, ONE, [row], key="e2/all/0")

    assert (await perform(client, SHOWN, {})).values == alone


@pytest.mark.parametrize(
    ("bad", "told"),
    [
        ({"flight": "UA2", "minutes": "NA"}, "NA"),
        ({"flight": "UA2", "colour": "red"}, "colour: the table has no such column"),
        ({"flight": "UA2", "minutes": [1]}, "minutes: a list cannot be stored"),
        ({"minutes": 1}, "flight: this match column has no value"),
    ],
)
async def test_a_bad_row_rolls_back_the_whole_upsert(
    client: Sql, bad: dict[str, Any], told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        await perform(client, ALL, {"flights": [{"flight": "UA1", "minutes": 1}, bad]})

    assert raised.value.error_class is ErrorClass.DATA
    assert await minutes(client) == {}


async def test_lists_and_single_rows_at_once_write_each_row_once(client: Sql) -> None:
    """The table has no unique constraint, and the lists hold the same rows in other orders."""
    flights = [{"flight": f"F{n}", "minutes": n} for n in range(60)]
    lists = [
        perform(client, ALL, {"flights": flights[:: 1 if n % 2 else -1]}, key=f"l{n}/all/0")
        for n in range(6)
    ]
    alone = [perform(client, ONE, row, key=f"{row['flight']}/all/0") for row in flights[::6]]

    await asyncio.gather(*lists, *alone)

    assert await minutes(client) == {f"F{n}": n for n in range(60)}


async def test_a_table_and_a_column_may_be_named_like_a_type_or_a_word(client: Sql) -> None:
    config = ALL.replace("late", "date").replace("[flight]", "[kept]")
    async with client.write_transaction(a_call()) as connection:
        await connection.exec_driver_sql("DROP TABLE IF EXISTS date")
        await connection.exec_driver_sql('CREATE TABLE date (kept text, "order" text)')

    for order in ("1", "2"):
        await perform(client, config, {"flights": [{"kept": "a", "order": order}]}, key=order)

    shown = SHOWN.replace("late ORDER BY flight", "date")
    assert (await perform(client, shown, {})).values == ({"kept": "a", "order": "2"},)


async def test_json_goes_into_its_column_as_it_is(server: Server, client: Sql) -> None:
    if not isinstance(client.dialect, Postgresql):
        return
    rows = [
        {"flight": "UA1", "facts": {"a": [1, None, "x"]}},
        {"flight": "UA2", "facts": '{"b": 2}'},
        {"flight": "UA3", "facts": None},
    ]
    await perform(client, ALL, {"flights": rows})
    result = await server.run("SELECT facts->'a'->>2, facts->>'b' FROM late ORDER BY flight")
    assert result == [[("x", None), (None, "2"), (None, None)]]


@pytest.mark.parametrize("type_", ["varchar(3)", "char(3)"])
async def test_a_text_that_is_too_long_is_refused_and_not_cut_off(
    server: Server, client: Sql, type_: str
) -> None:
    if not isinstance(client.dialect, Postgresql):
        return
    await server.run(f"ALTER TABLE late ADD short {type_}")
    fits, row = ({"flight": "UA1", "short": text} for text in ("abc", "abcdef"))
    for config, value in ((ONE, row), (ALL, {"flights": [row]})):
        with pytest.raises(StepError, match="too long") as raised:
            await perform(client, config, value)
        assert raised.value.error_class is ErrorClass.DATA
    await perform(client, ONE, fits)
    assert await server.run("SELECT short FROM late") == [[("abc",)]]
