"""A side that goes back in time, moves or reuses an ID raises a question and destroys nothing."""

import copy

import pytest

from molecule.component.sync.rules import Limit, OnDelete
from molecule.model.errors import Conflict
from molecule.model.sync.answers import Answer, answers_for
from molecule.model.sync.links import SOURCE, TARGET, State
from tests.components.steps.sync_rules.people import DELETE, people
from tests.fakes.synced_tables import Table

KEEP = (OnDelete(), OnDelete())
OPTIONS = {"on_delete": DELETE, "max_deletes": Limit(10)}


class VersionedTable(Table):
    change_field = "version"

    def record(self, key):
        record = super().record(key)
        return record and record._replace(values=record.values | {"version": record.version})


async def customers(*, has_versions=False, **options):
    sync, *sides = people(**OPTIONS | options)
    if has_versions:
        sides = sync.pairings["people"].sides = VersionedTable(1), VersionedTable(101)
    for number in range(8):
        sides[SOURCE].add(code=f"P{number}", name=f"Old {number}", phone=f"desk {number}")
    await sync.poll(2)
    return sync, *sides


def backup_of(table):
    """Return a function that restores the table's present state."""
    state = copy.deepcopy((table.rows, table.versions, table.next_id))

    def restore():
        table.rows, table.versions, table.next_id = copy.deepcopy(state)

    return restore


def contents(table):
    return sorted((one["code"], one["name"], one["phone"]) for one in table.rows.values())


async def restored_target(*, edits=4, creates=3, **options):
    sync, source, target = await customers(**options)
    restore = backup_of(target)
    for key in range(1, edits + 1):
        source.edit(key, name=f"Edited {key}")
    for number in range(creates):
        source.add(code=f"N{number}", name=f"New {number}", phone=f"mobile {number}")
    await sync.poll()
    restore()
    return sync, source, target


@pytest.mark.parametrize("lists_current", [False, True])
@pytest.mark.parametrize(("edits", "creates"), [(4, 3), (3, 0), (0, 3), (2, 1)])
@pytest.mark.parametrize("answer", [Answer.ACCEPT_ALL, Answer.REWRITE_ALL])
async def test_a_restore_is_held_until_one_answer_ends_it(edits, creates, answer, lists_current):
    sync, source, target = await restored_target(edits=edits, creates=creates)
    target.lists_current = lists_current
    newer, older = contents(source), contents(target)
    (report,) = await sync.plan()
    assert (report.states, report.updates, report.deletes) == (
        {State.CONFLICT: edits + creates},
        [0, 0],
        [0, 0],
    )
    await sync.poll(3, after_ms=10**8)
    await (await sync.run()).approve()
    assert (contents(source), contents(target)) == (newer, older)
    assert (await sync.counts())[State.CONFLICT] == edits + creates
    await sync.answer(1 if edits else 9, answer)
    await sync.poll(2)
    assert contents(source) == contents(target) == (older if "accept" in answer else newer)
    assert set(await sync.counts()) <= {State.AGREED, State.OVERWRITTEN}


async def test_a_held_record_shows_both_values_and_can_be_answered_alone():
    sync, source, target = await restored_target()
    await sync.poll()
    link = await sync.link(1)
    assert [one["name"] for one in link.attention.seen] == ["Edited 1", "Old 0"]
    assert "target seems to have been restored" in link.attention.message
    await sync.answer(1, Answer.SOURCE)
    await sync.answer(2, Answer.TARGET)
    await sync.answer(9, Answer.CREATE)
    await sync.answer(10, Answer.DELETE)
    await sync.poll(2)
    assert source.column("name")[:2] == target.column("name")[:2] == ["Edited 1", "Old 1"]
    assert target.column("code")[8:] == ["N0"]
    assert source.column("code")[8:] == ["N0", "N2"]
    assert (await sync.counts())[State.CONFLICT] == 3


async def test_ordinary_edits_pass_while_a_restore_is_held_and_survive_its_answer():
    sync, source, target = await restored_target()
    target.edit(101, phone="after the restore")
    target.edit(107, name="Typed")
    await sync.poll()
    assert source.rows[7]["name"] == "Typed"
    await sync.answer(1, Answer.REWRITE_ALL)
    assert source.rows[1] == {"code": "P0", "name": "Edited 1", "phone": "after the restore"}
    assert contents(source) == contents(target)


async def test_restoring_the_newer_state_ends_the_question():
    sync, source, target = await customers()
    restore_old = backup_of(target)
    for key in (1, 2, 3):
        source.edit(key, name="Eve")
    await sync.poll()
    restore_new = backup_of(target)
    restore_old()
    await sync.poll()
    restore_new()
    await sync.poll()
    assert await sync.counts() == {State.AGREED: 8}
    assert (await sync.link(1)).doubt is None


@pytest.mark.parametrize(("count", "has_versions"), [(1, False), (2, False), (6, True)])
async def test_a_person_who_types_old_values_back_is_not_asked(count, has_versions):
    sync, source, target = await customers(has_versions=has_versions)
    for key in range(1, count + 1):
        source.edit(key, name="Wrong")
    await sync.poll()
    for number in range(count):
        target.edit(101 + number, name=f"Old {number}")
    await sync.poll()
    assert "Wrong" not in source.column("name")


async def test_values_that_alternate_on_their_own_side_are_not_questioned():
    sync, source, target = await customers(is_two_way=False)
    for name in ("sold out", "in stock") * 2:
        for key in source.rows:
            source.edit(key, name=name)
        await sync.poll()
        assert target.column("name") == [name] * 8


async def test_deleting_several_of_the_first_runs_records_is_not_a_restore():
    sync, source, target = await customers()
    for key in (105, 106, 107, 108):
        target.remove(key)
    await sync.poll()
    assert len(source.rows) == 4


@pytest.mark.parametrize("has_event", [False, True])
async def test_one_version_that_goes_backwards_is_enough(has_event):
    sync, source, _ = await restored_target(edits=1, creates=0, has_versions=True)
    await (sync.event(101, side=TARGET) if has_event else sync.poll())
    assert (source.rows[1]["name"], (await sync.link(1)).state) == ("Edited 1", State.CONFLICT)


async def test_a_restored_source_of_a_one_way_sync_is_never_written():
    sync, source, target = await customers(has_versions=True, is_two_way=False)
    restore = backup_of(source)
    source.edit(1, name="Eve")
    source.edit(2, name="Kim")
    await sync.poll()
    restore()
    await sync.poll()
    with pytest.raises(Conflict, match="enter the newer values there"):
        await sync.answer(1, Answer.REWRITE_ALL)
    source.edit(1, name="Eve")
    await sync.poll()
    assert target.column("name")[:2] == ["Eve", "Kim"]
    await sync.answer(2, Answer.ACCEPT_ALL)
    assert (target.column("name")[:2], await sync.counts()) == (["Eve", "Old 1"], {State.AGREED: 8})


async def test_a_restored_target_of_a_one_way_sync_asks_for_its_lost_records():
    sync, source, target = await restored_target(is_two_way=False, on_delete=KEEP)
    await sync.poll(2)
    assert Answer.DELETE not in answers_for(await sync.link(9))
    await sync.answer(9, Answer.REWRITE_ALL)
    assert contents(source) == contents(target)


async def test_a_record_type_may_accept_every_restore():
    sync, source, target = await restored_target(asks_about_restores=False)
    older = contents(target)
    await sync.poll()
    assert contents(source) == older


async def test_flags_that_a_side_resets_are_not_questioned():
    sync, source, target = await customers()
    for table, flag in ((source, False), (source, True), (target, False)):
        for key in table.rows:
            table.edit(key, phone=flag)
        await sync.poll()
    assert source.column("phone") == [False] * 8


async def test_a_create_that_receives_a_vanished_records_id_leaves_its_question_open():
    sync, source, target = await restored_target()
    source.add(code="X", name="Later", phone="none")
    await sync.poll(2)
    assert (await sync.link(12)).ids == [12, 109]
    assert (await sync.link(9)).state is State.CONFLICT
    await sync.answer(9, Answer.REWRITE_ALL)
    assert len(source.rows) == 12
    assert contents(source) == contents(target)


@pytest.mark.parametrize("answer", [Answer.UNLINK, Answer.ACCEPT_ALL, Answer.REWRITE_ALL])
async def test_a_number_that_the_source_reuses_renames_no_customer(answer):
    sync, source, target = await customers(is_two_way=False)
    source.edit(8, code="other", name="Stranger", phone="abroad")
    await sync.poll(2)
    assert target.column("name")[7:] == ["Old 7"]
    await sync.answer(8, answer)
    assert target.column("name")[7:] == ["Old 7", "Stranger"]
    assert await sync.counts() == {State.AGREED: 8}


@pytest.mark.parametrize("keeps_id", [False, True])
async def test_a_deleted_records_match_value_does_not_rename_its_copy(keeps_id):
    sync, source, target = await customers(is_two_way=False, on_delete=KEEP)
    source.remove(8)
    await sync.poll()
    source.next_id -= keeps_id
    key = source.add(code="P7", name="Stranger", phone="abroad")
    await sync.poll(2)
    await sync.event(key)
    assert target.column("name")[7:] == ["Old 7"]
    await sync.answer(key, Answer.SOURCE)
    assert (target.column("name")[7:], (await sync.link(key)).doubt) == (["Stranger"], None)


async def test_an_id_that_was_reused_while_the_copy_was_away_renames_nothing():
    sync, source, target = await customers(on_delete=KEEP)
    away = source.rows.pop(8)
    target.edit(108, code="other", name="Stranger", phone="abroad")
    await sync.poll(2)
    source.rows[8] = away
    await sync.poll()
    assert (source.rows[8]["name"], (await sync.link(8)).state) == ("Old 7", State.CONFLICT)


async def test_a_new_match_value_with_one_other_edit_is_an_edit():
    sync, source, target = await customers()
    source.edit(1, code="married", name="Old Smith 0")
    await sync.poll()
    assert contents(source) == contents(target)


async def moved(**options):
    sync, source, target = await customers(**options)
    sync.pairings["people"].addresses = ("erp", "old")
    await sync.poll()
    sync.pairings["people"].addresses = ("erp", "new")
    return sync, source, target


async def test_a_server_that_moves_with_its_data_raises_no_question():
    sync, source, target = await moved()
    source.edit(1, name="Eve")
    await sync.poll()
    target.edit(102, name="Kim")
    await sync.poll()
    assert source.column("name")[:2] == target.column("name")[:2] == ["Eve", "Kim"]


@pytest.mark.parametrize("answer", [Answer.ACCEPT_ALL, Answer.REWRITE_ALL])
async def test_an_address_that_leads_to_other_data_changes_nothing(answer):
    sync, source, target = await moved()
    before = contents(source)
    target.edit(101, name="Test")
    target.remove(102)
    target.add(code="T", name="Test", phone="0")
    await sync.poll(3)
    assert (contents(source), (await sync.counts())[State.CONFLICT]) == (before, 3)
    assert "address of the target has changed" in (await sync.link(1)).attention.message
    await sync.answer(1, answer)
    if answer is Answer.ACCEPT_ALL:
        assert contents(source) == contents(target) != before
    else:
        assert contents(source) == before == contents(target)[:-1]


@pytest.mark.parametrize("is_two_way", [False, True])
@pytest.mark.parametrize("shift", [3, 50])
async def test_the_same_data_under_other_ids_needs_one_answer_at_most(is_two_way, shift):
    sync, source, target = await moved(is_two_way=is_two_way)
    before = contents(source)
    target.rows = {key + shift: row for key, row in target.rows.items()}
    target.versions, target.next_id = dict.fromkeys(target.rows, 1), 200
    await sync.poll(2)
    if held := (await sync.store.page("people", State.CONFLICT))[0]:
        await sync.answer(held[0].ids[SOURCE], Answer.REWRITE_ALL)
    await sync.poll()
    assert contents(source) == contents(target) == before
    assert await sync.counts() == {State.AGREED: 8}
