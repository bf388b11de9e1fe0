"""Encode the document and the request with which a step failed.

The record is a sample (`document_samples.py`) under a name of its own, so it has the same size
limit, storage and retention.
"""

import re
from typing import Any, Final

from molecule.model.codec import lossless_json
from molecule.model.document import Document, Stored
from molecule.model.runtime import document_samples

RESUME_SLOT: Final = "resume"
"""The name under which a failed execution stores its `ResumePoint`."""
_SECRET_HEADER: Final = re.compile(
    r"authorization|cookie|token|secret|password|signature|[-_]key|apikey", re.IGNORECASE
)


def sample_name(step: str) -> str:
    """Return the name of a step's failure among the samples. No step has such a path."""
    return f"{step} failure"


def readable_request(target: str, body: Any) -> dict[str, Any]:
    """Return a request with its content as text, and without headers that usually are secret."""
    if isinstance(body, dict) and body.keys() >= {"method", "headers"}:
        body = {**body, "headers": _masked(body["headers"])}
    if isinstance(body, dict):
        body = {name: _readable(value) for name, value in body.items()}
    return {"target": target, "body": _readable(body)}


def _masked(headers: Any) -> Any:
    # The body may be a user's document, whose `headers` can be anything.
    if isinstance(headers, list | tuple) and all(map(_is_header, headers)):
        headers = dict(headers)
    if not isinstance(headers, dict):
        return headers
    return {
        name: "[redacted]" if _SECRET_HEADER.search(str(name)) else text
        for name, text in headers.items()
    }


def _is_header(item: Any) -> bool:
    return isinstance(item, list | tuple) and len(item) == 2 and isinstance(item[0], str)


def _readable(content: Any) -> Any:
    if isinstance(content, Stored):
        return {"name": content.name, "size_bytes": content.size_bytes}
    try:
        return content.decode() if isinstance(content, bytes) else content
    except UnicodeDecodeError:
        return content


def encode(document: Document, request: Document | None, *, size_max: int) -> bytes:
    """Return the record. The document and the request are each shortened to `size_max`."""
    samples = [
        document_samples.take([one] if one else [], total=1, size_max=size_max)
        for one in (document, request)
    ]
    return b"[" + b",".join(samples) + b"]"


def document_of(content: bytes) -> dict[str, Any]:
    """Return the failing document of a record, with its id and properties."""
    document: dict[str, Any] = lossless_json.loads_stored(content)[0]["documents"][0]
    return document


def decode(content: bytes) -> dict[str, Any]:
    """Return the fields of the record, as the response `FailedStep` names them."""
    document, request = lossless_json.loads_stored(content)
    sent = request["documents"][0]["value"] if request["documents"] else {}
    return {
        "document_id": document["documents"][0]["id"],
        "document": document["documents"][0]["value"],
        "target": sent.get("target", ""),
        "request": sent.get("body"),
        "truncated": document["truncated"] or request["truncated"],
    }
