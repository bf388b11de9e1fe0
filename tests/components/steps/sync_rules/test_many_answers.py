"""One answer for many records."""

import pytest

from molecule.model.errors import Conflict
from molecule.model.sync.answers import Answer
from molecule.model.sync.links import SOURCE, TARGET, State
from tests.components.steps.sync_rules.people import DELETE, in_agreement, people


async def conflicts(count, **options):
    sync, source, target = await in_agreement(count, **options)
    for n in range(count):
        source.edit(1 + n, name="left")
        target.edit(101 + n, name="right")
    await sync.poll()
    return sync, source, target


async def test_all_records_of_a_state_are_answered_beyond_the_limit_on_overwrites():
    sync, _, target = await conflicts(70)
    result = (await (await sync.run()).answer_all(Answer.SOURCE, State.CONFLICT, 70))["people"]
    assert (len(result.links), result.skipped, set(target.column("name"))) == (70, 0, {"left"})


async def test_a_further_record_stops_the_whole_answer():
    sync, *_ = await conflicts(3)
    with pytest.raises(Conflict, match="3 records are conflict now, not 2"):
        await (await sync.run()).answer_all(Answer.SOURCE, State.CONFLICT, 2)
    assert await sync.counts() == {State.CONFLICT: 3}


async def test_only_the_named_records_are_answered_and_a_later_edit_is_kept():
    sync, source, _ = await conflicts(3)
    source.edit(2, name="later")
    named = [("people", SOURCE, "1"), ("people", TARGET, 101), ("people", SOURCE, 2)]
    results = await (await sync.run()).answer_named(Answer.TARGET, [*named, ("people", SOURCE, 9)])
    assert (len(results["people"].links), results["people"].skipped) == (1, 2)
    assert source.column("name") == ["right", "later", "left"]


async def test_another_kind_of_question_is_skipped():
    sync, source, target = await conflicts(2, on_delete=DELETE)
    source.remove(2)
    await sync.poll()
    result = (await (await sync.run()).answer_all(Answer.SOURCE, State.CONFLICT, 2))["people"]
    assert (result.skipped, target.column("name")) == (1, ["left", "right"])
    with pytest.raises(Conflict, match="applies to none"):
        await (await sync.run()).answer_all(Answer.SOURCE, State.CONFLICT, 1)


@pytest.mark.parametrize("is_two_way", [False, True])
async def test_records_are_linked_only_to_a_single_candidate(is_two_way):
    sync, source, target = people(is_two_way=is_two_way)
    for table, codes in ((source, ("A", "Bb")), (target, ("a", "bb", "BB"))):
        for code in codes:
            table.add(code=code)
    await sync.poll()
    named = [("people", SOURCE, 1), ("people", SOURCE, 2), ("people", TARGET, 101)]
    await (await sync.run()).answer_named(Answer.LINK, named)
    assert [(await sync.link(key)).ids for key in (1, 2)] == [[1, 101], [2, None]]
