"""Serve the erasure and export of one person's data.

The business key is sent in a request body, so that no access log records it.
"""

import re
from typing import Annotated, Any

from fastapi import APIRouter, Request
from pydantic import Field
from starlette.responses import Response

from molecule.api.access.environments import EnvironmentName
from molecule.api.http.api_context import ApiContext, request_caller
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.model.errors import InvalidInput
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.erasure import ERASE, EXPORT_DATA
from molecule.model.responses.erasure import ErasureReport, ExportPage
from molecule.model.schemas.base_models import Body

_Names = Annotated[list[Annotated[str, Field(min_length=1, max_length=200)]], Field(max_length=50)]


class SubjectBody(Body):
    """A person, given by a business key, by executions, or by both."""

    key_name: str = Field("", max_length=256, description="A name from `options.track`.")
    key_value: str = Field("", max_length=4096)
    executions: _Names = Field([], description="Ids. Their retries and children are added.")
    include: _Names = Field(
        [], description="Tables, queues and processes in which a mention of the value is a match."
    )
    exclude: _Names = Field([], description="Tables, queues and processes to leave out.")


class EraseBody(SubjectBody):
    """A request to erase a person's data."""

    plan: bool = Field(False, description="Only report what would be erased.")
    cancel: bool = Field(False, description="Cancel the person's unfinished executions first.")


class ExportDataBody(SubjectBody):
    """A request for one page of a person's data."""

    cursor: str = Field("", max_length=1024, description="The `next` of the previous page.")


def router(api: ApiContext) -> APIRouter:
    """Build the router for erasure and export."""
    routes = APIRouter(tags=["retention"])

    async def act(
        request: Request, operation: ActionOperation[Any], environment: str, body: SubjectBody
    ) -> Response:
        quoted = rf"(?<![^\W_]){re.escape(body.key_value)}(?![^\W_])"
        if body.key_value and re.search(quoted, request_caller(request).reason, re.IGNORECASE):
            raise InvalidInput(
                "the reason contains the business key, and the audit log would keep it; "
                "give a case number instead"
            )
        return await api.act(request, operation, environment, body.model_dump())

    @serves(
        routes,
        ERASE,
        **response_docs(ErasureReport),
        openapi_extra=request_body_docs(EraseBody),
    )
    async def erase(request: Request, environment: EnvironmentName) -> Response:
        """Erase one person's data, and report what could not be erased."""
        return await act(request, ERASE, environment, await api.small_body(request, EraseBody))

    @serves(
        routes,
        EXPORT_DATA,
        **response_docs(ExportPage),
        openapi_extra=request_body_docs(ExportDataBody),
    )
    async def export_data(request: Request, environment: EnvironmentName) -> Response:
        """Get one page of a person's data, for an access request."""
        body = await api.small_body(request, ExportDataBody)
        return await act(request, EXPORT_DATA, environment, body)

    return routes
