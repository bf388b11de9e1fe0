"""Obtain certificates from a cluster and write a joining node's files, for `cluster join`.

Invariant: no secret is sent until the cluster's CA certificate matches the fingerprint in the join
token. Private keys never leave this machine.
"""

import contextlib
import hashlib
import re
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.cli import context, local_files, serve
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.local_files import NodePlace
from molecule.config import NODE_NAME
from molecule.model.errors import InvalidConfig
from molecule.rpc import authorities, signing

_TIMEOUT_S: Final = 10.0
_NO_ANSWER: Final = (
    httpx2.TransportError,
    httpx2.InvalidURL,
    InvalidConfig,
    ValueError,
    KeyError,
    TypeError,
)
_PARTS: Final = 4
_TRIES: Final = 3


@dataclass(frozen=True, slots=True)
class JoinToken:
    """The parts of a join token: cluster name, CA fingerprint and secret."""

    cluster: str
    fingerprint: str
    secret: str

    @classmethod
    def parse(cls, text: str) -> "JoinToken":
        """Parse a join token, or raise a usage `Failure`."""
        parts = text.strip().split("_", _PARTS - 1)
        if (
            len(parts) != _PARTS
            or parts[0] != "mjt"
            or len(parts[2]) != hashlib.sha256().digest_size * 2
        ):
            raise Failure(
                "the token is not a valid join token",
                then="create one with: molecule cluster token",
                code=ExitCode.WRONG_USAGE,
            )
        return cls(*parts[1:])


def obtain(address: str, token: JoinToken, *, node: NodePlace, folder: Path) -> None:
    """Have the cluster sign this node's certificates, then write the node's files.

    Raises `Failure` if the cluster cannot be verified or rejects the request.
    """
    if not re.fullmatch(NODE_NAME, node.id):
        raise Failure(
            f"join: {node.id!r} is not a valid node name",
            why=(
                "a node name has at most 63 lower-case letters, digits and hyphens, and "
                "cannot start or end with a hyphen"
            ),
            then="pass a different --id",
            code=ExitCode.WRONG_USAGE,
        )
    url = address if address.startswith("https://") else f"https://{address}"
    ca = _authority(url.rstrip("/"), token)
    _refuse_mixture(folder, ca)
    wanted = {kind: signing.request(node.id) for kind in ("node", "gateway")}
    folder.mkdir(parents=True, exist_ok=True)
    trusted = folder / f".joining-{node.id}.pem"
    trusted.write_text(ca, encoding="ascii")
    body = {
        "cluster": token.cluster,
        "secret": token.secret,
        "node": node.id,
        "addresses": [node.http, node.rpc, "localhost"],
        "node_request": wanted["node"].request_pem.decode(),
        "gateway_request": wanted["gateway"].request_pem.decode(),
    }
    # If the response is lost, retry with the same request. The token cannot be reused with new
    # keys.
    asked = context.Context(url, (url.rstrip("/"),) * _TRIES, trusted, None)
    try:
        with Cluster(asked) as cluster:
            told = cluster.ask(
                Call(f"join as {node.id}", "POST", "/api/v1/cluster/join", body=body)
            ).value
    finally:
        trusted.unlink(missing_ok=True)
    keys = {kind: made.key_pem for kind, made in wanted.items()}
    local_files.write_joined(folder, node, told, keys=keys)


def may_hold(folder: Path, ca: bytes) -> bool:
    """Return whether `folder` has no nodes, or has nodes that trust this CA.

    Cluster names cannot be compared instead, because all local clusters have the same name.
    """
    known: set[object] = set()
    for node in local_files.load(folder).nodes if local_files.exists(folder) else ():
        # The node's files may have been deleted.
        with contextlib.suppress(Failure, InvalidConfig, OSError):
            known.update(authorities.parse(Path(serve.read(node.config, {}).tls.ca).read_bytes()))
    return not known or not known.isdisjoint(authorities.parse(ca))


def _refuse_mixture(folder: Path, ca: str) -> None:
    """Reject a folder that holds another cluster's nodes.

    Nodes in one folder share a master key and a CA key, and `down` stops them all.
    """
    if not may_hold(folder, ca.encode()):
        raise Failure(
            f"join: {folder} contains nodes of another cluster",
            why="those nodes trust a different CA",
            then="pass a different --folder",
        )


def _authority(url: str, token: JoinToken) -> str:
    # TLS verification is off here. The returned CA is trusted only if it matches the token's
    # fingerprint.
    blind = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    blind.check_hostname = False
    blind.verify_mode = ssl.CERT_NONE
    try:
        with httpx2.Client(verify=blind, trust_env=False, timeout=_TIMEOUT_S) as client:
            told: Any = client.get(f"{url}/api/v1/cluster/authority").json()
            # Keep only the entries that the fingerprint covers. OpenSSL would trust other PEM types
            # too.
            ca = authorities.pem(authorities.parse(str(told["ca"]).encode())).decode()
            cluster = str(told["cluster"])
            found = authorities.fingerprint(ca.encode())
    except _NO_ANSWER as error:
        raise Failure(
            f"join: {url} did not respond as a Molecule node",
            why=str(error) or type(error).__name__,
            then="pass the HTTPS address of a running node",
        ) from None
    if cluster != token.cluster:
        raise Failure(
            f"join: the token is for cluster {token.cluster!r}, but {url} belongs to {cluster!r}",
            then="pass the address of a node in the cluster that issued the token",
        )
    if found != token.fingerprint:
        raise Failure(
            f"join: the CA of {url} does not match the token",
            why=(
                f"the CA's fingerprint is {found[:16]}…, but the token expects "
                f"{token.fingerprint[:16]}…"
            ),
            then=(
                "do not trust this address, or create a new token on the cluster that you "
                "want to join"
            ),
        )
    return ca
