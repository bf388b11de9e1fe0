"""Store with a dead letter what its redrive needs to read its row again.

Invariant: an execution that starts after a read has that read's `SourceRows`. If they lack a row,
no new read can confirm its documents (`operations/source_checks.py`).
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety.row_checks import WATCH
from molecule.definition.process.model import StepNode
from molecule.engine.flow.failures import dead_letter_parents
from molecule.engine.state.run_state import Run
from molecule.engine.state.source_rows import SourceRows
from molecule.model.document import Document, Stored
from molecule.model.encoding.dead_letter_origin import SOURCE_ROWS_PROPERTY
from molecule.model.naming.ids import DocumentId
from molecule.model.types.typed_values import tagged


def on_dead_letter(run: Run, node: StepNode, document: Document) -> None:
    """Add its rows to the dead letter that was just queued for a document."""
    letters, checks = run.unsent.dead_letters, run.process.definition.row_checks
    if not letters or letters[-1].document.id != document.id:
        return
    index = len(letters) - 1

    def attach(path: str, inputs: DocumentList, rows: DocumentList) -> None:
        row = run.lists.ancestor(run.lists.searchable(rows), document)
        request = Document(document.id, None) if path == WATCH else inputs.find_ancestor(row.id)
        if request is None or any(isinstance(one.value, Stored) for one in (request, row)):
            return
        entry = [_packed(request), _packed(row)]
        if dead_letter_parents.may_copy(run, entry[0]):
            letter = letters[index].document
            stored = {**letter.properties.get(SOURCE_ROWS_PROPERTY, {}), path: entry}
            letter = letter.with_properties({SOURCE_ROWS_PROPERTY: stored})
            letters[index] = replace(letters[index], document=letter)

    for path, source in run.source_rows.items():
        is_single = path in checks and letters[index].stood_at in checks[path].single
        if not (is_single and source.inputs is not None and source.rows):
            continue
        if source.rows.has_batches:
            run.with_batches(node, partial(attach, path, source.inputs, source.rows))
        else:
            attach(path, source.inputs, source.rows)


def restore(run: Run, stored: Sequence[Document]) -> None:
    """Set up the reads that precede the start of a redrive or a child execution."""
    facts, definition = run.facts, run.process.definition
    start = facts.begins_at or facts.part_step
    if not (start and facts.checks_rows and definition.row_checks):
        return
    passed = {one.path for one in step_roles.before(definition.steps, start)}
    # An operator may have submitted the input, which then has no row.
    events = (one.properties.get(TRIGGER_PROPERTY) for one in run.inputs)
    if any(isinstance(x, dict) and x.get("name") == definition.trigger.type for x in events):
        passed.add(WATCH)
    # A repair has made its own comparison when it was submitted.
    read_at_ms = facts.submitted_at_ms if facts.begins_at else run.now_ms
    for path, check in definition.row_checks.items():
        if path not in passed:
            continue
        source = SourceRows(None, read_at_ms, is_delayed=True, is_idle=True)
        if path in run.parent_context.stalled_reads:
            source.stalled_at_ms = read_at_ms + 1
        pairs = [pair for one in stored if (pair := _unpacked(one, path))]
        if start in check.single and pairs and len(pairs) == len(stored):
            source.inputs = _distinct(request for request, _ in pairs)
            source.rows = _distinct(row for _, row in pairs)
        run.source_rows[path] = source


def _packed(ancestor: Document) -> list[Any]:
    # An edit renames a document, but keeps the depth of its ancestors.
    return [ancestor.id.count("."), tagged(ancestor.value, ancestor.declared)]


def _unpacked(letter: Document, path: str) -> tuple[Document, Document] | None:
    """Return the input of a read and its row, unless they were not stored or are erased."""
    properties = letter.with_properties({}, without=(SOURCE_ROWS_PROPERTY,)).properties

    def ancestor(depth: int, value: object) -> Document:
        name = DocumentId(".".join(letter.id.split(".")[: depth + 1]))
        return Document(name, None, properties=properties).with_typed(value)

    entries = letter.properties.get(SOURCE_ROWS_PROPERTY)
    match entries.get(path) if isinstance(entries, dict) else None:
        case [[int(above), request], [int(depth), row]]:
            return ancestor(above, request), ancestor(depth, row)
    return None


def _distinct(documents: Iterable[Document]) -> DocumentList:
    return DocumentList({one.id: one for one in documents}.values())
