"""Create, write, load and validate the certificates of the CA, nodes and gateways.

Every leaf certificate identifies its holder with a SPIFFE URI and contains the host name that peers
verify when they connect.

Invariant: `load` never returns credentials that another node of the cluster would reject.
"""

import contextlib
import ipaddress
import os
import secrets
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from molecule.model.errors import Forbidden, InvalidConfig, InvalidInput
from molecule.rpc import identity as identities
from molecule.rpc.identity import Identity

AUTHORITY_DAYS: Final = 3650
LEAF_DAYS: Final = 90
# Allows for clock skew, so that a new certificate is immediately valid on every node.
BACKDATED: Final = timedelta(hours=1)
AUTHORITY_NAME_PREFIX: Final = "Molecule CA of "


@dataclass(frozen=True, slots=True)
class KeyPair:
    """A certificate and its private key, in PEM format."""

    certificate_pem: bytes
    key_pem: bytes


@dataclass(frozen=True, slots=True)
class Credentials:
    """The validated TLS material of a cluster member, and the identity that it proves."""

    ca_pem: bytes
    certificate_pem: bytes
    key_pem: bytes
    identity: Identity
    expires_at: datetime
    fingerprint: str


def create_authority(
    cluster: str, *, now: datetime | None = None, days: int = AUTHORITY_DAYS
) -> KeyPair:
    """Create a cluster's CA. Its key can sign members, so keep it off the nodes."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name(f"{AUTHORITY_NAME_PREFIX}{cluster}")
    usage = x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=True,
        crl_sign=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
    certificate = (
        _builder(name, name, key.public_key(), now or datetime.now(UTC), days)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return _pair(certificate, key)


def issue_node(
    authority: KeyPair,
    *,
    cluster: str,
    node: str,
    addresses: Sequence[str] = (),
    now: datetime | None = None,
    days: int = LEAF_DAYS,
) -> KeyPair:
    """Issue a node's server and client certificate. `addresses` may include ports."""
    member = Identity(cluster, identities.NODE, node)
    return _issue(authority, member, addresses, now=now, days=days)


def issue_gateway(
    authority: KeyPair,
    *,
    cluster: str,
    name: str,
    addresses: Sequence[str],
    now: datetime | None = None,
    days: int = LEAF_DAYS,
) -> KeyPair:
    """Issue a gateway's HTTPS certificate. The internal port does not accept it."""
    member = Identity(cluster, identities.GATEWAY, name)
    return _issue(authority, member, addresses, now=now, days=days)


def write(pair: KeyPair, certificate: Path, key: Path) -> None:
    """Replace the certificate and key files, each atomically. Only the owner can read the key."""
    write_file(certificate, pair.certificate_pem)
    write_file(key, pair.key_pem, mode=0o600)


def write_file(path: Path, content: bytes, *, mode: int = 0o644) -> None:
    """Replace a file atomically. Raises `OSError`.

    When run as root, the file gets the owner of the old file or of its directory, so that the node
    can read it.
    """
    # Use a unique name, because nodes on one machine may replace a shared file concurrently.
    temporary = path.with_name(f"{path.name}.{secrets.token_hex(4)}.new")
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
        with os.fdopen(descriptor, "wb") as file:
            if sys.platform != "win32" and os.geteuid() == 0:
                owner = (path if path.exists() else path.parent).stat()
                with contextlib.suppress(OSError):  # Not every file system supports owners.
                    os.fchown(descriptor, owner.st_uid, owner.st_gid)
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


def load(
    *,
    ca: Path,
    certificate: Path,
    key: Path,
    cluster: str,
    name: str,
    role: str = identities.NODE,
    now: datetime | None = None,
    may_be_expired: bool = False,
) -> Credentials:
    """Load the CA, certificate and key files and validate them as peers will.

    Raises `InvalidConfig` if they are unusable. With `may_be_expired`, a node can start with an
    expired certificate, report that and pick up a new one.
    """
    contents = {path: _read(path) for path in (ca, certificate, key)}
    leaf = _parse_certificate(certificate, contents[certificate])
    _check_key(certificate, leaf, key, contents[key])
    authority = _find_issuer(ca, contents[ca], certificate, leaf)
    expected = Identity(cluster, role, name)
    identity = _read_identity(certificate, leaf)
    if identity.cluster != cluster:
        raise _unusable_file_error(
            certificate,
            f"it was issued for cluster {identity.cluster!r}, but this cluster is {cluster!r}",
        )
    if identity != expected:
        raise _unusable_file_error(
            certificate, f"it identifies {identity.uri}, but {expected.uri} is required"
        )
    if not may_be_expired:
        for path, checked in ((ca, authority), (certificate, leaf)):
            _check_time(path, checked, now or datetime.now(UTC))
    return Credentials(
        ca_pem=contents[ca],
        certificate_pem=contents[certificate],
        key_pem=contents[key],
        identity=identity,
        expires_at=leaf.not_valid_after_utc,
        fingerprint=fingerprint(contents[certificate]),
    )


def fingerprint(certificate_pem: bytes) -> str:
    """Return the certificate's SHA-256 fingerprint in hex."""
    return x509.load_pem_x509_certificate(certificate_pem).fingerprint(hashes.SHA256()).hex()


def expires_at(certificate_pem: bytes) -> datetime:
    """Return the certificate's expiry time."""
    return x509.load_pem_x509_certificate(certificate_pem).not_valid_after_utc


def issue_for(
    authority: KeyPair,
    member: Identity,
    public_key: ec.EllipticCurvePublicKey,
    *,
    addresses: Sequence[str],
    now: datetime,
    days: int = LEAF_DAYS,
) -> bytes:
    """Issue a PEM certificate for a member's public key.

    Raises `InvalidInput` if an address is the internal host name of another node.
    """
    issuer = x509.load_pem_x509_certificate(authority.certificate_pem)
    issuer_key = serialization.load_pem_private_key(authority.key_pem, password=None)
    if not isinstance(issuer_key, ec.EllipticCurvePrivateKey):
        raise InvalidConfig("the CA key is not an elliptic curve key")
    if issuer_key.public_key() != issuer.public_key():
        raise InvalidConfig("the CA key does not match the CA certificate")
    usages = [ExtendedKeyUsageOID.SERVER_AUTH]
    if member.role == identities.NODE:
        usages.append(ExtendedKeyUsageOID.CLIENT_AUTH)
    subject = _name(f"{member.name}.{member.cluster}")
    names: list[x509.GeneralName] = [
        x509.UniformResourceIdentifier(member.uri),
        x509.DNSName(member.host),
    ]
    for address in addresses:
        name = _address_name(address)
        # Host name verification ignores case and a trailing dot, so `N1.` matches `n1`.
        host = name.value.lower().rstrip(".") if isinstance(name, x509.DNSName) else ""
        if host.endswith(f".{member.cluster}.molecule"):
            # Nodes authenticate each other by these names, so only the cluster may assign them.
            if host != member.host:
                raise InvalidInput(
                    f"{host} is the host name of another node and cannot be issued to {member.uri}"
                )
            continue
        if name not in names:
            names.append(name)
    # Since Python 3.13, clients reject certificates without an authority key identifier.
    signer = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
    certificate = (
        _builder(subject, issuer.subject, public_key, now, days)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
        .add_extension(signer, critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    return certificate.public_bytes(serialization.Encoding.PEM)


def _issue(
    authority: KeyPair,
    member: Identity,
    addresses: Sequence[str],
    *,
    now: datetime | None,
    days: int,
) -> KeyPair:
    key = ec.generate_private_key(ec.SECP256R1())
    certificate_pem = issue_for(
        authority,
        member,
        key.public_key(),
        addresses=addresses,
        now=now or datetime.now(UTC),
        days=days,
    )
    return KeyPair(certificate_pem, _pem(key))


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    public_key: ec.EllipticCurvePublicKey,
    now: datetime,
    days: int,
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(public_key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATED)
        .not_valid_after(now + timedelta(days=days))
    )


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name[:64])])


def _address_name(address: str) -> x509.GeneralName:
    host = address
    if address.startswith("["):
        host = address[1:].partition("]")[0]
    elif address.count(":") == 1:
        host = address.partition(":")[0]
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        pass
    try:
        return x509.DNSName(host)
    except ValueError:
        raise InvalidInput(
            f"{address!r} is not a valid address: write the host name in ASCII"
        ) from None


def _pair(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> KeyPair:
    return KeyPair(certificate.public_bytes(serialization.Encoding.PEM), _pem(key))


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise _unusable_file_error(path, f"it cannot be read: {error.strerror}") from error


def _parse_certificate(path: Path, content: bytes) -> x509.Certificate:
    try:
        return x509.load_pem_x509_certificate(content)
    except ValueError as error:
        raise _unusable_file_error(path, "it does not contain a PEM certificate") from error


def _find_issuer(ca: Path, content: bytes, path: Path, leaf: x509.Certificate) -> x509.Certificate:
    """Return the CA in the file that signed `leaf`. There are two during a CA rotation."""
    try:
        trusted = x509.load_pem_x509_certificates(content)
    except ValueError as error:
        raise _unusable_file_error(ca, "it does not contain a PEM certificate") from error
    for authority in trusted:
        with contextlib.suppress(InvalidSignature, ValueError, TypeError):
            leaf.verify_directly_issued_by(authority)
            return authority
    raise _unusable_file_error(path, f"it was not signed by the CA in {ca}")


def _check_key(path: Path, leaf: x509.Certificate, key_path: Path, content: bytes) -> None:
    try:
        key = serialization.load_pem_private_key(content, password=None)
    except (ValueError, TypeError) as error:
        raise _unusable_file_error(
            key_path, "it does not contain an unencrypted PEM private key"
        ) from error
    if key.public_key() != leaf.public_key():
        raise _unusable_file_error(key_path, f"it does not match the certificate in {path}")


def _read_identity(path: Path, leaf: x509.Certificate) -> Identity:
    try:
        names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        uris = names.get_values_for_type(x509.UniformResourceIdentifier)
    except x509.ExtensionNotFound:
        uris = []
    if len(uris) != 1:
        raise _unusable_file_error(
            path, f"it must have exactly one URI that identifies its holder, but has {len(uris)}"
        )
    try:
        return identities.parse(uris[0])
    except Forbidden as error:
        raise _unusable_file_error(path, error.message) from error


def _check_time(path: Path, certificate: x509.Certificate, now: datetime) -> None:
    if now > certificate.not_valid_after_utc:
        raise _unusable_file_error(
            path, f"it expired at {certificate.not_valid_after_utc.isoformat()}"
        )
    if now < certificate.not_valid_before_utc:
        raise _unusable_file_error(
            path, f"it is not valid until {certificate.not_valid_before_utc.isoformat()}"
        )


def _unusable_file_error(path: Path, problem: str) -> InvalidConfig:
    return InvalidConfig(f"{path} cannot be used: {problem}", path=str(path))
