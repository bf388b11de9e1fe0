"""A sync keeps what it overwrites and deletes, and an undo restores it."""

import contextlib

import pytest

from molecule.component.sync.rules import OnDelete
from molecule.model.sync.answers import Answer, answers_for
from molecule.model.sync.history import Selection
from molecule.model.sync.links import SOURCE, TARGET, State
from molecule.steps.sync.history import undo as undo_module
from molecule.steps.sync.history.undo import undo
from tests.fakes.synced_tables import MINUTE_MS, Crash, Sync, field, lost_response, refusal

DELETES = (OnDelete("delete"), OnDelete("delete"))
LONG = "word " * 100


class Story(Sync):
    """A sync of people whose runs are named r1, r2 and so on."""

    runs = 0

    def people(self, *, is_two_way=False, **options):
        owner = None if is_two_way else SOURCE
        fields = (field("code", owner=SOURCE), *(field(k, owner=owner) for k in ("name", "city")))
        return self.declare("people", fields, is_two_way=is_two_way, **options)

    def start_run(self):
        self.runs += 1
        for pairing in self.pairings.values():
            pairing.execution = f"r{self.runs}"

    async def run(self):
        self.start_run()
        return await super().run()

    async def undo(self, execution="", *, is_plan=False, **selection):
        self.start_run()
        self.now_ms += MINUTE_MS
        pairings = list(self.pairings.values())
        reports = await undo(pairings, Selection(execution, **selection), is_plan=is_plan)
        return reports[-1].view()

    async def history(self, record="people", **selection):
        return [one async for _, one in self.store.history(record, Selection(**selection))]


def throw(error):
    def hook():
        raise error

    return hook


async def overwritten(**options):
    """Return a sync whose second run has replaced Ann's name and city at the target."""
    sync = Story()
    erp, shop = sync.people(**options)
    erp.add(code="a", name="Ann", city=LONG)
    await sync.poll()
    erp.edit(1, name="wrong", city="wrong")
    await sync.poll()
    return sync, erp, shop


async def deleted(**options):
    """Return a sync whose second run has deleted Ann at the target."""
    sync = Story()
    erp, shop = sync.people(on_delete=DELETES, **options)
    erp.add(code="a", name="Ann", city="Rome")
    await sync.poll()
    shop.edit(101, id=101, note="unmapped")
    erp.remove(1)
    await sync.poll()
    assert shop.rows == {}
    return sync, erp, shop


async def test_the_history_has_each_write_with_whole_values():
    sync, _, _ = await overwritten()
    update, create = await sync.history(id="101", side=TARGET)
    assert (update.kind, update.execution, update.ids, update.side) == ("update", "r2", (1, 101), 1)
    assert (update.before, update.at_ms) == ({"name": "Ann", "city": LONG}, sync.now_ms)
    assert (update.after, update.keys) == ({"name": "wrong", "city": "wrong"}, {"code": "a"})
    assert (create.kind, create.ids, create.after["name"]) == ("create", (1, 101), "Ann")
    assert await sync.history(id="101", side=SOURCE) == []


@pytest.mark.parametrize("point", ["write", "written"])
@pytest.mark.parametrize("error", [Crash(), lost_response()])
async def test_an_interrupted_write_is_in_the_history_exactly_once(point, error):
    sync, erp, shop = await overwritten()
    erp.edit(1, name="Bea")
    shop.hooks[point] = throw(error)
    try:
        await sync.poll()
    except Crash:
        assert (await sync.link(1)).intent.former.values == {"name": "wrong"}
    await sync.poll(3)
    changes = [(one.before, one.after) for one in await sync.history()][:-2]
    assert changes == [({"name": "wrong"}, {"name": "Bea"})]


async def test_refused_stale_and_ignored_writes_are_not_in_the_history():
    sync, erp, shop = await overwritten()
    erp.edit(1, name="Bea")
    shop.hooks["write"] = throw(refusal())
    await sync.poll()
    shop.read_only.add("name")
    shop.hooks["write"] = lambda: shop.edit(101, name="a user's")
    await sync.poll()
    assert shop.rows[101]["name"] == "a user's"
    assert len(await sync.history()) == 2


async def test_nothing_is_kept_without_keep_history():
    sync, erp, shop = await overwritten(keep_history_ms=0)
    assert await sync.history() == []
    erp.edit(1, name="Bea")
    shop.hooks["written"] = throw(Crash())
    with pytest.raises(Crash):
        await sync.poll()
    assert (await sync.link(1)).intent.former is None


async def test_an_expired_run_cannot_be_undone_and_the_plan_says_so():
    sync, _, _ = await overwritten(keep_history_ms=10 * MINUTE_MS)
    await sync.poll(after_ms=11 * MINUTE_MS)
    plan = await sync.undo("r2", is_plan=True)
    assert (plan["restored"], "no longer kept" in plan["warning"]) == (0, True)


async def test_a_plan_writes_nothing():
    sync, _, shop = await overwritten()
    link, writes = await sync.link(1), len(shop.writes)
    plan = await sync.undo("r2", is_plan=True)
    assert (plan["summary"], plan["items"][0]["former"]["name"]) == ("1 to restore", "Ann")
    assert (await sync.link(1), len(shop.writes)) == (link, writes)


async def test_a_restored_value_flows_to_the_other_side_of_a_two_way_sync():
    sync, erp, shop = await overwritten(is_two_way=True)
    assert (await sync.undo("r2"))["summary"] == "1 restored"
    await sync.poll(2)
    assert erp.rows[1] == shop.rows[101] == {"code": "a", "name": "Ann", "city": LONG}
    assert await sync.counts() == {State.AGREED: 1}
    assert [one.is_undo for one in await sync.history(execution="r3")] == [True, True]
    await sync.undo("r3")
    assert erp.column("name") == shop.column("name") == ["wrong"]


@pytest.mark.parametrize(
    ("decide", "name"),
    [
        (lambda sync, erp: sync.answer(1, Answer.ACCEPT), "Ann"),
        (lambda sync, erp: sync.answer(1, Answer.SOURCE), "wrong"),
        (lambda sync, erp: erp.edit(1, name="Ann", city=LONG), "Ann"),
        (lambda sync, erp: erp.edit(1, name="Anne", city="Rome"), "Anne"),
    ],
)
async def test_a_record_asks_while_the_owner_has_the_undone_value(decide, name):
    sync, erp, shop = await overwritten()
    await sync.undo("r2")
    await (await sync.run()).poll(is_full=True)
    link = await sync.link(1)
    assert (shop.rows[101]["name"], erp.rows[1]["name"]) == ("Ann", "wrong")
    assert (link.state, answers_for(link)) == (State.CONFLICT, (Answer.ACCEPT, Answer.SOURCE))
    assert "An undo has restored `name`" in link.attention.message
    if answering := decide(sync, erp):
        await answering
    await sync.poll(2)
    assert shop.rows[101]["name"] == name
    assert (await sync.link(1)).attention is None


async def test_a_later_edit_stays_while_the_other_fields_are_restored():
    sync, _, shop = await overwritten(is_two_way=True)
    shop.edit(101, name="a user's")
    result = await sync.undo("r2")
    assert shop.rows[101] == {"code": "a", "name": "a user's", "city": LONG}
    left = next(one for one in result["items"] if one["action"] == "leave")
    assert (left["current"], left["former"]) == ({"name": "a user's"}, {"name": "Ann"})


async def test_a_period_goes_back_to_the_last_edit_of_a_user():
    sync, erp, shop = await overwritten()
    since_ms = sync.now_ms
    shop.edit(101, name="a user's")
    erp.edit(1, city="worse")
    await sync.poll()
    result = await sync.undo(since_ms=since_ms)
    assert shop.rows[101] == {"code": "a", "name": "a user's", "city": LONG}
    assert (result["restored"], result["left"]) == (1, 1)


async def test_repeating_the_undo_of_a_period_changes_nothing(monkeypatch):
    monkeypatch.setattr(undo_module, "_PASS_BYTES", 100)
    sync, erp, shop = await overwritten(is_two_way=True)
    since_ms = sync.now_ms
    erp.add(code="b", name="Bob")
    await sync.poll()
    first, second = [await sync.undo(since_ms=since_ms) for _ in range(2)]
    assert first["summary"] == "1 restored, 1 created by the sync and kept"
    assert second["summary"] == "1 already restored, 1 created by the sync and kept"
    assert erp.column("name") == shop.column("name") == ["Ann", "Bob"]


async def test_an_undo_reports_a_value_that_the_side_refuses_or_ignores():
    sync, _, shop = await overwritten()
    shop.hooks["write"] = throw(refusal("locked"))
    assert "locked" in (await sync.undo("r2"))["items"][0]["message"]
    assert await sync.counts() == {State.AGREED: 1}
    shop.read_only.add("name")
    result = await sync.undo("r2")
    assert (result["restored"], result["left"]) == (0, 1)


async def test_an_undone_mark_is_not_set_again():
    sync = Story()
    erp, shop = sync.people(on_delete=(OnDelete("set", {"active": False}), OnDelete()))
    erp.add(code="a", name="Ann")
    await sync.poll()
    shop.edit(101, active=True)
    erp.remove(1)
    await sync.poll()
    assert shop.column("active") == [False]
    await sync.undo("r2")
    await (await sync.run()).poll(is_full=True)
    assert shop.column("active") == [True]


async def test_a_deleted_record_comes_back_whole_and_stays():
    sync, _, shop = await deleted()
    assert (await sync.undo("r2"))["summary"] == "1 created again"
    await (await sync.run()).poll(is_full=True)
    assert shop.rows == {102: {"code": "a", "name": "Ann", "city": "Rome", "note": "unmapped"}}
    link = await sync.link(102, TARGET)
    assert (link.ids, link.state) == ([1, 102], State.DELETED)
    assert (await sync.undo("r2"))["summary"] == "1 already restored"


async def test_a_two_way_sync_gets_both_copies_back():
    sync, erp, shop = await deleted(is_two_way=True)
    await sync.undo("r2")
    assert (await sync.undo("r2"))["summary"] == "1 already restored"
    await sync.poll(2)
    assert erp.column("name") == shop.column("name") == ["Ann"]
    assert await sync.counts() == {State.AGREED: 1}


async def test_a_record_with_a_reused_id_can_be_restored_twice():
    sync, erp, shop = await deleted(is_two_way=True)
    for _ in range(2):
        shop.next_id = 101
        assert (await sync.undo(f"r{sync.runs}"))["recreated"] == 1
        erp.remove(min(erp.rows))
        await sync.poll()
        assert shop.rows == {}


async def test_a_side_without_creates_gets_none():
    sync, _, shop = await deleted()
    sync.redeclare("people", creates=(False, False))
    assert ((await sync.undo("r2"))["left"], shop.rows) == (1, {})


async def test_fields_that_a_create_refuses_are_left_out_and_named():
    sync, _, shop = await deleted()
    shop.refuses = lambda write: "note" in write.values
    (item,) = (await sync.undo("r2"))["items"]
    assert shop.column("name") == ["Ann"]
    assert (item["action"], "`note`" in item["message"]) == ("recreate", True)


async def test_a_record_that_a_user_has_created_again_is_not_doubled():
    sync, _, shop = await deleted()
    shop.add(code="a", name="Ann again")
    assert (await sync.undo("r2"))["left"] == 1
    assert shop.column("name") == ["Ann again"]


@pytest.mark.parametrize("story", [overwritten, deleted])
@pytest.mark.parametrize("is_two_way", [False, True])
@pytest.mark.parametrize("point", ["write", "written"])
@pytest.mark.parametrize("error", [Crash(), lost_response()])
@pytest.mark.parametrize("polls", [0, 2])
async def test_an_interrupted_undo_can_be_repeated(story, is_two_way, point, error, polls):
    sync, _, shop = await story(is_two_way=is_two_way)
    shop.hooks[point] = throw(error)
    with contextlib.suppress(Crash):
        is_found = story is deleted and point == "written"
        assert (await sync.undo("r2"))["left"] == (not is_found)
    await sync.poll(polls)
    await sync.undo("r2")
    assert (await sync.undo("r2"))["left"] == 0
    await sync.poll(2)
    assert shop.column("name") == ["Ann"]
    undone = [one for one in await sync.history() if one.is_undo and one.side == TARGET]
    assert len(undone) == 1


async def test_children_refer_to_the_new_id_of_their_parent():
    sync = Story()
    erp, shop = sync.people(on_delete=DELETES)
    fields = (field("code", owner=SOURCE), field("buyer", owner=SOURCE, ref="people"))
    orders, shop_orders = sync.declare("orders", fields, on_delete=DELETES)
    orders.add(code="o", buyer=erp.add(code="a", name="Ann"))
    await sync.poll()
    orders.remove(1), erp.remove(1)
    await sync.poll()
    await sync.undo("r2")
    await sync.poll()
    assert shop_orders.column("buyer") == list(shop.rows) == [102]


@pytest.mark.parametrize("is_two_way", [False, True])
async def test_an_undo_of_many_records_is_not_taken_for_a_restore(is_two_way):
    sync = Story()
    erp, shop = sync.people(is_two_way=is_two_way)
    keys = [erp.add(code=f"c{number}", name=f"Old {number}") for number in range(6)]
    await sync.poll()
    for key in keys:
        erp.edit(key, name="Wrong")
    await sync.poll()
    await sync.undo("r2")
    await sync.poll(2)
    assert "Wrong" not in shop.column("name") + (erp.column("name") if is_two_way else [])
    assert not any(link.doubt for link in await sync.store.links("people", SOURCE, keys))
