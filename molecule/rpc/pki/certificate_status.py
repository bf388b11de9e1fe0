"""Describe the status of a node's certificates as text and JSON, without I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from molecule.model.errors import InvalidConfig
from molecule.rpc.pki import certificate_authorities, certificate_renewal, certificates
from molecule.rpc.pki.certificate_renewal import LeafCertificate

EXPIRED = "certificates_expired"
"""The prefix of the expiry message in logs, probes and `molecule ca status`."""


@dataclass(frozen=True, slots=True)
class InstalledCertificate:
    """A certificate in use and its file. `leaf` is None if this cluster did not issue it."""

    kind: str
    path: str
    expires_at: datetime
    leaf: LeafCertificate | None = None


def describe_leaf(kind: str, path: str, content: bytes, trusted: bytes) -> InstalledCertificate:
    """Describe a leaf certificate. A gateway may use one from an external CA."""
    try:
        leaf = certificate_renewal.parse_leaf(content, trusted)
    except InvalidConfig:
        return InstalledCertificate(kind, path, certificates.expires_at(content))
    return InstalledCertificate(kind, path, leaf.expires_at, leaf if leaf.signer else None)


def describe_authorities(path: str, trusted: bytes) -> list[InstalledCertificate]:
    """Describe every CA certificate in a file."""
    return [
        InstalledCertificate("authority", path, certificate.not_valid_after_utc)
        for certificate in certificate_authorities.parse(trusted)
    ]


def expiry_message(
    node: str, installed: Sequence[InstalledCertificate], now: datetime, *, place: str
) -> str:
    """Return a message about expired certificates and how to reissue them, or "" if none.

    `place` is the path of the node's configuration file.
    """
    expired = [certificate for certificate in installed if certificate.expires_at <= now]
    if not expired:
        return ""
    details = ", ".join(
        f"{certificate.kind} expired at {certificate.expires_at:%Y-%m-%d %H:%M:%S}Z"
        for certificate in expired
    )
    if any(certificate.kind == "authority" for certificate in expired):
        advice = "the CA itself has expired; create a new one with `molecule ca init`, then run"
    else:
        advice = "on the machine that has the CA key, run"
    command = f"molecule ca issue --offline --config {place} --ca-key ca.key"
    return f"{EXPIRED}: node {node}: {details}; {advice}: {command}"


def view(
    node: str,
    installed: Sequence[InstalledCertificate],
    now: datetime,
    *,
    trusted: bytes,
    signs: bool,
    problem: str,
    seen: Mapping[str, LeafCertificate],
) -> dict[str, Any]:
    """Return the response body of `GET /api/v1/certificates`."""
    signing_fingerprint = certificate_authorities.fingerprint(
        certificate_authorities.to_pem(certificate_authorities.parse(trusted)[:1])
    )
    return {
        "node": node,
        "now_ms": _ms(now),
        "items": [
            _certificate_view(certificate, now, signing_fingerprint) for certificate in installed
        ],
        "authorities": [
            {
                "fingerprint": certificate_authorities.fingerprint(
                    certificate_authorities.to_pem([certificate])
                ),
                "expires_at_ms": _ms(certificate.not_valid_after_utc),
                "signs": number == 0,
            }
            for number, certificate in enumerate(certificate_authorities.parse(trusted))
        ],
        "has_authority_key": signs,
        "problem": problem,
        "seen": [
            {
                "node": name,
                "expires_at_ms": _ms(leaf.expires_at),
                "signed_by": leaf.signer,
            }
            for name, leaf in sorted(seen.items())
        ],
    }


def _certificate_view(
    certificate: InstalledCertificate, now: datetime, signing_fingerprint: str
) -> dict[str, Any]:
    leaf = certificate.leaf
    state = "valid"
    if certificate.expires_at <= now:
        state = "expired"
    elif leaf is not None and leaf.is_due(now, signs=signing_fingerprint):
        state = "due"
    return {
        "kind": certificate.kind,
        "path": certificate.path,
        "state": state,
        "expires_at_ms": _ms(certificate.expires_at),
        "renews_at_ms": _ms(leaf.renews_at) if leaf is not None else 0,
        "fingerprint": leaf.fingerprint if leaf is not None else "",
        "signed_by": leaf.signer if leaf is not None else "",
    }


def _ms(at: datetime) -> int:
    return int(at.timestamp() * 1000)
