"""Encode and decode the snapshot rows of baselines: the document sets that steps compare with."""

from collections.abc import Iterable, Mapping

from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Baseline, SetComparison, StoredSet
from molecule.model.document import DocumentRef
from molecule.model.naming.ids import Digest, ProcessName
from molecule.wire.v1 import commands_pb2, state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode the baseline of a step; return None if it has none."""
    environment, process, step = row_codec.split_row_key(key)
    baseline = state.baselines.get((environment, ProcessName(process), step))
    if baseline is None:
        return None
    row = state_pb2.BaselineRow(
        set=_encode_set(baseline.settled) if baseline.settled else None,
        parts=_encode_parts(baseline.settled),
        details=_encode_details(baseline),
    )
    return row.SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a baseline from its row."""
    environment, process, step = row_codec.split_row_key(key)
    row = state_pb2.BaselineRow.FromString(value)
    state.baselines[environment, ProcessName(process), step] = _decode_baseline(
        row.set, row.parts, row.details
    )


def encode_comparisons(compared: Mapping[str, SetComparison]) -> list[state_pb2.ComparedRow]:
    """Encode an execution's set comparisons for its row."""
    return [
        state_pb2.ComparedRow(
            step=step,
            set=_encode_set(comparison.submitted),
            before=_encode_set(comparison.before.settled) if comparison.before.settled else None,
            set_parts=_encode_parts(comparison.submitted),
            before_parts=_encode_parts(comparison.before.settled),
            before_details=_encode_details(comparison.before),
            name=comparison.name,
            has_target=comparison.has_target,
            source=comparison.source,
            merged=_encode_whole(comparison.merged) if comparison.merged else None,
            sent=comparison.sent,
            index=comparison.read_index,
        )
        for step, comparison in sorted(compared.items())
    ]


def decode_comparisons(rows: Iterable[state_pb2.ComparedRow]) -> dict[str, SetComparison]:
    """Decode an execution's set comparisons."""
    return {
        row.step: SetComparison(
            _decode_set(row.set, row.set_parts),
            _decode_baseline(row.before, row.before_parts, row.before_details),
            row.name,
            row.has_target,
            row.source,
            _decode_whole(row.merged) if row.HasField("merged") else None,
            row.sent,
            row.index,
        )
        for row in rows
    }


def _encode_details(baseline: Baseline) -> state_pb2.BaselineDetails | None:
    if baseline == Baseline(baseline.settled):
        return None
    return state_pb2.BaselineDetails(
        unsettled=map(_encode_whole, baseline.unsettled),
        undelivered=baseline.undelivered,
        previous=_encode_whole(baseline.previous) if baseline.previous else None,
        source=baseline.source,
        sent=baseline.sent,
        index=baseline.read_index,
        previous_index=baseline.previous_index,
    )


def _decode_baseline(
    settled: commands_pb2.DocumentRef,
    parts: Iterable[commands_pb2.DocumentRef],
    details: state_pb2.BaselineDetails,
) -> Baseline:
    return Baseline(
        _decode_set(settled, parts) if settled.digest else None,
        tuple(map(_decode_whole, details.unsettled)),
        tuple(details.undelivered),
        _decode_whole(details.previous) if details.HasField("previous") else None,
        details.source,
        tuple(details.sent),
        details.index,
        details.previous_index,
    )


def _encode_whole(stored_set: StoredSet) -> state_pb2.StoredSetRow:
    return state_pb2.StoredSetRow(set=_encode_set(stored_set), parts=_encode_parts(stored_set))


def _decode_whole(row: state_pb2.StoredSetRow) -> StoredSet:
    return _decode_set(row.set, row.parts)


def _encode_parts(stored_set: StoredSet | None) -> list[commands_pb2.DocumentRef]:
    return list(map(_encode_set, stored_set.parts if stored_set is not None else ()))


def _encode_set(stored_set: StoredSet | DocumentRef) -> commands_pb2.DocumentRef:
    return commands_pb2.DocumentRef(digest=stored_set.digest, size_bytes=stored_set.size_bytes)


def _decode_set(
    row: commands_pb2.DocumentRef, parts: Iterable[commands_pb2.DocumentRef]
) -> StoredSet:
    references = tuple(DocumentRef(Digest(part.digest), part.size_bytes) for part in parts)
    return StoredSet(Digest(row.digest), row.size_bytes, references)
