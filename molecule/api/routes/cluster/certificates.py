"""Serve `/certificates`: the responding node's certificates and trusted CAs."""

from collections.abc import Callable

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import response_docs
from molecule.api.schemas.certificates import CertificatesShape
from molecule.model.operations.nodes import LIST_CERTIFICATES


def router(api: ApiContext, reload_certificate: Callable[[], object]) -> APIRouter:
    """Build the certificates router. `reload_certificate` reloads the HTTPS certificate."""
    routes = APIRouter(tags=["cluster"])

    @routes.get("/certificates", **response_docs(CertificatesShape))
    async def certificates(request: Request) -> Response:
        """List this node's certificates, their expiry times and the CAs that it trusts."""
        answer = await api.read(request, LIST_CERTIFICATES)
        # The node has just read the files. A client that learns of a new certificate here may trust
        # only that one from now on, so reload it without waiting for the next poll.
        reload_certificate()
        return answer

    return routes
