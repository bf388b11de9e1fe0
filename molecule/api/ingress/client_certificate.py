"""Name the caller of a listener from the client certificate that the TLS handshake verified."""

import re
import ssl
from collections.abc import Mapping
from typing import Any, Final

from molecule.model.errors import Unauthenticated

SCOPE_KEY: Final = "client_certificate"
"""The ASGI scope key of the verified certificate, in the form of `SSLSocket.getpeercert`."""
_MEMBER_URI: Final = re.compile(r"spiffe://[^/]+/(node|gateway)/[^/]+")
_NAME_KINDS: Final = ("URI", "DNS", "email")


def caller_name(certificate: Mapping[str, Any] | None, *, now_s: float) -> str:
    """Return the common name, or else the first alternative name. Raises `Unauthenticated`."""
    if not certificate:
        raise Unauthenticated(
            "this listener requires a TLS client certificate from a CA in the node's `client_ca`"
        )
    # A connection or a resumed TLS session can outlast the certificate.
    if now_s > ssl.cert_time_to_seconds(certificate["notAfter"]):
        raise Unauthenticated(f"the client certificate expired on {certificate['notAfter']}")
    alternative_names = [
        value for kind, value in certificate.get("subjectAltName", ()) if kind in _NAME_KINDS
    ]
    if any(_MEMBER_URI.fullmatch(name) for name in alternative_names):
        raise Unauthenticated(
            "the certificate of a cluster node cannot call a listener; issue a client certificate"
        )
    common_names = [
        value for part in certificate["subject"] for key, value in part if key == "commonName"
    ]
    name: str = next(iter(common_names or alternative_names), "")
    if not name or not name.isprintable() or len(common_names) > 1:
        raise Unauthenticated(
            "the client certificate must have exactly one common name, or else an alternative name"
        )
    return name
