"""Apply `when_empty` when a sequence's document list becomes empty.

A list counts as empty only if all its documents ended as the process intended. If one failed
individually or is in doubt, "nothing was found" would be false, and no step acts on it.

Invariant: the id of the placeholder document depends only on its location, so a repeat produces the
same effect keys.
"""

from typing import Final

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.definition import StepNode, WhenEmpty
from molecule.engine import contexts
from molecule.engine.documents import DocumentList
from molecule.engine.frames import Sequence
from molecule.engine.run import Run
from molecule.model.document import Document
from molecule.model.ids import DocumentId

_ASKS: Final = (WhenEmpty.RUN, WhenEmpty.FAIL)


def meet(run: Run, sequence: Sequence) -> None:
    """Skip to the next step that handles empty input, if any, and give it a placeholder."""
    for place in range(sequence.index, len(sequence.steps) if sequence.first else 0):
        node = sequence.steps[place]
        if node.when_empty not in _ASKS:
            continue
        document = _empty(run, sequence, node)
        if contexts.wanted(run, sequence, node, document) is not False:
            sequence.index, sequence.documents = place, DocumentList([document])
            return


def _empty(run: Run, sequence: Sequence, node: StepNode) -> Document:
    """Create the placeholder as a descendant of the list's first document.

    This lets `$parent` and the enclosing blocks attribute it to an input.
    """
    told = run.inputs[0].properties.get(TRIGGER_PROPERTY) if run.inputs else None
    properties = {} if told is None else {TRIGGER_PROPERTY: told}
    name = f"{sequence.first}.{contexts.empty_name(node)}"
    return Document(DocumentId(name), {}, properties=properties)
