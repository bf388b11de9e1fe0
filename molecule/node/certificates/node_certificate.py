"""Load the node's own certificate from the files named in its configuration."""

from pathlib import Path

from molecule.config import NodeConfig
from molecule.rpc.pki import certificates
from molecule.rpc.pki.certificates import Credentials
from molecule.rpc.tls import LiveCredentials


def load(config: NodeConfig) -> LiveCredentials:
    """Load the certificate as replaceable credentials, or raise `InvalidConfig`.

    The certificate is validated as peers will validate it, except for its expiry.
    """
    return LiveCredentials(read(config))


def read(config: NodeConfig) -> Credentials:
    """Read the certificate files, accepting an expired certificate so that it can be renewed."""
    return certificates.load(
        ca=Path(config.tls.ca),
        certificate=Path(config.tls.certificate),
        key=Path(config.tls.key),
        cluster=config.cluster,
        name=config.id,
        may_be_expired=True,
    )
