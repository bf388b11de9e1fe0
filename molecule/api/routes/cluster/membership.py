"""Serve the `/cluster` routes for join tokens, joining, leaving and leadership transfer."""

from typing import Annotated

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.schemas.membership import (
    AdmittedShape,
    AuthorityShape,
    JoinedShape,
    LeftShape,
    PreflightShape,
    TokenShape,
    TransferShape,
)
from molecule.api.schemas.requests import (
    AdmitBody,
    JoinBody,
    LeaveBody,
    PreflightBody,
    TokenBody,
    TransferBody,
)
from molecule.config import NODE_NAME
from molecule.model.operations.nodes import (
    ADMIT_NODE,
    CREATE_JOIN_TOKEN,
    GET_CA_CERTIFICATE,
    JOIN_CLUSTER,
    LEAVE_CLUSTER,
    PREFLIGHT_JOIN,
    TRANSFER_LEADERSHIP,
)

NodeName = Annotated[str, Path(min_length=1, max_length=64)]
NewName = Annotated[str, Path(pattern=NODE_NAME)]


def router(api: ApiContext) -> APIRouter:
    """Build the router for cluster membership."""
    routes = APIRouter(tags=["cluster"])

    @routes.post(
        "/cluster/tokens", **response_docs(TokenShape), openapi_extra=request_body_docs(TokenBody)
    )
    async def token(request: Request) -> Response:
        """Create a single-use join token."""
        return await api.run_action(request, CREATE_JOIN_TOKEN, model=TokenBody)

    @routes.post(
        "/cluster/admit/{node}",
        **response_docs(AdmittedShape),
        openapi_extra=request_body_docs(AdmitBody),
    )
    async def admit(request: Request, node: NewName) -> Response:
        """Admit a node that already has a certificate from the cluster's CA."""
        return await api.run_action(request, ADMIT_NODE, node, model=AdmitBody)

    @routes.get("/cluster/authority", **response_docs(AuthorityShape))
    async def authority(request: Request) -> Response:
        """Get the cluster's CA certificate. No authentication is required."""
        return await api.run_action(request, GET_CA_CERTIFICATE)

    @routes.post(
        "/cluster/join", **response_docs(JoinedShape), openapi_extra=request_body_docs(JoinBody)
    )
    async def join(request: Request) -> Response:
        """Redeem a join token for certificates. The joining node then requests the log."""
        return await api.run_action(request, JOIN_CLUSTER, model=JoinBody)

    @routes.post(
        "/cluster/preflight",
        **response_docs(PreflightShape),
        openapi_extra=request_body_docs(PreflightBody),
    )
    async def preflight(request: Request) -> Response:
        """Check a join token without using it, and list the voters that the node must reach."""
        return await api.run_action(request, PREFLIGHT_JOIN, model=PreflightBody)

    @routes.post(
        "/cluster/leave/{node}",
        **response_docs(LeftShape),
        openapi_extra=request_body_docs(LeaveBody),
    )
    async def leave(request: Request, node: NodeName) -> Response:
        """Remove a drained or dead node from the cluster permanently."""
        return await api.run_action(request, LEAVE_CLUSTER, node, model=LeaveBody)

    @routes.post(
        "/cluster/transfer",
        **response_docs(TransferShape),
        openapi_extra=request_body_docs(TransferBody),
    )
    async def transfer(request: Request) -> Response:
        """Transfer leadership to another voter."""
        return await api.run_action(request, TRANSFER_LEADERSHIP, model=TransferBody)

    return routes
