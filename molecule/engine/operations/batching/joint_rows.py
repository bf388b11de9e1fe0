"""Describe and finish a joint write that takes whole batches; see `JointRows`.

Invariant: all documents are finished in the transition that handles the reply, so no checkpoint has
to list the refused ones.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import replace
from itertools import groupby

from molecule.component.contract import Reply
from molecule.data.lists import merging
from molecule.data.lists.list_writer import store_rows
from molecule.data.rows.row_batches import Rows
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.flow import list_keys, step_contexts, step_outcomes
from molecule.engine.flow.failures import body_retries, error_catching
from molecule.engine.operations import operation_progress, request_accounting
from molecule.engine.protocol.instructions import JointList
from molecule.engine.protocol.rejected_records import JointReply
from molecule.engine.recovery import repeated_changes
from molecule.engine.state.frames import Effects, Foreach, Joint, Sequence, Streamed
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, count_documents, is_batch
from molecule.model.effect import ErrorClass

_IN_LOOP = "other iterations of a loop write to the same table"


def describe(run: Run, frame: Effects, *, is_partial: bool) -> JointList:
    """Return the facts about the remaining documents that the shell cannot see."""
    sequence, node = frame.sequence, frame.node
    items = sequence.documents.items[frame.next :]
    return JointList(
        replace(items[0], value=[]) if _is_placeholder(node, items[0]) else items[0],
        _gap(run, sequence, node) or _own_gap(frame) or (_IN_LOOP if is_partial else ""),
        node.effect_key is None and list_keys.may_differ(run, sequence),
        step_contexts.share_names(run, sequence, items),
        error_catching.has_failed_siblings(sequence),
        run.dead_letters_left,
        run.facts.skipped,
        repeated_changes.selector(run, frame),
    )


def _is_placeholder(node: StepNode, document: Document) -> bool:
    return document.id.endswith(step_contexts.empty_id_suffix(node))


def _own_gap(frame: Effects) -> str:
    if not step_roles.needs_all_rows(frame.node):
        return ""
    passed = frame.removed + count_documents(frame.sequence.documents.items[: frame.next])
    has_lost = frame.outputs.count < passed or (
        frame.failed is not None and frame.failed.error_class is ErrorClass.DATA
    )
    return "a document failed in this step's `when`" if has_lost else ""


def _gap(run: Run, sequence: Sequence, node: StepNode) -> str:
    if list_keys.is_redrive(run):
        return "a redrive has only one document"
    in_loop, is_strict = False, not node.capabilities.accepts_lost_rows
    for each in list_keys.outward(sequence):
        # A list inherits `is_incomplete` from the failures of other iterations too.
        if is_strict and each.is_incomplete and not each.first and not in_loop:
            return "a document failed in an earlier step"
        block = each.parent
        repeats = isinstance(block, Streamed) or (isinstance(block, Foreach) and block.items > 1)
        if repeats and node.component.has_fixed_target:
            return _IN_LOOP
        in_loop |= repeats
    is_missing = is_strict and run.held.missing.get(node.path)
    gap = "a row was set aside before this step, or an earlier read failed or was incomplete"
    return gap if is_missing else ""


def rule_out_partial_retries(frame: Effects) -> None:
    """Keep a `try` from sending some of these documents again, under the key of another list."""
    body_retries.rule_out_subsets(frame.sequence, frame.sequence.documents.items[frame.next :])


def fails_step(frame: Effects) -> bool:
    """Return whether a failed write fails its step, instead of making each row a dead letter."""
    node = frame.node
    return node.joins_rows and node.on_error in (OnError.DEAD_LETTER, OnError.FAIL_DOCUMENT)


def finish(run: Run, frame: Effects, reply: JointReply) -> None:
    """Finish all remaining documents. If any is in a batch, this needs `Run.with_batches`."""
    sequence, node = frame.sequence, frame.node
    rule_out_partial_retries(frame)
    frame.joint, frame.request = Joint.WRITTEN, None
    items = sequence.documents.items[frame.next :]
    positions = sorted({*reply.refused, *reply.members})
    outputs: list[Document] = []
    if _is_placeholder(node, items[0]):
        request_accounting.count(run, frame, "received", -1)
        outputs, items = [] if node.capabilities.runs_when_empty else items, []
    start = 0
    for group in _groups(items):
        stop = start + count_documents(group)
        failed = positions[bisect_left(positions, start) : bisect_left(positions, stop)]
        refused = {at - start for at in failed if at in reply.refused}
        if skipped := {at - start for at in reply.skipped if start <= at < stop}:
            request_accounting.count(run, frame, "bypassed", len(skipped))
        counted = Reply() if start else reply
        request_accounting.on_batch_written(run, frame, group, refused | skipped, counted)
        outputs += _settle(run, frame, group, reply, failed, start) if failed else group
        start = stop
    if run.load is not None:
        run.load.written += start - len(reply.refused) - len(reply.skipped)
    operation_progress.finish_document(frame, outputs)
    frame.batch.clear()
    frame.next, frame.unchanged = len(sequence.documents), 0


def _groups(items: list[Document]) -> Iterator[list[Document]]:
    """Yield each batch, and each run of ordinary documents."""
    for are_batches, group in groupby(items, is_batch):
        listed = list(group)
        yield from ([one] for one in listed) if are_batches else [listed]


def _settle(  # noqa: PLR0917
    run: Run,
    frame: Effects,
    group: list[Document],
    reply: JointReply,
    failed: list[int],
    start: int,
) -> list[Document]:
    """Apply `on_error` to the documents at the positions `failed`, and return the output."""
    sequence, node = frame.sequence, frame.node
    rows = run.lists.store.load(group[0]) if is_batch(group[0]) else Rows.of_documents(group)
    documents = rows.take([at - start for at in failed]).documents()
    continuing: dict[int, Document] = {}
    for at, document in zip(failed, documents, strict=True):
        if sequence.dropped:
            return []
        if at not in reply.refused:
            step_outcomes.dead_letter_records(run, sequence, document, reply.members[at])
        elif (failure := reply.refused[at]) is None:
            failure_accounting.on_diverted(run, sequence)
        elif failure.code in (repeated_changes.MAY_REPEAT, repeated_changes.REVERTED):
            onward = repeated_changes.set_aside(run, frame, document, failure)
            continuing.update((at - start, output) for output in onward)
        else:
            frame.failed = failure.at(node.path)
            outputs = step_outcomes.apply_on_error(run, sequence, node, document, failure)
            continuing.update((at - start, output) for output in outputs or ())
    kept = [index for index in range(len(rows)) if start + index not in reply.refused]
    rows = rows.take(kept)
    if continuing:
        both = Rows.concat([rows, Rows.of_documents(list(continuing.values()))])
        rows = merging.sorted_by(both, [*kept, *continuing])
    if is_batch(group[0]):
        return store_rows(run.lists.store, rows)
    return rows.documents() if rows else []
