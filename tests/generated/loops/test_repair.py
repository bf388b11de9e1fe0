"""The failures and record keys of a batched loop are handled like those of single iterations."""

import random

import pytest

from tests.fakes.node_side import OwnerDied
from tests.fakes.working_node import working_node
from tests.generated.loops import jobs
from tests.generated.loops.runs import open_targets

pytestmark = pytest.mark.slow

_REQUIRED = jobs.lookup("known", match="one")


@pytest.fixture
async def targets(tmp_path):
    async with open_targets("sqlite", tmp_path) as opened:
        yield opened


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("on_error", ["fail", "fail_document"])
async def test_a_repair_leaves_the_same_rows(targets, tmp_path, on_error, seed):
    rows = jobs.rows(random.Random(seed), 30)
    for at in (7, 20):
        rows[at]["ref"] = 12
    job = jobs.Job([jobs.SHAPE, _REQUIRED | {"on_error": on_error}, jobs.upsert()], rows)
    results = {}
    for batch in ("never", "auto"):
        await targets.reset(job)
        (tmp_path / batch).mkdir()
        async with working_node(tmp_path / batch) as node:
            await node.apply(targets.repository(job, batch))
            await node.submit({})
            await node.settle()
            failed = await targets.tables()
            await targets.run_sql("INSERT INTO known VALUES (12, 0, 0)")
            await node.bulk("repair")
            results[batch] = failed, await targets.tables()
            for order in node.started:
                assert (await node.read("balance", order.execution))["totals"]["unexplained"] == 0
    assert results["auto"] == results["never"]
    latest = {row["id"]: (row["id"], row["qty"], row["ref"]) for row in rows}
    assert results["auto"][1][jobs.PLAIN_TABLES.index("items")] == sorted(latest.values())


async def test_a_request_with_a_key_is_sent_once_across_versions_and_crashes(targets, tmp_path):
    rng, rows = random.Random(1), [{"id": n % 20, "qty": 1} for n in range(30)]
    pay = jobs.http("POST", body={"id": "${id}"}, once_per={"payment": "id"}, output="keep")
    doubts, crashes = [], []

    async def crash(_commands):
        if rng.random() < 0.2:
            crashes.append(True)
            raise OwnerDied

    def was_performed(key):
        doubts.append(key)
        return f"/{rows[int(key.rpartition('.')[2])]['id']}/1" in targets.requests

    async with working_node(tmp_path) as node:
        for batch, count in (("never", 8), ("auto", 30)):
            job, earlier = jobs.Job([pay], rows[:count]), targets.requests
            await targets.reset(job)
            targets.requests = earlier
            await node.apply(targets.repository(job, batch))
            await node.submit({})
            await node.settle()
            node.before_commit, node.was_performed = crash, was_performed
    assert sorted(targets.requests) == sorted(f"/{n}/1" for n in range(20))
    assert 0 < len(doubts) <= len(crashes)
