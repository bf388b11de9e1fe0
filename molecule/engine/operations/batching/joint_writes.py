"""Send all documents of a step with the request of the first one; see `JointOperation`.

That request has an ordinary effect key, intent and retries. The later documents then pass through
the step one window at a time, and share its outcome instead of sending anything.

Invariant: the outcome is checkpointed together with the confirmation of the request.
"""

import math
from functools import partial
from typing import Final

from molecule.component.contract import Request
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import file_path_conflicts
from molecule.engine.operations.batching import joint_rows
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import JointWrite
from molecule.engine.state.frames import Effects, Joint
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, count_documents
from molecule.model.effect import Effect

_RECORDS_PER_TIMEOUT: Final = 10_000
_TABLE_TIMEOUT_MS: Final = 600_000
"""Merging even one row may rewrite large files."""
_SCALED_TIMEOUT_MS_MAX: Final = 3_600_000
"""After a node's death, a `once` request cannot be resolved until its timeout has passed."""


def initial_state(run: Run, node: StepNode) -> Joint | None:
    """Return the state for a step that writes its documents together, or None for any other."""
    if not _is_supported(run, node):
        return None
    if node.joins_rows:
        return Joint.UNSENT
    # These settings describe the effect of one document.
    has_own_intents = node.effect is Effect.ONCE and (node.effect_key or node.once_per)
    return None if node.undo or node.verify or has_own_intents else Joint.UNSENT


def _is_supported(run: Run, node: StepNode) -> bool:
    facts = run.facts
    is_joint = node.capabilities.writes_jointly
    has_batches = facts.batches and facts.batches_writes
    return is_joint and (has_batches or node.joins_rows)


def describe(run: Run, frame: Effects, request: Request) -> JointWrite | None:
    """Return what the shell needs to prepare the documents after the current one."""
    sequence, node = frame.sequence, frame.node
    if not _is_supported(run, node):
        return None
    first = sequence.documents[frame.next]

    def fails_alone(document: Document, failure: Failure) -> bool:
        is_handled = node.on_error is not OnError.FAIL
        return is_handled or error_catching.catches_alone(sequence, document.id, failure)

    if run.facts.part_of:
        is_partial = node.component.has_fixed_target
    else:
        is_partial = not file_path_conflicts.claim_target(run, frame, request.target)
    return JointWrite(
        tuple(sequence.documents.items[frame.next + 1 :]) if frame.joint else (),
        step_contexts.for_batch(run, sequence, node, first),
        step_contexts.NameResolver(run, sequence).names,
        partial(error_catching.has_failed_input, sequence),
        fails_alone,
        is_partial or (run.is_redrive and "." in first.id),
        joint_rows.describe(run, frame, is_partial=is_partial) if node.joins_rows else None,
    )


def share(run: Run, frame: Effects, outcome: Joint | Failure) -> None:
    """Keep the outcome of the current request for the other documents, if it included them."""
    if frame.joint is Joint.UNSENT:
        frame.joint = outcome
        if frame.node.joins_rows:
            # A write to several tables may have failed after some of its commits.
            is_unsent = isinstance(outcome, Failure) and frame.node.component.has_fixed_target
            if frame.may_be_done or run.may_repeat or not is_unsent:
                joint_rows.rule_out_partial_retries(frame)
        # A crash while the others pass through the step should not leave the request in doubt.
        run.wants_commit |= frame.next + 1 < len(frame.sequence.documents)


def scaled_timeout_ms(frame: Effects, timeout_ms: int) -> int:
    """Return the timeout for all remaining documents, each taken to be as long as the first."""
    items = frame.sequence.documents.items[frame.next :]
    length = len(items[0].value) if items and isinstance(items[0].value, list) else 1
    factor = math.ceil(count_documents(items) * length / _RECORDS_PER_TIMEOUT)
    if frame.node.joins_rows and frame.node.has_default_timeout:
        timeout_ms = max(timeout_ms, _TABLE_TIMEOUT_MS)
    return max(timeout_ms, min(timeout_ms * factor, _SCALED_TIMEOUT_MS_MAX))
