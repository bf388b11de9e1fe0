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
from molecule.rpc import certificates
from molecule.rpc.certificates import KeyPair

_SAID: Final = b"molecule: these are the authorities\n"
"""A domain separation prefix, so that the signature is valid for no other purpose."""
_MARK: Final = b"-----BEGIN "
_SIGNS = ec.ECDSA(hashes.SHA256())

Rank = tuple[datetime, bool, int]


def parse(pem: bytes) -> tuple[x509.Certificate, ...]:
    """Parse the CA certificates in file order. Raises `InvalidConfig` if there are none."""
    try:
        return tuple(x509.load_pem_x509_certificates(pem))
    except ValueError as error:
        raise InvalidConfig("no PEM-encoded CA certificate was found") from error


def pem(authorities: Sequence[x509.Certificate]) -> bytes:
    """Encode CA certificates as the contents of a PEM file."""
    return b"".join(one.public_bytes(serialization.Encoding.PEM) for one in authorities)


def fingerprint(authorities_pem: bytes) -> str:
    """Return the SHA-256 of the CAs in hex. For one CA, this is its certificate fingerprint."""
    found = parse(authorities_pem)
    return hashlib.sha256(
        b"".join(one.public_bytes(serialization.Encoding.DER) for one in found)
    ).hexdigest()


def rank(authorities: Sequence[x509.Certificate]) -> Rank:
    """Return a sort key that increases with each rotation step, to identify the newer bundle."""
    newest = max(one.not_valid_before_utc for one in authorities)
    return newest, authorities[0].not_valid_before_utc == newest, -len(authorities)


def keys(key_pem: bytes) -> list[bytes]:
    """Split a PEM file into its individual private keys."""
    return [_MARK + part for part in key_pem.split(_MARK)[1:]]


def signer(authorities_pem: bytes, key_pem: bytes) -> KeyPair:
    """Return the signing CA and its key. Raises `InvalidConfig` if no key matches it."""
    first = parse(authorities_pem)[0]
    for key in keys(key_pem):
        if _loaded(key).public_key() == first.public_key():
            return KeyPair(pem([first]), key)
    raise InvalidConfig(
        "the CA key does not match the first certificate in the CA file, which is the signing CA"
    )


def prove(cluster: str, authorities_pem: bytes, key_pem: bytes) -> list[bytes]:
    """Sign the cluster's CA bundle with each CA key in `key_pem`."""
    said = _said(cluster, authorities_pem)
    return [_loaded(key).sign(said, _SIGNS) for key in keys(key_pem)]


def is_proved(
    cluster: str, authorities_pem: bytes, signatures: Sequence[bytes], *, trusted: bytes
) -> bool:
    """Return True if a currently trusted CA signed the bundle `authorities_pem`."""
    said = _said(cluster, authorities_pem)
    return any(
        _has_signed(one, signature, said) for one in parse(trusted) for signature in signatures
    )


def newer(
    cluster: str, found: bytes, signatures: Sequence[bytes], *, trusted: bytes
) -> bytes | None:
    """Return another node's CA bundle if it is validly signed and newer, otherwise None."""
    if found == trusted or not is_proved(cluster, found, signatures, trusted=trusted):
        return None
    return found if rank(parse(found)) > rank(parse(trusted)) else None


@dataclass(frozen=True, slots=True)
class Step:
    """The contents of the CA file and the CA key file after one rotation step."""

    name: str
    """`trust` adds the new CA, `sign` makes it the signing CA, and `forget` drops the old CA."""
    authorities_pem: bytes
    key_pem: bytes


def following(authorities_pem: bytes, key_pem: bytes, *, now: datetime) -> Step:
    """Return the next step of a CA rotation. The first step creates the new CA."""
    found, held = parse(authorities_pem), keys(key_pem)
    if len(found) == 1:
        signer(authorities_pem, key_pem)
        made = _successor(found[0], now)
        return Step("trust", pem(found) + made.certificate_pem, b"".join(held) + made.key_pem)
    newest = max(found, key=lambda one: one.not_valid_before_utc)
    if found[0] != newest:
        others = [one for one in found if one != newest]
        step = Step("sign", pem([newest, *others]), key_pem)
        signer(step.authorities_pem, key_pem)
        return step
    alone = pem([newest])
    return Step("forget", alone, signer(alone, key_pem).key_pem)


def _successor(old: x509.Certificate, now: datetime) -> KeyPair:
    # CAs are ordered by their start times, which have a resolution of one second.
    later = old.not_valid_before_utc + certificates.BACKDATED + timedelta(seconds=1)
    named = old.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    cluster = str(named[0].value).removeprefix(certificates.AUTHORITY_OF) if named else ""
    return certificates.create_authority(cluster, now=max(now, later))


def _said(cluster: str, authorities_pem: bytes) -> bytes:
    return _SAID + cluster.encode() + b"\n" + authorities_pem


def _has_signed(authority: x509.Certificate, signature: bytes, said: bytes) -> bool:
    key = authority.public_key()
    if not isinstance(key, ec.EllipticCurvePublicKey):
        return False
    try:
        key.verify(signature, said, _SIGNS)
    except InvalidSignature:
        return False
    return True


def _loaded(key_pem: bytes) -> ec.EllipticCurvePrivateKey:
    try:
        key = serialization.load_pem_private_key(key_pem, password=None)
    except (ValueError, TypeError) as error:
        raise InvalidConfig("the CA key file does not contain a PEM private key") from error
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise InvalidConfig("the CA key is not an elliptic curve key")
    return key
