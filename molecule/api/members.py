"""Serve the `/cluster` routes for join tokens, joining, leaving and leadership transfer."""

from typing import Annotated

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel
from starlette.responses import Response

from molecule.api.documentation import answers, takes
from molecule.api.member_shapes import (
    AdmittedShape,
    AuthorityShape,
    JoinedShape,
    LeftShape,
    TokenShape,
    TransferShape,
)
from molecule.api.requests import AdmitBody, JoinBody, LeaveBody, TokenBody, TransferBody
from molecule.api.surface import Surface
from molecule.config import NODE_NAME

NodeName = Annotated[str, Path(min_length=1, max_length=64)]
NewName = Annotated[str, Path(pattern=NODE_NAME)]


def router(surface: Surface) -> APIRouter:
    """Build the router for cluster membership."""
    routes = APIRouter(tags=["cluster"])

    async def act(
        request: Request, action: str, model: type[BaseModel], name: str = ""
    ) -> Response:
        # Each of these actions carries a unique name or digest, so it is idempotent.
        return await surface.carry_out(request, action, name, model=model, repeat_unknown=True)

    @routes.post("/cluster/tokens", **answers(TokenShape), openapi_extra=takes(TokenBody))
    async def token(request: Request) -> Response:
        """Create a single-use join token."""
        return await act(request, "token", TokenBody)

    @routes.post("/cluster/admit/{node}", **answers(AdmittedShape), openapi_extra=takes(AdmitBody))
    async def admit(request: Request, node: NewName) -> Response:
        """Admit a node that already has a certificate from the cluster's CA."""
        return await act(request, "admit_node", AdmitBody, node)

    @routes.get("/cluster/authority", **answers(AuthorityShape))
    async def authority(request: Request) -> Response:
        """Get the cluster's CA certificate. No authentication is required."""
        return await surface.carry_out(request, "authority", repeat_unknown=True)

    @routes.post("/cluster/join", **answers(JoinedShape), openapi_extra=takes(JoinBody))
    async def join(request: Request) -> Response:
        """Redeem a join token for certificates. The joining node then requests the log."""
        return await act(request, "join", JoinBody)

    @routes.post("/cluster/leave/{node}", **answers(LeftShape), openapi_extra=takes(LeaveBody))
    async def leave(request: Request, node: NodeName) -> Response:
        """Remove a drained or dead node from the cluster permanently."""
        return await act(request, "leave", LeaveBody, node)

    @routes.post("/cluster/transfer", **answers(TransferShape), openapi_extra=takes(TransferBody))
    async def transfer(request: Request) -> Response:
        """Transfer leadership to another voter."""
        return await act(request, "transfer", TransferBody)

    return routes
