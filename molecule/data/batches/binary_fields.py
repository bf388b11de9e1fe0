"""Restore the bytes of binary fields, which expressions and scripts return as base64 strings."""

import base64
from typing import Any

from molecule.data.batches.result_types import result_type
from molecule.data.types.field_types import is_binary, nest, unnest
from molecule.expression.expression import Expression, data_error
from molecule.expression.names import Names
from molecule.expression.template import StringTemplate, Template
from molecule.model.document import Document


def with_bytes(value: Any, declared: str) -> Any:
    """Return a value of this type with bytes in its binary fields, at any depth."""
    if isinstance(value, str):
        return _decoded(value) if is_binary(declared) else value
    if declared and isinstance(value, list):
        return [with_bytes(item, declared.removesuffix("[]")) for item in value]
    if isinstance(value, dict) and (types := unnest(declared)):
        return {name: with_bytes(cell, types.get(name, "")) for name, cell in value.items()}
    return value


def _decoded(text: str) -> bytes:
    try:
        return base64.b64decode("".join(text.split()), validate=True)
    except ValueError:
        fix = "correct it, or map it with `$string` to use it as text"
        raise data_error(f"a binary field holds a string that is not base64; {fix}") from None


def content_of(
    template: Template | None, document: Document, names: Names, *, takes_bytes: bool
) -> Any:
    """Return a template's value, or else the document's.

    With `takes_bytes`, a template that is just a binary field gives that field's bytes.
    """
    if template is None:
        return document.value
    value = template.value(document, names)
    is_candidate = takes_bytes and isinstance(value, str)
    return _restored(template.shape, value, document, names) if is_candidate else value


def with_all_bytes(template: Template | None, value: Any, document: Document, names: Names) -> Any:
    """Return a result of `content_of` with bytes in all of its binary fields."""
    if template is None:
        return with_bytes(value, nest(document.types))
    return _restored(template.shape, value, document, names)


def _restored(shape: Any, value: Any, document: Document, names: Names) -> Any:
    match shape:
        case StringTemplate(parts=(Expression() as expression,)):
            return with_bytes(value, result_type(expression, document, value, names))
        case dict():
            return {key: _restored(one, value[key], document, names) for key, one in shape.items()}
        case list():
            return [_restored(one, value[at], document, names) for at, one in enumerate(shape)]
    return value


def is_binary_media(content_type: str) -> bool:
    """Return whether a `Content-Type` is set, and is not that of text, JSON, XML or a form."""
    kind = content_type.partition(";")[0].strip().lower()
    is_text = kind.startswith(("text/", "multipart/")) or "base64" in content_type.lower()
    return bool(kind) and not (is_text or kind.endswith(("json", "xml", "urlencoded")))
