"""Give a step's output the field types that it inherits, so that no step has to pass them on.

An output for which the step has chosen other types than those of its input keeps them.
"""

from collections.abc import Sequence
from dataclasses import replace

from molecule.component.contract import Emit
from molecule.data.types.field_types import (
    NO_TYPES,
    FieldTypes,
    unnest,
)
from molecule.data.types.value_matching import TypeSource, has_types
from molecule.model.document import Document, nested_type


def with_types(document: Document, emits: tuple[Emit, ...]) -> tuple[Emit, ...]:
    """Return what a step emitted for one document, with inherited types."""
    is_unchanged = all(emit.document.value is document.value for emit in emits)
    if not document.types and (is_unchanged or not has_types(document.value, NO_TYPES)):
        return emits
    source = TypeSource(document.value, document.types)
    return tuple(_inheriting(emit, source, document.types) for emit in emits)


def with_list_types(documents: Sequence[Document], emits: tuple[Emit, ...]) -> tuple[Emit, ...]:
    """Return what a step emitted for a whole list, with inherited types."""
    if not any(document.types for document in documents):
        return emits
    by_id = {document.id: document for document in documents}
    source = TypeSource([one.value for one in documents], unnest(nested_type(documents)))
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
    return emit if is_chosen else _with(emit, source.types_of(output.value))


def _with(emit: Emit, types: FieldTypes) -> Emit:
    if types is emit.document.types:
        return emit
    return replace(emit, document=replace(emit.document, types=types))
