"""The SOAP headers that change with each attempt: WS-Addressing and WS-Security."""

import base64
import hashlib
import os
import uuid
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from molecule.formats.xml.names import import_etree

_ADDRESSING: Final = "http://www.w3.org/2005/08/addressing"
_WSS: Final = "http://docs.oasis-open.org/wss/2004/01/oasis-200401-wss-"
_WSSE: Final = f"{_WSS}wssecurity-secext-1.0.xsd"
_WSU: Final = f"{_WSS}wssecurity-utility-1.0.xsd"
_NONCE_BYTES: Final = 16


def header_of(envelope: Any) -> Any:
    """Return the envelope's `Header`, which is added if it is missing."""
    tag = envelope.tag.removesuffix("Envelope") + "Header"
    if envelope.find(tag) is None:
        envelope.insert(0, import_etree().Element(tag))
    return envelope.find(tag)


def add_addressing(envelope: Any, action: str, address: str) -> None:
    """Add the WS-Addressing headers."""
    values = {"Action": action, "MessageID": uuid.uuid4().urn, "To": address}
    for name, text in values.items():
        _add(header_of(envelope), "wsa", _ADDRESSING, name, text)


def add_timestamp(envelope: Any, now: datetime, lifetime: timedelta) -> None:
    """Add a `wsu:Timestamp`. Some services require it to precede the username token."""
    timestamp = _add(_security(envelope), "wsu", _WSU, "Timestamp")
    timestamp.set(f"{{{_WSU}}}Id", "Timestamp")
    _add(timestamp, "wsu", _WSU, "Created", _format(now))
    _add(timestamp, "wsu", _WSU, "Expires", _format(now + lifetime))


def add_username_token(
    envelope: Any, now: datetime, user: str, password: str, *, is_digest: bool
) -> None:
    """Add a `wsse:UsernameToken`."""
    token = _add(_security(envelope), "wsse", _WSSE, "UsernameToken")
    _add(token, "wsse", _WSSE, "Username", user)
    nonce, created = os.urandom(_NONCE_BYTES), _format(now)
    if is_digest:
        digest = hashlib.sha1(nonce + (created + password).encode())  # noqa: S324  # as specified
        password = base64.b64encode(digest.digest()).decode()
    kind = "PasswordDigest" if is_digest else "PasswordText"
    element = _add(token, "wsse", _WSSE, "Password", password)
    element.set("Type", f"{_WSS}username-token-profile-1.0#{kind}")
    if is_digest:
        element = _add(token, "wsse", _WSSE, "Nonce", base64.b64encode(nonce).decode())
        element.set("EncodingType", f"{_WSS}soap-message-security-1.0#Base64Binary")
        _add(token, "wsu", _WSU, "Created", created)


def _security(envelope: Any) -> Any:
    header = header_of(envelope)
    security = header.find(f"{{{_WSSE}}}Security")
    return _add(header, "wsse", _WSSE, "Security") if security is None else security


def _add(parent: Any, prefix: str, namespace: str, name: str, text: str | None = None) -> Any:
    element = import_etree().SubElement(parent, f"{{{namespace}}}{name}", nsmap={prefix: namespace})
    element.text = text
    return element


def _format(moment: datetime) -> str:
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
