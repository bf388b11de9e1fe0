"""Recognise the requests with which a sender tests a webhook's URL. They start no execution."""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import HEADER_LENGTH_MAX, is_valid_response_header
from molecule.component.http.request_locations import Location, RequestParts
from molecule.component.spec import Field
from molecule.model.errors import InvalidConfig

FIELDS: Final = {
    "handshake": Field.any(
        "For `auth: hmac` and `auth: shared_token`: how to recognise and answer the sender's "
        "[challenge](../connectors/http.md#webhook-handshakes), with `match`, `echo`, `header` "
        "and `authenticate`."
    ),
    "ping": Field.text(
        "For `auth: hmac` and `auth: shared_token`: regular expression for the whole body of a "
        "test request without credentials, which gets a 200 and starts no execution.",
        required=False,
    ),
}
_KEYS: Final = ("match", "echo", "header", "authenticate")
_PRESET_PINGS: Final = {"woocommerce": r"webhook_id=\d{1,20}"}
_PING_BYTES_MAX: Final = 1_024
"""Any caller can make a worker evaluate the pattern."""


class Ping:
    """The unauthenticated test request of a sender, if it has one."""

    def __init__(self, config: Config) -> None:
        preset = config.optional_text("preset") or ""
        source = config.optional_text("ping") if config.has("ping") else _PRESET_PINGS.get(preset)
        try:
            self._pattern = None if source is None else re.compile(source.encode())
        except re.error as error:
            raise InvalidConfig(f"ping: is not a regular expression: {error}") from None

    def matches(self, body: bytes) -> bool:
        """Return whether a request without credentials is the ping."""
        if self._pattern is None or len(body) > _PING_BYTES_MAX:
            return False
        return self._pattern.fullmatch(body) is not None


class Handshake:
    """A sender's challenge, and the response that it expects."""

    def __init__(self, written: Any) -> None:
        if not isinstance(written, Mapping) or set(written) - set(_KEYS):
            raise InvalidConfig(f"handshake: must be a map with the fields {', '.join(_KEYS)}")
        match = written.get("match", {})
        if not isinstance(match, Mapping):
            raise InvalidConfig("handshake.match: must be a map, such as {body.type: challenge}")
        self._match = [(Location.parse(at, "handshake.match"), one) for at, one in match.items()]
        if any(at.part != "body" and not isinstance(one, str | None) for at, one in self._match):
            raise InvalidConfig("handshake.match: put the value of a parameter or header in quotes")
        echo = written.get("echo")
        self._echo = None if echo is None else Location.parse(echo, "handshake.echo")
        if not self._match and self._echo is None:
            raise InvalidConfig("handshake: needs `match` or `echo`, or it would take every event")
        self._header = str(written.get("header", "")).lower()
        if self._header and not (self._echo and is_valid_response_header(self._header, "")):
            raise InvalidConfig("handshake.header: must be a header's name, and requires `echo`")
        self.authenticates = written.get("authenticate", True)
        if not isinstance(self.authenticates, bool):
            raise InvalidConfig("handshake.authenticate: must be true or false")

    def answer(self, request: RequestParts) -> Answer | None:
        """Return the response to a challenge, or None for any other request."""
        if any(found != one for at, one in self._match for found in at.values(request)):
            return None
        if self._echo is None:
            return Answer(200, (), b"")
        challenge = self._echo.values(request)[0]
        if not (isinstance(challenge, str) and challenge.isascii() and challenge.isprintable()):
            return None
        if not 0 < len(challenge) <= HEADER_LENGTH_MAX:
            return None
        if self._header:
            return Answer(200, ((self._header, challenge),), b"")
        return Answer(200, (), challenge.encode())
