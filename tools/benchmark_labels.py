"""Display labels of the benchmark figures.

A figure's name identifies it in stored result files and must not change. Its label can.
"""

from typing import Final

_LARGE_FILE: Final = "a CSV of 2 GB through three nodes, worker killed in the middle"
_LABELS: Final = {
    "one idempotent step, committed with the end": "one idempotent step",
    "one idempotent step and its checkpoint, 128 callers": "one step plus checkpoint",
    "leader's node killed, next accepted submission": "leader killed, submissions resume",
    "leader's node killed, its work runs elsewhere": "leader killed, work moves",
    "another node killed, its work runs elsewhere": "follower killed, work moves",
    "a node process killed, its work runs elsewhere": "node process killed, work moves",
    "backlog accepted, batches of 100 with keys": "accepting the backlog",
    "node process of a voter, PSS, largest": "node process memory (PSS)",
    "a voter killed and started again, ready": "voter restart",
    "10 of 1,000 keys free, part of an empty cluster's rate": "relative rate, 10 keys released",
    "all keys free, part of an empty cluster's rate": "relative rate, all keys released",
    "slowest tenth of the drain, part of that rate": "relative rate, slowest tenth",
    "last tenth of the drain, part of that rate": "relative rate, last tenth",
    "processor time per execution drained, part of an empty cluster's": "relative CPU time",
    "drain, first to last": "draining the backlog",
    "stalls of a node's loop over 50 ms": "event loop stalls over 50 ms",
    "three idle nodes with a worker each, sum of PSS": "total idle memory (PSS)",
    "three idle nodes, CPU": "total idle CPU",
    "a map of ten fields, per core of a worker": "ten-field `map`, per core",
    "foreach over 100,000 documents: memory grows by": "100,000-document `foreach`, memory growth",
    "that foreach, a checkpoint for each ten": "`foreach`, checkpoint every ten documents",
    "a CSV of 2 GB, worker killed in the middle: most memory": "2 GB CSV, peak memory",
    "that CSV, per core of a worker": "2 GB CSV, per core",
    f"{_LARGE_FILE}: most memory of a worker": "2 GB CSV, peak worker memory",
    f"{_LARGE_FILE}: most memory of a node process": "2 GB CSV, peak node process memory",
    "that CSV, first to last": "2 GB CSV, throughput",
    "a CSV of 27,004 flights into PostgreSQL, upsert, exactly once: all new": "upsert, new rows",
    "a CSV of 27,004 flights into PostgreSQL, upsert, exactly once: all there": (
        "upsert, existing rows"
    ),
    "that, for each second of a processor of all of them": "upsert, per CPU second",
    "messages of RabbitMQ, each an execution": "RabbitMQ trigger",
    "that, part of the rate of batches just before": "RabbitMQ trigger, relative to batches",
    "a small execution that has ended, on the disk of each voter": "disk per execution and voter",
    "the log of a voter meanwhile": "log size per voter",
}


def label(name: str) -> str:
    """Return the label of a figure, or its name if it has no label."""
    return _LABELS.get(name, name)
