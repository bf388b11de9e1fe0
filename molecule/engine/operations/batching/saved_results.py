"""Checkpoint the results of a `once` batch before its transaction commits.

A crash would otherwise lose the results of all its documents, although their writes have happened.

Invariant: if the target has committed the batch, the latest checkpoint has its results.
"""

from molecule.component.contract import Reply
from molecule.data.lists.document_lists import DocumentList
from molecule.engine.protocol.events import ResultsKnown
from molecule.engine.state.frames import NO_DOCUMENT, Effects
from molecule.engine.state.run_state import Run
from molecule.model.document import Document


def on_known(run: Run, event: ResultsKnown) -> None:
    """Ask for a commit with these results, for which their request waits."""
    frame = run.calls.get(event.call)
    if isinstance(frame, Effects) and frame.batching is not None:
        reply = event.reply
        frame.batching.saved = DocumentList(
            Document(NO_DOCUMENT, list(values), properties={"at": at, "types": dict(types)})
            for at, values in enumerate(reply.upcoming)
            if values is not None
            for types in (reply.upcoming_types.get(at, reply.types),)
        )
    run.quoted.update(event.quoted)
    run.unsent.saved_calls.append(event.call)
    run.wants_commit = True


def reply_of(saved: DocumentList | None) -> Reply | None:
    """Return the reply that a batch has lost, or None if its results were not saved."""
    if not saved:
        return None
    values = {one.properties["at"]: tuple(one.value) for one in saved}
    return Reply(
        upcoming=tuple(map(values.get, range(max(values) + 1))),
        upcoming_types={one.properties["at"]: one.properties["types"] for one in saved},
    )
