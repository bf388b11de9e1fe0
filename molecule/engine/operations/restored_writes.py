"""Treat a write as `once` if a restore has broken the deduplication that makes it idempotent.

An execution that repeats a lost one has new generated effect keys, which the target does not know.
The record of sent events is in the cluster, so the restore has lost it whatever the key is.
"""

from dataclasses import replace

from molecule.engine.operations import request_deadlines
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.effect import Effect
from molecule.model.runtime.execution_states import WaitReason


def guard(run: Run, frame: Effects) -> None:
    """Make an operation `once` if it could repeat a write from the data-loss window."""
    node = frame.node
    if not run.facts.assume or node.effect is not Effect.IDEMPOTENT:
        return
    has_new_key = run.facts.has_new_keys and node.effect_key is None
    if node.capabilities.uses_site_outbox or (has_new_key and node.relies_on_effect_key):
        frame.node = replace(node, effect=Effect.ONCE)
        frame.is_guarded, frame.batching = True, None


def may_have_happened(run: Run, frame: Effects) -> bool:
    """Return whether a `once` request may have been sent in the data-loss window."""
    if assume := run.facts.assume:
        return assume == "done" or not _is_reconciled(run, frame)
    return frame.record is not None and may_have_lost_key(run, frame)


def _is_reconciled(run: Run, frame: Effects) -> bool:
    declared = frame.node.once_per
    return declared is not None and declared.name in run.facts.reconciled_keys


def may_have_lost_key(run: Run, frame: Effects) -> bool:
    """Return whether the request may have been sent although the cluster grants its key."""
    key, facts = frame.record, run.facts
    if key is None or _is_reconciled(run, frame):
        return False
    if facts.doubts_unknown_keys:
        return True
    # A key from `diff` covers one change, which the first complete run has settled.
    if not facts.keys_lost_at_ms or key.version:
        return False
    return run.now_ms < facts.keys_lost_at_ms + key.keep_ms


def delay_verification(run: Run, frame: Effects) -> None:
    """Delay an effect until its `verify` cannot overtake a request of the lost primary."""
    lost_at_ms = run.facts.primary_lost_at_ms
    if not lost_at_ms or frame.node.verify is None or not frame.needs_intent:
        return
    left_ms = request_deadlines.leaves_within_ms(run, frame)
    settled_ms = lost_at_ms + request_deadlines.verify_delay_ms(run, frame, left_ms=left_ms)
    if settled_ms > max(frame.due_ms, run.now_ms):
        frame.due_ms, frame.held_by = settled_ms, WaitReason.TIMER
