"""Choose which waiting executions to let through connection gates in this planning pass.

A connection gate combines a circuit breaker, a rate limit and a concurrency limit. The cluster's
gate rules determine how many executions may pass, and the state machine checks that again.

Invariant: executions pass in acceptance order. One is overtaken only if it could not start anyway.
"""

import heapq
from collections.abc import Iterator
from itertools import islice

from molecule.cluster import gates, queues, transitions
from molecule.cluster.connection import Connection
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.wire.v1 import commands_pb2 as wire


def releases(
    state: ClusterState, *, time_ms: int, limits: Limits
) -> Iterator[wire.ReleaseExecution]:
    """Yield commands that release waiting executions, up to a limit for each gate."""
    for connection in state.connections.values():
        if connection.waiting:
            yield from _of_connection(state, connection, time_ms=time_ms, limits=limits)


def _of_connection(
    state: ClusterState, connection: Connection, *, time_ms: int, limits: Limits
) -> Iterator[wire.ReleaseExecution]:
    places = gates.room(state, connection, time_ms=time_ms)
    seen_max = limits.gate_waiting_seen_per_round_max
    lines = [
        line
        for process, line in connection.lines.items()
        if not queues.is_paused(state, connection.environment, process)
    ]
    for _, execution_id in islice(heapq.merge(*lines), seen_max):
        if places <= 0:
            return
        execution = state.executions[execution_id]
        if transitions.doubt_ends_ms(state, execution) > time_ms:
            continue
        places -= 1
        progress = execution.progress
        yield wire.ReleaseExecution(
            epoch=state.epoch,
            execution=execution_id,
            wait_number=progress.wait_number if progress is not None else 0,
        )
