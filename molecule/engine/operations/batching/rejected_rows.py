"""Send a batch again without the rows that its target has refused, and then apply `on_error`.

A request that reports refused rows has written nothing. The intent of a `once` request is committed
together with those rows, so none counts as written if an operator resolves the request as done.

Invariant: a row is left out only if its failure cannot fail the step or any other row.
"""

from molecule.component.batches.contract import REFUSED_ROWS_MAX
from molecule.data.lists import merging
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_writer import store_rows
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OnError
from molecule.engine.flow import step_outcomes
from molecule.engine.flow.failures import error_catching, lone_failures
from molecule.engine.operations import retries
from molecule.engine.operations.batching import batch_writes
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Batching, Effects
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch


def first_to_send_alone(run: Run, frame: Effects, refused: dict[int, Failure]) -> int | None:
    """Return the index of the first refused row that cannot be left out of its request, if any."""
    sequence, node, allowed = frame.sequence, frame.node, REFUSED_ROWS_MAX - 1
    if node.on_error in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT):
        allowed = min(allowed, run.dead_letters_left)
    # A row may be refused only because it shares its transaction, as with a key from `now()`.
    if sequence.dropped or batch_writes.checks_each_row(run, frame):
        allowed = 0
    must_catch = node.on_error is OnError.FAIL
    ids = list(run.lists.ids(batch_writes.current(frame))) if must_catch else []
    for count, (index, failure) in enumerate(sorted(refused.items())):
        is_retried = retries.delay_ms(node, failure, tries=1, limits=run.limits) is not None
        if count >= allowed or is_retried:
            return index
        if must_catch and not error_catching.catches_alone(sequence, ids[index], failure):
            is_alone = lone_failures.fails_alone(run, sequence, node, ids[index], failure)
            is_last = index == count and lone_failures.is_hopeless(sequence, count)
            if not is_alone or is_last or count >= run.dead_letters_left:
                return index
    return None


def load(run: Run, frame: Effects) -> Rows:
    """Return the rows of the current request."""
    items = batch_writes.current(frame)
    return run.lists.store.load(items[0]) if is_batch(items[0]) else Rows.of_documents(items)


def settle(run: Run, frame: Effects, state: Batching, rows: Rows) -> list[Document] | None:
    """Apply `on_error` to each refused row; return the output, or None if the whole step fails."""
    sequence, indexes = frame.sequence, sorted(state.refused)
    documents = rows.take(indexes).documents() if indexes else []
    continuing: dict[int, Document] = {}
    frame.request = None
    if sequence.dropped:
        # A resumed execution tries these rows again.
        items, stop = sequence.documents.items, frame.next + state.span
        sequence.documents = DocumentList([*items[:stop], *documents, *items[stop:]])
        frame.removed -= len(documents)
        documents = []
    for index, document in zip(indexes, documents, strict=False):
        failure = frame.failed = state.refused[index].at(frame.node.path)
        outputs = step_outcomes.apply_on_error(run, sequence, frame.node, document, failure)
        if outputs is None:
            return None
        continuing.update((index, output) for output in outputs)
    kept = [index for index in range(len(rows)) if index not in state.refused]
    if indexes:
        rows = rows.take(kept)
    if continuing:
        both = Rows.concat([rows, Rows.of_documents(list(continuing.values()))])
        rows = merging.sorted_by(both, [*kept, *continuing])
    if is_batch(batch_writes.current(frame)[0]):
        return store_rows(run.lists.store, rows)
    return rows.documents() if rows else []
