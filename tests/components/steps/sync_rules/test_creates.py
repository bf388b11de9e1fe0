"""A sync matches before it creates, creates once, and creates parents first."""

import pytest

from molecule.model.sync.answers import Answer
from molecule.model.sync.links import State
from tests.components.steps.sync_rules.people import people, raising
from tests.fakes.synced_tables import Crash, field, lost_response


@pytest.mark.parametrize("can_find", [True, False])
async def test_an_existing_record_is_matched_and_completed(can_find):
    sync, source, target = people()
    target.can_find = can_find
    source.add(code="A", name="Ada")
    target.add(code="A", phone="home")
    await sync.poll()
    whole = {"code": "A", "name": "Ada", "phone": "home"}
    assert (source.rows, target.rows) == ({1: whole}, {101: whole})


@pytest.mark.parametrize(("sources", "targets"), [("A", "AA"), ("AA", "A"), ("A", "a")])
async def test_a_doubtful_match_is_a_question(sources, targets):
    sync, source, target = people()
    for table, codes in ((source, sources), (target, targets)):
        for code in codes:
            table.add(code=code)
    await sync.poll(2)
    assert source.writes == target.writes == []
    assert set(await sync.counts()) == {State.AMBIGUOUS}


async def test_a_shifted_page_does_not_hide_a_match():
    sync, source, target = people(is_two_way=False)
    target.can_find, target.page_size = False, 2
    for code in "ABCD":
        target.add(code=code)
    source.add(code="C")
    target.hooks["next page"] = lambda: target.remove(101)
    await sync.poll()
    assert target.column("code") == ["B", "C", "D"]


@pytest.mark.parametrize("point", ["write", "written", "get"])
async def test_a_crash_during_a_create_makes_one_record(point):
    sync, source, target = people()
    source.add(code="A")
    target.hooks[point] = raising(Crash())
    with pytest.raises(Crash):
        await sync.poll()
    source.edit(1, code="B")
    await sync.poll(2)
    assert source.column("code") == target.column("code") == ["B"]


async def test_a_create_is_not_repeated_while_it_can_still_arrive():
    sync, source, target = people()
    source.add(code="A")
    target.hooks["write"] = raising(lost_response())
    await sync.poll(3, after_ms=1_000)
    target.add(code="A")
    await sync.poll()
    assert source.column("code") == target.column("code") == ["A"]


async def test_a_child_waits_for_its_refused_parent_which_blocks_no_other():
    sync, source, target = people()
    tasks, issues = sync.declare("tasks", (field("code"), field("person", ref="people")))
    for code in "AB":
        tasks.add(code=code, person=source.add(code=code))
    target.refuses = lambda write: write.values["code"] == "A"
    await sync.poll(60)
    assert issues.column("code") == ["B"]
    assert (await sync.link(1, record="tasks")).state is State.WAITING
    del target.refuses
    await sync.poll(5)
    assert [target.rows[key]["code"] for key in issues.column("person")] == ["B", "A"]


async def test_an_event_for_a_child_brings_its_parent():
    sync, source, target = people(field("boss", ref="people"))
    await sync.event(source.add(code="B", boss=source.add(code="A")))
    assert target.rows == {101: {"code": "A"}, 102: {"code": "B", "boss": 101}}


@pytest.mark.parametrize("bosses", [(2, 3, None), (1, 1, 2), (2, 3, 1)])
async def test_references_within_a_type_may_point_ahead_or_form_a_cycle(bosses):
    sync, source, target = people(field("boss", ref="people"))
    for code, boss in enumerate(bosses, 1):
        source.add(code=code, boss=boss)
    assert (await sync.plan())[0].summary() == "0 matched, 3 to create"
    await sync.poll()
    codes = {key: row["code"] for key, row in target.rows.items()}
    copied = {row["code"]: codes.get(row.get("boss")) for row in target.rows.values()}
    assert copied == dict(enumerate(bosses, 1))


async def test_a_twin_waits_for_a_create_whose_outcome_is_unknown():
    sync, source, target = people()
    for name in ("Ada", "Bob"):
        source.add(code="A", name=name)
    target.hooks["write"] = raising(lost_response())
    await sync.poll()
    assert target.rows == {}
    await sync.poll()
    assert target.column("name") == ["Ada"]


async def after_remapped_create(point, match="code"):
    """Lose a create of `code` and `title` at a hook, and then map `name` in place of `title`."""
    sync, source, target = people(field("title", owner=0), is_two_way=False)
    for number in range(12):
        target.add(code=f"T{number}", name=f"Other {number}")
    source.add(code="A", title="Ada")
    target.hooks[point] = raising(lost_response())
    target.normalizers["code"] = lambda _: "assigned"
    await sync.poll()
    target.normalizers.clear()
    source.edit(1, name="Ada", number="N1")
    fields = (field(match, owner=0, is_identifier=True), field("name", owner=0))
    sync.redeclare("people", fields=fields, match=(match,))
    await sync.poll(2)
    return sync, target, await sync.link(1)


async def test_a_changed_mapping_offers_no_unrelated_records_for_a_lost_create():
    sync, target, link = await after_remapped_create("write")
    assert (link.state, link.attention.candidates) == (State.IN_DOUBT, ())
    assert "No unlinked record there has the `code` that was sent" in link.attention.message
    assert "The mapping no longer has `title`" in link.attention.message
    await sync.answer(1, Answer.CREATE)
    assert list(target.rows.values())[12:] == [{"code": "A", "name": "Ada"}]


@pytest.mark.parametrize("match", ["code", "number"])
async def test_a_changed_mapping_does_not_double_a_record_with_another_match_value(match):
    _, target, link = await after_remapped_create("written", match)
    assert link.state is State.IN_DOUBT
    assert [key for key, _ in link.attention.candidates] == [113]
    assert len(target.rows) == 13


async def test_a_lost_create_is_repeated_if_a_field_that_is_still_mapped_rules_out_all_records():
    sync, source, target = people(field("title", owner=0), is_two_way=False)
    target.add(code="B", name="Bob")
    source.add(code="A", name="Ada", title="Dr")
    target.hooks["write"] = raising(lost_response())
    await sync.poll()
    sync.redeclare("people", fields=sync.pairings["people"].rules.fields[:-1])
    await sync.poll()
    assert target.column("name") == ["Bob", "Ada"]


@pytest.mark.parametrize("has_similar_code", [True, False])
async def test_a_common_value_does_not_hide_the_likely_result_of_a_create(has_similar_code):
    sync, source, target = people(is_two_way=False)
    for number in range(12):
        target.add(code=f"T{number}", phone="none")
    source.add(code="A-1", phone="none")
    target.normalizers["code"] = lambda _: "A1"
    target.hooks["written" if has_similar_code else "write"] = raising(lost_response())
    await sync.poll(2)
    question = (await sync.link(1)).attention
    assert question.candidates[0][0] == (113 if has_similar_code else 101)
    assert ("only have values that were sent as `phone`" in question.message) != has_similar_code
    assert len(target.rows) == 12 + has_similar_code


@pytest.mark.parametrize("point", ["write", "written"])
async def test_a_record_that_is_older_than_a_lost_create_is_not_its_result(point):
    sync, source, target = people(
        is_two_way=False, on_create=(None, lambda _: {"at": "1970-01-12T13:00:00Z"})
    )
    target.change_field = "at"
    target.add(code="T", phone="none", at="1970-01-01T12:00:00Z")
    source.add(code="A", phone="none")
    target.normalizers["code"] = lambda code: "assigned" if point == "written" else code
    target.hooks[point] = raising(lost_response())
    await sync.poll(2)
    link = await sync.link(1)
    assert len(target.rows) == 2
    if point == "write":
        assert (link.state, link.ids) == (State.AGREED, [1, 102])
    else:
        assert [key for key, _ in link.attention.candidates] == [102]
