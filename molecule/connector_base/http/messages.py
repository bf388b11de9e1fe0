"""Build the path, query string and headers of a request."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol
from urllib.parse import quote, unquote, unquote_plus, urlencode

from molecule.component.config import Config
from molecule.component.contract import CallContext, Request
from molecule.component.spec import Field
from molecule.connector_base.http.header_checks import check_headers
from molecule.connector_base.http.parameters import joined_values, query_pairs
from molecule.expression.expression import Expression, data_error
from molecule.expression.names import Names
from molecule.expression.places import ENCODED_URL, HEADER, QUERY, URL_PATH, within
from molecule.formats.http.body_encoding import shared_type
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

REQUEST_HEAD_FIELDS: Final = {
    "path": Field.template(
        "Request path, relative to `base_url`. Substituted values are percent-encoded.", default="/"
    ),
    "query": Field.template(
        "Query parameters by name. A list repeats its parameter, and a null is left out.",
        default={},
    ),
    "headers": Field.template(
        "Request headers by name. Commas join a list, and a null is left out.", default={}
    ).with_effect_key("Idempotency-Key"),
}
"""The fields that `RequestHead` reads."""
_PLAIN_PATH: Final = re.compile(r"/[A-Za-z0-9/_-]*")
_SEPARATOR: Final = re.compile(r"[/\\]")


class HttpSender(Protocol):
    """The part of `Http` that is needed by the modules that the connector itself imports."""

    base_url: str
    content_type: str
    response_bytes_max: int
    treat_503_as_definite: bool
    sends_password: bool
    refused_if: Expression | None

    async def send(
        self, body: Mapping[str, Any], call: CallContext
    ) -> tuple[int, dict[str, str], bytes | None]:
        """Send a request, and return the response's status, headers and body."""
        ...

    def redact_token(self, content: bytes) -> bytes:
        """Remove access tokens and cookies from a body."""
        ...

    def redact_headers(self, headers: Mapping[str, str]) -> dict[str, str]:
        """Remove access tokens and cookies from headers."""
        ...


class RequestHead:
    """Renders the path, query string and headers of a request from their templates."""

    def __init__(self, config: Config, *, encodes_path: bool = True) -> None:
        self._encodes_path = encodes_path
        self._path = within(config.template("path"), URL_PATH if encodes_path else ENCODED_URL)
        self._query = within(config.template("query"), QUERY)
        self._headers = within(config.template("headers"), HEADER)
        # Without expressions, the first valid result holds for every document.
        self._fixed_query: list[tuple[str, str]] | None = None
        self._fixed_headers: dict[str, str] | None = None
        if encodes_path and self._path.fixed and not str(self._path.shape).startswith("/"):
            raise InvalidConfig("path: must start with /")

    def path(self, document: Document, names: Names) -> str:
        """Return the percent-encoded path, including the query string."""
        path = self._path.text(document, names)
        is_base_url = not self._encodes_path and path[:1] in {"", "?"}
        path = sanitize_path(f"/{path}")[1:] if is_base_url else sanitize_path(path)
        if (query := self._fixed_query) is None:
            query = query_pairs(self._query, document, names)
            if self._query.fixed:
                self._fixed_query = query
        return with_query(path, query)

    def headers(self, document: Document, names: Names) -> dict[str, str]:
        """Return the headers; raise a data error if one is invalid or would inject another."""
        if self._fixed_headers is not None:
            return dict(self._fixed_headers)
        headers = joined_values(self._headers, document, names)
        check_data_headers(headers)
        if self._headers.fixed:
            self._fixed_headers = dict(headers)
        return headers

    def with_connection_type(self, request: Request, client: HttpSender) -> Request:
        """Give a body the connection's `Content-Type`, unless the step has its own."""
        body, shape = request.body, self._headers.shape
        default = body["headers"].get("Content-Type")
        if not (default and client.content_type and isinstance(shape, dict)):
            return request
        if "content-type" in map(str.lower, shape):
            return request
        content_type = shared_type(default, client.content_type)
        headers = {**body["headers"], "Content-Type": content_type}
        return Request(request.target, {**body, "headers": headers})


def with_query(path: str, query: Mapping[str, str] | Sequence[tuple[str, str]]) -> str:
    """Return `path` with the query parameters appended."""
    if not query:
        return path
    encoded = urlencode(query, quote_via=quote)
    return f"{path}{'&' if '?' in path else '?'}{encoded}"


def with_default_query(path: str, defaults: Mapping[str, str]) -> str:
    """Append the parameters that `path` lacks. A next-page link may already have them."""
    present = {unquote_plus(pair.partition("=")[0]) for pair in path.partition("?")[2].split("&")}
    return with_query(path, [pair for pair in defaults.items() if pair[0] not in present])


def sanitize_path(path: str) -> str:
    """Percent-encode unsafe characters; raise a data error for path traversal."""
    if _PLAIN_PATH.fullmatch(path):
        return path
    if not path.startswith("/"):
        raise data_error(f"path: must start with /, got {path[:80]}", field="path")
    parts = [unquote(part) for part in path.partition("?")[0].split("/")]
    # Many servers and proxies decode `..%2F` before they resolve the path.
    if "." in parts or any(".." in _SEPARATOR.split(part) for part in parts):
        raise data_error(
            f"path: must not contain `.` or `..` segments, got {path[:80]}", field="path"
        )
    return quote(path, safe="/?&=%:@!$'()*+,;~-._")


def check_data_headers(headers: Mapping[str, str]) -> None:
    """Raise a data error if a header is invalid or would inject another."""
    try:
        check_headers(headers)
    except InvalidConfig as error:
        raise data_error(error.message, field="headers") from None


def without_entries(request: Request, *names: str) -> Request:
    """Return a request whose body, which is a map, lacks these entries."""
    body = {name: value for name, value in request.body.items() if name not in names}
    return Request(request.target, body)
