"""Validate approval questions, name their signals, and turn decisions into values.

The waiting itself is handled by `waits.py`.

Invariant: an approval's id is derived from the execution, the step and the document, so every
attempt asks for the same approval.
"""

import hashlib
from typing import Any, Final

from molecule.component.question import Question
from molecule.engine import contexts
from molecule.engine.events import SignalKept
from molecule.engine.failures import Failure
from molecule.engine.frames import Local
from molecule.engine.instructions import Awaited
from molecule.engine.pending import Pending
from molecule.engine.run import Run
from molecule.model import approvals, instants
from molecule.model.document import Document
from molecule.model.effect import ErrorClass

TIMEOUT_CODE = "approval_timeout"
"""The error code of a document whose approval timed out."""
NOBODY: Final = "timeout"
"""The value of a decision's `by` field when the approval timed out."""
_SHOW_LIMIT: Final = "approval_show_bytes_max"
_DIGITS: Final = 16


def refused(run: Run, frame: Local, question: Question) -> Failure | None:
    """Return a failure if the question's `show` text exceeds the size limit, else None."""
    allowed = run.limits.approval_show_bytes_max
    size = len(question.show.encode())
    if size <= allowed:
        return None
    message = f"show: {size} bytes exceed the limit of {allowed} ({_SHOW_LIMIT})"
    return Failure(ErrorClass.LIMIT, _SHOW_LIMIT, message, frame.node.path)


def awaited(run: Run, frame: Local, document: Document) -> Awaited:
    """Return the signal that delivers the decision for this document."""
    key = contexts.effect_key(run, frame.sequence, frame.node, document)
    digest = hashlib.sha256(str(key).encode()).hexdigest()
    return Awaited(approvals.signal_of(frame.node.path), digest[:_DIGITS])


def decision(signal: SignalKept) -> dict[str, Any]:
    """Return the value that a document receives for a user's decision."""
    told = signal.value
    return {
        "choice": told["choice"],
        "by": told["by"],
        "at": instants.shown(signal.at_ms),
        "comment": told["comment"],
    }


def by_itself(question: Question, pending: Pending) -> dict[str, Any]:
    """Return the value that a document receives when the approval times out."""
    at = instants.shown(pending.due_ms)
    return {"choice": question.on_timeout, "by": NOBODY, "at": at, "comment": ""}
