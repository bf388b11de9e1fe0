"""The failures of real servers reach the dead letter with their cause, which selects the fix."""

import pytest

from molecule.model.runtime.failures import error_details
from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401
from tests.fakes import scripted_http
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

CONSTRAINTS = {
    "duplicate_key": {"u": 1},
    "null_value": {"n": None},
    "check": {"n": -1},
    "missing_column": {"colour": "red"},
}
NOT_IN_SQLITE = {
    "foreign_key": {"n": 7},
    "loss": {"d": "2026-03-31T10:30:00"},
    "too_long": {"s": "far too long"},
    "out_of_range": {"u": 10**12},
    "bad_date": {"d": "31.02.2026"},
    "wrong_type": {"u": "x"},
}


@pytest.fixture(name="db")
def _db(target):  # noqa: F811 - a fixture
    return target


async def details_of(load):
    await load.outcome()
    return [
        error_details.of_dead_letter(letter.payload.inline, letter.error_code)
        for letter in load.node.dead_letters
    ]


async def causes_of(db, step, rows=({"id": 1},), **options):
    details = await details_of(db.load(f"{step}, on_error: dead_letter", rows, **options))
    return [each.get("cause") for each in details]


@pytest.mark.parametrize("batches", [True, False])
@pytest.mark.parametrize("write", ["sql.insert", "sql.upsert, match: id"])
async def test_each_refused_row_has_its_cause(db, write, batches):
    for statement in (
        "DROP TABLE t",
        "DROP TABLE IF EXISTS parent",
        "CREATE TABLE parent (id integer PRIMARY KEY)",
        "INSERT INTO parent VALUES (-1), (1)",
        (
            "CREATE TABLE t (id integer PRIMARY KEY, n integer NOT NULL CHECK (n >= 0), "
            "u integer UNIQUE, s varchar(9), d date, FOREIGN KEY (n) REFERENCES parent(id))"
        ),
        "INSERT INTO t (id, n, u) VALUES (99, 1, 1)",
    ):
        await db.run(statement)
    bad = CONSTRAINTS if "sqlite" in db.settings else CONSTRAINTS | NOT_IN_SQLITE
    rows = [{"id": number, "n": 1} | row for number, row in enumerate(bad.values())]
    assert await causes_of(db, f"type: {write}, table: t", rows, batches=batches) == list(bad)


@pytest.mark.parametrize(
    ("step", "cause"),
    [
        ("sql.insert, table: nowhere", "missing_table"),
        ("sql.query, statement: SELECT id FROM nowhere", "missing_table"),
        ("sql.query, statement: SELECT colour FROM t", "missing_column"),
        ("sql.query, statement: SELECT shade(id) FROM t", "missing_routine"),
        ("sql.execute, statement: UPDATE t SET WHERE id = 1", "syntax"),
    ],
)
async def test_each_refused_statement_has_its_cause(db, step, cause):
    assert await causes_of(db, f"type: {step}") == [cause]


async def test_https_to_a_port_without_tls_blames_the_connection():
    async with scripted_http.serving() as server:
        settings = f"{{base_url: '{server.url.replace('http', 'https')}'}}"
        step = "{id: get, type: http.request, connection: api, path: /, on_error: dead_letter}"
        process, connections = f"steps: [{step}]", {"api": ("http", settings)}
        assert await details_of(Load(process, connections)) == []
        (details,) = await details_of(Load(f"options: {{outage_wait: 0s}}\n{process}", connections))
    assert details["cause"] == "not_tls"
