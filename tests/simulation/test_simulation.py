"""No mix of faults breaks what consensus promises."""

import random
from dataclasses import replace

import pytest

from tests.simulation.campaign import Totals, all_setups, run_batch
from tests.simulation.faults import Fault, FaultKind
from tests.simulation.host import Host
from tests.simulation.setups import Setup

# 4,000 faults in total, with fixed seeds; `./dev simulate` explores fresh seeds.
# Each part is a test of its own, so that cores can share them.
PARTS = 2
FAULTS_OF_A_PART = 2_000
FAULTS_OF_A_RUN = 800
"""Many: the calm phase behind them costs as much whatever their number."""
ELECTION_TIMEOUT_S = 0.6


def _run_until(seeds: random.Random, faults: int) -> Totals:
    total = Totals()
    for setup in all_setups(seeds.getrandbits(40), faults=FAULTS_OF_A_RUN):
        total.merge(run_batch((setup,)))
        if total.failures or total.faults >= faults:
            break
    return total


@pytest.mark.slow
@pytest.mark.parametrize("part", range(PARTS))
def test_replicas_keep_every_promise_under_faults(seeds: random.Random, part: int) -> None:
    total = _run_until(seeds, FAULTS_OF_A_PART)

    assert not total.failures, "\n\n".join(failure.text for failure in total.failures)
    # A run that proves nothing fails: work was done and leaders changed while faults struck.
    assert total.written > total.runs * 10
    assert total.read > total.runs * 3
    assert total.leader_changes > total.runs
    # 99 % within three election timeouts, with room for chance in a small sample. The bound of
    # ten timeouts is an invariant of every single run.
    late = [seconds for seconds in total.leader_after_s if seconds > 3 * ELECTION_TIMEOUT_S]
    assert len(late) <= 2 + 0.02 * len(total.leader_after_s), total.leader_after_s


@pytest.mark.parametrize("voters", [1, 3])
def test_replicas_survive_disks_that_forget_what_a_failed_sync_was_to_keep(
    seeds: random.Random, voters: int
) -> None:
    setup = Setup(voters=voters, faults=60, disks_forget=True)

    total = run_batch((seeds.getrandbits(40), setup) for _ in range(3))

    assert not total.failures, "\n\n".join(failure.text for failure in total.failures)
    assert total.faults > 0


@pytest.mark.parametrize("voters", [1, 3, 5])
def test_replicas_without_faults_elect_once_and_answer_everything(
    seeds: random.Random, voters: int
) -> None:
    # Short runs: in one of them clients may ask for nothing of a kind.
    reports = [Setup(voters=voters, faults=0).run(seeds.getrandbits(32)) for _ in range(5)]

    assert [report.violation for report in reports] == [None] * 5
    assert not any(report.injected for report in reports)
    assert sum(report.tally.written for report in reports) > 0
    assert sum(report.tally.read for report in reports) > 0


def test_questions_that_nobody_answers_are_missed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Host, "read_from", lambda *_: None)

    # Short runs: in one of them nobody may ask for a read at the end.
    reports = [Setup(faults=0).run(seed) for seed in range(3)]

    broken = {report.violation.invariant for report in reports if report.violation is not None}
    assert broken == {"every client request is answered"}


def test_a_fault_that_finds_nothing_to_break_does_not_count() -> None:
    cut = Fault(at_s=1.5, kind=FaultKind.ISOLATE, target="any", seconds=3.0, salt=1)
    cut_again = replace(cut, at_s=1.6)
    over_at_once = Fault(at_s=1.7, kind=FaultKind.SYNC_ERROR, target="any", seconds=0.0, salt=1)

    report = Setup(faults=0).run(1, (cut, cut_again, over_at_once))

    assert (report.injected, report.violation) == (1, None)
