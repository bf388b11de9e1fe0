"""Each answer about a record has the effect that its name promises."""

import pytest

from molecule.component.sync.rules import Limit
from molecule.model.errors import Conflict
from molecule.model.sync.answers import Answer
from molecule.model.sync.links import SOURCE, State
from tests.components.steps.sync_rules.people import DELETE, in_agreement, people, raising
from tests.fakes.synced_tables import lost_response


async def in_conflict(**options):
    sync, source, target = await in_agreement(**options)
    source.edit(1, name="Eve")
    target.edit(101, name="Bob")
    await sync.poll()
    return sync, source, target


@pytest.mark.parametrize(("answer", "name"), [(Answer.SOURCE, "Eve"), (Answer.TARGET, "Bob")])
async def test_choosing_a_side_writes_its_value(answer, name):
    sync, source, target = await in_conflict()
    await sync.answer(1, answer)
    assert source.column("name") == target.column("name") == [name]
    assert {one.value for one in (await sync.link(1)).lost} == {"Eve", "Bob"} - {name}
    with pytest.raises(Conflict, match="is now overwritten"):
        await sync.answer(1, answer)


async def test_a_choice_does_not_overwrite_a_value_that_the_user_has_not_seen():
    sync, _, target = await in_conflict()
    target.edit(101, name="Kim")
    result = (await sync.answer(1, Answer.SOURCE))["people"]
    assert (target.column("name"), await sync.counts()) == (["Kim"], {State.CONFLICT: 1})
    assert (result.links, result.skipped) == ([], 1)
    assert result.reason.startswith("the record has changed since the question was asked")
    result = (await sync.answer(1, Answer.SOURCE))["people"]
    assert (target.column("name"), len(result.links), result.skipped) == (["Eve"], 1, 0)


async def test_dismiss_removes_the_losing_value():
    sync, _, _ = await in_conflict(winner=SOURCE)
    await sync.answer(1, Answer.DISMISS)
    assert ((await sync.link(1)).lost, await sync.counts()) == ((), {State.AGREED: 1})


async def test_unlink_leaves_a_record_alone_that_has_taken_over_an_id():
    sync, _, target = await in_agreement(is_two_way=False)
    target.edit(101, code="other", name="Bob")
    await sync.poll()
    with pytest.raises(Conflict, match="does not write `code` at the source"):
        await sync.answer(1, Answer.TARGET)
    await sync.answer(1, Answer.UNLINK)
    assert target.column("name") == ["Bob", "Ada"]


@pytest.mark.parametrize(
    ("answer", "names"), [(Answer.LINK, [None, "Ada"]), (Answer.CREATE, [None, None, "Ada"])]
)
async def test_an_ambiguous_record_is_linked_or_created(answer, names):
    sync, source, target = people()
    source.add(code="A", name="Ada")
    target.add(code="A")
    target.add(code="A")
    await sync.poll()
    with pytest.raises(Conflict, match="choose one of: 101, 102"):
        await sync.answer(1, Answer.LINK, 7)
    await sync.answer(1, answer, 102)
    await sync.poll()
    assert (source.column("name"), target.column("name")) == (["Ada"], names)


@pytest.mark.parametrize(("answer", "names"), [(Answer.CREATE, ["Bob"]), (Answer.DELETE, [])])
async def test_a_record_that_was_deleted_and_edited_is_created_or_deleted(answer, names):
    sync, source, target = await in_agreement(on_delete=DELETE)
    source.remove(1)
    target.edit(101, name="Bob")
    await sync.poll()
    await sync.answer(1, answer)
    assert source.column("name") == target.column("name") == names


async def test_approve_and_delete_release_only_their_own_record():
    limits = {"max_deletes": Limit(0), "max_overwrites": Limit(0)}
    sync, source, target = await in_agreement(4, on_delete=DELETE, **limits)
    for key in (1, 2):
        source.edit(key, name="Eve")
        source.remove(key + 2)
    await sync.poll()
    await sync.answer(1, Answer.APPROVE)
    await sync.answer(3, Answer.DELETE)
    await sync.poll()
    assert target.column("name") == ["Eve", "Ada", "Ada"]


@pytest.mark.parametrize(("answer", "name"), [(Answer.ACCEPT, "Ada"), (Answer.IGNORE, "Eve")])
async def test_accept_ends_the_retries_and_ignore_suspends_them_until_retry(answer, name):
    sync, source, target = await in_agreement()
    target.read_only = {"name"}
    source.edit(1, name="Eve")
    await sync.poll()
    await sync.answer(1, answer)
    target.read_only = set()
    await sync.poll(10)
    assert target.column("name") == ["Ada"]
    await sync.answer(1, Answer.RETRY)
    assert (target.column("name"), await sync.counts()) == ([name], {State.AGREED: 1})


async def test_unlink_replaces_a_record_that_can_no_longer_be_read():
    sync, _, target = await in_agreement()
    target.remove(101)
    target.forbidden.add(101)
    await sync.poll()
    await sync.answer(1, Answer.UNLINK)
    assert target.column("name") == ["Ada"]


async def test_a_lost_create_asks_before_it_adopts_a_record_with_a_shorter_name():
    sync, source, target = people(is_two_way=False)
    target.add(code="Acme Holding")
    source.add(code="Acme Holding Europe")
    target.hooks["write"] = raising(lost_response())
    await sync.poll(2)
    assert await sync.counts() == {State.IN_DOUBT: 1}
    target.remove(101)
    with pytest.raises(Conflict, match="101 no longer exists"):
        await sync.answer(1, Answer.LINK, 101)
    await sync.answer(1, Answer.CREATE)
    assert target.column("code") == ["Acme Holding Europe"]
