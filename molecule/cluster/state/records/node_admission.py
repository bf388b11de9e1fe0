"""Replicated records of join tokens and of nodes that joined with a token or left."""

from dataclasses import dataclass

from molecule.cluster.state.execution import NO_NODE
from molecule.model.naming.ids import NodeId


@dataclass(frozen=True, slots=True)
class JoinToken:
    """A single-use token that admits one node. The cluster stores only a digest of the secret."""

    digest: str
    role: str
    expires_at_ms: int
    actor: str
    used_by: NodeId = NO_NODE
    request: str = ""
    """Digest of the certificate signing request. The joining node may repeat that same request."""


@dataclass(frozen=True, slots=True)
class Admission:
    """The record of a node that joined with a token or that has left the cluster."""

    node: NodeId
    role: str
    gone: bool
    at_ms: int
    certificates_from_ms: int = 0
    """Certificates whose validity starts earlier belong to a removed node of the same name."""
