"""Encode and decode the snapshot rows of baselines: the document sets that steps compare with."""

from collections.abc import Iterable, Mapping

from molecule.cluster import row_parts
from molecule.cluster.execution import Compared, StoredSet
from molecule.cluster.state import ClusterState
from molecule.model.ids import Digest, ProcessName
from molecule.wire.v1 import commands_pb2, state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode the baseline of a step; return None if it has none."""
    environment, process, step = row_parts.separated(key)
    known = state.baselines.get((environment, ProcessName(process), step))
    if known is None:
        return None
    return state_pb2.BaselineRow(set=_reference(known)).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a baseline from its row."""
    environment, process, step = row_parts.separated(key)
    row = state_pb2.BaselineRow.FromString(value)
    state.baselines[environment, ProcessName(process), step] = _set(row.set)


def compared_rows(compared: Mapping[str, Compared]) -> list[state_pb2.ComparedRow]:
    """Encode an execution's set comparisons for its row."""
    return [
        state_pb2.ComparedRow(
            step=step,
            set=_reference(one.brought),
            before=_reference(one.before) if one.before is not None else None,
        )
        for step, one in sorted(compared.items())
    ]


def compared(rows: Iterable[state_pb2.ComparedRow]) -> dict[str, Compared]:
    """Decode an execution's set comparisons."""
    return {
        row.step: Compared(_set(row.set), _set(row.before) if row.HasField("before") else None)
        for row in rows
    }


def _reference(one: StoredSet) -> commands_pb2.DocumentRef:
    return commands_pb2.DocumentRef(digest=one.digest, size_bytes=one.size_bytes)


def _set(row: commands_pb2.DocumentRef) -> StoredSet:
    return StoredSet(Digest(row.digest), row.size_bytes)
