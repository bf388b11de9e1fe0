"""Wait for the executions that a `dispatch` step started, and read their results.

The executions are started one at a time like any effect (`effects.py`), then awaited together like
signals (`waits.py`).

Invariant: any checkpoint that records a dispatch as done also records which execution was started
for that document.
"""

from typing import Any, Final

from molecule.data.lists.document_lists import DocumentList, ancestor
from molecule.data.rows.long_results import SUMMARY_MEDIA_TYPE
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Awaited
from molecule.engine.state.frames import Effects, Paused
from molecule.engine.state.pending_document import Pending
from molecule.model.effect import ErrorClass
from molecule.model.naming import completion_signals
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.types.typed_values import tagged

PURGED: Final = "result_purged"
TOO_LARGE: Final = "result_too_large"
_CLASSES: Final = {one.value: one for one in ErrorClass}


def awaits_executions(node: StepNode) -> bool:
    """Return whether the step waits for the executions that it starts."""
    return node.capabilities.waits_for_end and node.capabilities.hands_over


def wait_for_executions(frame: Effects) -> Paused:
    """Return a paused frame in which each document waits for the execution it started."""
    documents = frame.sequence.documents
    paused = Paused(frame.sequence, frame.node, started_at_ms=frame.started_at_ms)
    paused.failed, paused.detail = frame.failed, frame.detail
    places = {document.id: place for place, document in enumerate(documents)}
    for document, place in places.items():
        started = frame.started.get(document)
        if started is None:
            paused.outputs[place] = DocumentList()
        else:
            paused.pending[place] = Pending(
                0, Awaited(completion_signals.completion_signal(started))
            )
    for output in frame.outputs:
        paused.outputs[places[ancestor(documents, output).id]].append(output)
    return paused


def result_of(signal: StoredSignal, *, is_used: bool) -> tuple[Any, ...] | Failure:
    """Return the execution's result values, or a failure if it did not complete or was purged."""
    summary = signal.value
    name, state = summary["execution"], summary["state"]
    if state != ExecutionState.COMPLETED:
        code = summary.get("error_code") or state.lower()
        why = summary.get("error") or summary.get("reason") or "see its timeline"
        error_class = _CLASSES.get(code, ErrorClass.PERMANENT)
        return Failure(error_class, code, f"the dispatched execution {name} is {state}: {why}")
    if not signal.result and summary["result"] in ("kept", "purged"):
        message = f"the result of the dispatched execution {name} was purged before it was read"
        return Failure(ErrorClass.LIMIT, PURGED, message)
    if is_used and signal.result and signal.result[0].media_type == SUMMARY_MEDIA_TYPE:
        message = (
            f"the dispatched execution {name} completed, but its result is larger than "
            "document_bytes_max; make it output less, or set `output: keep` on this step"
        )
        return Failure(ErrorClass.LIMIT, TOO_LARGE, message)
    return tuple(tagged(document.value, document.declared) for document in signal.result)
