"""Validate approval questions, name their signals, and turn decisions into values.

The waiting itself is handled by `waits.py`.

Invariant: an approval's id is derived from the execution, the step and the document, so every
attempt asks for the same approval. With `ask_once_per`, the record takes the place of the last two.
"""

import hashlib
from dataclasses import replace
from typing import Any, Final

from molecule.component.approval_pause import Question
from molecule.data.lists.document_lists import DocumentList
from molecule.data.record_journal.journal import Kind
from molecule.definition.analysis.record_safety import rejections
from molecule.engine.accounting import entries
from molecule.engine.flow import step_contexts, step_outcomes
from molecule.engine.operations import source_checks
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Awaited
from molecule.engine.state.frames import Effects, Paused, Running
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import Run
from molecule.model import instants
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding.key_sets import digest
from molecule.model.naming import approval_ids
from molecule.model.records.record_keys import Ending, RecordOutcome, stored_decision

TIMEOUT_CODE = "approval_timeout"
"""The error code of a document whose approval timed out."""
DECIDED_BY_TIMEOUT: Final = "timeout"
"""The value of a decision's `by` field when the approval timed out."""
_SHOW_LIMIT: Final = "approval_show_bytes_max"
_ALREADY_ASKED: Final = "already asked"
_NOT_APPROVED: Final = "not approved"
_DIGITS: Final = 16


def check_size(run: Run, frame: Running, question: Question) -> Failure | None:
    """Return a failure if the question with its `show` values exceeds the size limit, else None."""
    allowed = run.limits.approval_show_bytes_max
    size = len(question.show.encode()) + len(question.text.encode())
    if size <= allowed:
        return None
    fields = "question and show" if question.text else "show"
    message = f"{fields}: {size} bytes exceed the limit of {allowed} ({_SHOW_LIMIT})"
    return Failure(ErrorClass.LIMIT, _SHOW_LIMIT, message, frame.node.path)


def decision_signal(run: Run, frame: Running | Effects, document: Document) -> Awaited:
    """Return the signal that delivers the decision for this document."""
    key = step_contexts.effect_key(run, frame.sequence, frame.node, document)
    hashed = hashlib.sha256(str(key).encode()).hexdigest()
    return Awaited(approval_ids.signal_for_step(frame.node.path), hashed[:_DIGITS])


def with_sent_values(run: Run, step: str, question: Question, document: Document) -> Question:
    """Add the digest of the document's values that a stored decision must have covered."""
    fields = run.process.definition.approved_fields.get(step)
    if fields is None or not fields.sent:
        return question
    value = document.value
    if fields.varying and isinstance(value, dict):
        value = {name: one for name, one in value.items() if name not in fields.varying}
    values = payload.encode_value([source_checks.value_at(value, path) for path in fields.sent])
    names = repr((fields.sent, sorted(fields.varying))).encode()
    return replace(question, sent=approval_ids.sent_digest(digest(names), digest(values)))


def take_decision(run: Run, pending: Pending) -> StoredSignal | None:
    """Return the signal that ends a wait. All documents of one record get the same one."""
    signal = run.take_signal(pending.awaited) if pending.awaited else None
    if not pending.record:
        return signal
    if signal is not None:
        run.decisions[pending.record] = signal
    return run.decisions.get(pending.record)


def leave_out(run: Run, frame: Paused, place: int, asked_by: str) -> None:
    """End a document whose record waits for its decision in another run."""
    _end(run, frame, place, _ALREADY_ASKED)
    frame.detail = f"left out, because execution {asked_by} waits for this record's decision"


def stop_if_rejected(run: Run, frame: Paused, place: int, choice: str) -> bool:
    """End a document that is not approved and return True, unless the process handles it."""
    node = frame.node
    if not (node.capabilities.offers_choice and choice in node.component.rejecting):
        return False
    if not rejections.stops(run.process.definition, node):
        return False
    _end(run, frame, place, _NOT_APPROVED)
    frame.detail = frame.detail or "a document that was not approved has stopped here"
    return True


def _end(run: Run, frame: Paused, place: int, reason: str) -> None:
    document = frame.sequence.documents[place]
    del frame.pending[place]
    frame.outputs[place] = DocumentList()
    frame.sequence.left += 1
    if (flow := run.ledger.flow.steps.get(frame.node.path)) is not None:
        run.ledger.count(frame.node.path, "removed")
        if run.ledger.journal is not None:
            entries.add(run, entries.heading(run, flow, Kind.FILTERED, reason), [document])
    step_outcomes.mark_lost(frame.sequence, document, is_wanted=True)


def on_timed_out(run: Run, pending: Pending) -> None:
    """Report the choice of `on_timeout` as the record's decision, or else free its question."""
    if pending.question is None or not pending.record:
        return
    choice, scope = pending.question.on_timeout, run.process.definition.name
    result = stored_decision(choice, DECIDED_BY_TIMEOUT, "", pending.due_ms)
    how = Ending.DONE if choice else Ending.REFUSED
    run.report_record(
        RecordOutcome(pending.record.encode(), approval_ids.question_scope(scope), how, result)
    )


def rejection(step: str, signal: StoredSignal) -> Failure | None:
    """Return a failure unless the decision approves a step's whole output."""
    if signal.value["choice"] == "approve":
        return None
    message = (
        f"{signal.value['by']} rejected the changes, so none was output; correct the source, and "
        "run the process again"
    )
    return Failure(ErrorClass.LIMIT, "changes_rejected", message, step)


def decision_value(signal: StoredSignal) -> dict[str, Any]:
    """Return the value that a document receives for a user's decision."""
    fields = signal.value
    return {
        "choice": fields["choice"],
        "by": fields["by"],
        "at": instants.format_utc(fields.get("at_ms", signal.at_ms)),
        "comment": fields["comment"],
    }


def timeout_decision_value(question: Question, pending: Pending) -> dict[str, Any]:
    """Return the value that a document receives when the approval times out."""
    at = instants.format_utc(pending.due_ms)
    return {"choice": question.on_timeout, "by": DECIDED_BY_TIMEOUT, "at": at, "comment": ""}
