"""A failed child and the parent that waited for it are repaired without a second effect."""

import contextlib

import pytest

from molecule.model.errors import NotFound
from tests.generated.operator.records.jobs import Job
from tests.generated.operator.records.player import player_of


async def fail_last_write(player):
    await player.refuse((player.job.writes[-1], (0,)))
    await player.change(((0, 1, 0),))
    await player.wait()
    await player.refuse(())


async def row_counts(player, *targets):
    return [len(await player.systems.rows(name, player.node, ())) for name in targets]


@pytest.mark.slow
@pytest.mark.parametrize("order", [("child", "job"), ("job", "child", "job")])
@pytest.mark.parametrize("writes", [("ledger", "pay"), ("pay", "ledger")])
@pytest.mark.parametrize("settings", [{}, {"on_error": "fail_document"}, {"poll": "dedup"}])
async def test_each_effect_happens_once_in_any_order_of_repairs(order, writes, settings):
    job = Job("submissions", writes, block="dispatch and wait", **settings)
    async with player_of(job) as player:
        await player.redeploy()
        await fail_last_write(player)
        for process in order:
            with contextlib.suppress(NotFound):
                await player.node.bulk("repair", {"process": process})
        assert await row_counts(player, *writes) == [1, 1]
        assert not (await player.node.read("failures"))["items"]


async def test_a_compensated_child_starts_again():
    job = Job("submissions", ("pay", "ledger"), block="dispatch and wait")
    parent, child = job.processes()
    pay = child["steps"][0]
    pay["undo"] = [pay | {"id": "refund", "path": "/refund"}]
    async with player_of(job) as player:
        await player.node.apply(player.systems.files([parent, child]))
        await fail_last_write(player)
        await player.node.bulk("repair")
        assert await row_counts(player, "pay", "refund", "ledger") == [2, 1, 1]
