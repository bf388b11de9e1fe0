"""Build request paths and headers, classify response statuses and parse bodies."""

import asyncio
import re
from collections.abc import Mapping
from email.utils import parsedate_to_datetime
from typing import Any, Final
from urllib.parse import quote, unquote

from molecule.component.config import Config
from molecule.component.contract import Request
from molecule.component.formats.reading import parse_json
from molecule.component.spec import Field
from molecule.connectors.http.connector import SAFE_METHODS
from molecule.connectors.http.header_checks import check_headers
from molecule.expression.expression import data_error
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

REQUEST_HEAD_FIELDS: Final = {
    "path": Field.template(
        "Request path, relative to `base_url`. Substituted values are percent-encoded.", default="/"
    ),
    "query": Field.template(
        "Query parameters, as a map of names to strings or numbers.", default={}
    ),
    "headers": Field.template("Request headers, as a map of names to strings.", default={}),
}
"""The fields that `RequestHead` reads."""
_FORBIDDEN: Final = 403
_TOO_MANY_REQUESTS: Final = 429
_UNAVAILABLE: Final = 503
_REQUEST_TIMEOUT: Final = 408
"""The request arrived too slowly, or, for some services, its processing was abandoned."""
_NOT_ATTEMPTED: Final = frozenset({501, 505})
"""The 5xx statuses that mean the server did not attempt the request."""
_AMBIGUOUS_REDIRECTS: Final = frozenset({301, 302, 303})
"""Redirects that servers send both after performing a write and instead of performing it."""
_ERROR_BODY_BYTES: Final = 200
_LARGE_BYTES: Final = 1024 * 1024
_SECONDS_LENGTH: Final = 9
_SEPARATOR: Final = re.compile(r"[/\\]")
_CHARSET: Final = re.compile(r"charset\s*=\s*\"?([a-z0-9._:-]+)")


class RequestHead:
    """Renders the path, query string and headers of a request from their templates."""

    def __init__(self, config: Config) -> None:
        self._path = config.template("path")
        self._query = config.template("query")
        self._headers = config.template("headers")
        if self._path.fixed and not str(self._path.shape).startswith("/"):
            raise InvalidConfig("path: must start with /")

    def path(self, document: Document, names: Names) -> str:
        """Return the percent-encoded path, including the query string."""
        path = sanitize_path(self._path.text(document, names, _percent_encode))
        return with_query(path, self._query.texts(document, names))

    def headers(self, document: Document, names: Names) -> dict[str, str]:
        """Return the headers; raise a data error if one is invalid or would inject another."""
        headers = self._headers.texts(document, names)
        _check_data_headers(headers)
        return headers


def with_query(path: str, query: Mapping[str, str]) -> str:
    """Return `path` with the query parameters appended."""
    if not query:
        return path
    encoded = "&".join(
        f"{_percent_encode(name)}={_percent_encode(value)}" for name, value in query.items()
    )
    return f"{path}{'&' if '?' in path else '?'}{encoded}"


def status_error(
    request: Request,
    status: int,
    headers: Mapping[str, str],
    content: bytes,
    *,
    treat_503_as_definite: bool = False,
) -> StepError:
    """Return the `StepError` for an unsuccessful HTTP status.

    With `treat_503_as_definite`, a 503 response to a write is taken as proof that nothing happened,
    even without a `Retry-After` header.
    """
    is_write = request.body["method"] not in SAFE_METHODS
    # A proxy also returns 503 if the target received the request and then disconnected. A
    # `Retry-After` header shows that the responder rejected the request itself.
    is_definite = treat_503_as_definite or not is_write or "retry-after" in headers
    # Some APIs, such as GitHub's, throttle with 403.
    is_throttled = status == _TOO_MANY_REQUESTS or (
        status == _FORBIDDEN and "retry-after" in headers
    )
    if is_throttled or (status == _UNAVAILABLE and is_definite):
        error_class = ErrorClass.TRANSIENT_DEFINITE
    elif (
        status == _REQUEST_TIMEOUT
        or (status >= 500 and status not in _NOT_ATTEMPTED)
        or (is_write and status in _AMBIGUOUS_REDIRECTS)
    ):
        error_class = ErrorClass.TRANSIENT_UNKNOWN
    else:
        error_class = ErrorClass.PERMANENT
    excerpt = content[:_ERROR_BODY_BYTES].decode("utf-8", "replace")
    return StepError(
        f"{request.target} -> {status} {excerpt}".rstrip(),
        error_class=error_class,
        error_code=f"http_{status}",
        status=status,
        retry_after_ms=_retry_after_ms(headers),
    )


def _retry_after_ms(headers: Mapping[str, str]) -> int:
    """Return the `Retry-After` delay; a date is compared with the server's `Date` header."""
    retry_after = headers.get("retry-after", "").strip()
    if retry_after.isascii() and retry_after.isdecimal():
        return int(retry_after[:_SECONDS_LENGTH]) * 1_000
    try:
        until, now = (
            parsedate_to_datetime(text) for text in (retry_after, headers.get("date", ""))
        )
        return max(0, round((until - now).total_seconds() * 1_000))
    except (ValueError, TypeError):  # One of the headers is missing or malformed.
        return 0


def parse_body(content: bytes, headers: Mapping[str, str], *, strict: bool) -> Any:
    """Parse a body by its `Content-Type`. If it is malformed, raise only if `strict`."""
    kind, _, parameters = headers.get("content-type", "").lower().partition(";")
    kind = kind.strip()
    if not content:
        return None
    if kind == "application/json" or kind.endswith("+json"):
        try:
            return parse_json(content)
        except ValueError as error:
            if strict:
                raise data_error(
                    f"the response is declared as JSON but cannot be parsed: {error}"
                ) from None
            return content.decode("utf-8", "replace")
    if kind.startswith("text/"):
        return _decode_text(content, parameters, strict=strict)
    return content


async def parse_body_async(content: bytes, headers: Mapping[str, str]) -> Any:
    """Parse the response to a read request, raising a data error if it is malformed.

    A large body is parsed in a thread, so that the event loop can keep renewing the lease.
    """
    if len(content) < _LARGE_BYTES:
        return parse_body(content, headers, strict=True)
    return await asyncio.to_thread(parse_body, content, headers, strict=True)


def _decode_text(content: bytes, parameters: str, *, strict: bool) -> str:
    declared = _CHARSET.search(parameters)
    charset = declared[1] if declared else "utf-8"
    try:
        return content.decode(charset)
    # Python's own `undefined` codec raises a plain `UnicodeError`.
    except (UnicodeError, LookupError) as error:
        if strict:
            raise data_error(f"the response is not valid {charset} text: {error}") from None
        return content.decode("utf-8", "replace")


def sanitize_path(path: str) -> str:
    """Percent-encode unsafe characters; raise a data error for path traversal."""
    if not path.startswith("/"):
        raise data_error(f"path: must start with /, got {path[:80]}", field="path")
    parts = [unquote(part) for part in path.partition("?")[0].split("/")]
    # Many servers and proxies decode `..%2F` before they resolve the path.
    if "." in parts or any(".." in _SEPARATOR.split(part) for part in parts):
        raise data_error(
            f"path: must not contain `.` or `..` segments, got {path[:80]}", field="path"
        )
    return quote(path, safe="/?&=%:@!$'()*+,;~-._")


def _percent_encode(text: str) -> str:
    return quote(text, safe="")


def _check_data_headers(headers: Mapping[str, str]) -> None:
    try:
        check_headers(headers)
    except InvalidConfig as error:
        raise data_error(error.message, field="headers") from None
