"""Serve `/processes/NAME/dry-run`: run a version without sending its effects."""

from collections.abc import Awaitable
from typing import Final

import orjson
from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api import bodies, hold, queries
from molecule.api.attached import attached
from molecule.api.documentation import answers, takes
from molecule.api.processes import ProcessText
from molecule.api.queries import WAIT
from molecule.api.requests import DryRunBody
from molecule.api.shapes import DryRunShape
from molecule.api.surface import Surface, asker, json_bytes
from molecule.wire.v1.door_pb2 import ActRequest, ReadReply

_ASKS: Final = (WAIT,)
_WAIT_MS: Final = 30_000
"""The default for the `wait` query parameter."""


def router(surface: Surface) -> APIRouter:
    """Build the router for dry runs."""
    routes = APIRouter(tags=["processes"])
    limits = surface.limits

    @routes.post(
        "/processes/{process}/dry-run",
        **answers(DryRunShape),
        openapi_extra=takes(DryRunBody, queries.documented(_ASKS)),
    )
    async def dry_run(request: Request, process: ProcessText) -> Response:
        """Run a version with real reads, and list its effects instead of sending them."""
        query = queries.accept(request, _ASKS, limits=limits)
        wait_ms = queries.wait_ms(query) or min(_WAIT_MS, limits.wait_ms_max)
        body = await bodies.read(
            request, DryRunBody, limits=limits, limit="submission_body_bytes_max"
        )
        given = body.model_dump(exclude={"input", "expires"}) | {"documents": body.values}
        asked = ActRequest(action="dry_run", id=process, json=orjson.dumps(given), wait_ms=wait_ms)
        asked.credentials.CopyFrom(asker(request).credentials())

        def attempt(left_s: float) -> Awaitable[ReadReply]:
            asked.wait_ms = int(left_s * 1_000)
            return surface.door.act(asked, timeout_s=left_s + limits.door_answer_ms / 1_000)

        # Safe to retry, because a dry run sends no effects.
        asking = hold.ask(attempt, patience=surface.patience, within_s=wait_ms / 1_000)
        return json_bytes((await attached(request, asking)).json)

    return routes
