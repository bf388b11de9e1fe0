"""Authenticate the callers of an HTTP listener by HMAC signature, shared token or password."""

import base64
import hmac
from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from molecule.component.config import Config
from molecule.component.http.hmac_signatures import ENCODINGS, HASHES, Signature
from molecule.component.http.listener_protocols import RawRequest
from molecule.component.http.request_locations import Location, RequestParts
from molecule.component.spec import Field
from molecule.connectors.http.listener import handshakes
from molecule.model.errors import InvalidConfig, Unauthenticated

PRESETS: Final[Mapping[str, Signature]] = {
    "stripe": Signature(
        "stripe-signature", prefix="v1=", timestamp="stripe-signature", timestamp_prefix="t="
    ),
    "github": Signature("x-hub-signature-256", prefix="sha256="),
    "shopify": Signature("x-shopify-hmac-sha256", encoding="base64"),
    "woocommerce": Signature("x-wc-webhook-signature", encoding="base64"),
    "slack": Signature(
        "x-slack-signature",
        prefix="v0=",
        timestamp="x-slack-request-timestamp",
        signed="v0:{:timestamp}:{body}",
    ),
    "hubspot": Signature(
        "x-hubspot-signature-v3",
        encoding="base64",
        timestamp="x-hubspot-request-timestamp",
        signed="{:method}{:url}{body}{:timestamp}",
        decoded_in_url=":/?@!$'()*,;",
    ),
}
"""The signature schemes of well-known webhook senders."""

FIELDS: Final = {
    "connection": Field.text(
        "For `auth: hmac`, `shared_token` and `basic`: the `data` connection that holds the key, "
        "token or password.",
        required=False,
    ),
    "user": Field.text("For `auth: basic`: the user name.", required=False),
    "token_in": Field.text(
        "For `auth: shared_token`: where the sender puts the token, as `headers.NAME`, "
        "`query.NAME` or `body.FIELD`.",
        required=False,
    ),
    "preset": Field.choice(
        "For `auth: hmac`: the sender whose signature scheme to use, instead of describing it "
        "with `signature` and the related fields.",
        tuple(PRESETS),
        required=False,
    ),
    "signature": Field.text(
        "For `auth: hmac`: the header that holds the signature, such as `x-hub-signature-256`.",
        required=False,
    ),
    "prefix": Field.text(
        "For `auth: hmac`: the text that precedes the signature in the `signature` "
        "header, such as `sha256=`. For `auth: shared_token`: the text that precedes the token.",
        required=False,
    ),
    "algorithm": Field.choice("Hash algorithm of the HMAC signature.", HASHES, default=HASHES[0]),
    "encoding": Field.choice("Encoding of the HMAC signature.", ENCODINGS, default=ENCODINGS[0]),
    "timestamp": Field.text(
        "For `auth: hmac`: the header that holds the signing time, as Unix seconds, Unix "
        "milliseconds or `2026-01-31T12:00:00Z`.",
        required=False,
    ),
    "timestamp_prefix": Field.text(
        "For `auth: hmac`, if the `signature` header also holds the signing time: the text that "
        "precedes the time, such as `t=` in `t=1767225600,v1=SIGNATURE`.",
        required=False,
    ),
    "tolerance": Field.duration(
        "For `auth: hmac`: reject a request if the time in its `timestamp` header "
        "differs from the current time by more than this.",
        default="5m",
    ),
    "signed": Field.text(
        "For `auth: hmac`: the template of the signed content, using `{body}`, `{NAME}` "
        "for a header, `{:timestamp}`, `{:method}`, `{:path}` (with query) and `{:url}`. "
        "Default: the body, preceded by the timestamp and a dot if there is one.",
        required=False,
    ),
    **handshakes.FIELDS,
}
"""The authentication fields of `http.listen`."""
_AUTHORIZATION: Final = "headers.authorization"
_LOCATION_LENGTH_MAX: Final = 256
"""The most that a site's route table can hold."""
_FIELDS_WITH_DEFAULTS: Final = frozenset({"algorithm", "encoding", "tolerance"})
_SCHEME_FIELDS: Final = ("signature", "prefix", "timestamp", "timestamp_prefix", "signed")
_FIELDS_BY_AUTH: Final = {
    "hmac": frozenset({"connection", "preset", *_SCHEME_FIELDS, *handshakes.FIELDS}),
    "shared_token": frozenset({"connection", "token_in", "prefix", *handshakes.FIELDS}),
    "basic": frozenset({"connection", "user"}),
}


class Authenticator(Protocol):
    """A method by which a listener authenticates its callers."""

    def check(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Raise `Unauthenticated` unless the request has valid credentials."""
        ...


def build_authenticator(config: Config) -> Authenticator | None:
    """Return the authenticator that `auth` selects, or None if `auth` needs no key.

    Raises `InvalidConfig` for missing or inapplicable fields.
    """
    auth = config.text("auth")
    applicable = _FIELDS_BY_AUTH.get(auth, frozenset())
    for name in FIELDS:
        if name not in applicable | _FIELDS_WITH_DEFAULTS and config.has(name):
            raise InvalidConfig(f"{name} has no effect with auth: {auth}; remove it")
    if applicable and not config.has("connection"):
        hint = "name a connection of the data connector that holds the key"
        raise InvalidConfig(f"connection is missing: {hint}")
    if auth == "hmac":
        return HmacAuthenticator(config)
    if auth == "shared_token":
        return SharedTokenAuthenticator(config)
    return BasicAuthenticator(config) if auth == "basic" else None


class HmacAuthenticator:
    """Verifies an HMAC over the request body and any headers that `signed` names."""

    def __init__(self, config: Config) -> None:
        self._tolerance_ms = config.duration_ms("tolerance")
        self._signature = _read_scheme(config)

    def check(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Require a recent signature that was made with one of the keys."""
        self._signature.check(request, keys, now_ms=now_ms, tolerance_ms=self._tolerance_ms)


def _read_scheme(config: Config) -> Signature:
    if (preset := config.optional_text("preset")) is not None:
        given = [name for name in _SCHEME_FIELDS if config.has(name)]
        given += [n for n in ("algorithm", "encoding") if config.text(n) != FIELDS[n].default]
        if given:
            raise InvalidConfig(f"{given[0]} is determined by preset: {preset}; remove it")
        return PRESETS[preset]
    return Signature(
        config.optional_text("signature") or "",
        prefix=config.optional_text("prefix") or "",
        algorithm=config.text("algorithm"),
        encoding=config.text("encoding"),
        timestamp=config.optional_text("timestamp") or "",
        timestamp_prefix=config.optional_text("timestamp_prefix") or "",
        signed=config.optional_text("signed") or "",
    )


class SharedTokenAuthenticator:
    """Verifies a token that the sender was given when the webhook was registered."""

    def __init__(self, config: Config) -> None:
        if not config.has("token_in"):
            raise InvalidConfig("token_in is missing: name its place, such as headers.x-token")
        self._name = config.text("token_in")
        self._location = Location.parse(self._name, "token_in")
        self._prefix = (config.optional_text("prefix") or "").encode()
        if len(self._name) > _LOCATION_LENGTH_MAX:
            raise InvalidConfig(f"token_in: may have at most {_LOCATION_LENGTH_MAX} characters")
        is_bearer = self._prefix.lower().startswith(b"bearer ")
        if is_bearer and self._name.lower() == _AUTHORIZATION and config.boolean("via_hub"):
            raise InvalidConfig(
                "via_hub: a hub never passes a bearer token on to a site; have the sender use "
                "another header or prefix, or use `auth: token`"
            )

    def check(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Require one of the keys. In a list of events, each event must have one."""
        del now_ms
        tokens = self._location.values(RequestParts(request))
        if all(token is None for token in tokens):
            raise Unauthenticated(f"send the token in {self._name}", credentials_missing=True)
        for token in tokens:
            sent = token.encode(errors="replace") if isinstance(token, str) else b""
            matches = [hmac.compare_digest(sent, self._prefix + key) for key in keys if key]
            if not any(matches):
                raise Unauthenticated(f"the token in {self._name} does not match")


class BasicAuthenticator:
    """Verifies the user name and password of HTTP Basic authentication."""

    def __init__(self, config: Config) -> None:
        self._user = (config.optional_text("user") or "").encode()
        if not self._user or b":" in self._user:
            raise InvalidConfig("user: auth: basic needs a user name without a colon")

    def check(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Require the right user name and password, without revealing which one was wrong."""
        del now_ms
        scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
        try:
            credentials = base64.b64decode(encoded.strip(), validate=True)
        except ValueError:
            credentials = b""
        matches = [hmac.compare_digest(credentials, self._user + b":" + key) for key in keys]
        if scheme.lower() != "basic" or not any(matches):
            facts = {} if scheme.lower() == "basic" else {"credentials_missing": True}
            raise Unauthenticated(
                "send the user name and password of this listener with Basic authentication",
                **facts,
            )
