"""Each database's strings, names and comments hide parameters and semicolons, on real servers."""

import json

import pytest
import pytest_asyncio

from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

COMMON = [
    ("'a;:b''--'", "a;:b'--"),
    ("'%s ? 100%' /* it's :b; */", "%s ? 100%"),
    ("-- it's :b;\n'x'", "x"),
]
STRINGS = {
    "postgresql": [
        ("$$it's; :b -- $$", "it's; :b -- "),
        ("$q$ $$ :b; $1,$2 $q$", " $$ :b; $1,$2 "),
        (r"E'it\'s :b;'", "it's :b;"),
        (r"'C:\'", "C:\\"),
        (r"'\:b'", r"\:b"),
        ("/* a /* :b */ it's; :b */ 'x'", "x"),
        ("/*/* a */ :b; /* b */*/ 'x'", "x"),
        ("(ARRAY['x', 'y'])[1:1]::text", "{x}"),
        ("(ARRAY[:id::int # 0])[1]::text || ''", None),
    ],
    "mariadb": [
        (r"'it\'s :b;'", "it's :b;"),
        (r'"say \":b;"', 'say ":b;'),
        (r"'C:\\'", "C:\\"),
        ("# it's :b;\n'x'", "x"),
        ("/* a /* b; */ 'x'", "x"),
        ("CONCAT(0--:id)", None),
        ("(SELECT 'x' AS `a;:b'`)", "x"),
    ],
    "sqlite": [
        (r"'C:\'", "C:\\"),
        ("(SELECT 'x' AS [a;:b'])", "x"),
        ("/* a /* b; */ 'x'", "x"),
    ],
}
"""An expression, and its value. None stands for the digits of the parameter `id`."""


def kind_of(target):
    kinds = (one for one in ("postgresql", "sqlite") if f"{one}:" in target.settings)
    return next(kinds, "mariadb")


async def run(target, type_, statement, *inputs, **fields):
    step = {"id": "s", "type": type_, "connection": "db", "statement": statement, **fields}
    connections = {"db": ("sql", target.settings)}
    return await Load(f"steps: [{json.dumps(step)}]", connections, *inputs).outcome()


@pytest_asyncio.fixture(autouse=True, loop_scope="module")
async def _notes(target):
    await target.run("DROP TABLE IF EXISTS notes")
    await target.run("CREATE TABLE notes (id int, v varchar(99))")


@pytest.mark.parametrize("type_", ["sql.query", "sql.lookup", "sql.execute"])
async def test_only_parameters_outside_of_quotes_are_bound(target, type_):
    cases = [*COMMON, *STRINGS[kind_of(target)]]
    for count in (1, 4):
        inputs = [{"id": id_} for id_ in range(1, count + 1)]
        for sql, value in cases:
            expected = [(one["id"], value or str(one["id"])) for one in inputs]
            statement = f"SELECT {sql} AS v, 0 + :id AS id; -- done"
            if type_ == "sql.execute":
                await target.run("DELETE FROM notes")
                statement = f"INSERT INTO notes (v, id) VALUES ({sql}, :id); -- done"
            outcome = await run(target, type_, statement, *inputs, parameters={"id": "id"})
            rows = [(row["id"], row.get("v")) for row in outcome.values]
            if type_ == "sql.execute":
                rows = await target.run("SELECT id, v FROM notes ORDER BY id")
            assert (outcome.error, rows) == ("", expected), statement


async def test_a_statement_with_a_body_runs(target):
    statements = {
        "postgresql": [
            "DO $$ BEGIN INSERT INTO notes VALUES (1, 'a'); UPDATE notes SET v = 'b'; END $$",
            "CREATE OR REPLACE FUNCTION add(int, int) RETURNS int BEGIN ATOMIC SELECT $1+$2; END;",
            "UPDATE notes SET id = add(id, 1)",
        ],
        "sqlite": [
            """CREATE TRIGGER fills AFTER INSERT ON notes BEGIN
                UPDATE notes SET v = CASE WHEN id = 1 THEN 'b' END; UPDATE notes SET id = 2;
            END;""",
            "INSERT INTO notes VALUES (1, 'a')",
        ],
        "mariadb": ["# it's the first; of one\nINSERT INTO notes VALUES (2, 'b')"],
    }
    for statement in statements[kind_of(target)]:
        assert (await run(target, "sql.execute", statement)).error == ""
    assert await target.run("SELECT id, v FROM notes") == [(2, "b")]


async def test_a_parameter_that_only_another_database_would_see_is_not_bound(target):
    hidden = {"postgresql": "$$:v$$", "mariadb": r"'\' || :v || \''", "sqlite": "1 AS [:v]"}
    statement = f"INSERT INTO notes SELECT 1, {hidden[kind_of(target)]}"
    if kind_of(target) == "mariadb":
        statement += " -- '"
    if kind_of(target) == "postgresql":
        with pytest.raises(AssertionError, match=":v is literal text"):  # The deployment fails.
            await run(target, "sql.execute", statement, parameters={"v": "'x'"})
        return
    outcome = await run(target, "sql.execute", statement, parameters={"v": "'x'"})
    assert "v is not used in the statement" in outcome.error
    assert await target.run("SELECT * FROM notes") == []


async def test_a_value_for_a_commented_parameter_does_no_harm(target):
    comment = {"postgresql": "/* /* */ :v */", "mariadb": "# :v", "sqlite": ""}[kind_of(target)]
    parameters = {"id": "1"} | ({"v": "'x'"} if comment else {})
    write = f"INSERT INTO notes (id) VALUES (:id) {comment}"
    assert (await run(target, "sql.execute", write, parameters=parameters)).error == ""
    read = f"SELECT id FROM notes WHERE id = :id {comment}"
    assert (await run(target, "sql.query", read, parameters=parameters)).values == [{"id": 1}]


async def test_the_servers_setting_for_backslashes_decides(target):
    change, undo, sql, value = {
        "postgresql": (
            "ALTER ROLE CURRENT_USER SET standard_conforming_strings = off",
            "ALTER ROLE CURRENT_USER RESET standard_conforming_strings",
            r"'it\'s :b'",
            "it's :b",
        ),
        "mariadb": (
            "SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'",
            "SET GLOBAL sql_mode = DEFAULT",
            r"'C:\'",
            "C:\\",
        ),
        "sqlite": ("SELECT 1", "SELECT 1", r"'C:\'", "C:\\"),
    }[kind_of(target)]
    await target.run(change)
    try:
        statement = f"INSERT INTO notes (v, id) VALUES ({sql}, :id)"
        outcome = await run(target, "sql.execute", statement, parameters={"id": "1"})
    finally:
        await target.run(undo)
    assert (outcome.error, await target.run("SELECT id, v FROM notes")) == ("", [(1, value)])
