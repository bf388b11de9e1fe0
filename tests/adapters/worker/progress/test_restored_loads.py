"""A load whose input may have been written before a restore."""

import pytest

from tests.adapters.worker.progress.test_row_matching import INSERT, READ
from tests.fakes.node_side import NodeSide

pytestmark = pytest.mark.slow


def restored(shop, assume):
    load = shop.load(READ, INSERT)
    usual_order = load.order
    load.node = NodeSide()

    def order():
        message = usual_order()
        message.assume, message.has_new_keys = assume, True
        return message

    load.order = order
    return load


async def test_exactly_once_writes_only_the_rows_that_an_operator_found_missing(shop):
    shop.sql("INSERT INTO copies SELECT * FROM orders WHERE id <= 4")
    load = restored(shop, "verify")
    assert (await load.outcome()).state == "IN_DOUBT"
    assert shop.ids() == [1, 2, 3, 4]
    for number, (key, (intent, _)) in enumerate(sorted(load.node.intents.items())):
        load.node.intents[key] = intent, "done" if number < 4 else "not_done"
    assert (await load.outcome()).state == "COMPLETED"
    assert shop.rows() == shop.rows("orders")


async def test_assuming_done_writes_nothing(shop):
    assert (await restored(shop, "done").outcome()).state == "COMPLETED"
    assert shop.rows() == []
