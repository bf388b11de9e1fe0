"""Give the outcome of one request to the whole list of a step that `reads_once`.

Invariant: the rows descend from the first document, so their ids and effect keys do not depend on
the length of the list.
"""

from molecule.data.lists.document_lists import DocumentList
from molecule.data.record_journal.journal import Kind
from molecule.definition.process.model import OnError
from molecule.engine.accounting import entries
from molecule.engine.operations import request_accounting
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.document import count_documents


def on_result(run: Run, frame: Effects, count: int) -> None:
    """Finish the other documents, after the current one has had `count` outputs."""
    items = frame.sequence.documents.items
    outputs = frame.outputs.items[len(frame.outputs.items) - count :]
    if count == 1 and outputs[0] is items[frame.next - 1]:  # This is `when_empty: pass`.
        request_accounting.count(run, frame, "bypassed", count_documents(items[frame.next :]))
        frame.outputs.extend(items[frame.next :])
        frame.next, frame.unchanged = len(items), 0
    else:
        frame.outputs = DocumentList(outputs)
        _end_others(run, frame)


def on_failed(run: Run, frame: Effects, failure: Failure) -> None:
    """Finish the other documents, after `on_error` has handled the failure of the current one."""
    if frame.node.on_error is OnError.CONTINUE:
        frame.joint = failure
    else:
        _end_others(run, frame)


def _end_others(run: Run, frame: Effects) -> None:
    items = frame.sequence.documents.items
    if not (others := items[frame.next :]):
        return
    for name in ("done", "empty"):
        request_accounting.count(run, frame, name, count_documents(others))
    flow = run.ledger.flow.steps.get(frame.node.path)
    if flow is not None and run.ledger.journal is not None:
        entries.add(run, entries.heading(run, flow, Kind.FILTERED), others)
    frame.next, frame.unchanged = len(items), 0
