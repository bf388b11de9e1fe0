"""Move documents from step to step, and report the end of a sequence to its parent frame.

Blocks are handled in `blocks.py` and operations in `operations/effects.py`.

Invariant: nothing starts in a dropped sequence or a closing execution, except the steps of `verify`
and `undo`.
"""

from typing import Final

from molecule.component.contract import Emit, EndExecution, Pause, StepContext
from molecule.definition.definition import OutputMode, StepNode
from molecule.engine import (
    blocks,
    catching,
    contexts,
    effects,
    empties,
    outcomes,
    pauses,
    returning,
    strands,
    streams,
    undoing,
    whole_lists,
)
from molecule.engine.documents import DocumentList, in_input_order, put_between
from molecule.engine.events import Outcome, StepRan
from molecule.engine.failures import Failure
from molecule.engine.frames import (
    Branches,
    Effects,
    Foreach,
    Local,
    Paths,
    Repeat,
    Sequence,
    Try,
    Undoing,
)
from molecule.engine.instructions import RunStep, StepNote
from molecule.engine.run import Run
from molecule.engine.streamed import Streamed
from molecule.model.document import Document

ANSWERED: Final = "the caller has already received a response, so this one is ignored"


def advance(run: Run, sequence: Sequence) -> None:
    """Start the sequence's current step, or end the sequence if no step or document is left."""
    if sequence.inner is not None or not may_go_on(run, sequence):
        return
    catching.leave_out(sequence)
    if not sequence.documents:
        empties.meet(run, sequence)
    if sequence.index >= len(sequence.steps) or not sequence.documents:
        _end(run, sequence)
        return
    if strands.waits(run, sequence):
        return
    node = sequence.steps[sequence.index]
    if node.kind == "operation":
        if node.spec.per == "list" and (failure := whole_lists.join(sequence, node)) is not None:
            run.fail_step(sequence, failure)
            return
        sequence.inner = operation = Effects(sequence, node, started_at_ms=run.now_ms)
        effects.proceed(run, operation)
        return
    if streams.is_met(sequence):
        streams.begin(run, sequence)
        return
    frame = Local(sequence, node)
    for place, document in enumerate(sequence.documents):
        wanted = contexts.wanted(run, sequence, node, document)
        if isinstance(wanted, Failure):
            frame.refused[place] = wanted
        elif wanted:
            frame.chosen.append(place)
    sequence.inner = frame
    if frame.refused and (node.spec.per.startswith("block") or not frame.chosen):
        _tell(run, frame, None)
    if node.spec.per.startswith("block") or not frame.chosen:
        _take(run, frame, ())
    else:
        _run_step(run, frame)


def ran(run: Run, frame: Local, event: StepRan) -> None:
    """Handle the outcomes of a pure step."""
    if not may_go_on(run, frame.sequence):
        return
    if any(isinstance(found, Pause) for found in event.outcomes):
        # The timeline entry is written when the documents continue.
        pauses.begin(run, frame, _by_place(frame, event.outcomes))
        return
    told = [run.answer(answer) for answer in event.answers]
    ignored = (ANSWERED,) if False in told else ()
    _tell(run, frame, event, "\n".join((*event.notes, *ignored)))
    if any(isinstance(found, EndExecution) for found in event.outcomes):
        run.close(None)
        return
    _take(run, frame, event.outcomes)


def _tell(run: Run, frame: Local, event: StepRan | None, detail: str = "") -> None:
    """Add the step's timeline entry with its first error, which may come from `when`."""
    results = event.outcomes if event is not None else ()
    duration_us = event.duration_us if event is not None else 0
    found = (*results, *frame.refused.values())
    failure = next((one for one in found if isinstance(one, Failure)), None)
    note = StepNote(
        frame.node.path,
        frame.node.type,
        run.now_ms - duration_us // 1000,
        duration_us,
        len(frame.chosen) + len(frame.refused),
        sum(len(one) for one in results if isinstance(one, tuple)),
        error=failure.message if failure else "",
        error_code=failure.code if failure else "",
        detail=detail,
    )
    run.note(frame.sequence, frame.node, note)


def may_go_on(run: Run, sequence: Sequence) -> bool:
    """Return False if the sequence was dropped or the execution is closing.

    The steps of `verify` and `undo` still run in a closing execution.
    """
    if sequence.dropped:
        return False
    return not run.is_closing or _is_kept_on(sequence)


def _run_step(run: Run, frame: Local) -> None:
    sequence, node = frame.sequence, frame.node
    documents = tuple(sequence.documents[place] for place in frame.chosen)
    if node.spec.per == "list":
        place = contexts.Place(run, sequence)
        each = tuple(place.names(document) for document in documents)
        contexts_of: tuple[StepContext, ...] = (
            StepContext(node.path, each[0], run.process.tables, each=each),
        )
    else:
        contexts_of = contexts.of_documents(run, sequence, node, documents)
    run.call(frame, RunStep(run.number(), node, documents, contexts_of))


def _take(run: Run, frame: Local, results: tuple[Outcome, ...]) -> None:
    """Route each document onward, whether it ran, bypassed the step, or failed in `when`."""
    sequence, node = frame.sequence, frame.node
    onward = DocumentList()
    by_path: dict[str, DocumentList] = {}
    of_place = _by_place(frame, results)
    chosen = set(frame.chosen)
    is_plain = node.output.mode is OutputMode.REPLACE and not node.spec.hands_back
    for place, document in enumerate(sequence.documents):
        found = of_place.get(place)
        if is_plain and isinstance(found, tuple) and len(found) == 1:
            (only,) = found
            if only.path is None and only.document.id == document.id:
                onward.append(only.document)  # fast path for the common case
                continue
        if found is None and place not in chosen:
            onward.append(document)
        if isinstance(found, tuple):
            if node.spec.hands_back:
                returning.hand_back(run, sequence, [emit.document for emit in found])
                continue
            if any(emit.document.id != document.id for emit in found):
                run.split(sequence, document)
            found = _hand_on(node, document, found, onward, by_path)
        if isinstance(found, Failure):
            going = outcomes.after_failure(run, sequence, node, document, found)
            if going is None:
                return
            onward.extend(going)
    if node.spec.per == "list" and results and isinstance(results[0], tuple):
        made = [emit.document for emit in results[0]]
        run.complete(
            sequence, DocumentList(put_between(sequence.documents.items, onward.items, made))
        )
    elif node.spec.per.startswith("block"):
        inputs = DocumentList(sequence.documents[place] for place in frame.chosen)
        blocks.begin(run, sequence, node, inputs, onward)
    elif by_path:
        blocks.begin_paths(run, sequence, node, by_path, onward)
    else:
        run.complete(sequence, DocumentList(in_input_order(sequence.documents.items, onward.items)))


def _by_place(frame: Local, results: tuple[Outcome, ...]) -> dict[int, Outcome]:
    found: dict[int, Outcome] = dict(frame.refused)
    if frame.node.spec.per != "list":
        found.update(zip(frame.chosen, results, strict=False))
    elif results and isinstance(results[0], Failure):
        # A list step fails for all its documents, because the error cannot be attributed to one.
        found.update(dict.fromkeys(frame.chosen, results[0]))
    return found


def _hand_on(
    node: StepNode,
    document: Document,
    emitted: tuple[Emit, ...],
    onward: DocumentList,
    by_path: dict[str, DocumentList],
) -> Failure | None:
    """Route the documents emitted for one input to their paths, or else to the next step."""
    here: list[Document] = []
    for emit in emitted:
        if emit.path is not None and emit.path in node.paths:
            by_path.setdefault(emit.path, DocumentList()).append(emit.document)
        else:
            here.append(emit.document)
    if len(here) != len(emitted) and not here:
        return None
    result = outcomes.with_documents(node, document, here)
    if isinstance(result, Failure):
        return result
    onward.extend(result)
    return None


def _end(run: Run, sequence: Sequence) -> None:
    block = sequence.parent
    match block:
        case None:
            strands.look_again(run, sequence)  # a root has ended, which the committer detects
        case Effects():
            effects.verified(run, block, sequence)
        case Undoing():
            undoing.ended(run, block)
        case Streamed():
            streams.ended(run, block, sequence)
        case Paths() | Foreach() | Try() | Repeat() | Branches():
            blocks.ended(run, block, sequence)


def _is_kept_on(sequence: Sequence) -> bool:
    block = sequence.parent
    while block is not None and not isinstance(block, Effects | Undoing):
        block = block.sequence.parent
    return block is not None
