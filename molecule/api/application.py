"""Assemble the gateway's application from its routers, error handlers and middleware.

The application has no durable state, so any gateway can serve the whole cluster and may be killed
at any time.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, Final

from fastapi import APIRouter, FastAPI
from fastapi.exceptions import RequestValidationError
from fastapi.openapi.utils import get_openapi
from fastapi.routing import APIRoute
from pydantic import TypeAdapter
from pydantic.json_schema import JsonSchemaMode
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from molecule import __version__
from molecule.api.access import (
    environments,
    erasure,
    oidc,
    roles,
    second_factors,
    sessions,
    tokens,
    users,
)
from molecule.api.console.static_files import ConsoleSite
from molecule.api.design import connections as connection_files
from molecule.api.design import drafts, editing, replays, webhook_captures
from molecule.api.fast_path import FastPath
from molecule.api.http import declared_routes
from molecule.api.http.admission_control import AdmissionControl
from molecule.api.http.api_context import ApiContext
from molecule.api.http.node_client import NodeClient
from molecule.api.http.openapi import ProblemDocument, request_models, response_models
from molecule.api.http.problem_details import (
    handle_http_error,
    handle_molecule_error,
    handle_unexpected_error,
    problem_from_error,
    request_id,
)
from molecule.api.http.retry import RetryTiming
from molecule.api.http.tracing import TracingMiddleware
from molecule.api.hybrid import enrolment, site_upgrades
from molecule.api.hybrid import events as site_events
from molecule.api.ingress import handler
from molecule.api.mcp import endpoint as mcp_endpoint
from molecule.api.middleware.large_body_auth import LargeBodyAuthenticator, LargeBodyAuthMiddleware
from molecule.api.middleware.metrics import GatewayMetrics, MetricsMiddleware
from molecule.api.middleware.request_handling import (
    ConcurrencyLimitMiddleware,
    HeadAsGetMiddleware,
    RequestIdAndHeadersMiddleware,
    RequestSlots,
    UnhandledErrorMiddleware,
)
from molecule.api.middleware.session_cookie import SessionCookieMiddleware
from molecule.api.middleware.site_header import SiteHeaderMiddleware
from molecule.api.routes import (
    connections,
    credentials,
    dead_letters,
    deployments,
    dry_runs,
    events,
    health_and_metrics,
    manual,
    processes,
    records,
    syncs,
    tables,
)
from molecule.api.routes.cluster import (
    certificates,
)
from molecule.api.routes.execution import (
    balances,
    executions,
    loads,
    signals,
)
from molecule.api.routes.execution.submission_endpoints import SubmissionEndpoints
from molecule.api.scim import endpoint as scim_endpoint
from molecule.config import Limits
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.telemetry.span_recorder import SpanRecorder

_MODEL: Final = "#/components/schemas/{model}"


def build(
    node_client: NodeClient,
    limits: Limits,
    *,
    retry_timing: RetryTiming | None = None,
    expired: Callable[[], str] = str,
    take_certificate: Callable[[], object] = bool,
    spans: SpanRecorder | None = None,
    metrics_require_token: bool = False,
    oidc_settings: OidcSettings | None = None,
) -> FastAPI:
    """Build the REST application, which forwards requests to `node_client`.

    The callback `expired` returns a message if the HTTPS certificate has expired, otherwise "". The
    callback `take_certificate` reloads that certificate from its files. If `spans` is None, tracing
    is disabled. Tests pass their own `retry_timing`.
    """
    api = ApiContext(
        node_client=node_client,
        limits=limits,
        retry_timing=retry_timing or real_retry_timing(limits),
        admission=AdmissionControl(limits.submissions_in_flight_max),
    )
    metrics = GatewayMetrics(["api"], spans)  # The section of the OpenAPI document.
    app = FastAPI(
        title="Molecule",
        version=__version__,
        openapi_url="/api/openapi.json",
        docs_url=None,
        redoc_url=None,
        redirect_slashes=False,
    )
    served: list[APIRoute] = []

    def include(router: APIRouter, prefix: str = "/api/v1") -> None:
        app.include_router(router, prefix=prefix)
        served.extend(route for route in router.routes if isinstance(route, APIRoute))
        metrics.add_routes(route.path for route in router.routes if isinstance(route, Route))

    submissions, listeners = SubmissionEndpoints(api), handler.ListenerEndpoints(api)
    authenticator = LargeBodyAuthenticator(node_client, limits)
    slots = RequestSlots(limits.http_requests_max)
    # Submissions are matched first, and outside of an included router, which would cost more.
    app.router.routes[:0] = submissions.routes
    include(executions.router(api, submissions))
    for module in (
        declared_routes,
        loads,
        records,
        balances,
        events,
        signals,
        processes,
        dry_runs,
        replays,
        editing,
        drafts,
        webhook_captures,
        connection_files,
        deployments,
        environments,
        roles,
        dead_letters,
        connections,
        tables,
        erasure,
        syncs,
        site_events,
        site_upgrades,
        enrolment,
        credentials,
        tokens,
        users,
        sessions,
        second_factors,
        oidc,
    ):
        include(module.router(api))
    include(certificates.router(api, take_certificate))
    include(handler.router(listeners), prefix="")
    include(mcp_endpoint.router(api, oidc_settings, served), prefix="")
    include(scim_endpoint.router(api), prefix="")
    probes = health_and_metrics.router(
        api, metrics, expired, metrics_require_token=metrics_require_token
    )
    include(probes, prefix="")
    include(manual.router(), prefix="")
    app.add_exception_handler(MoleculeError, handle_molecule_error)
    app.add_exception_handler(HTTPException, handle_http_error)
    app.add_exception_handler(RequestValidationError, _handle_validation_error)
    # The last middleware added is the outermost, so rejected requests also get an id and metrics.
    # `FastPath` bypasses all of them, so it must do the work of a new one or decline its requests.
    app.add_middleware(HeadAsGetMiddleware)
    app.add_middleware(LargeBodyAuthMiddleware, authenticator=authenticator)
    app.add_middleware(SessionCookieMiddleware, node_client=node_client)
    app.add_middleware(SiteHeaderMiddleware)
    app.add_middleware(UnhandledErrorMiddleware)
    app.add_middleware(ConcurrencyLimitMiddleware, slots=slots)
    if spans is not None:
        app.add_middleware(TracingMiddleware, spans=spans)
    else:
        app.state.fast_path = FastPath(
            submissions=submissions,
            listeners=listeners,
            authenticator=authenticator,
            slots=slots,
            metrics=metrics,
        )
    app.add_middleware(MetricsMiddleware, metrics=metrics)
    app.add_middleware(RequestIdAndHeadersMiddleware)
    app.router.default = ConsoleSite(app.router.not_found)
    # FastAPI's documented extension point
    app.openapi = _cached_openapi(app)  # type: ignore[method-assign]
    return app


def real_retry_timing(limits: Limits) -> RetryTiming:
    """Return retry timing that uses the event loop's real clock."""
    return RetryTiming(
        now_s=lambda: asyncio.get_running_loop().time(),
        pause_s=asyncio.sleep,
        repeat_s=limits.gateway_retry_ms / 1000,
    )


async def _handle_validation_error(request: Request, error: Exception) -> Response:
    """Handle invalid path parameters. Bodies and query parameters are validated separately."""
    if not isinstance(error, RequestValidationError):
        return await handle_unexpected_error(request, error)
    problems = [
        f"{'.'.join(map(str, problem['loc']))}: {problem['msg']}" for problem in error.errors()
    ]
    return problem_from_error(InvalidInput("; ".join(problems))).response(
        request=request_id(request)
    )


def _cached_openapi(app: FastAPI) -> Callable[[], dict[str, Any]]:
    def describe() -> dict[str, Any]:
        if app.openapi_schema is None:
            app.openapi_schema = _build_openapi(app)
        return app.openapi_schema

    return describe


def _build_openapi(app: FastAPI) -> dict[str, Any]:
    """Return FastAPI's OpenAPI document, extended with our models and the security scheme."""
    document = get_openapi(title=app.title, version=app.version, routes=app.routes)
    schemas = document.setdefault("components", {}).setdefault("schemas", {})
    modes: dict[JsonSchemaMode, Sequence[type]] = {
        "validation": (*request_models(), ProblemDocument),
        "serialization": response_models(),
    }
    for mode, models in modes.items():
        for model in models:
            schema = TypeAdapter(model).json_schema(ref_template=_MODEL, mode=mode)
            schemas.update(schema.pop("$defs", {}))
            schemas[model.__name__] = schema
    document["components"]["securitySchemes"] = {"bearer": {"type": "http", "scheme": "bearer"}}
    document["security"] = [{"bearer": []}]
    return document
