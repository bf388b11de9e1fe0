"""The time and memory to plan the repair of many failed executions, on the leader.

The failures are copies of two real ones: a refused `POST` and a refused `PUT`.
"""

import time
from typing import Final

import orjson

from molecule.cli.client.polling import poll_until
from molecule.model.naming.execution_ids import make_id
from molecule.model.runtime.failures.failed_steps import RESUME_SLOT
from molecule.storage.row_types import Batch
from molecule.storage.state_store import StateStore
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.depth.workload import shared_store
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.processes import ENVIRONMENT

TIME: Final = Goal("repair-plan", "planning the repair of 100,000 failed executions", "s", 10)
MEMORY: Final = Goal("repair-plan", "memory that this adds to the leader's processes", "MB", 200)

_STEPS: Final = """steps:
  - {id: send, type: http.request, connection: target, method: %s, path: "/missing/${id}"}
"""
_BATCH: Final = 2_000


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    count = 10_000 if scale.is_quick else 100_000
    failed = await _fail_twice(site)
    async with shared_store(site, await site.leader()) as store:
        for number, name in enumerate(failed):
            await copy(store, name, range(2 + number, count, 2))
    leader = await site.leader()
    pids, incarnations = site.pids(leader), await _incarnations(site, leader)
    for pid in pids:
        machine.reset_peak(pid)
    before_mb, started_s = sum(map(machine.peak_mb, pids)), time.perf_counter()
    async with site.undisturbed():
        body = {"action": "repair", "filter": {"environment": ENVIRONMENT}, "plan": True}
        plan = await site.post(leader, "/bulk-actions", body)
        seconds = time.perf_counter() - started_s
    resumed = sum(int(line.split()[0]) for line in plan["effects"] if "to resume" in line)
    if resumed != count or await _incarnations(site, leader) != incarnations:
        raise Disturbed(f"the plan is incomplete, or a node lost its lease: {plan['effects']}")
    figures.note(TIME, seconds, failed=count, plan=plan["effects"])
    figures.note(MEMORY, sum(map(machine.peak_mb, pids)) - before_mb)


async def _incarnations(site: BenchCluster, node: str) -> dict[str, int]:
    return {one["id"]: one["incarnation"] for one in (await site.status(site.nodes[node]))["nodes"]}


async def _fail_twice(site: BenchCluster) -> list[str]:
    processes = {"pay": _STEPS % "POST", "mirror": _STEPS % "PUT"}
    await site.apply(processes)
    node = await site.leader()
    for name in processes:
        await site.post(node, "/executions", {"process": name, "input": {"id": 1}})

    async def failed() -> list[str] | None:
        items = (await site.send("GET", node, "/executions", state="FAILED"))["items"]
        return [one["id"] for one in items] if len(items) == len(processes) else None

    return await poll_until(failed, what="both executions to fail", within_s=60)


async def copy(store: StateStore, name: str, numbers: range) -> None:
    """Store a copy of a failed execution for each number, with its timeline and documents."""
    row, events = await store.history_one(name), await store.timeline(name, limit=100)
    payloads = (await store.payloads([(name, "input"), (name, RESUME_SLOT)])).values()
    view = orjson.loads(row.body)
    for start in range(0, len(numbers), _BATCH):
        names = {make_id(row.submitted_at_ms, n): n for n in numbers[start : start + _BATCH]}
        bodies = {new: view | {"id": new, "origin": new, "serial": n} for new, n in names.items()}
        batch = Batch(
            mark=store.mark,
            history=tuple(
                row._replace(execution=new, body=orjson.dumps(bodies[new])) for new in names
            ),
            timeline=tuple(one._replace(execution=new) for new in names for one in events),
            payloads=tuple(one._replace(execution=new) for new in names for one in payloads),
        )
        store.stage(batch)
        await store.flush()
