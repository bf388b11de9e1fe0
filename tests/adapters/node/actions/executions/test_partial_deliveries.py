"""No execution repeats a payment that a failed one has made after `diff` or `dedup`."""

import contextlib

import pytest

from molecule.cluster.invariants import state_checks
from tests.fakes.node_side import OwnerDied
from tests.generated.operator.histories import player_of
from tests.generated.operator.plans import Plan

pytestmark = pytest.mark.slow

ROWS = [(id_, 1, 0) for id_ in range(1, 6)]
READ = {"id": "read", "type": "sql.query", "connection": "db", "statement": "SELECT * FROM source"}
DEDUP = {"id": "new", "type": "dedup", "key": "id"}
DIFF = [
    READ,
    {"id": "changes", "type": "diff", "by": "id"},
    {"id": "row", "type": "map", "to": {one: f"value.{one}" for one in ("id", "price", "version")}},
]


@pytest.fixture(params=[2, 1000], ids=["long", "short"])
def job(request):
    @contextlib.asynccontextmanager
    async def open_job(first_steps, *writes, **options):
        plan = Plan("events", writes, batch_rows=request.param, **options)
        async with player_of(plan) as player:
            process = plan.process(2)
            process["steps"][:0] = first_steps
            await player.node.apply(player.targets.files(process))
            for row in ROWS:
                player.targets.sql("INSERT INTO source (id, price, version) VALUES (?, ?, ?)", row)
            yield player
            assert state_checks.violations(player.node.node.state) == []

    return open_job


async def run(player, refusing=""):
    player.node.node.at_ms += 10
    player.targets.refuse(refusing, [4])
    await player.node.submit({})
    await player.node.settle()
    player.targets.refuse()


async def open_letters(player):
    return (await player.node.read("deadletters", state="open"))["items"]


@pytest.mark.parametrize(("refusing", "block"), [("pay", ""), ("mirror", "foreach")])
@pytest.mark.parametrize("is_repaired", [False, True])
async def test_each_change_is_paid_once(job, refusing, block, is_repaired):
    async with job(DIFF, "pay", "mirror", block=block) as player:
        for _ in range(2):
            await run(player, refusing)
        await (player.repair_all() if is_repaired else run(player))
        assert player.targets.rows("pay") == ROWS
        assert player.targets.rows("mirror") == [row[:2] for row in ROWS]


@pytest.mark.parametrize(("refusing", "paid"), [("pay", [1, 2, 3]), ("mirror", [])])
async def test_a_restored_source_corrects_the_mirror_and_pays_nothing(job, refusing, paid):
    async with job(DIFF, "mirror", "pay") as player:
        await run(player)
        player.targets.sql("UPDATE source SET price = 2")
        await run(player, refusing)
        player.targets.sql("UPDATE source SET price = 1")
        await run(player)
        await player.repair_all()
        assert player.targets.rows("mirror") == [row[:2] for row in ROWS]
        assert player.targets.rows("pay") == sorted(ROWS + [(id_, 2, 0) for id_ in paid])
        assert len(await open_letters(player)) == len(paid)


async def test_a_payment_in_flight_at_a_cancellation_needs_consent(job):
    async with job(DIFF, "pay", "mirror") as player:
        node = player.node

        async def cancel_before_confirmation(_):
            if len(player.targets.payments) == 3:
                node.before_commit = None
                name = node.started[-1].execution
                await node.act("cancel", name)
                raise OwnerDied

        node.before_commit = cancel_before_confirmation
        await run(player)
        node.interleave(0)  # The next turn starts when the cancelled request has timed out.
        await run(player)
        await player.repair_all()
        assert (player.targets.rows("pay"), len(await open_letters(player))) == (ROWS, 1)
        await node.bulk("repair", skip=["pay"])
        assert (player.targets.rows("pay"), len(player.targets.rows("mirror"))) == (ROWS, 5)


@pytest.mark.parametrize(
    ("read", "writes", "on_error"),
    [
        (READ, ("pay", "ledger"), "fail"),
        (READ, ("pay", "ledger"), "fail_document"),
        (READ, ("ledger", "pay"), "fail"),
        (READ | {"cursor": "id"}, ("ledger", "mirror"), "fail"),
    ],
)
async def test_only_a_repair_finishes_a_partly_delivered_row(job, read, writes, on_error):
    async with job([read, DEDUP], *writes, on_error=on_error) as player:
        first, last = writes
        await run(player, last)
        await run(player)
        assert (await player.node.read("failures"))["items"]
        await player.node.bulk("repair", overwrite=last == "mirror")
        player.targets.sql("INSERT INTO source (id, price, version) VALUES (6, 1, 0)")
        await run(player)
        for target in (first, last):
            assert [row[0] for row in player.targets.rows(target)] == [1, 2, 3, 4, 5, 6]
        assert not (await player.node.read("failures"))["items"]


async def test_a_request_after_dedup_is_not_repeated():
    plan = Plan("deduplicated batches", ("pay", "mirror"))
    async with player_of(plan) as player:
        process = plan.process(2)
        del process["steps"][1]["write_kind"]
        await player.node.apply(player.targets.files(process))
        player.targets.refuse("mirror", [1])
        await player.change([(1, 5)])
        player.targets.refuse()
        await player.source.deliver(player.changes)
        assert len(player.targets.rows("pay")) == 1
        assert player.targets.rows("mirror") == [(1, 5)]


@pytest.mark.parametrize("ids", [[1], [1, 2]])
@pytest.mark.parametrize(
    ("command", "refused_later"), [("repair_all", []), ("resume", []), ("repair_all", [1])]
)
async def test_a_failed_load_does_not_follow_a_later_one_past_its_bookmark(
    ids, command, refused_later
):
    async with player_of(Plan("bookmark", ("ledger",))) as player:
        await player.change([])
        player.targets.refuse("ledger", ids)
        await player.play("change", [(id_, 5) for id_ in ids])
        player.targets.refuse("ledger", refused_later)
        await player.play("change", [(3, 5)])
        player.targets.refuse()
        await player.play(command, 0)
        await run(player)
        assert player.targets.rows("ledger") == sorted(player.changes)


@pytest.mark.parametrize("on_error", ["", "dead_letter", "fail_document"])
@pytest.mark.parametrize(
    ("read", "write"),
    [([READ | {"cursor": "id"}], "pay"), (DIFF, "ledger")],
    ids=["cursor", "diff"],
)
async def test_progress_moves_past_a_dead_letter(job, read, write, on_error):
    async with job(read, write, on_error=on_error) as player:
        await run(player, write)
        await run(player)
        assert [row[0] for row in player.targets.rows(write)] == [1, 2, 3, 5]
        await player.repair_all()
        assert player.targets.rows(write) == ROWS


@pytest.mark.parametrize("on_error", ["", "fail_document"])
@pytest.mark.parametrize("write", ["mirror", "ledger"])
@pytest.mark.parametrize("is_put_back", [False, True], ids=["retry", "put back"])
async def test_a_dead_letter_is_repaired_after_its_file_has_run_again(on_error, write, is_put_back):
    plan = Plan("watched exports", (write,), on_error)
    async with player_of(plan) as player:
        node, folder, process = player.node, player.targets.folder, plan.process(2)
        process["steps"][:2] = DIFF[1:]
        await node.apply(player.targets.files(process))
        player.targets.refuse(write, [4])
        await player.change([])
        player.targets.refuse()
        node.node.at_ms += 10
        if is_put_back:
            (folder / "failed/001.jsonl").rename(folder / "001.jsonl")
            await node.poll()
        else:
            await player.retry(0)
        await node.settle()
        assert [one["state"] for one in (await node.read("executions"))["items"]] == [
            "COMPLETED",
            "FAILED",
        ]
        await player.repair_all()
        assert [row[0] for row in player.targets.rows(write)] == [0, 1, 2, 3, 4, 9]
        assert not await open_letters(player)
