"""Only an acknowledgement of a new reply proves that a node is still running."""

import pytest

from molecule.node.leader.duplicate_nodes import Exchange, is_alive


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        ([(6, 5), (7, 6)], True),
        ([(6, 5), (7, 5), (8, 5)], False),
        ([], False),
    ],
    ids=["running", "heartbeats queued before its death", "session ends"],
)
async def test_liveness(later, expected):
    exchange, progress = Exchange(), iter([(5, 4), (5, 4), *later])

    def current():
        step = next(progress, None)
        if step is None:
            return None
        exchange.replied, exchange.acknowledged = step
        return exchange

    assert await is_alive(current, within_s=60) is expected
