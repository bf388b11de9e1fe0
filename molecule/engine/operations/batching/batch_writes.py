"""Decide how many consecutive documents an operation writes with one atomic request.

The number adapts to the rate that is measured. `rejected_rows.py` handles a failure that lists
its bad rows. After any other, the documents are bisected until the failing one is sent alone, so
`on_error` and `retry` treat it like any single document. Lookups of long lists work the same way.

Invariant: documents are written in list order, and none is written after a failure that fails the
step.
"""

from typing import Final

from molecule.component.batches.contract import (
    NO_BATCHES,
    REFUSED_ROWS_MAX,
    BatchOperation,
    BatchReply,
)
from molecule.component.contract import Request
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.definition.analysis import discarded_results
from molecule.definition.process.model import OutputMode, StepNode, WhenEmpty
from molecule.engine.flow import selection, step_contexts, write_results
from molecule.engine.flow.failures import error_catching
from molecule.engine.protocol.events import RequestPerformed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import BatchWrite
from molecule.engine.state.frames import Batching, Effects, Sequence
from molecule.engine.state.run_state import Run
from molecule.engine.windowing import windows
from molecule.model.document import Batch, Document, Stored, count_documents, is_batch
from molecule.model.effect import Effect, ErrorClass

_ONCE_ROWS_MAX: Final = 500
"""The documents of one intent. An operator who abandons it gets a dead letter for each."""
_PLAIN_ROWS_MAX: Final = 4_096
"""Documents outside batches may be large, and their size is not known."""
_FIRST_LOOKUP_ROWS: Final = 64
"""Each key is a query of its own, which may be slow."""
_GROWTH: Final = 8
_WORK_US: Final = 2_000_000
"""The time that a request should spend on its documents at most, while it holds their locks."""
_MARGIN: Final = 0.8
_DISTINCT_RATIO: Final = 1.5
"""Two sizes must differ this much before their durations say anything about the overhead."""
_SIZE_CODES: Final = frozenset({"timeout", "timed_out", "conflict"})
"""The transient errors that a smaller request may avoid."""
_TRANSIENT: Final = frozenset({ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN})


def is_supported(run: Run, node: StepNode) -> bool:
    """Return whether an operation may write several documents with one request."""
    if not (run.facts.batches and run.facts.batches_writes):
        return False
    has_results = node.capabilities.returns_results or saves_results(run, node)
    if not (has_results or node.output.mode is OutputMode.KEEP):
        return False
    if not node.capabilities.writes_batches or node.undo or node.verify or node.once_per:
        return False
    if _has_rate(run, node):
        return False
    if node.effect is Effect.ONCE and (
        node.effect_key is not None or run.facts.assume or _once_rows_max(run, node) == 1
    ):
        return False
    return isinstance(node.component, BatchOperation) and not node.config.in_verify


def _once_rows_max(run: Run, node: StepNode) -> int:
    if saves_results(run, node) or not node.capabilities.returns_results:
        return node.intents_per_commit or _ONCE_ROWS_MAX
    # A crash loses the results of all documents in doubt, so the user decides how many.
    chosen = (node.intents_per_commit, run.limits.intents_per_commit_max)
    return min(filter(None, chosen), default=1)


def _has_rate(run: Run, node: StepNode) -> bool:
    connection = run.process.connections.get(node.connection or "")
    return node.guard.has_rate or (connection is not None and connection.gate.has_rate)


def _looks_up_batches(run: Run, node: StepNode) -> bool:
    if not (run.facts.batches and run.facts.batches_writes and node.capabilities.looks_up_batches):
        return False
    is_plain = node.output.mode is OutputMode.INTO and node.when_empty is not WhenEmpty.FAIL
    return is_plain and node.effect is Effect.PURE and not (node.undo or _has_rate(run, node))


def batching_for(run: Run, sequence: Sequence, node: StepNode) -> Batching | None:
    """Return the initial state for a step that writes in batches, or None for any other."""
    documents = sequence.documents
    has_batches = documents.has_batches
    if has_batches and _looks_up_batches(run, node):
        return Batching(_FIRST_LOOKUP_ROWS)
    if (len(documents) == 1 and not has_batches) or not is_supported(run, node):
        return None
    if run.facts.begins_at and any(write_results.kept(node, one) for one in documents.items):
        return None
    is_shared = node.effect is not Effect.ONCE or has_batches or _shares_intents(run, node)
    return Batching() if is_shared else None


def _shares_intents(run: Run, node: StepNode) -> bool:
    """Return whether ordinary documents may share the intent of a `once` request."""
    plan = run.process.definition.progress
    # The cluster stores the outcome of each record that a `dedup` or a `diff` has passed on.
    has_record_keys = node.path in plan.inherited or node.path in plan.receivers
    return run.facts.shares_intents and node.capabilities.shares_intents and not has_record_keys


def saves_results(run: Run, node: StepNode) -> bool:
    """Return whether a batch has its results checkpointed before it takes effect."""
    return node.effect is Effect.ONCE and node.output.is_used and _shares_intents(run, node)


def _may_lead(run: Run, frame: Effects, document: Document) -> bool:
    """Return whether a `once` request of several ordinary documents may start with this one."""
    node = frame.node
    if not _shares_intents(run, node):
        return False
    # An operator looks for the first document in the target, so it must be written.
    if selection.should_run(run, frame.sequence, node, document) is not True:
        return False
    # A later step may expect a field of the result, which only a single write can report.
    readers = discarded_results.readers_of(run.process.definition, node)
    wanted = set() if node.output.is_used else readers.keys() - {discarded_results.WHOLE}
    return wanted <= (document.fields or {}).keys()


def checks_each_row(run: Run, frame: Effects) -> bool:
    """Return whether a `once` step batches, but must judge each row as if it were sent alone.

    A long list without results is a bulk load, which gives that up for speed.
    """
    node = frame.node
    if frame.batching is None or node.effect is not Effect.ONCE or not _shares_intents(run, node):
        return False
    return node.output.is_used or not (frame.removed or frame.sequence.documents.has_batches)


def next_request(run: Run, frame: Effects, state: Batching) -> Request | None:
    """Select the next documents and return their request, or None if one goes alone."""
    items = frame.sequence.documents.items
    limit = max(state.suspects // 2, 1) if state.suspects else state.size
    limit = min(state.prefix or limit, run.limits.batch_size.rows_max)
    if frame.node.effect is Effect.ONCE:
        limit = min(limit, _once_rows_max(run, frame.node))
    first = items[frame.next]
    if state.is_refused or run.facts.skipped or frame.node.path in run.held.repeats:
        return None
    if frame.node.once_per is not None:  # A resume may use a version that has added the key.
        return None
    if is_batch(first):
        if error_catching.has_failed_siblings(frame.sequence):
            return None
        if first.value.count > limit:
            windows.replace_current(frame, first.value.divide(first, limit))
        count, span = min(first.value.count, limit), 1
    elif frame.node.effect is Effect.ONCE and not _may_lead(run, frame, first):
        count = span = 1
    else:
        count = span = _count_plain(frame, min(limit, _PLAIN_ROWS_MAX))
    if count == 1:
        return None
    state.span = span
    body: dict[str, object] = {"documents": count}
    if span > 1 and frame.node.effect is Effect.ONCE:
        body["first"] = first.summarized().value
    return Request(f"{frame.node.type}: {count} documents in one transaction", body)


def needs(run: Run, state: Batching) -> int:
    """Return the number of results that must be committed before the next request is sent.

    The step's own results do not change its requests, so they only count now and then.
    """
    results = run.progress.results
    if state.needs is None or results - state.needs >= run.limits.effects_per_checkpoint_max:
        state.needs = results
    return state.needs


def current(frame: Effects) -> tuple[Document, ...]:
    """Return the documents and batches of the current request, or none if it has one document."""
    span = frame.batching.span if frame.batching is not None else 0
    return tuple(frame.sequence.documents.items[frame.next : frame.next + span])


def describe(run: Run, frame: Effects) -> BatchWrite | None:
    """Return what the shell needs to write the current request, if it has several documents."""
    documents = current(frame)
    return _write_of(run, frame, documents) if documents else None


def _write_of(run: Run, frame: Effects, documents: tuple[Document, ...]) -> BatchWrite:
    sequence, node = frame.sequence, frame.node
    context = step_contexts.for_batch(run, sequence, node, documents[0])
    is_shared = step_contexts.share_names(run, sequence, documents)
    return BatchWrite(
        documents,
        context,
        _key_scope(run, node),
        step_contexts.key_suffix(run, sequence),
        frozenset(frame.batching.refused if frame.batching else ()),
        None if is_shared else step_contexts.NameResolver(run, sequence).names,
        next(filter(is_batch, sequence.documents.items[frame.next + 1 : frame.next + 2]), None),
    )


def single_key_scope(run: Run, frame: Effects, *, may_repeat: bool) -> str | None:
    """Return the scope of a single document's effect key, if a batch may have had the document."""
    is_shared = frame.batching is not None or (may_repeat and run.facts.batches)
    return _key_scope(run, frame.node) if is_shared else None


def _key_scope(run: Run, node: StepNode) -> str:
    return "" if node.effect_key is not None else step_contexts.key_scope(run, node)


def on_written(run: Run, frame: Effects, state: Batching, event: RequestPerformed) -> None:
    """Adapt the size after a request of several documents has succeeded."""
    count = count_documents(current(frame))
    if state.suspects:
        state.suspects, state.prefix = max(state.suspects - count, 0), 0
    else:
        timeout_ms = frame.node.timeout_ms or run.limits.step_timeout_ms
        network_s = event.reply.network_s if isinstance(event.reply, BatchReply) else 0
        resize(state, count, max(event.duration_us, 1), timeout_ms * 1000, round(network_s * 1e6))
    if state.refused:
        state.size = min(state.size, count * REFUSED_ROWS_MAX // (2 * len(state.refused)))
    state.since_failure += count


def resize(state: Batching, count: int, duration_us: int, timeout_us: int, network_us: int) -> None:
    """Choose the next size. Only the time that a smaller request would save can reduce it."""
    earlier_count, earlier_us = state.measured or (count, 0)
    if max(count, earlier_count) >= _DISTINCT_RATIO * min(count, earlier_count):
        document_us = max((duration_us - earlier_us) / (count - earlier_count), 0)
        state.overhead_us = max(min(round(duration_us - count * document_us), earlier_us), 0)
    state.measured = count, duration_us
    overhead_us = min(max(state.overhead_us, network_us), duration_us - 1)
    work_us = duration_us - overhead_us
    work_us_max = min(max(_WORK_US, overhead_us), (timeout_us - overhead_us) / 2)
    if work_us > work_us_max:
        state.size = max(count // 2, 2)
    else:
        # The next request must finish in time even if its whole duration grows with its size.
        growth = min(_GROWTH, _MARGIN * min(work_us_max / work_us, timeout_us / duration_us))
        state.size = min(max(state.size, int(count * growth)), BATCH_ROWS * 2)


def on_single_finished(state: Batching) -> None:
    """Adapt the size after a document was sent alone."""
    if state.suspects == 1:
        # The next bad document is probably about as far away as the last one was.
        state.size, state.since_failure = max(min(state.size, state.since_failure), 1), 0
    else:
        state.size, state.since_failure = max(state.size, 2), state.since_failure + 1
    state.suspects, state.prefix = max(state.suspects - 1, 0), 0


def should_retry(failure: Failure) -> bool:
    """Return whether a failed request of several documents is sent again as it is."""
    return failure.error_class in _TRANSIENT and failure.code not in _SIZE_CODES


def on_failed(frame: Effects, state: Batching, failure: Failure) -> None:
    """Narrow down the documents of a request that will not be sent again."""
    count, row = count_documents(current(frame)), failure.row
    state.span = state.suspects = state.prefix = 0
    state.refused, state.saved = {}, None
    if failure.code == NO_BATCHES:
        state.is_refused = True
    elif failure.code in _SIZE_CODES:
        state.size = max(count // _GROWTH, 1)
    elif failure.error_class in _TRANSIENT:
        state.suspects = 1
    elif row is not None and row < count:
        state.suspects, state.prefix = row + 1, row
    else:
        state.suspects = count


def joined(documents: DocumentList) -> DocumentList:
    """Return the list with the adjacent parts of each divided batch as one batch again."""
    result: list[Document] = []
    for document in documents:
        is_pair = result and isinstance(result[-1].value, Batch) and is_batch(document)
        both = result[-1].value.join(result[-1], document) if is_pair else None
        if both is None:
            result.append(document)
        else:
            result[-1] = both
    return DocumentList(result)


def _count_plain(frame: Effects, limit: int) -> int:
    """Count the following documents that can share a request."""
    sequence = frame.sequence
    candidates = sequence.documents.items[frame.next : frame.next + limit]
    for count, document in enumerate(candidates):
        if isinstance(document.value, Stored) or (
            sequence.parent and error_catching.has_failed_input(sequence, document)
        ):
            return max(count, 1)
    return len(candidates)
