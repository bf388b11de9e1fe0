"""Stuck or starved: who had no processor is not to blame for the renewals that it missed."""

import os
import subprocess
from subprocess import PIPE

import pytest

from molecule.node.agent.cpu_starvation import CpuTimes, StarvationDetector, read_cpu_times

LEASE_US = 2_500_000
STEP_US = LEASE_US // 20


def looked_at(*, ran: float, waited: float, count: int = 30) -> tuple[StarvationDetector, int]:
    """A worker that ran and waited for these parts of the time, and when it was last looked at."""
    starving = StarvationDetector(lease_us=LEASE_US)
    for number in range(count):
        at_us = number * STEP_US
        times = CpuTimes(ran_us=int(at_us * ran), waited_us=int(at_us * waited))
        starving.add_sample("w1", times, now_us=at_us)
    return starving, (count - 1) * STEP_US


@pytest.mark.parametrize(
    ("ran", "waited", "is_starved"),
    [
        (0.05, 0.90, True),
        (0.15, 0.60, True),
        (0.00, 0.00, False),  # it sleeps, or waits for a target in its loop
        (0.95, 0.05, False),  # it computes without end
        (0.40, 0.60, False),  # the same on a busy machine
        (0.10, 0.30, False),
    ],
)
def test_a_worker_that_waits_for_cpu_and_hardly_runs_is_starved(
    ran: float, waited: float, is_starved: bool
) -> None:
    starving, now_us = looked_at(ran=ran, waited=waited)
    assert starving.pop_was_starved("w1", now_us=now_us + STEP_US) is is_starved


def test_old_samples_do_not_count() -> None:
    starving, now_us = looked_at(ran=0.0, waited=1.0)
    for number in range(1, 25):
        times = CpuTimes(ran_us=number * STEP_US, waited_us=now_us)
        starving.add_sample("w1", times, now_us=now_us + number * STEP_US)
    assert not starving.pop_was_starved("w1", now_us=now_us + 25 * STEP_US)


def test_a_worker_counts_as_starved_when_the_node_itself_could_not_take_samples() -> None:
    starving, now_us = looked_at(ran=0.0, waited=0.0)
    assert starving.pop_was_starved("w1", now_us=now_us + LEASE_US // 2)


def test_an_unknown_or_briefly_sampled_worker_is_not_starved() -> None:
    starving, now_us = looked_at(ran=0.0, waited=1.0, count=3)
    assert not starving.pop_was_starved("w1", now_us=now_us)
    assert not starving.pop_was_starved("w1", now_us=now_us), "it is forgotten"


def test_an_idle_worker_is_looked_at_less_often() -> None:
    starving, now_us = looked_at(ran=0.0, waited=0.0)
    soon_us = now_us + LEASE_US // 10
    assert starving.is_due("w1", is_idle=False, now_us=soon_us)
    assert not starving.is_due("w1", is_idle=True, now_us=soon_us)
    assert starving.is_due("w1", is_idle=True, now_us=now_us + LEASE_US // 5)


def test_starvation_is_detected_at_the_idle_sampling_rate() -> None:
    starving = StarvationDetector(lease_us=LEASE_US)
    for at_us in range(0, LEASE_US, LEASE_US // 5):
        starving.add_sample("w1", CpuTimes(ran_us=0, waited_us=at_us), now_us=at_us)
    assert starving.pop_was_starved("w1", now_us=LEASE_US)


def test_the_kernel_tells_of_processes_that_are_there() -> None:
    # Not this process: earlier tests left threads in it, whose times vanish when they exit.
    script = "echo; read line; i=0; while [ $i -lt 2000 ]; do i=$((i + 1)); done"
    with subprocess.Popen(["sh", "-c", script], stdin=PIPE, stdout=PIPE) as process:
        process.stdout.readline()
        first = read_cpu_times(process.pid)
        process.stdin.close()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        later = read_cpu_times(process.pid)
    assert first is not None
    assert later is not None
    assert later.ran_us > first.ran_us
    assert read_cpu_times(2**22 + 1) is None
