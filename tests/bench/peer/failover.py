"""The time from killing a whole node until every execution in flight has returned its result."""

import asyncio
import itertools
import time
from typing import Final

import aiohttp

from tests.bench import machine
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal
from tests.bench.peer.client import Call
from tests.bench.peer.system import System
from tests.bench.target import Target

FAILOVER: Final = Goal("map-and-calls", "whole node killed, idempotent work in flight done", "ms")

_EXECUTIONS: Final = 48
_WITHIN_S: Final = 45.0
_RETRY_PAUSE_S: Final = 0.02


async def measure(system: System, target: Target, figures: Figures) -> None:
    """Block executions at the target, kill a node, release them and wait for their results."""
    names = [f"interrupted{number}" for number in range(_EXECUTIONS)]
    calls = [system.call("interrupted", {"name": name}) for name in names]
    kill = await system.killer()
    async with (
        asyncio.timeout(_WITHIN_S),
        calls[0].session() as session,
        asyncio.TaskGroup() as group,
    ):
        for number, (name, call) in enumerate(zip(names, calls, strict=True)):
            group.create_task(_wait_for_result(session, call, name, first_node=number))
        await target.calls(names, 1, within_s=_WITHIN_S)
        killed = time.monotonic()
        kill()
        for name in names:
            target.release(name)
    elapsed_ms = (time.monotonic() - killed) * 1_000
    repeated = sum(target.arrived[name][-1] > killed for name in names)
    if not repeated:
        raise Disturbed(f"the killed node was running none of {_EXECUTIONS} executions")
    figures.note(FAILOVER, elapsed_ms, repeated_calls=repeated, load_average=machine.load_average())


async def _wait_for_result(
    session: aiohttp.ClientSession, call: Call, name: str, *, first_node: int
) -> None:
    """Submit one execution. After a failure, resend it to the next node with the same key."""
    headers = {"idempotency-key": name}
    for url in itertools.islice(itertools.cycle(call.urls), first_node, None):
        try:
            async with session.post(url, json=call.body, headers=headers) as response:
                status, text = response.status, await response.text()
        except aiohttp.ClientError:
            pass
        else:
            if status == 200 and all(each in text for each in call.expected):
                return
            if status not in (202, 429) and status < 500:
                raise Disturbed(f"{name}: {status} {text[:500]}")
        await asyncio.sleep(_RETRY_PAUSE_S)
