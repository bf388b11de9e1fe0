"""Find the contents that `split` parses: a string, bytes, uploaded files or attachments."""

import base64
from fnmatch import fnmatchcase
from typing import Any, Final, NamedTuple

from molecule.expression.expression import data_error
from molecule.model.document import Document, Stored
from molecule.steps.data.content import input_value

_NAMES_SHOWN: Final = 10
_EMAIL: Final = "message/rfc822"


class Input(NamedTuple):
    """Content to parse. The name and the charset are "" unless its file has them."""

    name: str
    content: str | bytes
    charset: str = ""


def select_contents(document: Document, path: tuple[str, ...], pattern: str | None) -> list[Input]:
    """Return each input at `path`.

    Raises `StepError` (data) if there is no input, or no file whose name matches `pattern`.
    """
    if isinstance(document.value, Stored):
        message = "format: the records of stored bytes cannot go into one document; remove `output`"
        raise data_error(message, field="format")
    value = input_value(document, path)
    if path[-1:] == ("content",) and _is_file(parent := input_value(document, path[:-1])):
        value = parent
    if isinstance(value, str | bytes):
        return [Input("", value)]
    files = value if isinstance(value, list) else [value]
    if not all(map(_is_file, files)):
        if path:
            raise data_error("from: must be a string, bytes or files", field="from")
        message = "format: the document must be a string or bytes; to parse a field, set `from`"
        raise data_error(message, field="format")
    selected = [
        file for file in files if fnmatchcase(file["name"].lower(), (pattern or "*").lower())
    ]
    if pattern is None:
        # The files of a forwarded email follow it in the list.
        selected = [file for file in selected if file.get("media_type") != _EMAIL] or selected
    if not selected:
        names = ", ".join(file["name"] for file in files[:_NAMES_SHOWN]) or "none"
        raise data_error(
            f"files: no file matches {pattern or '*'}; the files are: {names}", field="files"
        )
    return [
        Input(file["name"], _content(file), str(file.get("charset") or "")) for file in selected
    ]


def _is_file(value: Any) -> bool:
    return (
        isinstance(value, dict)
        and isinstance(value.get("name"), str)
        and isinstance(value.get("content"), str | bytes)
    )


def _content(file: dict[str, Any]) -> str | bytes:
    content: str | bytes = file["content"]
    if isinstance(content, bytes) or "media_type" not in file:
        return content
    # An attachment or upload holds bytes, which become base64 when an expression copies them.
    try:
        return base64.b64decode(content, validate=True)
    except ValueError:
        return content
