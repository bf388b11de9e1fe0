"""Serve `/alerts`: list, acknowledge, silence and test the alerts that the leader evaluates."""

from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api import queries
from molecule.api.alert_shapes import (
    AcknowledgeBody,
    AlertPage,
    AlertShape,
    SilenceBody,
    SilencedShape,
    TakenShape,
    TestBody,
    TestedShape,
)
from molecule.api.documentation import answers, takes
from molecule.api.queries import FRESH, Parameter
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)
_LIST: Final = (Parameter("all", "If `true`, include resolved alerts.", "flag"), FRESH)
Name = Annotated[str, Path(min_length=1, max_length=64, description="Id or name of the alert.")]
SilenceId = Annotated[str, Path(min_length=1, max_length=64, description="Id of the silence.")]


def router(surface: Surface) -> APIRouter:
    """Build the router for alerts."""
    routes = APIRouter(tags=["alerts"])

    @routes.get("/alerts", **answers(AlertPage), openapi_extra=queries.documented(_LIST))
    async def alerts(request: Request) -> Response:
        """List the firing alerts and the active silences."""
        return await surface.read(request, "alerts", query=_LIST)

    @routes.get("/alerts/{name}", **answers(AlertShape), openapi_extra=queries.documented(_SHOW))
    async def alert(request: Request, name: Name) -> Response:
        """Get an alert, including the recommended first action."""
        return await surface.read(request, "alert", name=name, query=_SHOW)

    @routes.post(
        "/alerts/{name}/acknowledge", **answers(TakenShape), openapi_extra=takes(AcknowledgeBody)
    )
    async def acknowledge(request: Request, name: Name) -> Response:
        """Acknowledge an alert, which stops repeat notifications while it keeps firing."""
        return await surface.carry_out(
            request, "alert_acknowledge", name, model=AcknowledgeBody, repeat_unknown=True
        )

    @routes.post(
        "/alerts/{name}/silence", **answers(SilencedShape), openapi_extra=takes(SilenceBody)
    )
    async def silence(request: Request, name: Name) -> Response:
        """Silence notifications for alerts with this name for a time. The name `*` matches all."""
        # Not idempotent: a retry would create a second silence. The same applies to test alerts.
        return await surface.carry_out(
            request, "alert_silence", name, model=SilenceBody, repeat_unknown=False
        )

    @routes.delete("/alerts/silences/{silence_id}", **answers(SilencedShape))
    async def unsilence(request: Request, silence_id: SilenceId) -> Response:
        """Remove a silence. Notifications are sent for alerts that are still firing."""
        return await surface.carry_out(request, "alert_unsilence", silence_id, repeat_unknown=False)

    @routes.post("/alerts/test", **answers(TestedShape), openapi_extra=takes(TestBody))
    async def test(request: Request) -> Response:
        """Fire a test alert to check that notifications are delivered."""
        return await surface.carry_out(request, "alert_test", model=TestBody, repeat_unknown=False)

    return routes
