"""Serve `/deadletters`: list, redrive and discard failed documents."""

from typing import Annotated, Final

import orjson
from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api import bodies, queries
from molecule.api.documentation import answers, takes
from molecule.api.letter_shapes import DeadLetter, DeadLetterPage
from molecule.api.queries import FRESH, PAGE, Parameter
from molecule.api.requests import DiscardBody, RedriveBody
from molecule.api.surface import Surface
from molecule.wire.v1.door_pb2 import ActRequest

_SHOW: Final = (FRESH,)
_FILTERS: Final = (
    Parameter("process", "Name of the process."),
    Parameter("environment", "Name of the environment."),
    Parameter("execution", "Id of the execution."),
    Parameter("error_class", "Error class, such as `data` or `transient.unknown`."),
    Parameter("error_code", "Error code."),
    Parameter("state", "State of the dead letter: `open`, `redriven` or `discarded`."),
    Parameter(
        "key", "Concurrency key or business key of the execution that produced the dead letter."
    ),
    Parameter(
        "since",
        "Only documents that failed at or after this time (ISO 8601 with a time zone, or "
        "Unix milliseconds).",
        "instant",
    ),
    Parameter(
        "until",
        "Only documents that failed before this time (ISO 8601 with a time zone, or Unix "
        "milliseconds).",
        "instant",
    ),
    *PAGE,
)
LetterName = Annotated[str, Path(min_length=1, max_length=64)]


def router(surface: Surface) -> APIRouter:
    """Build the router for dead letters."""
    routes = APIRouter(tags=["deadletters"])

    @routes.get(
        "/deadletters",
        **answers(DeadLetterPage),
        openapi_extra=queries.documented(_FILTERS),
    )
    async def dead_letters(request: Request) -> Response:
        """List dead letters, newest first."""
        return await surface.read(request, "deadletters", query=_FILTERS)

    @routes.get(
        "/deadletters/{dead_letter}",
        **answers(DeadLetter),
        openapi_extra=queries.documented(_SHOW),
    )
    async def dead_letter(request: Request, dead_letter: LetterName) -> Response:
        """Get a dead letter with its document."""
        return await surface.read(request, "deadletter", name=dead_letter, query=_SHOW)

    _add_ends(routes, surface)
    return routes


def _add_ends(routes: APIRouter, surface: Surface) -> None:
    limits = surface.limits

    @routes.post(
        "/deadletters/{dead_letter}/discard",
        **answers(DeadLetter),
        openapi_extra=takes(DiscardBody),
    )
    async def discard(request: Request, dead_letter: LetterName) -> Response:
        """Discard a dead letter.

        Resolving the last one that holds a concurrency key releases it.
        """
        return await surface.carry_out(
            request, "discard", dead_letter, model=DiscardBody, repeat_unknown=True
        )

    @routes.post(
        "/deadletters/{dead_letter}/redrive",
        **answers(DeadLetter),
        openapi_extra=takes(RedriveBody),
    )
    async def redrive(request: Request, dead_letter: LetterName) -> Response:
        """Redrive a dead letter by starting an execution that continues with its document.

        `redriven_as` in the response is the execution's id. Repeating the request returns the same
        execution.
        """
        queries.accept(request, (), limits=limits)
        body = await bodies.read(
            request, RedriveBody, limits=limits, limit="submission_body_bytes_max"
        )
        fields = orjson.dumps(body.model_dump(exclude_unset=True, by_alias=True))
        asked = ActRequest(action="redrive", id=dead_letter, json=fields)
        return await surface.act(request, asked, repeat_unknown=True)
