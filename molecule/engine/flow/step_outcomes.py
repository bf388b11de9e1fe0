"""Apply a step's `output` and `on_error` settings to a document.

Both settings mean the same for every step type, and are implemented only here.
"""

from collections.abc import Iterable
from collections.abc import Sequence as SequenceOf
from dataclasses import replace
from functools import partial
from typing import Any

from molecule.component import failed_records
from molecule.component.contract import FailedRecord, Reply
from molecule.component.conversions import stored_rows
from molecule.component.http.http_response import Answer
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.record_journal.journal import Kind
from molecule.definition.analysis import discarded_results
from molecule.definition.analysis.record_safety import bad_records, record_questions
from molecule.definition.process.checks import record_key_checks
from molecule.definition.process.model import OnError, OutputMode, StepNode, WhenEmpty
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.flow import located_rows, record_names, write_results
from molecule.engine.flow.completeness import set_aside_rows, undelivered_rows, unread_records
from molecule.engine.flow.completeness.incomplete_lists import mark_missing
from molecule.engine.flow.failures import (
    body_retries,
    connection_errors,
    dead_letter_parents,
    error_catching,
    lone_failures,
    mapped_documents,
    redriven_rows,
    request_faults,
    split_records,
    unknown_results,
)
from molecule.engine.flow.step_contexts import EMPTY, ERROR_PROPERTY
from molecule.engine.protocol import rejected_records
from molecule.engine.protocol.failures import MAY_NOT_RECUR, OUTPUT_ERROR_CODE, Failure, as_variable
from molecule.engine.state.frames import Effects, Foreach, Paths, Scope, Sequence, tentative_loop
from molecule.engine.state.run_state import Run
from molecule.formats.reported_rows import LocatedReply
from molecule.formats.streaming_split import Parts
from molecule.model.document import Batch, Document, Stored, as_result
from molecule.model.effect import ErrorClass
from molecule.model.encoding.dead_letter_origin import LATER_STEPS_PROPERTY
from molecule.model.naming.ids import DocumentId
from molecule.model.types import typed_objects
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
)
from molecule.model.types.typed_values import Typed, as_list, as_one

ANSWERED = "the caller has already received a response, so this one is ignored"
_HANDLED_AS = {OnError.CONTINUE: Kind.CONTINUED, OnError.DROP: Kind.DROPPED}


def with_values(
    run: Run,
    sequence: Sequence,
    document: Document,
    values: SequenceOf[Any] | None,
    types: FieldTypes = NO_TYPES,
) -> list[Document] | Failure:
    """Return the documents that continue after an operation replied with `values`.

    None means that the effect happened but its reply is unknown, which must not end the document.
    An empty sequence is a real reply, and may leave nothing to continue.
    """
    node = sequence.steps[sequence.index]
    if values is None:
        into = node.output.mode is OutputMode.INTO
        return _store_into(node, document, None) if into else [document]
    reads = node.component.default_output == "replace" if node.kind == "operation" else False
    if reads and not values and node.when_empty is WhenEmpty.FAIL:
        return Failure(
            ErrorClass.DATA, EMPTY, "the step found nothing (when_empty: fail)", node.path
        )
    if node.output.mode is OutputMode.REPLACE:
        if run.variables is not None and run.variables.storage_steps:
            # The value becomes a variable, whose JSON or array type only its tag can hold.
            return [document.child(0, value) for value in values]
        if not values and node.when_empty is WhenEmpty.HAND_ON:
            return [document]
        # otherwise each result would carry the whole list as its parent
        if node.spec.per != "list":
            run.register_parent(sequence, document)
    elif failure := unused_result(run, node, document, values):
        return failure
    return apply_output(node, document, values, types)


def unused_result(
    run: Run, node: StepNode, document: Document, values: SequenceOf[Any]
) -> Failure | None:
    """Return a failure if a write has no `output`, although its result needs one."""
    if not (values and node.output.is_default and node.output.mode is OutputMode.KEEP):
        return None
    definition = run.process.definition
    readers = discarded_results.readers_of(definition, node)
    if not (readers or node.output.joins):
        return None
    failure = write_results.problem(node, readers, document, values)
    if failure is not None and record_key_checks.is_sent_again_if_failed(definition, node):
        run.warnings[node.path] = f"warning: {failure.message}"
        return None
    return failure


def set_aside_written(run: Run, sequence: Sequence, document: Document, failure: Failure) -> None:
    """Dead-letter a row of a batch that was written, so that no failure repeats the batch."""
    node = sequence.steps[sequence.index]
    node = replace(node, on_error=OnError.FAIL_DOCUMENT, has_default_on_error=False)
    apply_on_error(run, sequence, node, document, failure)


def apply_output(
    node: StepNode, document: Document, values: SequenceOf[Any], types: FieldTypes
) -> list[Document] | Failure:
    """Apply an operation's `output` to its reply, without registering a `$parent`."""
    match node.output.mode:
        case OutputMode.KEEP if node.output.joins:
            return [write_results.joined(node, document, values, types)]
        case OutputMode.KEEP:
            return [document]
        case OutputMode.INTO:
            rows = stored_rows.stored_as(node.spec, node.config)
            if message := stored_rows.count_problem(rows, len(values)):
                return Failure(ErrorClass.DATA, OUTPUT_ERROR_CODE, message, node.path)
            as_stored = as_list if rows == "all" else as_one
            return _store_into(node, document, *as_stored(values, types))
        case OutputMode.REPLACE:
            return _children(document, values, types)


def with_located_rows(
    run: Run, sequence: Sequence, document: Document, reply: LocatedReply
) -> list[Document]:
    """Return the rows of a file with their lines, including the unread ones."""
    run.register_parent(sequence, document)
    valid = run.lists.documents(_children(document, reply.values, reply.types))
    return list(run.lists.collect(located_rows.locate(document, valid, reply.rows)))


def with_trigger_facts(
    run: Run, sequence: Sequence, document: Document, reply: Reply
) -> list[Document]:
    """Return the documents of a reply that has `trigger_facts`."""
    run.register_parent(sequence, document)
    children, shared = _children(document, reply.values, reply.types), document.properties
    trigger = shared.get(TRIGGER_PROPERTY, {})
    return [
        child.with_properties({TRIGGER_PROPERTY: typed_objects.updated(trigger, facts)})
        for child, facts in zip(children, reply.trigger_facts, strict=True)
    ]


def _children(parent: Document, values: Iterable[Any], types: FieldTypes) -> list[Document]:
    children, position = [], 0
    for value in values:
        if isinstance(value, Batch):
            children.append(value.changed(parent=parent.id, first=position).held_by(parent))
            position += value.count
        else:
            child = parent.child(position, value, types)
            children.append(child.with_typed(value) if isinstance(value, Typed) else child)
            position += 1
    return children


def with_documents(
    node: StepNode, document: Document, emitted: list[Document]
) -> list[Document] | Failure:
    """Apply a local step's `output` setting to the documents that it emitted for one input.

    Returns the documents that continue, or a failure if the result cannot be stored.
    """
    match node.output.mode:
        case OutputMode.KEEP:
            return [document]
        case OutputMode.INTO:
            result, declared = as_result(emitted)
            return _store_into(node, document, result, declared)
        case OutputMode.REPLACE:
            if len({item.id for item in emitted}) == len(emitted):
                return emitted
            # Documents with the same id would share their effect keys.
            return [
                replace(item, id=document.child(place, None).id)
                for place, item in enumerate(emitted)
            ]


def respond(run: Run, answers: Iterable[Answer]) -> tuple[str, ...]:
    """Queue a step's HTTP responses, and return a line for the timeline if any is ignored."""
    return (ANSWERED,) if False in [run.answer(answer) for answer in answers] else ()


def with_error(document: Document, failure: Failure) -> Document:
    """Return a failed document as it continues with `on_error: continue`."""
    return document.with_properties({ERROR_PROPERTY: as_variable(failure.to_dict())})


def apply_on_error(
    run: Run, sequence: Sequence, node: StepNode, document: Document, failure: Failure
) -> list[Document] | None:
    """Apply `on_error`; return the documents that continue, or None if the whole step fails."""
    failure = failure.at(node.path)
    if tentative_loop(sequence):
        run.fail_step(sequence, failure)
        return None
    if failure.step == node.path:
        frame = sequence.inner
        run.note_failure(node, document, frame.request if isinstance(frame, Effects) else None)
    if failure.error_class in MAY_NOT_RECUR:
        run.progress.results += 1  # must be committed before any effect that depends on it
    # A read's other data errors concern its whole input, such as an unreadable file.
    is_data = failure.code == "schema_mismatch" or (
        failure.error_class is ErrorClass.DATA and not node.spec.reads_outside
    )
    on_error = OnError.FAIL if node.handles_only_data and not is_data else node.on_error
    may_lack_result = on_error is OnError.FAIL and run.unknown_results
    if may_lack_result and (
        lack := unknown_results.explained(run, sequence, node, document, failure)
    ):
        failure, on_error = lack, OnError.FAIL_DOCUMENT
        node = replace(node, on_error=on_error)
    elif on_error is OnError.FAIL and _is_independent_record(run, sequence, node, failure):
        on_error = OnError.FAIL_DOCUMENT
        node = replace(node, on_error=on_error)
    elif on_error is OnError.FAIL_DOCUMENT and lone_failures.fails_list(run, sequence, node):
        on_error = OnError.FAIL
    elif on_error is OnError.FAIL and lone_failures.fails_alone(
        run, sequence, node, document.id, failure
    ):
        if lone_failures.is_hopeless(sequence) and not _is_in_batch(sequence):
            failure = lone_failures.as_hopeless(failure)
        else:
            on_error = OnError.FAIL_DOCUMENT
            node = replace(node, on_error=on_error)
    if connection_errors.spares_records(sequence, on_error, failure):
        on_error = OnError.FAIL
    if (mark := node.capabilities.source_mark) and mark in document.id:
        on_error = OnError.FAIL  # Without this row of a join's source, its matches would be lost.
    if on_error is not OnError.FAIL:
        undelivered_rows.on_error_applied(run, sequence, node, document, failure)
        kind = _HANDLED_AS.get(node.on_error, Kind.REJECTED)
        failure_accounting.on_error(run, sequence, document, kind, failure.code)
    failure = request_faults.attributed(run, node, document, failure)
    match on_error:
        case OnError.FAIL:
            if error_catching.catch_document(run, sequence, document, failure):
                failure_accounting.on_diverted(run, sequence, document)
                return []
            run.fail_step(sequence, record_names.named(run, node, document, failure))
            return None
        case OnError.FAIL_DOCUMENT | OnError.DEAD_LETTER:
            _dead_letter(run, sequence, node, document, failure)
            body_retries.on_dead_letter(sequence, document)
            mark_lost(sequence, document)
            return []
        case OnError.CONTINUE:
            run.count_caught(node)
            return [with_error(document, failure)]
        case OnError.DROP:
            run.count_caught(node)
            mark_lost(sequence, document, is_wanted=True)
            return []


def _is_in_batch(sequence: Sequence) -> bool:
    """Return whether the failed row was left out of a request that has written the others."""
    frame = sequence.inner
    return isinstance(frame, Effects) and frame.batching is not None and bool(frame.batching.span)


def _dead_letter(
    run: Run, sequence: Sequence, node: StepNode, document: Document, failure: Failure
) -> None:
    """Store a failed document, or the record of which it is a part."""
    counts = node.on_error is OnError.FAIL_DOCUMENT
    if counts and not run.held.has_bad_records:
        run.held.has_bad_records = not bad_records.keeps_only_claims(run.process.definition)
    failure = record_names.named(run, node, document, failure)
    split = bad_records.reach_of(run.process.definition, node).split
    if (holder := split_records.holder_of(sequence, split)) is None:
        letter = dead_letter_parents.attach(run, sequence, document)
        if run.unknown_results:
            letter = unknown_results.marked(run, sequence, letter)
        run.dead_letter(letter, failure, stood_at=node.path, counts=counts)
        mapped_documents.on_dead_letter(run, sequence, document)
        redriven_rows.on_dead_letter(run, node, document)
        return

    def store_record(holder: Sequence) -> None:
        if record := split_records.newly_failed(run, holder, split, document):
            letter = dead_letter_parents.attach(run, holder, record)
            run.dead_letter(letter, failure, stood_at=split, counts=counts)
            mapped_documents.on_dead_letter(run, holder, record)
            redriven_rows.on_dead_letter(run, node, record)
            body_retries.on_dead_letter(holder, record)
            mark_lost(holder, record)

    if holder.records[split].has_batches:
        run.with_batches(node, partial(store_record, holder))
    else:
        store_record(holder)


def _is_independent_record(run: Run, sequence: Sequence, node: StepNode, failure: Failure) -> bool:
    """Return whether `ask_once_per` has declared that a failure concerns only its own record."""
    return (
        failure.error_class in unknown_results.CAUSED_BY_DOCUMENT
        and record_questions.fails_alone(run.process.definition, node)
        and unknown_results.may_fail_alone(run, sequence, node, failure)
    )


def collects_unread(sequence: Sequence, node: StepNode) -> bool:
    """Start `sequence.unread` if the step sets aside the records that it cannot parse."""
    if not node.spec.streams or node.on_error in (OnError.FAIL, OnError.CONTINUE):
        return False
    sequence.unread = [] if node.output.mode is OutputMode.REPLACE else None
    return sequence.unread is not None


def dead_letter_unread(run: Run, sequence: Sequence) -> None:
    """Apply `on_error` to the records that the last call could not parse."""
    unread, sequence.unread = sequence.unread, None
    for document, records in unread or ():
        dead_letter_records(run, sequence, document, records)


def dead_letter_records(
    run: Run, sequence: Sequence, document: Document, records: Iterable[FailedRecord]
) -> None:
    """Dead-letter the rejected records of a batch, unless `on_error` is `drop`.

    The other records are already written, so `on_error: fail` counts as `fail_document`.
    """
    node = sequence.steps[sequence.index]
    is_dropped = node.on_error is OnError.DROP
    counts = node.on_error in (OnError.FAIL, OnError.FAIL_DOCUMENT)
    for block in failed_records.in_blocks(records):
        record, parent, stood_at = block.first, document, node.path
        is_unread = record.code == failed_records.BAD_RECORD
        if is_unread:
            # The records that were read have consecutive ids, from which effect keys derive.
            parent = replace(document, id=DocumentId(f"{document.id}.unread"))
            # A corrected record joins them at the next step, instead of repeating the read.
            stood_at = next((step.path for step in sequence.steps[sequence.index + 1 :]), "")
            mark_missing(sequence, is_wanted=is_dropped)
            run.register_parent(sequence, document)
            run.count_output(node, block.count)
            set_aside_rows.on_unread(run, node)
            unread_records.on_unread(run, sequence)
        kind = Kind.DROPPED if is_dropped else Kind.REJECTED
        failure_accounting.on_refused(run, node, parent, block, kind)
        if is_dropped:
            run.count_caught(node, block.count)
            continue
        run.failure_share.note_records(record.position + block.count)
        child = parent.child(record.position, record.value)
        run.note_failure(node, child, None)
        undelivered_rows.on_dead_letter(run, node, document)
        rejected = dead_letter_parents.attach(run, sequence, child, block.count)
        if is_unread and "/" in node.path:
            later = " ".join(step.path for step in sequence.steps[sequence.index + 1 :])
            rejected = rejected.with_properties({LATER_STEPS_PROPERTY: later})
        failure = rejected_records.failure_of(record, node.path)
        if block.count == 1:  # Naming the records of a compressed block would stall the worker.
            readable = child.with_typed(dict(record.fields)) if record.fields else child
            failure = record_names.named(run, node, readable, failure)
        run.dead_letter(rejected, failure, stood_at=stood_at, counts=counts, records=block)
        body_retries.on_dead_letter(sequence, child)


def dead_letter_streamed(run: Run, sequence: Sequence, parts: Parts, stood_at: str) -> None:
    """Dead-letter the unreadable records of a stored document, whatever `on_error` is."""
    node, code = sequence.steps[sequence.index], failed_records.BAD_RECORD
    unread = [bad.document.with_typed(bad.fields or bad.document.value) for bad in parts.bad]
    failure_accounting.on_bad_records(run, node, unread, Kind.REJECTED, code)
    if parts.bad:
        unread_records.on_unread(run, sequence)
    for bad, readable in zip(parts.bad, unread, strict=True):
        failure = Failure(ErrorClass.DATA, code, bad.reason, node.path, details=bad.details)
        failure = record_names.named(run, node, readable, failure)
        run.dead_letter(bad.document, failure, stood_at=stood_at, counts=True)
        body_retries.on_dead_letter(sequence, bad.document)
        mark_lost(sequence, bad.document)


def mark_lost(sequence: Sequence, document: Document, *, is_wanted: bool = False) -> None:
    """Record that a document ended here, so that no enclosing block outputs it from another path.

    `is_wanted` means that the process ended the document on purpose.
    """
    mark_missing(sequence, is_wanted=is_wanted)
    block = sequence.parent
    while isinstance(block, Scope):
        # These blocks look at their inputs again only to apply their own `on_error`.
        is_final = isinstance(block, Paths | Foreach) and block.node.on_error is OnError.FAIL
        if not (is_final and block.inputs.has_batches) and block.inputs.find(document.id):
            block.lost.add(document.id)
        block = block.sequence.parent


def _store_into(
    node: StepNode, document: Document, result: Any, declared: str = ""
) -> list[Document] | Failure:
    name = node.output.into
    if isinstance(result, Stored):
        message = (
            f"output into {name}: stored bytes can only be a whole document, not a field of one"
        )
        return Failure(ErrorClass.DATA, OUTPUT_ERROR_CODE, message, node.path)
    if node.output.is_property:
        return [document.with_properties({name: result}, {name: declared})]
    fields = document.fields
    if fields is None:
        message = f"output into {name} requires an object, but the document is not one"
        return Failure(ErrorClass.DATA, OUTPUT_ERROR_CODE, message, node.path)
    return [document.with_fields({name: result}, {name: declared})]
