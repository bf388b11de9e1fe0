"""Encode and decode the snapshot rows of key tables and key claims.

Loading a row also updates its indexes.
"""

from molecule.cluster import claims, key_tables, row_parts
from molecule.cluster.key_rows import Claim, KeyRow, TableName
from molecule.cluster.state import ClusterState
from molecule.model.ids import ExecutionId
from molecule.wire.v1 import state_pb2


def keys(state: ClusterState) -> list[str]:
    """Return the row keys of all rows in all key tables."""
    tables = state.key_tables.items()
    return [row_parts.joined((*name, key)) for name, table in tables for key in table.rows]


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a row of a key table; return None if it does not exist."""
    environment, table, row_key = row_parts.separated(key)
    known = state.key_tables.get(TableName(environment, table))
    row = known.rows.get(row_key) if known is not None else None
    if row is None:
        return None
    return state_pb2.TableRow(
        environment=environment,
        table=table,
        key=row_key,
        value=row.value,
        unique=row_parts.pairs(row.unique),
        changed_at_ms=row.changed_at_ms,
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a row of a key table."""
    row = state_pb2.TableRow.FromString(value)
    unique = tuple((pair.name, pair.value) for pair in row.unique)
    kept = KeyRow(row.value, unique, row.changed_at_ms)
    key_tables.put(state, TableName(row.environment, row.table), row.key, kept)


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
    others = tuple(ExecutionId(one) for one in row.others)
    claims.put(state, key, Claim(row.effect, ExecutionId(row.execution), row.until_ms, others))
