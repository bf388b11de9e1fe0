"""Run the iterations of a distributed `foreach` as child executions (parts) on any node.

A child runs only the `foreach`, with the documents of its iteration, and reports its result to the
waiting parent.

Invariant: the steps inside see the same values, and effects have the same keys, as if the iteration
had run in the parent. Nothing continues after a `foreach` while one of its children is running.
"""

from collections.abc import Iterator
from collections.abc import Sequence as SequenceOf
from itertools import islice
from typing import Any, Final

from molecule.component.dispatching import Started
from molecule.definition.definition import StepNode
from molecule.engine import contexts, dispatches, failures, outcomes, returning
from molecule.engine.documents import DocumentList, Parents, lineage
from molecule.engine.events import SignalKept
from molecule.engine.failures import Failure
from molecule.engine.frames import (
    NOBODY,
    Effects,
    Foreach,
    Paused,
    Sequence,
    parents_around,
)
from molecule.engine.instructions import Awaited
from molecule.engine.missing import miss_one
from molecule.engine.pending import Pending
from molecule.engine.run import Above, Run
from molecule.model import dispatches as dispatched
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.ids import DocumentId

HEAD: Final = DocumentId("part")
"""The id of the header document that comes first in a child's input and in its result."""
_READ_AT_ONCE_MAX: Final = 10_000


def read_at_once(run: Run, node: StepNode) -> int:
    """Return the batch size, or its unit, in which a `foreach` reads a stored document."""
    size: int = node.component.size
    if not run.facts.spreads or not node.component.spread:
        return size
    rounds: int = min(node.component.at_once, _READ_AT_ONCE_MAX // size)
    return size * rounds


def begin(run: Run, block: Foreach, item: DocumentList, name: str) -> Sequence:
    """Return the parent's sequence for an iteration that runs as a child execution."""
    sequence = block.sequence
    caught = contexts.caught_at(sequence)
    head = {
        "documents": len(item),
        "rounds": contexts.rounds_at(run, sequence),
        "error": caught if isinstance(caught, dict) else None,
        "letters": run.said_dead_letters,
        "not_kept": run.is_redrive,
    }
    listed = [Document(HEAD, head), *item, *_parents(run, sequence, item)]
    whole = Document(item[0].id, [_plain(document) for document in listed])
    return Sequence(block.steps, DocumentList([whole]), block, name)


def enter(run: Run, documents: SequenceOf[Document]) -> tuple[Document, ...]:
    """In a child, load the context from the input header and return the iteration's documents."""
    head, rest = documents[0].value, documents[1:]
    error = failures.of_bound(head["error"]) if head["error"] else None
    letters = run.said_dead_letters = head["letters"]
    run.above = Above(tuple(head["rounds"]), error, letters, not_kept=head["not_kept"])
    count = head["documents"]
    run.parents = Parents(rest[count:])
    return tuple(rest[:count])


def result(run: Run, handed: SequenceOf[Document], failure: Failure | None) -> tuple[Document, ...]:
    """In a child, return the result documents for the parent, starting with the header."""
    given = {document.id for document in run.inputs}
    parents = run.parents.listed if run.process.definition.reads_parent else ()
    own = [one for one in parents if not given.isdisjoint(lineage(one.id))]
    letters = run.said_dead_letters - run.above.letters
    head = {
        "documents": len(handed),
        "returned": len(run.returned),
        "lost": sorted(run.lost),
        "missing": any(root.first == NOBODY for root in run.roots),
        # Not taken from the roots, because documents detached inside the child are returned with
        # the others.
        "lacks": letters > 0,
        "failed": run.documents_failed,
        "letters": letters,
        "ended": run.has_ended,
        "failure": failure.bound() if failure is not None else None,
    }
    return (Document(HEAD, head), *handed, *run.returned, *own)


def begun(run: Run, frame: Effects, reply: Started) -> None:
    """Wait for a child that the cluster has accepted, even if the `foreach` has since failed."""
    run.progress.results += 1
    run.progress.effects = run.progress.results
    run.confirm(frame.key, "sent")
    sequence, awaited = frame.sequence, Awaited(dispatched.signal_of(reply.execution))
    paused = Paused(sequence, frame.node, {0: Pending(0, awaited)})
    # The cluster now stores the child's documents, so the position no longer needs them.
    sequence.documents = DocumentList([sequence.documents[0].with_value(None)])
    sequence.inner = paused
    wait(run, paused)


def wait(run: Run, frame: Paused) -> None:
    """Continue with the child's result, or keep waiting for it."""
    (pending,) = frame.pending.values()
    signal = run.take_signal(pending.awaited) if pending.awaited else None
    if signal is None:
        run.pause(frame, 0)
        return
    run.progress.results += 1
    run.progress.effects = run.progress.results
    sequence = frame.sequence
    sequence.inner = None
    found = _took(run, sequence, signal)
    if sequence.dropped or run.is_closing:
        return
    if isinstance(found, Failure):
        run.fail_step(sequence, found)
    else:
        run.complete(sequence, found)


def _took(run: Run, sequence: Sequence, signal: SignalKept) -> DocumentList | Failure:
    """Return a child's output or failure, and account for its lost and failed documents."""
    if not signal.result:
        found = dispatches.result_of(signal)
        message = "the result of a child execution was purged before it was read"
        purged = Failure(ErrorClass.LIMIT, dispatches.PURGED, message)
        return found if isinstance(found, Failure) else purged
    told, rest = signal.result[0].value, list(signal.result[1:])
    run.documents_failed += told["failed"]
    run.has_room_for_letters(told["letters"], sequence.steps[sequence.index].path)
    is_wanted = not told.get("lacks", False)
    if told["missing"]:
        miss_one(sequence, is_wanted=is_wanted)
    for name in told["lost"]:
        outcomes.lose(sequence, Document(DocumentId(name), None), is_wanted=is_wanted)
    handed, returned = told["documents"], told["documents"] + told["returned"]
    if told["returned"]:
        returning.hand_back(run, sequence, rest[handed:returned])
    if told["failure"]:
        return failures.of_bound(told["failure"])
    for parent in rest[returned:]:
        run.split(sequence, parent)
    if told["ended"]:
        run.close(None)
    return DocumentList(rest[:handed])


def _parents(run: Run, sequence: Sequence, item: DocumentList) -> Iterator[Document]:
    """Yield the `$parent` documents of an item, if any expression uses `$parent`."""
    if not run.process.definition.reads_parent:
        return
    around = (*parents_around(sequence), run.parents)
    told: set[DocumentId] = set()
    for document in item:
        above = islice(lineage(document.id), 1, None)
        found = next((one for name in above for known in around if (one := known.get(name))), None)
        if found is not None and found.id not in told:
            told.add(found.id)
            yield found


def _plain(document: Document) -> dict[str, Any]:
    return {
        "id": document.id,
        "value": document.value,
        "media_type": document.media_type,
        "properties": document.properties,
    }
