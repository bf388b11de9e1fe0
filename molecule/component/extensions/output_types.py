"""Give the output of an extension's step the types that it inherits from its input.

A step is not required to pass types on. An output for which the step has
chosen other types than those of its input keeps them. A step with `takes_tagged_values`
always sets its own.
"""

from collections.abc import Sequence
from dataclasses import replace

from molecule.component.capabilities import capabilities_of
from molecule.component.contract import Emit
from molecule.model.document import Document, as_list
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
)
from molecule.model.types.value_matching import TypeSource, has_types


def with_types(step: object, document: Document, emits: tuple[Emit, ...]) -> tuple[Emit, ...]:
    """Return what a step emitted for one document, with inherited types."""
    if capabilities_of(step).takes_tagged_values:
        return emits
    is_unchanged = all(emit.document.value is document.value for emit in emits)
    if not document.types and (is_unchanged or not has_types(document.value, NO_TYPES)):
        return emits
    source = TypeSource((document.value, document.declared), keeps_items=True)
    return tuple(_inheriting(emit, source, document.types) for emit in emits)


def with_list_types(
    step: object, documents: Sequence[Document], emits: tuple[Emit, ...]
) -> tuple[Emit, ...]:
    """Return what a step emitted for a whole list, with inherited types."""
    if capabilities_of(step).takes_tagged_values or not any(
        document.types for document in documents
    ):
        return emits
    by_id = {document.id: document for document in documents}
    source = TypeSource(as_list(documents), keeps_items=True)
    typed = []
    for emit in emits:
        before = by_id.get(emit.document.id, documents[0])
        if emit.document.value is before.value:
            typed.append(_with(emit, emit.document.types or before.types))
        else:
            typed.append(_inheriting(emit, source, before.types))
    return tuple(typed)


def _inheriting(emit: Emit, source: TypeSource, input_types: FieldTypes) -> Emit:
    output = emit.document
    is_chosen = output.types is not NO_TYPES and output.types is not input_types
    return emit if is_chosen else _with(emit, source.typed_document(output.value)[1])


def _with(emit: Emit, types: FieldTypes) -> Emit:
    if types is emit.document.types:
        return emit
    return replace(emit, document=replace(emit.document, types=types))
