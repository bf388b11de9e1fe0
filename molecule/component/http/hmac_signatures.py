"""Create and verify HMAC signatures of HTTP requests, for both senders and listeners.

Invariant: secrets are compared in constant time, and error messages reveal nothing about a request
except header names.
"""

import base64
import hmac
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from molecule.component.http.listener_protocols import RawRequest
from molecule.model import instants
from molecule.model.errors import InvalidConfig, Unauthenticated

HASHES: Final = ("sha256", "sha512", "sha1")
_ENCODERS: Final[Mapping[str, Callable[[bytes], str]]] = {
    "hex": bytes.hex,
    "base64": lambda digest: base64.b64encode(digest).decode(),
    "base64url": lambda digest: base64.urlsafe_b64encode(digest).decode().rstrip("="),
}
ENCODINGS: Final = tuple(_ENCODERS)
_PLACEHOLDER: Final = re.compile(r"\{([^{}]*)\}")
_HEADER: Final = re.compile(r"[a-z0-9!#$%&'*+.^_`|~-]+")
_BODY: Final = "body"
METHOD: Final = ":method"
PATH: Final = ":path"
"""The placeholder for the request path with its query string, as sent. Like `:method`, it cannot
collide with a header name.
"""
URL: Final = ":url"
TIMESTAMP: Final = ":timestamp"
_ITEM_SEPARATOR: Final = re.compile(r"[,;\s]+")
_SIGNATURES_MAX: Final = 8
"""The maximum signatures in one header. During key rotation, some senders include one per key."""
_DIGITS_MAX: Final = 16
_SECONDS_MAX: Final = 100_000_000_000
"""Larger timestamps are read as milliseconds. As seconds they would be after the year 5138."""


class Signature:
    """A signature scheme: the header, the encoding and the parts of a request that are signed."""

    def __init__(
        self,
        header: str,
        *,
        prefix: str = "",
        algorithm: str = HASHES[0],
        encoding: str = ENCODINGS[0],
        timestamp: str = "",
        timestamp_prefix: str = "",
        signed: str = "",
        decoded_in_url: str = "",
    ) -> None:
        """Validate the scheme. Raises `InvalidConfig`.

        `signed` is a template with the placeholders `{body}`, `{HEADER}`, `{:timestamp}`,
        `{:method}`, `{:path}` and `{:url}`. With `timestamp_prefix`, the timestamp is an item of
        the signature header. The characters of `decoded_in_url` are signed without their
        percent-encoding.
        """
        self.header = _validate_header_name(header, "signature")
        if not self.header:
            raise InvalidConfig(
                "signature is missing: set it to the name of the header that carries the signature"
            )
        if algorithm not in HASHES:
            raise InvalidConfig(f"algorithm: must be one of {', '.join(HASHES)}")
        if encoding not in ENCODINGS:
            raise InvalidConfig(f"encoding: must be one of {', '.join(ENCODINGS)}")
        self.timestamp = _validate_header_name(timestamp, "timestamp")
        if timestamp_prefix:
            if self.timestamp not in ("", self.header):
                raise InvalidConfig(
                    "timestamp_prefix: finds the time in the signature header; remove timestamp"
                )
            self.timestamp = self.header
        elif self.timestamp == self.header:
            raise InvalidConfig(
                "timestamp_prefix is missing: set it to the text that precedes the timestamp in "
                f"{self.header}, such as t="
            )
        self._timestamp_prefix = timestamp_prefix
        self._decoded_in_url = decoded_in_url
        self._prefix = prefix
        self._algorithm = algorithm
        self._encoding = encoding
        default = f"{{{self.timestamp}}}.{{body}}" if self.timestamp else "{body}"
        # After the split, literal text is at even indexes and placeholder names are at odd ones.
        self._parts = _PLACEHOLDER.split(signed or default)
        names = [name.lower() for name in self._parts[1::2]]
        if TIMESTAMP in names and not self.timestamp:
            raise InvalidConfig(f"signed: {{{TIMESTAMP}}} needs timestamp or timestamp_prefix")
        self.names = [self.timestamp if name == TIMESTAMP else name for name in names]
        self._parts[1::2] = self.names
        if self.names.count(_BODY) != 1:
            raise InvalidConfig("signed: must contain {body} exactly once")
        if self.timestamp and self.timestamp not in self.names:
            message = (
                f"must contain {{{self.timestamp}}}; otherwise an attacker could replay a "
                "request with a new timestamp"
            )
            raise InvalidConfig(f"signed: {message}")
        if any(not _HEADER.fullmatch(name) for name in set(self.names) - {METHOD, PATH, URL}):
            message = "must be body, :timestamp, :method, :path, :url or a header name"
            raise InvalidConfig(f"signed: a placeholder in {{ }} {message}")

    def sign(self, request: RawRequest, key: bytes) -> str:
        """Return the signature header value.

        Raises `Unauthenticated` if a signed header is absent.
        """
        return self._prefix + self._digest(self._content(request), key)

    def headers(self, request: RawRequest, key: bytes, *, now_s: int) -> dict[str, str]:
        """Return the signature and timestamp headers of a request that is sent at `now_s`."""
        headers = {self.timestamp: f"{self._timestamp_prefix}{now_s}"} if self.timestamp else {}
        signature = self.sign(RawRequest({**request.headers, **headers}, request.body), key)
        if self._timestamp_prefix:
            signature = f"{headers[self.header]},{signature}"
        return {**headers, self.header: signature}

    def check(
        self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int, tolerance_ms: int
    ) -> None:
        """Raise `Unauthenticated` unless one of `keys` signed the request within the tolerance."""
        if self.header not in request.headers:
            raise Unauthenticated(f"the header {self.header} is missing", credentials_missing=True)
        header_value = request.headers[self.header].strip()
        # The prefix itself may contain a space, as in `Authorization: HMAC ...`.
        candidates = [header_value, *header_value.split()[:_SIGNATURES_MAX]]
        if self._timestamp_prefix:
            items = _ITEM_SEPARATOR.split(header_value)
            candidates = [item for item in items if item.startswith(self._prefix)][:_SIGNATURES_MAX]
        content = self._content(request)
        expected = [self._prefix + self._digest(content, key) for key in keys]
        # Compare every pair without short-circuiting, so that timing reveals nothing.
        matches = [
            _same(self._normalize(candidate), self._normalize(signature))
            for candidate in candidates
            for signature in expected
        ]
        if not any(matches):
            message = (
                f"the signature in {self.header} does not match this request; check the key "
                "and the signed content"
            )
            if URL in self.names:
                message += ", and behind a reverse proxy the connection's public_url"
            raise Unauthenticated(message)
        if (
            self.timestamp
            and abs(now_ms - _parse_timestamp_ms(self._value(request, self.timestamp)))
            > tolerance_ms
        ):
            raise Unauthenticated(
                f"the timestamp in {self.timestamp} is too far from the current time; sign "
                "the request again"
            )

    def _content(self, request: RawRequest) -> bytes:
        return b"".join(
            part.encode()
            if not index % 2
            else (request.body if part == _BODY else _bytes(self._value(request, part)))
            for index, part in enumerate(self._parts)
        )

    def _value(self, request: RawRequest, name: str) -> str:
        """Return the text that a placeholder stands for."""
        if name == URL:
            url = _public_url(request)
            for character in self._decoded_in_url:
                url = url.replace(f"%{ord(character):02X}", character)
            return url
        value = _required_header(request, name)
        if name != self.timestamp or not self._timestamp_prefix:
            return value
        for item in _ITEM_SEPARATOR.split(value):
            if item.startswith(self._timestamp_prefix):
                return item.removeprefix(self._timestamp_prefix)
        raise Unauthenticated(f"the header {name} has no timestamp ({self._timestamp_prefix})")

    def _digest(self, content: bytes, key: bytes) -> str:
        return _ENCODERS[self._encoding](hmac.digest(key, content, self._algorithm))

    def _normalize(self, text: str) -> bytes:
        """Normalize a signature, because senders differ in hex case and base64 padding."""
        return _bytes(text.lower() if self._encoding == "hex" else text.rstrip("="))


def _validate_header_name(name: str, field: str) -> str:
    lowercase = name.lower()
    if lowercase and (not _HEADER.fullmatch(lowercase) or lowercase == _BODY):
        raise InvalidConfig(f"{field}: must be a valid HTTP header name")
    return lowercase


def _required_header(request: RawRequest, name: str) -> str:
    value = request.headers.get(name)
    if value is None:
        raise Unauthenticated(f"the header {name} is missing")
    return value


def _public_url(request: RawRequest) -> str:
    """Return the URL that the caller requested."""
    path = _required_header(request, PATH)
    if not request.public_url:
        return f"https://{_required_header(request, 'host')}{path}"
    return request.public_url + re.sub(r"^(/sites/[^/]+)?/in/[^/?]*", "", path)


def _bytes(text: str) -> bytes:
    """Return the original bytes of a header value."""
    return text.encode("latin-1", "replace")


def _same(actual: bytes, expected: bytes) -> bool:
    return hmac.compare_digest(actual, expected)


def _parse_timestamp_ms(header_value: str) -> int:
    """Parse a signature timestamp to epoch milliseconds. Return 0 if it is invalid."""
    text = header_value.strip()
    if text.isascii() and text.isdigit() and len(text) <= _DIGITS_MAX:
        number = int(text)
        return number * 1000 if number < _SECONDS_MAX else number
    return instants.milliseconds(text) or 0
