"""The last release's processes deliver the same rows, requests and files on the current code."""

import asyncio
import fnmatch
import os
from pathlib import Path

import pytest

from tests.upgrade import releases
from tests.upgrade.results import control_flow, examples, exports, runner, targets, typed_writes
from tests.upgrade.results.comparison import Results, problems
from tests.upgrade.results.corrections import CORRECTIONS
from tests.upgrade.results.workloads import Outcome, Workload

pytestmark = pytest.mark.server

RELEASE = releases.latest()
SEEDS = range(int(os.environ.get("MOLECULE_TEST_RESULT_SEEDS", "1")))


def all_workloads(*, is_upgraded: bool) -> list[Workload]:
    """Return the release's workloads, before or after the upgrade steps of the changelog."""
    workloads = list(examples.workloads(releases.shared_source(RELEASE)))
    for seed in SEEDS:
        workloads += [
            typed_writes.workload(seed, is_upgraded=is_upgraded),
            exports.workload(seed),
            control_flow.workload(RELEASE, seed, is_upgraded=is_upgraded),
        ]
    return workloads


async def run_on_both(folder: Path) -> Results:
    """Run the release's workloads on one node of that release, and on one of the current code."""
    source = releases.shared_source(RELEASE)
    old, new = all_workloads(is_upgraded=False), all_workloads(is_upgraded=True)
    async with targets.running_servers() as servers, asyncio.TaskGroup() as group:
        released = group.create_task(runner.run_all(source, folder / "old", servers, old))
        current = group.create_task(runner.run_all(releases.ROOT, folder / "new", servers, new))
    return Results(released.result(), current.result())


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> Results:
    return asyncio.run(run_on_both(tmp_path_factory.mktemp("results")))


def has_arrivals(outcome: Outcome) -> bool:
    return any(aspect.startswith(("table ", "file ", "requests")) for aspect in outcome)


def test_every_difference_is_a_listed_correction(results: Results) -> None:
    found = problems(results, CORRECTIONS)
    assert not found, "\n".join(found)


def test_every_process_is_deployed(results: Results) -> None:
    outcomes = results.released.values()
    assert {each["error"] for each in outcomes if each["state"] == "INVALID"} == set()


def test_every_example_reaches_a_target(results: Results) -> None:
    outcomes = results.released
    names = examples.processes(releases.shared_source(RELEASE)).keys()
    run = names & {job.rpartition("/")[0] for job in outcomes}
    arrived = {job.rpartition("/")[0] for job, each in outcomes.items() if has_arrivals(each)}
    assert run - arrived == run & set(examples.NO_TARGET)


def test_generated_processes_reach_their_targets(results: Results) -> None:
    outcomes = results.current
    # A value that its column would round, or that lacks a zone, is refused.
    writes = fnmatch.filter(outcomes, "writes-*")
    written = [job for job in writes if job.split("/")[1] not in ("rounded", "zoneless")]
    assert {outcomes[job]["state"] for job in fnmatch.filter(writes, "*/zoneless/*")} == {"FAILED"}
    exported, flows = (fnmatch.filter(outcomes, pattern) for pattern in ("exports-*", "flows-*"))
    for jobs, share in ((written, 1), (exported, 1), (flows, 0.5)):
        empty = {job: outcomes[job]["error"] for job in jobs if not has_arrivals(outcomes[job])}
        assert jobs
        assert len(empty) <= len(jobs) * (1 - share), empty
    for job in fnmatch.filter(written, f"* {typed_writes.LONG_LIST} from *"):
        (table,) = (value for name, value in outcomes[job].items() if name.startswith("table "))
        assert len(table["rows"]) == typed_writes.LONG_LIST, job


def test_the_listed_examples_exist() -> None:
    names = list(examples.processes(releases.shared_source(RELEASE)))
    listed = [*examples.NOT_RUN, *examples.NO_TARGET]
    assert [pattern for pattern in listed if not fnmatch.filter(names, pattern)] == []
