"""Serve the creation of an environment."""

import re
from typing import Annotated, Final, Literal

from fastapi import APIRouter, Path, Request
from pydantic import Field
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.schemas.environment_policies import ExplainedBody
from molecule.model.errors import InvalidInput
from molecule.model.operations import environments
from molecule.model.schemas.access.environments import EnvironmentSwitches

EnvironmentName = Annotated[str, Path(min_length=1, max_length=256)]
_NEW_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,62}")


class NewEnvironmentBody(ExplainedBody):
    """An environment to create."""

    environment: str
    kind: Literal["development", "production"] = Field(
        description="`development` turns on `record_documents` and `draft_writes`. "
        "`production` sets the condition `deployer` of the promotion rule."
    )


def router(api: ApiContext) -> APIRouter:
    """Build the router for environments."""
    routes = APIRouter(tags=["environments"])

    @serves(
        routes,
        environments.CREATE_ENVIRONMENT,
        **response_docs(EnvironmentSwitches),
        openapi_extra=request_body_docs(NewEnvironmentBody),
    )
    async def create_environment(request: Request) -> Response:
        """Create an environment that has no processes yet."""
        body = await api.small_body(request, NewEnvironmentBody)
        if not _NEW_NAME.fullmatch(body.environment):
            raise InvalidInput(
                "the name of a new environment must start with a letter or digit, and may have up "
                "to 63 letters, digits, `_`, `.` and `-`",
                field="environment",
            )
        arguments = environments.CreateArguments(kind=body.kind, reason=body.reason)
        return await api.act(request, environments.CREATE_ENVIRONMENT, body.environment, arguments)

    return routes
