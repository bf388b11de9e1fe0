"""An event without its list of lines deletes none, unless the process says what that means."""

import pytest

from tests.fakes.invoice_application import open_billing

pytestmark = pytest.mark.slow

CLEAR = (
    "{id: clear, type: sql.delete, connection: db, table: ledger, match: [id], values: {id: id}}"
)
OWN_CLEAR = """{id: clear, type: sql.execute, connection: db, effect: idempotent, output: keep,
  statement: 'DELETE FROM ledger WHERE id = :id', parameters: {id: id}}"""
SPLIT = "{id: each, type: split, path: items}"
ADD = """{id: add, type: sql.insert, connection: db, table: ledger,
  values: {id: $parent.id, price: price}}"""
REPLACE = """{id: add, type: sql.replace, connection: db, table: ledger,
  where: {id: $parent.id}, values: {price: price}}"""
CHILDREN = """{id: add, type: sql.replace, connection: db, table: ledger,
  where: {id: id}, children: items}"""
MAP = "{id: row, type: map, to: {id: id, items: items}}"
HAS_ITEMS = """'"items" in $keys($)'"""
STORED = [(1, 5)]


def in_transaction(*steps):
    return [f"{{id: all, type: transaction, connection: db, steps: [{', '.join(steps)}]}}"]


SHAPES = {
    "delete": [CLEAR, SPLIT, ADD],
    "statement": [OWN_CLEAR, SPLIT, ADD],
    "mapped": [MAP, CLEAR, SPLIT, ADD],
    "transaction": in_transaction(CLEAR, SPLIT, ADD),
    "mapped in a transaction": in_transaction(CLEAR, MAP, SPLIT, ADD),
    "replacement": [SPLIT, REPLACE],
}


@pytest.fixture
async def billing(tmp_path):
    async with open_billing(tmp_path) as opened:
        opened.sql("INSERT INTO ledger VALUES (1, 5)")
        yield opened


async def outcome(billing, *events):
    view = await billing.node.read("execution", await billing.run(*events))
    return billing.rows("ledger"), view["error"]


@pytest.mark.parametrize("shape", SHAPES)
async def test_only_an_absent_list_fails(billing, shape):
    await billing.deploy(*SHAPES[shape])
    rows, error = await outcome(billing, {"id": 1})
    assert (rows, "no key `items`" in error, HAS_ITEMS in error) == (STORED, True, True)
    for empty in (None, []):
        assert await outcome(billing, {"id": 1, "items": [{"price": 6}]}) == ([(1, 6)], "")
        assert await outcome(billing, {"id": 1, "items": empty}) == ([], "")


async def test_a_replacement_of_children_keeps_them_without_the_list(billing):
    await billing.deploy(CHILDREN)
    view = await billing.node.read("execution", await billing.run({"id": 1}))
    assert (billing.rows("ledger"), view["dead_letters"]) == (STORED, 1)


@pytest.mark.parametrize(
    ("steps", "rows"),
    [
        ([f"{CLEAR[:-1]}, when: {HAS_ITEMS}}}", SPLIT, ADD], STORED),
        (in_transaction(f"{CLEAR[:-1]}, when: {HAS_ITEMS}}}", SPLIT, ADD), STORED),
        ([f"{{id: has, type: filter, if: {HAS_ITEMS}}}", SPLIT, REPLACE], STORED),
        ([CLEAR, SPLIT.replace("items", "'items ?? []'"), ADD], []),
        ([f"{MAP[:-1]}, partial: false}}", CLEAR, SPLIT, ADD], []),
    ],
    ids=["when", "when in a transaction", "filter", "default", "whole mapping"],
)
async def test_the_process_can_state_what_an_absent_list_means(billing, steps, rows):
    await billing.deploy(*steps)
    assert await outcome(billing, {"id": 1}) == (rows, "")
    assert await outcome(billing, {"id": 1, "items": None}) == ([], "")


@pytest.mark.parametrize("shape", ["delete", "transaction"])
async def test_the_other_events_of_a_list_continue(billing, shape):
    await billing.deploy(*SHAPES[shape])
    rows, error = await outcome(billing, {"id": 1}, {"id": 2, "items": [{"price": 6}]})
    assert (rows, "no key `items`" in error) == ([(1, 5), (2, 6)], True)
