"""Store `$parent` and `Run.key_renewal` with a dead letter, and restore them for a redrive."""

from collections.abc import Iterable
from typing import Final

from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import mapped_documents, redriven_variables, unknown_results
from molecule.engine.state.execution_variables import DEAD_LETTER_PROPERTY
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.expression.names import NOT_KEPT
from molecule.model.codec import payload
from molecule.model.document import Document, Stored
from molecule.model.effect import RENEWAL_PROPERTY
from molecule.model.encoding.dead_letter_origin import LATER_STEPS_PROPERTY, SOURCE_ROWS_PROPERTY
from molecule.model.naming.ids import DocumentId

_PROPERTY: Final = "$parent"
_BYTES_PER_ATTEMPT_MAX: Final = 32 * 1024 * 1024
"""Bounds the copies, because each of a thousand dead letters may have the same large parent."""


def attach(run: Run, sequence: Sequence, document: Document, copies: int = 1) -> Document:
    """Return the document with its parent as a property, if the process reads `$parent`."""
    if run.key_renewal:
        document = document.with_properties({RENEWAL_PROPERTY: run.key_renewal})
    if not run.process.definition.reads_parent or run.parent_bytes > _BYTES_PER_ATTEMPT_MAX:
        return document
    parent = step_contexts.names(run, sequence, document).parent
    if parent is None or parent is NOT_KEPT or isinstance(parent, Stored):
        return document
    is_kept = may_copy(run, parent, copies)
    return document.with_properties({_PROPERTY: parent}) if is_kept else document


def may_copy(run: Run, parent: object, copies: int = 1) -> bool:
    """Count the copies of a value that many dead letters share, and return whether they fit."""
    if run.parent_bytes > _BYTES_PER_ATTEMPT_MAX:
        return False
    size_bytes = len(payload.encode_value(parent))
    run.parent_bytes += size_bytes * copies
    return run.parent_bytes - size_bytes <= _BYTES_PER_ATTEMPT_MAX


def restore(run: Run, documents: Iterable[Document]) -> tuple[Document, ...]:
    """Register the parents that `attach` stored, and return the documents without them."""
    restored = []
    for stored in documents:
        has_variables = DEAD_LETTER_PROPERTY in stored.properties
        document = redriven_variables.detach(run, stored) if has_variables else stored
        if RENEWAL_PROPERTY in document.properties:
            run.key_renewal = str(document.properties[RENEWAL_PROPERTY])
            document = document.with_properties({}, without=(RENEWAL_PROPERTY,))
        for name in (LATER_STEPS_PROPERTY, SOURCE_ROWS_PROPERTY, unknown_results.PROPERTY):
            if name in document.properties:
                document = document.with_properties({}, without=(name,))
        if _PROPERTY in document.properties:
            parent = Document(DocumentId(document.id.rpartition(".")[0]), None)
            run.parents.add(parent.with_typed(document.properties[_PROPERTY]))
            document = document.with_properties({}, without=(_PROPERTY,))
        restored.append(mapped_documents.restored(run, document))
    return tuple(restored)
