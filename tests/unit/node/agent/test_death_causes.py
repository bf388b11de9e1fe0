"""Each way in which a worker can end has its own reason in the log."""

import pytest

from molecule.node.agent.worker_exit_reasons import describe_death
from molecule.node.agent.worker_slot import WorkerSlot


@pytest.mark.parametrize(
    ("exit_code", "slot", "cause", "reason"),
    [
        (-9, {"cause": "memory", "memory_bytes": 9}, "", "limits.worker_memory_bytes_max allows 5"),
        (-9, {"cause": "memory", "dedicated_to": ("e1", 1)}, "", "own_worker_memory_bytes_max"),
        (-9, {"cause": "silent", "ready": True}, "", "stopped responding"),
        (-9, {"cause": "silent"}, "", "did not start in time"),
        (-9, {}, "memory", "the kernel killed it"),
        (-14, {}, "stuck", "a step blocked it"),
        (-14, {}, "starved", "too little CPU time"),
        (-14, {}, "lease", "the node's lease was not renewed"),
        (-9, {"is_drain_overdue": True}, "", "drain deadline"),
        (0, {"is_leaving": True}, "", "execution that has ended"),
        (-11, {}, "", "crashed or received a signal"),
        (1, {}, "", "exited by itself"),
    ],
)
def test_the_reason_names_the_cause(exit_code, slot, cause, reason) -> None:
    assert reason in describe_death(exit_code, WorkerSlot("w1", **slot), cause=cause, memory_max=5)
