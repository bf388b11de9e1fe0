"""Keep the records of finished executions in the keyed store once they have left memory.

A stored record is found by the digest of its idempotency key, or by its execution. It does not
contain the key, so an erasure has nothing to remove from it.

Invariant: a record is either in `state.ended` or in the keyed store.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state import key_index, row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import DirtyMarks
from molecule.cluster.state.execution import RERUN_RUNNING, EndedExecution
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming import part_ids
from molecule.model.naming.idempotency_keys import erased_form, key_or_batch_created_at_ms
from molecule.model.naming.ids import ExecutionId, IdempotencyKey
from molecule.wire.v1 import commands_pb2 as wire

_WHOLE_WINDOW_RULES: Final = 13
"""From this version on, another body cannot reuse a listener's key while the key is kept."""


def find(state: ClusterState, execution: str | None) -> EndedExecution | None:
    """Return the record of a finished execution whose idempotency key is remembered."""
    if not execution:
        return None
    ended = state.ended.get(ExecutionId(execution))
    if ended is None and (key := _key_of(state, execution)):
        row = state.keyed.get(key_index.SPACE, key)
        return row_codec.decode_ended(execution, row) if row else None
    return ended


def require(state: ClusterState, execution: str) -> EndedExecution:
    """Return the record of a finished execution that `state.keys` has named."""
    return find(state, execution) or state.ended[ExecutionId(execution)]


def update(state: ClusterState, ended: EndedExecution, dirty: DirtyMarks) -> None:
    """Replace a record that `find` has returned."""
    if ended.id in state.ended:
        dirty.mark("ended", ended.id)
        state.ended[ended.id] = ended
    else:
        _put(state, _key_of(state, ended.id), ended)


def add(state: ClusterState, ended: EndedExecution) -> None:
    """Store a record that is leaving memory, if a repeat of its key would otherwise run again."""
    key = ended.idempotency_key
    if (
        _expires_at_ms(state, ended) > state.time_ms
        and _is_storable(state, key)
        and not part_ids.parent_of(ended.id)
    ):
        digest = key if ended.is_erased else erased_form(key)
        _put(state, state.keyed.digest(digest.encode()), ended)


def is_past_window(state: ClusterState, execution: ExecutionId) -> bool:
    """Return whether another body may reuse a key that is still stored."""
    ended = None if execution in state.ended else find(state, execution)
    if ended is not None and state.rules_version < _WHOLE_WINDOW_RULES:
        ended = ended._replace(key_kept_ms=0)
    return ended is not None and _expires_at_ms(state, ended) <= state.time_ms


def lacks_room(state: ClusterState, command: wire.SubmitExecution) -> bool:
    """Return whether a new input's key would have to go to a full store. Repairs are exempt."""
    if state.keyed.has_room() or command.origin or command.HasField("redrive"):
        return False
    leaves_memory = command.key_kept_ms > 0 or len(state.ended) >= state.bounds.dedup_keys_max
    return leaves_memory and _is_storable(state, command.idempotency_key)


def _is_storable(state: ClusterState, key: str) -> bool:
    # A generated key needs no record, because its timestamp lets a late repeat be rejected.
    is_active = state.rules_version >= replay_table.KEYED_STORE
    return is_active and key_or_batch_created_at_ms(key) is None


def _expires_at_ms(state: ClusterState, ended: EndedExecution) -> int:
    window_ms = max(ended.window_ms or state.bounds.dedup_window_ms, ended.key_kept_ms)
    return clamp_instant(ended.ended_at_ms + window_ms + 1)


def _key_of(state: ClusterState, execution: str) -> bytes:
    owned = state.keyed.owned_by(execution) if state.keyed.count(key_index.SPACE) else ()
    return next((key for space, key, _ in owned if space == key_index.SPACE), b"")


def _put(state: ClusterState, key: bytes, ended: EndedExecution) -> None:
    # The key must outlive a rerun, or the event could be processed a second time.
    until_ms = 0 if ended.rerun == RERUN_RUNNING else _expires_at_ms(state, ended)
    bare = ended._replace(id=ExecutionId(""), idempotency_key=IdempotencyKey(""))
    row = row_codec.encode_ended(bare)
    state.keyed.put(key_index.SPACE, key, row, expires_at_ms=until_ms, owner=ended.id)
