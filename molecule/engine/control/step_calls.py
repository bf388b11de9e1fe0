"""Build the next call of a running step, and read its result as a `StepOutcome`.

The engine selects and routes the documents that it holds in memory. For a batch, the worker's
thread does so with the same functions, because the engine has only a reference to the rows.
"""

from dataclasses import replace
from itertools import compress, takewhile
from typing import Any, Literal

from molecule.component.contract import StepContext
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.control import declared_responses, unpacking
from molecule.engine.flow import routing, selection, step_contexts, step_outcomes, variable_access
from molecule.engine.flow.failures import error_catching, redriven_variables
from molecule.engine.protocol.events import BatchesRan, StepOutcome, StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import RunBatches, RunStep
from molecule.engine.state.frames import (
    Branches,
    Paths,
    Running,
    Sequence,
    Try,
)
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch


def call(run: Run, frame: Running) -> StepOutcome | None:
    """Enter the frame and make its next call. If no call is needed, return the outcome at once."""
    sequence, node = frame.sequence, frame.node
    if frame.in_batches:
        sequence.inner = frame
        run.call(frame, _batch_call(run, frame))
        return None
    # Inside the frame, a step that changes variables sees a copy that does not exist yet.
    documents = _select(run, frame)
    sequence.inner = frame
    if not documents:
        return routing.route(node, sequence.documents.items, frame.results)
    number = variable_access.next_call(run, node)
    run.call(frame, RunStep(number, node, documents, _contexts(run, frame, documents)))
    return None


def outcome_of(run: Run, frame: Running, event: StepRan | BatchesRan) -> StepOutcome | Failure:
    """Return where the documents of a call go, or the failure of the whole call."""
    node = frame.node
    if isinstance(event, BatchesRan):
        if isinstance(event.outputs, Failure) or not event.outputs.answers:
            return event.outputs
        return declared_responses.check(run, node, event.outputs.answers[0]) or event.outputs
    frame.started_at_ms = run.now_ms - event.duration_us // 1000
    if event.answers:
        event = declared_responses.checked_step(run, node, event)
    if node.spec.per == "list":
        outcome = _list_outcome(run, frame, event)
    else:
        if len(event.outcomes) == frame.taken:
            frame.results = list(event.outcomes)
        else:
            for index, result in zip(frame.chosen, event.outcomes, strict=True):
                frame.results[index] = result
        keeps = routing.keeps_childless(run.process.definition, node)
        documents = frame.sequence.documents.items
        outcome = routing.route(node, documents, frame.results, keeps_childless=keeps)
    outcome.answers = event.answers
    return outcome


def carry(run: Run, sequence: Sequence, node: StepNode) -> Literal["", "start", "resume"]:
    """Return how a list step, such as `running_total`, shares its state with redrives."""
    if not (run.facts.has_key_sets and node.capabilities.carries_state):
        return ""
    block = sequence.parent
    while isinstance(block, Paths | Try | Branches):
        block = block.sequence.parent
    if block is not None or run.facts.part_of:
        return ""  # Each iteration has a state of its own.
    if redriven_variables.is_redrive(run):
        return "resume"
    rejects = node.on_error in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT)
    return "start" if rejects or run.dead_letter_count else ""


def _select(run: Run, frame: Running) -> tuple[Document, ...]:
    """Return the documents to call the step with. Any batches between them bypass the step."""
    sequence, node, items = frame.sequence, frame.node, frame.sequence.documents.items
    frame.taken = len(items)
    frame.results = [None] * frame.taken
    if selection.takes_all(run, node) and not (node.is_block or sequence.documents.has_batches):
        frame.chosen = range(frame.taken)
        return tuple(items)
    chosen = []
    for index, document in enumerate(items):
        wanted = not is_batch(document) and selection.should_run(run, sequence, node, document)
        if isinstance(wanted, Failure):
            frame.results[index] = wanted
        elif wanted and node.is_block:
            frame.results[index] = routing.enter_block(node, document)
        elif wanted:
            chosen.append(index)
    frame.chosen = chosen
    return tuple(map(items.__getitem__, chosen))


def _contexts(run: Run, frame: Running, documents: tuple[Document, ...]) -> tuple[StepContext, ...]:
    sequence, node = frame.sequence, frame.node
    if node.spec.per == "list":
        each = tuple(map(step_contexts.NameResolver(run, sequence).names, documents))
        collectors = _collectors(run, frame, is_whole=True)
        return (StepContext(node.path, each[0], run.process.tables, each=each, **collectors),)
    contexts = step_contexts.for_documents(run, sequence, node, documents)
    if step_outcomes.collects_unread(sequence, node):
        return tuple(replace(one, unread=sequence.unread) for one in contexts)
    return contexts


def _collectors(run: Run, frame: Running, *, is_whole: bool) -> dict[str, Any]:
    """Return the fields of a `StepContext` in which a step reports on many documents."""
    sequence, node = frame.sequence, frame.node
    if is_whole and run.ledger.journal is not None:
        sequence.groups = []
    return {
        "rejected": [] if error_catching.rejects_rows(sequence, node) else None,
        "groups": sequence.groups,
        "unread": sequence.unread if step_outcomes.collects_unread(sequence, node) else None,
    }


def _list_outcome(run: Run, frame: Running, event: StepRan) -> StepOutcome:
    """Return a list step's output, with the documents that took no part in their places."""
    inputs, result = frame.sequence.documents, event.outcomes[0]
    if isinstance(result, Failure):
        frame.failure = result
    if not isinstance(result, tuple):
        for index in frame.chosen:
            frame.results[index] = result
        return routing.route(frame.node, inputs.items, frame.results)
    produced = [emit.document for emit in result]
    if len(frame.chosen) == frame.taken and not event.rejected:
        return StepOutcome(produced, produced=len(produced))
    rejected = {row.document.id: row.failure for row in reversed(event.rejected)}
    for index in frame.chosen:
        frame.results[index] = rejected.get(inputs.items[index].id, ())
    others = [one != () for one in frame.results]
    outcome = routing.route(frame.node, compress(inputs, others), compress(frame.results, others))
    outcome.produced = len(produced)
    outcome.onward = list(run.lists.interleave(inputs, outcome.onward, produced))
    return outcome


def _batch_call(run: Run, frame: Running) -> RunBatches:
    sequence, node, items = frame.sequence, frame.node, frame.sequence.documents.items
    is_whole = frame.failure is None and unpacking.takes_whole_batches(node)
    if is_whole:  # The call replaces any progress that a restored frame has.
        frame.next, frame.produced, frame.outputs = 0, 0, DocumentList()
    documents = tuple(items) if is_whole else _next_documents(run, items, frame.next)
    frame.taken = len(documents)
    number = variable_access.next_call(run, node)
    context = step_contexts.for_batch(run, sequence, node, documents[0])
    is_shared = step_contexts.share_names(run, sequence, documents)
    return RunBatches(
        number,
        node,
        documents,
        replace(context, **_collectors(run, frame, is_whole=is_whole)),
        is_whole,
        names_of=None if is_shared else step_contexts.NameResolver(run, sequence).names,
        failure=frame.failure,
        keeps_parents=run.process.definition.reads_parent,
        keeps_childless=routing.keeps_childless(run.process.definition, node),
        key_ends=(
            f"{step_contexts.key_scope(run, node)}/",
            step_contexts.key_suffix(run, sequence),
        ),
        carry=carry(run, sequence, node),
        has_dead_letters=run.dead_letter_count > 0,
        missing_keys=frozenset(run.held.missing.get(node.path, ())),
    )


def _next_documents(run: Run, items: list[Document], start: int) -> tuple[Document, ...]:
    """Return the batch at `start`, or else the documents up to the next batch."""
    following = items[start : start + run.limits.batch_size.short_list_max]
    return tuple(takewhile(lambda item: not is_batch(item), following)) or (items[start],)
