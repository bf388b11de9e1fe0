"""Give the body of a request the form in which `once_per` compares it with an earlier one.

A sender may repeat a record with its fields in another order. Encoding the body sorts its own maps,
so this module handles the values that a step has already serialized.
"""

from contextlib import suppress
from typing import Any, Final
from urllib.parse import unquote_to_bytes

from molecule.model.codec import lossless_json, payload, shared_values

_FORM: Final = "application/x-www-form-urlencoded"
_JSON_LINES: Final = ("ndjson", "jsonl")
_SHARED_VALUES: Final = ("value", "expected")


def of_target(body: Any) -> Any:
    """Return the body with canonical content, if it is an HTTP request with JSON or a form."""
    is_http = isinstance(body, dict) and "method" in body and "path" in body
    if not is_http or not isinstance(content := body.get("content"), bytes):
        return body
    headers = body.get("headers") or {}
    declared = next((headers[name] for name in headers if name.lower() == "content-type"), "json")
    media_type = declared.partition(";")[0].strip().lower()
    if media_type == _FORM:
        content = b"&".join(sorted(content.split(b"&"), key=_form_field))
    elif media_type.endswith(_JSON_LINES):
        content = b"\n".join(map(payload.canonical, content.split(b"\n")))
    elif media_type.endswith("json"):
        content = payload.canonical(content)
    return {**body, "content": content}


def of_cluster(body: dict[str, Any]) -> dict[str, Any]:
    """Return the body of a request to the cluster, with canonical JSON for its shared values."""
    if "process" in body and "site" not in body:  # The input of an execution is not serialized.
        return body
    texts = (name for name in _SHARED_VALUES if isinstance(body.get(name), str))
    return body | {name: shared_values.canonical(body[name]) for name in texts}


def may_have_whole_floats(body: Any, encoded: bytes) -> bool:
    """Return False if `with_integers` certainly changes nothing in an encoded request's body."""
    return b".0" in encoded or b".0" in _content_of(body)


def with_integers(body: Any) -> Any:
    """Return a result of `of_target` in which each whole number is an integer."""
    body = lossless_json.normalize(body)
    if b".0" in (content := _content_of(body)):
        with suppress(UnicodeDecodeError):
            lines = content.decode().split("\n")
            body["content"] = "\n".join(map(shared_values.canonical, lines)).encode()
    return body


def _content_of(body: Any) -> bytes:
    content = body.get("content") if isinstance(body, dict) and "method" in body else None
    return content if isinstance(content, bytes) else b""


def _form_field(pair: bytes) -> bytes:
    return unquote_to_bytes(pair.partition(b"=")[0].replace(b"+", b" ")).partition(b"[")[0]
