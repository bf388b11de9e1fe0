"""An update of one member leaves the others, also if the application replaces the whole object."""

from contextlib import suppress

import pytest

from molecule.component.sync.readers import ValueSource
from molecule.component.sync.rules import FieldRule
from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.connectors.http.sync.records import with_values
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.sync.link_layout import decode_link, encode_link
from molecule.model.sync.links import SOURCE, State, WriteKind
from molecule.steps.sync.contradictions.nested_objects import replaced_objects
from molecule.support.paged_link_store import INTENT_BYTES_MAX
from tests.fakes.synced_tables import Crash, Sync, Table, field, lost_response, outage

ADDRESS = {"city": "Ulm", "street": "Main road", "zip": "1000", "geo": {"lat": 48}}


class Documents(Table):
    replaces = True

    def apply(self, key, write):
        self.writes.append(write)
        self.edit(key, **with_values({} if self.replaces else self.rows[key], write.values))
        return key


def nested(name, owner):
    readers = (ValueSource(one).bind(Names()) for one in (name, f"address.{name}"))
    return FieldRule(f"address.{name}", tuple(readers), (name, f"address.{name}"), owner)


async def two_customers(owner=None):
    sync, fields = Sync(), (field("code"), nested("city", owner), nested("street", owner))
    source, target = sync.declare("people", fields, (Table(1), Documents(101)), is_two_way=True)
    for code in "AB":
        source.add(code=code, city="Ulm", street="Main road")
        target.add(code=code, address=ADDRESS)
    await sync.poll()
    return sync, source, target


@pytest.mark.parametrize("owner", [None, SOURCE])
@pytest.mark.parametrize("returns_record", [True, False])
async def test_a_replaced_object_is_repaired_once_and_then_sent_whole(owner, returns_record):
    sync, source, target = await two_customers(owner)
    target.returns_record = returns_record
    for key in (1, 2):
        source.edit(key, city="Bonn")
        await sync.poll(2)
    assert target.column("address") == [ADDRESS | {"city": "Bonn"}] * 2
    assert [one.current.id for one in target.writes] == [101, 101, 102]
    assert (source.writes, await sync.counts()) == ([], {State.AGREED: 2})


async def test_an_application_that_merges_gets_only_the_changed_member():
    sync, source, target = await two_customers()
    target.replaces = False
    source.edit(1, city="Bonn")
    await sync.poll(2)
    assert [one[:2] for one in target.writes] == [(WriteKind.UPDATE, {"address.city": "Bonn"})]


@pytest.mark.parametrize(
    ("sent", "after", "paths"),
    [
        (2, {"id": 2, "name": "Bob", "mail": "b@x", "team": None}, []),
        (None, None, []),
        (2, {"id": 2, "name": "Ann"}, ["boss"]),
    ],
)
def test_a_changed_reference_is_no_replaced_object(sent, after, paths):
    before = SyncRecord(1, {"boss": {"id": 1, "name": "Ann", "mail": "a@x", "team": "A"}})
    write = SyncWrite(WriteKind.UPDATE, {"boss.id": sent}, before)
    assert replaced_objects(write, {"boss": after}) == paths


async def test_a_refused_repair_erases_nothing_at_the_source():
    sync, source, target = await two_customers()
    target.refuses = lambda write: "address.geo" in write.values
    source.edit(1, city="Bonn")
    await sync.poll(3)
    assert (source.writes, (await sync.link(1)).state) == ([], State.CONFLICT)


def fail(target, point, error, *, skips=0):
    def hook():
        if not skips:
            raise error
        fail(target, point, error, skips=skips - 1)

    target.hooks[point] = hook


async def interrupted(sync):
    with suppress(Crash, StepError):
        await sync.poll()


@pytest.mark.parametrize("owner", [None, SOURCE])
@pytest.mark.parametrize("keep_history_ms", [0, 10**9])
@pytest.mark.parametrize(
    ("point", "error", "skips"),
    [
        ("write", Crash, 0),
        ("written", Crash, 0),
        ("written", lost_response, 0),
        ("write", Crash, 1),
        ("write", outage, 1),
        ("write", lost_response, 1),
        ("written", Crash, 1),
    ],
)
async def test_an_interrupted_repair_loses_no_member(owner, keep_history_ms, point, error, skips):
    sync, source, target = await two_customers(owner)
    sync.redeclare("people", keep_history_ms=keep_history_ms)
    source.edit(1, city="Bonn")
    fail(target, point, error(), skips=skips)
    await interrupted(sync)
    assert not target.hooks
    await sync.poll(3)
    assert target.column("address") == [ADDRESS | {"city": "Bonn"}, ADDRESS]
    assert (source.writes, await sync.counts()) == ([], {State.AGREED: 2})


async def test_a_repair_that_meets_an_edit_is_repeated():
    sync, source, target = await two_customers()
    source.edit(1, city="Bonn")
    target.hooks["written"] = lambda: target.hooks.update(write=lambda: target.edit(101, note="x"))
    await sync.poll(3)
    assert target.rows[101] == {"code": "A", "address": ADDRESS | {"city": "Bonn"}, "note": "x"}
    assert (source.writes, await sync.counts()) == ([], {State.AGREED: 2})


async def test_a_repair_after_a_crash_keeps_later_edits():
    sync, source, target = await two_customers()
    source.edit(1, city="Bonn")
    fail(target, "written", Crash())
    await interrupted(sync)
    assert decode_link(encode_link(await sync.link(1))).intent.members["address.zip"] == "1000"
    target.edit(101, address={"city": "Kiel", "zip": "2000"})
    await sync.poll(3)
    assert target.rows[101]["address"] == ADDRESS | {"city": "Kiel", "zip": "2000"}


async def test_members_that_a_user_removes_stay_removed_if_the_update_never_arrived():
    sync, source, target = await two_customers()
    target.replaces = False
    source.edit(1, city="Bonn")
    fail(target, "write", Crash())
    await interrupted(sync)
    target.edit(101, address={"city": "Ulm", "street": "Main road"})
    await sync.poll(3)
    assert target.rows[101]["address"] == {"city": "Bonn", "street": "Main road"}


async def test_a_refused_repair_shows_the_erased_values():
    sync, source, target = await two_customers(SOURCE)
    target.refuses = lambda write: "address.geo" in write.values
    source.edit(1, city="Bonn")
    await sync.poll(3)
    lost = {one.field: one.value for one in (await sync.link(1)).lost}
    assert lost.items() >= {"address.zip": "1000", "address.geo": {"lat": 48}}.items()


@pytest.mark.parametrize("length", [70_000, 2_000_000])
async def test_a_crash_loses_no_large_member(length):
    sync, source, target = await two_customers()
    address = ADDRESS | {"notes": "x" * length}
    target.edit(101, address=address)
    source.edit(1, city="Bonn")
    fail(target, "written", Crash())
    await interrupted(sync)
    assert len(encode_link(await sync.link(1))) < INTENT_BYTES_MAX
    await sync.poll(3)
    assert target.rows[101]["address"] == address | {"city": "Bonn"}
