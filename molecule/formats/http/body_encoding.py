"""Encode an HTTP body as its content type says, with the fields in their own order."""

import base64
import hashlib
from collections.abc import Iterator, Mapping
from typing import Any, Final
from urllib.parse import urlencode

import orjson

from molecule.component.batches.binary_fields import (
    content_of,
    is_binary_media,
    with_bytes,
)
from molecule.component.spec import Field, FieldKind
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.expression.places import as_content
from molecule.expression.template import Template, format_scalar, typed_content
from molecule.formats import writing
from molecule.formats.fixed_scale import with_scales
from molecule.formats.http.content_types import ContentType
from molecule.formats.http.form_fields import flatten
from molecule.formats.layouts import read_layout
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.xml.declarations import is_markup, with_xml_encoding
from molecule.model.codec import lossless_json
from molecule.model.document import Document, Stored
from molecule.model.errors import InvalidConfig, StepError

Content = bytes | list[bytes | Stored]
"""An encoded body. A list holds its consecutive segments if some of them are stored content."""

FIELDS: Final = {
    "layout": Field(
        FieldKind.LAYOUT,
        "Settings for writing a map as XML or CSV, such as `namespaces` and `order`. See "
        "[formats](formats.md).",
        required=False,
    ),
}
_JSON: Final = "application/json"
_XML: Final = "application/xml"
_XSI: Final = "http://www.w3.org/2001/XMLSchema-instance"
_BINARY: Final = "application/octet-stream"
_FORM: Final = "application/x-www-form-urlencoded"
_MULTIPART: Final = "multipart/form-data"
_JSON_LINES: Final = ("application/x-ndjson", "application/ndjson", "application/jsonl")
_FILE_FIELDS: Final = ("filename", "content_type", "content", "base64")
_NAME_ESCAPES: Final = str.maketrans({'"': "%22", "\r": "%0D", "\n": "%0A"})
"""The escapes that browsers use in the field and file names of a multipart body."""


class BodyEncoder:
    """Encodes the bodies of one step."""

    def __init__(
        self, layout: Any = None, schema: Schema | None = None, *, is_update: bool = False
    ) -> None:
        self._schema, self._is_update = schema, is_update
        self._layout = layout or {}

    def encode(
        self,
        value: Any,
        headers: Mapping[str, str],
        document: Document | None = None,
        value_type: str = "",
    ) -> tuple[Content, dict[str, str]]:
        """Return the encoded value, and `headers` with the `Content-Type` to send.

        A file part without content holds `document`. Raises `StepError` (data).
        """
        name = next((name for name in headers if name.lower() == "content-type"), "Content-Type")
        is_xml = self._schema is not None and "xml" in self._schema.shape.annotations
        header = headers.get(name) or (
            _XML if is_xml else _default_type(value, None if self._schema else document)
        )
        declared = ContentType.parse(header)
        if self._schema is not None:
            from molecule.formats.typed.writing import conform_value

            is_written = declared.is_xml or declared.media_type == "text/csv"
            if not (is_written and isinstance(value, dict | list)):
                value = conform_value(value, self._schema)
                value = with_scales(value, value_type)
        else:
            value = with_scales(value, value_type)
        content: Content
        if isinstance(value, bytes):
            content = value
        elif isinstance(value, Stored):
            content = [value]
        elif value is None and (is_binary_media(header) or declared.media_type == "text/plain"):
            content = b""
        elif declared.media_type == _MULTIPART and not isinstance(value, str):
            content, boundary = _multipart(value, declared, document)
            header = f"{_MULTIPART}; boundary={boundary}"
        else:
            content = self._serialize(value, declared)
        return content, {**headers, name: header}

    def _serialize(self, value: Any, declared: ContentType) -> bytes:
        charset = declared.charset or "utf-8"
        if isinstance(value, str) and (not declared.is_json or _is_json_structure(value)):
            return _encode_text(value, declared)
        if declared.media_type == _FORM:
            pairs = _form_pairs(value)
            encoded = [tuple(_encode_text(text, declared) for text in pair) for pair in pairs]
            return urlencode(encoded).encode()  # type: ignore[arg-type]  # each has two items
        if declared.is_xml:
            return self._xml(value, charset)
        if declared.media_type == "text/csv":
            return self._write(value, "csv", self._layout, charset)
        if declared.media_type in _JSON_LINES and isinstance(value, list):
            return b"".join(_json(item) + b"\n" for item in value)
        content = _json(value)
        return content if charset == "utf-8" else _encode_text(content.decode(), declared)

    def _xml(self, value: Any, charset: str) -> bytes:
        layout = self._layout
        if self._is_update and self._schema is None:
            value, layout = _with_nil_elements(value, layout)
        if "record" in layout or self._schema is not None:
            return self._write(value, "xml", layout, charset)
        if not isinstance(value, dict) or len(value) != 1:
            raise _body_error(
                "XML must be a string, or a map with one key that names the root element; "
                "otherwise set layout.record"
            )
        ((root, content),) = value.items()
        return self._write(content, "xml", {**layout, "record": root}, charset)

    def _write(self, value: Any, format_: str, layout: Mapping[str, Any], charset: str) -> bytes:
        try:
            return writing.write(
                value,
                format_,
                charset=charset,
                layout=read_layout(format_, layout, self._schema),
                schema=self._schema,
            )
        except InvalidConfig as error:
            raise data_error(error.message, field="layout") from None
        except LookupError:
            raise _body_error(f"the charset {charset} is unknown") from None


def holds_structure(declared: ContentType) -> bool:
    """Return whether a map or a list has an encoding of this type. JSON is also plain text."""
    return (
        declared.is_xml
        or "json" in declared.media_type
        or declared.media_type in (_FORM, _MULTIPART, "text/csv", "text/plain")
    )


def shared_type(default: str, declared: str) -> str:
    """Return the type to send for a body that was encoded without its connection's type.

    Raises `StepError` if that type needs another encoding.
    """
    own, shared = ContentType.parse(default), ContentType.parse(declared)
    if shared.is_json and not own.is_json:
        return default  # A JSON API can take an upload.
    is_same = own.media_type == shared.media_type or (own.is_json and shared.is_json)
    is_text = not own.is_json and shared.media_type not in (_FORM, _MULTIPART, "text/csv")
    if (is_same or is_text) and (shared.charset or "utf-8") == (own.charset or "utf-8"):
        return (
            declared if shared.charset or not own.charset else f"{declared}; charset={own.charset}"
        )
    raise _body_error(
        f"the connection's Content-Type does not encode it; add `Content-Type: {declared}` to the "
        "step's `headers`"
    )


def is_json_text(text: str) -> bool:
    """Return whether a string holds a JSON value."""
    try:
        lossless_json.loads(text.encode())
    except ValueError:
        return False
    return True


def body_value(
    template: Template | None, document: Document, names: Names, headers: Mapping[str, str]
) -> Any:
    """Return the value to encode, with the bytes of a binary body or of a form's files."""
    header = _content_type(headers)
    template = template and as_content(template, header)
    value = content_of(template, document, names, takes_bytes=is_binary_media(header))
    if not (isinstance(value, dict) and header.lower().startswith(_MULTIPART)):
        return value
    restored = with_bytes(*typed_content(template, document, names))
    return {name: _with_file_bytes(field, restored[name]) for name, field in value.items()}


def rendered_body(
    template: Template, document: Document, names: Names, headers: Mapping[str, str]
) -> Any:
    """Return the value of a body that holds no bytes."""
    return as_content(template, _content_type(headers)).value(document, names)


def _content_type(headers: Mapping[str, str]) -> str:
    return next((text for name, text in headers.items() if name.lower() == "content-type"), "")


def _with_nil_elements(value: Any, layout: Mapping[str, Any]) -> tuple[Any, Mapping[str, Any]]:
    """Spell each null field as a nil element, because an absent one would not be cleared."""
    spaces = layout.get("namespaces") or {}
    prefix = next((name for name, uri in spaces.items() if uri == _XSI), "xsi")

    def marked(one: Any, name: str = "") -> Any:
        if isinstance(one, dict):
            return {key: marked(inner, key) for key, inner in one.items()}
        if isinstance(one, list):
            return list(map(marked, one))
        is_element = one is None and name and not name.startswith(("_", "#"))
        return {f"_{prefix}:nil": "true"} if is_element else one

    result = marked(value)
    return result, layout if result == value else {**layout, "namespaces": {**spaces, prefix: _XSI}}


def _with_file_bytes(field: Any, restored: Any) -> Any:
    if isinstance(field, list):
        return list(map(_with_file_bytes, field, restored))
    has_content = isinstance(field, dict) and _is_file(field) and "content" in field
    return {**field, "content": restored["content"]} if has_content else field


def _default_type(value: Any, document: Document | None) -> str:
    if isinstance(value, bytes | Stored):
        return _BINARY
    if not isinstance(value, str) or document is None or _is_json_structure(value):
        return _JSON
    # Steps keep a document's media type when they change its value, so check the value too.
    own = ContentType.parse(document.media_type)
    if own.is_xml and is_markup(value):
        return document.media_type
    if value is document.value and own.media_type.startswith("text/") and not own.is_xml:
        return f"{own.media_type}; charset=utf-8"
    return _XML if value.lstrip().startswith("<?xml") else "text/plain; charset=utf-8"


def _is_json_structure(text: str) -> bool:
    return text.lstrip().startswith(("{", "[")) and is_json_text(text)


def _json(value: Any) -> bytes:
    try:
        return lossless_json.dumps_outgoing(value)
    except orjson.JSONEncodeError as error:
        raise _body_error(f"cannot be sent as JSON: {error}") from None


def _encode_text(text: str, declared: ContentType) -> bytes:
    charset = declared.charset or "utf-8"
    try:
        return with_xml_encoding(text, charset).encode(charset)
    except UnicodeEncodeError as error:
        raise _body_error(
            f"the charset {charset} lacks {error.object[error.start]!r}; declare charset=utf-8"
        ) from None
    except LookupError, UnicodeError:
        raise _body_error(f"the charset {charset} is unknown") from None


def _fields(value: Any) -> list[tuple[str, Any]]:
    if not isinstance(value, dict):
        raise _body_error("a form must be a map of field names to values")
    return list(value.items())


def _form_pairs(value: Any) -> Iterator[tuple[str, str]]:
    for field, content in _fields(value):
        for name, item in flatten(field, content):
            if isinstance(item, bytes):
                raise _body_error(f"the form field {name} holds bytes; send it as {_MULTIPART}")
            yield name, "" if item is None else format_scalar(item)


def _multipart(value: Any, declared: ContentType, document: Document | None) -> tuple[Content, str]:
    """Return a multipart body and its boundary."""
    items = [
        (name, item)
        for name, field in _fields(value)
        for item in (field if isinstance(field, list) else [field])
    ]
    # Some targets, such as S3, ignore the fields after a file.
    items.sort(key=lambda pair: _is_file(pair[1]))
    parts = [_part(name, item, declared, document) for name, item in items]
    # No content can contain its own digest, so the boundary never occurs inside a part.
    digest = hashlib.sha256()
    for head, content in parts:
        digest.update(head)
        digest.update(content if isinstance(content, bytes) else repr(content.parts).encode())
    boundary = digest.hexdigest()[:40]
    segments: list[bytes | Stored] = []
    for head, content in parts:
        segments += f"--{boundary}\r\n".encode() + head, content, b"\r\n"
    segments.append(f"--{boundary}--\r\n".encode())
    in_memory = [segment for segment in segments if isinstance(segment, bytes)]
    return b"".join(in_memory) if len(in_memory) == len(segments) else segments, boundary


def _is_file(item: Any) -> bool:
    return isinstance(item, bytes) or (isinstance(item, dict) and "filename" in item)


def _part(
    name: str, item: Any, declared: ContentType, document: Document | None
) -> tuple[bytes, bytes | Stored]:
    """Return the headers and the content of one part."""
    disposition = f'form-data; name="{name.translate(_NAME_ESCAPES)}"'
    content: bytes | Stored
    if _is_file(item):
        file = item if isinstance(item, dict) else {"filename": name, "content": item}
        disposition += f'; filename="{str(file["filename"]).translate(_NAME_ESCAPES)}"'
        content_type = str(file.get("content_type", _BINARY))
        if not content_type.isprintable():
            raise _body_error(f"{name}.content_type contains a control character")
        content = _file_content(name, file, ContentType.parse(content_type), document)
    elif isinstance(item, dict | list):
        content_type, content = _JSON, _json(item)
    else:
        content_type = f"text/plain; charset={declared.charset}" if declared.charset else ""
        content = _encode_text("" if item is None else format_scalar(item), declared)
    head = f"Content-Disposition: {disposition}\r\n"
    if content_type:
        head += f"Content-Type: {content_type}\r\n"
    return f"{head}\r\n".encode(), content


def _file_content(
    name: str, file: Mapping[str, Any], declared: ContentType, document: Document | None
) -> bytes | Stored:
    if unknown := file.keys() - _FILE_FIELDS:
        raise _body_error(f"{name}.{min(unknown)}: a file has only {', '.join(_FILE_FIELDS)}")
    if "base64" in file:
        try:
            return base64.b64decode("".join(str(file["base64"]).split()), validate=True)
        except ValueError:
            raise _body_error(f"{name}.base64 is not valid base64") from None
    content = file.get("content", document.value if document is not None else None)
    if isinstance(content, bytes | Stored):
        return content
    if isinstance(content, str):
        return _encode_text(content, declared)
    if declared.is_json:
        return _json(content)
    if content is None and document is not None and document.value is None:
        return b""  # An empty response becomes a null document.
    raise _body_error(
        f"{name}: a file needs text in `content`, bytes in `base64`, or a document that is "
        "text or bytes"
    )


def _body_error(problem: str) -> StepError:
    return data_error(f"body: {problem}", field="body")
