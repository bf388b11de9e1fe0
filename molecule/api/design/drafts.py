"""Serve the routes that create, save and delete a draft."""

from typing import Annotated, Any, Final, cast

from fastapi import APIRouter, Request
from pydantic import Field
from starlette.responses import Response

from molecule.api.design.editing import read_body
from molecule.api.design.editing_models import EnvironmentName
from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.http.query_parameters import parameter_docs
from molecule.api.routes import repository_files
from molecule.api.routes.processes import ProcessText
from molecule.model.errors import InvalidInput
from molecule.model.operations import design
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.operations.design import DraftArguments
from molecule.model.schemas.base_models import Body
from molecule.model.schemas.design.drafts import DraftHead

_DELETE: Final = (Parameter("revision", "Delete the draft only if this is its revision."),)

_Process = Annotated[str, Field(pattern=r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")]
_Version = Annotated[str, Field(pattern=r"^([0-9a-f]{64})?$")]
_Files = Annotated[dict[str, str], Field(min_length=1)]


class NewDraftBody(Body):
    """A new draft. Its environment need not exist yet."""

    environment: EnvironmentName = Field(min_length=1)
    process: _Process
    files: _Files = Field(description="Text by path, as for `apply`. It need not be valid.")
    base_version: _Version = Field("", description="The deployed version that it starts from.")
    base_files: dict[str, str] | None = Field(
        None,
        description="The base of its files, as for `apply`. Without it, a draft that has a "
        "`base_version` also gets the tests that are saved with the process.",
    )
    sample_data: dict[str, Any] | None = Field(
        None, description="Any JSON for the editor, such as samples and pinned responses."
    )


class SaveDraftBody(Body):
    """The fields of a draft to replace. By default, `files` replaces all of its files."""

    revision: int = Field(ge=1, description="The revision that was edited.")
    files: _Files | None = Field(None, description="Text by path.")
    keep_files: bool | None = Field(None, description="Keep the files that are not in `files`.")
    remove_files: list[str] | None = Field(None, description="The paths of files to remove.")
    sample_data: dict[str, Any] | None = None
    process: _Process | None = None
    base_version: _Version | None = None
    base_files: dict[str, str] | None = None


def router(api: ApiContext) -> APIRouter:
    """Build the router for drafts."""
    routes = APIRouter(tags=["design"])

    async def write(
        request: Request,
        operation: ActionOperation[DraftArguments],
        name: str,
        body: NewDraftBody | SaveDraftBody,
    ) -> Response:
        files = repository_files.decode(body.files or {}, limits=api.limits)
        arguments = cast("DraftArguments", body.model_dump(exclude={"files"}, exclude_none=True))
        return await api.act(request, operation, name, arguments, files=files)

    @serves(
        routes,
        design.CREATE_DRAFT,
        **response_docs(DraftHead),
        openapi_extra=request_body_docs(NewDraftBody),
    )
    async def create_draft(request: Request) -> Response:
        """Create a draft."""
        body = await read_body(api, request, NewDraftBody)
        return await write(request, design.CREATE_DRAFT, "", body)

    @serves(
        routes,
        design.SAVE_DRAFT,
        **response_docs(DraftHead),
        openapi_extra=request_body_docs(SaveDraftBody),
    )
    async def save_draft(request: Request, draft: ProcessText) -> Response:
        """Save a draft. If it has a newer revision, the 409 has `revision` and `saved_by`."""
        body = await read_body(api, request, SaveDraftBody)
        return await write(request, design.SAVE_DRAFT, draft, body)

    @serves(
        routes,
        design.DELETE_DRAFT,
        **response_docs(DraftHead),
        openapi_extra=parameter_docs(_DELETE),
    )
    async def delete_draft(request: Request, draft: ProcessText) -> Response:
        """Delete a draft."""
        arguments = DraftArguments()
        if revision := query_parameters.validate(request, _DELETE, limits=api.limits).get(
            "revision"
        ):
            if not revision.isdecimal() or len(revision) > 15:
                raise InvalidInput("revision must be a whole number", field="revision")
            arguments["revision"] = int(revision)
        return await api.act(request, design.DELETE_DRAFT, draft, arguments)

    return routes
