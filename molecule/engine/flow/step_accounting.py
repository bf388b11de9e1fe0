"""Account for the start of an execution and for the output of each step."""

from molecule.data.lists import packed_lists
from molecule.data.lists.document_lists import DocumentList
from molecule.data.record_journal.journal import Kind, Mark
from molecule.definition.process.model import StepFlow, StepNode
from molecule.engine.accounting import business_keys, entries, list_changes, removals
from molecule.engine.flow import selection, step_contexts
from molecule.engine.state.frames import Effects, Foreach, Paths, Running, Sequence, Streamed, walk
from molecule.engine.state.run_state import Run
from molecule.formats.streaming_split import Parts
from molecule.model.document import Document, count_documents
from molecule.model.encoding.rejected_row_cells import CORRECTED_PROPERTY
from molecule.model.records import field_counts
from molecule.model.records.tally import Role

_COUNTED_BY_REQUEST = (Role.SOURCE, Role.TARGET, Role.UNDO)


def on_start(run: Run, inputs: DocumentList) -> None:
    """Account for the input of an execution that has no checkpoint."""
    ledger = run.ledger
    ledger.inputs = inputs.count
    is_load = ledger.flow.is_load and ledger.inputs <= 1
    is_corrected = not is_load and any(CORRECTED_PROPERTY in x.properties for x in run.inputs[:1])
    is_redrive = run.facts.begins_at or is_corrected
    ledger.mode = "redrive" if is_redrive else "load" if is_load else "records"
    if ledger.journal is not None and run.facts.part_of is None:
        business_keys.record_input(run)


def start_again(run: Run) -> None:
    """Reset the counts for a resume, which takes over only the unfinished documents."""
    ledger = run.ledger
    has_read = any("produced" in counts for counts in ledger.counts.values())
    kept = ((step, field_counts.kept_for_resume(own)) for step, own in ledger.counts.items())
    ledger.counts = {step: own for step, own in kept if own}
    ledger.inputs = ledger.is_interrupted = 0
    ledger.mode = "load" if ledger.mode == "load" and not has_read else "redrive"
    for sequence in walk(run.roots[0]):
        match frame := sequence.inner:
            case Effects():
                left = count_documents(sequence.documents.items[frame.next :])
                ledger.inputs += left
                if counts_requests(run, frame.node):
                    ledger.count(frame.node.path, "received", left)
            case Foreach():
                ledger.inputs += max(frame.inputs.count - frame.next * frame.size, 0)
            case Paths():
                ledger.inputs += sum(listed.count for listed in frame.waiting.values())
            case Running():
                ledger.inputs += sequence.count - sequence.left
            case _ if len(list(walk(sequence))) == 1:
                ledger.inputs, sequence.left = ledger.inputs + sequence.count, 0
            case _:
                pass


def counts_requests(run: Run, node: StepNode) -> StepFlow | None:
    """Return the flow of a step whose documents are counted with each request."""
    flow = run.ledger.flow.steps.get(node.path)
    return (
        flow
        if flow and node.kind == "operation" and flow.facts.role in _COUNTED_BY_REQUEST
        else None
    )


def on_completed(run: Run, sequence: Sequence, outputs: DocumentList) -> None:
    """Account for the sequence's current step, which has output these documents."""
    node, ledger = sequence.steps[sequence.index], run.ledger
    flow = ledger.flow.steps.get(node.path)
    if flow is None or flow.facts.role == "block" or isinstance(sequence.inner, Streamed):
        return
    if node.kind != "operation" or flow.facts.role not in _COUNTED_BY_REQUEST:
        count = sequence.count - sequence.left
        if node.capabilities.compares_baseline and sequence.documents[0].id.endswith(
            packed_lists.packed_id("", node.path)
        ):
            count = len(sequence.documents[0].value) if count else 0
        if count != outputs.count or flow.via_after is not flow.via:
            if node.capabilities.compares_baseline:
                removals.account(run, flow, count, tuple(outputs))
            else:
                _count_change(run, flow, count, outputs.count)
            if ledger.journal is not None:
                _record_change(run, sequence, flow, outputs.items)
    if ledger.journal is not None and sequence.unmatched_depth is None and not node.spec.keeps:
        if flow.unpacks:
            business_keys.record_pieces(run, flow, tuple(outputs))
        business_keys.record_output(run, flow, tuple(outputs))


def on_matched(run: Run, node: StepNode, outputs: DocumentList, *, is_reread: bool) -> None:
    """Record the keys of rows whose ids are now final; see `recovery/row_identity.py`."""
    if run.ledger.journal is not None and (flow := run.ledger.flow.steps.get(node.path)):
        if is_reread:
            business_keys.record_row_numbers(run, flow, tuple(outputs))
        business_keys.record_output(run, flow, tuple(outputs))


def on_streamed(run: Run, block: Streamed, parts: Parts) -> None:
    """Account for the next records of a stored document."""
    ledger, path, is_first = run.ledger, block.node.path, not block.cursor.next
    records = parts.documents
    run.count_output(block.node, len(records) + len(parts.bad))
    ledger.count(path, "done", is_first)
    ledger.count(path, "produced", len(records))
    if ledger.journal is not None and (flow := ledger.flow.steps.get(path)):
        if is_first:
            entries.add(run, entries.heading(run, flow, Kind.READ), [block.inputs[block.next]])
        business_keys.record_output(run, flow, records)


def _count_change(run: Run, flow: StepFlow, before: int, after: int) -> None:
    path, role, count = flow.facts.path, flow.facts.role, run.ledger.count
    if role in (Role.SOURCE, Role.PACK):
        count(path, "produced", after)
    if role == Role.SOURCE:
        count(path, "done", before)
    elif role == Role.PLAIN:
        count(path, "lost", abs(before - after))
    elif after > before:
        count(path, "added", 0 if _splits_sent_records(run, flow) else after - before)
    else:
        count(path, "removed" if role == Role.VARYING else "merged", before - after)


def _splits_sent_records(run: Run, flow: StepFlow) -> bool:
    """Return whether a step splits combined records that a target has counted one by one."""
    if not (flow.unpacks and flow.facts.packer):
        return False
    earlier = (run.ledger.flow.steps[path].facts for path in flow.upstream if path)
    return any(one.role == Role.TARGET and one.packer == flow.facts.packer for one in earlier)


def _record_change(run: Run, sequence: Sequence, flow: StepFlow, outputs: list[Document]) -> None:
    node, role = sequence.steps[sequence.index], flow.facts.role
    inputs, outputs = tuple(sequence.documents), list(outputs)
    if isinstance(sequence.inner, Effects):
        return  # Each request has recorded its own document.
    if role == Role.SOURCE:
        entries.add(run, entries.heading(run, flow, Kind.READ), inputs)
    head = entries.heading(
        run, flow, Kind.COMBINED if role in (Role.PACK, Role.SUMMARY) else Kind.FILTERED
    )
    if node.capabilities.compares_baseline:
        names_of = step_contexts.NameResolver(run, sequence).names
        list_changes.record_differences(run, node, inputs, outputs, names_of)
    elif head.kind == Kind.FILTERED or node.capabilities.drops_unmatched:
        if head.kind == Kind.COMBINED:
            head.marks |= Mark.KEEPS_IDS.value
        list_changes.record_missing(run, head, inputs, outputs)
    elif sequence.groups:
        list_changes.record_groups(run, head, inputs, sequence.groups[-1])
    else:
        list_changes.record_one_group(
            run, flow, inputs, outputs, selection.selector(run, sequence, inputs)
        )
