"""Commit the intents of consecutive `once` requests together, if the target responds quickly.

The requests are still sent one at a time and in order, each with its own intent and effect key. A
crash leaves the whole group in doubt, so a step uses groups only if its `verify` can resolve them
or the user asks for them. Even then a group holds only the requests of a fraction of a second.

Invariant: a group ends at the next commit or at its first failure, and its unused intents are then
reported as not sent. The requests that happened are therefore the first ones of the group.
"""

from itertools import islice
from typing import Final

from molecule.component.contract import Request
from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import record_keys, restored_writes
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects, IntentGroup, Paths, Try
from molecule.engine.state.run_state import Run
from molecule.model.naming.ids import DocumentId, EffectKey
from molecule.model.records.record_keys import RecordKey

_DURATION_MS_MAX: Final = 50
"""The time in which a group should be sent. A longer group would save little of the total time."""
_VERIFIED_SIZE_MAX: Final = 32
_Member = tuple[EffectKey, DocumentId, Request, RecordKey | None]


def start(run: Run, frame: Effects) -> list[_Member]:
    """Start a group with the current request, and return the later requests that may join it."""
    size_max = _size_max(frame.node, run.limits.intents_per_commit_max)
    if size_max <= 1 or not _may_group(run, frame):
        return []
    run.intent_group = IntentGroup(frame)
    room = run.limits.intents_open_per_execution_max - len(run.doubts) - len(run.open)
    count = min(frame.group_size, size_max, room) - 1
    later: list[_Member] = []
    records = {frame.record}
    for item in islice(frame.batch, 1, None):
        is_diverted = error_catching.has_failed_input(frame.sequence, item.document)
        if len(later) >= count or is_diverted or isinstance(item.request, Failure):
            break
        if item.request is not None:
            key = step_contexts.generated_key(run, frame.sequence, frame.node, item.document.id)
            record = item.record = record_keys.key_of(run, frame, item.document)
            if key in run.open or isinstance(record, Failure) or (record and record in records):
                break
            records.add(record)
            later.append((key, item.document.id, item.request, record))
    return later


def on_committed(run: Run) -> None:
    """Start timing the group whose intents are now committed."""
    if run.intent_group is not None:
        run.intent_group.committed_at_ms = run.now_ms


def take(run: Run, frame: Effects) -> bool:
    """Return True if the current request has an intent in the group, and may be sent now."""
    group = run.intent_group
    if group is None or group.frame is not frame or frame.key not in frame.intended:
        return False
    if run.wants_commit or run.unsent.dead_letters:
        return False
    frame.encoded = frame.intended.pop(frame.key)
    group.sent += 1
    return True


def end(run: Run, *, has_failed: bool = False) -> None:
    """Report the group's unused intents as not sent, and choose the size of the next group."""
    group, run.intent_group = run.intent_group, None
    if group is None:
        return
    frame = group.frame
    for key in frame.intended:
        run.confirm(key, "failed_definitely")
        run.wants_commit = True
    frame.intended.clear()
    fitting = group.sent * _DURATION_MS_MAX // max(run.now_ms - group.committed_at_ms, 1)
    grown = group.sent if has_failed else max(frame.group_size, 2 * group.sent)
    frame.group_size = max(min(grown, fitting), 1)


def withdraw_unsent(run: Run, frame: Effects) -> None:
    """Resolve the rest of a lost owner's group, which a failed step will not reach to verify it.

    If the current request had not happened, the requests after it were never sent.
    """
    if frame.is_known_not_done:
        for key in frame.intended:
            run.confirm(key, "verified_not_done")
        frame.intended.clear()


def _size_max(node: StepNode, limit: int | None) -> int:
    """Return the smaller of the step's and the operator's setting, or else the safe default."""
    chosen = [size for size in (node.intents_per_commit, limit) if size is not None]
    # Without `not_done_if`, an operator would have to resolve every unsent request.
    is_verified = node.verify is not None and node.verify.not_done_if is not None
    return min(chosen, default=_VERIFIED_SIZE_MAX if is_verified else 1)


def _may_group(run: Run, frame: Effects) -> bool:
    node, facts = frame.node, run.facts
    is_supported = facts.batches and facts.batches_writes
    is_recovering = facts.assume or frame.intended or frame.is_guarded
    is_recovering = is_recovering or restored_writes.may_have_lost_key(run, frame)
    is_first_try = not (frame.tries or frame.delays or frame.pages or frame.sequence.dropped)
    # The commits of concurrent work would end each group early.
    is_alone = len(run.waiting) == 1 and not run.calls
    has_one_document = frame.batching is None and frame.joint is None
    has_follow_up = node.undo or node.polls_outcome or node.spec.inside
    # A user-defined key may repeat, and the connections of one step may have different limits.
    is_uniform = node.effect_key is None and len(node.connections) <= 1
    return (
        all((is_supported, is_first_try, is_alone, has_one_document, is_uniform))
        and not (is_recovering or has_follow_up)
        and not _is_reply_used(run, frame)
    )


def _is_reply_used(run: Run, frame: Effects) -> bool:
    """Return True if a later step receives the replies, which a crash would lose."""
    if not frame.node.output.is_used:
        return False
    sequence = frame.sequence
    while sequence.index == len(sequence.steps) - 1:
        if not isinstance(sequence.parent, Paths | Try):
            return sequence.parent is not None or run.facts.part_of is not None
        sequence = sequence.parent.sequence
    return True
