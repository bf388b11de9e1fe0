"""Repeat a read after a wait or a long outage, and set aside the rows that it does not confirm.

If the read cannot be repeated, nothing confirms them. Such rows are set aside only if the execution
has stood still, so that a failover does not end a long load.

A read is also repeated before its rows are marked as delivered, and a changed row stays unmarked.

`record_safety/row_checks.py` plans where that happens. The new read runs outside the execution's
frames, so no checkpoint resumes it, and the next owner reads again.

Invariant: no row is set aside while a request for it may have had an effect at that step.
"""

import hashlib
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Final

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.lists.document_lists import DocumentList, lineage
from molecule.definition.analysis.record_safety import row_checks
from molecule.definition.analysis.record_safety.record_risks import PACING_MS_MAX, is_long_wait
from molecule.definition.process.model import OnError, RowCheck
from molecule.engine.flow import selection, step_outcomes
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.state import volatile_fields
from molecule.engine.state.frames import NO_KEY, Effects, Paused, Sequence, Stage
from molecule.engine.state.run_state import Run
from molecule.engine.state.source_rows import OUTAGE_MS_MIN, SourceRows
from molecule.engine.windowing import windows
from molecule.expression.field_paths import FieldPath
from molecule.model.codec import payload
from molecule.model.document import Document, is_batch
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId

CHANGED_CODE: Final = "row_changed"
_MARK_CHECK_MS_MIN: Final = 100
_MARK_CHECK_FACTOR: Final = 10
"""A loop that marks row by row spends at most a tenth of its time on new reads."""
_LONG_LIST_ROWS: Final = 20_000
_SAMPLE_ROWS: Final = 100
_Read = tuple[RowCheck, SourceRows]


def keep_rows(run: Run, sequence: Sequence) -> None:
    """Keep the output of the sequence's previous step, if those are the rows of a read."""
    previous = sequence.steps[sequence.index - 1].path if sequence.index else ""
    for check, source in list(_reads(run)):
        if source.inputs is None or source.rows is not None or check.steps[-1].path != previous:
            continue
        rows, is_compared = sequence.documents, check.after_waits or check.after_outages
        if not rows:
            del run.source_rows[check.steps[0].path]
        elif rows.has_batches and not (is_compared or check.mark):
            source.inputs = None  # Checkpoints would store a whole table for a few changes.
        else:
            source.rows = rows


def keep_watched_rows(run: Run, inputs: Collection[Document]) -> None:
    """Keep the input of a new execution, if its watch has read it."""
    facts, definition = run.facts, run.process.definition
    if row_checks.WATCH not in definition.row_checks or not facts.checks_rows or facts.begins_at:
        return
    # An operator may have submitted the input, which then has no row.
    names = (value_at(one.properties, (TRIGGER_PROPERTY, "name")) for one in inputs)
    if definition.trigger.type in names or any(map(is_batch, inputs)):
        # A repair has made its own comparison when it was submitted.
        run.source_rows[row_checks.WATCH] = SourceRows(
            DocumentList(), facts.submitted_at_ms, DocumentList(inputs), is_delayed=True
        )


def on_performed(run: Run, frame: Effects) -> None:
    """Note that the execution makes progress, unless it has only checked an earlier request."""
    for source in () if frame.node.config.in_verify else run.source_rows.values():
        source.note_time(run.now_ms)
        source.worked_at_ms, source.is_idle = run.now_ms, False


def stalled_reads(run: Run, sequence: Sequence) -> list[str]:
    """Return the reads of a sequence's documents since which the execution has stood still."""
    reads = run.source_rows.items()
    return [path for path, one in reads if one.read_time_ms(path, sequence) < one.stalled_at_ms]


def on_child_ended(run: Run, stalled: Collection[str]) -> None:
    """Note a child execution's work, or the outage that has also delayed the later children."""
    for path, source in run.source_rows.items():
        source.worked_at_ms = run.now_ms
        if path in stalled:
            source.stalled_at_ms = run.now_ms


def on_wait_ended(run: Run, frame: Paused, *, is_timer: bool) -> None:
    """Require a new read for the document that continues, unless it was only paced."""
    if is_timer and run.now_ms - frame.started_at_ms <= PACING_MS_MAX:
        return
    for check, source in _reads(run):
        if frame.node.path in check.waits:
            source.has_waited, source.checked_at_ms = True, 0
        if is_long_wait(frame.node):
            # The deployment has already asked about a wait that no new read can follow.
            source.worked_at_ms = run.now_ms


def holds_back_step(run: Run, sequence: Sequence) -> bool:
    """Return True if the current step starts later, after a new read or without some documents."""
    node = sequence.steps[sequence.index]
    for check, source in _reads(run):
        is_mark = check.mark is not None and check.mark.path == node.path
        # A dead letter of combined rows does not hold them.
        has_rows = source.rows or (source.inputs is None and run.facts.begins_at)
        if is_mark and has_rows and _holds_back_mark(run, sequence, check, source):
            return True
    reads = [one for one in _reads(run) if node.path in one[0].after_waits and one[1].has_waited]
    if _waits_for_read(run, reads, sequence):
        return True
    if reads:
        # The next owner must not compare rows that this one has already sent or marked.
        run.progress.results += 1
    if not any(source.outdated or source.inputs is None for _, source in reads):
        return False
    return _remove(run, sequence, partial(_failure, reads, node.path), OnError.DEAD_LETTER)


def _holds_back_mark(run: Run, sequence: Sequence, check: RowCheck, source: SourceRows) -> bool:
    """Leave the rows unmarked that have changed since they were read, for the next run."""
    node = sequence.steps[sequence.index]
    valid_ms = max(_MARK_CHECK_MS_MIN, _MARK_CHECK_FACTOR * source.duration_ms)
    if _waits_for_read(run, [(check, source)], sequence, min(valid_ms, PACING_MS_MAX)):
        return True
    if source.problem is not None:
        source.checked_at_ms = 0
        run.fail_step(sequence, replace(source.problem, step=node.path))
        return True
    if not source.changed and source.inputs is not None:
        return False
    message = (
        f"a row has changed since step {check.steps[0].path} read it, so it stays unmarked for the "
        "next run; if that happens in every run, remove the column that depends on the time, or "
        "add `accept_warnings: [stale_record]` to this step"
    )
    if source.inputs is None:
        message = "the redrive cannot read its rows again, so they stay unmarked for the next run"
    failure = Failure(ErrorClass.DATA, CHANGED_CODE, message)
    is_all = source.inputs is None or (check.mark is not None and check.mark.is_combined)

    def failure_of(document: Document) -> Failure | None:
        is_changed = is_all or not source.changed.isdisjoint(lineage(document.id))
        return failure if is_changed else None

    # A dead letter would be wrong here, because its redrive would mark the row.
    has_removed = _remove(run, sequence, failure_of, OnError.DROP)
    if has_removed:
        run.unsent.notes.append(StepNote(node.path, node.type, run.now_ms, 0, 0, 0, detail=message))
    return has_removed


def _remove(
    run: Run,
    sequence: Sequence,
    failure_of: Callable[[Document], Failure | None],
    on_error: OnError,
) -> bool:
    """Keep the documents with a failure from the current step, and return whether any had one."""
    removed = _set_aside_each(run, sequence, sequence.documents, failure_of, on_error)
    if removed:
        sequence.documents = run.lists.select(sequence.documents, lambda one: one not in removed)
        sequence.left -= len(removed)
        run.ready.append(sequence)
    return bool(removed)


def _set_aside_each(
    run: Run,
    sequence: Sequence,
    documents: DocumentList,
    failure_of: Callable[[Document], Failure | None],
    on_error: OnError,
) -> set[DocumentId]:
    node, removed = sequence.steps[sequence.index], set[DocumentId]()
    for document in run.lists.documents(documents):
        failure = failure_of(document)
        if failure and selection.should_run(run, sequence, node, document) is True:
            set_aside(run, sequence, document, failure, on_error)
            removed.add(document.id)
    return removed


def holds_back_request(run: Run, frame: Effects) -> bool | Failure:
    """Return True if the current request waits for a new read, or why it must not be sent."""
    may_be_done = bool(frame.may_be_done or frame.pages or run.facts.assume)
    # An earlier owner may have sent a request that needs no intent.
    may_be_done = may_be_done or (run.taken_over_at_ms > 0 and not frame.needs_intent)
    if may_be_done and not frame.is_known_not_done:
        return False
    reads = [one for one in _reads(run) if _is_late(run, frame, *one)]
    if not reads:
        return False
    # Reading a long list every minute would leave little time to send it.
    is_long = any(source.rows and source.rows.count > _LONG_LIST_ROWS for _, source in reads)
    if _waits_for_read(run, reads, frame, OUTAGE_MS_MIN if is_long else PACING_MS_MAX):
        return True
    if not (frame.joint or (frame.batching and frame.batching.span)):
        return _failure(reads, frame.node.path, frame.sequence.documents[frame.next]) or False
    if all(frame in source.narrowed for _, source in reads):
        return False
    run.with_batches(frame.node, partial(_narrow, run, frame, reads))
    return True


def _narrow(run: Run, frame: Effects, reads: list[_Read]) -> None:
    """Set aside the outdated rows among all that a bulk write has yet to send."""
    sequence = frame.sequence
    remaining = DocumentList(sequence.documents.items[frame.next :])
    failure_of = partial(_failure, reads, frame.node.path)
    if removed := _set_aside_each(run, sequence, remaining, failure_of, OnError.DEAD_LETTER):
        windows.replace_remaining(frame, run.lists.select(remaining, lambda x: x not in removed))
        frame.removed += len(removed)
        run.progress.results += 1
        _withdraw_request(frame)
    for _, source in reads:
        source.narrowed.add(frame)
    run.resumable.append(frame)


def _withdraw_request(frame: Effects) -> None:
    if frame.batching is not None:
        frame.batching.span, frame.batching.refused, frame.batching.needs = 0, {}, None
    frame.batch.clear()
    frame.stage, frame.key, frame.request = Stage.IDLE, NO_KEY, None
    frame.delays, frame.is_known_not_done = 0, False


def is_late(run: Run, frame: Effects) -> bool:
    """Return whether the current request needs a confirmation of any of its reads."""
    return any(_is_late(run, frame, *one) for one in _reads(run))


def _is_late(run: Run, frame: Effects, check: RowCheck, source: SourceRows) -> bool:
    """Return whether the request needs a confirmation of its rows."""
    if frame.node.path in check.after_outages:
        if source.has_waited:
            return True
        # A bulk load that keeps moving has had no outage, however long it takes.
        is_load = frame.batching is not None and bool(source.rows and source.rows.has_batches)
        if source.inputs is not None and not is_load:
            return source.is_delayed and run.now_ms - source.read_at_ms >= OUTAGE_MS_MIN
    elif frame.node.path not in check.after_stalls:
        return False
    read_at_ms = source.read_time_ms(check.steps[0].path, frame.sequence)
    source.note_time(run.now_ms)
    # Other documents may have gone on while this one was in doubt.
    was_in_doubt = frame.is_known_not_done and run.now_ms - read_at_ms >= OUTAGE_MS_MIN
    return was_in_doubt or read_at_ms < source.stalled_at_ms


def set_aside(
    run: Run,
    sequence: Sequence,
    document: Document,
    failure: Failure,
    on_error: OnError = OnError.DEAD_LETTER,
) -> None:
    """Remove an outdated document, whatever the step's own `on_error` is."""
    node = replace(
        sequence.steps[sequence.index],
        on_error=on_error,
        has_default_on_error=False,
        handles_only_data=False,
    )
    step_outcomes.apply_on_error(run, sequence, node, document, failure)


def is_new_read(run: Run, frame: Effects) -> bool:
    """Return whether the frame holds a new read, and not the `verify` steps of an effect."""
    return any(source.reading is frame for source in run.source_rows.values())


def on_read(run: Run, frame: Effects, result: DocumentList | Failure) -> list[Sequence | Effects]:
    """Compare the rows of a new read, and return the steps and requests that waited for it."""
    check, source = next(one for one in _reads(run) if one[1].reading is frame)
    stored, probe, source.probe = source.rows or DocumentList(), source.probe, None
    if isinstance(result, Failure):
        source.outdated, source.problem = set(run.lists.ids(stored)), result
    else:
        if probe is not None:
            source.volatile |= probe.confirmed(_sample(run, result))
        _compare(run, check, source, result)
        source.problem = None
        if probe is None and _starts_probe(run, check, source, result):
            return []
    for other in run.source_rows.values():
        # Two slow reads would otherwise outdate each other for ever.
        if other.checked_at_ms and frame.started_at_ms - other.checked_at_ms <= PACING_MS_MAX:
            other.checked_at_ms = run.now_ms
    waiting, source.waiting, source.narrowed = source.waiting, [], set()
    source.duration_ms = run.now_ms - frame.started_at_ms
    source.reading, source.checked_at_ms, source.tries = None, run.now_ms, {}
    return waiting


def _starts_probe(run: Run, check: RowCheck, source: SourceRows, current: DocumentList) -> bool:
    """Read once more if no row is confirmed, because a field may hold the time of the read."""
    stored = source.rows or DocumentList()
    if not current or len(source.outdated) < stored.count:
        return False
    probe = volatile_fields.suspect(_sample(run, stored), _sample(run, current))
    # With other keys these are other rows, and a request may lease yet more of them.
    if not probe.fields or (check.mark and probe.fields.issuperset(check.mark.key)):
        return False
    source.probe, source.tries = probe, {}
    _start_read(run, check, source)
    return True


def _sample(run: Run, rows: DocumentList) -> list[object]:
    return [row.value for row in islice(run.lists.documents(rows), _SAMPLE_ROWS)]


def _reads(run: Run) -> Iterator[_Read]:
    checks = run.process.definition.row_checks
    return ((checks[path], one) for path, one in run.source_rows.items() if path in checks)


def _waits_for_read(
    run: Run, reads: Iterable[_Read], waiter: Sequence | Effects, valid_ms: int = PACING_MS_MAX
) -> bool:
    for check, source in reads:
        is_checked = source.checked_at_ms and run.now_ms - source.checked_at_ms <= valid_ms
        if is_checked or source.inputs is None:
            continue
        reading = source.reading or _start_read(run, check, source)
        if waiter not in source.waiting:
            source.waiting.append(waiter)
        if isinstance(waiter, Effects):
            waiter.verify = reading.verify  # Other requests with its key must keep waiting.
        return True
    return False


def _start_read(run: Run, check: RowCheck, source: SourceRows) -> Effects:
    inputs = _with_new_ids(source.inputs or ())
    steps, stored = row_checks.repeated_steps(check, ()), source.rows or DocumentList()
    holder = Sequence(steps, inputs)
    holder.inner = source.reading = frame = Effects(holder, steps[0], verify_tries=source.tries)
    frame.started_at_ms = run.now_ms
    frame.verify = sequence = Sequence(steps, inputs, frame, "verify")

    def start() -> None:
        rows = (one.value for one in run.lists.documents(stored))
        sequence.steps = row_checks.repeated_steps(check, rows)
        if check.steps[0].path == row_checks.WATCH:
            sequence.documents = _with_new_ids(run.lists.documents(stored))
        run.ready.append(sequence)

    if stored.has_batches:
        run.with_batches(steps[0], start)
    else:
        start()
    return frame


def _compare(run: Run, check: RowCheck, source: SourceRows, current: DocumentList) -> None:
    """Note the stored rows that have no equal among the current ones."""
    fields = row_checks.used_fields(run.process.definition, check.steps[-1])
    stored = source.rows or DocumentList()
    ignored = source.volatile | {(name,) for name in row_checks.volatile_columns(check.steps[0])}
    key = [path for path in check.mark.key if path not in ignored] if check.mark else []

    def content_of(row: Document) -> bytes:
        if ignored:
            row = replace(row, value=volatile_fields.without(row.value, ignored))
        return digest(row, fields)

    # Equal rows are separate records, so each needs its own counterpart.
    unmatched = Counter(map(content_of, run.lists.documents(current)))
    source.outdated, source.changed, keys = set(), set(), set[bytes]()
    for row in run.lists.documents(stored):
        if unmatched[content := content_of(row)]:
            unmatched[content] -= 1
        else:
            source.outdated.add(row.id)
            keys.add(digest(row, key))
    source.has_new_rows = unmatched.total() > 0
    if not key or not (keys or source.has_new_rows):
        return
    # A change can move a row behind a query's limit. A request may lease its rows instead.
    if not (check.steps[0].spec.reads_current and current.count >= stored.count):
        keys.clear()
    new = (row for row in run.lists.documents(current) if unmatched[content_of(row)])
    keys.update(digest(row, key) for row in new)
    # One mark may stand for several rows, such as the lines of an order.
    source.changed = {row.id for row in run.lists.documents(stored) if digest(row, key) in keys}


def _with_new_ids(inputs: Iterable[Document]) -> DocumentList:
    # With their own ids, the inputs would replace the `$parent` of the stored rows.
    return DocumentList(replace(one, id=DocumentId(f"{one.id}:again")) for one in inputs)


def digest(row: Document, fields: Iterable[FieldPath]) -> bytes:
    """Return a digest of these fields, and of the key under which a watch has found the row."""
    key = value_at(row.properties, (TRIGGER_PROPERTY, "key"))
    content = payload.encode_value([key, *(value_at(row.value, path) for path in fields)])
    return hashlib.blake2b(content, digest_size=16).digest()


def value_at(value: object, path: FieldPath) -> object:
    """Return the field at a path, or the list that holds it."""
    for name in path:
        if not isinstance(value, dict):
            break
        value = value.get(name)
    return value


def _failure(reads: Iterable[_Read], step: str, document: Document) -> Failure | None:
    for check, source in reads:
        path = check.steps[0].path
        read = "the trigger" if path == row_checks.WATCH else f"step {path}"
        if source.inputs is None:
            what = f"the row is late, and {read} cannot read it again"
        elif not _is_outdated(check, source, step, document):
            continue
        elif source.problem is not None:
            what = f"{read} could not read the row again after the wait ({source.problem.message})"
        elif step in check.single:
            what = f"the row has changed or left its source since {read} read it"
        else:
            what = f"the list from which this document was made has changed since {read} read it"
        message = (
            f"{what}, so it was not sent; discard this dead letter if the source is right, or use "
            "`molecule repair --rows stored` if the row is still owed as it was"
        )
        return Failure(ErrorClass.DATA, CHANGED_CODE, message)
    return None


def _is_outdated(check: RowCheck, source: SourceRows, step: str, document: Document) -> bool:
    if step in check.single:
        return not source.outdated.isdisjoint(lineage(document.id))
    return bool(source.outdated) or (check.reports_removals and source.has_new_rows)
