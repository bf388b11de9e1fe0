"""A batched `foreach` gives the results of one iteration at a time, with far fewer commits."""

import os
import random
from dataclasses import replace

import pytest
import pytest_asyncio

from molecule.config import Limits
from tests.generated.loops import jobs
from tests.generated.loops.runs import open_targets

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SEEDS = range(int(os.environ.get("LOOP_SEEDS", "3")))


@pytest_asyncio.fixture(
    loop_scope="module", scope="module", params=["postgres", "sqlite", "mariadb"]
)
async def targets(request, tmp_path_factory):
    async with open_targets(request.param, tmp_path_factory.mktemp("loops")) as opened:
        yield opened


async def run(targets, job, batch="auto", **options):
    return await targets.result(await targets.prepare(job, batch, **options))


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("body", jobs.BODIES)
async def test_the_results_are_those_of_single_iterations(targets, body, seed):
    job, rng = jobs.generate(body, seed), random.Random(f"{body} {seed}")
    limits = Limits(batch_rows=rng.choice((4, 16_384)))
    expected = await run(targets, job, "never", limits=limits)
    assert await run(targets, job, limits=limits) == expected
    if body not in jobs.INDEPENDENT:
        return
    load = await targets.prepare(job, limits=limits)
    load.die_at(
        lambda message: message.HasField("word") and load.attempts < 8 and rng.random() < 0.3,
        before=rng.random() < 0.5,
    )
    crashed = await targets.result(load)
    # A repeated write counts as skipped.
    assert replace(crashed, counts=expected.counts) == expected


@pytest.mark.parametrize("body", jobs.INDEPENDENT)
async def test_independent_iterations_share_their_commits(targets, body):
    job = jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(1), 200))
    result = await run(targets, job)
    details = [one.detail for one in result.load.node.timeline if one.type == "foreach"]
    assert not any(details)
    assert result.load.node.words <= (16 if body in ("fetched", "sent") else 8)
    assert len([one for one in result.load.node.timeline if one.type != "log"]) < 40


@pytest.mark.parametrize("body", jobs.DEPENDENT)
async def test_the_timeline_explains_why_a_loop_is_not_batched(targets, body):
    result = await run(targets, jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(1), 6)))
    (entry,) = (one for one in result.load.node.timeline if one.step == "each")
    assert entry.detail.startswith("not batched, because ")
