"""Failover time, for new submissions and for running executions.

Each sample is one `kill -9` in a healthy cluster. The death of a whole node must be detected by
timeout, because its supervisor dies too. If only the node process dies, its supervisor reports it.
"""

import asyncio
import itertools
import json
import ssl
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale
from tests.bench.https import Caller, post

_HELD: Final = 6
_WITHIN_S: Final = 30.0
_names = itertools.count(1)

ACCEPTED: Final = Goal(
    "failover", "leader's node killed, next accepted submission", "ms", 300, worst=1_000
)
LEADERS_WORK: Final = Goal(
    "failover", "leader's node killed, its work runs elsewhere", "ms", worst=5_500
)
NODES_WORK: Final = Goal(
    "failover", "another node killed, its work runs elsewhere", "ms", worst=4_000
)
KNOWN_DEAD: Final = Goal(
    "failover", "a node process killed, its work runs elsewhere", "ms", 500, worst=2_000
)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Inject each kind of failure `scale.kills` times."""
    for _ in range(scale.kills):
        await _measure_leader_failover(site, figures)
    for _ in range(scale.kills):
        victim = (await site.followers())[0]
        _, moved_ms = await _measure_failover(site, victim, partial(site.kill, victim))
        figures.note(NODES_WORK, moved_ms, load_average=machine.load_average())
    for _ in range(scale.kills):
        victim = (await site.followers())[0]
        _, moved_ms = await _measure_failover(
            site, victim, partial(site.kill_role, victim, "node"), is_whole=False
        )
        figures.note(KNOWN_DEAD, moved_ms, load_average=machine.load_average())


async def _measure_leader_failover(site: BenchCluster, figures: Figures) -> None:
    leader, survivor = await site.leader(), (await site.followers())[0]
    context = ssl.create_default_context(cafile=str(site.local.files.ca))
    address = site.nodes[survivor].http
    caller = await Caller.connect(address, context)
    body = json.dumps({"process": "noop", "input": {}}).encode()
    request = post("/api/v1/executions", body, address=address, token=site.local.files.token)
    asked: list[asyncio.Task[float]] = []

    async def accepted() -> float:
        status, answer = await caller.call(request)
        if status != 202:
            raise Disturbed(f"{status}: {answer[:300]!r}")
        return time.monotonic()

    def strike() -> None:
        site.kill(leader)
        asked.append(asyncio.ensure_future(accepted()))

    began, moved_ms = await _measure_failover(site, leader, strike)
    accepted_ms = (await asked[0] - began) * 1_000
    await caller.close()
    figures.note(ACCEPTED, accepted_ms, load_average=machine.load_average())
    figures.note(LEADERS_WORK, moved_ms, load_average=machine.load_average())


async def _measure_failover(
    site: BenchCluster, victim: str, strike: Callable[[], None], *, is_whole: bool = True
) -> tuple[float, float]:
    """Return the time of the kill and the milliseconds until the victim's work has moved."""
    names, mine = await _submit_blocked_work(site, victim)
    began = time.monotonic()
    strike()
    moved = await site.target.calls(mine, 2, within_s=_WITHIN_S)
    for name in names:
        site.target.release(name)
    if is_whole:
        await site.until_gone(victim)
    await site.until_calm()
    return began, (moved - began) * 1_000


async def _submit_blocked_work(site: BenchCluster, victim: str) -> tuple[list[str], list[str]]:
    """Submit executions that block at the target. Return all names and those on the victim."""
    names = [f"held{next(_names)}" for _ in range(_HELD)]
    executions = {}
    for name in names:
        body = {"process": "held", "input": {"name": name}}
        answer = await site.post(victim, "/executions", body)
        executions[name] = answer["execution"]
    await site.target.calls(names, 1, within_s=_WITHIN_S)
    mine = []
    for name, execution in executions.items():
        shown = (await site.get(victim, f"/api/v1/executions/{execution}")).json()
        if shown["node"] == victim:
            mine.append(name)
    if not mine:
        raise Disturbed(f"none of {len(names)} executions was assigned to {victim}")
    return names, mine
