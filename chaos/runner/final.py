"""Read the final state from the API of every node after the faults have stopped.

Only observations are recorded, never conclusions.

Invariant: nothing that was read while work was in progress is recorded, because the responses of
different nodes are compared. A stale worker command or an abandoned submission can still arrive, so
inconsistent reads are retried for a while.
"""

import asyncio
import zlib
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final, TypeVar

from chaos import records as r
from chaos.runner.recording import Recording
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until
from molecule.model.execution import ExecutionState

DRAINED_WITHIN_S: Final = 180.0
_AT_ONCE: Final = 6
_PAGE: Final = "500"
_TRIES: Final = 20
_COMPARED_AGAIN_MAX: Final = 100
"""The total number of retries for timelines on which two nodes disagree."""
_PAUSE_S: Final = 0.2
_T = TypeVar("_T")


async def drained(site: Site) -> bool:
    """Wait until no node has active executions; return False on timeout."""

    async def look() -> bool | None:
        for node in site.nodes:
            status = await site.get(node, "/api/v1/cluster", fresh="true")
            if status is None or status["conservation"]["active"]:
                return None
        return True

    try:
        return await until(look, what="the backlog to drain", within_s=DRAINED_WITHIN_S)
    except NotInTime:
        return False


class Silent(Exception):
    """A node did not respond to any retry. The run still continues to its result."""


async def read_all(site: Site, recording: Recording) -> None:
    """Record the probes, execution states, counters and timelines of all responding nodes."""
    executions: set[str] = set()
    answering: list[str] = []
    for node in site.nodes:
        try:
            executions.update(await _node(site, node, recording))
            answering.append(node)
        except* Silent:
            recording.add(r.Probed, node=node, answered=False)
    await _timelines(site, recording, sorted(executions), nodes=answering)


async def _node(site: Site, node: str, recording: Recording) -> list[str]:
    """Record one node's probe, counters and execution states; return the execution IDs."""
    for _ in range(_TRIES):
        law = await _law(site, node)
        shown = await _pages(site, node, "/api/v1/executions")
        if not law["active"] and await _law(site, node) == law:
            break
        await asyncio.sleep(_PAUSE_S)
    recording.add(r.Probed, node=node, answered=True, backlog=law["active"])
    recording.add(
        r.Books, node=node, **{name: law[name] for name in r.Books.model_fields if name in law}
    )
    for one in shown:
        recording.add(r.Ending, **_ending(node, one))
    return [one["id"] for one in shown]


async def _law(site: Site, node: str) -> dict[str, int]:
    """Return a node's conservation counters, including everything committed so far."""
    status = await _insisted(partial(site.get, node, "/api/v1/cluster", fresh="true"))
    law: dict[str, int] = status["conservation"]
    return law


def _ending(node: str, shown: dict[str, Any]) -> dict[str, Any]:
    key = shown["idempotency_key"]
    schedule, _, nominal = key.rpartition("/schedule/")
    return {
        "node": node,
        "execution": shown["id"],
        "process": shown["process"],
        "state": ExecutionState(shown["state"]),
        "reason": shown["reason"],
        "idempotency_key": key,
        "order_key": shown["concurrency_key"],
        "origin": shown["origin"],
        "schedule": schedule,
        "nominal_at_ms": int(nominal) if schedule else None,
    }


async def _timelines(
    site: Site, recording: Recording, executions: list[str], *, nodes: list[str]
) -> None:
    """Record each execution's timeline from two nodes, for comparison."""
    left = _COMPARED_AGAIN_MAX

    async def rows_of(node: str, execution: str) -> list[dict[str, Any]] | None:
        try:
            return await _pages(site, node, f"/api/v1/executions/{execution}/timeline")
        except Silent:
            return None

    async def read(execution: str) -> None:
        nonlocal left
        first = zlib.crc32(execution.encode()) % len(nodes)
        asked = {nodes[first], nodes[first - 1]}
        while True:
            told = {node: await rows_of(node, execution) for node in asked}
            one, other = told[nodes[first]], told[nodes[first - 1]]
            # One node may not have applied the latest entries yet. The retry budget is shared, so
            # that a permanent difference does not delay every execution.
            if one == other or one is None or other is None or not left:
                break
            left -= 1
            await asyncio.sleep(_PAUSE_S)
        for node, rows in told.items():
            if rows is None:
                recording.add(r.Probed, node=node, answered=False)
                continue
            recording.add(
                r.Timeline,
                node=node,
                execution=execution,
                rows=tuple(
                    r.TimelineRow(
                        **{name: row[name] for name in r.TimelineRow.model_fields if name in row}
                    )
                    for row in rows
                ),
            )

    await _each(executions, read)


async def _pages(site: Site, node: str, path: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = []
    cursor = ""
    while True:
        query = {"limit": _PAGE, **({"cursor": cursor} if cursor else {})}
        page = await _insisted(partial(site.get, node, path, **query))
        found += page["items"]
        cursor = page["next"] or ""
        if not cursor:
            return found


async def _insisted(ask: Callable[[], Awaitable[Any]]) -> Any:
    """Retry a request until it returns a value; raise `Unresponsive` if it never does."""
    for _ in range(_TRIES):
        told = await ask()
        if told is not None:
            return told
        await asyncio.sleep(_PAUSE_S)
    raise Silent


async def _each(items: list[str], do: Callable[[str], Awaitable[_T]]) -> list[_T]:
    """Apply `do` to the items with limited concurrency and return the results in order."""
    gate = asyncio.Semaphore(_AT_ONCE)

    async def one(item: str) -> _T:
        async with gate:
            return await do(item)

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(one(item)) for item in items]
    return [task.result() for task in tasks]
