"""Store `$parent` and `Run.key_renewal` with a dead letter, and restore them for a redrive."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from molecule.data.codec import payload
from molecule.data.types.field_types import nest, unnest
from molecule.engine.flow import redriven_variables, step_contexts
from molecule.engine.state.execution_variables import DEAD_LETTER_PROPERTY
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.expression.names import NOT_KEPT
from molecule.model.document import Document, Stored
from molecule.model.naming.ids import DocumentId

_PROPERTY: Final = "$parent"
_RENEWAL: Final = "$key_renewal"
_BYTES_PER_ATTEMPT_MAX: Final = 32 * 1024 * 1024
"""Bounds the copies, because each of a thousand dead letters may have the same large parent."""


def attach(run: Run, sequence: Sequence, document: Document, copies: int = 1) -> Document:
    """Return the document with its parent as a property, if the process reads `$parent`."""
    if run.key_renewal:
        document = replace(document, properties={**document.properties, _RENEWAL: run.key_renewal})
    if not run.process.definition.reads_parent or run.parent_bytes > _BYTES_PER_ATTEMPT_MAX:
        return document
    names = step_contexts.names(run, sequence, document)
    parent = names.parent
    if parent is None or parent is NOT_KEPT or isinstance(parent, Stored):
        return document
    size_bytes = len(payload.encode_value(parent))
    run.parent_bytes += size_bytes * copies
    if run.parent_bytes - size_bytes > _BYTES_PER_ATTEMPT_MAX:
        return document
    types = (
        {**document.types, _PROPERTY: nest(names.parent_types)}
        if names.parent_types
        else document.types
    )
    return replace(document, properties={**document.properties, _PROPERTY: parent}, types=types)


def restore(run: Run, documents: Iterable[Document]) -> tuple[Document, ...]:
    """Register the parents that `attach` stored, and return the documents without them."""
    restored = []
    for stored in documents:
        has_variables = DEAD_LETTER_PROPERTY in stored.properties
        document = redriven_variables.detach(run, stored) if has_variables else stored
        if _RENEWAL in document.properties:
            document = replace(document, properties=dict(document.properties))
            run.key_renewal = str(document.properties.pop(_RENEWAL))
        if _PROPERTY not in document.properties:
            restored.append(document)
            continue
        properties = dict(document.properties)
        parent_id = DocumentId(document.id.rpartition(".")[0])
        types = unnest(document.types.get(_PROPERTY, ""))
        run.parents.add(Document(parent_id, properties.pop(_PROPERTY), types=types))
        restored.append(replace(document, properties=properties))
    return tuple(restored)
