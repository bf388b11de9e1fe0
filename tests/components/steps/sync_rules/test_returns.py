"""A record or line that returns after the sync has deleted its copy raises a question."""

import pytest

from molecule.model.sync.answers import Answer
from molecule.model.sync.links import State
from tests.components.steps.sync_rules.orders import STORED, agreed_order, line, link_of
from tests.components.steps.sync_rules.test_children_undo import start, undone
from tests.fakes.synced_tables import MINUTE_MS, refusal

DELETING = "direction: both; deletes: delete"


async def returned_order(record=DELETING, polls=1, after_ms=MINUTE_MS, **changes):
    sync, source, target = await agreed_order(record=record)
    target.edit(101, memo="only here")
    start(sync, "wrong")
    row = source.rows.pop(1)
    await sync.poll()
    assert not target.rows
    start(sync, "later")
    await sync.poll(polls, after_ms)
    source.rows[1] = row | changes
    await sync.poll(2)
    return sync, source, target


async def test_an_undo_restores_the_copy_of_a_record_that_is_back():
    sync, source, target = await returned_order()
    await sync.poll(3, 60 * MINUTE_MS)
    assert (target.rows, (await link_of(sync)).state) == ({}, State.CONFLICT)
    await undone(sync)
    assert (target.column("memo"), list(source.rows)) == (["only here"], [1])
    assert target.shown() == source.shown() == [("A", 1), ("B", 1)]
    assert await sync.counts("orders") == {State.AGREED: 1}


@pytest.mark.parametrize("is_by_hand", [False, True])
async def test_a_new_copy_ends_the_question(is_by_hand):
    sync, _, target = await returned_order()
    assert "Undo execution wrong" in (await link_of(sync)).attention.message
    if is_by_hand:
        target.add(code="O1", status="new", lines=[])
    else:
        await sync.answer(1, Answer.CREATE, record="orders")
    await sync.poll(2)
    assert (target.column("code"), (await link_of(sync)).doubt) == (["O1"], None)
    assert await sync.counts("orders") == {State.AGREED: 1}


@pytest.mark.parametrize(
    "options",
    [{"code": "O2"}, {"after_ms": 120 * MINUTE_MS}, {"record": f"{DELETING}; restores: accept"}],
)
async def test_another_record_or_a_late_return_is_copied(options):
    sync, _, target = await returned_order(**options)
    assert (len(target.rows), await sync.counts("orders")) == (1, {State.AGREED: 1})


@pytest.mark.parametrize("place", ["lines", STORED])
@pytest.mark.parametrize("answer", [None, Answer.SOURCE, Answer.TARGET])
async def test_lines_that_are_back_are_a_question(place, answer):
    sync, source, target = await agreed_order(target=place)
    lines = source.lines()
    start(sync, "wrong")
    source.edit(1, lines=[])
    await sync.poll()
    start(sync, "later")
    source.edit(1, lines=lines)
    await sync.poll(2)
    assert (target.shown(), (await link_of(sync)).state) == ([], State.CONFLICT)
    await (sync.answer(1, answer, record="orders") if answer else undone(sync))
    await sync.poll(2)
    expected = [] if answer is Answer.TARGET else [("A", 1), ("B", 1)]
    assert source.shown() == target.shown() == expected
    assert (await link_of(sync)).state in (State.AGREED, State.OVERWRITTEN)


async def test_a_line_that_is_entered_again_with_other_values_is_copied():
    sync, source, target = await agreed_order()
    source.change(without="B")
    await sync.poll()
    source.change(line("B", 5))
    await sync.poll()
    assert target.shown() == [("A", 1), ("B", 5)]


def warnings(sync):
    return sync.pairings["orders"].evidence.warnings


async def deleted_order(after_ms=120 * MINUTE_MS, *, can_hide=False):
    sync, source, target = await agreed_order(record=DELETING)
    source.can_hide = can_hide
    target.edit(101, memo="only here", created="today")
    target.change(B={"shelf": 7})
    start(sync, "wrong")
    row = source.rows.pop(1)
    await sync.poll()
    await sync.poll(2, after_ms)
    start(sync, "later")
    return sync, source, target, row


@pytest.mark.parametrize("has_event", [False, True])
@pytest.mark.parametrize("reason", ["late", "new ID", "filter"])
async def test_a_new_copy_gets_the_unmapped_values_of_the_deleted_one(reason, has_event):
    after_ms = 120 * MINUTE_MS if reason == "late" else MINUTE_MS
    sync, source, target, row = await deleted_order(after_ms, can_hide=reason == "filter")
    source.rows[key := 2 if reason == "new ID" else 1] = row
    source.edit(key, **({} if reason == "new ID" else {"status": None}))
    if has_event:
        await sync.event(key, record="orders")
    await sync.poll()
    assert (target.column("memo"), warnings(sync)) == (["only here"], [])
    assert target.column("status") == source.column("status")
    assert target.shown("sku", "shelf") == [("A", None), ("B", 7)]
    assert await sync.counts("orders") == {State.AGREED: 1}
    source.remove(key)
    await sync.poll()
    assert not target.rows


async def test_another_record_with_the_same_match_value_gets_no_former_values():
    sync, source, target, _ = await deleted_order()
    source.add(code="O1", status="another", lines=[])
    await sync.poll()
    (warning,) = warnings(sync)
    assert "orders 102 at the target is a new copy" in warning
    assert "replaces 101, which execution wrong had deleted" in warning
    await sync.poll()
    assert (target.column("memo"), warnings(sync)) == ([None], [])


@pytest.mark.parametrize(("named", "memo"), [("created", "only here"), ("", None)])
async def test_a_refused_former_value_does_not_prevent_the_copy(named, memo):
    sync, source, target, row = await deleted_order()
    error, receive = refusal(), target.receive
    error.facts = {"field": named}
    target.receive = lambda write: error if "created" in write.values else receive(write)
    source.rows[1] = row
    await sync.poll()
    assert (target.column("memo"), await sync.counts("orders")) == ([memo], {State.AGREED: 1})
    assert "replaces 101" in warnings(sync)[0]


async def test_a_record_from_the_trash_is_reported_if_its_original_may_be_in_one_too():
    sync, source, target = await agreed_order(record=DELETING)
    row = target.rows[101]
    source.remove(1)
    await sync.poll()
    target.rows[101] = row
    await sync.poll()
    (warning,) = warnings(sync)
    assert "orders 2 at the source is a new copy" in warning
    assert "replaces 1. If a trash or a view only hides that copy" in warning


async def test_another_record_and_an_undo_are_not_reported():
    sync, source, target = await agreed_order(record=DELETING)
    start(sync, "wrong")
    source.remove(1)
    await sync.poll()
    start(sync, "later")
    source.add(code="O2", status="new", lines=[])
    await undone(sync)
    found = list(warnings(sync))
    await sync.poll()
    assert (sorted(target.column("code")), found + warnings(sync)) == (["O1", "O2"], [])


@pytest.mark.parametrize("place", ["lines", STORED])
@pytest.mark.parametrize("quantity", [1, 5])
async def test_a_line_that_returns_late_gets_its_values_or_is_reported(place, quantity):
    sync, source, target = await agreed_order(target=place)
    target.change(B={"shelf": 7})
    source.change(without="B")
    await sync.poll(3, 120 * MINUTE_MS)
    source.change(line("B", quantity))
    await sync.poll()
    is_restored, is_reported = (quantity == 1 and place == one for one in ("lines", STORED))
    assert target.shown() == [("A", 1), ("B", quantity)]
    assert target.lines()[1].get("shelf") == (7 if is_restored else None)
    assert ["has received a line again" in one for one in warnings(sync)] == [True] * is_reported
