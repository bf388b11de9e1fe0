"""Give the paths of a `join` with a `source` their documents; see `join_sources.py`."""

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.join_sources import SOURCE
from molecule.engine.flow.whole_list_operations import INCOMPLETE
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Branches, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, source_id_part
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId


def documents_for(run: Run, block: Branches, name: str, inputs: DocumentList) -> DocumentList:
    """Return one empty document for the source, and the documents of both sides for the join."""
    if not inputs:
        return inputs
    if name != SOURCE:
        return DocumentList([*inputs.items, *block.ended[SOURCE].items])
    trigger = run.inputs[0].properties.get(TRIGGER_PROPERTY) if run.inputs else None
    properties = {} if trigger is None else {TRIGGER_PROPERTY: trigger}
    start = DocumentId(f"{next(run.lists.ids(inputs))}.{source_id_part(block.node.path)}")
    return DocumentList([Document(start, {}, properties=properties)])


def incomplete(block: Branches, ended: Sequence) -> Failure | None:
    """Return a failure if the path that has ended is a source that lacks rows."""
    if not block.node.capabilities.joins_source or ended.name != SOURCE:
        return None
    # A list also inherits `is_incomplete` from the list around it.
    if not ended.is_incomplete or ended.first:
        return None
    message = "a document of the source failed, so its missing rows would look like no match"
    return Failure(ErrorClass.PERMANENT, INCOMPLETE, message, block.node.path)
