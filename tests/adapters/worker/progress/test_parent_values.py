"""A batched write gives each row the `$parent` that it was split from."""

import pytest

pytestmark = pytest.mark.slow

READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM orders ORDER BY id}"
SPLIT = """{id: lines, type: split, path: '[{"line": 1}, {"line": 2}]'}"""


@pytest.mark.parametrize(
    "write",
    [
        "type: sql.insert, table: copies, values",
        "type: sql.insert, table: copies, effect_key: '$parent.id & line', values",
        "type: sql.execute, statement: 'INSERT INTO copies VALUES (:id, :n)', parameters",
    ],
)
async def test_each_row_is_written_with_its_own_parent(shop, write):
    settings = "id: keep, connection: db, exactly_once: true, when: $parent.id != 2"
    await shop.run(READ, SPLIT, f"{{{settings}, {write}: {{id: $parent.id, n: line}}}}")
    orders = [key for key, _ in shop.rows("orders") if key != 2]
    assert shop.rows() == [(key, line) for key in orders for line in (1, 2)]
