"""Track an operation's progress: finished documents, external results and its timeline entry.

`effects.py` decides when a request may be sent.
"""

from itertools import islice
from operator import attrgetter
from typing import Any, Final

from molecule.component.contract import Request
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import OutputMode
from molecule.engine.accounting import timeline
from molecule.engine.flow.failures import error_catching
from molecule.engine.operations import dispatch_results, waits
from molecule.engine.operations.batching import batch_writes, table_writes
from molecule.engine.state.frames import (
    NO_DOCUMENT,
    NO_KEY,
    Effects,
    Pages,
    Prepared,
    Stage,
    enclosing_compensation,
    is_in_loop_batch,
)
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import progress
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey

_FOLLOWING_MAX: Final = 15
_SLOW_READ_US: Final = 5_000
"""Faster reads are limited by the processor, so sending them together would gain nothing."""
_READS_ALONE: Final = 3


def finish_document(frame: Effects, outputs: list[Document]) -> None:
    """Finish the current document with these outputs, and reset the frame for the next one."""
    frame.outputs.extend(outputs)
    state = frame.batching
    inputs = frame.sequence.documents.items
    is_same = state is None and len(outputs) == 1 and outputs[0] is inputs[frame.next]
    frame.unchanged = frame.unchanged + 1 if is_same else 0
    if state is not None and state.span:
        frame.next, state.span, state.refused = frame.next + state.span, 0, {}
        state.saved = None
    else:
        frame.next += 1
        if state is not None:
            batch_writes.on_single_finished(state)
    if frame.batch:
        frame.batch.popleft()
    frame.stage = Stage.IDLE
    frame.key, frame.request, frame.tries, frame.due_ms = NO_KEY, None, 0, 0
    frame.delays, frame.is_known_not_done, frame.may_be_done = 0, False, False
    frame.pages, frame.record, frame.record_waits = None, None, 0
    frame.outage = frame.unclear_sends = None


def add_page(run: Run, frame: Effects, values: tuple[Any, ...], next_request: Request) -> None:
    """Keep one page of the current result, and make the next page the current request."""
    pages = frame.pages = frame.pages or Pages(next_request)
    pages.items.extend(Document(NO_DOCUMENT, value) for value in values)
    pages.count += 1
    frame.request = pages.next_request = next_request
    frame.tries, frame.may_be_done = 0, False
    is_long = len(pages.items) > run.limits.batch_size.short_list_max or pages.items.has_batches
    if is_long and _takes_long_lists(run, frame):
        # This asks for a checkpoint every few seconds. Each one lists all batches, and stores the
        # values after the last batch uncompressed.
        progress.record_reading(run, frame, pages.items.count)
    else:
        # The next request does not wait for this checkpoint.
        run.wants_commit = True


def _takes_long_lists(run: Run, frame: Effects) -> bool:
    node = frame.node
    is_read = (node.effect is Effect.PURE and not node.spec.inside) or node.spec.per == "list"
    is_read = is_read and node.output.mode is OutputMode.REPLACE
    # A child execution passes its output to its parent as ordinary documents.
    if not (run.facts.batches and is_read) or run.facts.part_of:
        return False
    if node.config.in_verify:
        return any(one.reading is frame.sequence.parent for one in run.source_rows.values())
    return not (node.undo or enclosing_compensation(frame.sequence))


def unbatched_values(run: Run, frame: Effects) -> tuple[Any, ...] | None:
    """Return the values of earlier pages after the last batch, or None if batches are not used."""
    if not _takes_long_lists(run, frame):
        return None
    if frame.pages is None:
        return ()
    items = frame.pages.items
    return tuple(map(attrgetter("value"), items.items[items.after_last_batch :]))


def drop_unbatched_values(frame: Effects) -> None:
    """Remove the values that `unbatched_values` returned, because a reply now contains them."""
    if frame.pages is not None:
        items = frame.pages.items
        frame.pages.items = DocumentList(items.items[: items.after_last_batch])


def with_earlier_pages(frame: Effects, values: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return the values of all pages, given those of the last one."""
    if frame.pages is None:
        return values
    return (*(item.value for item in frame.pages.items), *values)


def upcoming(run: Run, frame: Effects, count: int | None = None) -> list[tuple[Prepared, Request]]:
    """Return the later documents whose requests the current reply may answer as well."""
    declared = frame.node.capabilities
    may_read_ahead = declared.reads_ahead or (run.facts.is_shared and declared.reads_together)
    reads_ahead = frame.node.effect is Effect.PURE and may_read_ahead
    if not (reads_ahead or table_writes.writes_ahead(frame)):
        return []
    unanswered = (
        (item, item.request)
        for item in islice(frame.batch, 1, None)
        if isinstance(item.request, Request) and item.values is None
    )
    return list(islice(unanswered, count))


def following_reads(run: Run, frame: Effects) -> tuple[tuple[Request, EffectKey], ...]:
    """Return the next requests of a slow step that may be in flight with the current one."""
    node = frame.node
    if frame.answered < _READS_ALONE or frame.fastest_us < _SLOW_READ_US:
        return ()
    if node.effect is not Effect.PURE or not node.capabilities.reads_independently:
        return ()
    if frame.tries or frame.pages or node.effect_key is not None:
        return ()
    if is_in_loop_batch(frame.sequence):
        return ()  # The loop's `concurrency` limits the requests in flight.
    requests = (
        (item.request, table_writes.effect_key(run, frame, item))
        for item in islice(frame.batch, 1, None)
        if isinstance(item.request, Request)
        and not error_catching.has_failed_input(frame.sequence, item.document)
    )
    return tuple(islice(requests, _FOLLOWING_MAX))


def time_reply(frame: Effects, duration_us: int) -> None:
    """Add a reply's time to the step's. The first replies show how far away the target is."""
    frame.duration_us += duration_us
    if frame.answered < _READS_ALONE:
        frame.fastest_us = min(frame.fastest_us or duration_us, duration_us)
        frame.answered += 1


def finish_written_ahead(frame: Effects) -> None:
    """Pass on the documents that a stopped step has written, so that a resume skips them."""
    while frame.batch and (frame.batch[0].request is None or frame.batch[0].values is not None):
        finish_document(frame, [frame.batch[0].document])


def count_result(run: Run, frame: Effects) -> None:
    """Count a request's outcome as a result to checkpoint before any effect depends on it."""
    run.progress.results += 1
    if frame.node.effect is not Effect.PURE:
        run.progress.effects = run.progress.results


def is_reply_retained(frame: Effects) -> bool:
    """Return True if the step writes to the cluster's own state, such as a key table.

    The cluster returns the same reply to every repeat of such a request, until the worker confirms
    it.
    """
    return frame.node.spec.inside == "cluster" and frame.node.effect is not Effect.PURE


def complete(run: Run, frame: Effects) -> None:
    """Complete the step, or pause it until the executions that it dispatched have ended."""
    sequence = frame.sequence
    if frame.question is not None:
        waits.hold_output(run, frame, frame.question)
        return
    if frame.started:
        # The timeline entry is written when the documents continue.
        sequence.inner = paused = dispatch_results.wait_for_executions(frame)
        waits.resume(run, paused)
        return
    node, inputs = frame.node, sequence.documents
    timeline.record(run, frame)
    run.complete(
        sequence, frame.outputs if frame.batching is None else batch_writes.joined(frame.outputs)
    )
    is_sync = node.capabilities.synchronizes and len(inputs) == 1
    if is_sync and node.component.ends_process_for(inputs[0]):
        sequence.index = len(sequence.steps)
