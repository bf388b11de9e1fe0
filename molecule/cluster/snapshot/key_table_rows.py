"""Encode and decode the snapshot rows of key tables, key claims and key sets.

Loading a row also updates its indexes.
"""

from sys import intern

from molecule.cluster.rules.data import key_claims, key_sets, key_table_changes
from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.key_table import Claim, KeyRow, KeySet, TableName
from molecule.model.document import DocumentRef
from molecule.model.naming.ids import Digest, ExecutionId
from molecule.wire.v1 import commands_pb2, state_pb2


def keys(state: ClusterState) -> list[str]:
    """Return the row keys of all rows in all key tables."""
    tables = state.key_tables.items()
    return [row_codec.join_row_key((*name, key)) for name, table in tables for key in table.rows]


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a row of a key table; return None if it does not exist."""
    environment, table, row_key = row_codec.split_row_key(key)
    key_table = state.key_tables.get(TableName(environment, table))
    row = key_table.rows.get(row_key) if key_table is not None else None
    if row is None:
        return None
    return state_pb2.TableRow(
        environment=environment,
        table=table,
        key=row_key,
        value=row.value,
        tags=row.tags,
        unique=row_codec.encode_labels(row.unique),
        changed_at_ms=row.changed_at_ms,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a row of a key table."""
    row = state_pb2.TableRow.FromString(value)
    unique = tuple((pair.name, pair.value) for pair in row.unique)
    key_row = KeyRow(row.value, unique, row.changed_at_ms, intern(row.tags))
    key_table_changes.put(state, TableName(row.environment, row.table), row.key, key_row)


def encode_claim(state: ClusterState, key: str) -> bytes | None:
    """Encode a claim; return None if it does not exist."""
    claim = state.claims.get(key)
    if claim is None:
        return None
    return state_pb2.ClaimRow(
        effect=claim.effect,
        execution=claim.execution,
        until_ms=claim.until_ms,
        others=claim.others,
    ).SerializeToString(deterministic=True)


def restore_claim(state: ClusterState, key: str, value: bytes) -> None:
    """Load a claim from its row."""
    row = state_pb2.ClaimRow.FromString(value)
    others = tuple(ExecutionId(execution_id) for execution_id in row.others)
    key_claims.put(state, key, Claim(row.effect, ExecutionId(row.execution), row.until_ms, others))


def key_set_keys(state: ClusterState) -> list[str]:
    """Return the row keys of all key sets."""
    groups = state.key_sets.items()
    return [row_codec.join_row_key((group, name)) for group, sets in groups for name in sets]


def encode_key_set(state: ClusterState, key: str) -> bytes | None:
    """Encode a key set; return None if it does not exist."""
    group, name = row_codec.split_row_key(key)
    key_set = state.key_sets.get(group, {}).get(name)
    if key_set is None:
        return None
    return state_pb2.KeySetRow(
        execution=key_set.execution,
        parts=[
            commands_pb2.DocumentRef(digest=part.digest, size_bytes=part.size_bytes)
            for part in key_set.parts
        ],
        serial=key_set.serial,
        window_ms=key_set.window_ms,
        until_ms=key_set.until_ms,
        released=key_set.released,
        environment=key_set.environment,
    ).SerializeToString(deterministic=True)


def restore_key_set(state: ClusterState, key: str, value: bytes) -> None:
    """Load a key set from its row."""
    row = state_pb2.KeySetRow.FromString(value)
    group, name = row_codec.split_row_key(key)
    parts = tuple(DocumentRef(Digest(part.digest), part.size_bytes) for part in row.parts)
    holder, released = ExecutionId(row.execution), tuple(row.released)
    key_set = KeySet(
        holder, parts, row.serial, row.window_ms, row.until_ms, released, row.environment
    )
    key_sets.insert(state, group, name, key_set)
