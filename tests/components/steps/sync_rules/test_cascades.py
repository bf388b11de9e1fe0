"""A parent is not deleted while a cascade could destroy values that only its side has."""

from unittest.mock import AsyncMock

import pytest

from molecule.component.sync.rules import Limit, OnDelete
from molecule.component.sync.sides import SyncRecord
from molecule.model.sync.answers import Answer
from molecule.model.sync.history import KEEP, Selection
from molecule.model.sync.links import SOURCE, TARGET, State
from molecule.steps.sync.history.undo import undo
from tests.components.steps.sync_rules.orders import STORED, line, orders
from tests.components.steps.sync_rules.people import DELETE, people
from tests.components.steps.sync_rules.test_existence import Shop
from tests.fakes.synced_tables import lost_response, refusal

ONE_WAY = {"is_two_way": False, "on_delete": (OnDelete("delete"), OnDelete())}


def declaring(shop):
    for _, target in shop.tables.values():
        target.cascading_fields = AsyncMock(return_value=["parent"])
    return shop


async def warnings_of_poll(shop):
    shop.sync.now_ms += 60_000
    await (await shop.sync.run()).poll()
    return "\n".join(shop.sync.pairings["customers"].evidence.warnings)


async def kept(shop, record="orders"):
    entries = shop.sync.store.history(record, Selection())
    return [one.before["code"] async for _, one in entries if one.kind == KEEP]


async def shop_without_customer(*, is_declared=True, **options):
    shop = declaring(Shop(**options)) if is_declared else Shop(**options)
    for _, target in shop.tables.values():
        target.has_cursor = True
    await shop.sync.poll(2)
    shop.tables["customers"][SOURCE].remove(1)
    return shop


async def customer(shop):
    return await shop.sync.link(1, record="customers")


@pytest.mark.parametrize("record", ["orders", "lines"])
async def test_a_descendant_that_a_one_way_sync_never_copies_keeps_its_parent(record):
    shop = declaring(Shop(**ONE_WAY))
    await shop.sync.poll()
    table = shop.tables[record][TARGET]
    table.has_cursor = True
    table.add(code="only here", parent=101)
    await shop.sync.poll(2)
    shop.tables["customers"][SOURCE].remove(1)
    plan = (await shop.sync.plan())[0]
    assert (plan.deletes, plan.states) == ([0, 0], {State.CONFLICT: 1})
    await shop.sync.poll(2)
    assert "only here" in table.column("code")
    assert f"103 in `{record}` refers to it" in (await customer(shop)).attention.message
    await shop.sync.answer(1, Answer.DELETE, record="customers")
    assert shop.sizes(TARGET) == [1, 1, 1]
    assert "only here" in await kept(shop, record)


@pytest.mark.parametrize("record", ["orders", "lines"])
async def test_an_edit_that_no_poll_has_read_keeps_its_parent(record):
    shop = await shop_without_customer()
    table = shop.tables[record][TARGET]
    shop.tables["customers"][TARGET].hooks["get"] = lambda: table.edit(101, phone="late")
    await shop.sync.poll(2)
    assert shop.tables[record][SOURCE].column("phone") == ["late", None]
    assert (shop.sizes(TARGET), (await customer(shop)).state) == ([2, 2, 2], State.CONFLICT)


async def test_approving_many_deletions_does_not_accept_a_cascade():
    shop = await shop_without_customer(max_deletes=Limit(0), **ONE_WAY)
    await shop.sync.poll()
    assert (await customer(shop)).state is State.HELD_DELETE
    shop.tables["orders"][TARGET].add(code="only here", parent=101)
    await (await shop.sync.run()).approve()
    assert (shop.sizes(TARGET), (await customer(shop)).state) == ([2, 3, 2], State.CONFLICT)


async def test_the_children_of_other_parents_and_agreed_ones_do_not_keep_a_parent():
    shop = await shop_without_customer(**ONE_WAY)
    shop.tables["orders"][TARGET].add(code="only here", parent=102)
    await shop.sync.poll()
    assert shop.tables["orders"][TARGET].column("code") == ["orders 2", "only here"]


async def test_a_child_is_found_in_a_list_of_summaries():
    shop = await shop_without_customer(**ONE_WAY)
    table = shop.tables["orders"][TARGET]
    table.add(code="only here", parent=101)
    table.lists_current, list_page = False, table.list_page

    async def summaries(cursor, position):
        page = await list_page(cursor, position)
        return page._replace(records=[SyncRecord(one.id, {}) for one in page.records])

    table.list_page = summaries
    await shop.sync.poll()
    assert (shop.sizes(TARGET), (await customer(shop)).state) == ([2, 3, 2], State.CONFLICT)


async def test_children_that_cannot_be_listed_keep_their_parent_until_a_user_decides():
    shop = await shop_without_customer()
    hooks = shop.tables["orders"][TARGET].hooks

    def refuse():
        hooks["list"] = refuse
        raise refusal()

    customers = shop.tables["customers"][TARGET]
    customers.hooks["get"] = lambda: hooks.update(list=refuse)
    customers.hooks["written"] = hooks.clear
    await shop.sync.poll()
    assert (shop.sizes(TARGET), (await customer(shop)).state) == ([2, 2, 2], State.CONFLICT)
    await shop.sync.answer(1, Answer.DELETE, record="customers")
    assert "the history lacks" in shop.sync.pairings["customers"].evidence.warnings[0]
    assert shop.sizes(TARGET) == [1, 1, 1]


@pytest.mark.parametrize("record", ["customers", "orders"])
async def test_a_deletion_waits_alone_until_its_values_can_be_read(record):
    shop = await shop_without_customer(**ONE_WAY)
    shop.tables["customers"][SOURCE].remove(2)
    table = shop.tables[record][TARGET]
    whole = table.whole

    async def too_slow(records):
        if any(one.id == 101 for one in records):
            raise lost_response()
        return await whole(records)

    table.whole = too_slow
    await shop.sync.poll()
    assert shop.tables["customers"][TARGET].column("code") == ["customers 1"]
    assert "cannot be read for the history: timed out" in (await customer(shop)).attention.message
    table.whole = whole
    await shop.sync.poll()
    assert shop.sizes(TARGET) == [0, 0, 0]


@pytest.mark.parametrize("polls", [1, 3])
@pytest.mark.parametrize("options", [{}, ONE_WAY])
async def test_an_undo_restores_linked_children_whole(options, polls):
    shop = await shop_without_customer(is_declared=False, **options)
    customers, orders, lines = (one[TARGET] for one in shop.tables.values())
    for table in (orders, lines):
        table.edit(101, note="unmapped")
    if not options:
        customers.hooks["get"] = lambda: orders.edit(101, phone="late")
    start_ms = shop.sync.now_ms + 1
    await shop.sync.poll(polls)
    assert shop.sizes(TARGET) == [1, 1, 1]
    period = Selection(since_ms=start_ms, until_ms=shop.sync.now_ms)
    for _ in range(2):
        shop.sync.now_ms += 1
        reports = await undo(list(shop.sync.pairings.values()), period, is_plan=False)
        assert not any(one.counts.get("leave") for one in reports)
    await shop.sync.poll(2)
    assert shop.sizes(TARGET) == [2, 2, 2]
    for table in (orders, lines):
        assert (table.rows[103]["parent"], table.rows[103]["note"]) == (103, "unmapped")
    assert await shop.sync.counts("lines") == {State.AGREED: 2}
    assert shop.tables["orders"][SOURCE].rows[1].get("phone") == (None if options else "late")


async def test_a_child_that_follows_its_returning_parent_gets_its_unmapped_values():
    shop = Shop(**ONE_WAY)
    await shop.sync.poll()
    shop.tables["orders"][TARGET].edit(101, note="unmapped")
    row = shop.tables["customers"][SOURCE].rows.pop(1)
    await shop.sync.poll(3, after_ms=1_000_000)
    shop.tables["customers"][SOURCE].rows[1] = row
    await shop.sync.poll(2)
    assert shop.tables["orders"][TARGET].column("note") == [None, "unmapped"]


async def test_an_undo_does_not_restore_a_child_that_was_deleted_later():
    shop = await shop_without_customer(is_declared=False, **ONE_WAY)
    del shop.tables["customers"][TARGET].remove
    await shop.sync.poll()
    deletion = Selection(since_ms=shop.sync.now_ms, until_ms=shop.sync.now_ms)
    shop.tables["lines"][SOURCE].remove(1)
    await shop.sync.poll()
    await undo(list(shop.sync.pairings.values()), deletion, is_plan=False)
    assert shop.sizes(TARGET) == [2, 2, 1]


@pytest.mark.parametrize("cascades", [False, True])
async def test_a_parent_is_deleted_as_in_0_7_if_no_cascade_is_known(cascades):
    shop = await shop_without_customer(is_declared=False, **ONE_WAY)
    customers, table = shop.tables["customers"][TARGET], shop.tables["orders"][TARGET]
    if not cascades:
        del customers.remove
    table.add(code="only here", parent=101, note="unmapped")
    start_ms = shop.sync.now_ms + 1
    warnings = await warnings_of_poll(shop)
    assert customers.column("code") == ["customers 2"]
    assert ("only here" in table.column("code")) is not cascades
    assert "has deleted orders 103" in warnings if cascades else not warnings
    assert await kept(shop) == ["only here", "orders 1"]
    pairings = list(shop.sync.pairings.values())
    for _ in range(2):
        await undo(pairings, Selection(since_ms=start_ms), is_plan=False)
    (row,) = (one for one in table.rows.values() if one["code"] == "only here")
    assert row["note"] == "unmapped"
    assert not cascades or customers.rows[row["parent"]]["code"] == "customers 1"


async def test_a_parent_is_a_question_without_a_history():
    shop = await shop_without_customer(is_declared=False, keep_history_ms=0, **ONE_WAY)
    shop.tables["orders"][TARGET].add(code="only here", parent=101)
    await shop.sync.poll()
    assert (shop.sizes(TARGET), (await customer(shop)).state) == ([2, 3, 2], State.CONFLICT)


async def test_an_observed_cascade_makes_the_next_parent_a_question():
    shop = Shop(**ONE_WAY)
    await shop.sync.poll()
    for key in (1, 2):
        shop.tables["orders"][TARGET].add(code="only here", parent=102)
        shop.tables["customers"][SOURCE].remove(key)
        await shop.sync.poll(2)
    assert shop.tables["customers"][TARGET].column("code") == ["customers 2"]


async def test_an_undo_leaves_a_deletion_whose_record_has_a_new_copy():
    sync, source, target = people(on_delete=DELETE)
    source.add(code="A")
    await sync.poll()
    row = source.rows[1]
    source.remove(1)
    await sync.poll()
    deletion = Selection(since_ms=sync.now_ms, until_ms=sync.now_ms)
    await sync.poll(3, after_ms=10**8)
    source.rows[1] = row
    target.add(code="A")
    await sync.poll()
    assert target.column("code") == ["A"]
    (report,) = await undo(list(sync.pairings.values()), deletion, is_plan=False)
    assert (report.unchanged, report.counts) == (0, {"leave": 1})


async def test_a_history_that_is_too_long_to_search_causes_a_warning(monkeypatch):
    monkeypatch.setattr("molecule.steps.sync.contradictions.new_copies.ENTRIES_MAX", 2)
    shop = Shop()
    assert not await warnings_of_poll(shop)
    shop.tables["customers"][SOURCE].add(code="new")
    assert "only the newest 2 writes of customers" in await warnings_of_poll(shop)


@pytest.mark.parametrize("storage", ["lines", STORED])
@pytest.mark.parametrize(("edited", "remaining"), [("A", ["a", "b"]), ("B", ["b"])])
async def test_an_unread_edit_of_a_line_keeps_only_its_own_product(storage, edited, remaining):
    sync, source, target = orders(
        "match: {sku: sku}, fields: {quantity: quantity, product: {from: product, ref: products}}",
        "direction: both",
        target=storage,
    )
    products, copies = sync.pairings["products"].sides
    sync.redeclare("products", on_delete=DELETE)
    for name in sync.pairings.keys() - {"products"}:
        sync.redeclare(name, keep_history_ms=0)
    first, second = products.add(code="a"), products.add(code="b")
    source.add(code="O1", lines=[line("A", product=first), line("B", product=second)])
    await sync.poll(2)
    products.remove(first)
    lines = [one | {"quantity": 7} if one["sku"] == edited else one for one in target.lines()]
    copies.hooks["get"] = lambda: target.edit(101, lines=lines)
    await sync.poll()
    assert copies.column("code") == remaining


async def shop_with_last_copies(**options):
    """Delete a customer and its descendants at the source. Only the first deletion is copied."""
    shop = Shop(**ONE_WAY)
    for name in ("orders", "lines"):
        shop.sync.redeclare(name, on_delete=(OnDelete(), OnDelete()), **options)
    await shop.sync.poll()
    for source, _ in shop.tables.values():
        if 1 in source.rows:
            source.remove(1)
    return shop


async def test_a_child_whose_counterpart_is_gone_is_kept():
    shop = await shop_with_last_copies()
    warnings = await warnings_of_poll(shop)
    assert shop.sizes(TARGET) == [1, 1, 1]
    assert (await kept(shop), await kept(shop, "lines")) == (["orders 1"], ["lines 1"])
    assert "has deleted orders 101" in warnings
    assert "has deleted lines 101" in warnings


async def test_the_loss_of_a_last_copy_causes_a_warning_without_a_history():
    shop = await shop_with_last_copies(keep_history_ms=0)
    warnings = await warnings_of_poll(shop)
    assert (shop.sizes(TARGET), await kept(shop)) == ([1, 1, 1], [])
    assert "has deleted orders 101" in warnings
    assert "restore them from a backup" in warnings


@pytest.mark.parametrize("mishap", [None, "deleted", "reverted", "unreadable"])
async def test_a_child_is_kept_and_reported_unless_its_counterpart_still_has_its_values(mishap):
    shop = Shop(**ONE_WAY)
    table, customers = shop.tables["orders"][SOURCE], shop.tables["customers"]
    table.edit(1, phone="newer")
    await shop.sync.poll()
    customers[SOURCE].rows.pop(1)

    def refuse():
        raise refusal()

    mishaps = {
        None: lambda: None,
        "deleted": lambda: table.rows.pop(1),
        "reverted": lambda: table.edit(1, phone="older"),
        "unreadable": lambda: table.hooks.update(get=refuse),
    }
    customers[TARGET].hooks["get"] = mishaps[mishap]
    assert ("has deleted orders 101" in await warnings_of_poll(shop)) is bool(mishap)
    assert shop.sizes(TARGET) == [1, 1, 1]
    entries = shop.sync.store.history("orders", Selection())
    phones = [one.before["phone"] async for _, one in entries if one.kind == KEEP]
    assert phones == ["newer"]
