"""Read the final state of executions, nodes and counters from every address.

Only observations are recorded, never conclusions.

Invariant: the reads finish in bounded time even if an execution is stuck or a node is unresponsive,
because the checker needs to see exactly those cases.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final

from molecule.chaos.cluster_client import ClusterClient, ExecutionStatus
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import (
    CONSERVATION_TERMS,
    Books,
    Ending,
    KeyRead,
    NodeSeen,
    NotFound,
    Probed,
)
from molecule.model.runtime.execution_states import ACTIVE

ENDED_WITHIN_S: Final = 120.0
_CONCURRENCY: Final = 8
_POLL_S: Final = 0.2
_PROBE_WITHIN_S: Final = 60.0
_TRIES_LATE: Final = 5
"""Number of attempts for an address that is still unresponsive after the deadline."""


async def read_all(
    cluster: ClusterClient,
    recorder: HistoryRecorder,
    nodes: tuple[str, ...],
    *,
    ended_within_s: float,
) -> None:
    """Query the cluster at the end of a chaos run and add the responses to the history.

    The queries cover readiness, node status, execution states, the executions of each idempotency
    key, and the conservation counters.
    """
    for url in cluster.urls:
        answered = await becomes_ready(cluster, url, within_s=_PROBE_WITHIN_S)
        recorder.add(Probed, node=url, answered=answered)
    await _record_nodes(cluster, recorder, nodes)
    history = recorder.history()
    executions = sorted(history.acknowledged_executions)
    keys = dict.fromkeys(submit.idempotency_key for submit, _ in history.submissions)
    # Query only nodes that are ready: a partitioned node still responds, but with stale data.
    answering = tuple(probe.node for probe in history.each(Probed) if probe.answered)
    deadline_s = time.monotonic() + ended_within_s
    for url in answering:
        await record_endings(cluster, recorder, url, executions, deadline_s=deadline_s)
    if answering:
        await _record_keys(ClusterClient(answering, cluster.http), recorder, keys)
    for url in answering:
        counters = await _conservation_counters(cluster, url)
        if counters is not None:
            recorder.add(Books, node=url, **counters)


async def becomes_ready(cluster: ClusterClient, url: str, *, within_s: float) -> bool:
    """Return whether an address is ready or becomes ready within `within_s` seconds."""
    end_s = time.monotonic() + within_s
    while not await cluster.is_ready(url):
        if time.monotonic() > end_s:
            return False
        await asyncio.sleep(_POLL_S)
    return True


async def _record_nodes(
    cluster: ClusterClient, recorder: HistoryRecorder, nodes: tuple[str, ...]
) -> None:
    """Record whether each initial node is up; a node that left the cluster counts as down."""
    rows = await _retry(lambda: _rows_if_all_up(cluster, nodes)) or await cluster.nodes()
    for node in nodes:
        if node in rows:
            recorder.add(NodeSeen, node=node, up=rows[node].get("up") is True)
        elif rows:
            recorder.add(NodeSeen, node=node, up=False)


async def _rows_if_all_up(cluster: ClusterClient, nodes: tuple[str, ...]) -> dict[str, Any] | None:
    rows = await cluster.nodes()
    return rows if all(rows.get(node, {}).get("up") is True for node in nodes) else None


async def record_endings(
    cluster: ClusterClient,
    recorder: HistoryRecorder,
    url: str,
    executions: Iterable[str],
    *,
    deadline_s: float,
) -> None:
    """Record the state of each execution at `url`; stop if the address stops responding."""
    is_unresponsive = False

    async def record_final_state(execution: str) -> None:
        nonlocal is_unresponsive
        status = (
            None
            if is_unresponsive
            else await _poll_final_state(cluster, url, execution, deadline_s)
        )
        if status is None:
            is_unresponsive = True
        elif status.state is None:
            recorder.add(NotFound, node=url, execution=execution)
        else:
            recorder.add(
                Ending, node=url, execution=execution, state=status.state, reason=status.reason
            )

    await _await_all(record_final_state(execution) for execution in executions)


async def _poll_final_state(
    cluster: ClusterClient, url: str, execution: str, deadline_s: float
) -> ExecutionStatus | None:
    """Poll an execution until it is no longer active or the deadline passes.

    Returns the last reported state, or None if the address never responded.
    """
    status: ExecutionStatus | None = None
    tries = 0
    while True:
        status = await cluster.execution_status(url, execution) or status
        if status is not None and status.state is not None and status.state not in ACTIVE:
            return status
        if time.monotonic() > deadline_s:
            tries += 1
            if status is not None or tries == _TRIES_LATE:
                return status
        await asyncio.sleep(_POLL_S)


async def _record_keys(
    cluster: ClusterClient, recorder: HistoryRecorder, keys: Iterable[str]
) -> None:
    """Record the executions of each idempotency key; stop if no address responds."""
    is_unresponsive = False

    async def key(idempotency_key: str) -> None:
        nonlocal is_unresponsive
        if is_unresponsive:
            return
        page = await _retry(lambda: cluster.get_from_any("/api/v1/executions", key=idempotency_key))
        if page is None:
            is_unresponsive = True
        elif isinstance(page.get("items"), list):
            names = tuple(str(row["id"]) for row in page["items"] if _has_id(row))
            recorder.add(KeyRead, idempotency_key=idempotency_key, executions=names)

    await _await_all(key(idempotency_key) for idempotency_key in keys)


async def _conservation_counters(cluster: ClusterClient, url: str) -> dict[str, int] | None:
    """Return a node's counts of accepted, open and ended executions, or None if one is missing."""
    status = await _retry(lambda: cluster.get(url, "/api/v1/cluster"))
    counters = (status or {}).get("conservation")
    names = ("accepted", *CONSERVATION_TERMS)
    if not isinstance(counters, dict) or not all(
        isinstance(counters.get(name), int) for name in names
    ):
        return None
    return {name: counters[name] for name in names}


async def _retry(request: Callable[[], Awaitable[Any]], *, tries: int = 50) -> Any:
    """Retry a request until it returns a value; return None after `tries` attempts."""
    for _ in range(tries):
        response = await request()
        if response is not None:
            return response
        await asyncio.sleep(_POLL_S)
    return None


async def _await_all(requests: Iterable[Awaitable[None]]) -> None:
    """Await all requests with limited concurrency."""
    waiting = iter(requests)

    async def drain() -> None:
        for request in waiting:
            await request

    async with asyncio.TaskGroup() as group:
        for _ in range(_CONCURRENCY):
            group.create_task(drain())


def _has_id(row: Any) -> bool:
    return isinstance(row, dict) and "id" in row
