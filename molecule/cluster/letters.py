"""Resolve each dead letter once, by redrive or discard, and purge resolved ones.

Open dead letters exist only as rows and use no memory, unless they reference stored documents. A
concurrency key that they block (`on_dead_letter: hold_key`) is released when the last one is
resolved.

Invariant: a resolved dead letter stays resolved, even for commands that arrive after it was purged.
"""

import re
from dataclasses import replace
from itertools import takewhile
from typing import Final

from molecule.cluster import documents, queues, retention, row_parts
from molecule.cluster.changes import Changes
from molecule.cluster.concurrency import HeldFor, KeyHold, KeyName
from molecule.cluster.execution import Execution
from molecule.cluster.letter import Letter
from molecule.cluster.outcome import Rejected
from molecule.cluster.state import ClusterState
from molecule.model.execution import ExecutionState
from molecule.model.ids import Digest, ExecutionId, LetterId, ProcessName
from molecule.model.retention import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 3
"""First rules version that tracks which dead letters reference documents and which executions block
a key.
"""
SETTLED_MAX: Final = 100_000
"""Maximum number of resolved dead letters to remember; beyond it the oldest are purged early."""
EDIT: Final = "edit"
_ID: Final = re.compile(r"[1-9][0-9]{0,18}\.[0-9]{1,9}", re.ASCII)


def owner(letter: LetterId) -> str:
    """Return the owner name under which a dead letter's payloads are stored."""
    return f"letter/{letter}"


def refer(
    state: ClusterState, letter: LetterId, digests: tuple[Digest, ...], changes: Changes
) -> None:
    """Record the stored documents that a new dead letter references; most reference none."""
    if digests and state.rules_version >= RULES:
        changes.dirty.mark("letters", letter)
        state.letters[letter] = Letter(digests)


def settled(state: ClusterState, letter: str) -> Letter | None:
    """Return the record of a resolved dead letter; None if it is open or purged."""
    known = state.letters.get(LetterId(letter))
    return known if known is not None and known.is_settled else None


def refusal(state: ClusterState, ref: wire.LetterRef) -> Rejected | None:
    """Return a rejection if an unresolved dead letter cannot be resolved now."""
    if not _ID.fullmatch(ref.id):
        return Rejected("invalid", {"field": "letter"})
    if ref.seen_index < state.letters_purged_index:
        # The dead letter may have been resolved and purged since the caller read it.
        return Rejected("stale_read", {"index": state.letters_purged_index})
    live = state.executions.get(ExecutionId(ref.execution))
    if live is not None:
        # An unfinished execution may process the document again: a restart starts with all
        # documents.
        return Rejected("wrong_state", {"state": live.state.value})
    return None


def place_of(state: ClusterState, ref: wire.LetterRef, key: KeyName | None) -> int:
    """Return the position in the queue of `key` that is reserved for a redrive; 0 if none.

    With a concurrency limit above one, later executions may already have proceeded. The redrive
    then goes after them, so that the limit is not exceeded.
    """
    hold = state.key_holds.get(_key(ref))
    if hold is None or key != _key(ref):
        return 0
    place = next((one.key_serial for one in hold.held_for if one.execution == ref.execution), 0)
    if not place:
        return 0
    queue = (state.executions[name] for name in state.key_queues.get(_key(ref), ()))
    # Stop at the first execution that never had its turn: none after it did, and the queue may be
    # long.
    had_turn = takewhile(lambda one: one.started_at_ms or _has_gone_on(one), queue)
    return max([place, *(one.key_serial for one in had_turn if _has_gone_on(one))])


def _has_gone_on(one: Execution) -> bool:
    return one.ready_serial > 0 or one.state is not ExecutionState.PENDING


def held_key(state: ClusterState, execution: str) -> KeyName | None:
    """Return the key that an execution's dead letters block, scanning all blocked keys."""
    for key, hold in state.key_holds.items():
        if any(one.execution == execution for one in _held_for(hold)):
            return key
    return None


def settle(state: ClusterState, ref: wire.LetterRef, changes: Changes, how: Letter) -> None:
    """Resolve an open dead letter, and release its concurrency key if it was the last one."""
    letter = LetterId(ref.id)
    changes.dirty.mark("letters", letter)
    state.serial_last += 1
    state.letters[letter] = replace(
        how,
        digests=state.letters.get(letter, how).digests,
        settled_at_ms=state.time_ms,
        settled_index=state.index,
        serial=state.serial_last,
    )
    state.settled_letters[letter] = None
    _let_go(state, ref, changes)
    while len(state.settled_letters) > SETTLED_MAX:
        _purge(state, changes)


def hold_key(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Block a finishing execution's key until its dead letters are resolved, if so configured."""
    key = queues.key_of(execution)
    left = execution.progress.dead_letters if execution.progress is not None else 0
    if key is None or not left:
        return
    if queues.version_of(state, execution).on_dead_letter != "hold_key":
        return
    changes.dirty.mark("key_holds", row_parts.joined(key))
    known = state.key_holds.get(key, KeyHold(execution.id, 0, state.time_ms))
    held_for = known.held_for
    if state.rules_version >= RULES:
        held_for = (*_held_for(known), HeldFor(execution.id, left, execution.key_serial))
    state.key_holds[key] = replace(known, dead_letters=known.dead_letters + left, held_for=held_for)


def is_any_before(state: ClusterState, at_ms: int) -> bool:
    """Return whether any stored dead letter was resolved before `at_ms`."""
    first = next(iter(state.settled_letters), None)
    return first is not None and state.letters[first].settled_at_ms < at_ms


def is_behind(state: ClusterState) -> bool:
    """Return whether any resolved dead letter is past the retention cutoff."""
    return is_any_before(state, retention.horizon_ms(state, RetentionClass.FAILED_DOCUMENTS))


def release(state: ClusterState, changes: Changes, *, at_most: int) -> int:
    """Purge the oldest resolved dead letters past the retention cutoff; return how many."""
    done = 0
    while done < at_most and is_behind(state):
        _purge(state, changes)
        done += 1
    return done


def _purge(state: ClusterState, changes: Changes) -> None:
    letter, _ = state.settled_letters.popitem(last=False)
    known = state.letters.pop(letter)
    changes.dirty.mark("letters", letter)
    changes.dirty.mark("header", "")
    state.letters_purged_index = max(state.letters_purged_index, known.settled_index)
    documents.release(state, changes, known.digests)
    documents.drop(state, changes, owner(letter), slot=EDIT, mark=known.edit)
    index, _, number = letter.partition(".")
    changes.letters_gone.append((int(index), int(number)))


def _let_go(state: ClusterState, ref: wire.LetterRef, changes: Changes) -> None:
    key = _key(ref)
    hold = state.key_holds.get(key)
    if hold is None:
        return
    before = _held_for(hold)
    left = tuple(
        one._replace(dead_letters=one.dead_letters - (one.execution == ref.execution))
        for one in before
    )
    if left == before:
        return
    changes.dirty.mark("key_holds", row_parts.joined(key))
    left = tuple(one for one in left if one.dead_letters)
    if left:
        count = sum(one.dead_letters for one in left)
        state.key_holds[key] = KeyHold(left[0].execution, count, hold.held_at_ms, left)
    else:
        del state.key_holds[key]
    queues.serve_key(state, key, changes)


def _held_for(hold: KeyHold) -> tuple[HeldFor, ...]:
    """Return the executions that block a key; older rules versions recorded only the first."""
    if hold.held_for or not hold.dead_letters:
        return hold.held_for
    return (HeldFor(hold.execution, hold.dead_letters, 0),)


def _key(ref: wire.LetterRef) -> KeyName:
    return KeyName(ref.environment, ProcessName(ref.process), ref.concurrency_key)
