"""Keep the newest source version of each record, for all processes of an environment.

A claim stores its versions before its request is sent, because the request may arrive even if its
worker is never heard from again.

Invariant: while a claim lasts, or its request can land, no other execution gets the versions of its
records.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from molecule.cluster.rules.write_order import interrupted_writes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.records import field_versions, source_versions
from molecule.model.records.write_claims import BUSY, FULL, GRANTED
from molecule.wire.v1.write_log_pb2 import RecordVersion, SourceVersionRow

SPACE: Final = "versions/"
"""The start of the space of each environment."""


def claim(
    state: ClusterState, execution: Execution, number: int, wanted: Sequence[RecordVersion]
) -> tuple[str, list[str]]:
    """Store each version that is not older. Return the answer, and the versions found before."""
    rows = [_get(state, execution, one.record) for one in wanted]
    named = zip(wanted, rows, strict=True)
    if any(_is_held_by_other(state, execution, one.record, row) for one, row in named):
        return BUSY, []
    if (new := sum(not row.version for row in rows)) and not state.keyed.has_room(new):
        return FULL, []
    found = []
    for one, row in zip(wanted, rows, strict=True):
        # A repeated command must get the answer of the first.
        stored = row.previous if _is_from(row, execution, number) else row.version
        found.append(stored)
        if version := field_versions.merged(stored, one.version, one.fields):
            held = SourceVersionRow(version=version, previous=stored, process=execution.process)
            held.execution, held.token, held.number = execution.id, execution.token, number
            _put(state, execution, one.record, held)
    return GRANTED, found


def take_back(
    state: ClusterState, execution: Execution, number: int, records: Iterable[bytes]
) -> None:
    """Restore the former versions of records that a claim has certainly not written."""
    for record in records:
        if _is_from(row := _get(state, execution, record), execution, number):
            former = SourceVersionRow(version=row.previous)
            if state.write_logs[execution.environment, execution.process].interrupted:
                former.process = row.process  # An earlier try can still land.
            _put(state, execution, record, former)


def _is_from(row: SourceVersionRow, execution: Execution, number: int) -> bool:
    return (row.execution, row.token, row.number) == (execution.id, execution.token, number)


def _is_held_by_other(
    state: ClusterState, execution: Execution, record: bytes, row: SourceVersionRow
) -> bool:
    log = state.write_logs.get((execution.environment, ProcessName(row.process)))
    if log and log.interrupted and interrupted_writes.holds_version(state, log, execution, record):
        return True
    writer = log.writers.get(ExecutionId(row.execution)) if log else None
    held = writer.claims.get(row.number) if writer else None
    return held is not None and held.token == row.token and row.execution != execution.id


def _get(state: ClusterState, execution: Execution, record: bytes) -> SourceVersionRow:
    stored = state.keyed.get(SPACE + execution.environment, state.keyed.digest(record))
    return SourceVersionRow.FromString(stored or b"")


def _put(state: ClusterState, execution: Execution, record: bytes, row: SourceVersionRow) -> None:
    space, key = SPACE + execution.environment, state.keyed.digest(record)
    if row.version:
        value = row.SerializeToString(deterministic=True)
        state.keyed.put(space, key, value, expires_at_ms=state.time_ms + source_versions.KEPT_MS)
    else:
        state.keyed.delete(space, key)
