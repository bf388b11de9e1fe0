"""Serve `/processes/NAME/replay`: compare a change with the active version on past inputs."""

from typing import Literal, cast

from fastapi import APIRouter, Request
from pydantic import Field
from starlette.responses import Response

from molecule.api.design.editing_models import EnvironmentName
from molecule.api.http import bodies, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.disconnect import cancel_on_disconnect
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.routes import repository_files
from molecule.api.routes.processes import ProcessText
from molecule.api.schemas.merges import DraftBaseBody
from molecule.api.schemas.requests import FileInBase64
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.replays import REPLAY, REPLAY_TEST_CASE, ReplayArguments
from molecule.model.responses.replays import ReplayPage
from molecule.model.schemas.design.run_models import ExecutionTestCase


class CandidateBody(DraftBaseBody):
    """The change: exactly one of `files`, `version`, `from_environment` and `promotion`."""

    environment: EnvironmentName | None = Field(
        None, description="Default: the only environment in which the process is deployed."
    )
    files: dict[str, str | FileInBase64] | None = Field(
        None, description="Undeployed files, which are laid over the environment like a draft."
    )
    repository: bool | None = Field(
        None, description="Build `files` on their own instead, as `molecule apply` does."
    )
    version: str | None = Field(None, description="A stored version, or a prefix of its id.")
    from_environment: EnvironmentName | None = Field(
        None, description="The environment whose active version would be promoted."
    )
    promotion: str | None = Field(None, description="The id of a change that awaits approval.")
    reads: bool | None = Field(
        None, description="Consent to sending the reads that were not recorded to real systems."
    )


class ReplayBody(CandidateBody):
    """A change, and the past executions on which to compare it."""

    window_ms: int | None = Field(None, ge=1, description="How far to go back. Default: 7 days.")
    limit: int | None = Field(
        None, ge=1, le=1_000_000, description="The number of executions. Default: 10,000."
    )
    values: bool | None = Field(
        None, description="If false, the examples have no `differences`, which hold payloads."
    )
    execution: str | None = Field(None, max_length=256, description="Replay only this execution.")
    cursor: str | None = Field(
        None, max_length=65_536, description="The `next` value of the previous page."
    )


class ReplayCaseBody(CandidateBody):
    """A change, and the example to turn into a test case."""

    execution: str = Field(min_length=1, max_length=256)
    expect: Literal["baseline", "candidate"] | None = Field(
        None, description="The version whose result the case expects. Default: `baseline`."
    )


def router(api: ApiContext) -> APIRouter:
    """Build the router for replays."""
    routes = APIRouter(tags=["processes"])

    async def send(
        request: Request,
        operation: ActionOperation[ReplayArguments],
        process: str,
        model: type[CandidateBody],
    ) -> Response:
        query_parameters.validate(request, (), limits=api.limits)
        body = await bodies.read(request, model, limits=api.limits, limit="package_bytes_max")
        files = repository_files.decode(body.files or {}, limits=api.limits)
        arguments = cast("ReplayArguments", body.model_dump(exclude={"files"}, exclude_none=True))
        pending = api.act(request, operation, process, arguments, files=files)
        return await cancel_on_disconnect(request, pending)

    @serves(
        routes,
        REPLAY,
        **response_docs(ReplayPage),
        openapi_extra=request_body_docs(ReplayBody),
    )
    async def replay(request: Request, process: ProcessText) -> Response:
        """Compare a change with the active version on recent inputs, one page at a time."""
        return await send(request, REPLAY, process, ReplayBody)

    @serves(
        routes,
        REPLAY_TEST_CASE,
        **response_docs(ExecutionTestCase),
        openapi_extra=request_body_docs(ReplayCaseBody),
    )
    async def replay_test_case(request: Request, process: ProcessText) -> Response:
        """Turn an example of a replay into a test case that expects one version's writes."""
        return await send(request, REPLAY_TEST_CASE, process, ReplayCaseBody)

    return routes
