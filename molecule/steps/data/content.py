"""Read the string or bytes that a `data.*` step works on, and emit the step's result."""

from dataclasses import replace
from typing import Any, Final

from molecule.component.batches.binary_fields import with_bytes
from molecule.component.contract import Emit
from molecule.component.spec import Field
from molecule.expression.expression import data_error, format_value
from molecule.model.document import Document, Stored
from molecule.model.types.field_types import NO_TYPES, unnest

FROM: Final = Field.texts(
    "Document field that holds the input, or a list of names for a nested field. "
    "Default: the document's whole value.",
    required=False,
)


def input_text(document: Document, names: tuple[str, ...]) -> str:
    """Return the string at the path `names`. Raises a `data` error for any other value."""
    value = input_value(as_written(document), names)
    if isinstance(value, str):
        return value
    raise data_error(f"from: must be a string, but is {_describe(value)}", field="from")


def input_bytes(document: Document, names: tuple[str, ...]) -> bytes:
    """Return the bytes at the path `names`, encoding a string as UTF-8.

    Raises a `data` error for any other value.
    """
    value = input_value(document, names)
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        try:
            return value.encode()
        except UnicodeEncodeError:
            raise data_error(
                "from: the string contains an unpaired surrogate", field="from"
            ) from None
    raise data_error(f"from: must be a string or bytes, but is {_describe(value)}", field="from")


def emit_result(document: Document, result: str | bytes | Stored) -> Emit:
    """Emit `result` as the document's value. The step's `output` may move it elsewhere."""
    media_type = "text/plain" if isinstance(result, str) else "application/octet-stream"
    return Emit(None, replace(document, value=result, media_type=media_type, types=NO_TYPES))


def input_value(document: Document, names: tuple[str, ...]) -> Any:
    """Return the value at the path `names`. Raises a `data` error if there is none."""
    value = document.value
    if isinstance(value, Stored):
        raise data_error(
            f"from: {value.name} has {value.size_bytes:,} bytes and is stored in parts, but this "
            "step needs its input in memory; make smaller documents, for example with `size` on "
            "`combine`",
            field="from",
        )
    declared = document.declared
    for depth, name in enumerate(names):
        if not isinstance(value, dict) or name not in value:
            path = " / ".join(names[: depth + 1])
            raise data_error(f"from: the document has no field {path}", field="from")
        value, declared = value[name], unnest(declared).get(name, "")
    return with_bytes(value, declared)


def as_written(document: Document) -> Document:
    """Return the document for a step that reads text, in which a base64 string stays a string."""
    return replace(document, types={}) if document.types else document


def _describe(value: Any) -> str:
    return "bytes" if isinstance(value, bytes) else format_value(value)
