"""Read the string or bytes that a `data.*` step works on, and emit the step's result."""

from dataclasses import replace
from typing import Any, Final

from molecule.component.contract import Emit
from molecule.component.spec import Field
from molecule.expression.expression import data_error, told
from molecule.model.document import Document

FROM: Final = Field.texts(
    "Field that holds the input, or a list of names for a nested field. Default: the whole value.",
    required=False,
)


def text_of(document: Document, names: tuple[str, ...]) -> str:
    """Return the string at the path `names`. Raises a `data` error for any other value."""
    found = _found(document, names)
    if isinstance(found, str):
        return found
    raise data_error(f"from: must be a string, but is {_told(found)}", field="from")


def bytes_of(document: Document, names: tuple[str, ...]) -> bytes:
    """Return the bytes at the path `names`, encoding a string as UTF-8.

    Raises a `data` error for any other value.
    """
    found = _found(document, names)
    if isinstance(found, bytes):
        return found
    if isinstance(found, str):
        try:
            return found.encode()
        except UnicodeEncodeError:
            raise data_error(
                "from: the string contains an unpaired surrogate", field="from"
            ) from None
    raise data_error(f"from: must be a string or bytes, but is {_told(found)}", field="from")


def handed_on(document: Document, result: str | bytes) -> Emit:
    """Emit `result` as the document's value. The step's `output` may move it elsewhere."""
    media_type = "text/plain" if isinstance(result, str) else "application/octet-stream"
    return Emit(None, replace(document, value=result, media_type=media_type))


def _found(document: Document, names: tuple[str, ...]) -> Any:
    found = document.value
    for at, name in enumerate(names):
        if not isinstance(found, dict) or name not in found:
            way = " / ".join(names[: at + 1])
            raise data_error(f"from: the document has no field {way}", field="from")
        found = found[name]
    return found


def _told(value: Any) -> str:
    return "bytes" if isinstance(value, bytes) else told(value)
