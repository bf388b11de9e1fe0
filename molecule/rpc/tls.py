"""Provide mutual TLS 1.3 for gRPC: this node's credentials and peer verification.

Certificates can be replaced while servers run, without interrupting open streams.

Invariant: a call reaches a handler only if it comes from a verified member of this cluster over TLS
1.3.
"""

import asyncio
import socket
import ssl
import threading
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

import grpc
from cryptography import x509

from molecule.model.errors import Forbidden, InvalidConfig, Unavailable
from molecule.rpc import identity as identities
from molecule.rpc.identity import Identity
from molecule.rpc.pki.certificates import Credentials

_PROBE_S: Final = 5.0
_VERSION: Final = b"TLSv1.3"
_SEEN_MAX: Final = 1_000
"""The number of peer certificates remembered. It is limited because new pod names keep
appearing.
"""

Admit = Callable[[Identity], str | None]
"""Returns why a member may not call, or None. It runs on every call, so it must be cheap."""


def admit_all(_: Identity) -> str | None:
    """Admit every member with a certificate signed by the cluster's CA."""
    return None


class LiveCredentials:
    """A node's current certificate and trusted CAs. Any thread may call `replace`."""

    def __init__(self, credentials: Credentials) -> None:
        self._lock = threading.Lock()
        self._current = credentials
        self.seen: dict[str, bytes] = {}
        """The PEM certificate that each node presented in its last call to this node. A worker
        node's certificate can be learned in no other way.
        """

    @property
    def current(self) -> Credentials:
        """The current credentials."""
        with self._lock:
            return self._current

    def replace(self, credentials: Credentials) -> None:
        """Use `credentials` for future handshakes. Existing connections are unaffected."""
        if credentials.identity != self.current.identity:
            raise InvalidConfig(
                f"the new certificate identifies {credentials.identity.uri}, but this "
                f"node is {self.current.identity.uri}"
            )
        with self._lock:
            self._current = credentials

    def for_server(self) -> Any:
        """Return server credentials that track `replace` and require a client certificate."""
        served = self.current

        # A gRPC thread calls this on every handshake, so it must not do I/O.
        def changed() -> Any:
            nonlocal served
            current = self.current
            if current is served:
                return None
            served = current
            return _server_configuration(current)

        return grpc.dynamic_ssl_server_credentials(
            _server_configuration(served), changed, require_client_authentication=True
        )

    def for_channel(self) -> Any:
        """Return credentials for a new channel. Existing channels keep their old credentials."""
        current = self.current
        return grpc.ssl_channel_credentials(
            current.ca_pem, current.key_pem, current.certificate_pem
        )


def _server_configuration(credentials: Credentials) -> Any:
    return grpc.ssl_server_certificate_configuration(
        [(credentials.key_pem, credentials.certificate_pem)], root_certificates=credentials.ca_pem
    )


def authenticate_peer(
    context: Any, *, cluster: str, admit: Admit, seen: dict[str, bytes] | None = None
) -> Identity:
    """Return the identity of the calling node, or raise `Forbidden` with the reason.

    The caller's certificate is recorded in `seen` under its name.
    """
    auth = context.auth_context()
    version = _single_value(auth.get("ssl_tls_version"))
    if version != _VERSION:
        raise Forbidden(
            f"the connection uses {version.decode() or 'no TLS'}, but TLS 1.3 is required"
        )
    identity = identities.parse(_single_value(auth.get("peer_spiffe_id")).decode(errors="replace"))
    if identity.cluster != cluster:
        raise Forbidden(f"{identity.uri} is not a member of cluster {cluster!r}")
    if identity.role != identities.NODE:
        raise Forbidden(f"{identity.uri} is not a node")
    if certificate_pem := _single_value(auth.get("x509_pem_cert")):
        identity = replace(identity, valid_from_ms=valid_from_ms(certificate_pem))
    if (reason := admit(identity)) is not None:
        raise Forbidden(f"{identity.uri} was rejected: {reason}")
    if seen is not None and certificate_pem:
        seen.pop(identity.name, None)
        seen[identity.name] = certificate_pem
        if len(seen) > _SEEN_MAX:
            del seen[next(iter(seen))]
    return identity


@lru_cache(maxsize=_SEEN_MAX)
def valid_from_ms(certificate_pem: bytes) -> int:
    """Return the start of a certificate's validity period, or 0 if it cannot be parsed."""
    try:
        certificate = x509.load_pem_x509_certificate(certificate_pem)
    except ValueError:
        return 0
    return int(certificate.not_valid_before_utc.timestamp()) * 1000


def _single_value(values: Any) -> bytes:
    items = list(values or ())
    return bytes(items[0]) if len(items) == 1 else b""


async def probe(host: str, port: int) -> None:
    """Verify that this node's server accepts TLS 1.3 and rejects TLS 1.2.

    gRPC reads the relevant setting only once, so using gRPC before importing this package would
    otherwise enable TLS 1.2 unnoticed.

    Raises `InvalidConfig` if the check fails, and `Unavailable` if it times out because the machine
    is overloaded.
    """
    try:
        old, new = await asyncio.gather(
            asyncio.to_thread(_handshake, host, port, ssl.TLSVersion.TLSv1_2),
            asyncio.to_thread(_handshake, host, port, ssl.TLSVersion.TLSv1_3),
        )
    except TimeoutError:
        message = (
            f"the internal port {port} did not respond to this node's own TLS check within "
            f"{_PROBE_S:.0f} s"
        )
        raise Unavailable(message, port=port) from None
    if old or not new:
        raise InvalidConfig(
            f"the internal port {port} "
            f"{'accepts TLS 1.2' if old else 'does not support TLS 1.3'}: either grpc was "
            "used before molecule.rpc was imported, or another program is listening on "
            "the port",
            port=port,
        )


def _handshake(host: str, port: int, version: ssl.TLSVersion) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = context.maximum_version = version
    try:
        with (
            socket.create_connection((host, port), timeout=_PROBE_S) as plain,
            context.wrap_socket(plain),
        ):
            return True
    except TimeoutError:
        raise
    except OSError:
        return False
