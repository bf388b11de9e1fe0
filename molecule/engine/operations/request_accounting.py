"""Account for the requests of sources and targets, as each one ends."""

from collections.abc import Collection, Sequence
from typing import Any

from molecule.component.clients.dispatch_client import ExecutionStarted
from molecule.component.contract import Receipt, Reply
from molecule.data.record_journal.journal import Heading, Kind
from molecule.definition.process.model import StepFlow
from molecule.engine.accounting import entries
from molecule.engine.flow import selection, step_accounting
from molecule.engine.flow.completeness import (
    step_warnings,
)
from molecule.engine.recovery import repeated_changes
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, count_documents
from molecule.model.records.tally import REWRITTEN, SYNC_RUNS, Role


def count(run: Run, frame: Effects, name: str, number: int = 1) -> None:
    """Add to a count of the step, if it is a source or a target."""
    if step_accounting.counts_requests(run, frame.node):
        run.ledger.count(frame.node.path, name, number)


def on_reply(run: Run, frame: Effects, reply: Reply) -> None:
    """Account for a reply to the request of one document, which may be one page of several."""
    documents = frame.sequence.documents.items
    if frame.node.capabilities.find_doubts is not None:
        step_warnings.report_doubts(run, frame.node, reply)
    if frame.node.path in run.process.definition.progress.receivers:
        is_whole = reply.next_request is None and not reply.failed_records
        sent = [documents[frame.next]]
        repeated_changes.on_sent(run, frame, sent, is_certain=is_whole)
    if (flow := step_accounting.counts_requests(run, frame.node)) is None:
        return
    ledger, document = run.ledger, documents[frame.next]
    if frame.node.capabilities.gathers_executions and not reply.ends:
        ledger.count(frame.node.path, "bypassed")  # The document comes from the completed list.
        return
    _count_receipt(run, flow, reply)
    is_last = reply.next_request is None
    if is_last:
        ledger.count(frame.node.path, "done")
        if frame.node.capabilities.synchronizes:
            ledger.count(frame.node.path, SYNC_RUNS)
        if (flow.facts.packer or reply.failed_records) and type(document.value) is list:
            ledger.count(frame.node.path, "members", max(len(document.value) - 1, 0))
    if ledger.journal is None:
        return
    body: Any = frame.request.body if frame.request is not None else None
    fields = body if isinstance(body, dict) else {}
    is_file = frame.node.capabilities.handles_files
    file = str(fields.get("path") or fields.get("key") or "") if is_file else ""
    if flow.facts.role == Role.SOURCE:
        if frame.pages is None:
            entries.add(run, entries.heading(run, flow, Kind.READ, file), [document])
    elif is_last:
        head = _delivery(run, flow, reply, file)
        if head.kind == Kind.FILTERED and frame.pages is not None:
            head = entries.heading(
                run, flow, Kind.UNCONFIRMED, file
            )  # Only the last page was skipped.
        if frame.node.capabilities.hands_over:
            head.link = {
                name: str(fields[name]) for name in ("queue", "process", "site") if name in fields
            }
            head.link |= {"type": frame.node.type, "effect_key": frame.key}
            if isinstance(reply, ExecutionStarted):
                head.link["execution"] = reply.execution
        entries.add(run, head, [document])


def on_not_sent(run: Run, frame: Effects, reason: str) -> None:
    """Account for a document that its record's key has kept from the target."""
    if (flow := step_accounting.counts_requests(run, frame.node)) is None:
        return
    _count_receipt(run, flow, Reply(receipt=Receipt(1, 0, skipped=1)))
    run.ledger.count(frame.node.path, "done")
    if run.ledger.journal is not None:
        document = frame.sequence.documents[frame.next]
        entries.add(run, entries.heading(run, flow, Kind.FILTERED, reason), [document])


def on_output(run: Run, frame: Effects, outputs: Sequence[Document]) -> None:
    """Account for the documents that follow from the current one."""
    flow = run.ledger.flow.steps.get(frame.node.path)
    if flow is None or flow.facts.role in (Role.TARGET, Role.UNDO):
        return
    count(run, frame, "produced", count_documents(outputs))
    if not outputs:
        count(run, frame, "empty")
        if run.ledger.journal is not None:
            document = frame.sequence.documents[frame.next]
            entries.add(run, entries.heading(run, flow, Kind.FILTERED), [document])


def on_batch_written(
    run: Run, frame: Effects, items: Sequence[Document], refused: Collection[int], reply: Reply
) -> None:
    """Account for a write of several documents, without those at the indexes in `refused`."""
    repeated_changes.on_sent(run, frame, items, refused)
    if frame.node.capabilities.find_doubts is not None:
        step_warnings.report_doubts(run, frame.node, reply)
    if (flow := step_accounting.counts_requests(run, frame.node)) is None:
        return
    ledger, path = run.ledger, frame.node.path
    _count_receipt(run, flow, reply)
    receipt = reply.receipt or Receipt(0, 0)
    if frame.node.when is None and (ledger.journal is None or not (refused or receipt.skipped_at)):
        ledger.count(path, "done", count_documents(items) - len(refused))
        if ledger.journal is not None:
            entries.add(run, _delivery(run, flow, reply), items)
        return
    head, select = _delivery(run, flow, reply), selection.selector(run, frame.sequence, items)

    def work() -> None:
        (part,) = entries.parts(run, items)
        written = [at for at, holds in enumerate(select(part)) if holds and at not in refused]
        ledger.count(path, "done", len(written))
        ledger.count(path, "bypassed", len(part) - len(refused) - len(written))
        ids, skipped = entries.ids_of(part).take(written), set(receipt.skipped_at)
        if skipped and len(ids) == receipt.accepted + len(skipped) and head.kind != Kind.UNDONE:
            changed = [at for at in range(len(ids)) if at not in skipped]
            for kind, indexes in ((Kind.DELIVERED, changed), (Kind.FILTERED, sorted(skipped))):
                entries.write(run, entries.heading(run, flow, kind), ids.take(indexes))
        else:
            entries.write(run, head, ids)

    entries.defer(run, items, work)


def _count_receipt(run: Run, flow: StepFlow, reply: Reply) -> None:
    if (receipt := reply.receipt) is None:
        return
    facts, path = run.facts, flow.facts.path
    # The execution that this one retries has counted its own writes. A lost owner has not.
    is_retry = facts.origin != (facts.part_of or facts.execution)
    counted = receipt.already_written if is_retry else 0
    run.ledger.count(path, "sent", receipt.sent)
    run.ledger.count(path, "accepted", receipt.accepted - counted)
    run.ledger.count(path, "skipped", receipt.skipped + counted)
    run.ledger.count(path, REWRITTEN, counted)


def _delivery(run: Run, flow: StepFlow, reply: Reply, file: str = "") -> Heading:
    receipt, kind = reply.receipt, Kind.DELIVERED
    if flow.facts.role == Role.UNDO:
        kind = Kind.UNDONE
    elif receipt and (missing := receipt.sent - receipt.accepted - len(reply.failed_records)) > 0:
        is_skipped = not receipt.accepted and receipt.skipped >= missing
        kind = Kind.FILTERED if is_skipped else Kind.UNCONFIRMED
    return entries.heading(run, flow, kind, file)
