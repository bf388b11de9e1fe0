"""Encode and decode the snapshot rows of access records."""

from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import AccessRecord
from molecule.wire.v1 import state_pb2


def keys(state: ClusterState) -> list[str]:
    """Return the row keys of all records."""
    kinds = state.access.kinds
    return [row_codec.join_row_key((kind, name)) for kind in kinds for name in kinds[kind]]


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a record; return None if it does not exist."""
    record = state.access.get(*row_codec.split_row_key(key))
    if record is None:
        return None
    return state_pb2.AccessRow(
        value=record.value,
        version=record.version,
        changed_at_ms=record.changed_at_ms,
        actor=record.actor,
        expires_at_ms=record.expires_at_ms,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a record from its row."""
    kind, name = row_codec.split_row_key(key)
    row = state_pb2.AccessRow.FromString(value)
    state.access.kinds.setdefault(kind, {})[name] = AccessRecord(
        row.value, row.version, row.changed_at_ms, row.actor, row.expires_at_ms
    )
