"""The T-SQL for loads and procedures, through Microsoft's driver and parser."""

# ruff: noqa: F811  # Imported fixtures.

import json

import pytest

from molecule.component.contract import Receipt
from molecule.connectors.sql.polling.watched_rows import ChangeTableSource, WatermarkSource
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from tests.components import tsql_parser
from tests.components.builders import performed
from tests.connectors.distant_link import link_to
from tests.connectors.sql.test_sql_batches import ORIGIN, Target
from tests.connectors.sql.test_sql_incremental import Source
from tests.connectors.sql.test_sql_sqlserver_results import client, parsed_batches, server  # noqa: F401
from tests.connectors.sql_steps import call_once, opened, query, refused, step

pytestmark = pytest.mark.server

TABLE = "CRONUS$Sales Header"
TYPES = {
    "id": "int",
    "Unit Price": "decimal(38,20)",
    "name": "nvarchar(9)",
    "at": "datetime(3)",
    "changed": "datetime2(7)",
}
CHECK = ("error", 547, 'The INSERT statement conflicted with the CHECK constraint "positive".')


def describe(server, *, identity="", triggers=0, replaces=0):
    """Script the table's columns, and confirm every row of a batch."""

    def outcome():
        sql = server.received[-1][0]
        if "@counts" in sql:
            counts = (
                "rows",
                ["molecule_outcome", "matched"],
                [["1 " * sql.count("@counts +="), 0]],
            )
            return [("rows", ["from_a_trigger"], [[0]]), counts]
        return [("rows", ["molecule_outcome"], [[sql.count("), (") + 1]])]

    names = ["name", "kind", "collation_name", "is_identity", "is_table", "may_alter"]
    rows = [
        [name, kind, "Latin1_General_CI_AS" * ("char" in kind), int(name == identity), 1, 1]
        for name, kind in TYPES.items()
    ]
    server.script["sys.columns"] = [
        (
            "rows",
            [*names, "trigger_count", "replaces_inserts"],
            [[*row, triggers, replaces] for row in rows],
        )
    ]
    server.script["molecule_outcome"] = outcome
    server.script[f"INSERT INTO [{TABLE}]"] = lambda: [
        ("count", server.received[-1][0].count("), (") + 1)
    ]


async def write(client, kind, rows):
    config = f"{{type: sql.{kind}, connection: c, table: '{TABLE}', values: rows}}"
    return await performed(client, config, {"rows": rows}, timeout_s=120)


def test_the_parser_rejects_other_dialects_and_newer_syntax():
    if not tsql_parser.is_installed():
        pytest.skip("ScriptDom is not installed (./dev servers mssql-cli dotnet pythonnet)")
    bad = {"SELECT a FROM t LIMIT 1", "SELECT 1 WHERE 1 IS DISTINCT FROM 2", "IF 1 = 1 BEGIN END"}
    assert tsql_parser.syntax_errors({"SELECT TOP 1 a FROM t", *bad}).keys() == bad


@pytest.mark.parametrize(
    ("kind", "triggers", "round_trips"),
    [("upsert, match: id", 0, 11), ("upsert, match: id", 1, 15), ("insert", 0, 13)],
)
async def test_a_thousand_rows_take_few_round_trips(server, kind, triggers, round_trips):
    describe(server, triggers=triggers)
    rows, port = (
        [{"id": n, "Unit Price": "1.5", "name": f"n{n}"} for n in range(1_000)],
        server.server_address[1],
    )
    with link_to(port, 1) as link:
        async with opened(server.settings.replace(str(port), str(link.port))) as distant:
            await query(distant, "SELECT 1")
            before = link.round_trips
            assert (await write(distant, kind, rows)).receipt == Receipt(1_000, 1_000)
            assert link.round_trips - before <= round_trips
    sent = [values for _, values in server.containing(f"[{TABLE}]")]
    assert max(map(len, sent)) <= 2_000
    names = dict.fromkeys(value for values in sent for value in values if isinstance(value, str))
    assert list(names) == [row["name"] for row in rows]
    assert bool(server.containing("JOIN @rows")) == (kind != "insert" and not triggers)


async def test_keys_that_the_collation_equates_are_written_in_order(server, client):
    describe(server)
    server.script = {"JOIN @rows": [("rows", ["molecule_outcome"], [[-1]])]} | server.script
    await write(
        client,
        "upsert, match: name",
        [{"name": "a", "id": 1, "at": None}, {"name": "A", "id": 2, "at": None}],
    )
    (staged, _), (_, values) = server.containing("molecule_outcome")
    assert (
        "c0 nvarchar(9) COLLATE Latin1_General_CI_AS NULL, c1 int NULL, c2 datetime NULL" in staged
    )
    assert values == [1, "a", "a", 1, 2, "A", "A", 2]


@pytest.mark.parametrize("kind", ["insert", "upsert, match: id"])
@pytest.mark.parametrize("ids", [[7], [7, 8]])
async def test_an_identity_is_inserted_and_never_updated(server, client, kind, ids):
    describe(server, identity="id")
    await write(client, kind, [{"id": n} for n in ids])
    ((sql, values),) = server.containing(f"SET IDENTITY_INSERT [{TABLE}] ON; INSERT")
    assert set(values) == set(ids)
    assert "UPDATE" not in sql


async def test_returning_works_with_an_after_trigger(server, client):
    describe(server, triggers=1)
    server.script["molecule_outcome"] = [
        ("rows", ["log"], [[0]]),
        ("rows", ["molecule_outcome", "c1"], [[41, "a"]]),
    ]
    fields = {"table": TABLE, "returning": ["id", "name"]}
    assert await step(client, "insert", {"name": "a"}, **fields) == [{"id": 41, "name": "a"}]
    assert server.containing("OUTPUT inserted.[id], inserted.[name] INTO @rows VALUES")
    describe(server, triggers=1, replaces=1)
    async with refused("INSTEAD OF INSERT", ErrorClass.PERMANENT):
        await step(client, "insert", {"name": "a"}, **fields)


@pytest.mark.parametrize("ends_transaction", [False, True])
async def test_a_bad_row_is_reported_with_its_own_error(server, client, ends_transaction):
    def roll_back():
        aborts = "XACT_ABORT ON" in server.containing("XACT_ABORT")[-1][0]
        lost = ("error", 3903, "The ROLLBACK TRANSACTION request has no corresponding BEGIN")
        return [lost] if aborts or ends_transaction else []

    describe(server, identity="id")
    accept = server.script["molecule_outcome"]
    server.script["molecule_outcome"] = lambda: (
        [CHECK] if "bad" in server.received[-1][1] else accept()
    )
    server.script["ROLLBACK TRANSACTION"] = roll_back
    rows = [{"id": n, "name": name} for n, name in enumerate(["a", "bad", "gone", "gone"])]
    fields = {"table": TABLE, "key": ["id"], "exactly_once": False, "delete_when": "name = 'gone'"}
    config = json.dumps({"type": "sql.write", "connection": "c", **fields})
    if ends_transaction:
        async with refused("CHECK constraint.*cannot be set aside", ErrorClass.PERMANENT):
            await performed(client, config, rows)
    else:
        assert "CHECK constraint" in repr(await performed(client, config, rows))
    sent = [values for _, values in server.containing("molecule_outcome")]
    assert sent[0] == [2, 3]
    assert (["a", 0, 0, "a"] in sent) != ends_transaction


async def test_a_rowversion_is_a_cursor(server):
    versions = [n.to_bytes(8) for n in (255, 2**40)]
    server.script["GROUP BY"] = [("rows", ["cursor_value", "cursor_rows"], [[versions[0], 1]])]
    server.script["[t]"] = [("rows", ["id", "rv"], list(enumerate(versions)))]
    source = Source((server.settings, None))
    for expected in ([0, 1], []):
        assert await source.ids("SELECT * FROM [t]", cursor="rv") == expected
    assert server.containing("[t]")[-1][1] == [versions[1]]


async def test_a_port_that_leads_to_another_instance_is_refused(server):
    server.script["InstanceName"] = [("rows", ["name"], [["PROD"]])]
    async with (
        opened(server.settings.replace("127.0.0.1", "127.0.0.1%5CTEST")) as other,
        refused("instance TEST, but its port leads to PROD", ErrorClass.PERMANENT),
    ):
        await query(other, "SELECT * FROM [t]")
    assert not server.containing("[t]")


async def test_the_return_status_is_output_or_fails_the_step(server, client):
    server.script["[t]"] = [("rows", ["id"], [[1]]), ("rows", ["molecule_status"], [[4711]])]
    async with refused("status 4711"):
        await step(client, "call", {}, routine="t")
    assert len(server.containing("<commit>")) == len(server.containing("SET LANGUAGE"))
    output = await step(client, "call", {}, routine="t", return_status="output")
    assert output == [{"id": 1, "return_status": 4711}]


def status(number):
    return ("rows", ["molecule_status"], [[number]])


def commits(server):
    return len(server.containing("<commit>")) - len(server.containing("SET LANGUAGE"))


def catch_an_error(server, then):
    """Script a procedure whose CATCH block writes, which XACT_ABORT does not allow."""
    doomed = ("error", 3930, "The current transaction cannot be committed and cannot support")

    def is_aborting():
        return "XACT_ABORT OFF" not in server.containing("[t]")[-1][0]

    server.script |= {
        "[t]": lambda: [("rollback",), doomed] if is_aborting() else then,
        "SELECT @state AS": lambda: [
            ("rows", ["state"], [["rolled back" if is_aborting() else "open"]])
        ],
    }


@pytest.mark.parametrize("setting", [{}, {"return_status": "fail"}])
async def test_a_procedure_can_handle_its_own_error(server, client, setting):
    catch_an_error(server, [("rows", ["id"], [[1]]), status(0)])
    assert await step(client, "call", {}, routine="t", **setting) == [{"id": 1}]
    assert (len(server.containing("[t]")), commits(server)) == (2, 1)


async def test_a_status_after_a_caught_error_commits_nothing(server, client):
    catch_an_error(server, [status(2627)])
    async with refused("status 2627", ErrorClass.DATA):
        await call_once(client, {}, routine="t")
    assert commits(server) == 0


async def test_a_procedure_that_may_have_committed_is_not_called_again(server, client):
    catch_an_error(server, [status(0)])
    server.script["SELECT @state AS"] = [("rows", ["state"], [["committed"]])]
    async with refused("may have committed", ErrorClass.TRANSIENT_UNKNOWN):
        await call_once(client, {}, routine="t")
    assert len(server.containing("[t]")) == 1


async def test_a_block_is_not_continued_after_a_caught_error_has_undone_it(server, tmp_path):
    catch_an_error(server, [status(0)])
    call = "{id: book, type: sql.call, connection: db, routine: t}"
    block = f"type: transaction, exactly_once: false, steps: [{call}]"
    load = Target((server.settings, None), tmp_path).load(block, [{"id": 1}])
    assert "outside a `transaction` block" in (await load.outcome()).error
    assert (len(server.containing("[t]")), commits(server)) == (1, 0)


@pytest.mark.parametrize(
    ("statement", "is_checked"),
    [
        ("/* a */ exec book :n -- b", True),
        ("EXECUTE [book] @n = :n;", True),
        ("EXEC('SELECT ' + :n)", False),
        ("UPDATE book SET n = :n", False),
    ],
)
async def test_a_statement_checks_the_status_of_its_procedure(
    server, client, statement, is_checked
):
    await step(client, "execute", {"n": 1}, statement=statement, parameters={"n": "n"})
    sent = " ".join(sql for sql, _ in server.received)
    assert (
        "EXEC @molecule_status = " in sent and "; IF @molecule_status <> 0" in sent
    ) is is_checked


async def test_a_status_after_a_rollback_is_a_failure(server, client):
    state = [("rows", ["state"], [["rolled back"]])]
    server.script |= {"[t]": [status(1)], "SELECT @state AS": state}
    async with refused("status 1 after a rollback", ErrorClass.TRANSIENT_UNKNOWN):
        await call_once(client, {}, routine="t")
    async with refused("status 1 after a rollback", ErrorClass.DATA):
        await call_once(client, {}, routine="t", atomic=True)
    assert commits(server) == 0
    output = await step(client, "call", {}, routine="t", return_status="output")
    assert output == [{"return_status": 1}]


@pytest.mark.parametrize(
    ("closed", "missing", "message", "error_class"),
    [
        ({"d"}, [[1]], "the server has no database d;", ErrorClass.PERMANENT),
        ({"d"}, [], "Cannot open database", ErrorClass.TRANSIENT_DEFINITE),
        ({"d", "master"}, [[1]], "Cannot open database", ErrorClass.TRANSIENT_DEFINITE),
    ],
    ids=["mistyped", "failing over", "unknown"],
)
async def test_only_a_database_that_may_exist_is_waited_for(
    server, *, closed, missing, message, error_class
):
    server.closed_databases = closed
    server.script["sys.databases"] = [("rows", ["is_missing"], missing)]
    async with opened(server.settings) as other, refused(message, error_class):
        await query(other, "SELECT * FROM [t]")


@pytest.mark.parametrize(
    ("state", "results", "message", "error_class"),
    [
        ("rolled back", [CHECK], "CHECK", ErrorClass.DATA),
        ("committed", [CHECK], "may have committed", ErrorClass.TRANSIENT_UNKNOWN),
        ("open, nested", [], "left its own transaction open", ErrorClass.PERMANENT),
        ("open", [("rows", ["id"], [[1]] * 12_000)], "rows_max", ErrorClass.PERMANENT),
    ],
)
async def test_a_failed_call_is_in_doubt_only_after_a_commit(
    server, client, *, state, results, message, error_class
):
    server.script |= {"[t]": results, "SELECT @state AS": [("rows", ["state"], [[state]])]}
    async with refused(message, error_class):
        await call_once(client, {}, routine="t")


@pytest.mark.parametrize(
    ("number", "message"),
    [
        (50000, "The credit limit has been reached"),
        (50000, "The bin is full, and the item is not currently available"),
        (976, "'d', is participating in an availability group and is currently not accessible"),
        (983, "Unable to access availability database 'd' because the database replica is not"),
        (10928, "Resource ID : 1. The request limit for the database is 30 and has been reached."),
    ],
)
async def test_only_the_servers_own_errors_are_outages(server, client, number, message):
    server.script["[t]"] = [("error", number, message)]
    with pytest.raises(StepError) as raised:
        await step(client, "call", {}, routine="t")
    assert (raised.value.blame is Blame.TARGET) == (number != 50000)
    assert (raised.value.error_class is ErrorClass.PERMANENT) == (number == 50000)


@pytest.mark.parametrize("notes_left", [3, 0])
async def test_a_replacement_that_cascades_is_rolled_back(server, tmp_path, notes_left):
    describe(server)
    names = ["name", "child_schema", "child_table", "child_column", "child_default"]
    server.script |= {
        "sys.foreign_keys": [("rows", names, [["fk", "dbo", "notes", "head", "((0))"]])],
        "[dbo].[notes]": lambda: [
            ("rows", ["n"], [[notes_left if server.containing("DELETE") else 3]])
        ],
        "DELETE": [("count", 3)],
    }
    load = Target((server.settings, None), tmp_path).load(
        f"type: sql.replace, table: '{TABLE}'", [{"id": 1}]
    )
    assert ("foreign key fk" in (await load.outcome()).error) == (not notes_left)
    assert commits(server) == len(server.containing("INSERT")) == bool(notes_left)
    assert server.containing("[head] IS NOT NULL AND ([head] <> ((0))")


async def test_a_block_creates_the_ledger_and_commits_its_steps_together(server, tmp_path):
    describe(server)
    columns = server.script["sys.columns"]

    def catalog():
        name = server.received[-1][1][0].strip("[]")
        exists = name == TABLE or server.containing(f"CREATE TABLE {name}")
        return columns if exists else [("rows", ["name", "kind"], [])]

    server.script |= dict.fromkeys(("INSERT", "UPDATE", "DELETE"), (("count", 1),))
    server.script |= {"sys.columns": catalog, "molecule_": [("rows", ["effect_key"], [])]}
    server.script = {"#molecule_call": [("rows", ["state"], [["open"]])]} | server.script
    steps = (
        f"{{id: a, type: sql.upsert, table: '{TABLE}', match: id}}, "
        "{id: b, type: sql.call, routine: post, parameters: {n: id}}"
    )
    block = f"type: transaction, result: id, output: {{into: key}}, steps: [{steps}]"
    rows = [{"id": n, "name": "a"} for n in (1, 2)]
    outcome = (
        await Target((server.settings, None), tmp_path).load(block, rows, origin=ORIGIN).outcome()
    )
    assert outcome.error == ""
    sent = "\n".join(sql for sql, _ in server.received)
    assert "CREATE TABLE molecule_effects" in sent
    assert "<commit>" not in sent[sent.index("UPDATE") : sent.index("[post]")]
    assert "<commit>" in sent[sent.rindex("[post]") :]
    assert [values for _, values in server.containing("[post]")] == [[1], [2]]


@pytest.mark.parametrize("kind", ["FN", "TF"])
async def test_a_function_is_selected(server, client, kind):
    server.script["sys.objects"][0][2][0][0] = kind
    server.script["[Net Price](@P1)"] = [("rows", ["price"], [[7]])]
    assert await step(client, "call", {"n": 1}, routine="Net Price", arguments="[n]") == [
        {"price": 7}
    ]


async def test_watches_lookups_and_the_connection_test_read_rows(server, client):
    describe(server)
    at = "2026-03-01T08:00:00.1234567"
    server.script |= {
        "DELETE": [("count", 1)],
        "count(": [("rows", ["n"], [[1]])],
        "molecule_watermark": [("rows", ["changed", "id", "molecule_watermark"], [[at, 1, at]])],
        f"[{TABLE}]": [("rows", ["id"], [[1]])],
    }
    for source in (
        WatermarkSource(client, TABLE, "changed", "id", margin_ms=0, from_end=False, rows_max=1),
        ChangeTableSource(client, TABLE, "id", None, rows_max=1, per_batch=False),
    ):
        for _ in range(2):
            rows, _ = await source.poll(0)
            assert [row.key for row in rows] == [1]
            await source.acknowledge(rows)
    server.script[f"[{TABLE}]"] = [("rows", ["id"], [])]
    lookup = {"statement": f"SELECT id FROM [{TABLE}] WHERE id = :id", "parameters": {"id": "id"}}
    await step(
        client, "lookup", {"lines": [{"id": 1}, {"id": 2}]}, each="lines", key="id", **lookup
    )
    assert [key for _, keys in server.containing("WHERE id = ") for key in keys] == [1, 2]
    assert "experimental" in await client.test()


@pytest.mark.parametrize("count", [1, 3])
async def test_a_source_version_is_compared_in_the_batch(server, client, count):
    describe(server)
    rows = [{"id": n, "Unit Price": 7, "name": "a"} for n in range(count)]
    await write(client, "upsert, match: id, source_version: Unit Price", rows)
    ((sql, values),) = server.containing("UPDATE [")
    assert sql.count("AND ([Unit Price] IS NULL OR [Unit Price] <= ") == count
    assert sql.count("IF @count = 0 AND NOT EXISTS") == count
    assert len(values) == 8 * count
