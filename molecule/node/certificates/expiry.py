"""Describe when the certificates of each node expire.

Voters report their own certificates. For other nodes, this node uses the certificate it last saw.

Invariant: a node whose expiry is unknown is listed with None, not omitted.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass

from molecule.rpc.pki.certificate_status import InstalledCertificate
from molecule.wire.v1 import certificates_pb2 as k


@dataclass(frozen=True, slots=True)
class CertificateExpiry:
    """The certificate of a node that expires first."""

    kind: str
    """`node`, `gateway` or `authority`."""
    path: str
    """The path of the certificate on that node, or an empty string if only that node knows it."""
    at_ms: int


ExpiryByNode = Mapping[str, CertificateExpiry | None]
"""The earliest expiry of each node, or None for a node that did not report one."""
FetchExpiries = Callable[[], Awaitable[ExpiryByNode]]


def to_wire(held: Iterable[InstalledCertificate]) -> k.HeldReply:
    """Return this node's certificates as a reply for another node."""
    return k.HeldReply(
        certificates=[
            k.HeldReply.Certificate(
                kind=certificate.kind,
                path=certificate.path,
                expires_at_ms=int(certificate.expires_at.timestamp() * 1000),
            )
            for certificate in held
        ]
    )


def earliest_expiry(reply: k.HeldReply) -> CertificateExpiry | None:
    """Return the earliest expiry in `reply`, or None if the node has not read its files yet."""
    expiries = [
        CertificateExpiry(certificate.kind, certificate.path, certificate.expires_at_ms)
        for certificate in reply.certificates
    ]
    return min(expiries, key=lambda expiry: expiry.at_ms, default=None)
