"""Serve `/triggers`, and the operator overrides for triggers and queues."""

from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, ConfigDict
from starlette.responses import Response

from molecule.api import queries
from molecule.api.documentation import answers, takes
from molecule.api.queries import FRESH, PAGE, Parameter
from molecule.api.requests import LeverBody, RewindBody
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)
_LIST: Final = (Parameter("environment", "Name of the environment."), *PAGE)
Name = Annotated[str, Path(min_length=1, max_length=256)]


class TriggerShape(BaseModel):
    """The trigger of a deployed process.

    `state` is off, paused, listening, held (after a restore), waiting (for a node), starting,
    running, failing or unknown.
    """

    model_config = ConfigDict(defer_build=True, extra="allow")

    environment: str
    process: str
    state: str
    node: str
    paused: bool
    paused_by: str
    pause_reason: str


class TriggerPage(BaseModel):
    """One page of triggers, by environment and process."""

    items: list[TriggerShape]
    next: str | None


class QueueSteered(BaseModel):
    """The result of a queue action: whether the queue is paused, or how many items were removed."""

    model_config = ConfigDict(defer_build=True, extra="allow")

    environment: str
    queue: str


def router(surface: Surface) -> APIRouter:
    """Build the router for triggers and queue actions."""
    routes = APIRouter(tags=["triggers"])

    @routes.get("/triggers", **answers(TriggerPage), openapi_extra=queries.documented(_LIST))
    async def triggers(request: Request) -> Response:
        """List the triggers of deployed processes with their status."""
        return await surface.read(request, "triggers", query=_LIST)

    @routes.get(
        "/triggers/{environment}/{process}",
        **answers(TriggerShape),
        openapi_extra=queries.documented(_SHOW),
    )
    async def trigger(request: Request, environment: Name, process: Name) -> Response:
        """Get a trigger, including its node, its status and who paused it."""
        return await surface.read(request, "trigger", name=f"{environment}/{process}", query=_SHOW)

    _add_levers(routes, surface)
    return routes


def _add_levers(routes: APIRouter, surface: Surface) -> None:
    def add(
        noun: str, verb: str, doc: str, shape: type[BaseModel], model: type[BaseModel] = LeverBody
    ) -> None:
        async def move(request: Request, environment: Name, name: Name) -> Response:
            is_like_once = verb in ("pause", "resume")
            return await surface.carry_out(
                request,
                f"{verb}_{noun}",
                f"{environment}/{name}",
                model=model,
                repeat_unknown=is_like_once,
            )

        move.__doc__ = doc
        routes.post(
            f"/{noun}s/{{environment}}/{{name}}/{verb}",
            name=f"{verb}_{noun}",
            **answers(shape),
            openapi_extra=takes(model),
        )(move)

    add(
        "trigger",
        "pause",
        "Pause a trigger on all nodes until it is resumed, even across deployments.",
        TriggerShape,
    )
    add(
        "trigger",
        "resume",
        "Resume a paused trigger. Whether it catches up on missed events depends on its type.",
        TriggerShape,
    )
    add("trigger", "fire", "Fire a schedule trigger once, immediately.", TriggerShape)
    add("trigger", "rewind", "Rewind a trigger to an earlier offset.", TriggerShape, RewindBody)
    add("queue", "pause", "Pause delivery from a queue. New items are still stored.", QueueSteered)
    add("queue", "resume", "Resume delivery from a paused queue.", QueueSteered)
    add(
        "queue",
        "purge",
        "Permanently delete all items of a queue that no execution has taken.",
        QueueSteered,
    )
