"""Restore the bytes of binary fields, which expressions and scripts return as base64 strings."""

import base64
from typing import Any

from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.template import Template, typed_content
from molecule.model.document import Document
from molecule.model.types.field_types import (
    FieldTypes,
    is_binary,
    item_type,
    own_types,
    unnest,
)
from molecule.model.types.typed_values import may_hold_types, unwrapped


def with_bytes(value: Any, declared: str) -> Any:
    """Return a value of this type with bytes in its binary fields, at any depth."""
    value, declared = unwrapped(value, declared)
    if isinstance(value, str):
        return _decoded(value) if is_binary(declared) else value
    if not declared and not may_hold_types(value):
        return value
    if isinstance(value, list):
        return [with_bytes(item, item_type(declared)) for item in value]
    if isinstance(value, dict):
        types = unnest(declared)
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

    With `takes_bytes`, a binary value gives its bytes instead of its base64 text.
    """
    if not takes_bytes:
        return template.value(document, names) if template else document.value
    return content_with_types(template, document, names, takes_bytes=True)[0]


def content_with_types(
    template: Template | None, document: Document, names: Names, *, takes_bytes: bool = False
) -> tuple[Any, FieldTypes]:
    """Return the result of `content_of`, and the types of its fields."""
    if template is None and not (takes_bytes and isinstance(document.value, str)):
        return document.value, document.types
    if template is not None and takes_bytes:
        value, declared = template.typed(document, names)
    else:
        value, declared = typed_content(template, document, names)
    if takes_bytes and isinstance(value, str):
        value = with_bytes(value, declared)
    return value, own_types(value, declared)


def is_binary_media(content_type: str) -> bool:
    """Return whether a `Content-Type` is set, and is not that of text, JSON, XML or a form."""
    kind = content_type.partition(";")[0].strip().lower()
    is_text = kind.startswith(("text/", "multipart/")) or "base64" in content_type.lower()
    return bool(kind) and not (is_text or kind.endswith(("json", "xml", "urlencoded")))
