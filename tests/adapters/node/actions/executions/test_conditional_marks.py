"""The manual's conditional mark leaves a row that changes during its delivery for the next run."""

import re
from pathlib import Path

import pytest
import yaml

from tests.adapters.node.actions.executions.test_write_order import UPSERT, shop_with

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[5] / "docs/reference/record-guarantees.md"
READ = {"id": "read", "type": "sql.query", "connection": "db"}
READ |= {"statement": "SELECT id, name FROM customers WHERE NOT synced"}
SEND = UPSERT | {"values": {"id": "id", "s": "name"}}
SOURCE = (
    "CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT, synced BOOLEAN)",
    "INSERT INTO customers VALUES (1, 'old', false), (2, NULL, false)",
    """CREATE TRIGGER meanwhile AFTER INSERT ON t
    BEGIN UPDATE customers SET name = 'new', synced = false WHERE id = 1; END""",
)


async def test_a_change_between_the_read_and_the_mark_arrives(tmp_path):
    (example,) = re.findall(r"```yaml\n(- id: mark\n.*?)```", PAGE.read_text(), re.DOTALL)
    (mark,) = yaml.safe_load(example)
    async with shop_with(tmp_path, UPSERT) as shop:
        for statement in SOURCE:
            shop.sql(statement)
        shop._process["trigger"] = {"type": "schedule", "every": "1h"}
        await shop.deploy(READ, SEND, mark | {"connection": "db"})
        for _ in range(2):
            await shop.run({})
        assert shop.rows("id, s") == [(1, "new"), (2, None)]
        assert list(shop.sql("SELECT synced FROM customers")) == [(1,), (1,)]
