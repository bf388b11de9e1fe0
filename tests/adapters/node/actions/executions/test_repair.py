"""Repairs on a node that runs real processes, judged by what their targets hold."""

import asyncio
from dataclasses import replace

import pytest

from molecule.cluster.snapshot import repair_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.wire.v1 import commands_pb2 as c
from tests.generated.operator.histories import player_of
from tests.generated.operator.plans import Plan

pytestmark = pytest.mark.slow


async def fail(player, target, *changes):
    """Run changes while a target refuses row 1, and return the latest execution."""
    player.targets.refuse(target, [1])
    await player.change(changes or [(1, 5)])
    player.targets.refuse()
    return player.node.started[-1].execution


async def letters(player, state="open"):
    return [one["id"] for one in (await player.node.read("deadletters", state=state))["items"]]


async def plan_of(player, **options):
    fields = {"action": "repair", "filter": {"process": "job"}, "options": options}
    return (await player.node.act("begin_bulk", "", plan=True, **fields))["effects"]


async def test_a_second_bulk_retry_selects_nothing():
    async with player_of(Plan("events", ("pay", "ledger"))) as player:
        failed = await fail(player, "ledger")
        assert await plan_of(player) == ["1 to resume at step ledger"]
        (item,) = await player.node.bulk("retry")
        with pytest.raises(NotFound):
            await player.node.bulk("retry")
        assert await player.node.retry(failed) == item["execution"]
        assert (await player.node.read("execution", failed))["repaired_by"] == item["execution"]
        assert player.targets.rows("pay") == player.targets.rows("ledger") == [(1, 5, 0)]


async def test_a_plan_names_the_record_of_its_example_and_the_steps_to_leave_out():
    async with player_of(Plan("events", ("pay", "mirror"))) as player:
        await player.change([(1, 5)])
        fields = {"action": "retry", "filter": {"process": "job", "state": "COMPLETED"}}
        plan = await player.node.act("begin_bulk", "", plan=True, **fields)
        (example,), (sample,) = plan["mentioned"], plan["samples"]
        assert plan["effects"][0].startswith(
            f"1 for a person to decide. For execution {example['id']}, "
        )
        assert example == {"id": sample["id"], "record": sample["record"]}
        assert plan["skippable"] == ["pay", "remove", "mirror"]


@pytest.mark.parametrize(("options", "refused"), [({}, 1), ({"repeat": True}, 0)])
async def test_a_plan_counts_the_items_that_its_action_then_rejects(options, refused):
    async with player_of(Plan("events", ("pay", "mirror"))) as player:
        await player.change([(1, 5)])
        selected = {"process": "job", "state": "COMPLETED"}
        fields = {"action": "retry", "filter": selected, "options": options}
        plan = await player.node.act("begin_bulk", "", plan=True, **fields)
        await player.node.begin_bulk("retry", selected, **options)
        await player.node.tick_bulks()
        (started,) = (await player.node.read("bulks", ""))["items"]
        assert plan["refused"] == started["refused"] == refused


@pytest.mark.parametrize("on_error", ["fail", "fail_document"])
async def test_concurrent_repairs_pay_once(on_error):
    async with player_of(Plan("events", ("pay",), on_error)) as player:
        failed, node = await fail(player, "pay"), player.node
        # No command commits until each has made its plan.
        propose, planned = node.node.forwarder.propose_with_retry, asyncio.Barrier(3)

        async def together(*arguments, **options):
            await planned.wait()
            node.node.forwarder.propose_with_retry = propose
            return await propose(*arguments, **options)

        other = ("redrive", *await letters(player)) if on_error != "fail" else ()
        node.node.forwarder.propose_with_retry = together
        commands = (
            node.retry(failed),
            node.retry(failed),
            node.act(*other or ("resume_execution", failed)),
        )
        await asyncio.gather(*commands, return_exceptions=True)
        await node.settle()
        assert player.targets.rows("pay") == [(1, 5, 0)]


async def test_a_retry_closes_its_dead_letter():
    async with player_of(Plan("batches", ("pay",), "fail_document")) as player:
        failed = await fail(player, "pay", (0, 4), (1, 5))
        (letter,) = await letters(player)
        retry = await player.node.retry(failed)
        await player.node.settle()
        assert (await player.node.act("redrive", letter))["redriven_as"] == retry
        with pytest.raises(Conflict, match=f"already repaired by {retry}"):
            await player.node.act("redrive", letter, document={"id": 1})
        await player.node.settle()
        assert player.targets.rows("pay") == [(0, 4, 0), (1, 5, 1)]


async def test_the_last_redrive_closes_the_failed_execution():
    async with player_of(Plan("batches", ("pay",), "fail_document")) as player:
        await fail(player, "pay", (1, 4), (1, 5))
        for letter in await letters(player):
            assert (await player.node.read("failures"))["items"]
            await player.node.act("redrive", letter)
        assert not (await player.node.read("failures"))["items"]


@pytest.mark.parametrize("target", ["export", "total"])
async def test_one_row_does_not_replace_its_list(target):
    async with player_of(Plan("full", ("mirror", target), "dead_letter")) as player:
        await fail(player, "mirror")
        with pytest.raises(Conflict, match="for its whole list"):
            await player.node.act("redrive", *await letters(player), repeat=True)
        await player.finish()


@pytest.mark.parametrize("clear", ["conditional", "procedure"])
async def test_an_undeclared_refresh_is_repeated_only_with_consent(clear):
    async with player_of(Plan("full", ("stock",), clear=clear)) as player:
        failed = await fail(player, "stock")
        with pytest.raises(Conflict, match=r"already written: empty.*--repeat"):
            await player.node.retry(failed)
        await player.node.act("retry_edited", failed, repeat=True)
        await player.node.settle()
        assert len(player.targets.rows("stock")) == 6


async def test_an_outdated_write_is_left_out_and_its_payment_is_made():
    async with player_of(Plan("events", ("mirror", "pay"))) as player:
        await fail(player, "mirror")
        await player.change([(1, 6)])
        (line,) = await plan_of(player)
        assert line == "1 to resume at step mirror"
        await player.repair_all()
        assert player.targets.rows("mirror") == [(1, 6)]
        assert player.targets.rows("pay") == [(1, 5, 0), (1, 6, 1)]


async def test_an_earlier_change_in_one_batch_does_not_win():
    async with player_of(Plan("batches", ("mirror",), "dead_letter")) as player:
        await fail(player, "mirror", (1, 5), (1, 6))
        for letter in await letters(player):  # Newest first.
            await player.node.act("redrive", letter)
            await player.node.settle()
        assert player.targets.rows("mirror") == [(1, 6)]


async def test_an_ordered_message_is_not_sent_after_a_newer_one():
    plan = Plan("ordered events", ("pay",))
    async with player_of(plan) as player:
        process = plan.process(2)
        del process["steps"][0]["write_kind"]
        await player.node.apply(player.targets.files(process))
        await fail(player, "pay")
        await player.change([(1, 6)])
        (item,) = await player.node.bulk("retry")
        assert "had newer data" in item["detail"]
        assert player.targets.rows("pay") == [(1, 6, 1)]
        await player.node.bulk("repair", overwrite=True)
        assert len(player.targets.rows("pay")) == 2


async def test_a_moved_write_is_repaired_on_the_version_that_ran():
    plan = Plan("events", ("ledger", "mirror"))
    async with player_of(plan) as player:
        await fail(player, "mirror")
        await player.node.apply(player.targets.files(replace(plan, block="foreach").process(2)))
        (item,) = await player.repair_all()
        version = item["detail"].partition("--version ")[2].partition(";")[0]
        await player.node.bulk("repair", version=version)
        assert player.targets.rows("ledger") == [(1, 5, 0)]
        assert player.targets.rows("mirror") == [(1, 5)]


async def test_a_dismissal_runs_nothing_and_lasts_as_long_as_the_history():
    async with player_of(Plan("events", ("pay",), "fail_document")) as player:
        failed, node = await fail(player, "pay"), player.node.node
        for wrong in ({"skip": ["typo"]}, {"repeat": "false"}):
            with pytest.raises(InvalidInput):
                await plan_of(player, **wrong)
        await player.node.bulk("repair", dismiss=True)
        assert await letters(player, "discarded")
        assert await plan_of(player) == player.targets.rows("pay") == []

        restored = ClusterState()
        repair_rows.restore(restored, failed, repair_rows.encode(node.state, failed))
        assert restored.repairs == node.state.repairs
        node.at_ms += 10
        horizon = c.Horizon(retention_class="history", before_ms=node.at_ms)
        purge = c.PurgeEnded(epoch=node.state.epoch, horizons=[horizon], slice_max=9)
        await node.commit_command(purge_ended=purge)
        assert not node.state.repairs


@pytest.mark.parametrize("target", ["pay", "ledger"])
async def test_a_load_that_was_submitted_again_is_not_repaired_as_well(target):
    async with player_of(Plan("file", (target,))) as player:
        player.targets.refuse(target, [0])
        await player.change(())
        player.targets.refuse()
        await player.node.submit({})
        await player.node.settle()
        (item,) = await player.repair_all()
        assert "--dismiss" in item["detail"]
        with pytest.raises(Conflict, match="may have sent the same rows"):
            await player.node.retry(item["item"])
        await player.node.bulk("retry")
        assert player.targets.rows(target) == player.changes


async def test_a_repair_runs_before_the_executions_that_its_dead_letter_holds_up():
    plan = Plan("ordered events", ("mirror",), "dead_letter")
    async with player_of(plan) as player:
        process = plan.process(2)
        process["options"]["on_dead_letter"] = "hold_key"
        await player.node.apply(player.targets.files(process))
        await fail(player, "mirror")
        await player.node.submit({"id": 1, "price": 6})
        await player.repair_all()
        assert player.targets.rows("mirror") == [(1, 6)]


async def test_a_conditional_write_that_guards_a_payment_is_never_left_out():
    plan = Plan("events", ("ledger", "pay"))
    async with player_of(plan) as player:
        process = plan.process(2)
        guard = {"id": "guard", "type": "table.put", "table": "paid", "key": "id", "if": "absent"}
        process["steps"].insert(1, guard)
        await player.node.apply(player.targets.files(process))
        await fail(player, "ledger")
        await player.change([(1, 5)])
        await player.repair_all()
        assert player.targets.rows("pay") == [(1, 5, 1)]


async def test_a_put_is_left_out_only_if_a_newer_one_had_its_path():
    plan = Plan("events", ("pay",))
    async with player_of(plan) as player:
        process = plan.process(2)
        del process["steps"][0]["write_kind"]
        process["steps"][0] |= {"method": "PUT", "path": "/prices/${id}"}
        await player.node.apply(player.targets.files(process))
        player.targets.refuse("pay", [1, 2])
        await player.change([(1, 5), (2, 5)])
        player.targets.refuse()
        await player.change([(1, 6)])
        await player.node.bulk("retry")
        assert player.targets.rows("pay") == [(1, 6, 2), (2, 5, 1)]


async def test_a_file_that_is_put_back_closes_its_failure():
    async with player_of(Plan("watched changes", ("ledger",))) as player:
        failed, folder = await fail(player, "ledger"), player.targets.folder
        (folder / "failed/001.jsonl").rename(folder / "001.jsonl")
        await player.source.deliver()
        assert player.targets.rows("ledger") == [(1, 5, 0)]
        assert (await player.node.read("execution", failed))["repaired"]


@pytest.mark.parametrize("source", ["deduplicated batches", "dedup"])
async def test_a_dead_letter_behind_dedup_is_not_paid_again_after_a_retry(source):
    async with player_of(Plan(source, ("pay",), "dead_letter")) as player:
        player.targets.refuse("pay", range(10))
        await player.change([(0, 4), (1, 5)])
        player.targets.refuse()
        await player.node.retry(player.node.started[-1].execution)
        await player.node.bulk("redrive")
        assert not (await player.node.read("deadletters", state="open"))["items"]
        assert player.targets.rows("pay") == player.changes
