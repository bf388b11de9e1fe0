"""Serve the routes that promote, roll back and undeploy a process."""

from typing import Annotated, Any, Final

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api.http import bodies, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.routes import repository_files
from molecule.api.schemas.requests import (
    ActivationBody,
    PromoteBody,
    RollbackBody,
)
from molecule.api.schemas.responses import Deletion
from molecule.api.schemas.versions import Activated
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.operations.deployments import PROMOTE, ROLL_BACK
from molecule.model.operations.processes import (
    DELETE_PROCESS,
    PLAN_DELETE_PROCESS,
    ProcessArguments,
)

_DELETE_PLAN: Final = (
    Parameter("environment", "Name of the environment. Required if there is more than one."),
)
_DELETE: Final = (*_DELETE_PLAN, Parameter("reason", "Reason, kept in the change history."))

ProcessText = Annotated[str, Path(min_length=1, max_length=256)]


def router(api: ApiContext) -> APIRouter:
    """Build the router for processes."""
    routes = APIRouter(tags=["processes"])
    _add_versions(routes, api)
    _add_deletion(routes, api)

    return routes


def _add_versions(routes: APIRouter, api: ApiContext) -> None:
    async def activate(
        request: Request,
        operation: ActionOperation[Any],
        process: str,
        model: type[ActivationBody],
    ) -> Response:
        query_parameters.validate(request, (), limits=api.limits)
        body = await bodies.read(request, model, limits=api.limits, limit="package_bytes_max")
        arguments = body.model_dump(exclude_none=True, exclude={"files"})
        files = repository_files.decode(body.files, limits=api.limits)
        return await api.act(request, operation, process, arguments, files=files)

    @serves(
        routes,
        PROMOTE,
        **response_docs(Activated),
        openapi_extra=request_body_docs(PromoteBody),
    )
    async def promote(request: Request, process: ProcessText) -> Response:
        """Promote the active version of a process from one environment to another."""
        return await activate(request, PROMOTE, process, PromoteBody)

    @serves(
        routes,
        ROLL_BACK,
        **response_docs(Activated),
        openapi_extra=request_body_docs(RollbackBody),
    )
    async def rollback(request: Request, process: ProcessText) -> Response:
        """Roll a process back to an earlier version. Running executions stay on their version."""
        return await activate(request, ROLL_BACK, process, RollbackBody)


def _add_deletion(routes: APIRouter, api: ApiContext) -> None:
    def arguments(request: Request, allowed: tuple[Parameter, ...]) -> ProcessArguments:
        query = query_parameters.validate(request, allowed, limits=api.limits)
        return {"environment": query.get("environment", ""), "reason": query.get("reason", "")}

    @serves(
        routes,
        PLAN_DELETE_PROCESS,
        **response_docs(Deletion),
        openapi_extra=query_parameters.parameter_docs(_DELETE_PLAN),
    )
    async def delete_plan(request: Request, process: ProcessText) -> Response:
        """Preview the consequences of deleting a process."""
        operation = PLAN_DELETE_PROCESS
        return await api.act(request, operation, process, arguments(request, _DELETE_PLAN))

    @serves(
        routes,
        DELETE_PROCESS,
        **response_docs(Deletion),
        openapi_extra=query_parameters.parameter_docs(_DELETE),
    )
    async def delete(request: Request, process: ProcessText) -> Response:
        """Undeploy a process. Its trigger stops, and accepted executions continue."""
        operation = DELETE_PROCESS
        return await api.act(request, operation, process, arguments(request, _DELETE))
