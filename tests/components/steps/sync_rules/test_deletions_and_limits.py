"""A sync deletes only what is declared and confirmed, and pauses before a mass change."""

import contextlib

import pytest

from molecule.component.sync.rules import Limit, OnDelete
from molecule.model.errors import StepError
from molecule.model.sync.links import State
from tests.components.steps.sync_rules.people import DELETE, in_agreement, raising
from tests.fakes.synced_tables import MINUTE_MS, Crash, refusal

MASS_CHANGES = pytest.mark.parametrize(
    "change",
    [lambda table, key: table.remove(key), lambda table, key: table.edit(key, name="")],
    ids=["deletion", "overwrite"],
)
LIMITS = {"on_delete": DELETE, "max_deletes": Limit(3), "max_overwrites": Limit(3)}


@pytest.mark.parametrize(
    ("rule", "sources", "targets"),
    [
        (OnDelete(), [], ["Ada"]),
        (OnDelete("delete"), [], []),
        (OnDelete("recreate"), ["Ada"], ["Ada"]),
        (OnDelete("set", {"name": "gone"}), [], ["gone"]),
    ],
)
async def test_deleting_the_last_record_follows_the_rule(rule, sources, targets):
    sync, source, target = await in_agreement(on_delete=(rule, OnDelete()))
    source.remove(1)
    await sync.poll(3)
    assert (source.column("name"), target.column("name")) == (sources, targets)
    assert len(source.writes + target.writes) <= 1


async def test_a_restored_record_loses_its_mark_and_keeps_the_other_sides_edit():
    rule = OnDelete("set", {"name": "gone"})
    sync, source, target = await in_agreement(on_delete=(rule, rule))
    backup = source.rows.pop(1)
    target.edit(101, phone="work")
    await sync.poll()
    source.rows[1] = backup
    await sync.poll()
    assert source.rows[1] == target.rows[101] == {"code": "P0", "name": "Ada", "phone": "work"}


async def test_a_403_is_not_a_deletion():
    sync, source, target = await in_agreement(on_delete=DELETE)
    source.remove(1)
    source.forbidden.add(1)
    await sync.poll(2)
    assert target.writes == []
    assert "403" in (await sync.link(1)).attention.message


async def test_a_shifted_page_is_not_a_deletion():
    sync, source, target = await in_agreement(4, on_delete=DELETE)
    source.page_size = 2
    source.hooks["next page"] = lambda: source.remove(1)
    await sync.poll(2)
    assert [one.current.id for one in target.writes] == [101]


async def test_a_maintenance_page_is_not_a_deletion_even_if_it_ends_during_the_check():
    sync, source, target = await in_agreement(on_delete=DELETE)
    rows, source.rows = source.rows, {}
    source.hooks["list"] = raising(refusal("the response is not a list"))
    with pytest.raises(StepError):
        await sync.event(1)
    source.hooks["list"] = lambda: source.rows.update(rows)
    await sync.event(1)
    assert target.writes == []


@MASS_CHANGES
async def test_a_change_to_every_record_writes_nothing_until_it_is_approved(change):
    sync, source, target = await in_agreement(29, on_delete=DELETE)
    for key in list(source.rows):
        change(source, key)
    await sync.poll(3)
    assert target.writes == []
    await (await sync.run()).approve()
    assert target.column("name") == source.column("name")


@MASS_CHANGES
@pytest.mark.parametrize("crashes", [False, True])
async def test_events_cannot_pass_the_limit_in_instalments(change, crashes):
    sync, source, target = await in_agreement(12, **LIMITS)
    for key in list(source.rows):
        change(source, key)
        if crashes:
            target.hooks["written"] = raising(Crash())
        with contextlib.suppress(Crash):
            await sync.event(key)
        if key % 4 == 0:
            await sync.poll()
    assert len(target.writes) == 3


@MASS_CHANGES
@pytest.mark.parametrize("has_cursor", [False, True])
async def test_restoring_a_backup_ends_the_pause(change, has_cursor):
    sync, source, target = await in_agreement(12, has_cursor=has_cursor, **LIMITS)
    backup = dict(source.rows), dict(source.versions)
    for key in list(source.rows):
        change(source, key)
    await sync.poll(after_ms=60 * MINUTE_MS)
    assert State.AGREED not in await sync.counts()
    source.rows, source.versions = backup
    await sync.poll()
    assert (await sync.counts(), target.writes) == ({State.AGREED: 12}, [])


@MASS_CHANGES
async def test_everyday_traffic_never_pauses(change):
    sync, source, target = await in_agreement(12, max_deletes_per_day=Limit(11), **LIMITS)
    for key in range(1, 12):
        for number in range(5):
            source.edit(12, phone=f"desk {number}")
            await sync.event(12)
        change(source, key)
        await sync.event(*range(1, 13))
        assert list(target.rows.values()) == list(source.rows.values())
        await sync.poll()


@pytest.mark.parametrize("has_events", [False, True])
async def test_a_slow_mass_deletion_pauses_until_it_is_approved(has_events):
    sync, source, target = await in_agreement(29, on_delete=DELETE)
    for key in range(1, 21):
        source.remove(key)
        if has_events:
            await sync.event(key)
        await sync.poll()
    await sync.poll(3, after_ms=25 * 60 * MINUTE_MS)
    assert len(target.rows) == 29 - 9
    await (await sync.run()).approve()
    source.remove(21)
    await sync.poll()
    assert len(target.rows) == len(source.rows) == 8


@pytest.mark.parametrize("has_events", [False, True])
async def test_a_slow_mass_overwrite_pauses_at_its_daily_limit(has_events):
    sync, source, target = await in_agreement(29, max_overwrites_per_day=Limit(9))
    for key in range(1, 21):
        source.edit(key, name="?")
        if has_events:
            await sync.event(key)
        await sync.poll()
    await sync.poll(3, after_ms=25 * 60 * MINUTE_MS)
    assert target.column("name").count("?") == 9
    await (await sync.run()).approve()
    source.edit(21, name="?")
    await sync.poll()
    assert target.column("name").count("?") == 21


async def test_the_overwrites_of_earlier_days_do_not_count():
    sync, source, target = await in_agreement(29, max_overwrites_per_day=Limit(9))
    for key in range(1, 30):
        source.edit(key, name="?")
        await sync.poll(after_ms=4 * 60 * MINUTE_MS)
    assert target.column("name") == ["?"] * 29


async def test_the_deletions_of_earlier_days_do_not_count():
    sync, source, target = await in_agreement(29, on_delete=DELETE)
    for key in range(1, 29):
        source.remove(key)
        await sync.poll(after_ms=4 * 60 * MINUTE_MS)
    assert len(target.rows) == 1
