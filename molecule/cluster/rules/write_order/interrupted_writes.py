"""Keep a record locked while a request that got no answer can still reach its target.

The execution may send the same data again at once, because either order gives the same result.

Invariant: no other data is claimed for a record before the timeout of its interrupted request.
"""

import hashlib
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.write_log import WriteLog
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.records.record_labels import may_share_records
from molecule.model.records.write_claims import DIGEST_BYTES, split_digests
from molecule.wire.v1.write_log_pb2 import InterruptedWrite, WriteEntry

_INTERRUPTED_WRITES_RULES: Final = 13
"""A record stays locked while a request that got no answer can still reach its target."""
_KEPT_MAX: Final = 1_000
"""Bounds the row of a process's log. Beyond it, the oldest request gives up its records."""


def add(
    state: ClusterState, log: WriteLog, execution: Execution, entry: WriteEntry, grace_ms: int = 0
) -> None:
    """Lock the records of a request that has ended, if it can still land."""
    if entry.lands_within_ms:
        until_ms = state.time_ms + clamp_duration(entry.lands_within_ms) + grace_ms
        _keep(state, log, _describe(execution, entry, until_ms))


def on_owner_lost(state: ClusterState, execution: Execution) -> None:
    """Lock all records that an exclusive attempt may have been writing without a claim."""
    log = state.write_logs.get((execution.environment, execution.process))
    writer = log.writers.get(execution.id) if log else None
    is_active = state.rules_version >= _INTERRUPTED_WRITES_RULES
    if log and writer and writer.is_exclusive and is_active:
        lost = InterruptedWrite(execution=execution.id, label=execution.record_label)
        lost.at_ms = state.time_ms
        _keep(state, log, lost)


def set_timeout(state: ClusterState, log: WriteLog, lands_within_ms: int) -> None:
    """Limit the locks of lost exclusive attempts. Only workers know the timeouts of steps."""
    within_ms = lands_within_ms and clamp_duration(lands_within_ms) + state.lease_hold_ms
    for one in log.interrupted:
        one.until_ms = one.until_ms or clamp_instant(one.at_ms + within_ms)
    log.interrupted = pending(state, log)


def pending(state: ClusterState, log: WriteLog) -> list[InterruptedWrite]:
    """Return the requests that can still land."""
    return [one for one in log.interrupted if not 0 < one.until_ms <= state.time_ms]


def blocks(state: ClusterState, log: WriteLog, execution: Execution, claim: WriteEntry) -> bool:
    """Return whether an interrupted request could replace what a claim is about to write."""
    wanted, details = frozenset(split_digests(claim.records)), _digest(claim)
    for one in pending(state, log):
        if one.execution == execution.id:
            is_resend = (one.records, one.details_digest) == (claim.records, details)
            if is_resend or not one.records:
                continue
        elif not may_share_records(one.label, execution.record_label):
            continue
        if not (wanted and one.records and wanted.isdisjoint(split_digests(one.records))):
            return True
    return False


def on_claimed(state: ClusterState, log: WriteLog, execution: Execution, claim: WriteEntry) -> None:
    """Take a claim for a resend, if the records of its execution's interrupted one are unknown."""
    unknown = [x.until_ms for x in log.interrupted if x.execution == execution.id and not x.records]
    # A lost owner can have sent only the first requests after its checkpoint.
    if unknown and claim.records and claim.lands_within_ms and len(log.interrupted) < _KEPT_MAX:
        _keep(state, log, _describe(execution, claim, max(unknown)))


def holds_version(state: ClusterState, log: WriteLog, execution: Execution, name: bytes) -> bool:
    """Return whether another execution's request can still write the record with this name."""
    return any(
        one.execution != execution.id
        and (not one.records or name[:DIGEST_BYTES] in split_digests(one.records))
        for one in pending(state, log)
    )


def _describe(execution: Execution, entry: WriteEntry, until_ms: int) -> InterruptedWrite:
    return InterruptedWrite(
        execution=execution.id,
        label=execution.record_label,
        records=entry.records,
        details_digest=_digest(entry),
        until_ms=clamp_instant(until_ms),
    )


def _keep(state: ClusterState, log: WriteLog, added: InterruptedWrite) -> None:
    log.interrupted = [*(one for one in pending(state, log) if one != added), added][-_KEPT_MAX:]


def _digest(entry: WriteEntry) -> bytes:
    return hashlib.blake2b(entry.details, digest_size=DIGEST_BYTES).digest()
