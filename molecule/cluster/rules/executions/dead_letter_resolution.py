"""Resolve each dead letter once, by redrive or discard, and purge resolved ones.

Open dead letters exist only as rows and use no memory, unless they reference stored documents. A
concurrency key that they block (`on_dead_letter: hold_key`) is released when the last one is
resolved.

Invariant: a resolved dead letter stays resolved, even for commands that arrive after it was purged.
"""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice, takewhile
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs, retention
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.concurrency_key import HeldFor, KeyHold, KeyName
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.model.encoding import dead_letter_batches
from molecule.model.naming.ids import Digest, ExecutionId, LetterId, ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire

RESOLVED_MAX: Final = 100_000
"""Maximum number of resolved dead letters to remember; beyond it the oldest are purged early."""
_EXCESS_BATCH: Final = 100
"""Bounds the work of one command after a legal hold is released."""
EDIT: Final = "edit"
_ID: Final = re.compile(r"[1-9][0-9]{0,18}\.[0-9]{1,9}", re.ASCII)


def payload_owner(letter: LetterId) -> str:
    """Return the `PayloadRow.owner` value under which a dead letter's payloads are stored."""
    return f"letter/{letter}"


def is_id(text: str) -> bool:
    """Return whether a string has the form of a dead letter's id."""
    return _ID.fullmatch(text) is not None


def record_references(
    state: ClusterState,
    letter: LetterId,
    digests: tuple[Digest, ...],
    changes: Changes,
    batch_size: int,
) -> None:
    """Record the stored documents that a new dead letter or batch references, if any."""
    if digests:
        changes.dirty.mark("letters", letter)
        state.letters[letter] = DeadLetterRecord(digests, members=((1 << batch_size) - 1) << 1)


def is_purged_member(state: ClusterState, letter: str) -> bool:
    """Return whether an id is in the range of batches, but no batch has such a member."""
    is_single = int(letter.partition(".")[2]) < dead_letter_batches.FIRST_NUMBER
    if is_single or state.rules_version < replay_table.DEAD_LETTER_BATCHES:
        return False
    batch, offset = dead_letter_batches.locate(letter)
    return batch not in state.letters or not state.letters[batch].has_member(offset)


def open_by_batch(state: ClusterState) -> Counter[str]:
    """Return the number of open dead letters in each batch."""
    counts: Counter[str] = Counter(
        {name: each.members.bit_count() for name, each in state.letters.items() if each.members}
    )
    for letter in state.resolved_letters if counts else ():
        batch, offset = dead_letter_batches.locate(letter)
        if offset:
            counts[batch] -= 1
    return counts


def rewrite_batch(state: ClusterState, batch: wire.RewrittenBatch, changes: Changes) -> None:
    """Replace the stored document of a batch."""
    name = LetterId(batch.id)
    record = state.letters[name]
    summary = document_refs.count_references(state, changes, wire.Payload(stored=batch.document))
    document_refs.release(state, changes, record.digests)
    changes.dirty.mark("letters", name)
    state.letters[name] = replace(record, digests=summary.digests)


def find_resolved(state: ClusterState, letter: str) -> DeadLetterRecord | None:
    """Return the record of a resolved dead letter; None if it is open or purged."""
    record = state.letters.get(LetterId(letter))
    return record if record is not None and record.is_resolved else None


def check_resolvable(state: ClusterState, ref: wire.LetterRef) -> Rejected | None:
    """Return a rejection if an unresolved dead letter cannot be resolved now."""
    if not is_id(ref.id):
        return Rejected("invalid", {"field": "letter"})
    if ref.seen_index < state.letters_purged_index or is_purged_member(state, ref.id):
        # The dead letter may have been resolved and purged since the caller read it.
        return Rejected("stale_read", {"index": state.letters_purged_index})
    live = state.executions.get(ExecutionId(ref.execution))
    if live is not None:
        # An unfinished execution may process the document again: a restart starts with all
        # documents.
        return Rejected("wrong_state", {"state": live.state.value})
    return None


def reserved_position(state: ClusterState, ref: wire.LetterRef, key: KeyName | None) -> int:
    """Return the position that a redrive inherits in its concurrency key's queue; 0 if none.

    With a concurrency limit above one, later executions may already have proceeded. The redrive
    then goes after them, so that the limit is not exceeded.
    """
    hold = state.key_holds.get(_key(ref))
    if hold is None or key != _key(ref):
        return 0
    position = next(
        (entry.key_serial for entry in hold.held_for if entry.execution == ref.execution), 0
    )
    if not position:
        return 0
    queue = (state.executions[name] for name in state.key_queues.get(_key(ref), ()))
    # Stop at the first execution that never had its turn: none after it did, and the queue may be
    # long.
    had_turn = takewhile(lambda entry: entry.started_at_ms or _has_proceeded(entry), queue)
    return max([position, *(entry.key_serial for entry in had_turn if _has_proceeded(entry))])


def _has_proceeded(execution: Execution) -> bool:
    return execution.ready_serial > 0 or execution.state is not ExecutionState.PENDING


def held_key(state: ClusterState, execution: str) -> KeyName | None:
    """Return the concurrency key that an execution's dead letters block, if any.

    This scans all blocked keys.
    """
    for key, hold in state.key_holds.items():
        if any(blocker.execution == execution for blocker in _blockers(hold)):
            return key
    return None


def resolve(
    state: ClusterState, ref: wire.LetterRef, changes: Changes, resolution: DeadLetterRecord
) -> None:
    """Resolve an open dead letter; unblock its concurrency key if no other one blocks it."""
    letter = LetterId(ref.id)
    changes.dirty.mark("letters", letter)
    state.serial_last += 1
    if state.rules_version >= replay_table.RETENTION_POLICIES:
        resolution = replace(resolution, environment=ref.environment, process=ref.process)
    state.letters[letter] = replace(
        resolution,
        digests=state.letters.get(letter, resolution).digests,
        settled_at_ms=state.time_ms,
        settled_index=state.index,
        serial=state.serial_last,
    )
    state.resolved_letters[letter] = None
    writers.count_failures(state, ref.environment, ref.process, -1, changes)
    _update_key_hold(state, _key(ref), ref.execution, changes)
    _purge_excess(state, changes)


def _purge_excess(state: ClusterState, changes: Changes) -> None:
    """Purge the oldest dead letters beyond the limit, up to the first one under a legal hold."""
    for _ in range(min(len(state.resolved_letters) - RESOLVED_MAX, _EXCESS_BATCH)):
        oldest = next(iter(state.resolved_letters))
        record = state.letters[oldest]
        if record.environment:
            if retention_policy.hold_on(state.access, record.environment, record.process):
                return
        elif state.access.kinds.get(retention_policy.HOLD_KIND):
            return  # The record has no environment, so any hold may cover it.
        _purge(state, oldest, changes)


def erase(state: ClusterState, ref: wire.LetterRef, changes: Changes) -> None:
    """Delete a dead letter, and unblock its concurrency key as a discard would."""
    if is_purged_member(state, ref.id):
        return
    if find_resolved(state, ref.id) is None and (key := held_key(state, ref.execution)):
        _update_key_hold(state, key, ref.execution, changes)
    # Reject the redrives that read the dead letter earlier, because its resolution is now gone.
    state.letters_purged_index = state.index
    _purge(state, LetterId(ref.id), changes)


def hold_key(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Block a finishing execution's concurrency key until its dead letters are resolved.

    This applies only to a process with `on_dead_letter: hold_key`.
    """
    key = run_queues.key_of(execution)
    open_count = execution.progress.dead_letters if execution.progress is not None else 0
    if key is None or not open_count:
        return
    if run_queues.version_of(state, execution).on_dead_letter != "hold_key":
        return
    changes.dirty.mark("key_holds", row_codec.join_row_key(key))
    hold = state.key_holds.get(key, KeyHold(execution.id, 0, state.time_ms))
    held_for = (*_blockers(hold), HeldFor(execution.id, open_count, execution.key_serial))
    state.key_holds[key] = replace(
        hold, dead_letters=hold.dead_letters + open_count, held_for=held_for
    )


def resolved_before(state: ClusterState, at_ms: int) -> Iterator[tuple[LetterId, DeadLetterRecord]]:
    """Yield the stored dead letters that were resolved before `at_ms`, oldest first."""
    resolved = ((letter, state.letters[letter]) for letter in state.resolved_letters)
    return takewhile(lambda entry: entry[1].settled_at_ms < at_ms, resolved)


def _expired(state: ClusterState) -> Iterator[LetterId]:
    name = RetentionClass.FAILED_DOCUMENTS
    every = retention_policy.all_own_cutoffs(state.access)
    cutoffs = {owner: own[name] for owner, own in every.items()}
    latest_ms = max([retention.cutoff_ms(state, name), *cutoffs.values()])
    for letter, record in resolved_before(state, latest_ms):
        owner = (record.environment, record.process)
        if owner not in cutoffs:
            cutoffs[owner] = retention.cutoff_for(state, name, *owner)
        if record.settled_at_ms < cutoffs[owner]:
            yield letter


def has_expired(state: ClusterState) -> bool:
    """Return whether any resolved dead letter is past the retention cutoff."""
    return next(_expired(state), None) is not None


def purge_expired(state: ClusterState, changes: Changes, *, at_most: int) -> int:
    """Purge the oldest resolved dead letters past the retention cutoff; return how many."""
    expired = list(islice(_expired(state), at_most))
    for letter in expired:
        _purge(state, letter, changes)
    return len(expired)


def _purge(state: ClusterState, letter: LetterId, changes: Changes) -> None:
    state.resolved_letters.pop(letter, None)
    record = state.letters.pop(letter, DeadLetterRecord())
    changes.dirty.mark("letters", letter)
    changes.dirty.mark("header", "")
    state.letters_purged_index = max(state.letters_purged_index, record.settled_index)
    document_refs.release(state, changes, record.digests)
    document_refs.delete_payload(
        state, changes, payload_owner(letter), slot=EDIT, summary=record.edit
    )
    batch, offset = dead_letter_batches.locate(letter)
    if offset and batch in state.letters and state.letters[batch].members:
        _remove_member(state, batch, offset, changes)
    else:
        index, _, number = letter.partition(".")
        changes.purged_dead_letters.append((int(index), int(number)))


def _remove_member(state: ClusterState, batch: LetterId, offset: int, changes: Changes) -> None:
    record = state.letters[batch]
    if members := record.members & ~(1 << offset):
        changes.dirty.mark("letters", batch)
        state.letters[batch] = replace(record, members=members)
    else:
        _purge(state, batch, changes)


def _update_key_hold(state: ClusterState, key: KeyName, execution: str, changes: Changes) -> None:
    hold = state.key_holds.get(key)
    if hold is None:
        return
    before = _blockers(hold)
    left = tuple(
        blocker._replace(dead_letters=blocker.dead_letters - (blocker.execution == execution))
        for blocker in before
    )
    if left == before:
        return
    changes.dirty.mark("key_holds", row_codec.join_row_key(key))
    left = tuple(blocker for blocker in left if blocker.dead_letters)
    if left:
        count = sum(blocker.dead_letters for blocker in left)
        state.key_holds[key] = KeyHold(left[0].execution, count, hold.held_at_ms, left)
    else:
        del state.key_holds[key]
    run_queues.wake_key_holders(state, key, changes)


def _blockers(hold: KeyHold) -> tuple[HeldFor, ...]:
    """Return the executions whose dead letters block a concurrency key.

    A hold that has no such list names only the first of them.
    """
    if hold.held_for or not hold.dead_letters:
        return hold.held_for
    return (HeldFor(hold.execution, hold.dead_letters, 0),)


def _key(ref: wire.LetterRef) -> KeyName:
    return KeyName(ref.environment, ProcessName(ref.process), ref.concurrency_key)
