"""Serve `/certificates`: the responding node's certificates and trusted CAs."""

from collections.abc import Callable

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.certificate_shapes import CertificatesShape
from molecule.api.documentation import answers
from molecule.api.surface import Surface


def router(surface: Surface, take: Callable[[], object]) -> APIRouter:
    """Build the certificates router. `reload_certificate` reloads the HTTPS certificate."""
    routes = APIRouter(tags=["cluster"])

    @routes.get("/certificates", **answers(CertificatesShape))
    async def certificates(request: Request) -> Response:
        """List this node's certificates, their expiry times and the CAs that it trusts."""
        answer = await surface.read(request, "certificates")
        # The node has just read the files. A client that learns of a new certificate here may trust
        # only that one from now on, so reload it without waiting for the next poll.
        take()
        return answer

    return routes
