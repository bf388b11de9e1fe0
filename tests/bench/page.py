"""Format benchmark results for the terminal and for docs/reference/performance.md."""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from tests.tidy.source import ROOT

RESULTS: Final = ROOT / "docs" / "reference"
_VERDICTS: Final = {True: "met", False: "missed", None: ""}
# Row labels by the figure's name in the result files. Other figures appear under that name.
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


def lines(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield one terminal line per figure."""
    for each in result["figures"]:
        yield (
            f"{each['workload']} {each['name']:58} {each['median']:>9,} {each['unit']:13}"
            f" {each['goal']:32} {_VERDICTS[each['met']]}"
        )


def performance(name: str = "performance") -> str:
    """Return the generated section for the committed result file `name`."""
    return table(json.loads((RESULTS / f"{name}.json").read_text(encoding="utf-8")))


def table(result: Mapping[str, Any]) -> str:
    """Return Markdown that describes the machine and compares each figure with its goal."""
    machine = result["machine"]
    caption = (
        f"{result['taken']}, commit {machine['commit']}: {machine['cores']} cores of "
        f"{machine['model']}, {machine['memory_gb']} GB, Linux {machine['kernel']}, Python "
        f"{machine['python']}, initial load average {result['load_average_before']}."
    )
    if result["quick"]:
        caption += " Shortened workloads, for a comparison only."
    client_shares = [
        note["client_cpu_share"]
        for figure in result["figures"]
        for note in figure["notes"][:1]
        if "client_cpu_share" in note
    ]
    if client_shares:
        caption += f" The client used up to {max(client_shares):.0%} of the CPU time."
    rows = ["| Figure | Median (runs) | Goal |", "|---|---|---|"]
    for figure in result["figures"]:
        label = _LABELS.get(figure["name"], figure["name"])
        goal = f"{figure['goal']}: {_VERDICTS[figure['met']]} " if figure["goal"] else ""
        rows.append(
            f"| {figure['workload']}: {label} "
            f"| {figure['median']:,} {figure['unit']} ({len(figure['runs'])}) | {goal}|"
        )
    return "\n".join([caption, "", *rows])
