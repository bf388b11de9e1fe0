"""Serve `/livez`, `/readyz`, `/startupz` and `/metrics`.

`/livez` reports only on the gateway process. The others query the node process once, with a short
timeout and no retries, because a probe must reflect the current state.
"""

from collections.abc import Callable
from typing import Any, Final

import orjson
from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.documentation import answers
from molecule.api.metrics import GatewayMetrics
from molecule.api.shapes import Alive, Readiness
from molecule.api.surface import Surface, asker, json_answer
from molecule.model.errors import MoleculeError
from molecule.telemetry import exposition
from molecule.telemetry.exposition import Form
from molecule.wire.v1.door_pb2 import ReadRequest

_TEXT_ANSWER: Final[dict[int | str, dict[str, Any]]] = {
    200: {
        "description": (
            "Metrics in the Prometheus text format, or in OpenMetrics if the client accepts it."
        ),
        "content": {"text/plain": {}, "application/openmetrics-text": {}},
    }
}


def router(
    surface: Surface, metrics: GatewayMetrics, expired: Callable[[], str] = str
) -> APIRouter:
    """Build the router for probes. `expired` returns a message if the HTTPS certificate expired."""
    routes = APIRouter(tags=["probes"])

    @routes.get("/livez", **answers(Alive))
    async def alive() -> Response:
        """Check that the gateway process is alive.

        An expired certificate is reported in the response but does not fail the probe, because a
        restart would not fix it.
        """
        told = {"certificates_expired": reason} if (reason := expired()) else {}
        return json_answer({"alive": True, **told}, headers={})

    @routes.get("/readyz", **answers(Readiness, also={503: Readiness}))
    async def ready(request: Request) -> Response:
        """Check that this node can accept work: it has a leader, an open store and is not draining.

        Returns 503 with the reasons if it is not ready.
        """
        health = await _health(surface, request)
        return _probe(health, holds=health["ready"])

    @routes.get("/startupz", **answers(Readiness, also={503: Readiness}))
    async def started(request: Request) -> Response:
        """Check that the node process has loaded its data directory and joined the cluster."""
        health = await _health(surface, request)
        return _probe(health, holds=health["started"])

    @routes.get("/metrics", responses=_TEXT_ANSWER)
    async def everything_counted(request: Request) -> Response:
        """Get the metrics of the node process and this gateway."""
        form = exposition.asked_for(request.headers.get("accept", ""))
        text = await _node_metrics(surface, request, form)
        return Response(metrics.written(text, form), headers={"content-type": form.media_type})

    return routes


def _probe(health: dict[str, Any], *, holds: bool) -> Response:
    headers = {} if holds else {"retry-after": "1"}
    return json_answer(health, status=200 if holds else 503, headers=headers)


async def _health(surface: Surface, request: Request) -> dict[str, Any]:
    told: dict[str, Any] = {
        "ready": False,
        "started": False,
        "draining": False,
        "empty": False,
        "role": "",
        "reasons": [],
        "node": "",
        "leader": "",
    }
    try:
        reply = await surface.door.read(_asked(request, "health"), timeout_s=_timeout_s(surface))
        told |= orjson.loads(reply.json)
    except (MoleculeError, orjson.JSONDecodeError) as error:
        told["reasons"] = [f"the node process is not responding: {error}"]
    return told


async def _node_metrics(surface: Surface, request: Request, form: Form) -> str | None:
    asked = _asked(request, "metrics")
    asked.query["form"] = form
    try:
        reply = await surface.door.read(asked, timeout_s=_timeout_s(surface))
        return str(orjson.loads(reply.json)["text"])
    except (MoleculeError, orjson.JSONDecodeError, KeyError):
        return None


def _asked(request: Request, resource: str) -> ReadRequest:
    return ReadRequest(credentials=asker(request).credentials(), resource=resource)


def _timeout_s(surface: Surface) -> float:
    return surface.limits.probe_ms_max / 1000
