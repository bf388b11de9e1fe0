"""Read the final state of executions, nodes and counters from every address.

Only observations are recorded, never conclusions.

Invariant: the reads finish in bounded time even if an execution is stuck or a node is unresponsive,
because the checker needs to see exactly those cases.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final

from molecule.chaos.asking import Site, Told
from molecule.chaos.history import History, Recording
from molecule.chaos.records import SIDES, Books, Ending, KeyRead, NodeSeen, Probed
from molecule.model.execution import ACTIVE

ENDED_WITHIN_S: Final = 120.0
_AT_ONCE: Final = 8
_LOOK_S: Final = 0.2
_PROBE_WITHIN_S: Final = 60.0
_TRIES_LATE: Final = 5
"""Number of attempts for an address that is still unresponsive after the deadline."""


async def read_all(
    site: Site, recording: Recording, nodes: tuple[str, ...], *, ended_within_s: float
) -> None:
    """Record readiness, node status, execution states, key lookups and counters."""
    for url in site.urls:
        answered = await takes_work(site, url, within_s=_PROBE_WITHIN_S)
        recording.add(Probed, url=url, answered=answered)
    await _nodes(site, recording, nodes)
    history = History(recording.records)
    executions = sorted(set().union(*history.acknowledged.values()))
    keys = dict.fromkeys(one.invoked.idempotency_key for one in history.operations)
    # Query only nodes that are ready: a partitioned node still responds, but with stale data.
    answering = tuple(probe.url for probe in history.each(Probed) if probe.answered)
    deadline_s = time.monotonic() + ended_within_s
    for url in answering:
        await _endings(site, recording, url, executions, deadline_s=deadline_s)
    if answering:
        await _keys(Site(answering, site.http), recording, keys)
    for url in answering:
        law = await _law(site, url)
        if law is not None:
            recording.add(Books, url=url, **law)


async def takes_work(site: Site, url: str, *, within_s: float) -> bool:
    """Return whether an address is ready or becomes ready within `within_s` seconds."""
    end_s = time.monotonic() + within_s
    while not await site.is_ready(url):
        if time.monotonic() > end_s:
            return False
        await asyncio.sleep(_LOOK_S)
    return True


async def _nodes(site: Site, recording: Recording, nodes: tuple[str, ...]) -> None:
    """Record whether each initial node is up; a node that left the cluster counts as down."""
    rows = await _insisted(lambda: _rows_up(site, nodes)) or await site.nodes()
    for node in nodes:
        if node in rows:
            recording.add(NodeSeen, node=node, up=rows[node].get("up") is True)
        elif rows:
            recording.add(NodeSeen, node=node, up=False)


async def _rows_up(site: Site, nodes: tuple[str, ...]) -> dict[str, Any] | None:
    rows = await site.nodes()
    return rows if all(rows.get(node, {}).get("up") is True for node in nodes) else None


async def _endings(
    site: Site, recording: Recording, url: str, executions: Iterable[str], *, deadline_s: float
) -> None:
    """Record the state of each execution at `url`; stop if the address stops responding."""
    is_silent = False

    async def ending(execution: str) -> None:
        nonlocal is_silent
        found = None if is_silent else await _ended(site, url, execution, deadline_s)
        if found is None:
            is_silent = True
        else:
            recording.add(
                Ending, url=url, execution=execution, state=found.state, reason=found.reason
            )

    await _each(ending(execution) for execution in executions)


async def _ended(site: Site, url: str, execution: str, deadline_s: float) -> Told | None:
    """Poll an execution until it is no longer active or the deadline passes.

    Returns the last reported state, or None if the address never responded.
    """
    found: Told | None = None
    tries = 0
    while True:
        found = await site.ending(url, execution) or found
        if found is not None and found.state is not None and found.state not in ACTIVE:
            return found
        if time.monotonic() > deadline_s:
            tries += 1
            if found is not None or tries == _TRIES_LATE:
                return found
        await asyncio.sleep(_LOOK_S)


async def _keys(site: Site, recording: Recording, keys: Iterable[str]) -> None:
    """Record the executions of each idempotency key; stop if no address responds."""
    is_silent = False

    async def key(named: str) -> None:
        nonlocal is_silent
        if is_silent:
            return
        found = await _insisted(lambda: site.first("/api/v1/executions", key=named))
        if found is None:
            is_silent = True
        elif isinstance(found.get("items"), list):
            names = tuple(str(row["id"]) for row in found["items"] if _has_id(row))
            recording.add(KeyRead, idempotency_key=named, executions=names)

    await _each(key(named) for named in keys)


async def _law(site: Site, url: str) -> dict[str, int] | None:
    """Return the conservation counters at `url`, or None if any of them is missing."""
    status = await _insisted(lambda: site.get(url, "/api/v1/cluster"))
    law = (status or {}).get("conservation")
    names = ("accepted", *SIDES)
    if not isinstance(law, dict) or not all(isinstance(law.get(name), int) for name in names):
        return None
    return {name: law[name] for name in names}


async def _insisted(ask: Callable[[], Awaitable[Any]], *, tries: int = 50) -> Any:
    """Retry a request until it returns a value; return None after `tries` attempts."""
    for _ in range(tries):
        found = await ask()
        if found is not None:
            return found
        await asyncio.sleep(_LOOK_S)
    return None


async def _each(asked: Iterable[Awaitable[None]]) -> None:
    """Await all requests with limited concurrency."""
    waiting = iter(asked)

    async def one_after_the_other() -> None:
        for each in waiting:
            await each

    async with asyncio.TaskGroup() as group:
        for _ in range(_AT_ONCE):
            group.create_task(one_after_the_other())


def _has_id(row: Any) -> bool:
    return isinstance(row, dict) and "id" in row
