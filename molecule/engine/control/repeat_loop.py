"""Run `repeat`: rerun the same steps, on the same documents or on their own output.

`blocks.py` starts and ends the block. This module decides whether and when another iteration runs.

Invariant: an execution's stored state does not grow with the number of iterations, and each
iteration has its own effect keys (`flow/step_contexts.py`).
"""

from collections import Counter
from dataclasses import replace

from molecule.data.lists.document_lists import DocumentList, ancestor
from molecule.engine.flow import step_contexts
from molecule.engine.operations import waits
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import DELAY, Paused, Repeat, Sequence
from molecule.engine.state.parents import Parents
from molecule.engine.state.pending_document import Pending
from molecule.engine.state.run_state import Run
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId

MAX_CODE = "repeat_max"
TIMEOUT_CODE = "repeat_timeout"
_ROUND = "round"


def start_iteration(run: Run, block: Repeat, documents: DocumentList) -> None:
    """Start iteration `block.round` with these documents."""
    block.parents = Parents()
    block.inner = Sequence(block.steps(_ROUND), documents, block, _ROUND)
    run.ready.append(block.inner)


def is_done(run: Run, block: Repeat, child: Sequence) -> bool | Failure:
    """Return whether an iteration's output is non-empty and all of it satisfies `until`."""
    until = block.node.component.until
    try:
        each = (
            until.is_true(item, step_contexts.names(run, child, item))
            for item in run.lists.documents(child.documents)
        )
        return bool(child.documents) and all(each)
    except StepError as error:
        return failures.from_error(error).at(block.node.path)


def output_finished(run: Run, block: Repeat, child: Sequence) -> DocumentList | Failure:
    """Output the documents that satisfy `until`, and return the input of the next iteration."""
    until, finished, unfinished = block.node.component.until, run.lists.writer(), run.lists.writer()
    counts: Counter[str] = Counter()
    rounds = ":".join(map(str, step_contexts.iterations_at(run, child)))
    for item in run.lists.documents(child.documents):
        try:
            is_finished = until and until.is_true(item, step_contexts.names(run, child, item))
        except StepError as error:
            return failures.from_error(error).at(block.node.path)
        source = ancestor(block.inputs, item).id
        if is_finished:
            finished.add(item)
        elif item.id == source:
            unfinished.add(item)
        else:
            # Otherwise ids, and with them effect keys, would grow in every iteration.
            id_ = DocumentId(f"{source}.{rounds}:{counts[source]}")
            counts[source] += 1
            unfinished.add(replace(item, id=id_))
    if outputs := finished.finish():
        block.outputs.extend(outputs)
        for parent in block.parents.listed:
            run.register_parent(block.sequence, parent)
    return DocumentList(unfinished.finish())


def wait_for_next(run: Run, block: Repeat, documents: DocumentList) -> Failure | None:
    """Wait for the next iteration, or return a failure if `max` or `timeout` is reached.

    One last iteration runs at the timeout, even if the execution resumes only later.
    """
    # Known limit: the time is not committed before each iteration. After a crash, a `repeat` with a
    # timeout can end one iteration earlier, even though that iteration had sent an idempotent
    # request.
    component, timeout_ms = block.node.component, block.node.timeout_ms
    due_ms = run.now_ms + component.delay_ms(block.round)
    reason = "the `until` condition was not met" if component.until else "the loop did not end"
    if block.round >= component.max:
        message = f"{reason} after {block.round} iterations (max)"
        return Failure(ErrorClass.LIMIT, MAX_CODE, message, block.node.path)
    if timeout_ms is not None:
        over_ms = block.started_at_ms + timeout_ms
        if run.now_ms >= over_ms:
            message = f"{reason} in time, after {block.round} iterations (timeout)"
            return Failure(ErrorClass.LIMIT, TIMEOUT_CODE, message, block.node.path)
        due_ms = min(due_ms, over_ms)
    # One document waits on behalf of all. Original inputs are taken from the block again.
    held = documents if component.feeds_back else DocumentList(documents.items[:1])
    delay = Sequence(block.steps(DELAY), held, block, DELAY)
    paused = Paused(delay, block.node, {0: Pending(due_ms)}, started_at_ms=run.now_ms)
    delay.inner, block.inner = paused, delay
    block.round += 1
    if run.progress.results > run.progress.committed:
        run.wants_commit = True
    waits.resume(run, paused)
    return None
