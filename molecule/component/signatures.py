"""Create and verify HMAC signatures of HTTP requests, for both senders and listeners.

Invariant: secrets are compared in constant time, and error messages reveal nothing about a request
except header names.
"""

import base64
import hmac
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from molecule.component.listening import Came
from molecule.model import instants
from molecule.model.errors import InvalidConfig, Unauthenticated

HASHES: Final = ("sha256", "sha512", "sha1")
_WRITTEN: Final[Mapping[str, Callable[[bytes], str]]] = {
    "hex": bytes.hex,
    "base64": lambda digest: base64.b64encode(digest).decode(),
    "base64url": lambda digest: base64.urlsafe_b64encode(digest).decode().rstrip("="),
}
WRITTEN: Final = tuple(_WRITTEN)
_PART: Final = re.compile(r"\{([^{}]*)\}")
_HEADER: Final = re.compile(r"[a-z0-9!#$%&'*+.^_`|~-]+")
_BODY: Final = "body"
METHOD: Final = ":method"
PATH: Final = ":path"
"""The request path with its query string, as sent. Neither name is a valid header name."""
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
        written: str = WRITTEN[0],
        timestamp: str = "",
        signed: str = "",
    ) -> None:
        """Validate the scheme. Raises `InvalidConfig`.

        `signed` is a template with the placeholders `{body}`, `{HEADER}`, `{:method}` and
        `{:path}`.
        """
        self.header = _header(header, "signature")
        if not self.header:
            raise InvalidConfig(
                "signature is missing: set it to the name of the header that carries the signature"
            )
        if algorithm not in HASHES:
            raise InvalidConfig(f"algorithm: must be one of {', '.join(HASHES)}")
        if written not in WRITTEN:
            raise InvalidConfig(f"written: must be one of {', '.join(WRITTEN)}")
        self.timestamp = _header(timestamp, "timestamp")
        self._prefix = prefix
        self._algorithm = algorithm
        self._written = written
        default = f"{{{self.timestamp}}}.{{body}}" if self.timestamp else "{body}"
        # After the split, literal text is at even indexes and placeholder names are at odd ones.
        self._parts = _PART.split(signed or default)
        self._parts[1::2] = self.names = [name.lower() for name in self._parts[1::2]]
        if self.names.count(_BODY) != 1:
            raise InvalidConfig("signed: must contain {body} exactly once")
        if self.timestamp and self.timestamp not in self.names:
            told = (
                f"must contain {{{self.timestamp}}}; otherwise an attacker could replay a "
                "request with a new timestamp"
            )
            raise InvalidConfig(f"signed: {told}")
        if any(not _HEADER.fullmatch(name) and name not in (METHOD, PATH) for name in self.names):
            told = "must be body, :method, :path or a header name"
            raise InvalidConfig(f"signed: a placeholder in {{ }} {told}")

    def made(self, came: Came, key: bytes) -> str:
        """Return the signature header value.

        Raises `Unauthenticated` if a signed header is absent.
        """
        return self._prefix + self._digest(self._content(came), key)

    def check(self, came: Came, keys: Sequence[bytes], *, now_ms: int, tolerance_ms: int) -> None:
        """Raise `Unauthenticated` unless one of `keys` signed the request within the tolerance."""
        whole = _needed(came, self.header).strip()
        # The prefix itself may contain a space, as in `Authorization: HMAC ...`.
        given = [whole, *whole.split()[:_SIGNATURES_MAX]]
        content = self._content(came)
        wanted = [self._prefix + self._digest(content, key) for key in keys]
        # Compare every pair without short-circuiting, so that timing reveals nothing.
        right = [_same(self._plain(one), self._plain(two)) for one in given for two in wanted]
        if not any(right):
            told = (
                f"the signature in {self.header} does not match this request; check the key "
                "and the signed content"
            )
            raise Unauthenticated(told)
        if self.timestamp and abs(now_ms - _at_ms(came.headers[self.timestamp])) > tolerance_ms:
            raise Unauthenticated(
                f"the timestamp in {self.timestamp} is too far from the current time; sign "
                "the request again"
            )

    def _content(self, came: Came) -> bytes:
        return b"".join(
            part.encode()
            if not place % 2
            else (came.body if part == _BODY else _bytes(_needed(came, part)))
            for place, part in enumerate(self._parts)
        )

    def _digest(self, content: bytes, key: bytes) -> str:
        return _WRITTEN[self._written](hmac.digest(key, content, self._algorithm))

    def _plain(self, text: str) -> bytes:
        """Normalize a signature, because senders differ in hex case and base64 padding."""
        return _bytes(text.lower() if self._written == "hex" else text.rstrip("="))


def _header(name: str, field: str) -> str:
    found = name.lower()
    if found and (not _HEADER.fullmatch(found) or found == _BODY):
        raise InvalidConfig(f"{field}: must be a valid HTTP header name")
    return found


def _needed(came: Came, name: str) -> str:
    found = came.headers.get(name)
    if found is None:
        raise Unauthenticated(f"the header {name} is missing")
    return found


def _bytes(text: str) -> bytes:
    """Return the original bytes of a header value."""
    return text.encode("latin-1", "replace")


def _same(given: bytes, wanted: bytes) -> bool:
    return hmac.compare_digest(given, wanted)


def _at_ms(told: str) -> int:
    """Parse a signature timestamp to epoch milliseconds. Return 0 if it is invalid."""
    text = told.strip()
    if text.isascii() and text.isdigit() and len(text) <= _DIGITS_MAX:
        number = int(text)
        return number * 1000 if number < _SECONDS_MAX else number
    return instants.milliseconds(text) or 0
