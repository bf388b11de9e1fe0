"""The link store of a cluster behaves like the one in memory, and admits one writer."""

import random
from dataclasses import replace
from unittest import mock

import pytest

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.data import sync_pages
from molecule.model.errors import Forbidden, StepError
from molecule.model.runtime.versions.version_traits import SYNCS_RECORD
from molecule.model.sync import link_edits, link_layout
from molecule.model.sync.links import Attention, Intent, Link, LostValue, State, Status, WriteKind
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.model.sync.trails import Doubt, Trail
from molecule.model.types.exact_number import ExactNumber
from molecule.node.monitoring import sync_gauges
from molecule.support import paged_link_store
from molecule.worker.node_client.kernel_lease import Fenced
from tests.fakes.link_cluster import LinkCluster, all_links
from tests.fakes.synced_tables import Sync, field
from tests.unit.cluster.builders import ENVIRONMENT

IDS = [*range(130), "", "07", "A", "A12", "ä\n", "²²", *(f"{n}@example.com" for n in range(40))]
VALUES = [None, 1.5, "a\nb", b"\0", {"$bytes": "x"}, ExactNumber("1" * 30), [1], "x" * 900]


def agreed(number):
    return Link([number, f"T{number}"], [{"name": "a"}, {"name": "a"}], State.AGREED)


def creating(number, name="a"):
    intent = Intent(1, WriteKind.CREATE, {"name": name}, {}, {})
    return Link([number, None], [{}, {}], State.WRITING, intent=intent)


def added(links):
    return [(None, link) for link in links]


async def error_code(call):
    with pytest.raises(StepError) as raised:
        await call
    return raised.value.error_code


async def random_change(rng, model):
    side, key = rng.randrange(2), rng.choice(IDS)
    (old,) = await model.links("r", side, [key])
    if old and rng.random() < 0.25:
        return old, None
    new, other = old.copy() if old else Link.of(side, key), rng.choice([*IDS, *[None] * 50])
    if rng.random() < 0.5 and await model.links("r", 1 - side, [other]) == [None]:
        new.ids[1 - side] = other
    values = {"f": rng.choice(VALUES)}
    lost = rng.choice([(), (LostValue("f", 1, values["f"], 5),)])
    attention = Attention("m", (values, None), ("f",), ((1, values),), (("p", 0, "x"),), 1, 2)
    new.state, new.agreed, new.lost = rng.choice(list(State)), [values, {}], lost
    new.attention, new.approved = rng.choice([(None, None), (attention, WriteKind.DELETE)])
    new.intent = rng.choice([None, Intent(1, WriteKind.UPDATE, values, {}, {}, lost)])
    trails = [Trail(), Trail((1.5, None), (1, 7)), Trail((None, 2), doubt=(0, Doubt.DELETED))]
    new.trail = rng.choice([None, *trails])
    new.state = rng.choice([new.state, State.AGREED])
    return old, new


@pytest.fixture
def small_sizes(monkeypatch):
    monkeypatch.setattr(link_edits, "PAGE_BYTES_MAX", 3_000)
    monkeypatch.setattr(paged_link_store, "_LINKS_AT_ONCE", 32)
    monkeypatch.setattr(paged_link_store, "_WRITE_BYTES", 9_000)
    monkeypatch.setattr(paged_link_store, "_CACHE_BYTES_MAX", 30_000)
    monkeypatch.setattr(sync_pages, "_ANSWER_BYTES", 1_000)
    monkeypatch.setattr(sync_pages, "_CLEARED_AT_ONCE", 3)


@pytest.mark.parametrize("seed", range(6))
async def test_random_changes_give_the_same_links_as_in_memory(seed, request):
    if seed % 3:
        request.getfixturevalue("small_sizes")
    rng, cluster, model = random.Random(seed), LinkCluster(), MemoryLinkStore()
    store = cluster.writer()
    for number in range(20):
        changes = []
        for _ in range(rng.choice([1, 5, 70])):
            changes.append(await random_change(rng, model))
            await model.commit("r", changes[-1:])
        await store.commit("r", changes)
        is_cleared = rng.random() < 0.08
        for one in (store, model):
            await (one.clear("r") if is_cleared else one.save_status("r", Status(cycle=number)))
        store = rng.choice([store, cluster.writer()])
        reader, side = rng.choice([store, cluster.reader()]), number % 2
        assert await reader.links("r", side, IDS) == await model.links("r", side, IDS)
        assert await reader.settled("r", side, IDS) == await model.settled("r", side, IDS)
        assert await reader.counts("r") == await model.counts("r")
        assert await reader.status("r") == await model.status("r")
        for state in (None, *rng.sample(list(State), 3)):
            assert await all_links(reader, "r", state) == await all_links(model, "r", state)
    await store.commit("r", [(link, None) for link in await all_links(model, "r")])
    assert cluster.state.keyed.counts == {sync_pages.HEADS: 1}


async def test_links_are_scoped_and_their_keys_hide_the_ids():
    cluster, link = LinkCluster(), agreed("ada@example.com")
    await cluster.writer().commit("r", added([link]))
    assert await cluster.reader().links("r", 0, link.ids) == [link, None]
    assert not await cluster.reader().counts("other")
    assert not await cluster.reader("other").counts("r")
    assert not await cluster.reader(environment="other").counts("r")
    assert not any(b"example" in key for key, _ in cluster.state.keyed.between())
    with pytest.raises(Forbidden):
        await cluster.reader().clear("r")


async def test_a_second_writer_is_refused_until_the_first_has_ended():
    cluster = LinkCluster()
    first, outdated = cluster.writer(), cluster.writer("e2")
    assert await outdated.links("r", 0, [1]) == [None]
    await first.commit("r", added([creating(1)]))
    assert await error_code(cluster.writer("e2").commit("r", added([agreed(2)]))) == "sync_busy"
    await first.commit("r", [(creating(1), agreed(1))])
    cluster.end("e1", cluster.execution("e1").token)
    assert await error_code(outdated.save_status("r", Status())) == "sync_busy"
    assert await error_code(outdated.commit("r", added([creating(1)]))) == "sync_busy"
    with pytest.raises(Fenced):
        await first.commit("r", added([agreed(3)]))
    await cluster.writer("e2").commit("r", added([agreed(2)]))
    assert await all_links(cluster.reader(), "r") == [agreed(1), agreed(2)]


async def test_a_reader_finds_a_link_that_the_writer_has_moved():
    cluster = LinkCluster()
    writer, reader, large = cluster.writer(), cluster.reader(), creating(50, "x" * 70_000)
    await writer.commit("r", added(map(creating, range(10, 90))))
    assert await reader.links("r", 0, [10]) == [creating(10)]
    await writer.commit("r", [(creating(50), large)])
    assert await reader.links("r", 0, [50]) == [large]


@pytest.mark.usefixtures("small_sizes")
async def test_the_next_write_finishes_an_interrupted_clear():
    cluster = LinkCluster()
    await cluster.writer().commit("r", added(map(agreed, range(300))))
    cluster.commands_left = 1
    with pytest.raises(ConnectionError):
        await cluster.writer().clear("r")
    assert not any(await cluster.reader().links("r", 0, range(300)))
    await cluster.writer().commit("r", added([agreed(1)]))
    assert await all_links(cluster.reader(), "r") == [agreed(1)]
    assert cluster.state.keyed.total == 4


async def test_a_full_store_refuses_new_links_but_keeps_the_result_of_a_write():
    cluster = LinkCluster(stored_keys_max=3)
    store = cluster.writer()
    await store.commit("r", added([creating(1)]))
    with pytest.raises(StepError, match="stored_keys_max"):
        await store.commit("r", added([creating(2)]))
    await store.commit("r", [(creating(1), agreed(1))])
    assert await all_links(store, "r") == [agreed(1)]


async def test_large_links_are_divided_among_commands_up_to_a_limit():
    cluster, rng = LinkCluster(), random.Random(1)
    store, links = cluster.writer(), [creating(n, rng.randbytes(700_000)) for n in range(7)]
    with pytest.raises(StepError, match="record 9 of `r` at the source"):
        await store.commit("r", added([*links, creating(9, "x" * 1_100_000)]))
    assert not await store.counts("r")
    await store.commit("r", added(links))
    assert await all_links(cluster.reader(), "r") == links


async def test_a_record_that_is_too_large_blocks_no_other():
    sync = Sync(LinkCluster().writer())
    source, target = sync.declare("people", (field("code"), field("name")))
    source.batch_size = target.batch_size = 10
    for code, length in {"a": 1, "b": 1_100_000, "c": 1}.items():
        source.add(code=code, name="x" * length)
    await sync.poll()
    assert target.column("code") == ["a", "c"]
    assert await sync.counts() == {State.AGREED: 2, State.REFUSED: 1}
    assert "shorten its value" in (await sync.link(2)).attention.message
    source.edit(2, name="y")
    await sync.poll()
    assert target.column("name") == ["x", "x", "y"]


async def test_a_poll_decodes_only_the_links_of_changed_records():
    sync = Sync(LinkCluster().writer())
    source, target = sync.declare("people", (field("code"), field("name")))
    source.batch_size = target.batch_size = 50
    for number in range(100):
        source.add(code=f"c{number}", name="x" * 3 * number)
    await sync.poll()

    with mock.patch.object(link_layout, "decode_link", wraps=link_layout.decode_link) as decode:
        await sync.poll()
        assert decode.call_count == 0
        source.edit(7, name="edited")
        await sync.poll()

    assert 0 < decode.call_count < 10
    assert target.column("name").count("edited") == 1


async def test_an_intent_waits_for_a_protected_standby(monkeypatch):
    cluster = LinkCluster()
    store, cluster.standby_index = cluster.writer(), cluster.state.index
    monkeypatch.setattr(standby_protection, "mode", lambda _: "on")
    assert await error_code(store.commit("r", added([creating(1)]))) == "standby_unreachable"
    await store.commit("r", added([agreed(2)]))
    cluster.standby_index = cluster.state.index + cluster.copies
    await store.commit("r", added([creating(3)]))
    assert await store.counts("r") == {State.WRITING: 2, State.AGREED: 1}


@pytest.mark.parametrize("count", [200, 4_000])
async def test_a_change_uses_the_same_rows_however_many_links_there_are(count):
    cluster = LinkCluster()
    await cluster.writer().commit("r", added(map(agreed, range(count))))
    assert cluster.rows_written < 12 + count / 15
    store, cluster.rows_read, cluster.rows_written = cluster.writer(), 0, 0
    assert await store.counts("r") == {State.AGREED: count}
    assert await store.page("r", State.CHANGED) == ([], "")
    assert cluster.rows_read == 0
    changed = replace(agreed(50), state=State.CHANGED)
    await store.commit("r", [(agreed(50), changed)])
    assert await store.page("r", State.CHANGED) == ([changed], "")
    assert (cluster.rows_read, cluster.rows_written) == (4, 1)


async def test_metrics_count_deployed_record_types_and_links_outlast_their_process():
    cluster = LinkCluster()
    cluster.deploy("erp", traits=[SYNCS_RECORD + "r"])
    store = cluster.writer(process="erp")
    for record in ("r", "removed"):
        await store.commit(record, added(replace(agreed(one.value), state=one) for one in State))
        await store.save_status(record, Status(differences=7, waiting_since_ms=1_000))
    gauges = await sync_gauges.collect(cluster.state, 61_000)
    assert {name: values[ENVIRONMENT, "erp"] for name, values in gauges.items()} == {
        "sync_records": len(State),
        "sync_held": 2,
        "sync_undecided": 3,
        "sync_refused": 1,
        "sync_differences": 7,
        "sync_oldest_wait_s": 60,
    }
    cluster.say(delete_process={"environment": ENVIRONMENT, "process": "erp"})
    assert not any((await sync_gauges.collect(cluster.state, 61_000)).values())
    assert len(await all_links(cluster.reader("erp"), "r")) == len(State)
