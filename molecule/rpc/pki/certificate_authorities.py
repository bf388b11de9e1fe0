"""Manage the certificate authorities (CAs) that a cluster trusts, and CA rotation.

The trusted CAs are the certificates in one PEM file, and the first one signs. There is one CA, or
two during a rotation. A rotation rewrites the file three times: old and new, then new and old, then
new only.

Invariant: a node adds or drops a CA only if a key that it already trusts signed the change, and it
never goes back to an earlier step.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from molecule.model.errors import InvalidConfig
from molecule.rpc.pki import certificates
from molecule.rpc.pki.certificates import KeyPair

_SIGNED_PREFIX: Final = b"molecule: these are the authorities\n"
"""A domain separation prefix, so that the signature is valid for no other purpose."""
_PEM_BEGIN: Final = b"-----BEGIN "
_SIGNATURE_ALGORITHM = ec.ECDSA(hashes.SHA256())

Rank = tuple[datetime, bool, int]


def parse(pem: bytes) -> tuple[x509.Certificate, ...]:
    """Parse the CA certificates in file order. Raises `InvalidConfig` if there are none."""
    try:
        return tuple(x509.load_pem_x509_certificates(pem))
    except ValueError as error:
        raise InvalidConfig("no PEM-encoded CA certificate was found") from error


def to_pem(authorities: Sequence[x509.Certificate]) -> bytes:
    """Encode CA certificates as the contents of a PEM file."""
    return b"".join(
        certificate.public_bytes(serialization.Encoding.PEM) for certificate in authorities
    )


def fingerprint(authorities_pem: bytes) -> str:
    """Return the SHA-256 of the CAs in hex. For one CA, this is its certificate fingerprint."""
    ca_certificates = parse(authorities_pem)
    return hashlib.sha256(
        b"".join(
            certificate.public_bytes(serialization.Encoding.DER) for certificate in ca_certificates
        )
    ).hexdigest()


def rank(authorities: Sequence[x509.Certificate]) -> Rank:
    """Return a sort key that increases with each rotation step, to identify the newer bundle."""
    newest = max(certificate.not_valid_before_utc for certificate in authorities)
    return newest, authorities[0].not_valid_before_utc == newest, -len(authorities)


def split_keys(key_pem: bytes) -> list[bytes]:
    """Split a PEM file into its individual private keys."""
    return [_PEM_BEGIN + part for part in key_pem.split(_PEM_BEGIN)[1:]]


def signing_pair(authorities_pem: bytes, key_pem: bytes) -> KeyPair:
    """Return the signing CA and its key. Raises `InvalidConfig` if no key matches it."""
    first = parse(authorities_pem)[0]
    for key in split_keys(key_pem):
        if _load_key(key).public_key() == first.public_key():
            return KeyPair(to_pem([first]), key)
    raise InvalidConfig(
        "the CA key does not match the first certificate in the CA file, which is the signing CA"
    )


def sign_bundle(cluster: str, authorities_pem: bytes, key_pem: bytes) -> list[bytes]:
    """Sign the cluster's CA bundle with each CA key in `key_pem`."""
    message = _signed_message(cluster, authorities_pem)
    return [_load_key(key).sign(message, _SIGNATURE_ALGORITHM) for key in split_keys(key_pem)]


def verify_bundle(
    cluster: str, authorities_pem: bytes, signatures: Sequence[bytes], *, trusted: bytes
) -> bool:
    """Return True if a currently trusted CA signed the bundle `authorities_pem`."""
    message = _signed_message(cluster, authorities_pem)
    return any(
        _has_signed(certificate, signature, message)
        for certificate in parse(trusted)
        for signature in signatures
    )


def newer_bundle(
    cluster: str, candidate: bytes, signatures: Sequence[bytes], *, trusted: bytes
) -> bytes | None:
    """Return another node's CA bundle if it is validly signed and newer, otherwise None."""
    if candidate == trusted or not verify_bundle(cluster, candidate, signatures, trusted=trusted):
        return None
    return candidate if rank(parse(candidate)) > rank(parse(trusted)) else None


@dataclass(frozen=True, slots=True)
class RotationStep:
    """The contents of the CA file and the CA key file after one rotation step."""

    name: str
    """`trust` adds the new CA, `sign` makes it the signing CA, and `forget` drops the old CA."""
    authorities_pem: bytes
    key_pem: bytes


def next_rotation_step(authorities_pem: bytes, key_pem: bytes, *, now: datetime) -> RotationStep:
    """Return the next step of a CA rotation. The first step creates the new CA."""
    ca_certificates, private_keys = parse(authorities_pem), split_keys(key_pem)
    if len(ca_certificates) == 1:
        signing_pair(authorities_pem, key_pem)
        successor = _create_successor(ca_certificates[0], now)
        return RotationStep(
            "trust",
            to_pem(ca_certificates) + successor.certificate_pem,
            b"".join(private_keys) + successor.key_pem,
        )
    newest = max(ca_certificates, key=lambda certificate: certificate.not_valid_before_utc)
    if ca_certificates[0] != newest:
        others = [certificate for certificate in ca_certificates if certificate != newest]
        step = RotationStep("sign", to_pem([newest, *others]), key_pem)
        signing_pair(step.authorities_pem, key_pem)
        return step
    alone = to_pem([newest])
    return RotationStep("forget", alone, signing_pair(alone, key_pem).key_pem)


def _create_successor(old: x509.Certificate, now: datetime) -> KeyPair:
    # CAs are ordered by their start times, which have a resolution of one second.
    later = old.not_valid_before_utc + certificates.BACKDATED + timedelta(seconds=1)
    common_names = old.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    cluster = (
        str(common_names[0].value).removeprefix(certificates.AUTHORITY_NAME_PREFIX)
        if common_names
        else ""
    )
    return certificates.create_authority(cluster, now=max(now, later))


def _signed_message(cluster: str, authorities_pem: bytes) -> bytes:
    return _SIGNED_PREFIX + cluster.encode() + b"\n" + authorities_pem


def _has_signed(authority: x509.Certificate, signature: bytes, message: bytes) -> bool:
    key = authority.public_key()
    if not isinstance(key, ec.EllipticCurvePublicKey):
        return False
    try:
        key.verify(signature, message, _SIGNATURE_ALGORITHM)
    except InvalidSignature:
        return False
    return True


def _load_key(key_pem: bytes) -> ec.EllipticCurvePrivateKey:
    try:
        key = serialization.load_pem_private_key(key_pem, password=None)
    except (ValueError, TypeError) as error:
        raise InvalidConfig("the CA key file does not contain a PEM private key") from error
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise InvalidConfig("the CA key is not an elliptic curve key")
    return key
