"""A failure is worth its seed: the same seed is the same run, in any process."""

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulation import limits, run
from tests.simulation.campaign import explain
from tests.simulation.setups import Setup
from tests.simulation.whole.setups import WholeSetup

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("member", ["replica", "library"])
def test_same_seed_gives_the_same_run(seeds: random.Random, member: str) -> None:
    seed = seeds.getrandbits(32)
    setup = Setup(faults=40, member="library" if member == "library" else "replica")

    first, second = setup.run(seed), setup.run(seed)

    assert first.trace_hash == second.trace_hash
    assert first == second


def test_different_seeds_give_different_runs(seeds: random.Random) -> None:
    seed = seeds.getrandbits(32)

    assert Setup(faults=5).run(seed).trace_hash != Setup(faults=5).run(seed + 1).trace_hash


def _told(arguments: str, *, hash_seed: int) -> list[str]:
    """What another process prints of a run."""
    return subprocess.run(
        [sys.executable, "-m", "tests.simulation.run", "--no-minimise", *arguments.split()],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed)},
        capture_output=True,
        text=True,
        check=False,
    ).stdout.splitlines()


@pytest.mark.slow
@pytest.mark.parametrize("what", ["--member replica", "--member library", "--whole"])
def test_order_of_sets_does_not_matter(seeds: random.Random, what: str) -> None:
    arguments = f"{what} --faults 30 --voters 5 --seed {seeds.getrandbits(32)}"

    result = [_told(arguments, hash_seed=hash_seed)[0] for hash_seed in (1, 2)]

    assert result[0] == result[1]
    assert "trace" in result[0]


@pytest.mark.slow
def test_a_failure_of_whole_nodes_replays_ten_of_ten_times(seeds: random.Random) -> None:
    setup = WholeSetup(guard_off="document_majority")
    reports = (setup.run(seeds.getrandbits(32)) for _ in range(limits.runs_max(setup.guard_off)))
    failed = next(report for report in reports if report.violation is not None)

    result = _told(setup.command(failed.seed).removeprefix("./dev simulate"), hash_seed=1)

    assert f"trace {failed.trace_hash:08x}" in result[0]
    assert result[1] == str(failed.violation)
    assert [setup.run(failed.seed) for _ in range(9)] == [failed] * 9


def test_failure_tells_how_to_replay_it_and_which_faults_are_enough() -> None:
    setup = Setup(faults=30, guards_off=(3,))
    report = next(report for seed in range(100) if (report := setup.run(seed)).violation)

    text = explain(report, setup)

    assert f"--seed {report.seed} --voters 3 --faults 30 --guards-off 3" in text
    assert str(report.violation) in text
    assert f"of {len(report.plan)} faults reproduce it" in text
    assert report.violation is not None
    assert f"with only these faults: {report.violation.invariant}" in text


def test_a_run_that_held_says_so(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        run, "silence_logging", lambda: None
    )  # it would be for all tests behind this one

    assert run.main(["--seed", "7", "--faults", "5"]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == "no invariant was violated"


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        ("--guard-off dedup", "--guard-off applies only when simulating whole nodes: add --whole"),
        (
            "--whole --guards-off 3",
            "--guards-off applies only when simulating Raft alone: remove --whole",
        ),
        ("--total-faults 9 --voters 5", "--voters applies to a single run: remove --total-faults"),
        ("--seed 7 --json x.json", "--json applies to a series of runs: add --total-faults"),
        ("--total-faults 9 --faults 0", "runs without faults never reach --total-faults"),
        ("--whole --control", "--control applies to a mutation test: add --guard-off"),
        ("--faults -1", "--faults must be at least 0"),
        ("--total-faults 9 --processes 0", "--processes must be at least 1"),
        ("--total-faults 9 --json nowhere/x.json", "in an existing folder"),
        ("--guards-off x", "unknown finding x"),
    ],
)
def test_an_option_that_would_do_nothing_is_refused(
    arguments: str,
    told: str,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(run, "silence_logging", lambda: None)
    monkeypatch.setattr(run, "_run_one", lambda asked: 0)
    monkeypatch.setattr(run, "_run_series", lambda asked: 0)

    with pytest.raises(SystemExit) as refused:
        run.main(arguments.split())

    assert refused.value.code == 2
    assert told in capsys.readouterr().err
