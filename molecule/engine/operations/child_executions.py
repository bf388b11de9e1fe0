"""Run the iterations of a distributed `foreach` as child executions (parts) on any node.

A child runs only the `foreach`, with the documents of its iteration, and reports its result to the
waiting parent.

Invariant: the steps inside see the same values, and effects have the same keys, as if the iteration
had run in the parent. Nothing continues after a `foreach` while one of its children is running.
"""

from collections.abc import Iterator
from collections.abc import Sequence as SequenceOf
from itertools import islice
from typing import Final

from molecule.component.clients.dispatch_client import ExecutionStarted
from molecule.data.lists.document_lists import DocumentList, lineage
from molecule.definition.process.model import StepNode
from molecule.engine.flow import early_return, step_contexts, step_outcomes
from molecule.engine.flow import quoted_secrets as stored_quotes
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.operations import dispatch_results, file_path_conflicts, source_checks
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import StoredSignal
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Awaited
from molecule.engine.state.frames import (
    NO_DOCUMENT,
    Effects,
    Foreach,
    Paused,
    Sequence,
    enclosing_parents,
)
from molecule.engine.state.parents import Parents
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import ParentContext, Run
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.effect import REWRITE_MARK, ErrorClass
from molecule.model.encoding import quoted_secrets
from molecule.model.naming import completion_signals as dispatched
from molecule.model.naming.ids import DocumentId

HEADER_ID: Final = DocumentId("part")
"""The id of the header document that comes first in a child's input and in its result."""
_READ_AT_ONCE_MAX: Final = 10_000


def read_batch_size(run: Run, node: StepNode) -> int:
    """Return the number of streamed records to read as one unit for this `foreach`.

    That is the size of one iteration, or of several concurrent ones if the `foreach` is
    distributed. Each read returns a multiple of it.
    """
    size: int = node.component.size
    if not run.facts.spreads or not node.component.spread:
        return size
    rounds: int = min(node.component.at_once, _READ_AT_ONCE_MAX // size)
    return size * rounds


def iteration_sequence(run: Run, block: Foreach, item: DocumentList, name: str) -> Sequence:
    """Return the parent's sequence for an iteration that runs as a child execution."""
    sequence = block.sequence
    caught = step_contexts.caught_at(sequence)
    head = {
        "documents": len(item),
        "rounds": step_contexts.iterations_at(run, sequence),
        "error": caught if isinstance(caught, dict) else None,
        "letters": run.dead_letter_count,
        "not_kept": run.is_redrive,
    }
    if run.key_renewal and run.key_renewal.startswith(REWRITE_MARK):
        head["key_renewal"] = run.key_renewal
    if run.ledger.keyed:
        head["keyed"] = dict(run.ledger.keyed)
    if stalled := source_checks.stalled_reads(run, sequence):
        head["stalled"] = stalled
    if run.variables is not None:
        head["variables"] = run.variables.pack()
    listed = [Document(HEADER_ID, head), *item, *_parents(run, sequence, item)]
    if run.quoted:
        data = [payload.encode_documents(listed)]
        head[quoted_secrets.FIELD] = stored_quotes.update(run, data)
    whole = Document(item[0].id, payload.to_entries(listed))
    return Sequence(block.steps, DocumentList([whole]), block, name)


def unpack_input(run: Run, documents: SequenceOf[Document]) -> tuple[Document, ...]:
    """In a child, load the context from the input header and return the iteration's documents."""
    head, rest = documents[0].value, documents[1:]
    error = failures.from_dict(head["error"]) if head["error"] else None
    dead_letters = run.dead_letter_count = head["letters"]
    run.parent_context = ParentContext(
        tuple(head["rounds"]), error, dead_letters, head["not_kept"], tuple(head.get("stalled", ()))
    )
    run.key_renewal = head.get("key_renewal")
    stored_quotes.add(run, head)
    run.ledger.keyed = {name: list(steps) for name, steps in head.get("keyed", {}).items()}
    if run.variables is not None:
        run.variables.current = run.variables.unpack(head["variables"])
    count = head["documents"]
    run.parents = Parents(rest[count:])
    return tuple(rest[:count])


def pack_result(
    run: Run, outputs: SequenceOf[Document], failure: Failure | None
) -> tuple[Document, ...]:
    """In a child, return the result documents for the parent, starting with the header."""
    input_ids = {document.id for document in run.inputs}
    parents = run.parents.listed if run.process.definition.reads_parent else ()
    own = [parent for parent in parents if not input_ids.isdisjoint(lineage(parent.id))]
    dead_letters = run.dead_letter_count - run.parent_context.dead_letters
    head = {
        "documents": len(outputs),
        "returned": len(run.returned),
        "lost": sorted(run.lost),
        "missing": any(root.first == NO_DOCUMENT for root in run.roots),
        # Not taken from the roots, because documents detached inside the child are returned with
        # the others.
        "lacks": dead_letters > 0,
        "failed": run.documents_failed,
        "letters": dead_letters,
        "ended": run.has_ended,
        "failure": failure.to_dict() if failure is not None else None,
    }
    if run.ledger.mode:
        head["tally"] = run.ledger.encode()
    if run.keeps_failure_share:
        head["failure_share"] = run.failure_share.encode()
    if run.held:
        head["held"] = run.held.encode()
    if stalled := [path for path, one in run.source_rows.items() if one.stalled_at_ms]:
        head["stalled"] = stalled
    if run.caught_errors:
        head["caught_errors"] = run.caught_errors
    if run.first_failure is not None:
        head["first_failure"] = run.first_failure.to_dict()
    if run.written.listed:
        head["written"] = [list(file) for file in run.written]
    result = (Document(HEADER_ID, head), *outputs, *run.returned, *own)
    if run.quoted:
        head[quoted_secrets.FIELD] = stored_quotes.update(run, [payload.encode_documents(result)])
    return result


def on_child_started(run: Run, frame: Effects, reply: ExecutionStarted) -> None:
    """Wait for a child that the cluster has accepted, even if the `foreach` has since failed."""
    run.progress.results += 1
    run.progress.effects = run.progress.results
    run.confirm(frame.key, "sent")
    sequence, awaited = frame.sequence, Awaited(dispatched.completion_signal(reply.execution))
    paused = Paused(sequence, frame.node, {0: Pending(0, awaited)})
    # The cluster now stores the child's documents, so the position no longer needs them.
    sequence.documents = DocumentList([sequence.documents[0].with_typed(None)])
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
    outcome = _unpack_result(run, sequence, signal)
    if sequence.dropped or run.is_closing:
        return
    if isinstance(outcome, Failure):
        run.fail_step(sequence, outcome)
    else:
        run.complete(sequence, outcome)


def _unpack_result(run: Run, sequence: Sequence, signal: StoredSignal) -> DocumentList | Failure:
    """Return a child's output or failure, and account for its lost and failed documents."""
    if not signal.result:
        outcome = dispatch_results.result_of(signal, is_used=True)
        message = "the result of a child execution was purged before it was read"
        purged = Failure(ErrorClass.LIMIT, dispatch_results.PURGED, message)
        return outcome if isinstance(outcome, Failure) else purged
    header, rest = signal.result[0].value, list(signal.result[1:])
    run.documents_failed += header["failed"]
    if "failure_share" in header:
        run.failure_share.add(header["failure_share"])
    stored_quotes.add(run, header)
    run.ledger.add(header.get("tally"))
    run.held.add(header.get("held"))
    source_checks.on_child_ended(run, header.get("stalled", ()))
    run.caught_errors += header.get("caught_errors", 0)
    if run.first_failure is None and "first_failure" in header:
        run.first_failure = failures.from_dict(header["first_failure"])
    run.count_dead_letters(header["letters"], sequence.steps[sequence.index].path)
    is_wanted = not header.get("lacks", False)
    if header["missing"]:
        mark_missing(sequence, is_wanted=is_wanted)
    for name in header["lost"]:
        step_outcomes.mark_lost(sequence, Document(DocumentId(name), None), is_wanted=is_wanted)
    outputs_end, returned_end = header["documents"], header["documents"] + header["returned"]
    if header["returned"]:
        early_return.return_documents(run, sequence, rest[outputs_end:returned_end])
    if header["failure"]:
        return failures.from_dict(header["failure"])
    if conflict := file_path_conflicts.claim_from_child(run, header.get("written", ())):
        return conflict
    for parent in rest[returned_end:]:
        run.register_parent(sequence, parent)
    if header["ended"]:
        run.close(None)
    return DocumentList(rest[:outputs_end])


def _parents(run: Run, sequence: Sequence, item: DocumentList) -> Iterator[Document]:
    """Yield the `$parent` of each document of an iteration, if any expression uses `$parent`."""
    if not run.process.definition.reads_parent:
        return
    around = (*enclosing_parents(sequence), run.parents)
    seen: set[DocumentId] = set()
    for document in item:
        above = islice(lineage(document.id), 1, None)
        parent = next(
            (
                candidate
                for name in above
                for registry in around
                if (candidate := registry.get(name))
            ),
            None,
        )
        if parent is not None and parent.id not in seen:
            seen.add(parent.id)
            yield parent
