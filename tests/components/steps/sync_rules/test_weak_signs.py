"""A change that may be a restore, a reused ID or a side effect is copied with a warning."""

import pytest

from molecule.model.sync.answers import Answer
from molecule.model.sync.links import SOURCE, TARGET
from molecule.model.sync.trails import Trail
from molecule.steps.sync.contradictions.weak_signs import warnings_of
from tests.components.steps.sync_rules.people import raising
from tests.components.steps.sync_rules.test_restores import (
    KEEP,
    OPTIONS,
    backup_of,
    contents,
    customers,
    restored_target,
)
from tests.fakes.synced_tables import Crash, Sync, Table, field, lost_response


async def warnings_of_polls(sync, times=1):
    lines = []
    for _ in range(times):
        await sync.poll()
        lines += warnings_of(sync.pairings["people"])
    return lines


@pytest.mark.parametrize("edits", [1, 2])
async def test_a_reverted_write_is_copied_with_the_command_that_undoes_it(edits):
    sync, source, _ = await restored_target(edits=edits, creates=0)
    sync.pairings["people"].execution = "E7"
    (line,) = await warnings_of_polls(sync, 2)
    assert source.rows[1]["name"] == "Old 0"
    assert "the target shows values from before the sync's write" in line
    assert f"people {'1, 2' if edits == 2 else '1'} (source IDs)" in line
    assert "--execution E7 --record people --id ID`" in line


async def test_a_sync_without_a_history_offers_no_undo():
    sync, _, _ = await restored_target(edits=1, creates=0, keep_history_ms=0)
    (line,) = await warnings_of_polls(sync)
    assert "undo" not in line


async def test_an_accepted_or_answered_restore_raises_no_warning():
    sync, _, _ = await restored_target(asks_about_restores=False)
    assert await warnings_of_polls(sync) == []
    sync, _, _ = await restored_target()
    assert await warnings_of_polls(sync) == []
    await sync.answer(1, Answer.ACCEPT_ALL)
    assert warnings_of(sync.pairings["people"]) == []


@pytest.mark.parametrize("restored", [SOURCE, TARGET])
async def test_restored_flags_raise_a_warning(restored):
    sync, *sides = await customers()
    for flag in (False, True):
        restore = backup_of(sides[restored])
        for key in (1, 2, 3):
            sides[SOURCE].edit(key, phone=flag)
        assert await warnings_of_polls(sync) == []
    restore()
    (line,) = await warnings_of_polls(sync)
    assert "shows former values again" in line


@pytest.mark.parametrize(
    ("reverted", "edited", "has_versions", "count"),
    [(3, 0, False, 1), (3, 2, False, 1), (2, 0, False, 0), (3, 3, False, 0), (3, 0, True, 0)],
)
async def test_a_source_whose_changes_mostly_go_back_raises_a_warning(
    reverted, edited, has_versions, count
):
    sync, source, target = await customers(is_two_way=False, has_versions=has_versions)
    for key in source.rows:
        source.edit(key, name=f"New {key}")
    await sync.poll()
    for key in range(1, reverted + edited + 1):
        source.edit(key, name=f"Old {key - 1}" if key <= reverted else "Typed")
    assert len(await warnings_of_polls(sync)) == count
    assert contents(source) == contents(target)


async def test_alternating_values_warn_only_once():
    sync, source, _ = await customers(is_two_way=False)
    lines = []
    for name in ("sold out", "in stock") * 4:
        for key in source.rows:
            source.edit(key, name=name)
        lines += await warnings_of_polls(sync)
    assert len(lines) == 1


@pytest.mark.parametrize(
    ("removed", "count"),
    [((12, 13, 14), 1), ((2, 10, 11, 12), 1), ((13, 14), 0), ((9, 11, 13), 0), ((1, 2, 3), 0)],
)
async def test_the_loss_of_all_records_of_a_period_raises_a_warning(removed, count):
    sync, source, target = await customers(is_two_way=False)
    for number in range(6):
        source.add(code=f"N{number}", name=f"New {number}", phone="none")
        await sync.poll()
    for key in removed:
        source.remove(key)
    lines = await warnings_of_polls(sync, 3)
    assert ["new in one period" in one for one in lines] == [True] * count
    assert contents(source) == contents(target)


@pytest.mark.parametrize("is_seen", [False, True])
@pytest.mark.parametrize(("name", "count"), [("Stranger", 1), ("Old 7 Ltd", 0), ("Old 7", 0)])
async def test_a_match_value_that_passes_to_another_record_raises_a_warning(name, count, is_seen):
    sync, source, target = await customers(is_two_way=False, on_delete=KEEP)
    source.remove(8)
    await sync.poll(int(is_seen))
    source.add(code="P7", name=name, phone="desk 7")
    lines = await warnings_of_polls(sync, 2)
    assert ["the two may be unrelated" in one for one in lines] == [True] * count
    assert target.column("name")[7:] == [name]


@pytest.mark.parametrize(
    ("edit", "count"),
    [
        ({"code": "Z9", "name": "Jane Smith"}, 1),
        ({"code": "Z9", "credit": 70}, 1),
        ({"code": "Z9"}, 0),
        ({"code": "Z9", "status": "posted"}, 0),
        ({"code": "Z9", "name": "John Smith Jr"}, 0),
        ({"name": "Jane Smith", "credit": 70}, 0),
    ],
)
async def test_a_new_match_value_with_other_contents_raises_a_warning(edit, count):
    sync = Sync()
    fields = tuple(map(field, ("code", "name", "status", "credit")))
    source, target = sync.declare("people", fields, is_two_way=True)
    for name in ("Ada King", "Kim Lee", "John Smith"):
        source.add(code=name[0], name=name, status="draft", credit=10)
    await sync.poll(2)
    target.edit(103, **edit)
    lines = await warnings_of_polls(sync, 2)
    assert ["given the ID to a different record" in one for one in lines] == [True] * count
    assert source.rows[3] == target.rows[103]


@pytest.mark.parametrize("error", [lost_response(), Crash()])
@pytest.mark.parametrize("has_effect", [False, True])
async def test_a_value_that_changed_with_an_unconfirmed_write_raises_a_warning(error, has_effect):
    sync, source, target = await customers()

    def react():
        target.edit(101, phone="reset" if has_effect else "desk 0")
        target.hooks["get"] = raising(Crash())
        raise error

    target.hooks["written"] = react
    source.edit(1, name="Eve")
    with pytest.raises(Crash):
        await sync.poll(3)
    target.hooks.clear()
    lines = await warnings_of_polls(sync, 3)
    assert ["set `owner: target`" in one for one in lines] == [True] * has_effect
    assert contents(source) == contents(target)


class Addresses(Table):
    """A new default address takes the flag from the others, within its transaction."""

    def apply(self, key, write):
        key = super().apply(key, write)
        for other, row in self.rows.items() if write.values.get("is_default") else ():
            if other != key and row["is_default"]:
                self.edit(other, is_default=False)
        return key


@pytest.mark.parametrize("by_event", [False, True])
async def test_a_trigger_s_change_of_another_record_is_an_ordinary_edit(by_event):
    sync, sides = Sync(), (Table(1), Addresses(101))
    fields = (field("code"), field("is_default"))
    source, target = sync.declare("people", fields, sides, is_two_way=True, **OPTIONS)
    for side in sides:
        side.add(code="A", is_default=True)
        side.add(code="B", is_default=False)
    await sync.poll(2)
    source.edit(2, is_default=True)
    if by_event:
        await sync.event(2)
        await sync.event(101, side=TARGET)
        assert warnings_of(sync.pairings["people"]) == []
    else:
        assert await warnings_of_polls(sync, 2) == []
    assert source.column("is_default") == target.column("is_default") == [False, True]


async def test_a_stored_sign_that_is_unknown_raises_no_warning():
    sync, source, target = await customers()
    link = await sync.link(1)
    link.trail = (link.trail or Trail())._replace(suspected=(TARGET, 7))
    target.edit(101, name="Eve")
    assert await warnings_of_polls(sync) == []
    assert source.rows[1]["name"] == "Eve"
    assert not ((await sync.link(1)).trail or Trail()).suspected


async def test_a_refused_write_has_its_warning_in_the_run_that_applies_it():
    sync, source, _ = await restored_target(edits=1, creates=0)
    source.refuses = lambda _: True
    assert await warnings_of_polls(sync, 2) == []
    del source.refuses
    (line,) = await warnings_of_polls(sync, 3)
    assert "the target shows values from before the sync's write" in line
    assert source.rows[1]["name"] == "Old 0"
    assert not (await sync.link(1)).trail.suspected


async def test_a_refused_deletion_has_its_warning_in_the_run_that_applies_it():
    sync, source, target = await customers(is_two_way=False)
    for number in range(6):
        source.add(code=f"N{number}", name=f"New {number}", phone="none")
        await sync.poll()
    for key in (12, 13, 14):
        source.remove(key)
    target.refuses = lambda _: True
    assert await warnings_of_polls(sync, 2) == []
    del target.refuses
    (line,) = await warnings_of_polls(sync, 3)
    assert "new in one period" in line
    assert contents(source) == contents(target)
