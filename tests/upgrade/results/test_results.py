"""A release's processes deliver the same rows, requests and files on the current code."""

import asyncio
import fnmatch
import os
import re
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from tests.upgrade import releases
from tests.upgrade.results import control_flow, examples, exports, runner, targets, typed_writes
from tests.upgrade.results.comparison import Results, problems
from tests.upgrade.results.corrections import CORRECTIONS
from tests.upgrade.results.workloads import Outcome, Workload

pytestmark = pytest.mark.server

RELEASES = list(releases.listed())[list(releases.listed()).index("0.4.0") :]
SEEDS = range(int(os.environ.get("MOLECULE_TEST_RESULT_SEEDS", "1")))


def workloads_of(release: str) -> list[Workload]:
    source = releases.shared_source(release)
    found = list(examples.workloads(source))
    for language in range(1, examples.newest_language(source) + 1):
        for seed in SEEDS:
            found += [
                typed_writes.workload(seed, language),
                exports.workload(seed, language),
                control_flow.workload(release, seed, language),
            ]
    return found


def corrected_on_version_2(release: str, workloads: list[Workload]) -> list[Workload]:
    found = []
    corrections = CORRECTIONS.get(release, ())
    for workload in workloads:
        if jobs := [job for job in workload.jobs if any(c.covers(job.name) for c in corrections)]:
            files = {
                path: re.sub(r'(molecule"?: )1', r"\g<1>2", text)
                for path, text in workload.files.items()
            }
            found.append(replace(workload, files=files, jobs=jobs))
    return found


async def run_everywhere(folder: Path, names: list[str]) -> dict[str, Results]:
    """Run one node for each release, and one for the current code."""
    own = {release: workloads_of(release) for release in names}
    sources = {release: releases.shared_source(release) for release in names}
    everything = own | {f"{name} v2": corrected_on_version_2(name, own[name]) for name in own}
    async with targets.running_servers() as servers, asyncio.TaskGroup() as group:
        current = group.create_task(
            runner.run_all(releases.ROOT, folder / "now", servers, everything)
        )
        tasks = {
            name: group.create_task(
                runner.run_all(source, folder / name, servers, {name: own[name]})
            )
            for name, source in sources.items()
        }
    released = {name: task.result()[name] for name, task in tasks.items()}
    now = current.result()
    return {
        name: Results(released[name], now[name], released.get(previous, {}), now[f"{name} v2"])
        for previous, name in zip(["", *names], names, strict=False)
    }


class ResultsOnDemand(dict[str, Results]):
    """Runs the latest release apart from the others, because only it is part of every CI run."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def __missing__(self, release: str) -> Results:
        names = RELEASES[-1:] if release == RELEASES[-1] else RELEASES[:-1]
        self.update(asyncio.run(run_everywhere(Path(tempfile.mkdtemp(dir=self._folder)), names)))
        return self[release]


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Results]:
    return ResultsOnDemand(tmp_path_factory.mktemp("results"))


def has_arrivals(outcome: Outcome) -> bool:
    return any(aspect.startswith(("table ", "file ", "requests")) for aspect in outcome)


@pytest.mark.parametrize("release", RELEASES)
def test_every_difference_is_a_listed_correction(results: dict[str, Results], release: str) -> None:
    found = problems(results[release], CORRECTIONS.get(release, ()))
    assert not found, "\n".join(found)


def test_the_comparison_finds_the_rounding_break_of_0_5_0(results: dict[str, Results]) -> None:
    """Both releases have run the same generated writes, so 0.5.0 can be the checked code."""
    old = {job: each for job, each in results["0.4.0"].released.items() if job.startswith("writes")}
    found = problems(Results(old, results["0.5.0"].released, {}, {}), CORRECTIONS["0.4.0"])
    failed = [line for line in found if "state: 'COMPLETED' became 'FAILED'" in line]
    for write in ("$mul(net, 1.19) as numeric(10,2)", "local as date", "upsert 1050"):
        assert any(write in line for line in failed), write
    assert all("/rounded/" in line for line in failed)


@pytest.mark.parametrize("release", RELEASES)
def test_every_process_is_deployed(results: dict[str, Results], release: str) -> None:
    outcomes = results[release].released.values()
    assert {each["error"] for each in outcomes if each["state"] == "INVALID"} == set()


@pytest.mark.parametrize("release", RELEASES)
def test_every_example_reaches_a_target(results: dict[str, Results], release: str) -> None:
    outcomes = results[release].released
    names = examples.processes(releases.shared_source(release)).keys()
    run = names & {job.rpartition("/")[0] for job in outcomes}
    arrived = {job.rpartition("/")[0] for job, each in outcomes.items() if has_arrivals(each)}
    assert run - arrived == run & set(examples.NO_TARGET)


@pytest.mark.parametrize("release", RELEASES)
def test_generated_processes_reach_their_targets(results: dict[str, Results], release: str) -> None:
    outcomes = results[release].current
    for pattern, share in {"writes-v1-*": 1, "exports-*": 1, "flows-*": 0.5}.items():
        jobs = fnmatch.filter(outcomes, pattern)
        empty = {job: outcomes[job]["error"] for job in jobs if not has_arrivals(outcomes[job])}
        assert jobs
        assert len(empty) <= len(jobs) * (1 - share), empty
    for job in fnmatch.filter(outcomes, f"writes-v1-* {typed_writes.LONG_LIST} from *"):
        (table,) = (value for name, value in outcomes[job].items() if name.startswith("table "))
        assert len(table["rows"]) == typed_writes.LONG_LIST, job


def test_the_listed_examples_exist() -> None:
    names = [name for each in RELEASES for name in examples.processes(releases.shared_source(each))]
    listed = [*examples.NOT_RUN, *examples.NO_TARGET]
    assert [pattern for pattern in listed if not fnmatch.filter(names, pattern)] == []
