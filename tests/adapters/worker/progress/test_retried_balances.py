"""The balances of a load and its retry add up to the rows in the target."""

import pytest

from molecule.model.records.balance_sheets import TOTAL, lines_of
from tests.adapters.worker.progress.test_row_matching import INSERT, READ

pytestmark = pytest.mark.slow


async def test_a_row_is_delivered_by_only_one_execution(shop):
    shop.sql("UPDATE orders SET n = -1 WHERE id = 4")
    first = await shop.run(READ, INSERT, state="FAILED")
    shop.sql("UPDATE orders SET n = 4 WHERE id = 4")
    retry = await shop.run(READ, INSERT, retry_of=first)
    totals = [
        lines_of(one.node.ended.tally, one.result.state, is_repeat=one is retry)[TOTAL]
        for one in (first, retry)
    ]
    assert len(shop.rows()) == 6
    for name, expected in {"read": 6, "delivered": 6, "unexplained": 0}.items():
        assert sum(one.get(name, 0) for one in totals) == expected
