"""Wait for the executions that a `dispatch` step started, and read their results.

The executions are started one at a time like any effect (`effects.py`), then awaited together like
signals (`waits.py`).

Invariant: the mapping from documents to executions is in the position as soon as the reply is.
"""

from typing import Any, Final

from molecule.engine.documents import DocumentList, ancestor
from molecule.engine.events import SignalKept
from molecule.engine.failures import Failure
from molecule.engine.frames import Effects, Paused
from molecule.engine.instructions import Awaited
from molecule.engine.pending import Pending
from molecule.model import dispatches
from molecule.model.effect import ErrorClass
from molecule.model.execution import ExecutionState

PURGED: Final = "result_purged"
_CLASSES: Final = {one.value: one for one in ErrorClass}


def waiting(frame: Effects) -> Paused:
    """Return a paused frame in which each document waits for the execution it started."""
    documents = frame.sequence.documents
    paused = Paused(frame.sequence, frame.node, started_at_ms=frame.started_at_ms)
    paused.failed, paused.detail = frame.failed, frame.detail
    places = {document.id: place for place, document in enumerate(documents)}
    for document, place in places.items():
        started = frame.started.get(document)
        if started is None:
            paused.going[place] = DocumentList()
        else:
            paused.pending[place] = Pending(0, Awaited(dispatches.signal_of(started)))
    for output in frame.outputs:
        paused.going[places[ancestor(documents, output).id]].append(output)
    return paused


def result_of(signal: SignalKept) -> tuple[Any, ...] | Failure:
    """Return the execution's result values, or a failure if it did not complete or was purged."""
    told = signal.value
    name, state = told["execution"], told["state"]
    if state != ExecutionState.COMPLETED:
        code = told.get("error_code") or state.lower()
        why = told.get("error") or told.get("reason") or "see its timeline"
        error_class = _CLASSES.get(code, ErrorClass.PERMANENT)
        return Failure(error_class, code, f"the dispatched execution {name} is {state}: {why}")
    if not signal.result and told["result"] in ("kept", "purged"):
        message = f"the result of the dispatched execution {name} was purged before it was read"
        return Failure(ErrorClass.LIMIT, PURGED, message)
    return tuple(document.value for document in signal.result)
