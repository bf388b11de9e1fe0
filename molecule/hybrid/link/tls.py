"""Issue the certificates of links, and build their TLS contexts.

A hub has a CA of its own for links, so these certificates are worthless on any other port.
"""

import contextlib
import hashlib
import ssl
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes

from molecule.model.errors import InvalidInput
from molecule.rpc import identity
from molecule.rpc.pki import certificates
from molecule.rpc.pki.certificates import KeyPair
from molecule.support import kernel_calls

HUB_HOST: Final = identity.Identity("link", identity.GATEWAY, "hub").host
"""The name in the hub's certificate, at whatever address the hub is reached."""

_CLOCK_ERROR_DAYS: Final = 2
_AUTHORITY_DAYS: Final = 30 * 365
_RENEW_AFTER: Final = timedelta(days=30)
_SITE_DAYS: Final = 365
_NO_CHECK_TIME: Final = 0x200000
"""OpenSSL's `X509_V_FLAG_NO_CHECK_TIME`."""


@dataclass(frozen=True, slots=True)
class SiteCertificate:
    """A site's certificate, and the facts in it."""

    certificate: x509.Certificate

    @classmethod
    def from_pem(cls, pem: str) -> SiteCertificate:
        """Parse a certificate. Raises `ValueError`."""
        return cls(x509.load_pem_x509_certificate(pem.encode()))

    @property
    def site(self) -> str:
        """The site's name."""
        names = self.certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        return identity.parse(
            names.value.get_values_for_type(x509.UniformResourceIdentifier)[0]
        ).name

    @property
    def enrolment(self) -> str:
        """The digest of the public key, which is new for each enrolment."""
        return hashlib.sha256(_public_pem(self.certificate.public_key())).hexdigest()

    @property
    def expires_at_ms(self) -> int:
        """The end of the validity period."""
        return int(self.certificate.not_valid_after_utc.timestamp() * 1000)

    def renewed(self, authority: KeyPair, now: datetime) -> str:
        """Return a new certificate if this one is due for renewal, or else an empty string.

        The key stays the same, so the old certificate still works if the new one is lost.
        """
        if self.certificate.not_valid_after_utc - now > timedelta(days=_SITE_DAYS) - _RENEW_AFTER:
            return ""
        return self.reissued(authority, now)

    def reissued(self, authority: KeyPair, now: datetime) -> str:
        """Return a new certificate for the same site and key."""
        public_key = _public_pem(self.certificate.public_key()).decode()
        return issue_site(authority, self.site, public_key, now)

    def issuer_among(self, authorities: str) -> str:
        """Return the fingerprint of the CA that signed this certificate, or '' if it is absent."""
        for authority in _parse_all(authorities):
            with contextlib.suppress(InvalidSignature, ValueError, TypeError):
                self.certificate.verify_directly_issued_by(authority)
                return authority.fingerprint(hashes.SHA256()).hex()
        return ""


def share_authority(one: str, other: str) -> bool:
    """Return whether two PEM bundles have a CA in common, and so belong to the same hub."""
    return not set(_parse_all(one)).isdisjoint(_parse_all(other))


def _parse_all(bundle: str) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(bundle.encode())
    except ValueError:
        return []


def create_authority(cluster: str) -> KeyPair:
    """Create a hub's link CA."""
    start = _backdated(datetime.now(UTC))
    return certificates.create_authority(f"{cluster} links", now=start, days=_AUTHORITY_DAYS)


def generate_key() -> tuple[str, str]:
    """Return a new private key for a site and its public key, as PEM."""
    key = ec.generate_private_key(ec.SECP256R1())
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return private.decode(), _public_pem(key.public_key()).decode()


def issue_site(authority: KeyPair, site: str, public_key: str, now: datetime) -> str:
    """Return a site's certificate for its public key. Raises `InvalidInput`."""
    try:
        key = serialization.load_pem_public_key(public_key.encode())
    except ValueError, UnsupportedAlgorithm:
        key = None
    if not isinstance(key, ec.EllipticCurvePublicKey):
        raise InvalidInput("the site's key is not an elliptic curve key in PEM format")
    return certificates.issue_for(
        authority,
        identity.Identity("sites", identity.NODE, site),
        key,
        addresses=(),
        now=_backdated(now),
        days=_SITE_DAYS + _CLOCK_ERROR_DAYS,
    ).decode()


def server_context(authority: KeyPair, successor: str = "") -> ssl.SSLContext:
    """Return a hub's context, with a new key and certificate that exist only in memory."""
    context = _context(ssl.PROTOCOL_TLS_SERVER, authority.certificate_pem.decode() + successor)
    context.verify_mode = ssl.CERT_OPTIONAL  # A site has no certificate until it has enrolled.
    # The hub checks expiry after the handshake, when it can name the site and explain the fix.
    context.verify_flags |= _NO_CHECK_TIME
    context.num_tickets = 0
    start = _backdated(datetime.now(UTC))
    pair = certificates.issue_gateway(
        authority, cluster="link", name="hub", addresses=(), now=start
    )
    _load(context, pair.certificate_pem + pair.key_pem)
    return context


def client_context(ca: str, certificate: str = "", key: str = "") -> ssl.SSLContext:
    """Return a site's context, which trusts only `ca`. Enrolment needs no certificate."""
    context = _context(ssl.PROTOCOL_TLS_CLIENT, ca)
    if certificate:
        _load(context, f"{certificate}{key}".encode())
    return context


def _context(protocol: ssl._SSLMethod, ca: str) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_verify_locations(cadata=ca)
    return context


def _load(context: ssl.SSLContext, pem: bytes) -> None:
    # `ssl` reads keys only from files, and this one must not reach the disk.
    with open(kernel_calls.memfd_create("link"), "wb") as file:  # noqa: PTH123
        file.write(pem)
        file.flush()
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")


def _backdated(now: datetime) -> datetime:
    return now - timedelta(days=_CLOCK_ERROR_DAYS)


def _public_pem(key: PublicKeyTypes) -> bytes:
    return key.public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    )
