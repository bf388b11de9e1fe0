"""Serve the routes that create a local user and set a password."""

from typing import Annotated

from fastapi import APIRouter, Request
from pydantic import Field
from starlette.responses import Response

from molecule.api.access.tokens import Name
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.model.operations.access import identity
from molecule.model.schemas.access.users import UserShape
from molecule.model.schemas.base_models import ClosedModel

Password = Annotated[str, Field(max_length=1024)]


class UserBody(ClosedModel):
    """A request to create a local user."""

    name: str = Field(max_length=128)
    password: Password
    role: str = Field("", max_length=128, description="A role to grant to the user.")
    environment: str = Field("*", description="Name or pattern of the role's environments.")
    process: str = Field("*", description="Name or pattern of the role's processes.")
    keep_grants: bool = Field(
        False, description="Accept the grants that the name already has, instead of refusing."
    )


class PasswordBody(ClosedModel):
    """A request to change a password. Your own password needs `current_password`."""

    password: Password
    current_password: Password = ""


def client_host(request: Request) -> str:
    """Return the IP address by which password guesses are throttled."""
    return request.client.host if request.client else ""


def router(api: ApiContext) -> APIRouter:
    """Build the router for local users."""
    routes = APIRouter(tags=["access"])

    @serves(
        routes,
        identity.CREATE_USER,
        **response_docs(UserShape),
        openapi_extra=request_body_docs(UserBody),
    )
    async def create_user(request: Request) -> Response:
        """Create a local user."""
        body = await api.small_body(request, UserBody)
        arguments = identity.UserArguments(
            password=body.password,
            role=body.role,
            environment=body.environment,
            process=body.process,
        )
        if body.keep_grants:
            arguments["keep_grants"] = True
        return await api.act(request, identity.CREATE_USER, body.name, arguments)

    @serves(
        routes,
        identity.SET_PASSWORD,
        **response_docs(UserShape),
        openapi_extra=request_body_docs(PasswordBody),
    )
    async def set_password(request: Request, user: Name) -> Response:
        """Change a password and end the user's sessions. Another user's needs `user.update`."""
        body = await api.small_body(request, PasswordBody)
        arguments = identity.PasswordArguments(
            password=body.password,
            current_password=body.current_password,
            address=client_host(request),
        )
        return await api.act(request, identity.SET_PASSWORD, user, arguments)

    return routes
