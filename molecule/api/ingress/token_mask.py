"""Replace a listener's shared token in a request, so that the token is never stored.

Invariant: the token is found as the worker finds it, and the rest of a body keeps its bytes.
"""

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import quote, unquote_plus

import orjson

from molecule.component.http.listener_protocols import RawRequest
from molecule.component.http.request_locations import Location, RequestParts

MASK: Final = "[redacted]"

_STRING: Final = rb'"(?:[^"\\]++|\\.)*+"'
_STRING_OR_FIELD: Final = re.compile(rb"(%s)(?:(\s*:\s*)(%s))?" % (_STRING, _STRING))
_FORM_FIELD: Final = re.compile(r"(?:^|(?<=&))([^&=]*+)=[^&]*")
_URL_PARAMETER: Final = re.compile(r"(?<=[?&])([^?&=]*+)=[^&\s]*")


def mask(
    token_in: str, headers: Mapping[str, str], query: Mapping[str, Any], body: bytes
) -> tuple[dict[str, str], dict[str, Any], bytes]:
    """Return the headers, the query and the body without the token at `token_in`."""
    location, headers, query = Location.parse(token_in, "token_in"), dict(headers), dict(query)
    name = location.names[-1]
    if location.part == "body":
        body = _mask_body(location, RawRequest(headers, body))
    elif location.part == "headers" and name in headers:
        headers[name] = MASK
    elif location.part == "query" and name in query:
        query[name] = MASK
        # Some proxies repeat the URL in a header, such as `X-Original-URL`.
        headers = {key: _mask_fields(_URL_PARAMETER, text, name) for key, text in headers.items()}
    return headers, query, body


def _mask_body(location: Location, request: RawRequest) -> bytes:
    parts, name = RequestParts(request), location.names[-1]
    tokens = {token for token in location.values(parts) if isinstance(token, str)}
    if not tokens:
        return request.body
    if parts.is_form:
        text = request.body.decode(errors="surrogateescape")
        return _mask_fields(_FORM_FIELD, text, name).encode(errors="surrogateescape")

    def replace(match: re.Match[bytes]) -> bytes:
        # Strings are compared after decoding, because a sender may escape any character.
        if match[3] and orjson.loads(match[1]) == name and orjson.loads(match[3]) in tokens:
            return match[1] + match[2] + orjson.dumps(MASK)
        return match[0]

    return _STRING_OR_FIELD.sub(replace, request.body)


def _mask_fields(field: re.Pattern[str], text: str, name: str) -> str:
    def replace(match: re.Match[str]) -> str:
        is_token = unquote_plus(match[1].removeprefix("\ufeff")) == name
        return f"{match[1]}={quote(MASK)}" if is_token else match[0]

    return field.sub(replace, text)
