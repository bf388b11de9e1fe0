"""`sql` with Microsoft's driver, against a server whose answers are scripted."""

import datetime as dt

import pytest

from molecule.component.contract import Receipt
from molecule.model.effect import ErrorClass
from tests.components import scripted_sqlserver, tsql_parser
from tests.components.builders import performed
from tests.connectors.sql.test_sql_batches import Target
from tests.connectors.sql.test_sql_incremental import Source
from tests.connectors.sql_steps import execute, opened, query, refused, step

mssql_python = pytest.importorskip("mssql_python", reason="the extra sqlserver is not installed")
pytestmark = pytest.mark.server

REFUSAL = [("rollback",), ("error", 50000, "the period is closed")]
ROWS = ("rows", ["id"], [[1], [2]])
COLUMNS = [["Id", "int"], ["Unit Price", "int"], ["Größe$ %", "int"], ["day", "date"]]


def procedure(*, is_output):
    return [("rows", ["kind", "name", "is_output", "declared"], [["P", "@n", is_output, "int"]])]


@pytest.fixture(scope="module")
def parsed_batches():
    """Collect the SQL of a module's tests, and give it to Microsoft's parser at the end."""
    batches = set()
    yield batches
    if tsql_parser.is_installed():
        assert tsql_parser.syntax_errors(batches) == {}


@pytest.fixture
def server(parsed_batches):
    with scripted_sqlserver.serving() as made:
        made.script["sys.columns"] = [("rows", ["name", "kind"], COLUMNS)]
        made.script["sys.objects"] = procedure(is_output=0)
        made.settings = f'{{url: "sqlserver://u@127.0.0.1:{made.server_address[1]}/d", tls: off}}'
        yield made
    parsed_batches.update(made.batches)


@pytest.fixture
async def client(server):
    async with opened(server.settings) as made:
        yield made


@pytest.mark.parametrize("first", [("print", "booking"), ("count", 1), ROWS])
async def test_an_error_in_a_later_result_fails_every_step(server, client, first):
    server.script["[t]"] = [first, *REFUSAL]
    for kind, fields in (
        ("call", {"routine": "t"}),
        ("insert", {"table": "t"}),
        ("insert", {"table": "t", "returning": "id"}),
        ("upsert", {"table": "t", "match": "id"}),
        ("delete", {"table": "t", "match": "id"}),
        ("execute", {"statement": "EXEC [t]"}),
        ("query", {"statement": "SELECT * FROM [t]"}),
    ):
        async with refused("the period is closed", ErrorClass.PERMANENT):
            await step(client, kind, {"id": 7}, **fields)
    assert len(server.containing("<commit>")) == len(server.containing("SET LANGUAGE"))


@pytest.mark.parametrize("count", [1, 3, 2_500])
async def test_an_error_between_rows_does_not_shorten_the_result(server, client, count):
    server.script["[t]"] = [("unfinished", ["id"], [[1]] * count), REFUSAL[1]]
    async with refused("the period is closed", ErrorClass.PERMANENT):
        await query(client, "SELECT * FROM [t]")
    async with refused("the period is closed", ErrorClass.PERMANENT):
        await step(client, "call", {}, routine="t")


@pytest.mark.parametrize(("logged", "matched"), [(1, 0), (0, 1)])
async def test_the_count_of_a_trigger_is_not_the_statements(server, client, logged, matched):
    server.script["INSERT"] = [("count", logged), ("count", 1)]
    server.script["[t]"] = [("count", logged), ("count", matched)]
    upsert = "{type: sql.upsert, connection: c, table: t, match: id}"
    assert (await performed(client, upsert, {"id": 7, "Unit Price": 1})).receipt == Receipt(1, 1)
    assert len(server.containing("INSERT")) == 1 - matched
    assert await execute(client, "UPDATE [t] SET n = 1 -- all") == matched
    assert (await step(client, "delete", {"id": 7}, table="t", match="id"))[0]["rows"] == matched


async def test_a_procedure_returns_rows_after_a_print_and_with_its_parameters(server, client):
    server.script["[t]"] = [("print", "booking"), ROWS]
    assert await step(client, "call", {}, routine="t") == [{"id": 1}, {"id": 2}]
    server.script["sys.objects"] = procedure(is_output=1)
    server.script["[t]"] += [("rows", ["none"], []), ("rows", ["n"], [[9]])]
    assert await step(client, "call", {}, routine="t") == [{"id": 1, "n": 9}, {"id": 2, "n": 9}]
    assert await step(client, "call", {}, routine="t", results="all") == [
        {"results": [[{"id": 1}, {"id": 2}], [], [{"n": 9}]]}
    ]


async def test_names_and_dates_arrive_as_written(server, client):
    server.script["INSERT"] = [("count", 1)]
    row = {"id": 1, "Unit Price": 2, "Größe$ %": 3, "day": "2026-04-01T00:00:00+02:00"}
    await step(client, "insert", row, table="t")
    ((sql, values),) = server.containing("INSERT")
    assert "([Id], [Unit Price], [Größe$ %], [day])" in sql
    assert values == [1, 2, 3, dt.date(2026, 4, 1)]


async def test_a_long_result_is_fetched_only_as_far_as_needed(server, monkeypatch):
    server.script["[t]"] = [("rows", ["id"], [[n] for n in range(12_000)])]
    fetched, close = [], mssql_python.Cursor.close

    def recorded(cursor):
        fetched.append(cursor.rowcount)
        close(cursor)

    monkeypatch.setattr(mssql_python.Cursor, "close", recorded)
    async with opened(server.settings.replace("}", ", rows_max: 10}")) as client:
        async with refused("rows_max", ErrorClass.LIMIT):
            await query(client, "SELECT * FROM [t]")
        assert await query(client, "SELECT 1") == [{"one": 1}]
    assert max(fetched) == 11
    source = Source((server.settings, None))
    assert await source.ids("SELECT * FROM [t]", cursor="id") == list(range(12_000))


async def test_a_cursor_fits_datetime_and_a_query_with_a_cte_and_an_order(server):
    at = "2026-03-01T10:00:00.767"
    server.script["GROUP BY"] = [("rows", ["cursor_value", "cursor_rows"], [])]
    server.script["[t]"] = [("rows", ["id", "at"], [[1, dt.datetime.fromisoformat(at)]])]
    source, cte = Source((server.settings, None)), "WITH c AS (SELECT * FROM [t])"
    for ids in ([1], []):
        assert await source.ids(f"{cte} SELECT id, at FROM c ORDER BY c.at OPTION (FAST 1);") == ids
    _, (counting, _), (sql, values) = server.containing("[t]")
    assert "ORDER BY" not in counting
    assert values == [at]
    assert sql == (
        f'{cte} SELECT * FROM ( SELECT id, at FROM c ) changed WHERE changed."at" >= @P1 '
        'OR changed."at" IS NULL ORDER BY at OPTION (FAST 1)'
    )


async def test_a_table_is_created_and_a_column_is_added(server, client):
    def columns():
        created = [["id", "nvarchar(450)"], ["on %", "bit"]] * len(server.containing("CREATE"))
        added = [["tags", "nvarchar"]] * len(server.containing("ALTER TABLE"))
        return [("rows", ["name", "kind"], created + added)]

    server.script |= {"sys.columns": columns, "INSERT": [("count", 1)], "UPDATE": [("count", 0)]}
    fields = {"table": "t", "match": "id", "create": True, "new_columns": "add"}
    await step(client, "upsert", {"id": "a", "on %": True}, **fields)
    await step(client, "upsert", {"id": "b", "tags": [1]}, **fields)
    created, added = (sql for sql, _ in server.containing("TABLE [t]"))
    assert created == (
        "CREATE TABLE [t] ([id] NVARCHAR(450) COLLATE Latin1_General_100_BIN2 NOT NULL, "
        "[on %] BIT NULL, PRIMARY KEY ([id]))"
    )
    assert added == "ALTER TABLE [t] ADD [tags] NVARCHAR(MAX) NULL"
    assert [values for _, values in server.containing("INSERT")] == [["a", 1], ["b", "[1]"]]
    async with refused("7 is not a boolean"):
        await step(client, "upsert", {"id": "c", "on %": 7}, **fields)


async def test_a_percent_sign_arrives_unchanged(server, client):
    await query(client, "SELECT 7 % 2 FROM [t]")
    await query(client, "SELECT :n % 2 FROM [t]", n=7)
    assert [sql.count("%") for sql, _ in server.containing("[t]")] == [1, 1]


async def test_a_late_error_fails_a_batch(server, tmp_path):
    server.script["SELECT molecule_effects"] = [("rows", ["effect_key"], [])]
    server.script["INSERT INTO molecule"] = [("count", 1)]
    server.script["molecule_answers"] = [("rows", ["answer"], [])]
    target, rows = Target((server.settings, None), tmp_path), [{"id": n} for n in range(1_500)]
    for results, state in (([], "COMPLETED"), (REFUSAL, "FAILED")):
        server.script["[t]"] = [("count", 1), *results]
        load = target.load("type: sql.insert, table: t, exactly_once: true", rows)
        assert (await load.outcome()).state.upper() == state


async def test_a_merge_without_the_ledger_updates_and_deletes(server, client):
    server.script["[t]"] = [("count", 1)]
    write = "{type: sql.write, connection: c, table: t, key: [Id], delete_when: Id = 8"
    rows = [{"Id": 7, "Unit Price": 3}, {"Id": 8}]
    async with refused("can only merge", ErrorClass.PERMANENT):
        await performed(client, write + "}", rows)
    await performed(client, write + ", exactly_once: false}", rows)
    assert [values for _, values in server.containing("UPDATE [t]")] == [[3, 7]]
    assert [values for _, values in server.containing("DELETE FROM [t]")] == [[8]]
    assert not server.containing("molecule_effects")
