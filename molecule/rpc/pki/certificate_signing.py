"""Create certificate signing requests (CSRs) and sign them with the cluster's CA.

Invariant: the private key never leaves the machine that generated it. The CA signs only the name
that the cluster admitted, and ignores the name in the request.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from molecule.model.errors import InvalidConfig, InvalidInput
from molecule.rpc import identity
from molecule.rpc.identity import Identity
from molecule.rpc.pki import certificate_authorities, certificates
from molecule.rpc.pki.certificates import KeyPair


@dataclass(frozen=True, slots=True)
class SigningRequest:
    """A certificate signing request and its private key, in PEM format."""

    request_pem: bytes
    key_pem: bytes


def create_request(name: str) -> SigningRequest:
    """Generate a private key and a certificate signing request for it."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:64])])
    csr = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    return SigningRequest(
        csr.public_bytes(serialization.Encoding.PEM),
        key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        ),
    )


def read_authority(ca: Path, key: Path) -> KeyPair:
    """Load the signing CA and its key. Raises `InvalidConfig` if the files are unusable."""
    try:
        return certificate_authorities.signing_pair(ca.read_bytes(), key.read_bytes())
    except OSError as error:
        raise InvalidConfig(f"{error.filename} cannot be read: {error.strerror}") from error


def sign(
    authority: KeyPair,
    request_pem: bytes,
    *,
    cluster: str,
    node: str,
    role: str = identity.NODE,
    addresses: Sequence[str],
    now: datetime | None = None,
) -> bytes:
    """Issue a PEM certificate for the request's key, with the name that the cluster admitted."""
    try:
        csr = x509.load_pem_x509_csr(request_pem)
    except ValueError as error:
        raise InvalidInput(
            "the certificate signing request is not a valid PEM-encoded CSR"
        ) from error
    key = csr.public_key()
    if not csr.is_signature_valid or not isinstance(key, ec.EllipticCurvePublicKey):
        raise InvalidInput(
            "the certificate signing request is not validly signed with an elliptic curve key"
        )
    member = Identity(cluster, role, node)
    return certificates.issue_for(
        authority, member, key, addresses=addresses, now=now or datetime.now(UTC)
    )
