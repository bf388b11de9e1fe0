"""`sql` on Oracle: the statements that its driver gets, and answers that are invented."""

import zlib
from typing import Any

import pytest

from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.oracle.errors import classify_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import a_client, performed
from tests.components.fake_databases import Database, OracleConnection, Rows
from tests.connectors.sql.test_sql_batches import Target
from tests.connectors.sql.test_sql_incremental import Source
from tests.connectors.sql_steps import query as select
from tests.connectors.sql_steps import refused, step

oracledb = pytest.importorskip("oracledb", reason="the extra oracle is not installed")

COLUMNS: Rows = [
    {"NAME": "FLIGHT", "KIND": "VARCHAR2", "SCALE": None},
    {"NAME": "MINUTES", "KIND": "NUMBER", "SCALE": 0},
    {"NAME": "AT", "KIND": "TIMESTAMP(6)", "SCALE": 6},
]
UPSERT = """
    type: sql.upsert
    connection: c
    table: late
    match: [flight]
    exactly_once: true
"""


def answers(statement: str, values: Any) -> Rows | int | Exception | None:
    """A table `late` without rows; all tables of keys are there."""
    if "all_tab_columns" in statement:
        return COLUMNS
    if "all_synonyms" in statement:
        return []
    if statement.startswith("UPDATE"):
        return 0
    return [{"ONE": 1}] if statement.startswith("SELECT") else 1


async def a_database(
    monkeypatch: pytest.MonkeyPatch, answer: Any = answers, more: str = ""
) -> tuple[Sql, Database]:
    """A client whose driver is told by `answer` what the server says."""
    database = Database(answer)

    async def connect(**options: Any) -> OracleConnection:
        database.connected.append(options)
        return OracleConnection(database)

    monkeypatch.setattr(oracledb, "connect_async", connect)
    client: Sql = a_client(
        "sql", f'{{url: "oracle://u@h/d", password: "env:WORD"{more}}}', {"env:WORD": "sec-ret"}
    )
    await client.open()
    return client, database


async def test_a_row_is_written_behind_its_key_and_its_lock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client, database = await a_database(monkeypatch)
    row = {"flight": "A", "minutes": "12", "at": "2026-03-01T10:00:00+02:00"}
    assert (await performed(client, UPSERT, row)).detail.endswith("inserted")
    first = database.sent.index("INSERT INTO molecule_effects (effect_key) VALUES (:effect_key)")
    assert "FOR UPDATE WAIT 5" in database.sent[first + 1]
    assert database.sent[first + 2].startswith('UPDATE "LATE" SET "MINUTES"=')
    assert database.sent[first + 3].startswith('INSERT INTO "LATE" ("FLIGHT", ')
    assert database.sent[first + 4] == "commit"
    written = {name.strip('"'): value for name, value in database.values[-1].items()}
    assert written["minutes"] == 12
    assert written["at"] == "2026-03-01T08:00:00.0"
    await client.close()


async def test_a_key_that_is_there_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    def known(statement: str, values: Any) -> Any:
        if statement.startswith("INSERT INTO molecule_effects"):
            return oracledb.IntegrityError(_told(1, "ORA-00001"))
        return answers(statement, values)

    client, database = await a_database(monkeypatch, known)
    assert (await performed(client, UPSERT, {"flight": "A"})).detail.endswith("already done")
    assert not database.sent_with_prefix("UPDATE")
    await client.close()


async def test_tables_of_keys_are_made_before_anything_is_written(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def bare(statement: str, values: Any) -> Any:
        if "all_tab_columns" in statement and "MOLECULE" in str(values):
            return []
        if statement.startswith("CREATE TABLE molecule_answers"):
            return oracledb.DatabaseError(_told(955, "ORA-00955"))  # somebody was faster
        return answers(statement, values)

    client, database = await a_database(monkeypatch, bare)
    await performed(client, UPSERT, {"flight": "A"})
    made = database.sent_with_prefix("CREATE TABLE")
    assert [each.split()[2] for each in made] == [
        "molecule_effects",
        "molecule_answers",
        "molecule_locks",
    ]
    assert database.sent.index(made[-1]) < database.sent.index(
        database.sent_with_prefix("INSERT")[0]
    )
    await performed(client, UPSERT, {"flight": "B"})
    assert database.sent_with_prefix("CREATE TABLE") == made * 2, "they are still missing"
    await client.close()


async def test_a_query_reads_only_and_gives_small_names(monkeypatch: pytest.MonkeyPatch) -> None:
    client, database = await a_database(monkeypatch)
    query = "{type: sql.query, connection: c, statement: %s, rows: all}"
    assert (await performed(client, query % "SELECT one FROM late", {})).values == ([{"one": 1}],)
    begun = database.sent.index("SET TRANSACTION READ ONLY")
    assert database.sent[begun + 1 : begun + 3] == ["SELECT one FROM late", "rollback"]
    with pytest.raises(StepError, match="does not write"):
        await performed(client, query % "DROP TABLE late", {})
    with pytest.raises(StepError, match="can roll back only"):
        await performed(
            client, "{type: sql.execute, connection: c, statement: DROP TABLE late}", {}
        )
    assert not database.sent_with_prefix("DROP")
    await client.close()


async def test_an_inserted_row_is_read_back_by_its_rowid(monkeypatch: pytest.MonkeyPatch) -> None:
    insert = "{type: sql.insert, connection: c, table: late, returning: [minutes]}"
    client, database = await a_database(monkeypatch, _with_place)
    assert (await performed(client, insert, {"flight": "A"})).values == ({"minutes": 7},)
    assert "RETURNING rowidtochar(ROWID) INTO" in database.sent_with_prefix("INSERT")[0]
    assert database.sent_with_prefix("SELECT")[-1].endswith(
        "WHERE ROWID = chartorowid(:chartorowid_1)"
    )
    await client.close()


def _with_place(statement: str, values: Any) -> Any:
    if "RETURNING" in statement:
        next(each for each in values.values() if hasattr(each, "setvalue")).setvalue(0, ["AAB"])
        return 1
    return [{"MINUTES": 7}] if "chartorowid" in statement else answers(statement, values)


async def test_several_rows_go_one_by_one_to_a_server_that_takes_no_more(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    client, database = await a_database(monkeypatch)
    insert = "{type: sql.insert, connection: c, table: late, values: rows}"
    await performed(client, insert, {"rows": [{"flight": "A"}, {"flight": "B"}]})
    assert len(database.sent_with_prefix('INSERT INTO "LATE"')) == 2
    await client.close()


async def test_encryption_is_off_only_when_that_is_said(monkeypatch: pytest.MonkeyPatch) -> None:
    client, database = await a_database(monkeypatch)
    assert "experimental" in await client.test()
    await client.close()
    (how,) = database.connected
    assert (how["protocol"], how["port"], how["ssl_server_dn_match"]) == ("tcps", 2484, True)
    assert how["ssl_context"].check_hostname
    client, database = await a_database(monkeypatch, more=", tls: off")
    await client.test()
    await client.close()
    assert database.connected[0]["protocol"] == "tcp"
    with pytest.raises(InvalidConfig, match="separate ports with and without TLS"):
        a_client("sql", '{url: "oracle://u@h/d", tls: prefer}')


async def test_strings_are_compared_as_char_and_names_in_any_case(monkeypatch) -> None:
    client, database = await a_database(monkeypatch)
    row = {"FLIGHT": "A", "MINUTES": 1}
    await step(client, "upsert", row, table="late", match="FLIGHT")
    await step(client, "delete", row, table="late", match="FLIGHT")
    await select(client, "SELECT :note FROM late WHERE flight = :f", f="A", note="x" * 2_001)
    await client.close()
    for start in ("UPDATE", "DELETE", "SELECT :note"):
        (statement,) = database.sent_with_prefix(start)
        assert database.bind_types[statement] == {
            statement.rpartition(":")[2]: oracledb.DB_TYPE_CHAR
        }


async def test_a_write_follows_synonyms(monkeypatch) -> None:
    targets = {"ALIAS": ("NEXT", None), "NEXT": ("LATE", None), "FAR": ("LATE", "HQ")}

    def synonyms(statement: str, values: Any) -> Any:
        if "all_synonyms" in statement:
            name, link = targets[values["object_name"]]
            return [{"TABLE_OWNER": "ERP", "TABLE_NAME": name, "DB_LINK": link}]
        if "all_tab_columns" in statement and set(values.values()) != {"ERP", "LATE"}:
            return []
        return answers(statement, values)

    client, database = await a_database(monkeypatch, synonyms)
    await step(client, "insert", {"minutes": "7"}, table="alias")
    assert database.sent_with_prefix('INSERT INTO "ALIAS" ("MINUTES")')
    assert list(database.values[-1].values()) == [7]
    async with refused("database link HQ", ErrorClass.PERMANENT):
        await step(client, "insert", {"minutes": 7}, table="far")
    await client.close()


@pytest.mark.parametrize(
    ("cursor", "selected", "stored"),
    [("seq", "*", "SEQ"), ("SEQ", "*", "SEQ"), ("seq", 'n AS "seq"', "seq")],
)
async def test_a_cursor_names_its_column_as_stored(monkeypatch, cursor, selected, stored) -> None:
    def rows(statement: str, _values: Any) -> Any:
        return [] if "GROUP BY" in statement else [{"ID": 1, stored: 5}]

    client, database = await a_database(monkeypatch, rows)
    await client.close()
    source = Source(('{url: "oracle://u@h/d"}', None))
    for expected in ([1], []):
        assert await source.ids(f"SELECT {selected} FROM s", cursor=cursor) == expected
    assert f'changed."{stored}" >=' in database.sent_with_prefix("SELECT * FROM (")[0]


@pytest.mark.parametrize(
    ("message", "code"),
    [
        ("DPY-6005: cannot connect DPY-3001: Native Network Encryption and", "native_encryption"),
        ("ORA-02091: transaction rolled back\nORA-02291: integrity constraint", "integrity"),
    ],
)
def test_a_wrapped_error_is_classified_by_its_cause(message, code) -> None:
    assert classify_error(oracledb.DatabaseError(message), committing=True).error_code == code


async def test_a_table_is_created_although_another_writer_is_first(monkeypatch) -> None:
    def racing(statement: str, values: Any) -> Any:
        if statement.startswith("CREATE"):
            return oracledb.DatabaseError(_told(955, "ORA-00955"))
        is_missing = "LATE" in str(values) and not database.sent_with_prefix("CREATE")
        return [] if is_missing else answers(statement, values)

    client, database = await a_database(monkeypatch, racing)
    await performed(client, f"{UPSERT}    create: true", {"flight": "A", "minutes": 1})
    await client.close()
    (created,) = database.sent_with_prefix("CREATE")
    assert created == (
        'CREATE TABLE "LATE" ("FLIGHT" VARCHAR2(450 CHAR), "MINUTES" NUMBER(19), '
        'PRIMARY KEY ("FLIGHT"))'
    )
    assert len(database.sent_with_prefix('INSERT INTO "LATE"')) == 1


def _told(code: int, name: str) -> Any:
    """As the driver tells it."""
    return type("Told", (), {"code": code, "full_code": name, "__str__": lambda self: name})()


@pytest.mark.parametrize(
    ("kind", "expected"),
    [
        ("RAW", b"\x00\xff"),
        ("BLOB", b"\x00\xff"),
        ("BINARY_FLOAT", "AP8="),
        ("TIMESTAMP(6)", "AP8="),
    ],
)
async def test_only_a_binary_column_receives_a_parameters_bytes(monkeypatch, kind, expected):
    def with_photo(statement, values):
        columns = [{"NAME": "photo", "KIND": kind, "SCALE": None}]
        return columns if "all_tab_columns" in statement else answers(statement, values)

    client, database = await a_database(monkeypatch, with_photo)
    update = """
        type: sql.execute
        connection: c
        statement: UPDATE late SET photo = :photo
        parameters: {photo: photo}
    """
    await performed(client, update, {"photo": b"\x00\xff"})
    await client.close()
    assert list(database.values[-1].values()) == [expected]


async def test_a_sid_a_wallet_and_keepalive_reach_the_driver(monkeypatch):
    more = ", sid: true, wallet: /wallet, wallet_password: 'env:WORD'"
    client, database = await a_database(monkeypatch, more=more)
    await client.test()
    await client.close()
    descriptor = oracledb.ConnectParams(**database.connected[0]).get_connect_string()
    assert all(part in descriptor for part in ("(SID=d)", "(EXPIRE_TIME=1)", "/wallet"))
    assert database.connected[0]["wallet_password"] == "sec-ret"
    assert not any("DISABLE COMMIT" in sql for sql in database.sent)


async def test_a_final_semicolon_is_not_sent(monkeypatch):
    client, database = await a_database(monkeypatch)
    await select(client, "SELECT ';' FROM late; -- all")
    await step(client, "execute", {}, statement="DELETE FROM late;")
    await client.close()
    assert {"SELECT ';' FROM late", "DELETE FROM late"} <= set(database.sent)


async def test_upserts_are_arrays_and_tables_share_no_locks(monkeypatch):
    client, database = await a_database(monkeypatch)
    rows = [{"flight": f"F{n}", "minutes": n} for n in range(1_000)]
    for table in ("orders", "customers"):
        await step(client, "upsert", {"rows": rows}, table=table, match="flight", values="rows")
    await client.close()
    locks, written, other_locks, _ = database.arrays
    assert len({lock["slot"] for lock in (*locks, *other_locks)}) == 512
    # A user without INSERT takes these rows, which must exist and have one order for all tables.
    shared = [lock["shared_slot"] for lock in locks]
    assert shared == sorted(zlib.crc32(b"upsert orders %d" % n) % 256 for n in range(256))
    assert list(written) == [{"v0": f"F{n}", "v1": n, "k0": f"F{n}"} for n in range(1_000)]
    block = database.sent_with_prefix("DECLARE molecule_count")[0]
    assert 'UPDATE "ORDERS" SET "MINUTES" = :v1 WHERE "FLIGHT" = :k0;' in block
    assert database.bind_types[block] == {"k0": oracledb.DB_TYPE_CHAR}
    assert len(database.sent) - sum(len(one) - 1 for one in database.arrays) <= 25


async def test_a_replacement_that_cascades_is_rolled_back(monkeypatch, tmp_path):
    def cascading(statement, values):
        if "all_constraints" in statement:
            return [{"NAME": "FK", "CHILD_SCHEMA": "A", "CHILD_TABLE": "B", "CHILD_COLUMN": "C"}]
        if '"A"."B"' in statement:
            return [{"N": 0 if database.sent_with_prefix("DELETE") else 3}]
        return answers(statement, values)

    client, database = await a_database(monkeypatch, cascading)
    await client.close()
    target = Target(('{url: "oracle://u@h/d"}', None), tmp_path)
    outcome = await target.load("type: sql.replace, table: late", [{"flight": "A"}]).outcome()
    assert "foreign key FK" in outcome.error
    assert "commit" not in database.sent
    database.sent.clear()
    first = "{id: first, type: sql.replace, connection: db, table: late}, "
    await target.load("type: sql.insert, table: b", [{"flight": "A"}], between=first).outcome()
    assert database.sent_with_prefix("DELETE")
    assert "commit" in database.sent
