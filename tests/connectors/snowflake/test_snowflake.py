"""The `snowflake` connector with the official driver, against fakesnow on a loopback port."""

import asyncio
import base64
import json
import re
import ssl
import threading
import tomllib
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import pytest

from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.model.settings.outbound_list import OutboundList
from molecule.model.types.absent_fields import EMPTY, PRESENT, with_states
from molecule.model.types.exact_number import ExactNumber
from molecule.sdk import ErrorClass, StaleToken, StepError, testing, warehouses
from tests.connectors import certificates, snowflake_server
from tests.connectors.snowflake_server import WAIT_S, failure, opened, pem, private_key
from tests.connectors.test_outbound_guard import connection


@pytest.fixture(scope="module")
def account():
    with snowflake_server.running() as server:
        yield server


@pytest.fixture
def server(account, monkeypatch):
    monkeypatch.setattr("molecule.connectors.snowflake._transport.BACKOFF_S", 0)
    account.reset()
    yield account
    assert not account.sessions


@pytest.fixture
async def client(server):
    async with opened(server) as client:
        yield client


def step(type_, **fields):
    return json.dumps({"type": f"snowflake.{type_}", "connection": "c", **fields})


def query(client, statement, **values):
    parameters = {"parameters": {name: name for name in values}} if values else {}
    return testing.run_operation(client, step("query", statement=statement, **parameters), values)


def write(client, table, rows, effect_key="1", **fields):
    return testing.run_operation(client, step("write", table=table, **fields), rows, key=effect_key)


async def commit(client, table, effect_key, columns, mode="append", **options):
    import pyarrow as pa

    rows = pa.table(columns)
    batches = rows.to_batches(2).__iter__
    plan = warehouses.WritePlan(
        warehouses.WriteMode(mode), effect_key, rows.schema, batches, **options
    )
    async with client.open_table(table, testing.make_call()) as target:
        await asyncio.to_thread(target.describe)
        return await asyncio.to_thread(target.commit, plan)


async def error_of(attempt):
    with pytest.raises(StepError) as raised:
        await attempt
    return raised.value


async def paused(server, pattern, attempt):
    """Start a call, and return its task and the function that lets the given statement run."""
    reached, resumed = threading.Event(), threading.Event()

    def pause():
        reached.set()
        assert resumed.wait(WAIT_S)

    server.before(pattern, pause)
    task = asyncio.ensure_future(attempt)
    assert await asyncio.to_thread(reached.wait, WAIT_S)
    return task, resumed.set


async def test_an_encrypted_key_signs_in_without_probes_or_telemetry(server, monkeypatch):
    budgets = []
    monkeypatch.setattr(
        "snowflake.connector.auth._auth.detect_platforms",
        lambda **options: budgets.append(options["platform_detection_timeout_seconds"]),
    )
    secrets = {"env:KEY": pem(passphrase="sésame".encode()), "env:WORD": "sésame"}
    async with opened(server, secrets, passphrase="env:WORD") as client:
        assert f"warehouse LOADING, database {server.database}" in await client.test()
    (login,) = server.logins
    assert budgets == [0]
    assert login["CLIENT_ENVIRONMENT"]["OCSP_MODE"] == "DISABLE_OCSP_CHECKS"
    assert login["SESSION_PARAMETERS"]["CLIENT_TELEMETRY_ENABLED"] is False
    paths = [target.partition("?")[0] for target, _ in server.requests]
    assert paths == ["/session/v1/login-request", "/queries/v1/query-request", "/session"]


async def test_an_unusable_key_names_its_fix(server):
    async def sign_in(key, **more):
        async with opened(server, {"env:KEY": key, "env:WORD": "wrong"}, **more) as client:
            return await client.test()

    encrypted, with_word = pem(passphrase=b"right"), {"passphrase": "env:WORD"}
    for key, more, fix in (
        (encrypted, {}, "set `passphrase`"),
        (encrypted, with_word, "`passphrase` is wrong"),
        (pem(), with_word, "remove `passphrase`"),
        ("/etc/key.p8", {}, "not a private key"),
        (pem(), {"user": "other"}, "LOGIN_NAME"),
    ):
        error = await error_of(sign_in(key, **more))
        assert error.is_login_rejected
        assert fix in error.message
    error = await error_of(sign_in("".join(pem().splitlines()[1:-1]), warehouse="other"))
    assert "the warehouse other does not exist" in error.message


async def test_the_certificate_is_verified_with_the_connections_ca(tmp_path):
    files, tls = certificates.create_files(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(files.certificate, files.key)
    with snowflake_server.running(tls) as server:
        async with opened(server, ca=str(files.other_ca)) as client:
            assert (await error_of(client.test())).error_code == "certificate"
        assert not server.logins
        async with opened(server, ca=str(files.ca)) as client:
            assert "signed in" in await client.test()


async def test_the_connections_proxy_overrides_the_nodes(server, monkeypatch):
    monkeypatch.setenv("http_proxy", server.url.replace("//", "//node:x@"))
    monkeypatch.setenv("no_proxy", "")
    proxy = {"proxy": server.url.replace("//", "//me@"), "proxy_credential": "env:WORD"}
    for more, login in ((proxy, f"Basic {base64.b64encode(b'me:a/b').decode()}"), ({}, None)):
        server.reset()
        async with opened(server, {"env:WORD": "a/b"}, **{"proxy": "none", **more}) as client:
            await client.test()
        assert {headers["Proxy-Authorization"] for _, headers in server.requests} == {login}


async def test_the_allow_list_covers_the_storage_that_snowflake_names(server):
    def credential(_):
        return pem()

    credential.outbound = OutboundGuard("prod", OutboundList.parse({"hosts": ["127.0.0.1"]}))
    client = connection("snowflake", **server.settings()).client(credential)
    await client.open()
    server.storage_url = f"http://localhost:{server.server_port}"
    errors = [
        await error_of(write(client, "guarded", {"n": 1})),
        await error_of(query(client, "SELECT * FROM range(6000)")),
    ]
    assert [error.error_code for error in errors] == ["outbound_refused"] * 2
    assert not any("localhost" in headers["Host"] for _, headers in server.requests)


async def test_parameters_are_bound(server, client):
    values = {"text": "'; DROP TABLE t; -- %s ?", "n": 2**53 + 1, "none": None, "data": b"\xff"}
    values |= {"big": ExactNumber("9" * 30), "list": [1, {"a": True}]}
    statement = (
        'SELECT :text "text", :n "n", (:none)::VARCHAR "none", :data "data", '
        '(:big)::NUMBER(37,0) "big", PARSE_JSON(:list) "list"'
    )
    assert (await query(client, statement, **values)).values == (values,)
    assert "DROP" not in server.statements[0]["sqlText"]
    assert (await query(client, "SELECT 1 WHERE FALSE")).values == ()
    assert "two columns A" in (await error_of(query(client, "SELECT 1 a, 2 a"))).message


async def test_a_long_result_is_downloaded_chunk_by_chunk_and_counted(server, client):
    statement = "SELECT * FROM range(12000) t(n)"
    assert [row["N"] for row in (await query(client, statement)).values] == list(range(12000))
    server.reset()
    async with client.session() as session:
        batches = session.read(statement)
        await asyncio.to_thread(next, batches)
        assert sum("/chunks/" in target for target, _ in server.requests) == 1
        server.chunks[1] = server.chunks[2]
        assert "2000 of its 5000" in (await error_of(asyncio.to_thread(next, batches))).message
    server.reset()
    async with client.session() as session:
        batches = session.read(statement)
        await asyncio.to_thread(next, batches)
        server.chunks[1] = 404
        message = (await error_of(asyncio.to_thread(next, batches))).message
    assert "404" in message
    assert "secret" not in message


def arrow_result(type_, scale, values):
    """Return a response with one column in an encoding that fakesnow does not produce."""
    import pyarrow as pa

    array, sink = pa.array(values), pa.BufferOutputStream()
    facts = {"logicalType": type_, "scale": str(scale), "precision": "18", "byteLength": "16"}
    schema = pa.schema([pa.field("V", array.type, metadata=facts)])
    with pa.ipc.new_stream(sink, schema) as writer:
        writer.write(pa.record_batch([array], schema))
    column = {"name": "V", "type": type_, "scale": scale, "precision": 18, "nullable": True}
    data = {
        "rowtype": [column | {"length": None, "byteLength": None}],
        "total": len(values),
        "queryResultFormat": "arrow",
        "rowsetBase64": base64.b64encode(sink.getvalue()).decode(),
    }
    return {"success": True, "data": data}


def json_result(row):
    """Return a response in the form that SHOW and DESCRIBE have."""
    response = arrow_result("TEXT", 0, [""])
    columns = [response["data"]["rowtype"][0] | {"name": name} for name in row]
    response["data"].update(queryResultFormat="json", rowtype=columns, rowset=[[*row.values()]])
    return response


async def test_results_keep_every_digit(server, client):
    async def read(*column):
        server.before("SELECT", lambda: arrow_result(*column))
        reply = await query(client, "SELECT v")
        return [reply.types["V"], *(row["V"] for row in reply.values)]

    fine, far = {"epoch": -1, "fraction": 1}, {"epoch": 253_402_214_400, "fraction": 0}
    assert await read("FIXED", 2, [-(10**18) + 1]) == ["numeric(18,2)", "-9999999999999999.99"]
    assert await read("FIXED", 0, [0, None]) == ["bigint", 0, None]
    assert await read("TIME", 9, [1, None]) == ["time(9)", "00:00:00.000000001", None]
    assert await read("TIME", 0, [61]) == ["time(0)", "00:01:01"]
    assert await read("TIMESTAMP_NTZ", 3, [5]) == ["timestamp(3)", "1970-01-01T00:00:00.005000"]
    assert await read("TIMESTAMP_NTZ", 7, [1]) == ["timestamp(7)", "1970-01-01T00:00:00.000000100"]
    assert await read("TIMESTAMP_NTZ", 9, [far]) == ["timestamp(9)", "9999-12-31T00:00:00"]
    zoned = await read("TIMESTAMP_TZ", 9, [fine | {"timezone": 1500}, None])
    assert zoned == ["timestamptz(9)", "1969-12-31T23:59:59.000000001+00:00", None]
    for column in (("TIMESTAMP_NTZ", 9, [far, fine]), ("INTERVAL_YEAR_MONTH", 0, [1])):
        assert "TO_VARCHAR" in (await error_of(read(*column))).message

    server.before("SHOW", lambda: json_result({"V": "T"}))
    assert (await query(client, "SHOW TABLES")).values == ({"V": "T"},)


async def test_errors_have_a_class_and_a_fix(server, client):
    for responses, error_class, words in (
        ([failure(606, "No active warehouse", "57P03")], "permanent", "`warehouse`"),
        ([failure(625, "Statement has locked table", "57014")], "transient.definite", "SHOW LOCKS"),
        ([failure(100038, "Numeric value 'x' is not recognized", "22018")], "data", "'x'"),
        ([failure(390111, "Session no longer exists")], "transient.unknown", "no longer"),
        ([503] * 4, "transient.unknown", "status 503"),
    ):
        for response in responses:
            server.before("SELECT", lambda response=response: response)
        error = await error_of(query(client, "SELECT 1"))
        assert error.error_class == error_class
        assert words in error.message
    server.before("SELECT", lambda: 503)
    assert (await query(client, "SELECT 1 n")).values == ({"N": 1},)


async def test_a_merge_is_one_statement_in_a_transaction_without_ddl(server, client):
    server.sql('CREATE TABLE "my.orders" ("id" INT, code VARCHAR(2), extra VARIANT, kept INT)')
    server.sql("""INSERT INTO "my.orders" VALUES (1, 'a', NULL, 5), (2, 'b', NULL, 6)""")
    rows = [
        {"ID": 1, "extra": {"a": [1]}, 'x" --': "new", "order": 1},
        {"ID": 2, "code": "no"},
        {"ID": 3, "code": "c"},
        {"ID": 4, "code": "long"},
        {"ID": 5.5},
    ]
    reply = await write(client, 'public."my.orders"', rows, key=["id"], delete_when="code = 'no'")
    assert len(reply.failed_records) == 2
    verbs = " ".join(request["sqlText"].split()[0] for request in server.statements)
    assert re.search("ALTER.* BEGIN UPDATE SELECT SHOW DESCRIBE MERGE INSERT COMMIT SELECT$", verbs)
    assert (await query(client, 'SELECT * FROM "my.orders" ORDER BY 1')).values == (
        {"id": 1, "CODE": "a", "EXTRA": {"a": [1]}, "KEPT": 5, 'x" --': "new", "ORDER": 1},
        {"id": 3, "CODE": "c", "EXTRA": None, "KEPT": None, 'x" --': None, "ORDER": None},
    )


async def test_a_load_of_several_files_is_counted_and_not_repeated(server, client, monkeypatch):
    monkeypatch.setattr("molecule.connectors.snowflake._staging.FILE_BYTES", 1)
    rows = {"n": [1, 2, 3]}
    server.before("COPY", lambda: arrow_result("TEXT", 0, ["0 files processed"]))
    assert "staged 0 of 3" in (await error_of(commit(client, "parts", "1", rows))).message
    server.reset()
    assert await commit(client, "parts", "1", rows, partition_by=("n",))
    assert not await commit(client, "PARTS", "1", rows)
    assert sum("/fs_bucket/" in target for target, _ in server.requests) == 2
    assert server.sql("SELECT n FROM parts ORDER BY n") == [(1,), (2,), (3,)]


async def test_a_concurrent_write_of_the_same_key_waits_and_changes_nothing(server, client):
    first, resume = await paused(server, "INSERT.*CHECKSUM", write(client, "race", {"n": 1}))
    second = asyncio.ensure_future(write(client, "race", {"n": 1}))
    assert await asyncio.to_thread(server.has_waiter.wait, WAIT_S)
    resume()
    assert [(await each).receipt.already_written for each in (first, second)] == [0, 1]
    assert server.sql("SELECT n FROM race") == [(1,)]


async def test_a_worker_that_wakes_up_without_its_lock_writes_nothing(server, client):
    stale, resume = await paused(server, 'INSERT.*"STALE"', write(client, "stale", {"n": 1}))
    server.abort_lock_holders()
    await write(client, "stale", {"n": 1})
    resume()
    assert (await error_of(stale)).error_code == "conflict"
    server.before("INSERT.*CHECKSUM")
    server.before("COMMIT", server.abort_lock_holders)
    assert (await error_of(write(client, "stale", {"n": 2}, "2"))).error_code == "conflict"
    assert server.sql("SELECT n FROM stale") == [(1,)]


async def test_a_replacement_is_invisible_until_it_commits(server, client):
    server.sql("CREATE TABLE swapped AS SELECT 1::INT n")
    fence, config = testing.Fence(), step("write", table="swapped", mode="replace")
    attempt = testing.run_operation(client, config, {"n": 2}, fence=fence)
    server.before("INSERT OVERWRITE", lambda: setattr(fence, "down", True))
    with pytest.raises(StaleToken):
        await attempt
    attempt = testing.run_operation(client, config, {"n": 2})
    task, resume = await paused(server, "INSERT.*CHECKSUM", attempt)
    assert server.sql("SELECT n FROM swapped") == [(1,)]
    task.cancel()
    await asyncio.wait([task])
    assert not server.sessions
    resume()
    await testing.run_operation(client, config, [])
    assert server.sql("SELECT n FROM swapped") == []


async def test_a_stale_worker_cannot_recreate_a_table(server, client):
    def reload(effect_key, value):
        return commit(client, "retyped", effect_key, {"N": [value]}, "replace", resets_schema=True)

    server.sql("CREATE TABLE retyped AS SELECT 1::INT n, 2 excluded")
    stale, resume = await paused(server, "CREATE OR REPLACE", reload("1", "old"))
    server.abort_lock_holders()
    assert await reload("2", "new")
    resume()
    assert (await error_of(stale)).error_code == "conflict"
    assert server.sql("SELECT * FROM retyped") == [("new",)]
    assert not server.sql("SHOW TABLES LIKE '_MOLECULE_NEXT%'")


async def test_a_reload_does_not_remove_a_masking_policy(server, client):
    column = {"name": "SSN", "type": "VARCHAR(9) COLLATE 'en'", "kind": "COLUMN", "null?": "Y"}
    column |= {"default": None, "policy name": "MASK"}
    server.before("DESCRIBE", lambda: json_result(column))
    error = await error_of(commit(client, "masked", "1", {"n": [1]}, "replace", resets_schema=True))
    assert "masking policies; change its columns yourself to N NUMBER(38,0)" in error.message


async def test_a_reload_keeps_the_policies_of_the_columns_that_stay(server, client):
    def reload(**columns):
        return commit(client, "kept", "1", columns, "replace", resets_schema=True)

    server.sql("CREATE TABLE kept AS SELECT 'a' ssn, 1::INT n, 'b' card")
    server.policies["KEPT"] = {"SSN", "CARD"}
    assert "values of SSN could" in (await error_of(reload(SSN=[1]))).message
    assert "values of CARD could" in (await error_of(reload(SSN=["c"], PAN=["d"]))).message
    assert await reload(SSN=["c"], N=["text"])
    assert server.sql("SELECT * FROM kept") == [("c", "text")]
    assert server.policies["KEPT"] == {"SSN"}


async def test_tags_follow_a_retyped_or_renamed_column(server, client):
    await commit(client, "tagged", "1", {"N": [1], "CARD": ["a"]}, "replace")
    server.tags["TAGGED"] = {"N": "'Ann''s'", "CARD": "'pii'"}
    columns = {"N": ["one"], "PAN": ["b"], "AGE": [2]}
    assert await commit(client, "tagged", "2", columns, "replace", resets_schema=True)
    assert server.sql("SELECT n, pan, age FROM tagged") == [("one", "b", 2)]
    assert server.tags["TAGGED"] == {"N": "'Ann''s'", "PAN": "'pii'"}


@pytest.mark.parametrize(("mode", "clauses"), [("replace", 64), ("merge", 64), ("merge", 2)])
async def test_omitted_fields_are_left_to_the_table(server, client, monkeypatch, mode, clauses):
    monkeypatch.setattr("molecule.connectors.snowflake._statements.UPDATE_CLAUSES_MAX", clauses)
    name = f"sparse_{mode}_{clauses}"
    server.sql(f"CREATE TABLE {name} (id INT, a INT NOT NULL DEFAULT 7, b INT DEFAULT 8, c INT)")
    server.sql(f"INSERT INTO {name} VALUES (0, 0, 0, 0), (1, 0, 0, 0)")
    fields = [{"a": 1}, {"b": None, "c": 1}, {"b": None}, {"a": 1, "c": 1}, {"a": None}]
    rows = [{"id": at, **row} for at, row in enumerate(fields)]
    settings = {"key": ["id"]} if mode == "merge" else {"mode": mode}
    reply = await write(client, name, rows, **settings)
    assert [record.position for record in reply.failed_records] == [4]
    first = [(1, 0, 0), (0, None, 1)] if mode == "merge" else [(1, 8, None), (7, None, 1)]
    stored = server.sql(f"SELECT a, b, c FROM {name} ORDER BY id")
    assert stored == [*first, (7, None, None), (1, 8, 1)]
    reads = re.compile(r'^SELECT .*"SPARSE|T\."[ABC]"(?! = S)')
    assert not any(reads.search(request["sqlText"]) for request in server.statements)


async def test_a_merge_clears_an_empty_field_unless_the_row_is_new_or_needs_a_value(server, client):
    server.sql("CREATE TABLE cleared (id INT, a INT NOT NULL DEFAULT 7, c INT DEFAULT 8, kept INT)")
    server.sql("INSERT INTO cleared VALUES (0, 0, 0, 0)")
    types = with_states({}, {"id": PRESENT, "a": EMPTY, "c": EMPTY})
    merge = testing.make_step(step("write", table="cleared", key=["id"])).component
    rows = testing.make_document(None).with_value([{"id": 0}, {"id": 1}], types)
    await merge.perform(client, merge.prepare(rows, testing.make_context()), testing.make_call())
    stored = server.sql("SELECT a, c, kept FROM cleared ORDER BY id")
    assert stored == [(7, None, 0), (7, 8, None)]


@pytest.mark.parametrize("change", ["release", "attribute", "factory"])
async def test_nothing_is_sent_if_the_override_may_not_apply(server, client, monkeypatch, change):
    if change == "release":
        monkeypatch.setattr("snowflake.connector.version.VERSION", (4, 99, 0, None))
    elif change == "attribute":
        monkeypatch.delattr(
            "molecule.connectors.snowflake._transport.RoutedConnection._http_config"
        )
    else:
        monkeypatch.setattr(
            "snowflake.connector.session_manager.HttpConfig.get_adapter", lambda _: None
        )
    assert "install snowflake-connector-python==" in (await error_of(client.test())).message
    assert not server.requests


async def test_every_request_of_the_allowed_driver_is_routed(server, client, monkeypatch):
    from molecule.connectors.snowflake._transport import DRIVER_SERIES, _Adapter

    major, minor = DRIVER_SERIES
    project = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())["project"]
    (requirement,) = project["optional-dependencies"]["snowflake"]
    assert requirement.endswith(f">={major}.{minor},<{major}.{minor + 1}")
    monkeypatch.setattr(_Adapter, "add_headers", lambda _, sent, **__: sent.headers.update(Via="m"))
    await write(client, "routed", {"n": 1})
    await query(client, "SELECT * FROM range(6000)")
    routed = {(target.split("/")[1], headers["Via"]) for target, headers in server.requests}
    assert routed >= {(path, "m") for path in ("session", "queries", "fs_bucket", "chunks")}
    assert all(via for _, via in routed)


async def test_a_slow_query_leaves_the_workers_threads_free(server, client):
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
    task, resume = await paused(server, "SELECT", query(client, "SELECT 1 n"))
    resume()
    assert (await task).values == ({"N": 1},)


async def test_values_are_not_rounded_into_a_column_that_another_writer_created(server, client):
    server.before("COPY", lambda: server.sql("CREATE TABLE rounded (n INT)").clear())
    error = await error_of(commit(client, "rounded", "1", {"n": [Decimal("1.5")]}))
    assert error.error_class is ErrorClass.TRANSIENT_DEFINITE
    assert server.sql("SELECT n FROM rounded") == []


class TestSnowflake(testing.Conformance):
    connectors = ("snowflake",)

    async def round_trip(self, client):
        typed = {
            "text": testing.SAMPLE_TEXT,
            "bytea": testing.SAMPLE_BYTES,
            "bigint": 9_007_199_254_740_993,
            "numeric(19,2)": "12345678901234567.89",
            "double": 0.1,
            "boolean": False,
            "date": "0001-01-01",
            "time": "23:59:59.000001",
            "timestamp": "9999-12-31T23:59:59.999999",
            "timestamptz": "1969-07-20T20:17:40+00:00",
        }
        columns = {f"V{at}": type_ for at, type_ in enumerate(typed)}
        rows = [dict(zip(columns, typed.values(), strict=True)), dict.fromkeys(columns)]
        await write(client, "typed", rows, columns=columns)
        reply = await query(client, "SELECT * FROM typed ORDER BY v0")
        yield testing.RoundTrip(rows, reply.values)

    async def refusal(self, server, client):
        yield testing.Refusal(query(client, "SELECT * FROM absent"), "ABSENT")
        server.before("CREATE", lambda: failure(3001, "Insufficient privileges", "42501"))
        yield testing.Refusal(write(client, "refused", {"n": 1}), "Insufficient privileges")

    async def step_login(self, server):
        async with opened(server, {"env:KEY": pem(private_key("other"))}) as client:
            yield testing.RejectedLogin(write(client, "t", {"n": 1}), lambda: len(server.logins))
