"""The balances of a load and its retry add up to the rows in the target."""

import pytest

from molecule.config import Limits
from molecule.model.records import tally
from molecule.model.records.balance_sheets import TOTAL, lines_of
from tests.adapters.worker.progress.test_row_matching import INSERT, READ
from tests.fakes import records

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


@pytest.mark.parametrize("checkpoint", [0, -2])
async def test_a_retry_counts_the_writes_after_the_last_checkpoint(shop, monkeypatch, checkpoint):
    seen, limits = records.observe(monkeypatch), Limits(batch_rows=2, effects_per_checkpoint_max=1)
    first = await shop.run(READ, INSERT, limits=limits)
    # A cancellation discards all reports that follow it.
    tallies = [tally.pack(seen.finishes[checkpoint].checkpoint.tally)]
    cancelled = lines_of(tallies[0], "CANCELLED", is_repeat=False)[TOTAL]
    delivered = cancelled.get("delivered", 0)
    assert (cancelled["uncounted"], delivered < len(shop.rows())) == (1, True)
    for _ in range(2):
        retry = shop.load(READ, INSERT, retry_of=first)
        retry.counted_writes = tally.counted_writes(tallies)
        await retry.outcome()
        tallies.append(retry.node.ended.tally)
        delivered += lines_of(tallies[-1], "COMPLETED", is_repeat=True)[TOTAL].get("delivered", 0)
        assert delivered == len(shop.rows()) == 6
