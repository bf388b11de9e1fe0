"""Define the response models for a node's certificates."""

from typing import Literal

from pydantic import BaseModel, ConfigDict


class _Answer(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="forbid")


class CertificateShape(_Answer):
    """A certificate that the node uses.

    `signed_by` is the fingerprint of the issuing CA, or empty if the cluster did not issue it.
    """

    kind: Literal["node", "gateway", "authority"]
    path: str
    state: Literal["valid", "due", "expired"]
    expires_at_ms: int
    renews_at_ms: int
    fingerprint: str
    signed_by: str


class TrustedShape(_Answer):
    """A certificate authority (CA) that the node trusts. The first one signs new certificates."""

    fingerprint: str
    expires_at_ms: int
    signs: bool


class SeenShape(_Answer):
    """The certificate that another node presented on its last call to this node."""

    node: str
    expires_at_ms: int
    signed_by: str


class CertificatesShape(_Answer):
    """The certificates of the responding node.

    `problem` describes anything that prevents the node from renewing them.
    """

    node: str
    now_ms: int
    items: list[CertificateShape]
    authorities: list[TrustedShape]
    has_authority_key: bool
    problem: str
    seen: list[SeenShape]
