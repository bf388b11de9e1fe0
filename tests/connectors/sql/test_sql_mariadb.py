"""`sql.*` on a real MariaDB server: rows, values, keys and procedures."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from molecule.connectors.sql.connector import Sql
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import performed
from tests.connectors import mariadb_server
from tests.connectors.mariadb_server import ROW, UPSERT, a_sql, error_of, query, rows
from tests.connectors.programs import Program
from tests.connectors.sql_steps import step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server() -> AsyncIterator[Program]:
    async with mariadb_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server: Program) -> AsyncIterator[Sql]:
    async with mariadb_server.connected(server) as made:
        yield made


async def test_a_row_is_inserted_then_updated_then_deleted(client: Sql, server: Program) -> None:
    await performed(client, UPSERT, ROW, key="e1")
    await performed(client, UPSERT, {**ROW, "minutes": 50}, key="e2")
    await performed(client, UPSERT, {**ROW, "minutes": 50}, key="e3")
    await performed(client, UPSERT, {"flight": "UA2", "minutes": 1}, key="e4")
    assert await rows(server) == [("UA1", 50), ("UA2", 1)]
    delete = "{type: sql.delete, connection: w, table: late, match: flight}"
    (result,) = (await performed(client, delete, ROW)).values
    assert result == {"rows": 1, "repeated": False}
    assert await rows(server) == [("UA2", 1)]


async def test_the_same_key_changes_nothing_and_capital_letters_make_another(
    client: Sql, server: Program
) -> None:
    await performed(client, UPSERT, ROW, key="e1")
    await performed(client, UPSERT, {**ROW, "minutes": 50}, key="E1")
    reply = await performed(client, UPSERT, ROW, key="e1")
    assert "already done" in reply.detail
    assert await rows(server) == [("UA1", 50)]


async def test_two_workers_at_once_write_each_row_and_each_key_once(
    client: Sql, server: Program
) -> None:
    """The table has no unique constraint, and the table of keys is made in the race."""
    other = a_sql(server)
    await other.open()
    calls = [
        performed(sql, UPSERT, {"flight": f"F{n % 7}", "minutes": n}, key=f"e{n}", timeout_s=60)
        for n in range(30)
        for sql in (client, other)
    ]
    await asyncio.gather(*calls)
    await other.close()
    assert len(await rows(server)) == 7
    assert await rows(server, "SELECT count(*) FROM molecule_effects") == [(30,)]


async def test_values_arrive_as_documents_hold_them_and_come_back_so(
    client: Sql, server: Program
) -> None:
    row = {
        "flight": "'); DROP -- \\'",
        "minutes": "12",
        "at": "2013-01-01T10:00:00.250000+00:00",
        "local_at": "2013-01-01T10:00:00",
        "fee": "12345678901234567890.1234",
        "day": "2013-01-01",
        "hour": "10:30:00",
        "sealed": b"\x00\xff'",
        "ok": True,
        "big": "9007199254740993",
        "share": 0.1,
        "flags": 5,
        "note": "Zoë ✈",
    }
    await performed(client, UPSERT, row)
    query = (
        "{type: sql.query, connection: w, statement: \"SELECT * FROM late WHERE note LIKE '%✈'\"}"
    )
    (found,) = (await performed(client, query, {})).values
    assert found == {**row, "minutes": 12, "ok": 1, "big": 9007199254740993}
    await performed(client, UPSERT, {**row, "at": "2013-01-01T12:00:00+02:00"}, key="e2")
    assert await rows(server, "SELECT hour(at) FROM late") == [(10,)]


@pytest.mark.parametrize(
    ("change", "told"),
    [
        ({"minutes": "NA"}, "'NA' is not a number, but the column type is int"),
        ({"minutes": "1.5"}, "minutes: 1.5 is not an integer"),
        ({"minutes": [1]}, "minutes: a list cannot be stored"),
        ({"flight": "a name that is longer"}, "too long"),
        ({"at": "yesterday-ish"}, "yesterday-ish"),
        ({"colour": "red"}, "colour: the table has no such column"),
        ({"minutes": 2**40}, "[Oo]ut of range"),
    ],
)
async def test_a_value_that_does_not_fit_is_a_data_error(
    client: Sql, server: Program, change: dict[str, Any], told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        await performed(client, UPSERT, {**ROW, **change})
    assert raised.value.error_class is ErrorClass.DATA
    assert await rows(server) == []


async def test_a_number_names_no_texts(client: Sql, server: Program) -> None:
    """The server by itself finds that 'UA1' = 0."""
    await performed(client, UPSERT, ROW)
    delete = "{type: sql.delete, connection: w, table: late, match: flight}"
    await performed(client, delete, {"flight": 0})
    assert await rows(server) == [("UA1", 42)]


async def test_constraints_are_data_errors_and_a_missing_table_is_permanent(
    client: Sql, server: Program
) -> None:
    await query(server.port, "ALTER TABLE late ADD CHECK (minutes > 0), ADD UNIQUE (big)")
    with pytest.raises(StepError) as raised:
        await performed(client, UPSERT, {**ROW, "minutes": -1})
    assert error_of(raised) == (ErrorClass.DATA, "integrity")
    await performed(client, UPSERT, {**ROW, "big": 1})
    with pytest.raises(StepError, match="Duplicate") as raised:
        await performed(client, UPSERT, {"flight": "UA2", "big": 1}, key="e2")
    assert error_of(raised) == (ErrorClass.DATA, "integrity")
    with pytest.raises(StepError, match="table nowhere does not exist") as raised:
        await performed(client, UPSERT.replace("table: late", "table: nowhere"), ROW, key="e3")
    assert raised.value.error_class is ErrorClass.PERMANENT


@pytest.mark.parametrize("statement", ["DELETE FROM late", "DROP TABLE late", "SELEKT 1"])
async def test_a_query_cannot_write(client: Sql, server: Program, statement: str) -> None:
    await performed(client, UPSERT, ROW)
    query = f'{{type: sql.query, connection: w, statement: "{statement}"}}'
    with pytest.raises(StepError) as raised:
        await performed(client, query, {})
    assert raised.value.error_class is ErrorClass.PERMANENT
    assert await rows(server) == [("UA1", 42)]
    await performed(client, UPSERT, {**ROW, "minutes": 1}, key="e2")


async def test_inserted_rows_tell_their_numbers_and_a_repeat_tells_the_same(
    client: Sql, server: Program
) -> None:
    await query(
        server.port,
        "CREATE TABLE bookings (id bigint AUTO_INCREMENT PRIMARY KEY, name varchar(9),"
        " seats int DEFAULT 1)",
    )
    insert = """
        type: sql.insert
        connection: w
        table: bookings
        values: rows
        returning: [id, seats]
        exactly_once: true
    """
    given = {"rows": [{"name": "Ada"}, {"name": "Zoë", "seats": 3}]}
    for _ in range(2):
        reply = await performed(client, insert, given, key="e1")
        assert reply.values == ([{"id": 1, "seats": 1}, {"id": 2, "seats": 3}],)
    assert await rows(server, "SELECT name FROM bookings") == [("Ada",), ("Zoë",)]


async def test_a_statement_runs_once_with_its_key(client: Sql, server: Program) -> None:
    once = """
        type: sql.execute
        connection: w
        statement: "INSERT INTO late (flight, minutes) VALUES (:flight, :minutes)"
        parameters: {flight: flight, minutes: minutes}
        exactly_once: true
    """
    for _ in range(2):
        await performed(client, once, ROW, key="e1")
    assert await rows(server) == [("UA1", 42)]


@pytest.mark.parametrize(
    "statement", ["TRUNCATE late", "/* x */ drop table late", "/*!50000 DROP TABLE late */"]
)
async def test_a_statement_that_would_not_be_taken_back_is_refused(
    client: Sql, server: Program, statement: str
) -> None:
    await performed(client, UPSERT, ROW)
    execute = f'{{type: sql.execute, connection: w, statement: "{statement}"}}'
    with pytest.raises(StepError, match="would commit this statement implicitly") as raised:
        await performed(client, execute, {})
    assert raised.value.error_class is ErrorClass.PERMANENT
    assert await rows(server) == [("UA1", 42)]


async def test_functions_and_procedures_are_called_by_the_names_of_their_parameters(
    client: Sql, server: Program
) -> None:
    await query(
        server.port,
        "DROP FUNCTION IF EXISTS doubled",
        "CREATE FUNCTION doubled(n int) RETURNS int DETERMINISTIC RETURN 2 * n",
        "DROP PROCEDURE IF EXISTS late_ones",
        "CREATE PROCEDURE late_ones(least int)"
        " SELECT flight FROM late WHERE minutes >= least ORDER BY flight",
        "DROP PROCEDURE IF EXISTS note",
        "CREATE PROCEDURE note(name varchar(9), INOUT minutes int, OUT told text)"
        " BEGIN INSERT INTO late (flight, minutes) VALUES (name, minutes);"
        " SET minutes = minutes + 1, told = 'noted'; END",
    )

    async def call(routine: str, value: Any, parameters: str = "", **more: Any) -> Any:
        config = f"""
            type: sql.call
            connection: w
            routine: {routine}
            {f"parameters: {parameters}" if parameters else ""}
            exactly_once: true
        """
        return (await performed(client, config, value, **more)).values

    assert await call("doubled", {"n": 4}, "{n: n}", key="e1") == ({"doubled": 8},)
    for _ in range(2):
        noted = await call("note", ROW, "{name: flight, minutes: minutes}", key="e2")
        assert noted == ({"minutes": 43, "told": "noted"},)
    assert await rows(server) == [("UA1", 42)]
    assert await call("shop.late_ones", {}, "{least: 0}", key="e3") == ({"flight": "UA1"},)
    for routine, parameters, result in (
        ("doubled", "", "n: doubled requires a value"),
        ("doubled", "{m: 1}", "m: doubled has no such parameter"),
        ("nothing", "", "nothing does not exist, or it names both"),
    ):
        with pytest.raises(StepError, match=result):
            await call(routine, {}, parameters, key=f"of {routine} {parameters}")


async def test_every_result_of_a_procedure_is_read(client: Sql, server: Program) -> None:
    await query(
        server.port,
        "DROP PROCEDURE IF EXISTS report",
        "CREATE PROCEDURE report(fails int, OUT n int) BEGIN SELECT 1 AS a; SELECT 2 AS b; "
        "INSERT INTO late (flight) VALUES (UUID_SHORT() % 1000); SET n = 3; "
        "IF fails THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'closed'; END IF; END",
    )
    fields = {"routine": "report", "parameters": {"fails": "fails"}}
    with pytest.raises(StepError, match="closed"):
        await step(client, "call", {"fails": 1}, **fields)
    assert await rows(server) == []
    assert await step(client, "call", {"fails": 0}, **fields) == [{"a": 1}]
    for _ in range(2):
        every = await step(client, "call", {"fails": 0}, results="all", exactly_once=True, **fields)
        assert every == [{"results": [[{"a": 1}], [{"b": 2}], [{"n": 3}]]}]


async def test_database_triggers_can_read_the_writer_name(client: Sql, server: Program) -> None:
    await query(
        server.port,
        "CREATE TRIGGER noted BEFORE INSERT ON late FOR EACH ROW SET NEW.note = @molecule_writer",
    )
    await performed(client, UPSERT, ROW)
    assert await rows(server, "SELECT note FROM late") == [("molecule",)]
