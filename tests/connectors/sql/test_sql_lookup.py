"""Batched lookups against real databases, through the worker's runner."""

import json

import pytest
import pytest_asyncio

from molecule.config import Limits
from molecule.connectors.sql.bulk.lookups import Lookups
from tests.connectors import sql_steps
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load, same_with_and_without_batches

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database = test_sql_batches.database
BY_ID = "SELECT sku FROM p WHERE id = :k; -- one row"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def settings(database):
    settings, run = database
    await run(
        "CREATE TABLE p (id integer PRIMARY KEY, sku varchar(9), price decimal(6, 2), d date)"
    )
    rows = ", ".join(f"({n}, 'S{n}', {n}.50, '2026-03-01')" for n in range(300))
    await run(f"INSERT INTO p VALUES {rows}")
    return settings


@pytest.fixture
def queries(monkeypatch):
    """Record the number of keys in each query."""
    sizes, run = [], Lookups._run

    def counted(self, keys, **options):
        sizes.append(len(keys))
        return run(self, keys, **options)

    monkeypatch.setattr(Lookups, "_run", counted)
    return sizes


def look_up(settings, statement, inputs, to='{"r": $properties.r}', **fields):
    step = {"id": "find", "type": "sql.lookup", "connection": "db", "statement": statement}
    step |= {"parameters": {"k": "k"}, "output": {"property": "r"}, "timeout": "5m"} | fields
    steps = json.dumps([step, {"id": "use", "type": "map", "to": to}])
    return Load(f"steps: {steps}", {"db": ("sql", settings)}, *inputs).outcome()


async def test_many_text_documents_need_few_queries_and_each_key_once(settings, queries):
    keys = [n % 310 for n in range(500)]
    outcome = await look_up(settings, BY_ID, map(str, keys), parameters={"k": "$"})
    assert outcome.values == [{"r": {"sku": f"S{k}"} if k < 300 else None} for k in keys]
    assert sum(queries) == 310
    assert len(queries) < 10


@pytest.mark.parametrize(
    ("statement", "keys"),
    [
        ("SELECT * FROM p WHERE sku = :k", ["S1", "s2", "S3 ", None, "O'Neil", "S4"]),
        ("SELECT sku FROM p WHERE id = :k", ["1", "02", "2", 3, 4]),
        ("SELECT id FROM p WHERE id < :k ORDER BY id DESC", [0, 1, 3, 4]),
        ("SELECT id FROM p WHERE id < :k ORDER BY id DESC LIMIT 1", [2, 3, 4]),
        ("SELECT count(*), max(price) FROM p WHERE id < :k", [2, 0, 4]),
        ("SELECT a.id, b.id FROM p a, p b WHERE a.id = :k AND b.id = a.id", [1, 2, 3]),
        ("WITH c AS (SELECT * FROM p) SELECT ':k%' AS t FROM c WHERE id = :k", [1, 2, 3]),
        ("SELECT :k AS k", [1, 2, "a", 2.5]),
    ],
)
async def test_each_key_gets_the_rows_of_its_own_query(settings, statement, keys):
    fields = {"statement": statement, "each": "$", "parameters": {"k": "k"}, "match": "all"}
    async with sql_steps.opened(settings) as client:
        alone = [await sql_steps.query(client, statement, k=key) for key in keys]
        assert await sql_steps.step(client, "lookup", [{"k": k} for k in keys], **fields) == [alone]


@pytest.mark.parametrize("first", [0, 7])
async def test_a_last_key_that_is_alone_in_its_query_gets_its_whole_row(settings, first):
    statement = f"SELECT {first} AS n, sku FROM p WHERE id = :k"
    outcome = await look_up(settings, statement, [{"k": k} for k in range(1 + 16 + 1)])
    assert outcome.values == [{"r": {"n": first, "sku": f"S{k}"}} for k in range(18)]


async def test_a_map_reads_the_row_of_each_line(settings):
    orders = [{"lines": [{"k": 2}, {"k": 999}, {"k": 1}, {"k": 2}]}, {"lines": {"k": 3}}, {}]
    to = "[lines.$lookup($properties.r, $string(k)).sku]"
    outcome = await look_up(settings, BY_ID, orders, to, each="lines", key="k")
    assert outcome.values == [["S2", "S1", "S2"], ["S3"], []]


async def test_only_the_documents_with_bad_keys_fail(settings):
    inputs = [{"k": k} for k in ("1", "999", "2", "x", "3", [4], "5", "skip")]
    fields = {"match": "one", "on_error": "drop", "when": 'k != "skip"'}
    statement = "SELECT sku FROM p WHERE id = :k AND id > 0"
    outcome = await look_up(settings, statement, inputs, '$properties.r.sku & ""', **fields)
    assert outcome.values == ["S1", "S2", "S3", "S5", ""]


@pytest.mark.parametrize(
    "fields",
    [
        {"output": {"into": "r"}},
        {"output": {"into": "k"}, "match": "one"},
        {"output": {"property": "r"}, "match": "all", "when": "k != 40"},
    ],
)
async def test_batches_get_the_results_and_errors_of_single_documents(settings, fields):
    rows = [{"k": k} for k in (*range(0, 400, 20), "x", 1, 1, None, "y", 2)] + [{}, "3", {"k": 4}]
    step = {"id": "find", "type": "sql.lookup", "connection": "db", "statement": BY_ID}
    step |= {"parameters": {"k": "$ = '3' ? 3 : k"}, "on_error": "continue"} | fields
    outcome = await same_with_and_without_batches(
        f"steps: {json.dumps([step])}",
        {"db": ("sql", settings)},
        *rows,
        limits=Limits(batch_rows=5),
    )
    assert "'sku': 'S20'" in repr(outcome.documents[1])
