"""Track rows that exist at the source, but were set aside before a step that needs all rows.

The process has handled these rows, so their list is not incomplete (`incomplete_lists.py`).

Invariant: `diff` does not report such a row as removed, and `sql.replace` does not delete it.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from molecule.component.triggering import BAD_RECORDS, TRIGGER_PROPERTY
from molecule.definition.analysis import failed_reads, step_roles
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow.completeness import unread_records
from molecule.engine.state.frames import BODY
from molecule.engine.state.run_state import Run
from molecule.expression.expression import Expression
from molecule.expression.names import Names
from molecule.formats.reported_rows import UNREAD_PROPERTY
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.records import field_counts, tally

_UNKNOWN: Final = ("",)


def on_start(run: Run) -> None:
    """Account for the records of a watched file that its trigger could not read."""
    facts = run.inputs[0].properties.get(TRIGGER_PROPERTY) if run.inputs else None
    if not (isinstance(facts, dict) and (count := facts.get(BAD_RECORDS))):
        return
    definition = run.process.definition
    for step in definition.progress.whole_lists:
        run.held.add_missing(step.path, _UNKNOWN)
    # These dead letters belong to the trigger, so the execution does not count them.
    if definition.steps and not (run.facts.begins_at or run.facts.part_of):
        unread_records.on_trigger(run, count)
        text = (
            f"the trigger could not read {count} of the file's records, so this execution lacks "
            "them; correct their dead letters, and repair them"
        )
        run.ledger.count(definition.steps[0].path, field_counts.mistake_name(text, ""))
        run.ledger.count(definition.steps[0].path, tally.UNREAD, count)


def on_unread(run: Run, read: StepNode) -> None:
    """Account for an unreadable record, even if `on_error: drop` discards it."""
    for step, _ in _affected(run, read):
        run.held.add_missing(step.path, _UNKNOWN)


def on_rejected(run: Run, node: StepNode, documents: Iterable[Document]) -> None:
    """Account for the documents on a path from which they do not continue."""
    for step, between in _affected(run, node):
        run.held.add_missing(step.path, _keys(run, step, [node, *between], documents))


def on_dropped(run: Run, node: StepNode, document: Document, *, is_row_error: bool) -> None:
    """Account for `on_error: drop`, which `diff` takes for a filter if the row is at fault."""
    inside = list(step_roles.nested([node]))
    reads_file = any(step_roles.reads(one) and "layout" in one.config for one in inside)
    is_filter = is_row_error and not reads_file
    for step, between in _affected(run, node):
        if is_filter and step.capabilities.compares_baseline:
            continue
        run.held.add_missing(step.path, _keys(run, step, [*inside, *between], [document]))


def on_failed_read(run: Run, node: StepNode) -> None:
    """Account for the rows that a step would have read, if the process has handled its failure."""
    for loss in failed_reads.losses(run.process.definition.steps, node):
        run.held.add_missing(loss.write.path, _UNKNOWN)
        run.held.add_missing(loss.remover.path, _UNKNOWN)


def on_caught(run: Run, node: StepNode, catch: str, documents: Iterable[Document]) -> None:
    """Account for the inputs of a catch that may not pass them on, and for its reads."""
    if failed_reads.catches(node):
        on_failed_read(run, node)
    for step, between in _affected(run, node):
        inside = (one.capabilities for one in step_roles.nested(node.paths[catch]))
        if any(one.ends_path or one.discards_documents for one in inside):
            route = [*step_roles.nested(node.paths.get(BODY, ())), *between]
            run.held.add_missing(step.path, _keys(run, step, route, documents))


def _affected(run: Run, node: StepNode) -> Iterator[tuple[StepNode, list[StepNode]]]:
    """Yield each later step that needs all rows, and the steps on the way to it."""
    definition = run.process.definition
    if paths := {step.path for step in definition.progress.whole_lists}:
        later = list(step_roles.after(definition.steps, node.path))
        for index, step in enumerate(later):
            if step.path in paths and (
                step.capabilities.compares_baseline or step_roles.needs_all_rows(step)
            ):
                yield step, later[:index]


def _keys(
    run: Run, step: StepNode, route: list[StepNode], documents: Iterable[Document]
) -> Iterator[str]:
    key = (
        _key_before(step.config.expression("by"), route)
        if step.capabilities.compares_baseline
        else None
    )
    for document in run.lists.documents(documents):
        try:
            is_read = UNREAD_PROPERTY not in document.properties
            yield key.text(document, Names()) if key is not None and is_read else ""
        except StepError:
            yield ""


def _key_before(key: Expression, route: list[StepNode]) -> Expression | None:
    """Return an expression for the key that a document would have after these steps, if any."""
    for step in reversed(route):
        if step.output.mode is OutputMode.KEEP:
            continue
        if step.output.mode is OutputMode.INTO:
            if step.output.into in key.source:
                return None
        elif step.capabilities.maps_fields:
            if (mapped := _mapped_key(step, key)) is None:
                return None
            key = mapped
        elif not step.capabilities.keeps_values:
            return None
    return None if key.program.names else key


def _mapped_key(step: StepNode, key: Expression) -> Expression | None:
    config = step.config
    if step.when or step_roles.combines(step) or step_roles.flattens(step) or not config.has("to"):
        return None
    if key.copied_field is None or config.is_one_expression("to"):
        return None
    unchanged = key if config.boolean("merge") else None
    return config.expressions("to").items.get(key.copied_field, unchanged)
