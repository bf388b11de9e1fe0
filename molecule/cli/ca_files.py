"""Create and update the files of a certificate authority (CA) without a running cluster.

Invariant: every file is replaced atomically, and an existing private key is never regenerated
implicitly.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from molecule.config import NodeConfig, TlsFiles
from molecule.model.errors import InvalidConfig
from molecule.rpc import authorities, certificate_state, certificates, renewal, signing
from molecule.rpc.authorities import Step
from molecule.rpc.certificates import KeyPair
from molecule.rpc.identity import GATEWAY, NODE, Identity


@dataclass(frozen=True, slots=True)
class Wanted:
    """The cluster, node and network addresses that a certificate is issued for."""

    cluster: str
    node: str
    addresses: tuple[str, ...]


def make_authority(cluster: str, folder: Path) -> tuple[Path, Path]:
    """Create a CA and return the paths of its certificate and key.

    Raises `InvalidConfig` if either file already exists.
    """
    ca, key = folder / "ca.pem", folder / "ca.key"
    for path in (ca, key):
        if path.exists():
            raise InvalidConfig(f"{path} already exists; an existing CA is never overwritten")
    folder.mkdir(parents=True, exist_ok=True)
    certificates.write(certificates.create_authority(cluster), ca, key)
    return ca, key


def authority(ca: Path, key: Path) -> KeyPair:
    """Load the active CA certificate and its key. Raises `InvalidConfig` if they are unusable."""
    return signing.read_authority(ca, key)


def issue_new(
    authority: KeyPair, wanted: Wanted, folder: Path, *, days: int = certificates.LEAF_DAYS
) -> list[Path]:
    """Write new keys and certificates for a node and its gateway, and return their paths."""
    folder.mkdir(parents=True, exist_ok=True)
    written: list[Path] = []
    for role in (NODE, GATEWAY):
        paths = folder / f"{role}.pem", folder / f"{role}.key"
        issue_one(authority, wanted, role, *paths, days=days)
        written += paths
    return written


def issue_one(
    authority: KeyPair, wanted: Wanted, role: str, certificate: Path, key: Path, *, days: int
) -> None:
    """Generate a key and a certificate for one role and write them to the given files."""
    cluster, node, addresses = wanted.cluster, wanted.node, wanted.addresses
    if role == NODE:
        made = certificates.issue_node(
            authority, cluster=cluster, node=node, addresses=addresses, days=days
        )
    else:
        made = certificates.issue_gateway(
            authority, cluster=cluster, name=node, addresses=addresses, days=days
        )
    certificates.write(made, certificate, key)


def issue_for_request(authority: KeyPair, wanted: Wanted, role: str, request_pem: bytes) -> bytes:
    """Sign a certificate signing request and return the certificate as PEM."""
    return _signed(authority, wanted, role, request_pem)


def issue_in_place(
    authority: KeyPair, config: NodeConfig, addresses: Sequence[str] = ()
) -> list[Path]:
    """Reissue the certificates named in a node's configuration, keeping its keys.

    The new certificates are valid for `addresses`. If there are none, the old certificate's
    addresses are used, or failing that the node's listen addresses. An HTTPS certificate from
    another CA, such as a public one, is left unchanged.
    """
    written = []
    for role, files in _files(config).items():
        certificate, key = Path(files.certificate), Path(files.key)
        if role == GATEWAY and is_of_others(certificate):
            continue
        member = Identity(config.cluster, role, config.id)
        if not key.exists():
            certificates.write_file(key, signing.request(config.id).key_pem, mode=0o600)
        names = tuple(addresses) or _names(certificate, config)
        made = _signed(
            authority,
            Wanted(config.cluster, config.id, names),
            role,
            renewal.request(member, key.read_bytes()),
        )
        certificates.write_file(certificate, made)
        written.append(certificate)
    return written


def is_of_others(certificate: Path) -> bool:
    """Return whether the file holds a certificate that does not identify a cluster member."""
    try:
        content = certificate.read_bytes()
        certificates.expires_at(content)
    except (OSError, ValueError):
        return False  # The certificate is missing or unreadable.
    try:
        renewal.read(content, content)
    except InvalidConfig:
        return True
    return False


def mend_expired(config: NodeConfig, key: Path) -> bool:
    """Reissue a node's expired certificates before it starts, if the CA key is available.

    A cluster on a laptop may have been stopped for months. Returns True if files were written.
    """
    if not key.exists():
        return False
    items = look(config)["items"]
    if not any(one["state"] == "expired" and one["kind"] != "authority" for one in items):
        return False
    issue_in_place(authority(Path(config.tls.ca), key), config)
    return True


def step(ca: Path, key: Path) -> Step:
    """Compute the next step of a CA rotation without writing anything."""
    return authorities.following(ca.read_bytes(), key.read_bytes(), now=datetime.now(UTC))


def take(step: Step, ca: Path, key: Path) -> None:
    """Write a CA rotation step, in an order that never leaves a CA without its key."""
    files = [(key, step.key_pem, 0o600), (ca, step.authorities_pem, 0o644)]
    for path, content, mode in reversed(files) if step.name == "forget" else files:
        certificates.write_file(path, content, mode=mode)


def trust(authorities_pem: bytes, ca: Path) -> None:
    """Validate a CA bundle and write it to the file that clients trust."""
    authorities.parse(authorities_pem)
    certificates.write_file(ca, authorities_pem)


def look(config: NodeConfig) -> dict[str, Any]:
    """Describe the certificates in a node's files, in the same format as the node's API."""
    trusted = Path(config.tls.ca).read_bytes()
    held = [
        certificate_state.held(
            role, files.certificate, Path(files.certificate).read_bytes(), trusted
        )
        for role, files in _files(config).items()
    ]
    return certificate_state.view(
        config.id,
        [*held, *certificate_state.held_authorities(config.tls.ca, trusted)],
        datetime.now(UTC),
        trusted=trusted,
        signs=config.ca_key is not None,
        problem="",
        seen={},
    )


def _files(config: NodeConfig) -> dict[str, TlsFiles]:
    if config.http_tls is None:
        return {NODE: config.tls}
    return {NODE: config.tls, GATEWAY: config.http_tls}


def _names(certificate: Path, config: NodeConfig) -> tuple[str, ...]:
    try:
        return renewal.read(certificate.read_bytes(), Path(config.tls.ca).read_bytes()).addresses
    except (OSError, InvalidConfig):
        return (config.http, config.rpc, "localhost")


def _signed(authority: KeyPair, wanted: Wanted, role: str, request_pem: bytes) -> bytes:
    return signing.sign(
        authority,
        request_pem,
        cluster=wanted.cluster,
        node=wanted.node,
        role=role,
        addresses=wanted.addresses,
    )
