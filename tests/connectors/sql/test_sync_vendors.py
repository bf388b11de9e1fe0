"""The statements of a sync's side for SQL Server and Oracle, whose answers are scripted."""

# ruff: noqa: F811  # Imported fixtures.

import pytest

from molecule.sdk.sync import SyncRecord, Written
from tests.connectors.sql.sync_sides import a_side, create, delete, update
from tests.connectors.sql.test_sql_oracle import a_database
from tests.connectors.sql.test_sql_sqlserver_results import client, parsed_batches, server  # noqa: F401

pytestmark = pytest.mark.server

TIME = "2026-03-01T10:00:00.1234567"
NAMES = ["id", "mail", "at"]
ROWS = [[1, "a@x", TIME], [2, "b@x", TIME]]


async def exercise(client, key):
    """Cause every kind of statement. The database must answer each query with `ROWS`."""
    side = a_side(client, key=key, read={"mail"}, changed="at", where="id > 0", page_size=1)
    first = await side.list_page(None, None)
    assert first.next.next_cursor == [TIME, []]
    await side.list_page(None, first.next)
    await side.list_page([TIME, []], None)
    assert len(await side.find([{"mail": "A@x", "at": None}])) == 2
    (record,) = first.records
    assert record == SyncRecord('[1,"a@x"]' if key else 1, {"id": 1, "mail": "a@x", "at": TIME})
    assert await side.get([record.id]) == [record]
    await side.find([{"id": n, "mail": "m"} for n in range(2_000)])
    assert await create(side, record.values) == [record]
    assert await update(side, [record], {"at": TIME}) == [record]
    assert await delete(side, [record]) == [Written()]


@pytest.mark.parametrize("key", [(), ("id", "mail")])
async def test_sql_server_locks_rows_and_stays_within_its_parameter_limit(server, client, key):
    columns = [["id", "int"], ["mail", "nvarchar(9)"], ["at", "datetime2(7)"]]
    defaults = [("rows", ["name", "default", "own", "null"], [["mail", "", 0, 1]])]
    server.script = (
        {"default_object_id": defaults}
        | server.script
        | {
            "sys.columns": [("rows", ["name", "kind"], columns)],
            "sys.indexes": [("rows", ["index", "primary", "unique", "name"], [[1, 1, 1, "id"]])],
            "max(": [("rows", ["highest"], [[TIME]])],
            **{verb: [("count", 1)] for verb in ("INSERT", "UPDATE", "DELETE")},
            "FROM [t]": lambda: [
                ("rows", ["id", "mail", "at"], [] if server.containing("DELETE") else ROWS)
            ],
        }
    )
    await exercise(client, key)
    assert len(server.containing("FROM [t] WITH (UPDLOCK) WHERE ( id > 0 ) AND")) == 2
    assert server.containing("UPDATE [t] SET [at]")[0][1][:2] == [TIME, 1]
    assert max(len(parameters) for _, parameters in server.received) < 2_100


@pytest.mark.parametrize("key", [(), ("id", "mail")])
async def test_oracle_locks_rows_and_gets_upper_case_names(monkeypatch, key):
    def answer(statement, _values):
        if "all_tab_columns" in statement:
            kinds = {"ID": "NUMBER", "MAIL": "VARCHAR2", "AT": "TIMESTAMP(7)"}
            return [{"NAME": name, "KIND": kind, "SCALE": 0} for name, kind in kinds.items()]
        if "all_constraints" in statement:
            return [{"ID": "PK", "KIND": "P", "NAME": "ID"}]
        if "max(" in statement:
            return [{"HIGHEST": TIME}]
        if not statement.startswith("SELECT"):
            return 1
        rows = ROWS[1:] if database.sent_with_prefix("DELETE") else ROWS
        return [{"ID": n, "MAIL": mail, "AT": at} for n, mail, at in rows]

    oracle, database = await a_database(monkeypatch, answer)
    await exercise(oracle, key)
    await oracle.close()
    assert sum(one.endswith("FOR UPDATE") for one in database.sent) == 2
    assert database.sent_with_prefix('UPDATE "T" SET "AT"=')
