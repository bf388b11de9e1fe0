"""TLS certificates for test servers, and the CA that clients trust."""

from dataclasses import dataclass
from pathlib import Path

from molecule.rpc.pki import certificates


@dataclass(frozen=True)
class CertificateFiles:
    """Paths of the PEM files. `other_ca` is an unrelated CA."""

    ca: Path
    other_ca: Path
    certificate: Path
    key: Path


def create_files(folder: Path) -> CertificateFiles:
    """Write a CA and a certificate for a server at 127.0.0.1 into the folder."""
    files = CertificateFiles(
        *(folder / name for name in ("ca.pem", "other.pem", "server.pem", "server.key"))
    )
    authority = certificates.create_authority("tests")
    issued = certificates.issue_gateway(
        authority, cluster="tests", name="server", addresses=("127.0.0.1", "localhost")
    )
    certificates.write(issued, files.certificate, files.key)
    files.ca.write_bytes(authority.certificate_pem)
    files.other_ca.write_bytes(certificates.create_authority("others").certificate_pem)
    return files
