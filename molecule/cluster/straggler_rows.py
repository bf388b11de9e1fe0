"""Encode and decode the rows of stragglers: finished executions that may still be running."""

from molecule.cluster import stragglers
from molecule.cluster.concurrency import KeyName, Straggler
from molecule.cluster.state import ClusterState
from molecule.model.ids import ExecutionId, NodeId, ProcessName, Token
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a straggler; return None if it no longer blocks its key."""
    late = state.stragglers.get(ExecutionId(key))
    if late is None:
        return None
    return state_pb2.StragglerRow(
        execution=late.execution,
        environment=late.key.environment,
        process=late.key.process,
        concurrency_key=late.key.key,
        token=late.token,
        node=late.node,
        until_ms=late.until_ms,
        ended_at_ms=late.ended_at_ms,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a straggler from its row and add it to the indexes."""
    row = state_pb2.StragglerRow.FromString(value)
    late = Straggler(
        execution=ExecutionId(row.execution),
        key=KeyName(row.environment, ProcessName(row.process), row.concurrency_key),
        token=Token(row.token),
        node=NodeId(row.node),
        until_ms=row.until_ms,
        ended_at_ms=row.ended_at_ms,
    )
    stragglers.put(state, late)


def put_in_order(state: ClusterState) -> None:
    """Sort stragglers by completion, the order in which a node loss releases their keys."""

    def place(late: Straggler) -> tuple[int, int, int]:
        ended = state.ended.get(late.execution)
        return ended.serial if ended is not None else 0, late.ended_at_ms, late.token

    found = sorted(state.stragglers.values(), key=place)
    state.stragglers.clear()
    state.key_stragglers.clear()
    for late in found:
        stragglers.put(state, late)
