"""A repair never puts old data over newer data, however the process gets or writes its rows."""

import pytest

from molecule.node.actions.repair import bulk_plans, neighbours
from tests.adapters.node.actions.executions.test_repair import fail, letters, plan_of
from tests.generated.operator.histories import player_of
from tests.generated.operator.plans import Plan
from tests.generated.operator.sources import document

pytestmark = pytest.mark.slow


async def set_aside(player, *changes):
    """Deliver a file whose line for row 1 is unreadable, and return its correction."""
    await player.garble(1)
    await player.change(changes)
    name, row = (await letters(player))[0], document(player.changes[-len(changes)])

    async def correct():
        await player.node.act("redrive", name, document=row)
        await player.node.settle()

    return correct


@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
async def test_a_corrected_line_is_as_old_as_its_file(order):
    async with player_of(Plan("watched changes", ("mirror", "pay"))) as player:
        corrections = [await set_aside(player, (1, price), (2, price)) for price in (5, 6)]
        for at in order:
            await corrections[at]()
        assert player.targets.rows("mirror") == [(1, 6), (2, 6)]
        assert player.targets.rows("pay") == sorted(player.changes)


async def test_a_corrected_line_yields_to_a_later_long_file_but_not_to_its_own():
    async with player_of(Plan("watched changes", ("mirror",), batch_rows=2)) as player:
        others = [(id_, 1) for id_ in range(2, 9)]
        await (await set_aside(player, (1, 5), *others))()
        assert player.targets.rows("mirror")[0] == (1, 5)
        correct = await set_aside(player, (1, 6), *others)
        await player.change([*others, (1, 7)])
        await correct()
        assert player.targets.rows("mirror")[0] == (1, 7)


async def test_the_key_of_a_first_document_does_not_stand_for_its_batch():
    plan = Plan("batches", ("mirror",), is_tracked=True)
    async with player_of(plan) as player:
        write = {"id": "own", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
        write["statement"] = "REPLACE INTO mirror VALUES (:id, :price)"
        write["parameters"] = {"id": "id", "price": "price"}
        await player.node.apply(player.targets.files(plan.process(2) | {"steps": [write]}))
        await fail(player, "mirror")
        await player.change([(2, 6)])
        assert await plan_of(player) == ["1 to resume at step own"]
        await player.change([(2, 7), (1, 7)])
        await player.repair_all()
        assert player.targets.rows("mirror") == [(1, 7), (2, 7)]


async def test_a_load_with_a_bookmark_neither_overwrites_nor_loses_a_row():
    async with player_of(Plan("bookmark", ("mirror",), "dead_letter")) as player:
        first = await fail(player, "mirror")
        await player.node.retry(first)
        await player.node.settle()
        assert len(await letters(player)) == 1
        await player.change([(1, 6)])
        await player.repair_all()
        assert (1, 6) in player.targets.rows("mirror")


async def test_only_the_outdated_parents_are_left_out_of_a_replacement():
    async with player_of(Plan("batches", ("children",))) as player:
        await fail(player, "children", (0, 5), (1, 5), (2, 5), (3, 5))
        await player.change([(0, 6), (2, 6)])
        (item,) = await player.repair_all()
        assert player.targets.rows("children")[::2] == [(0, 6), (1, 5), (2, 6), (3, 5)]
        totals = (await player.node.read("balance", item["execution"]))["totals"]
        assert (totals["delivered"], totals["unexplained"]) == (4, 0)  # Two rows for each parent.


async def test_failures_that_wrote_nothing_do_not_use_up_the_comparison(monkeypatch):
    monkeypatch.setattr(neighbours, "EXECUTIONS_MAX", 2)
    async with player_of(Plan("events", ("children",))) as player:
        await fail(player, "children", (1, 4), (1, 5), (1, 6))
        assert await plan_of(player) == ["3 to resume at step children"]


async def test_a_long_plan_names_every_cause(monkeypatch):
    monkeypatch.setattr(bulk_plans, "_PLANNED_MAX", 0)
    async with player_of(Plan("events", ("pay", "ledger"))) as player:
        await fail(player, "pay", (1, 4), (1, 5))
        await fail(player, "ledger")
        assert [line.partition(" (")[0] for line in await plan_of(player)] == [
            "2 probably to resume at step pay",
            "1 probably to resume at step ledger",
        ]


@pytest.mark.parametrize("source", ["batches", "deduplicated batches"])
@pytest.mark.parametrize("on_error", ["fail", "dead_letter"])
async def test_a_retry_leaves_the_last_row_of_a_repeated_key(source, on_error):
    """In the retry, `dedup` may drop the later row, which then restores nothing."""
    async with player_of(Plan(source, ("mirror",), on_error)) as player:
        player.targets.sql(
            "CREATE TRIGGER five BEFORE INSERT ON mirror WHEN new.price = 5 "
            "BEGIN SELECT raise(ABORT, 'refused'); END"
        )
        await player.change([(2, 1), (1, 5), (1, 6), (2, 0), (2, 3)])
        player.targets.sql("DROP TRIGGER five")
        await player.node.retry(player.node.started[-1].execution)
        await player.node.settle()
        assert player.targets.rows("mirror") == [(1, 6), (2, 3)]
