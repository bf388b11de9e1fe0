"""Workers start on demand, keep workloads apart, and stop when they are no longer needed."""

from collections import Counter
from itertools import count

import pytest

from molecule.config import Limits
from molecule.node.agent import machine_capacity
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.node.agent.test_core import an_agent, names


class Node:
    """An agent whose workers start at once and report at every tick."""

    def __init__(self, cpus, free_bytes=2**40, **limits):
        self.agent = an_agent(workers_max=0, starting_max=cpus, limits=Limits(**limits))
        self.agent.pool.record_free_memory(free_bytes)
        self.now_us, self._ids, self._cpu_us = 1, count(), Counter()

    def _perform(self, out):
        for worker in names(out):
            self._perform(self.agent.worker_ready(worker, now_us=self.now_us))
        for worker, message in out.to_workers:
            if message.HasField("shutdown"):
                self.agent.pool.mark_dead(worker, now_us=self.now_us)

    def run(self, workload, times=1):
        """Return how many of the executions each worker gets."""
        ids = [f"e{next(self._ids)}" for _ in range(times)]
        for id_ in ids:
            run = p.ToAgent(run={"execution": id_, "token": 1, "workload": workload})
            self._perform(self.agent.handle_leader_message(run, now_us=self.now_us))
        return Counter(self.agent.held[id_].worker for id_ in ids)

    def finish(self):
        for id_ in list(self.agent.held):
            self._perform(self.agent.assignment_ended(id_, 1, now_us=self.now_us))

    def wait(self, seconds, *, is_busy=False, silent="", requests=0):
        for _ in range(4 * seconds):
            self.now_us += 250_000
            for slot in (one for one in self.agent.pool if one.worker != silent):
                self._cpu_us[slot.worker] += 250_000 * (is_busy and bool(slot.executions))
                running = [{"execution": id_, "token": 1} for id_ in slot.executions]
                status = w.WorkerStatus(complete=True, running=running, requests=requests)
                status.cpu_us = self._cpu_us[slot.worker]
                self.agent.worker_status(slot.worker, status, now_us=self.now_us)
            self._perform(self.agent.tick(now_us=self.now_us))
        return [slot.worker for slot in self.agent.pool]


def test_light_work_needs_one_worker_on_any_machine():
    node = Node(64)
    assert node.run("background", 100) + node.run("interactive") == {"w1": 101}
    assert node.wait(5) == ["w1"]


@pytest.mark.parametrize("cpus", [1, 2])
def test_loads_and_backlogs_stay_out_of_the_worker_of_the_callers(cpus):
    node = Node(cpus)
    assert node.run("interactive") == {"w1": 1}
    assert node.run("load", 4) == {"w2": 4}
    assert node.run("background", 100) == {"w1": 7, "w3": 93}
    assert node.run("interactive") + node.run("pinned") == {"w1": 2}


@pytest.mark.parametrize("workload", ["interactive", "background", "load"])
def test_busy_workers_multiply_up_to_the_cores_and_stop_afterwards(workload):
    node = Node(6)
    for _ in range(10):
        node.finish()
        used = node.run(workload, 60)
        node.wait(3, is_busy=True)
    assert len(used) == 6
    node.finish()
    assert len(node.wait(100)) >= 6
    assert len(node.wait(30, requests=1)) >= 6
    assert node.wait(3) == ["w1"]


def test_without_memory_everything_runs_in_the_first_worker():
    node = Node(8, free_bytes=100_000_000)
    assert node.run("interactive") + node.run("load") + node.run("background", 20) == {"w1": 22}


@pytest.mark.parametrize("workload", ["interactive", "background", "load"])
def test_new_work_avoids_a_blocked_worker(workload):
    node = Node(1)
    (blocked,) = node.run(workload)
    node.wait(2, silent=blocked)
    (other,) = node.run(workload)
    assert other not in (blocked, None)


def test_no_worker_is_added_to_one_that_gets_no_cpu():
    node = Node(8)
    node.run("interactive", 2)
    node.agent.pool.get("w1").waits_for_cpu = True
    assert node.wait(3, silent="w1") == ["w1"]


def test_the_largest_worker_is_killed_if_all_together_use_too_much():
    node = Node(2, all_workers_memory_bytes_max=100)
    node.run("load")
    samples = [("w2", 70), ("w1", 40), ("w2", 70), ("w1", 40)]
    kills = [node.agent.record_memory(*one, now_us=1).kill_workers for one in samples]
    assert kills == [[], [], ["w2"], []]


V2 = {"pod/cpu.max": "150000 100000", "pod/own/cpu.max": "max 100000", "pod/own/memory.max": "max"}
V2 |= {"pod/memory.max": "900", "pod/memory.current": "800", "pod/memory.stat": "inactive_file 50"}
V1 = {"cpu,cpuacct/cpu.cfs_quota_us": "150000", "cpu,cpuacct/cpu.cfs_period_us": "100000"}
V1 |= {"memory/memory.limit_in_bytes": "900", "memory/memory.usage_in_bytes": "800"}
V1 |= {"memory/memory.stat": "total_inactive_file 50"}


@pytest.mark.parametrize(
    ("own", "files", "capacity"),
    [
        ("0::/pod/own", V2, (2, 150)),
        ("2:cpu,cpuacct:/docker/a\n3:memory:/docker/a", V1, (2, 150)),
        ("0::/", {}, (16, 4096)),
    ],
)
def test_the_limits_of_a_container_count(tmp_path, monkeypatch, own, files, capacity):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: range(16))
    files = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    files |= {"proc/self/cgroup": own, "proc/meminfo": "MemAvailable: 4 kB"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    groups = machine_capacity.cgroups(tmp_path)
    assert (
        machine_capacity.cpus(groups),
        machine_capacity.free_bytes(groups, tmp_path),
    ) == capacity
