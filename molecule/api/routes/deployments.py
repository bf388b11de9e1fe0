"""Serve `/apply`: deploy repository files, or preview that."""

from typing import Final, cast

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http import bodies, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.routes import repository_files
from molecule.api.schemas.requests import ApplyBody
from molecule.api.schemas.responses import Applied
from molecule.api.schemas.versions import ApplyPlanShape
from molecule.model.errors import InvalidInput
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.operations.deployments import APPLY, PLAN_APPLY, ApplyArguments

_APPLY: Final = (
    Parameter("environment", "Environment to apply the files to. Required."),
    Parameter(
        "settings_only",
        "If `true`, apply only values, addresses and trigger settings. Every process "
        "keeps its active version.",
        "flag",
    ),
    Parameter("prune", "If `true`, delete the processes that are not in the files.", "flag"),
    Parameter(
        "refuse_drift",
        "If `true`, apply nothing if the files lack a change made in the console.",
        "flag",
    ),
    Parameter(
        "process",
        "Deploy only this process, or several separated by commas, with the files laid over the "
        "environment's. An environment file is then optional, and adds to the current settings.",
    ),
    Parameter("instead_of", "With `process`: the version that must be active now, or `none`."),
    Parameter(
        "trigger_on", "With `process`: switch its trigger. By default it stays as it is.", "flag"
    ),
)


def router(api: ApiContext) -> APIRouter:
    """Build the router for deploying files."""
    routes = APIRouter(tags=["processes"])
    limits = api.limits

    async def send_files(request: Request, operation: ActionOperation[ApplyArguments]) -> Response:
        query = query_parameters.validate(request, _APPLY, limits=limits)
        environment = query.get("environment", "")
        if not environment:
            message = "the environment is required: /api/v1/apply?environment=NAME"
            raise InvalidInput(message, field="environment")
        body = await bodies.read(request, ApplyBody, limits=limits, limit="package_bytes_max")
        files = repository_files.decode(body.files, limits=limits)
        arguments = cast("ApplyArguments", body.model_dump(exclude={"files"}, exclude_none=True))
        arguments["settings_only"] = query.get("settings_only") == "true"
        if query.get("prune") == "true":
            arguments["prune"] = True
        if query.get("refuse_drift") == "true":
            arguments["refuse_drift"] = True
        if query.get("process"):
            arguments["process"] = query["process"]
        if query.get("instead_of"):
            arguments["instead_of"] = query["instead_of"]
        if "trigger_on" in query:
            arguments["trigger_on"] = query["trigger_on"] == "true"
        return await api.act(request, operation, environment, arguments, files=files)

    async def apply(request: Request) -> Response:
        """Deploy a repository's files to an environment. Unchanged processes keep their version."""
        return await send_files(request, APPLY)

    # One handler has two paths: `/apply` matches the CLI, and `/processes` names the resource.
    extra = request_body_docs(ApplyBody, query_parameters.parameter_docs(_APPLY))
    for route in APPLY.routes:
        serves(routes, route, **response_docs(Applied), openapi_extra=extra)(apply)

    @serves(routes, PLAN_APPLY, **response_docs(ApplyPlanShape), openapi_extra=extra)
    async def plan(request: Request) -> Response:
        """Preview the changes, effects and missing prerequisites of applying these files."""
        return await send_files(request, PLAN_APPLY)

    return routes
