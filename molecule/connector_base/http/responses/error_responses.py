"""Turn an unsuccessful response into a `StepError` with its class, message and `$error` fields."""

import html
import re
import time
from collections.abc import Iterator, Mapping
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import Any, Final

from molecule.component.contract import Request
from molecule.connector_base.http.authentication import challenges
from molecule.connector_base.http.messages import HttpSender
from molecule.connector_base.http.responses import web_pages
from molecule.connector_base.http.responses.response_bodies import decode_text, parse_body
from molecule.connector_base.http.simple_requests import SAFE_METHODS
from molecule.expression.expression import NOTHING, Expression
from molecule.expression.names import Names
from molecule.formats.http.content_types import ContentType
from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

ERROR_BYTES_MAX: Final = 256 * 1024
"""The largest body that `$error` holds in full. Checkpoints and dead letters store `$error`."""
BODY_ERROR: Final = "error_in_body"
"""The code of a refusal that has a success status."""
_FORBIDDEN: Final = 403
_TOO_MANY_REQUESTS: Final = 429
_UNAVAILABLE: Final = 503
_REQUEST_TIMEOUT: Final = 408
"""The request arrived too slowly, or, for some services, its processing was abandoned."""
_REFUSALS: Final = frozenset(range(400, 500)) - {_REQUEST_TIMEOUT, HTTPStatus.CONFLICT}
_RETRY_HEADERS: Final = ("stripe-should-retry", "x-should-retry")
_NOT_ATTEMPTED: Final = frozenset({501, 505})
"""The 5xx statuses that mean the server did not attempt the request."""
_AMBIGUOUS_REDIRECTS: Final = frozenset({301, 302, 303})
"""Redirects that servers send both after performing a write and instead of performing it."""
_SUMMARY_LENGTH_MAX: Final = 400
_DEPTH_MAX: Final = 64
"""JSON that is nested more deeply stays text, so that a checkpoint can always encode it."""
_SECONDS_LENGTH: Final = 9
_HEADER_LENGTH_MAX: Final = 8 * 1024
_MESSAGE_KEYS: Final = frozenset(
    {"code", "description", "detail", "error", "errorcode", "errordescription", "errormessage"}
    | {"errormessages", "errors", "message", "msg", "reason", "title"}
)
_SOAP_FAULT: Final = re.compile(r"<(?:[\w.-]{1,40}:)?Fault[\s>]")
_SIGN_IN_STATUSES: Final = (HTTPStatus.OK, HTTPStatus.NON_AUTHORITATIVE_INFORMATION)
_CDATA: Final = re.compile(r"<!\[CDATA\[|\]\]>")
_MARKUP: Final = re.compile(r"<(script|style)\b.*?(?:</\1>|\Z)|<[^<>]*>", re.DOTALL | re.IGNORECASE)


def client_status_error(
    client: HttpSender,
    request: Request,
    status: int,
    headers: Mapping[str, str],
    content: bytes | None,
) -> StepError:
    """Return the `status_error` for a response, by the settings of the client that received it."""
    return status_error(
        request,
        status,
        headers,
        content or b"",
        treat_503_as_definite=client.treat_503_as_definite,
        bytes_max=client.response_bytes_max,
        login_rejected=rejects_password(client, status),
        refused_if=client.refused_if if status == HTTPStatus.INTERNAL_SERVER_ERROR else None,
    )


def rejects_password(client: HttpSender, status: int) -> bool:
    """Return whether repeating a request with this status could lock the connection's account."""
    return status == HTTPStatus.UNAUTHORIZED and client.sends_password


def status_error(
    request: Request,
    status: int,
    headers: Mapping[str, str],
    content: bytes,
    *,
    treat_503_as_definite: bool = False,
    bytes_max: int = ERROR_BYTES_MAX,
    login_rejected: bool = False,
    refused_if: Expression | None = None,
) -> StepError:
    """Return the `StepError` for an unsuccessful HTTP status.

    With `treat_503_as_definite`, a 503 response to a write is taken as proof that nothing happened,
    even without a `Retry-After` header. Content beyond `bytes_max` counts as cut off. A body for
    which `refused_if` holds is a definite refusal.
    """
    is_write = request.body["method"] not in SAFE_METHODS
    # A proxy also returns 503 if the target received the request and then disconnected. A
    # `Retry-After` header shows that the responder rejected the request itself.
    is_definite = treat_503_as_definite or not is_write or "retry-after" in headers
    # Some APIs, such as GitHub's, throttle with 403.
    is_throttled = status == _TOO_MANY_REQUESTS or (
        status == _FORBIDDEN and "retry-after" in headers
    )
    # The engine judges a 409 itself, because an earlier try of the request may still be running.
    is_invited = status in _REFUSALS and "true" in map(headers.get, _RETRY_HEADERS)
    if is_throttled or is_invited or (status == _UNAVAILABLE and is_definite):
        error_class = ErrorClass.TRANSIENT_DEFINITE
    elif (
        status == _REQUEST_TIMEOUT
        or (status >= 500 and status not in _NOT_ATTEMPTED)
        or (is_write and status in _AMBIGUOUS_REDIRECTS)
    ):
        error_class = ErrorClass.TRANSIENT_UNKNOWN
    else:
        error_class = ErrorClass.PERMANENT
    details = _details(status, headers, content, min(bytes_max, ERROR_BYTES_MAX))
    if refused_if is not None and _holds(refused_if, details["body"]):
        error_class = ErrorClass.PERMANENT
    offers = headers.get("www-authenticate", "") if status == HTTPStatus.UNAUTHORIZED else ""
    return StepError(
        f"{request.target} -> {status} {summarize(details['body'])}".rstrip()
        + challenges.describe(offers),
        error_class=error_class,
        error_code=BODY_ERROR if status in range(200, 300) else f"http_{status}",
        status=status,
        response=details,
        retry_after_ms=retry_after_ms(headers),
        **({"login_rejected": True} if login_rejected else {}),
    )


def _holds(condition: Expression, body: Any) -> bool:
    try:
        value = condition.of(body, {}, Names(now_ms=time.time_ns() // 1_000_000))
    except StepError:
        return False  # The body may be the page of a proxy, which proves nothing.
    return value is not NOTHING and bool(value)


def check_not_web_page(target: str, status: int, content: bytes) -> None:
    """Raise `StepError` if a write to a JSON API got a web page, such as a gateway's sign-in."""
    if status in _SIGN_IN_STATUSES and web_pages.is_web_page(content):
        raise StepError(
            f"{target} -> {status}, but the response is a web page and does not confirm the write; "
            "check the connection's `base_url` and `auth`",
            error_class=ErrorClass.TRANSIENT_UNKNOWN,
            error_code="unreadable_response",
        )


def retry_after_ms(headers: Mapping[str, str]) -> int:
    """Return the `Retry-After` delay; a date is compared with the server's `Date` header."""
    retry_after = headers.get("retry-after", "").strip()
    if retry_after.isascii() and retry_after.isdecimal():
        return int(retry_after[:_SECONDS_LENGTH]) * 1_000
    try:
        until, now = (
            parsedate_to_datetime(text) for text in (retry_after, headers.get("date", ""))
        )
        return max(0, round((until - now).total_seconds() * 1_000))
    except ValueError, TypeError:  # One of the headers is missing or malformed.
        return 0


def _details(
    status: int, headers: Mapping[str, str], content: bytes, bytes_max: int
) -> dict[str, Any]:
    """Return the fields of `$error` that describe the response. The body is JSON or text."""
    declared = ContentType.parse(headers.get("content-type", ""))
    is_truncated = len(content) > bytes_max
    if declared.is_json and not is_truncated:
        body = parse_body(content, headers, strict=False)
    else:
        body = decode_text(content[:bytes_max], declared, strict=False) or None
    if _is_too_deep(body, _DEPTH_MAX):
        body = decode_text(content, declared, strict=False)
    # A session cookie is a secret, and operators read errors.
    kept = {
        name: value[:_HEADER_LENGTH_MAX] for name, value in headers.items() if name != "set-cookie"
    }
    return {"status": status, "headers": kept, "body": body, "truncated": is_truncated}


def _is_too_deep(value: Any, levels: int) -> bool:
    if not isinstance(value, dict | list):
        return False
    items = value.values() if isinstance(value, dict) else value
    return levels == 0 or any(_is_too_deep(item, levels - 1) for item in items)


def summarize(body: Any) -> str:
    """Return the part of an error body that is most likely to explain the error, on one line."""
    if body is None:
        return ""
    if not isinstance(body, str):
        text = payload.encode_value(body, in_order=True).decode()
        if len(text) > _SUMMARY_LENGTH_MAX:
            text = "; ".join(dict.fromkeys(_messages(body, ""))) or text
    elif body.lstrip().startswith("<"):
        fault = _SOAP_FAULT.search(body)
        text = html.unescape(
            _MARKUP.sub(" ", _CDATA.sub("", body[fault.start() if fault else 0 :]))
        )
        text = text.strip() or body
    else:
        text = body
    return " ".join(text.split())[:_SUMMARY_LENGTH_MAX]


def _messages(value: Any, key: str) -> Iterator[str]:
    """Yield the strings under keys that usually hold an error's reason, outermost first."""
    if isinstance(value, dict):
        for name in sorted(value, key=lambda name: isinstance(value[name], dict | list)):
            yield from _messages(value[name], name.lower().replace("_", ""))
    elif isinstance(value, list):
        for item in value:
            yield from _messages(item, key)
    elif isinstance(value, str) and key in _MESSAGE_KEYS:
        yield value
