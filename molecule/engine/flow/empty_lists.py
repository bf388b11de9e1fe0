"""Apply `when_empty` when a sequence's document list becomes empty.

A list counts as empty only if all its documents ended as the process intended. If one failed
individually or is in doubt, "nothing was found" would be false, and no step acts on it.

Invariant: the id of the placeholder document depends only on its location, so a repeat produces the
same effect keys.
"""

from typing import Final

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode, WhenEmpty
from molecule.engine.flow import selection, step_contexts
from molecule.engine.flow.completeness import not_found
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId

_HANDLES_EMPTY: Final = (WhenEmpty.RUN, WhenEmpty.FAIL)


def remove_marker(root: Sequence) -> None:
    """Remove the input that only carries `$trigger` for a trigger's empty list."""
    items = root.documents.items
    trigger = items[0].properties.get(TRIGGER_PROPERTY) if len(items) == 1 else None
    if isinstance(trigger, dict) and trigger.get("is_empty_list") and items[0].value == []:
        root.documents = DocumentList()


def apply_when_empty(run: Run, sequence: Sequence) -> None:
    """Skip to the next step that handles empty input, if any, and give it a placeholder."""
    if not sequence.first:
        return
    for place in range(sequence.index, len(sequence.steps)):
        node = sequence.steps[place]
        if node.when_empty not in _HANDLES_EMPTY:
            continue
        document = _placeholder(run, sequence, node)
        if selection.should_run(run, sequence, node, document) is not False:
            sequence.index, sequence.documents = place, DocumentList([document])
            return
    if run.process.definition.trigger.capabilities.serves_api:
        not_found.answer(run, sequence)


def _placeholder(run: Run, sequence: Sequence, node: StepNode) -> Document:
    """Create the empty document on which a step with `when_empty` runs.

    Its id descends from the first document that the list originally had, so that `$parent` and the
    enclosing blocks can attribute it to an input.
    """
    trigger = run.inputs[0].properties.get(TRIGGER_PROPERTY) if run.inputs else None
    properties = {} if trigger is None else {TRIGGER_PROPERTY: trigger}
    name = f"{sequence.first}.{step_contexts.empty_id_suffix(node)}"
    return Document(DocumentId(name), {}, properties=properties)
