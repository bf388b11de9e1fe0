"""A file larger than memory on a three-node cluster, with the worker killed halfway.

The middle row calls the target, which blocks it, so the kill happens at that row on any machine.
Memory is each process's peak, as reported by the kernel.
"""

import asyncio
import json
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any, Final

from molecule.cli.client.polling import poll_until
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.documents import write_flights
from tests.bench.figures import Figures, Goal, Scale

_WHAT: Final = "a CSV of 2 GB through three nodes, worker killed in the middle"
WORKER: Final = Goal("large-file", f"{_WHAT}: most memory of a worker", "MB", 300)
NODE: Final = Goal("large-file", f"{_WHAT}: most memory of a node process", "MB", 300)
RATE: Final = Goal("large-file", "that CSV, first to last", "MB/s")

_ENVIRONMENT: Final = "files"
_HALF: Final = "half"
_WITHIN_S: Final = 3_600.0
_STEPS: Final = f"""molecule: 2
process: load
owner: bench@example.com
trigger: {{type: manual}}
steps:
  - id: read
    type: file.read
    connection: inbox
    path: "${{name}}"
    format: bytes
    large: true
    timeout: 30m
  - {{id: rows, type: split, format: csv}}
  - id: each
    type: foreach
    size: 500
    pass_output: false
    steps:
      - id: ask
        type: http.request
        connection: target
        path: /held/{_HALF}
        when: carrier = "MIDDLE"
        output: keep
        timeout: 120s
      - {{id: make, type: map, to: {{flight: carrier & number, minutes: $number(delay)}}}}
      - {{id: all, type: combine, format: csv}}
      - {{id: touch, type: bench.touch, connection: nothing}}
"""


@dataclass(frozen=True, slots=True)
class _ProcessUsage:
    role: str
    peak_mb: float
    cpu_s: float
    """CPU seconds since the process started."""


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Process the file in one execution."""
    size_mb = 100 if scale.is_quick else 2_000
    await asyncio.to_thread(write_flights, site.folder / "flights.csv", size_mb)
    node = await site.leader()
    await _apply(site, node)
    seen: dict[int, _ProcessUsage] = {}
    began = time.monotonic()
    body = {"process": "load", "environment": _ENVIRONMENT, "input": {"name": "flights.csv"}}
    execution = (await site.post(node, "/executions", body))["execution"]
    watch = asyncio.create_task(_watch(site, seen))
    try:
        await site.target.calls([_HALF], 1, within_s=_WITHIN_S)
        shown = await _show(site, node, execution)
        halfway_s = time.monotonic() - began
        site.kill_role(shown["node"], "worker")
        site.target.release(_HALF)

        async def ended() -> dict[str, Any] | None:
            shown = await _show(site, node, execution)
            return shown if shown["state"] in TERMINAL | PARKED else None

        shown = await poll_until(
            ended, what="the file to be processed", within_s=_WITHIN_S, pause_s=1.0
        )
    finally:
        watch.cancel()
    if shown["state"] != "COMPLETED":
        raise Disturbed(f"the execution ended as {shown['state']}: {shown}")
    seconds = time.monotonic() - began
    most, cpu_s = dict.fromkeys(machine.ROLES.values(), 0.0), Counter[str]()
    for each in seen.values():
        most[each.role] = max(most[each.role], each.peak_mb)
        cpu_s[each.role] += round(each.cpu_s)
    figures.note(WORKER, most["worker"], halfway_s=round(halfway_s))
    figures.note(NODE, most["node"], gateway_mb=round(most["gateway"]))
    figures.note(RATE, size_mb / seconds, cpu_s=dict(cpu_s))


async def _watch(site: BenchCluster, seen: dict[int, _ProcessUsage]) -> None:
    """Sample each process's usage continuously, to include processes that exit during the run."""
    while True:
        for pid, role in site.pids().items():
            peak_mb = machine.peak_mb(pid)
            if peak_mb and role in machine.ROLES.values():
                seen[pid] = _ProcessUsage(role, peak_mb, machine.cpu_seconds({pid: role})[role])
        await asyncio.sleep(0.5)


async def _show(site: BenchCluster, node: str, execution: str) -> dict[str, Any]:
    answer = await site.get(node, f"/api/v1/executions/{execution}")
    shown: dict[str, Any] = answer.json()
    return shown


async def _apply(site: BenchCluster, node: str) -> None:
    roots = {"inbox": {"root": str(site.folder)}, "target": {"base_url": site.target.url}}
    files = {
        "processes/load.yaml": _STEPS,
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "connections/nothing.yaml": "connection: nothing\nconnector: bench\n",
        f"environments/{_ENVIRONMENT}.yaml": json.dumps(
            {"environment": _ENVIRONMENT, "connections": roots}
        ),
    }
    await site.post(node, "/apply", {"files": files}, environment=_ENVIRONMENT)
