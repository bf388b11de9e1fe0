"""Encoders and decoders for values that appear in the rows of several tables.

Invariant: equal values give equal bytes, regardless of insertion order.
"""

import sys
from collections.abc import Iterable, Mapping, Sequence

from molecule.cluster.state.cluster_state import Labels
from molecule.cluster.state.execution import EndedExecution, PayloadSummary, inline_summary
from molecule.cluster.state.records.key_table import KeyRow, TableName
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.naming.ids import Digest, ExecutionId, IdempotencyKey, ProcessName, Token
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.settings.connection_gate_policy import (
    AT_ONCE_MAX,
    FAILURES_MAX,
    RATE_LIMIT_MAX,
    RATE_PER_MS_MAX,
    GatePolicy,
)
from molecule.wire.v1 import commands_pb2, state_pb2


def encode_labels(labels: Mapping[str, str] | Iterable[tuple[str, str]]) -> list[state_pb2.Pair]:
    """Encode labels as name-value pairs sorted by name."""
    items = labels.items() if isinstance(labels, Mapping) else labels
    return [state_pb2.Pair(name=name, value=value) for name, value in sorted(items)]


def decode_labels(pairs: Sequence[state_pb2.Pair]) -> Labels:
    """Decode name-value pairs into labels."""
    return {pair.name: pair.value for pair in pairs}


def join_row_key(names: Iterable[str]) -> str:
    """Join arbitrary names into a row key, escaping them so that keys never collide."""
    return "/".join(name.replace("%", "%25").replace("/", "%2F") for name in names)


def split_row_key(key: str) -> list[str]:
    """Split a row key built by `join_row_key` into its names."""
    return [name.replace("%2F", "/").replace("%25", "%") for name in key.split("/")]


def encode_summary(summary: PayloadSummary) -> state_pb2.PayloadMarkRow:
    """Encode a payload summary."""
    return state_pb2.PayloadMarkRow(size_bytes=summary.size_bytes, digests=summary.digests)


def decode_summary(row: state_pb2.PayloadMarkRow) -> PayloadSummary:
    """Decode a payload summary."""
    if not row.digests:
        return inline_summary(row.size_bytes)
    return PayloadSummary(row.size_bytes, tuple(Digest(digest) for digest in row.digests))


def encode_gate(policy: GatePolicy) -> commands_pb2.GatePolicy:
    """Encode a connection gate policy as the message used in commands and rows."""
    return commands_pb2.GatePolicy(
        connection=policy.connection,
        failures=policy.failures,
        within_ms=policy.within_ms,
        open_ms=policy.open_ms,
        rate_limit=policy.rate_limit,
        rate_per_ms=policy.rate_per_ms,
        rate_burst=policy.rate_burst,
        at_once=policy.at_once,
    )


def decode_gate(row: commands_pb2.GatePolicy) -> GatePolicy:
    """Decode a gate policy from a row or command, clamping every number to its range."""
    failures, limit = min(max(row.failures, 0), FAILURES_MAX), max(row.rate_limit, 0)
    return GatePolicy(
        connection=row.connection,
        failures=failures,
        within_ms=max(clamp_duration(row.within_ms), 1) if failures else 0,
        open_ms=max(clamp_duration(row.open_ms), 1) if failures else 0,
        rate_limit=min(limit, RATE_LIMIT_MAX),
        rate_per_ms=min(max(row.rate_per_ms, 1), RATE_PER_MS_MAX) if limit else 0,
        rate_burst=min(max(row.rate_burst, 0), RATE_LIMIT_MAX) if limit else 0,
        at_once=min(max(row.at_once, 0), AT_ONCE_MAX),
    )


def encode_ended(ended: EndedExecution) -> bytes:
    """Encode the record of a finished execution."""
    return state_pb2.EndedRow(
        id=ended.id,
        state=ended.state,
        environment=ended.environment,
        process=ended.process,
        window_ms=ended.window_ms,
        idempotency_key=ended.idempotency_key,
        body_digest=ended.body_digest,
        token=ended.token,
        token_ended=ended.token_ended,
        ended_at_ms=ended.ended_at_ms,
        serial=ended.serial,
        late_words=ended.stale_commands,
        signals=ended.signals or None,
        rerun=ended.rerun,
        successor=ended.successor,
        is_erased=ended.is_erased,
        key_kept_ms=ended.key_kept_ms,
    ).SerializeToString(deterministic=True)


def decode_ended(execution: str, value: bytes) -> EndedExecution:
    """Decode the record of a finished execution."""
    row = state_pb2.EndedRow.FromString(value)
    return EndedExecution(
        id=ExecutionId(execution),
        state=ExecutionState(row.state),
        environment=sys.intern(row.environment),
        process=ProcessName(sys.intern(row.process)),
        window_ms=row.window_ms,
        idempotency_key=IdempotencyKey(row.idempotency_key),
        body_digest=row.body_digest,
        token=Token(row.token),
        token_ended=Token(row.token_ended),
        ended_at_ms=row.ended_at_ms,
        serial=row.serial,
        stale_commands=row.late_words,
        signals=tuple(row.signals),
        rerun=row.rerun,
        successor=row.successor,
        is_erased=row.is_erased,
        key_kept_ms=row.key_kept_ms,
    )


def encode_table_row(name: TableName, key: str, row: KeyRow) -> bytes:
    """Encode a row of a key table."""
    return state_pb2.TableRow(
        environment=name.environment,
        table=name.table,
        key=key,
        value=row.value,
        tags=row.tags,
        unique=encode_labels(row.unique),
        changed_at_ms=row.changed_at_ms,
    ).SerializeToString(deterministic=True)


def decode_table_row(row: state_pb2.TableRow) -> KeyRow:
    """Decode a row of a key table, without its key."""
    unique = tuple((pair.name, pair.value) for pair in row.unique)
    return KeyRow(row.value, unique, row.changed_at_ms, sys.intern(row.tags))
