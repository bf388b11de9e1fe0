"""A batched `foreach` gives the results of one iteration at a time, with far fewer commits."""

import itertools
import os
import random
from dataclasses import replace

import pytest
import pytest_asyncio

from molecule.config import Limits
from molecule.engine.operations.batching import loop_batches
from tests.generated.loops import jobs
from tests.generated.loops.runs import open_targets

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

SEEDS = range(int(os.environ.get("LOOP_SEEDS", "1")))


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


@pytest.mark.parametrize("body", [*jobs.INDEPENDENT, "once"])
async def test_independent_iterations_share_their_commits(targets, body, monkeypatch):
    monkeypatch.setattr(loop_batches, "_REQUESTS_MS", 1_000_000)  # The machine may be busy.
    job = jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(1), 200))
    result = await run(targets, job)
    details = [one.detail for one in result.load.node.timeline if one.type == "foreach"]
    assert not any(details)
    assert result.load.node.words <= 16
    assert len([one for one in result.load.node.timeline if one.type != "log"]) < 40


@pytest.mark.parametrize("body", jobs.DEPENDENT)
async def test_the_timeline_explains_why_a_loop_is_not_batched(targets, body):
    result = await run(targets, jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(1), 6)))
    (entry,) = (one for one in result.load.node.timeline if one.step == "each")
    assert entry.detail.startswith("not batched, because ")


@pytest.mark.parametrize("body", ["upsert", "lookup", "transaction", "sent"])
async def test_a_loop_with_concurrency_is_batched_only_if_its_steps_share_requests(targets, body):
    rows = [row | {"id": at} for at, row in enumerate(jobs.rows(random.Random(2), 60))]
    job = jobs.Job(jobs.BODIES[body], rows, concurrency=3)
    expected, result = await run(targets, job, "never"), await run(targets, job)
    assert result == expected
    assert (len(result.load.node.timeline) < 30) == (body != "sent")


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("body", ["mapped", "lookup", "transaction", "nested"])
async def test_a_checkpoint_of_single_iterations_continues_in_batches(targets, body, seed):
    job = jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(seed), 40, bad_share=0.05))
    expected, load = await run(targets, job, "never"), await targets.prepare(job)
    order = load.order

    def before_upgrade():
        sent = order()
        sent.rules -= load.attempts == 1
        return sent

    load.order = before_upgrade
    load.die_at(lambda _: load.attempts == 1 and load.node.sequence == 5 + seed)
    await load.attempt()
    assert b'"active":{"' in load.node.position
    assert b"loop_batch" not in load.node.position
    assert replace(await targets.result(load), counts=expected.counts) == expected
    assert load.node.sequence < expected.load.node.sequence / 2 + seed


@pytest.mark.parametrize("body", ["fetched", "sent"])
async def test_requests_keep_their_order_when_the_api_is_briefly_down(targets, body):
    job = jobs.Job(jobs.BODIES[body], jobs.rows(random.Random(3), 30, bad_share=0.1))
    expected, requests = await run(targets, job, "never"), targets.requests
    load, calls = await targets.prepare(job), itertools.count()
    targets.is_down = lambda: next(calls) in (4, 11)
    assert await targets.result(load) == expected
    assert targets.requests == requests


async def test_rows_are_claimed_once_a_dead_letter_could_replace_them(targets):
    rows = [{"id": n, "qty": 4 if n == 5 else 1} for n in range(30)]
    put = jobs.http("PUT", body={"id": "${id}"}, output="keep")
    for body, claims in (([jobs.attempt([put], [jobs.NOTE])], 0), ([put], 24)):
        load, kinds = await targets.prepare(jobs.Job(body, rows)), []
        load.node.after = lambda message, kinds=kinds: kinds.extend(
            one for one in message.word.commands if one.claim_writes.HasField("claim")
        )
        await targets.result(load)
        assert len(kinds) == claims


async def test_slow_requests_keep_a_checkpoint_each(targets, monkeypatch):
    monkeypatch.setattr(loop_batches, "_REQUESTS_MS", 1)
    job = jobs.Job(jobs.BODIES["sent"], jobs.rows(random.Random(1), 10))
    assert (await run(targets, job)).load.node.sequence >= 9


async def test_the_records_of_a_streamed_file_are_batched(targets):
    job = jobs.Job(jobs.BODIES["mapped"], jobs.rows(random.Random(4), 150, bad_share=0.02))
    job.read = jobs.step(
        "read", "file.read", connection="files", path="rows", large=True, format="bytes"
    )
    job.before = (jobs.step("records", "split", format="json_lines"),)
    expected, result = await run(targets, job, "never"), await run(targets, job)
    assert result == expected
    assert result.load.node.sequence < 10
