"""A record is not lost or mixed up if it comes or goes while the sync acts on its absence."""

import pytest

from molecule.component.sync.sides import SyncRecord
from molecule.model.sync.answers import Answer
from molecule.model.sync.history import Selection
from molecule.model.sync.links import SOURCE, TARGET, State
from tests.components.steps.sync_rules.orders import LINES, agreed_order, line, link_of
from tests.components.steps.sync_rules.people import DELETE, in_agreement, people, raising
from tests.components.steps.sync_rules.test_cascades import (
    ONE_WAY,
    kept,
    shop_without_customer,
    warnings_of_poll,
)
from tests.components.steps.sync_rules.test_undo import DELETES, Story
from tests.fakes.synced_tables import Crash, field


@pytest.mark.parametrize("gone", [SOURCE, TARGET])
async def test_a_record_that_is_back_before_the_answer_delete_does_not_stay_different(gone):
    sync, *tables = await in_agreement(on_delete=DELETE)
    ids = (1, 101)
    row = tables[gone].rows.pop(ids[gone])
    tables[1 - gone].edit(ids[1 - gone], name="Eve")
    await sync.poll()
    tables[gone].rows[ids[gone]] = row
    await sync.answer(1, Answer.DELETE)
    await sync.poll(2)
    assert [one.column("name") for one in tables] == [["Ada"], ["Ada"]]
    entries = [one async for _, one in sync.store.history("people", Selection())]
    assert [one.before for one in entries if one.before] == [{"name": "Eve"}]


@pytest.mark.parametrize(
    ("owner", "expected"), [("", [("A", 1), ("B", 1)]), (", owner: target", [("A", 2), ("C", 1)])]
)
async def test_the_lines_of_a_record_that_is_back_do_not_stay_different(owner, expected):
    sync, source, target = await agreed_order(LINES + owner, "direction: both; deletes: delete")
    row = source.rows.pop(1)
    target.change(line("C"), without="B", A={"quantity": 2})
    await sync.poll()
    source.rows[1] = row
    await sync.answer(1, Answer.DELETE, record="orders")
    await sync.poll(2)
    assert source.shown() == target.shown() == expected
    assert (await link_of(sync)).state in (State.AGREED, State.OVERWRITTEN)


def add_unaddressable(table):
    key, get = table.add(code="only/here", parent=101), table.get

    async def get_others(ids):
        return [None if one and one.id == key else one for one in await get(ids)]

    table.get = get_others


@pytest.mark.parametrize("cascades", [False, True])
async def test_the_history_keeps_a_child_that_is_listed_but_cannot_be_addressed(cascades):
    shop = await shop_without_customer(is_declared=False, **ONE_WAY)
    customers = shop.tables["customers"][TARGET]
    if not cascades:
        del customers.remove
    add_unaddressable(shop.tables["orders"][TARGET])
    warnings = await warnings_of_poll(shop)
    assert customers.column("code") == ["customers 2"]
    assert await kept(shop) == ["only/here", "orders 1"]
    assert ("has deleted orders 103" in warnings) == cascades


async def test_an_unaddressable_child_in_a_list_of_summaries_keeps_the_parent():
    shop = await shop_without_customer(is_declared=False, **ONE_WAY)
    table = shop.tables["orders"][TARGET]
    add_unaddressable(table)
    table.add(code="readable", parent=101)
    table.lists_current, list_page = False, table.list_page

    async def summaries(cursor, position):
        page = await list_page(cursor, position)
        return page._replace(records=[SyncRecord(one.id, {}) for one in page.records])

    table.list_page = summaries
    await shop.sync.poll(2)
    link = await shop.sync.link(1, record="customers")
    assert (shop.sizes(TARGET), link.state) == ([2, 4, 2], State.CONFLICT)
    assert "cannot be read (orders 103: it is listed" in link.attention.message
    await shop.sync.answer(1, Answer.DELETE, record="customers")
    warnings = "\n".join(shop.sync.pairings["customers"].evidence.warnings)
    assert "the history lacks any that went with it: orders 103: it is listed" in warnings
    assert (await kept(shop), "has deleted orders 104" in warnings) == (
        ["readable", "orders 1"],
        True,
    )


async def test_an_id_that_is_reused_before_the_read_back_of_a_create_is_a_question():
    sync, source, target = people(winner=SOURCE)
    ada = {"code": "A", "name": "Ada", "phone": "home"}
    bob = {"code": "B", "name": "Bob", "phone": "office"}
    source.add(**ada)
    target.hooks["get"] = raising(Crash())
    with pytest.raises(Crash):
        await sync.poll()
    target.edit(101, **bob)
    await sync.poll(2)
    assert (source.rows, target.rows) == ({1: ada}, {101: bob})
    await sync.answer(1, Answer.UNLINK)
    await sync.poll(2)
    assert (source.column("name"), target.column("name")) == (["Ada", "Bob"], ["Bob", "Ada"])


@pytest.mark.parametrize("is_two_way", [False, True])
async def test_an_undo_does_not_merge_a_restored_record_with_one_that_has_reused_an_id(is_two_way):
    sync, owner = Story(), None if is_two_way else SOURCE
    fields = tuple(field(name, owner=owner) for name in ("code", "name", "city"))
    options = {"is_two_way": is_two_way, "on_delete": DELETES, "winner": SOURCE}
    source, target = sync.declare("people", fields, **options)
    ann = {"code": "a", "name": "Ann", "city": "Rome"}
    bob = {"code": "b", "name": "Bob", "city": "Oslo"}
    source.add(**ann)
    await sync.poll()
    source.remove(1)
    await sync.poll()
    source.next_id = 1
    source.add(**bob)
    await sync.undo("r2")
    await sync.poll(2)
    assert (source.rows, target.rows) == ({1: bob}, {102: ann})
    assert "The source seems to have given" in (await sync.link(1)).attention.message
