"""Account for the documents and records that fail."""

from collections.abc import Sequence as SequenceOf

from molecule.component.failed_records import RecordBlock
from molecule.data.record_journal.journal import Kind, Mark
from molecule.definition.process.model import StepNode
from molecule.engine.accounting import business_keys, entries
from molecule.engine.state.frames import Effects, Scope, Sequence, Try
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, count_documents


def on_error(run: Run, sequence: Sequence, document: Document, kind: Kind, code: str) -> None:
    """Account for a document whose error the current step's `on_error` has handled."""
    node, frame = sequence.steps[sequence.index], sequence.inner
    sequence.left += kind is not Kind.CONTINUED
    if node.kind == "operation" and not isinstance(frame, Effects):
        run.ledger.count(node.path, "late")
    is_whole = isinstance(frame, Scope) and not (isinstance(frame, Try) and frame.uncaught)
    set_aside(run, node, [document], kind, code, marks=Mark.WHOLE if is_whole else 0)


def on_diverted(run: Run, sequence: Sequence, document: Document | None = None) -> None:
    """Account for a document that leaves the current step, because a `try` handles it."""
    sequence.left += 1
    path, ledger = sequence.steps[sequence.index].path, run.ledger
    ledger.count(path, "diverted")
    flow = None if isinstance(sequence.inner, Effects) else ledger.flow.steps.get(path)
    if ledger.journal and flow and document:
        entries.add(run, entries.heading(run, flow, Kind.DIVERTED), [document])


def on_caught(run: Run, block: Try, items: SequenceOf[Document], code: str | None = None) -> None:
    """Account for the input of a catch. Without `code`, each document has its own error."""
    flow = run.ledger.flow.steps.get(block.node.path)
    if code is None:
        by_code: dict[str, list[Document]] = {}
        for name in run.lists.ids(items):
            entry = block.caught.find_ancestor(name)
            by_code.setdefault(entry.value["code"] if entry else "", []).append(
                Document(name, None)
            )
        for own, failed in by_code.items():
            set_aside(run, block.node, items if len(by_code) == 1 else failed, Kind.CAUGHT, own)
    elif flow is not None and run.ledger.journal is not None:
        entries.add(run, entries.heading(run, flow, Kind.CAUGHT, code, Mark.WHOLE), items)


def set_aside(
    run: Run, node: StepNode, items: SequenceOf[Document], kind: Kind, code: str, *, marks: int = 0
) -> None:
    """Count and record inputs of a step that have failed."""
    if (flow := run.ledger.flow.steps.get(node.path)) is None:
        return
    run.ledger.count(node.path, kind.value, count_documents(items))
    if flow.checked_target in run.ledger.counts and kind is not Kind.CONTINUED:
        run.ledger.count(flow.checked_target, "declined", count_documents(items))
    if flow.facts.packer and kind is not Kind.CONTINUED:
        lists = (one.value for one in items if type(one.value) is list and one.value)
        run.ledger.count(node.path, "rejected_members", sum(len(one) - 1 for one in lists))
    if run.ledger.journal is not None:
        entries.add(run, entries.heading(run, flow, kind, code, marks), items)


def on_refused(run: Run, node: StepNode, parent: Document, block: RecordBlock, kind: Kind) -> None:
    """Account for records of one document that a target has refused or a reader cannot parse."""
    if run.ledger.journal is None:
        run.ledger.count(node.path, "refused", block.count)
    else:
        records = [
            parent.child(one.position, dict(one.fields) if one.fields else one.value)
            for one in block
        ]
        on_bad_records(run, node, records, kind, block.first.code)


def on_bad_records(
    run: Run, node: StepNode, records: list[Document], kind: Kind, code: str
) -> None:
    """Account for failed records that never were documents of a list."""
    run.ledger.count(node.path, "refused", len(records))
    if run.ledger.journal is not None and (flow := run.ledger.flow.steps.get(node.path)):
        business_keys.record_output(run, flow, records)
        head = entries.heading(run, flow, kind, code, Mark.BY_POSITION)
        head.via = flow.via_after
        entries.add(run, head, records)
