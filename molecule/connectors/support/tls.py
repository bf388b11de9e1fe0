"""TLS settings of connections and certificate verification of target systems."""

import ssl
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from molecule.component.spec import Field
from molecule.connectors.support.node_files import NODE
from molecule.model.errors import InvalidConfig
from molecule.support import tls_client

FIELDS: Final = {
    "tls": Field.choice(
        "`verify` encrypts and checks the certificate and host name; `off` disables encryption.",
        ("verify", "off"),
        default="verify",
    ),
    "ca": Field.text(
        "Path of a PEM file with trusted CAs. Defaults to the system trust store.", required=False
    ),
}
"""The fields of every connection that is encrypted unless it sets `tls: off`."""
MALFORMED_URL: Final = (
    "cannot be parsed: the port must be a number, and the URL must not contain a password"
)
"""The message for a malformed URL. It omits details, which could reveal part of a password."""


_LOCAL_HOSTS: Final = frozenset({"localhost", "127.0.0.1", "::1"})


def is_remote(address: str) -> bool:
    """Return whether the URL points to a host other than localhost."""
    return (urlsplit(address).hostname or "") not in _LOCAL_HOSTS


def check_ca_path(ca: str | None) -> str | None:
    """Return the path of a `ca` field; raise `InvalidConfig` if it is a node's own file."""
    try:
        return str(NODE.checked(Path(ca))) if ca else ca
    except PermissionError as error:
        raise InvalidConfig(f"ca: {ca} {error.strerror}") from None


def create_context(ca: str | None, *, with_system_cas: bool = False) -> ssl.SSLContext:
    """Return a TLS context that trusts the PEM file `ca`, or else the system trust store.

    With `with_system_cas`, the context trusts both. It verifies the certificate and the host name.
    Blocks while it reads files. Raises `InvalidConfig` if the file is missing or contains no
    certificates.
    """
    path = check_ca_path(ca)
    try:
        return tls_client.create_context(path, with_system_cas=with_system_cas)
    except OSError as error:
        reason = "it contains no PEM certificate" if isinstance(error, ssl.SSLError) else error
        raise InvalidConfig(f"ca: {ca} cannot be read: {reason}") from None
