"""A search that compares exactly matches the same records as an index of the whole list."""

import random

import pytest

from molecule.model.sync.answers import Answer
from molecule.model.sync.links import TARGET, State
from molecule.steps.sync.candidates import finder, spelling
from tests.components.steps.sync_rules.people import people

SPELLINGS = [("AB-1", "ab-1"), ("Ab-1", "aB-1"), ("A B", "A  B"), ("DE1", "DE 1"), ("7", "007")]


def searching_exactly(*tables, has_cursor=True):
    def find_in(table):
        async def find(matches):
            table.call("find")
            codes = [one["code"] for one in matches]
            return [
                table.record(key) for key, row in table.rows.items() if row.get("code") in codes
            ]

        return find

    for table in tables:
        table.find, table.has_cursor = find_in(table), has_cursor


@pytest.mark.parametrize("is_two_way", [True, False])
@pytest.mark.parametrize("is_listed_earlier", [True, False])
@pytest.mark.parametrize(("own", "other"), SPELLINGS + [one[::-1] for one in SPELLINGS])
async def test_another_spelling_stays_a_question(own, other, is_listed_earlier, is_two_way):
    sync, source, target = people(is_two_way=is_two_way)
    searching_exactly(source, target)
    await sync.poll()
    if is_listed_earlier and not is_two_way:
        target.add(code="x")
        target.add(code=other)
        await sync.poll(2)
    else:
        target.add(code=other)
    source.add(code=own)
    await sync.poll(3)
    await sync.poll(3, after_ms=3_600_000)
    assert source.writes == target.writes == []
    assert (await sync.link(1)).state is State.AMBIGUOUS


RETYPED = [("19.90", 19.9), ("20.00", 20), ("2026-01-05", "2026-01-05T00:00:00+01:00")]


@pytest.mark.parametrize("can_find", [True, False])
@pytest.mark.parametrize(("own", "other"), RETYPED + [one[::-1] for one in RETYPED])
async def test_an_amount_or_a_day_in_another_type_is_not_created_again(own, other, can_find):
    async def find_by_value(_):
        return [target.record(key) for key in target.rows]

    sync, source, target = people()
    target.can_find, target.find = can_find, find_by_value
    source.add(code=own)
    target.add(code=other)
    await sync.poll(2)
    assert target.column("code") == [other]
    assert (await sync.link(1)).state is State.AMBIGUOUS


async def test_codes_that_differ_in_trailing_zeros_are_different_records():
    sync, source, target = people()
    source.add(code="1.10")
    target.add(code="1.1")
    await sync.poll()
    assert target.column("code") == ["1.1", "1.10"]


@pytest.mark.parametrize("codes", [("007", "7"), ("7", "007")])
async def test_codes_that_differ_in_zeros_keep_their_own_copies(codes):
    sync, source, target = people()
    searching_exactly(source, target)
    for code in codes:
        source.add(code=code)
    target.add(code="7")
    assert (await sync.plan())[0].summary() == "1 matched, 1 to create"
    await sync.poll()
    source.add(code="07")
    await sync.poll()
    assert target.column("code") == ["7", "007", "07"]
    assert await sync.counts() == {State.AGREED: 3}


@pytest.mark.parametrize("seed", range(60))
async def test_find_does_not_change_the_result(seed):
    codes = [
        "a@x.org",
        "A@x.org",
        "a@X.org",
        "b c",
        "B C",
        "bc",
        "b  c",
        "7",
        "07",
        "007",
        " d",
        "d",
    ]
    results = []
    for can_find in (True, False):
        chance = random.Random(seed)
        sync, source, target = people(is_two_way=chance.random() < 0.5)
        searching_exactly(source, target, has_cursor=chance.random() < 0.7)
        source.can_find = target.can_find = can_find
        for _ in range(8):
            for _ in range(chance.randrange(3)):
                chance.choice((source, target)).add(code=chance.choice(codes))
            await sync.poll()
        pages = sync.pairings["people"].queue(None)
        links = {str(one.ids): one.state async for page in pages for one in page}
        results.append((source.rows, target.rows, links))
    assert results[0] == results[1]


async def test_a_new_record_reads_no_long_list_unless_it_resembles_an_unusual_one():
    sync, source, target = people(is_two_way=False)
    searching_exactly(source, target)
    target.page_size = 2
    for number in range(30):
        target.add(code=f"p{number}@x.org")
    target.add(code="Ada@x.org")
    await sync.poll()
    target.calls.clear()
    source.add(code="new@x.org")
    source.add(code="P3@x.org")
    await sync.poll()
    assert "next page" not in target.calls
    await sync.event(source.add(code="ada@x.org"))
    assert [(await sync.link(key)).ids[TARGET] for key in (1, 2, 3)] == [132, 104, 131]


async def test_a_short_list_is_read_if_its_unusual_spellings_are_too_many(monkeypatch):
    monkeypatch.setattr(spelling, "UNUSUAL_MAX", 1)
    sync, source, target = people(is_two_way=False)
    searching_exactly(source, target)
    for code in ("Ada@x.org", "Bob@x.org"):
        target.add(code=code)
    await sync.poll()
    await sync.event(source.add(code="bob@x.org"))
    assert (await sync.link(1)).ids == [1, 102]


@pytest.mark.parametrize(("answer", "count"), [(Answer.LINK, 1), (Answer.CREATE, 2)])
async def test_a_candidate_that_finds_nothing_itself_waits_for_the_answer(answer, count):
    sync, source, target = people()

    async def nothing(_matches):
        return []

    source.find = nothing
    source.add(code="ab-1")
    target.add(code="AB-1")
    await sync.poll(5)
    assert source.writes == target.writes == []
    assert "same as 1 at the source" in (await sync.link(101, TARGET)).attention.message
    await sync.answer(1, answer, 101)
    await sync.poll(5)
    assert len(source.rows) == len(target.rows) == count


@pytest.mark.parametrize("is_event", [True, False])
async def test_a_long_list_is_read_if_its_unusual_spellings_are_too_many(monkeypatch, is_event):
    monkeypatch.setattr(spelling, "UNUSUAL_MAX", 1)
    sync, source, target = people(is_two_way=False)
    searching_exactly(source, target)
    target.page_size = 2
    for number in range(30):
        target.add(code=f"Person{number}@x.org")
    await sync.poll()
    key = source.add(code="person3@x.org")
    await (sync.event(key) if is_event else sync.poll())
    assert ((await sync.link(key)).ids, len(target.rows)) == ([1, 104], 30)


async def test_an_event_sees_a_new_spelling_in_a_long_list_without_changes():
    sync, source, target = people(is_two_way=False)
    searching_exactly(source, target, has_cursor=False)
    target.page_size = 2
    for number in range(30):
        target.add(code=f"p{number}@x.org")
    await sync.poll()
    target.add(code="Ada@x.org")
    await sync.event(source.add(code="ada@x.org"))
    assert ((await sync.link(1)).ids, len(target.rows)) == ([1, 131], 31)


async def test_a_run_warns_if_the_unusual_spellings_exceed_its_memory(monkeypatch):
    monkeypatch.setattr(finder, "INDEX_RECORDS_MAX", 2)
    sync, source, target = people(is_two_way=False)
    searching_exactly(source, target)
    for name in ("Ada", "Bob", "Cy"):
        target.add(code=f"{name}@x.org")
    source.add(code="cy@x.org")
    await sync.poll()
    (warning,) = sync.pairings["people"].evidence.warnings
    assert "the target has more than 2 records that its search may miss" in warning
