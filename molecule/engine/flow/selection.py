"""Decide which documents a step runs on. `when` is evaluated only here, for every kind of step."""

from collections.abc import Callable
from collections.abc import Sequence as SequenceOf

from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepNode, WhenEmpty
from molecule.engine.flow import step_contexts
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.expression.columns import Evaluated
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

NamesOf = Callable[[Document], Names]


def holds(step: StepNode, document: Document, names: Names) -> bool:
    """Evaluate `when` for one document. Raises `StepError`."""
    return step.when is None or step.when.is_true(document, names)


def of_rows(step: StepNode, rows: Rows, names: Names | NamesOf) -> Evaluated:
    """Evaluate `when` for a batch: True or False for each row, and neither for one that fails."""
    if step.when is None:
        return Evaluated([True] * rows.count, {})
    if isinstance(names, Names):
        return step.when.condition_over(rows, rows.properties, names)
    return _of_documents(step, rows.documents(), names)


def is_deferred(step: StepNode) -> bool:
    """Return whether `when` must wait for the changes that the step makes for earlier documents."""
    return step.spec.changes_state


def takes_all(run: Run, step: StepNode) -> bool:
    """Return True if `should_run` is true for any document."""
    return step.when is None and step.when_empty is not WhenEmpty.FAIL and not run.facts.skipped


def should_run(run: Run, sequence: Sequence, node: StepNode, document: Document) -> bool | Failure:
    """Evaluate the step's `when` and `when_empty`; False means the document bypasses the step."""
    if takes_all(run, node):
        return True
    skipped = run.facts.skipped
    if skipped and (node.path in skipped or f"{node.path} {document.id}" in skipped):
        return False
    is_placeholder = node.when_empty and document.id.endswith(step_contexts.empty_id_suffix(node))
    if is_deferred(node) and not is_placeholder:
        return True
    try:
        is_selected = holds(node, document, step_contexts.names(run, sequence, document))
    except StepError as error:
        return failures.from_error(error).at(node.path)
    if is_selected and is_placeholder and node.when_empty is WhenEmpty.FAIL:
        message = "no document reached this step (when_empty: fail)"
        return Failure(ErrorClass.DATA, step_contexts.EMPTY, message, node.path)
    return is_selected


def selector(
    run: Run, sequence: Sequence, items: SequenceOf[Document]
) -> Callable[[Rows | list[Document]], list[bool]]:
    """Return a function that evaluates the current step's `when` later, for parts of `items`."""
    node = sequence.steps[sequence.index]
    if node.when is None:
        return lambda part: [True] * len(part)
    shared = step_contexts.for_batch(run, sequence, node, items[0]).names
    is_shared = step_contexts.share_names(run, sequence, items)
    names_of = step_contexts.NameResolver(run, sequence).names

    def select(part: Rows | list[Document]) -> list[bool]:
        if isinstance(part, Rows):
            names = shared.with_properties(part.properties) if is_shared else names_of
            results = of_rows(node, part, names)
        else:
            results = _of_documents(node, part, names_of)
        return [value is True for value in results.values]

    return select


def _of_documents(step: StepNode, documents: list[Document], names_of: NamesOf) -> Evaluated:
    results = Evaluated([], {})
    for index, document in enumerate(documents):
        try:
            results.values.append(holds(step, document, names_of(document)))
        except StepError as error:
            results.values.append(None)
            results.errors[index] = error
    return results
