"""Serve `/livez`, `/readyz`, `/startupz` and `/metrics`.

`/livez` reports only on the gateway process. The other probes query the node process once, with a
short timeout and no retries, because a probe must reflect the current state.
"""

from collections.abc import Callable
from typing import Any, Final

import orjson
import structlog
from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext, json_response, request_caller
from molecule.api.http.node_client import build_read_request
from molecule.api.http.openapi import response_docs
from molecule.api.middleware.metrics import GatewayMetrics
from molecule.api.schemas.responses import Alive, Readiness
from molecule.model.errors import MoleculeError, OutcomeUnknown
from molecule.model.operations.gateway import GET_HEALTH, GET_METRICS
from molecule.telemetry.metrics import exposition
from molecule.telemetry.metrics.exposition import MetricsFormat

_log = structlog.get_logger()

_SLOW_SCRAPE_FACTOR: Final = 3
"""The further probe timeouts for which a scrape waits if the node process is responsive."""
_METRICS_RESPONSE: Final[dict[int | str, dict[str, Any]]] = {
    200: {
        "description": (
            "Metrics in the Prometheus text format, or in OpenMetrics if the client accepts it."
        ),
        "content": {"text/plain": {}, "application/openmetrics-text": {}},
    }
}


def router(
    api: ApiContext,
    metrics: GatewayMetrics,
    expired: Callable[[], str] = str,
    *,
    metrics_require_token: bool = False,
) -> APIRouter:
    """Build the router for health probes and metrics.

    The callback `expired` returns a message if the HTTPS certificate has expired, otherwise "".
    """
    routes = APIRouter(tags=["probes"])

    @routes.get("/livez", **response_docs(Alive))
    async def alive() -> Response:
        """Check that the gateway process is alive.

        An expired certificate is reported in the response but does not fail the probe, because a
        restart would not fix it.
        """
        expiry = {"certificates_expired": reason} if (reason := expired()) else {}
        return json_response({"alive": True, **expiry}, headers={})

    @routes.get("/readyz", **response_docs(Readiness, also={503: Readiness}))
    async def ready(request: Request) -> Response:
        """Check that this node can accept work: its state is current and it is not draining.

        Returns 503 with the reasons if it is not ready.
        """
        health = await _health(api, request)
        if request.query_params.get("location") == "active" and health["role"] == "standby":
            reasons = [*health["reasons"], "this node is in the standby location"]
            health = {**health, "ready": False, "reasons": reasons}
        return _probe_response(health, is_healthy=health["ready"])

    @routes.get("/startupz", **response_docs(Readiness, also={503: Readiness}))
    async def started(request: Request) -> Response:
        """Check that the node process has loaded its data directory and joined the cluster."""
        health = await _health(api, request)
        return _probe_response(health, is_healthy=health["started"])

    @routes.get("/metrics", responses=_METRICS_RESPONSE)
    async def everything_counted(request: Request) -> Response:
        """Get the metrics of the node process and this gateway."""
        form = exposition.negotiate_format(request.headers.get("accept", ""))
        text = await _node_metrics(api, request, form, authorize=metrics_require_token)
        return Response(metrics.render(text, form), headers={"content-type": form.media_type})

    return routes


def _probe_response(health: dict[str, Any], *, is_healthy: bool) -> Response:
    headers = {} if is_healthy else {"retry-after": "1"}
    return json_response(health, status=200 if is_healthy else 503, headers=headers)


async def _health(api: ApiContext, request: Request) -> dict[str, Any]:
    health: dict[str, Any] = {
        "ready": False,
        "started": False,
        "draining": False,
        "empty": False,
        "role": "",
        "reasons": [],
        "node": "",
        "leader": "",
    }
    read_request = build_read_request(GET_HEALTH, caller=request_caller(request))
    try:
        reply = await api.node_client.read(read_request, timeout_s=_timeout_s(api))
        health |= orjson.loads(reply.json)
    except (MoleculeError, orjson.JSONDecodeError) as error:
        health["reasons"] = [f"the node process is not responding: {error}"]
    return health


async def _node_metrics(
    api: ApiContext, request: Request, form: MetricsFormat, *, authorize: bool
) -> str | None:
    query = {"form": form, **({"authorize": "true"} if authorize else {})}
    read_request = build_read_request(GET_METRICS, caller=request_caller(request), query=query)
    try:
        try:
            reply = await api.node_client.read(read_request, timeout_s=_timeout_s(api))
        except OutcomeUnknown:
            if not (await _health(api, request))["started"]:
                raise
            # The node is still rendering many series, and this request joins that work.
            timeout_s = _SLOW_SCRAPE_FACTOR * _timeout_s(api)
            reply = await api.node_client.read(read_request, timeout_s=timeout_s)
        return str(orjson.loads(reply.json)["text"])
    except (MoleculeError, orjson.JSONDecodeError, KeyError) as error:
        if authorize:
            raise  # Only the node process can check the token.
        _log.warning("node_metrics_missing", reason=str(error))
        return None


def _timeout_s(api: ApiContext) -> float:
    return api.limits.probe_ms_max / 1000
