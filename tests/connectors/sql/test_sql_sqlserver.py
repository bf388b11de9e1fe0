"""`sql` on SQL Server: Microsoft's driver, and a server that is invented. None was ever seen."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from molecule.component.config import Config
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.network import NETWORK
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.support import sql_tokens
from tests.components.builders import a_client, let_pass, performed
from tests.components.fake_databases import Database, Rows, SqlServerConnection
from tests.components.tds_server import refusing
from tests.connectors import certificates

mssql_python = pytest.importorskip("mssql_python", reason="the extra sqlserver is not installed")

COLUMNS: Rows = [{"name": "flight", "kind": "nvarchar"}, {"name": "minutes", "kind": "int"}]
UPSERT = """
    type: sql.upsert
    connection: c
    table: late
    match: [flight]
    exactly_once: true
"""
SETTINGS = '{url: "sqlserver://u@h/d", password: "env:WORD"}'


def answers(statement: str, values: Any) -> Rows | int | Exception | None:
    """A table `late` without rows; all tables of keys are there."""
    if "sys.columns" in statement:
        return COLUMNS
    if "transaction_state" in statement:
        return [{"transaction_state": "open"}]
    if "sp_getapplock" in statement:
        return [{"got": 0}]
    if statement.startswith(("UPDATE", "SET")):
        return 0
    return [{"one": 1}] if statement.startswith("SELECT") else 1


async def a_database(
    monkeypatch: pytest.MonkeyPatch, answer: Any = answers
) -> tuple[Sql, Database]:
    """A client whose driver is told by `answer` what the server says."""
    database = Database(answer)

    def connect(words: str, **options: Any) -> SqlServerConnection:
        database.connected.append({"words": words, **options})
        return SqlServerConnection(database)

    monkeypatch.setattr(mssql_python, "connect", connect)
    client: Sql = a_client("sql", SETTINGS, {"env:WORD": "a;b}c-secret"})
    await client.open()
    return client, database


async def test_a_row_is_written_behind_its_key_and_its_lock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client, database = await a_database(monkeypatch)
    reply = await performed(client, UPSERT, {"flight": "A", "minutes": "12"})
    assert reply.detail.endswith("inserted")
    written = [each for each in database.sent if each.startswith(("INSERT", "UPDATE", "commit"))]
    assert [each.split(" ")[0] for each in written[1:]] == ["INSERT", "UPDATE", "INSERT", "commit"]
    assert "WHERE NOT EXISTS" in written[1]
    assert database.values[-1] == {"flight": "A", "minutes": 12}, "as the column's type"
    await client.close()
    assert database.sent[-1] == "close"


async def test_a_key_that_is_there_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    def known(statement: str, values: Any) -> Any:
        is_key = statement.startswith("INSERT INTO molecule_effects")
        return 0 if is_key else answers(statement, values)

    client, database = await a_database(monkeypatch, known)
    assert (await performed(client, UPSERT, {"flight": "A"})).detail.endswith("already done")
    assert not database.sent_with_prefix("UPDATE")
    await client.close()


async def test_tables_of_keys_are_made_in_the_transaction(monkeypatch: pytest.MonkeyPatch) -> None:
    def bare(statement: str, values: Any) -> Any:
        if "sys.columns" in statement and "molecule" in str(values):
            return []
        return answers(statement, values)

    client, database = await a_database(monkeypatch, bare)
    await performed(client, UPSERT, {"flight": "A"})
    await performed(client, UPSERT, {"flight": "A"})
    assert len(database.sent_with_prefix("CREATE TABLE molecule_effects")) == 2, (
        "the first might be undone"
    )
    assert len(database.sent_with_prefix("CREATE TABLE molecule_answers")) == 2
    await client.close()


async def test_a_query_is_looked_at_and_taken_back(monkeypatch: pytest.MonkeyPatch) -> None:
    client, database = await a_database(monkeypatch)
    query = "{type: sql.query, connection: c, statement: %s, rows: all}"
    assert (await performed(client, query % "SELECT one FROM late", {})).values == ([{"one": 1}],)
    assert database.sent[-1] == "rollback"
    for written in ("DELETE FROM late", "SELECT 1 DELETE FROM late", "SELECT 1 COMMIT", "SET x"):
        with pytest.raises(StepError, match="does not write"):
            await performed(client, query % written, {})
    assert not any("DELETE" in each or "COMMIT" in each for each in database.sent)
    await client.close()


async def test_the_test_of_a_connection_says_that_no_server_was_seen(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client, database = await a_database(monkeypatch)
    assert "experimental" in await client.test()
    words = database.connected[0]["words"]
    assert "PWD={a;b}}c-secret}" in words
    assert "Encrypt={yes};TrustServerCertificate={no}" in words
    await client.close()


async def test_a_slow_answer_ends_the_call_and_its_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    loop = asyncio.get_running_loop()
    let_go = asyncio.Event()

    def slow(statement: str, values: Any) -> Any:
        if statement.startswith("UPDATE"):
            loop.call_soon_threadsafe(let_pass, 60)
            asyncio.run_coroutine_threadsafe(let_go.wait(), loop).result(60)
        return answers(statement, values)

    client, database = await a_database(monkeypatch, slow)
    with pytest.raises(StepError) as raised:
        await performed(client, UPSERT, {"flight": "A", "minutes": 1})
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
    let_go.set()
    await client.close()
    assert await asyncio.to_thread(database.closed.wait, 60), "by the thread of that connection"
    assert database.sent.count("commit") == 1, "that of the session's settings"


async def test_a_procedure_gives_its_outputs(monkeypatch: pytest.MonkeyPatch) -> None:
    def stored(statement: str, values: Any) -> Any:
        if "sys.objects" in statement:
            return [
                {"kind": "P", "name": "@amount", "is_output": False, "declared": "decimal"},
                {"kind": "P", "name": "@booked", "is_output": True, "declared": "nvarchar"},
            ]
        return [{"booked": "B1"}] if "[pay].[book]" in statement else answers(statement, values)

    client, database = await a_database(monkeypatch, stored)
    call = "{type: sql.call, connection: c, routine: pay.book, parameters: {amount: paid}}"
    assert (await performed(client, call, {"paid": "1.50"})).values == ({"booked": "B1"},)
    assert database.sent_with_prefix("SET NOCOUNT ON; DECLARE @molecule_status")[0].endswith(
        "DECLARE @booked nvarchar(max); BEGIN TRY EXEC @molecule_status = [pay].[book] "
        "@booked = @booked OUTPUT, @amount = %(amount)s; END TRY BEGIN CATCH "
        "IF ERROR_NUMBER() <> 266 OR ISNULL(@molecule_status, 0) = 0 THROW; END CATCH; "
        "SELECT @booked AS [booked]; "
        "SELECT @molecule_status AS molecule_status;"
    )
    await client.close()


@pytest.mark.server
async def test_the_driver_itself_meets_tls_and_a_refused_login(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = certificates.create_files(tmp_path)
    with refusing(files) as heard:

        async def refused(tls: str) -> str:
            url = f"sqlserver://u@localhost:{heard.port}/d"
            client: Sql = a_client(
                "sql",
                f'{{url: "{url}", password: "env:WORD", tls: {tls}}}',
                {"env:WORD": "sec-ret"},
            )
            await client.open()
            with pytest.raises(StepError) as raised:
                await client.test()
            await client.close()
            assert "sec-ret" not in str(raised.value)
            if raised.value.error_code == "missing_library":
                pytest.skip("the SQL Server driver lacks a system library (Debian: libltdl7)")
            return raised.value.error_code

        assert await refused("verify") == "certificate"
        assert not heard.logins
        assert await refused("require") == "credential"
        monkeypatch.setenv("SSL_CERT_FILE", str(files.ca))
        assert await refused("verify") == "credential"
        assert len(heard.logins) == 2, "each was heard before it was refused"
        for error in (
            (4060, 'Cannot open database "d" requested by the login. The login failed.'),
            (40197, "The service has encountered an error processing your request."),
            (40501, "The service is currently busy. Retry the request after 10 seconds."),
            (40613, "Database 'd' on server 's' is not currently available."),
            (49918, "Cannot process request. Not enough resources to process request."),
        ):
            heard.error = error
            assert await refused("require") == "unavailable", error


def test_an_authority_of_its_own_is_refused_openly() -> None:
    with pytest.raises(InvalidConfig, match="uses only the system trust store"):
        a_client("sql", '{url: "sqlserver://u@h/d", ca: /some.pem}')


def test_words_are_those_outside_of_texts() -> None:
    result = "SELECT 'DROP', [delete], \"insert\" /* exec */ FROM t -- commit"
    assert list(sql_tokens.read(result, "tsql").keywords()) == ["SELECT", "FROM", "T"]


@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        ("varbinary(16)", b"\x00\xff"),
        ("timestamp", b"\x00\xff"),
        ("nvarchar", "AP8="),
        ("datetime2(7)", "AP8="),
    ],
)
async def test_only_a_binary_column_receives_a_parameters_bytes(monkeypatch, kind, expected):
    def with_photo(statement, values):
        columns = [{"name": "photo", "kind": kind}]
        return columns if "sys.columns" in statement else answers(statement, values)

    client, database = await a_database(monkeypatch, with_photo)
    update = """
        type: sql.execute
        connection: c
        statement: UPDATE [dbo].[late] SET [photo] = :photo
        parameters: {photo: photo}
    """
    await performed(client, update, {"photo": b"\x00\xff"})
    await client.close()
    assert list(database.values[-1].values()) == [expected]


@pytest.mark.parametrize(
    ("server", "more", "expected"),
    [
        (r"u@h\TEST", "", r"Server={h\test};Database={d};UID={u};C"),
        ("u@h%5CTEST:1500", "", "Server={h,1500};"),
        ("h", "login: kerberos", "Database={d};Trusted_Connection={yes};"),
        ("id@h", "login: entra_managed_identity", "UID={id};Authentication={ActiveDirectoryMSI};"),
        (
            "id@h",
            "login: entra_service_principal, password: 'env:WORD'",
            "UID={id};PWD={secret};Authentication={ActiveDirectoryServicePrincipal};",
        ),
        (
            "u@h",
            "certificate_host: erp, multi_subnet_failover: true",
            "HostnameInCertificate={erp};MultiSubnetFailover={yes};KeepAlive={15};",
        ),
    ],
)
async def test_the_login_settings_reach_the_driver(monkeypatch, server, more, expected):
    from mssql_python.connection_string_parser import _ConnectionStringParser

    received = []

    def connect(words, **_options):
        received.append(words)
        return SqlServerConnection(Database(lambda *_: [{"instance": "TEST"}]))

    monkeypatch.setattr(mssql_python, "connect", connect)
    client = a_client("sql", f"{{url: 'sqlserver://{server}/d', {more}}}", {"env:WORD": "secret"})
    await client.open()
    await client.test()
    await client.close()
    assert expected in received[0]
    assert _ConnectionStringParser(validate_keywords=True)._parse(received[0])["database"] == "d"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (r"url: 'sqlserver://CORP\ann@h/d'", "set `login: kerberos`"),
        ("url: 'sqlserver://ann@h/d', login: kerberos", "uses the node's ticket"),
        ("url: 'sqlserver://h/d'", "or set `login`"),
        ("url: 'sqlserver://u@h,1500/d'", "write the server as"),
        ("url: 'sqlserver://h/d', login: entra_managed_identity, tls: require", "must be verify"),
        ("url: 'postgresql://u@h/d', login: kerberos", "starts with sqlserver://"),
    ],
)
def test_a_login_that_cannot_work_is_refused(settings, message):
    with pytest.raises(InvalidConfig, match=message):
        a_client("sql", f"{{{settings}}}")


def test_allow_lists_see_the_host_and_the_identity_of_a_login():
    settings = {"url": r"sqlserver://h\TEST/d", "login": "kerberos"}
    used = [destination for destination, _ in NETWORK.resolve(Config(settings))]
    assert [(one.name, one.port) for one in used] == [("h", 0), ("machine:identity", 0)]
