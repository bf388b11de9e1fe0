"""Convert a request to a listener into a document with its `$trigger` metadata.

The content type is never guessed. Unless the listener takes raw bodies, a body is rejected if it is
compressed, or if its content type is missing or repeated.

Invariant: the content digest of a request depends on no header other than the content type.
"""

import functools
import hashlib
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import parse_qsl, unquote_to_bytes

import orjson

from molecule.api.http.bodies import parse
from molecule.api.http.problem_details import UnsupportedMediaType
from molecule.api.http.raw_request import RawRequest
from molecule.api.ingress import multipart, token_mask
from molecule.api.middleware.session_cookie import CSRF_HEADER, without_api_cookies
from molecule.component.http.hmac_signatures import METHOD, PATH
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.formats.http import content_types
from molecule.formats.http.declared_charsets import codec_name, with_declaration
from molecule.formats.text_input import marked_charset
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import DocumentId

_SENSITIVE_HEADERS: Final = frozenset(
    {"authorization", "proxy-authorization", "cookie", "set-cookie", CSRF_HEADER}
)
_FORM: Final = "application/x-www-form-urlencoded"
_MULTIPART_FORM: Final = "multipart/form-data"
_BOUNDARY: Final = re.compile(r';\s*boundary=(?:"([^"]{1,200})"|([^;\s"]{1,200}))', re.IGNORECASE)
_BINARY: Final = "application/octet-stream"
_FORM_FIELDS_MAX: Final = 1_000
_CHARSETS: Final = {
    "utf-8": "utf-8",
    "utf8": "utf-8",
    "us-ascii": "ascii",
    "iso-8859-1": "latin-1",
    **{name: name for name in ("iso-8859-15", "windows-1252", "utf-16", "utf-16le", "utf-16be")},
}
_TOKEN_CHARACTERS: Final = frozenset("!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz")


@dataclass(frozen=True, slots=True)
class ContentType:
    """The declared type of a body. If `media_type` is empty, the body must be empty too."""

    media_type: str
    charset: str
    boundary: str = ""
    label: str = ""
    """The charset as the header names it, or "" if it names none."""


def path_segments(request: RawRequest, prefix: str) -> list[str]:
    """Return the decoded path segments after `prefix`, rejecting path traversal."""
    raw: bytes = request.scope.get("raw_path") or request.scope["path"].encode()
    below = raw.partition(b"?")[0].removeprefix(prefix.encode())
    segments = []
    for part in below.split(b"/"):
        try:
            text = unquote_to_bytes(part).decode()
        except UnicodeDecodeError:
            raise InvalidInput("the path is not valid UTF-8") from None
        is_traversal = text in {".", ".."} or ("/" in text and {"", ".", ".."} & {*text.split("/")})
        if is_traversal or "\\" in text or not text.isprintable():
            raise InvalidInput(
                "a path segment must not be . or .. or contain \\ or unprintable characters, and "
                "an encoded slash must be between two names"
            )
        segments.append(text)
    return segments


def check_slashes(parameters: Mapping[str, str], allowed: Sequence[str]) -> None:
    """Raise `InvalidInput` if a path parameter has a slash that its listener does not expect."""
    for name, value in parameters.items():
        if "/" in value and name not in allowed:
            raise InvalidInput(
                f"the path parameter {name} must not contain a slash; to accept one, set "
                "`slashes: allow` on the listener"
            )


def parse_content_type(request: RawRequest, *, body_mode: str = "") -> ContentType:
    """Parse the request's content type. Raises `UnsupportedMediaType`."""
    if body_mode == "raw":
        declared = (request.header(b"content-type") or "").partition(";")[0].strip().lower()
        return ContentType(declared or _BINARY, "utf-8")
    encodings = request.header_values(b"content-encoding")
    if any(text.strip().lower() not in {"", "identity"} for text in encodings):
        raise UnsupportedMediaType("content-encoding is not supported; send the body uncompressed")
    headers = request.header_values(b"content-type")
    if len(headers) > 1:
        raise UnsupportedMediaType("the request has more than one content-type header")
    if not headers:
        return ContentType("", "utf-8")
    return _content_type(headers[0])


@functools.lru_cache(maxsize=32)
def _content_type(header: str) -> ContentType:
    head, *parameters = (part.strip().lower() for part in header.split(";"))
    kind, slash, subtype = head.partition("/")
    if not (slash and kind and subtype and {*kind, *subtype} <= _TOKEN_CHARACTERS):
        raise UnsupportedMediaType(
            "the content-type is not a valid media type such as application/json"
        )
    if head == _MULTIPART_FORM:
        if (boundary := _BOUNDARY.search(header)) is None:
            raise UnsupportedMediaType(f"the content-type {head} must have a boundary parameter")
        return ContentType(head, "utf-8", boundary[1] or boundary[2])
    if kind == "multipart":
        raise UnsupportedMediaType(
            f"{head} is not parsed; send {_MULTIPART_FORM}, or set `body: raw` on the listener"
        )
    names = [value.strip('"') for name, _, value in _pairs(parameters) if name == "charset"]
    charset = _CHARSETS.get(names[0] if names else "utf-8")
    if len(names) > 1 or charset is None or (charset != "utf-8" and is_json(head)):
        raise UnsupportedMediaType("the charset is not supported; send UTF-8")
    return ContentType(head, charset, label=names[0] if names else "")


def _pairs(parameters: Sequence[str]) -> list[tuple[str, str, str]]:
    return [parameter.partition("=") for parameter in parameters]


def is_json(media_type: str) -> bool:
    """Return True for `application/json` and for types that end in `+json`."""
    return media_type == "application/json" or media_type.endswith("+json")


def decode_body(body: bytes, content_type: ContentType) -> Any:
    """Decode a body as JSON, form fields, text or bytes. Return None if there is no body.

    An empty string, an empty form and an empty file are values of their types, so they are kept.
    """
    if not content_type.media_type:
        if body:
            raise UnsupportedMediaType("a request with a body must have a content-type header")
        return None
    if is_json(content_type.media_type):
        return parse(body, "JSON") if body.strip() else None
    if content_type.media_type == _FORM:
        return _parse_fields(_decode_text(body, content_type.charset))
    if content_type.media_type == _MULTIPART_FORM:
        return _group_fields(multipart.parse_parts(body, content_type.boundary)) if body else None
    declared = content_types.ContentType(content_type.media_type, content_type.label)
    if not content_type.media_type.startswith("text/"):
        return with_declaration(body, declared)
    charset = content_type.charset
    own = codec_name(content_types.xml_charset(body)) if declared.is_xml else ""
    # A declaration that is legible as ASCII cannot be UTF-16, whatever it claims.
    if own and not declared.charset and not own.startswith("utf"):
        charset = own
    return _decode_text(body, marked_charset(body) or charset)


def parse_query(request: RawRequest) -> dict[str, Any]:
    """Return the query parameters. A repeated parameter has a list of values."""
    query: bytes = request.scope.get("query_string", b"")
    return _parse_fields(query.decode("latin-1")) if query else {}


def submission_input(
    request: RawRequest,
    *,
    name: str,
    path: Mapping[str, str],
    body: bytes,
    content_type: ContentType,
    body_mode: str = "",
    token_in: str = "",
) -> tuple[bytes, str]:
    """Return the encoded document and the digest that identifies a repeat of this request."""
    headers, query = _headers(request), parse_query(request)
    if token_in:
        headers, query, body = token_mask.mask(token_in, headers, query, body)
    facts: dict[str, Any] = {
        # First, so that a node finds it before any name that the client has chosen.
        "caller": {"address": request.host},
        "name": name,
        "method": request.scope["method"],
        "path": dict(path),
        "query": query,
        "headers": headers,
    }
    if body_mode == "both":
        facts["body"] = body
    value = body if body_mode == "raw" else decode_body(body, content_type)
    document = Document(
        DocumentId("0"),
        value,
        media_type=content_type.media_type or "application/json",
        properties={TRIGGER_PROPERTY: facts},
    )
    identity = [request.scope["method"], dict(path), query, content_type.media_type]
    head = orjson.dumps(identity, option=orjson.OPT_SORT_KEYS)
    if content_type.boundary:
        body = payload.encode_value(value)  # A client picks a new boundary when it retries.
    digest = hashlib.sha256(head + b"\0" + body).hexdigest()
    return payload.encode_documents([document]), digest


def _decode_text(body: bytes, charset: str) -> str:
    try:
        text = body.decode(charset)
        text.encode()  # Some codecs yield lone surrogates, which a document cannot hold.
    except UnicodeError:
        raise InvalidInput(
            f"the body is not valid {charset}; declare its charset in the content-type"
        ) from None
    return text


def _parse_fields(text: str) -> dict[str, Any]:
    try:
        pairs = parse_qsl(
            text, keep_blank_values=True, errors="strict", max_num_fields=_FORM_FIELDS_MAX
        )
    except ValueError:
        message = (
            f"form and query fields must be valid UTF-8, and at most {_FORM_FIELDS_MAX} are allowed"
        )
        raise InvalidInput(message) from None
    return _group_fields(pairs)


def _group_fields(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """Return the fields by name. A repeated field has a list of values."""
    fields: dict[str, Any] = {}
    for name, value in pairs:
        if name not in fields:
            fields[name] = value
        elif isinstance(fields[name], list):
            fields[name].append(value)
        else:
            fields[name] = [fields[name], value]
    return fields


def _headers(request: RawRequest) -> dict[str, str]:
    return {
        name: text for name, text in all_headers(request).items() if name not in _SENSITIVE_HEADERS
    }


def all_headers(request: RawRequest) -> dict[str, str]:
    """Return all headers by lower-case name, without the cookies of the API."""
    headers: dict[str, str] = {}
    for raw_name, raw_value in request.scope["headers"]:
        name, sent = raw_name.decode("latin-1"), raw_value.decode("latin-1")
        text = without_api_cookies(sent) if name == "cookie" else sent
        headers[name] = f"{headers[name]}, {text}" if name in headers else text
    return headers


def signature_inputs(request: RawRequest) -> dict[str, str]:
    """Return the inputs for signature verification: all headers, the method and the path."""
    path: bytes = request.scope.get("raw_path") or request.scope["path"].encode()
    query: bytes = request.scope.get("query_string", b"")
    target = path.partition(b"?")[0] + (b"?" + query if query else b"")
    return {**all_headers(request), METHOD: request.scope["method"], PATH: target.decode("latin-1")}
