"""The `source_version` of a listener covers each write of its execution."""

import contextlib
from dataclasses import replace

import pytest

from molecule.cluster.views import restore_views
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.actions.executions.test_source_versions import (
    DELETE,
    UPSERT,
    WRITES,
    order,
    writers,
)
from tests.adapters.node.actions.executions.test_write_order import Shop

pytestmark = pytest.mark.slow

LISTENER = {"type": "http.listen", "path": "/job", "reply": "accepted", "dedup": "$string($)"}
LISTENER |= {"record_key": "id", "source_version": "n"}


def plain(step, **more):
    return {name: value for name, value in step.items() if name != "source_version"} | more


@contextlib.asynccontextmanager
async def listening(folder, *steps):
    async with writers(folder, [UPSERT]) as shop:
        shop._process = shop._process | {"trigger": LISTENER}

        async def receive(*events):
            for event in events:
                await shop.node.post(event, record={"key": event["id"], "version": event["n"]})
                await shop.node.settle()

        await Shop.deploy(shop, *steps)
        yield shop, receive


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
async def test_a_late_event_is_left_out(tmp_path, write):
    async with listening(tmp_path, plain(write)) as (shop, receive):
        await receive(order(9), order(10, "shipped"), order(9), order(2, id_=2))
        assert shop.rows("id, n, s") == [(1, 10, "shipped"), (2, 2, "")]
        assert not await shop.open_failures()


async def test_a_late_event_sets_the_columns_that_no_newer_one_has_set(tmp_path):
    state = plain(UPSERT, id="state", values={"id": "id", "n": "n"}, when="s = ''")
    async with listening(tmp_path, state, plain(UPSERT, when="s != ''")) as (shop, receive):
        await receive(order(5), order(3, "Paris"))
        assert shop.rows("n, s") == [(5, "Paris")]
        await receive(order(2, "Rome"))
        assert shop.rows("n, s") == [(5, "Paris")]


async def test_the_versions_of_different_source_records_are_not_compared(tmp_path):
    latest = plain(UPSERT, values={"id": "7", "n": "n", "s": "s"})
    async with listening(tmp_path, latest) as (shop, receive):
        await receive(order(9, "a"), order(2, "b", id_=2))
        assert shop.rows("id, s") == [(7, "b")]
        await receive(order(8, "c"))
        assert shop.rows("id, s") == [(7, "b")]


async def test_a_late_event_neither_revives_a_record_nor_mixes_its_lines(tmp_path):
    clear = plain(DELETE, match=["n"], values={"n": "id"})
    lines = {"id": "lines", "type": "split", "path": "lines"}
    add = {"id": "add", "type": "sql.insert", "connection": "db", "table": "t"}
    add |= {"values": {"id": "line", "n": "$parent.id"}}
    async with listening(tmp_path, clear, lines, add) as (shop, receive):
        await receive(*(order(n) | {"lines": [{"line": x} for x in own]} for n, own in LINES))
        assert shop.rows() == [(11, 1), (13, 1)]
        await receive(order(7) | {"lines": []}, order(6) | {"lines": [{"line": 14}]})
        assert (shop.rows(), await shop.open_failures()) == ([], [])


LINES = ((1, [10]), (5, [11, 13]), (3, [11, 12]))


async def test_a_repaired_newer_event_wins_although_it_arrived_first(tmp_path):
    async with listening(tmp_path, plain(UPSERT)) as (shop, receive):
        shop.sql("INSERT INTO bad VALUES (3)")
        await receive(order(3), order(2))
        shop.sql("DELETE FROM bad")
        assert shop.rows() == [(1, 2)]
        await shop.node.bulk("repair")
        assert (shop.rows(), await shop.open_failures()) == ([(1, 3)], [])


@pytest.mark.parametrize(
    ("deletes", "saves"),
    [("s = 'gone'", "s != 'gone'"), ("s = 'gone'", "s = ''"), ("$boolean(s)", "$not($boolean(s))")],
)
async def test_an_equal_version_does_not_revive_a_deleted_record(tmp_path, deletes, saves):
    steps = plain(DELETE, when=deletes, values={"id": "id"}), plain(UPSERT, when=saves)
    async with listening(tmp_path, *steps) as (shop, receive):
        await receive(order(1), order(3, "gone"), order(3))
        assert shop.rows() == []
        await receive(order(4))
        assert shop.rows() == [(1, 4)]


async def test_an_event_without_a_version_is_written(tmp_path):
    async with listening(tmp_path, plain(UPSERT)) as (shop, receive):
        await receive(order(3), order(None, "new"))
        assert shop.rows("s") == [("new",)]


def lose_versions(shop):
    node, name = shop.node.node, ("dev", "job")
    state = node.state
    state.generation = replace(state.generation, number=1)
    state.deployments[name] = replace(state.deployments[name], keys_lost_at_ms=node.at_ms)
    node.at_ms += 1_000


async def test_after_a_restore_only_an_event_that_cannot_be_late_is_written(tmp_path):
    def event(year, id_):
        return {"id": id_, "n": year and f"{year}-01-01T00:00Z", "s": str(year)}

    async with listening(tmp_path, plain(UPSERT, values={"id": "id", "s": "s"})) as (shop, receive):
        await receive(event(2001, 1))
        shop.sql("UPDATE t SET s = '2003'")
        lose_versions(shop)
        await receive(event(2000, 1), event(2002, 1), event(2201, 2), event(None, 3))
        assert shop.rows("id, s") == [(1, "2003"), (2, "2201"), (3, "None")]
        (failure,) = await shop.open_failures()
        assert "from before a restore" in str(failure)


async def test_after_a_restore_a_late_event_does_not_set_its_remaining_columns(tmp_path):
    state = plain(UPSERT, id="state", values={"id": "id", "n": "n"}, when="s = ''")
    async with listening(tmp_path, state, plain(UPSERT, when="s != ''")) as (shop, receive):
        await receive(order(5))
        shop.sql("UPDATE t SET s = 'Paris'")
        lose_versions(shop)
        await receive(order(3, "Rome"))
        assert (shop.rows("n, s"), len(await shop.open_failures())) == ([(5, "Paris")], 1)


async def test_after_a_protected_promotion_versions_are_doubted_until_they_are_trusted(tmp_path):
    async with listening(tmp_path, plain(UPSERT)) as (shop, receive):
        await receive(order(1))
        shop.sql("UPDATE t SET n = 3")
        node = shop.node.node
        await node.commit_command(declare_standby=c.DeclareStandby(active="primary", standby="dc2"))
        await node.commit_command(set_standby_protection=c.SetStandbyProtection(mode="on"))
        former = [c.FormerReplica(node="n1")]
        await node.commit_command(promote_standby=c.PromoteStandby(location="dc2", former=former))
        node.at_ms += 1_000
        member = c.RegisterNode(node="n1", life="2", slots=4, voter=True, location="dc2")
        await node.commit_command(register_node=member)
        assert node.state.generation.promotion.is_protected
        await Shop.deploy(shop, plain(UPSERT, id="renamed"))
        await receive(order(2))
        assert (shop.rows(), len(await shop.open_failures())) == ([(1, 3)], 1)
        assert {"environment": "dev", "process": "job"} in restore_views.list_verifying(node.state)
        trust = c.ReleaseProcess(
            environment="dev", process="job", assume="verify", trusts_keys=True
        )
        await node.commit_command(release_process=trust)
        await receive(order(4))
        assert shop.rows() == [(1, 4)]
