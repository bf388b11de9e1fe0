"""A blocked worker lives as long as its node renews the lease at its watchdog."""

import os
import signal
import subprocess
import sys
import time

import psutil
import pytest

from molecule.node.agent.worker_processes import WorkerProcesses
from molecule.support.boot_timer import boottime_us

pytestmark = pytest.mark.slow

LEASE_US, HOUR_US = 1_500_000, 3_600_000_000
WORKER = """
import ctypes, sys
from molecule.worker.node_client.kernel_lease import Lease, boottime_us
from molecule.worker.node_client.watchdog_client import Watchdog
lease_us, stall_us, request_us = map(int, sys.argv[2:])
lease = Lease()
lease.arm()
lease.allow_stalls(Watchdog(sys.argv[1]), stall_us=stall_us)
lease.renew(first := boottime_us() + lease_us)
lease.begin_request("pay", deadline_us=boottime_us() + request_us)
print("blocked", flush=True)
ctypes.PyDLL(None).getchar()
lease.check()
lease.renew(first + 1)
print("sent", flush=True)
"""


class Worker(subprocess.Popen):
    def __init__(self, folder, stall_us=HOUR_US, request_us=HOUR_US):
        self.node = WorkerProcesses(folder / "n")
        arguments = map(str, (folder / "n.w1", LEASE_US, stall_us, request_us))
        pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
        environ = os.environ | {"PYTHONSAFEPATH": "1", "PYTHONPATH": ""}
        super().__init__([sys.executable, "-c", WORKER, *arguments], env=environ, **pipes)
        assert self.stdout.readline() == b"blocked\n"
        (self.watchdog,) = psutil.Process(self.pid).children()

    def renew_until(self, condition):
        end = time.monotonic() + 60
        while not condition():
            assert time.monotonic() < end
            self.node.renew_lease("w1", self.pid, boottime_us() + LEASE_US)
            time.sleep(0.05)


def test_a_blocked_worker_outlives_its_first_lease(tmp_path):
    with Worker(tmp_path) as worker:
        end_us = boottime_us() + LEASE_US + 200_000
        worker.renew_until(lambda: boottime_us() > end_us)
        assert worker.communicate(b"\n")[0] == b"sent\n"


def test_a_blocked_worker_dies_with_the_lease_even_if_its_watchdog_is_frozen(tmp_path):
    with Worker(tmp_path) as worker:
        worker.watchdog.suspend()
        assert worker.wait(60) == -signal.SIGALRM


@pytest.mark.parametrize("limit", ["stall_us", "request_us"])
def test_a_stall_is_limited_although_the_node_renews(tmp_path, limit):
    with Worker(tmp_path, **{limit: 1}) as worker:
        worker.renew_until(worker.poll)
        assert worker.returncode == -signal.SIGALRM


def test_a_frozen_worker_gets_no_renewals_and_never_runs_again(tmp_path):
    with Worker(tmp_path) as worker:
        os.kill(worker.pid, signal.SIGSTOP)
        worker.renew_until(lambda: worker.watchdog.status() == psutil.STATUS_ZOMBIE)
        os.kill(worker.pid, signal.SIGCONT)
        assert (worker.communicate(b"\n")[0], worker.returncode) == (b"", -signal.SIGALRM)
