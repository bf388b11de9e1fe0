"""Describe why a worker process ended, for the node's log."""

from molecule.node.agent.worker_slot import WorkerSlot


def describe_death(exit_code: int, slot: WorkerSlot | None, *, cause: str, memory_max: int) -> str:
    """Return the reason for a worker's death.

    `cause` is what the exit shows: `memory`, `stuck`, `starved`, `lease` or nothing. The cause
    for which the agent had the worker killed is in `slot`, and takes precedence.
    """
    if slot is not None and slot.cause == "memory":
        if slot.memory_bytes <= memory_max and slot.resident_bytes and slot.is_shared:
            return "it was the largest of workers that exceeded limits.all_workers_memory_bytes_max"
        setting = "worker_memory_bytes_max" if slot.is_shared else "own_worker_memory_bytes_max"
        return (
            f"the node killed it for using {slot.memory_bytes:,} bytes of memory; "
            f"limits.{setting} allows {memory_max:,}"
        )
    if slot is not None and slot.cause == "silent":
        return "the node killed it because it " + (
            "stopped responding" if slot.ready else "did not start in time"
        )
    match cause:
        case "memory":
            return "the kernel killed it because its cgroup or the machine ran out of memory"
        case "stuck":
            return (
                "a step blocked it for longer than limits.worker_stall_ms_max, or than the timeout "
                "of a `once` request that was in flight"
            )
        case "starved":
            return "its lease timer fired because it got too little CPU time to renew the lease"
        case "lease":
            return "its lease timer fired because the node's lease was not renewed in time"
    if slot is not None and slot.is_leaving:
        if slot.retiring_at_us:
            return "it was no longer needed"
        return "it was dedicated to an execution that has ended or moved"
    if slot is not None and slot.is_drain_overdue:
        return "the node killed it because its executions did not stop by the drain deadline"
    if exit_code < 0:
        return "it crashed or received a signal from outside this node"
    return "it exited by itself; its own log lines before this one give the reason"
