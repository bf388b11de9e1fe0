"""Encode and decode the snapshot rows of dead letters and the concurrency keys they block."""

from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.concurrency_key import HeldFor, KeyHold, KeyName
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.model.naming.ids import Digest, ExecutionId, LetterId, ProcessName
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a dead letter's record; return None if the state has none."""
    letter = state.letters.get(LetterId(key))
    if letter is None:
        return None
    return state_pb2.LetterRow(
        digests=letter.digests,
        settled_at_ms=letter.settled_at_ms,
        settled_index=letter.settled_index,
        serial=letter.serial,
        execution=letter.execution,
        body_digest=letter.body_digest,
        actor=letter.actor,
        reason=letter.reason,
        environment=letter.environment,
        process=letter.process,
        edit=row_codec.encode_summary(letter.edit),
        members=letter.members.to_bytes((letter.members.bit_length() + 7) // 8, "little"),
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a dead letter's record from its row."""
    row = state_pb2.LetterRow.FromString(value)
    state.letters[LetterId(key)] = DeadLetterRecord(
        digests=tuple(Digest(digest) for digest in row.digests),
        settled_at_ms=row.settled_at_ms,
        settled_index=row.settled_index,
        serial=row.serial,
        execution=ExecutionId(row.execution),
        body_digest=row.body_digest,
        actor=row.actor,
        reason=row.reason,
        environment=row.environment,
        process=row.process,
        edit=row_codec.decode_summary(row.edit),
        members=int.from_bytes(row.members, "little"),
    )


def rebuild_indexes(state: ClusterState) -> None:
    """Rebuild the ordered index of resolved dead letters, which is not stored in rows."""
    resolved = [
        (letter.serial, name) for name, letter in state.letters.items() if letter.is_resolved
    ]
    state.resolved_letters.update((name, None) for _, name in sorted(resolved))


def encode_hold(state: ClusterState, key: str) -> bytes | None:
    """Encode a blocked concurrency key; return None if the key is free."""
    environment, process, text = row_codec.split_row_key(key)
    hold = state.key_holds.get(KeyName(environment, ProcessName(process), text))
    if hold is None:
        return None
    return state_pb2.KeyHoldRow(
        environment=environment,
        process=process,
        concurrency_key=text,
        execution=hold.execution,
        dead_letters=hold.dead_letters,
        held_at_ms=hold.held_at_ms,
        held_for=[state_pb2.HeldForRow(**blocker._asdict()) for blocker in hold.held_for],
    ).SerializeToString(deterministic=True)


def restore_hold(state: ClusterState, _key: str, value: bytes) -> None:
    """Load a blocked concurrency key from its row."""
    row = state_pb2.KeyHoldRow.FromString(value)
    key = KeyName(row.environment, ProcessName(row.process), row.concurrency_key)
    held_for = tuple(
        HeldFor(ExecutionId(blocker.execution), blocker.dead_letters, blocker.key_serial)
        for blocker in row.held_for
    )
    state.key_holds[key] = KeyHold(
        ExecutionId(row.execution), row.dead_letters, row.held_at_ms, held_for
    )
