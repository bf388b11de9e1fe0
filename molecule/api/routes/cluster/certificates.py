"""Serve `/certificates`: the responding node's certificates and trusted CAs."""

from collections.abc import Callable
from typing import Literal

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import response_docs
from molecule.model.operations.administration.nodes import LIST_CERTIFICATES
from molecule.model.schemas.base_models import ClosedModel


class CertificateShape(ClosedModel):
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


class TrustedShape(ClosedModel):
    """A certificate authority (CA) that the node trusts. The first one signs new certificates."""

    fingerprint: str
    expires_at_ms: int
    signs: bool


class SeenShape(ClosedModel):
    """The certificate that another node presented on its last call to this node."""

    node: str
    expires_at_ms: int
    signed_by: str


class CertificatesShape(ClosedModel):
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


def router(api: ApiContext, reload_certificate: Callable[[], object]) -> APIRouter:
    """Build the certificates router. `reload_certificate` reloads the HTTPS certificate."""
    routes = APIRouter(tags=["cluster"])

    @serves(routes, LIST_CERTIFICATES, **response_docs(CertificatesShape))
    async def certificates(request: Request) -> Response:
        """List this node's certificates, their expiry times and the CAs that it trusts."""
        answer = await api.read(request, LIST_CERTIFICATES)
        # The node has just read the files. A client that learns of a new certificate here may trust
        # only that one from now on, so reload it without waiting for the next poll.
        reload_certificate()
        return answer

    return routes
