"""Decide whether a document fails alone at a step that has no `on_error`.

The step fails as a whole if the cause is not the document, if nothing else could continue, or if
the others must not continue without it. Its execution can then be resumed at that step.
"""

from collections.abc import Iterator
from collections.abc import Sequence as SequenceOf
from dataclasses import replace
from itertools import islice
from typing import Final

from molecule.definition.analysis.record_safety import bad_records
from molecule.definition.process.model import MaxFailed, OnError, StepNode
from molecule.engine.flow.failures import error_catching, split_records
from molecule.engine.protocol.events import FailedRow
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import (
    BODY,
    Branches,
    Effects,
    Repeat,
    Running,
    Scope,
    Sequence,
    Streamed,
    Try,
)
from molecule.engine.state.run_state import Run
from molecule.model.effect import Blame, ErrorClass
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.failures.failure_causes import FailureCause

FIRST_FAILURES_MAX: Final = 100
"""If a step's first documents all fail, its settings are wrong, and not the documents."""
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_SETUP_CODES: Final = frozenset(
    {
        *("credential", "certificate", "host_key", "no_encryption", "unknown_host", "http_401"),
        *("credential_unavailable", "binding_refused", "proxy", "as2_settings", "as2_certificate"),
        *("statement", "table_mismatch", "table_missing", "no_topic", "no_stream", "storage"),
        *("broken_component", "missing_library", "missing_program", "same_path", "not_kept"),
        *("incomplete", "source_changed", "changes_rejected", "process.stopped", "cancelled"),
    }
)
_SETUP_CAUSES: Final = frozenset(
    {
        FailureCause.MISSING_TABLE,
        FailureCause.MISSING_COLUMN,
        FailureCause.MISSING_ROUTINE,
        FailureCause.MISSING_GRANT,
        FailureCause.MISSING_DATABASE,
        FailureCause.SYNTAX,
        FailureCause.NOT_TLS,
        FailureCause.UNTRUSTED,
    }
)


def fails_alone(
    run: Run, sequence: Sequence, node: StepNode, name: DocumentId, failure: Failure
) -> bool:
    """Return whether the other documents continue, although `on_error` is `fail` by default."""
    frame, definition = sequence.inner, run.process.definition
    if not node.has_default_on_error or not _is_caused_by_record(sequence, failure):
        return False
    if isinstance(frame, Scope) and not isinstance(frame, Streamed):
        return False  # A step inside the block has already failed as a whole.
    if isinstance(frame, Running) and frame.failure is not None:
        return False
    if node.capabilities.writes_jointly or (node.spec.per == "list" and not node.spec.by_row):
        return False
    if run.reads_once(node) and sequence.count > 1:
        return False
    # A failed execution is compensated as a whole, and a volatile one is never repaired.
    if definition.has_undo or definition.options.durability == "volatile":
        return False
    if definition.sync_step is not None or definition.trigger.capabilities.replicates:
        return False
    reach = bad_records.reach_of(definition, node)
    holder = split_records.holder_of(sequence, reach.split)
    if reach.needs_list or reach.needs_order or (reach.split and holder is None):
        return False
    if not _is_unhandled(sequence, name, failure):
        return False
    if holder is None:
        return _has_others(run, sequence, sequence.count) and _is_input(run, sequence, node, name)
    return _has_others(run, holder, holder.records[reach.split].count)


def fails_list(run: Run, sequence: Sequence, node: StepNode) -> bool:
    """Return whether a default of `fail_document` would leave a later step with too little."""
    definition = run.process.definition
    if not node.has_default_on_error or definition.options.max_failed != MaxFailed():
        return False
    if run.is_redrive or any(one.node.config.catches for one in _blocks(sequence)):
        return False
    reach = bad_records.reach_of(definition, node)
    is_unknown = reach.split and split_records.holder_of(sequence, reach.split) is None
    return reach.needs_list or bool(is_unknown)


def is_hopeless(sequence: Sequence, earlier: int = 0) -> bool:
    """Return whether an operation's next failure, after `earlier` ones, ends its step."""
    frame = sequence.inner
    is_last = sequence.left + earlier + 1 == FIRST_FAILURES_MAX < sequence.count
    return is_last and isinstance(frame, Effects) and not frame.outputs


def call_failure(run: Run, frame: Running, rows: SequenceOf[FailedRow]) -> FailedRow | None:
    """Return the row that fails a call as a whole.

    A resume repeats the call, so this must be known before any row becomes a dead letter.
    """
    sequence, node = frame.sequence, frame.node
    if not (rows and node.has_default_on_error and node.on_error is OnError.FAIL):
        return None
    first = rows[0]
    if not fails_alone(run, sequence, node, first.document.id, first.failure):
        return None
    if other := next((x for x in rows if not _is_caused_by_record(sequence, x.failure)), None):
        return other
    if frame.next or not len(rows) >= FIRST_FAILURES_MAX < sequence.count:
        return None
    leading = islice(run.lists.ids(sequence.documents), FIRST_FAILURES_MAX)
    is_all = {one.document.id for one in rows}.issuperset(leading)
    return replace(first, failure=as_hopeless(first.failure)) if is_all else None


def as_hopeless(failure: Failure) -> Failure:
    """Return the failure with the reason why it has ended its step."""
    reason = f"the step's first {FIRST_FAILURES_MAX} documents have all failed"
    return replace(failure, message=f"{failure.message}; {reason}")


def _is_caused_by_record(sequence: Sequence, failure: Failure) -> bool:
    if failure.blame is Blame.RECORD:
        return True
    if failure.blame is not None or failure.is_login_rejected or failure.code in _SETUP_CODES:
        return False
    if failure.error_class in _TRANSIENT:
        # Such a request would still be waiting if its target were down.
        return isinstance(sequence.inner, Effects) and sequence.inner.waits_for_target
    is_setup = (failure.details or {}).get("cause") in _SETUP_CAUSES
    return not is_setup and failure.error_class not in (ErrorClass.LIMIT, ErrorClass.CRASH)


def _is_unhandled(sequence: Sequence, name: DocumentId, failure: Failure) -> bool:
    """Return whether no enclosing block has a say in what follows a failure."""
    child = sequence
    for block in _blocks(sequence):
        node = block.node
        if isinstance(block, Repeat) or error_catching.stops_failure(block, failure):
            return False
        if "finally" in node.paths or node.capabilities.joins_source:
            return False
        if node.config.catches and not _leaves_uncaught(block, name):
            return False
        if isinstance(block, Branches) and error_catching.tolerates(block, child.name):
            return False
        if not node.has_default_on_error:
            return False
        child = block.sequence
    return child.parent is None


def _leaves_uncaught(block: Scope, name: DocumentId) -> bool:
    """Return whether a `try` can lose this document, whose error none of its catches matches.

    A part of an input must stay, because another part may still send that input to a catch.
    """
    is_body = isinstance(block, Try) and block.stage == BODY
    return is_body and block.node.capabilities.each and block.inputs.find(name) is not None


def _has_others(run: Run, sequence: Sequence, count: int) -> bool:
    """Return whether the execution has other records than the failed one."""
    if count > 1 or len(run.roots) > 1 or run.dead_letter_count or run.facts.part_of:
        return True
    return any(isinstance(one, Streamed) or one.sequence.count > 1 for one in _blocks(sequence))


def _is_input(run: Run, sequence: Sequence, node: StepNode, name: DocumentId) -> bool:
    """Return False if a block would pass what the document has come from to a later write."""
    return not any(
        bad_records.keeps_inputs(block.node)
        and block.inputs.find(name) is None
        and bad_records.writes_after(run.process.definition, block.node, node)
        for block in _blocks(sequence)
    )


def _blocks(sequence: Sequence) -> Iterator[Scope]:
    block = sequence.parent
    while isinstance(block, Scope):
        yield block
        block = block.sequence.parent
