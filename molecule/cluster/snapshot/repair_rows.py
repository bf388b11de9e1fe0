"""Encode and decode the snapshot rows of repair records."""

from collections import OrderedDict

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.repair import RepairRecord
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode an execution's record; return None if the state has none."""
    record = state.repairs.get(key)
    if record is None:
        return None
    return state_pb2.RepairRow(**record._asdict()).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load an execution's record from its row."""
    row = state_pb2.RepairRow.FromString(value)
    state.repairs[key] = RepairRecord(*(getattr(row, name) for name in RepairRecord._fields))


def restore_order(state: ClusterState) -> None:
    """Sort the records by their last change, because rows are stored by key."""
    state.repairs = OrderedDict(sorted(state.repairs.items(), key=lambda one: one[1].serial))
