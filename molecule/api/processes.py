"""Serve `/processes`: inspect, pause, promote and roll back deployed processes."""

from functools import partial
from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel
from starlette.responses import Response

from molecule.api import queries
from molecule.api.documentation import answers, takes
from molecule.api.queries import FRESH, PAGE, Parameter
from molecule.api.requests import (
    LogLevelBody,
    PauseBody,
    PromoteBody,
    RollbackBody,
    SettleKeyBody,
    StopBody,
)
from molecule.api.shapes import ProcessPage, ProcessShape
from molecule.api.surface import Surface
from molecule.api.version_shapes import Activated, VersionSources

_FILTERS: Final = (Parameter("environment", "Name of the environment."), *PAGE)
_SHOW: Final = (FRESH,)
_REPEATABLE: Final = frozenset({"pause", "freeze", "resume", "log_level"})
"""The actions that are safe to retry, even if other changes happened in between."""

ProcessText = Annotated[str, Path(min_length=1, max_length=256)]


def router(surface: Surface) -> APIRouter:
    """Build the router for processes."""
    routes = APIRouter(tags=["processes"])
    _add_actions(routes, surface)
    _add_versions(routes, surface)

    @routes.get("/processes", **answers(ProcessPage), openapi_extra=queries.documented(_FILTERS))
    async def find(request: Request) -> Response:
        """List the deployed processes, ordered by name."""
        return await surface.read(request, "processes", query=_FILTERS)

    @routes.get(
        "/processes/{process}", **answers(ProcessShape), openapi_extra=queries.documented(_SHOW)
    )
    async def show(request: Request, process: ProcessText) -> Response:
        """Get a process with its versions."""
        return await surface.read(request, "process", name=process, query=_SHOW)

    @routes.get(
        "/processes/{process}/versions/{version}",
        **answers(VersionSources),
        openapi_extra=queries.documented(_SHOW),
    )
    async def version(request: Request, process: ProcessText, version: ProcessText) -> Response:
        """Get the source files of a version. A prefix of the version's hash is sufficient."""
        return await surface.read(request, "version", name=f"{process}/{version}", query=_SHOW)

    return routes


def _add_actions(routes: APIRouter, surface: Surface) -> None:
    act = partial(_act, surface)

    @routes.post(
        "/processes/{process}/pause", **answers(ProcessShape), openapi_extra=takes(PauseBody)
    )
    async def pause(request: Request, process: ProcessText) -> Response:
        """Pause a process. Accepted executions wait, and running executions continue."""
        return await act(request, "pause", process, PauseBody)

    @routes.post(
        "/processes/{process}/freeze", **answers(ProcessShape), openapi_extra=takes(PauseBody)
    )
    async def freeze(request: Request, process: ProcessText) -> Response:
        """Freeze a process: pause it and halt running executions before their next step.

        The halted executions keep their position.
        """
        return await act(request, "freeze", process, PauseBody)

    @routes.post(
        "/processes/{process}/stop", **answers(ProcessShape), openapi_extra=takes(StopBody)
    )
    async def stop(request: Request, process: ProcessText) -> Response:
        """Stop a process: pause it and interrupt running executions, even during a step.

        The interrupted executions keep their position, or end as CANCELLED if `cancel` is true.
        """
        return await act(request, "stop", process, StopBody)

    @routes.post(
        "/processes/{process}/resume", **answers(ProcessShape), openapi_extra=takes(PauseBody)
    )
    async def resume(request: Request, process: ProcessText) -> Response:
        """Resume a paused process."""
        return await act(request, "resume", process, PauseBody)

    @routes.post(
        "/processes/{process}/log-level",
        **answers(ProcessShape),
        openapi_extra=takes(LogLevelBody),
    )
    async def log_level(request: Request, process: ProcessText) -> Response:
        """Change the log level of a process on the workers of all nodes, temporarily."""
        return await act(request, "log_level", process, LogLevelBody)

    @routes.post(
        "/processes/{process}/settle-key",
        **answers(ProcessShape),
        openapi_extra=takes(SettleKeyBody),
    )
    async def settle_key(request: Request, process: ProcessText) -> Response:
        """Release a concurrency key that is held for dead letters, once they are dealt with."""
        return await act(request, "settle_key", process, SettleKeyBody)


def _add_versions(routes: APIRouter, surface: Surface) -> None:
    act = partial(_act, surface)

    @routes.post(
        "/processes/{process}/promote", **answers(Activated), openapi_extra=takes(PromoteBody)
    )
    async def promote(request: Request, process: ProcessText) -> Response:
        """Promote the active version of a process from one environment to another."""
        return await act(request, "promote", process, PromoteBody)

    @routes.post(
        "/processes/{process}/rollback", **answers(Activated), openapi_extra=takes(RollbackBody)
    )
    async def rollback(request: Request, process: ProcessText) -> Response:
        """Roll a process back to an earlier version. Running executions stay on their version."""
        return await act(request, "rollback", process, RollbackBody)


async def _act(
    surface: Surface, request: Request, action: str, process: str, model: type[BaseModel]
) -> Response:
    return await surface.carry_out(
        request, action, process, model=model, repeat_unknown=action in _REPEATABLE
    )
