"""Count references to stored documents and write payload rows.

The state machine only counts. Each voter decides for itself when to delete a document (no
references, and unused for an hour).

Invariant: a document that any stored record references has a count above zero.
"""

import re
from collections.abc import Iterable, Iterator
from operator import attrgetter
from typing import Final

from google.protobuf.message import DecodeError, Message

from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes, PayloadRow
from molecule.cluster.state.execution import PayloadSummary, inline_summary
from molecule.cluster.state.records.retained_documents import DocumentUse
from molecule.model.naming.ids import Digest, SignalId
from molecule.wire.v1 import commands_pb2 as wire

_DIGEST: Final = re.compile(rb"[0-9a-f]{64}")
_digest_of: Final = attrgetter("digest")


def signal_slot(signal: SignalId) -> str:
    """Return the name (`PayloadRow.slot`) under which a signal's payload is stored."""
    return f"signal/{signal}"


def store_payload(
    state: ClusterState, changes: Changes, owner: str, *, slot: str, payload: wire.Payload
) -> PayloadSummary:
    """Write a payload row, count its references and return its summary."""
    changes.payloads.append(PayloadRow(owner, slot, payload))
    return count_references(state, changes, payload)


def replace_payload(
    state: ClusterState,
    changes: Changes,
    owner: str,
    *,
    slot: str,
    payload: wire.Payload,
    previous: PayloadSummary,
) -> PayloadSummary:
    """Replace a stored payload and return the summary of the new one.

    The new references are added before the old ones are released, so a document that both payloads
    use is never unreferenced.
    """
    if state.rules_version < replay_table.REFERENCE_INDEX:
        release(state, changes, previous.digests)
        return store_payload(state, changes, owner, slot=slot, payload=payload)
    is_inline = not payload.HasField("stored")
    if (
        is_inline
        and previous.digests
        and previous.digests == tuple(map(_digest_of, payload.refers_to))
    ):
        # Thousands of checkpoints in a row can refer to the same batches of a long list.
        changes.payloads.append(PayloadRow(owner, slot, payload))
        for digest in previous.digests:  # A scrub must know every document that an entry uses.
            changes.documents[digest] = state.documents[digest].count
        return PayloadSummary(len(payload.inline), previous.digests)
    summary = store_payload(state, changes, owner, slot=slot, payload=payload)
    release(state, changes, previous.digests)
    return summary


def delete_payload(
    state: ClusterState, changes: Changes, owner: str, *, slot: str, summary: PayloadSummary
) -> None:
    """Delete a payload row and release its references."""
    if not summary.size_bytes and not summary.digests:
        return
    changes.payloads.append(PayloadRow(owner, slot, None))
    release(state, changes, summary.digests)


def count_references(
    state: ClusterState, changes: Changes, payload: wire.Payload
) -> PayloadSummary:
    """Add a reference to each stored document that a payload uses; return its summary.

    No payload row is written. The caller stores the payload.
    """
    stored = payload.WhichOneof("body") == "stored"
    size = payload.stored.size_bytes if stored else len(payload.inline)
    if not stored and not payload.refers_to:
        return inline_summary(size)
    refs = [payload.stored] if stored else []
    refs.extend(payload.refers_to)
    changes.uploads += tuple(payload.uploads)
    for ref in refs:
        add_reference(state, changes, digest=ref.digest, size_bytes=ref.size_bytes)
    return PayloadSummary(size, tuple(Digest(ref.digest) for ref in refs))


def add_reference(state: ClusterState, changes: Changes, *, digest: str, size_bytes: int) -> None:
    """Add one reference to a document."""
    name = Digest(digest)
    changes.dirty.mark("documents", name)
    use = state.documents.get(name)
    if use is None:
        since_index = state.index if state.rules_version >= replay_table.REFERENCE_INDEX else 0
        use = state.documents[name] = DocumentUse(0, size_bytes, since_index)
    use.count += 1
    changes.documents[name] = use.count


def release(state: ClusterState, changes: Changes, digests: Iterable[str]) -> None:
    """Release one reference per digest; a document without references leaves the table."""
    for digest in digests:
        name = Digest(digest)
        use = state.documents[name]
        changes.dirty.mark("documents", name)
        use.count -= 1
        changes.documents[name] = use.count
        if use.count == 0:
            del state.documents[name]


def digests_in_entry(entry: bytes) -> Iterator[Digest]:
    """Yield the digests of the stored documents that a log entry references, with duplicates."""
    if _DIGEST.search(entry) is None:
        return  # most entries reference none, and decoding is slow
    try:
        yield from _digests_in_message(wire.Entry.FromString(entry))
    except DecodeError:
        return  # a malformed entry changes no state either


def _digests_in_message(message: Message) -> Iterator[Digest]:
    if isinstance(message, wire.DocumentRef):
        yield Digest(message.digest)
        return
    for field, value in message.ListFields():
        if field.message_type is not None:
            for part in feature_gates.nested_messages(field, value):
                yield from _digests_in_message(part)
