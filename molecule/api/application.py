"""Assemble the gateway's application from its routers, error handlers and middleware.

The application has no durable state, so any gateway can serve the whole cluster and may be killed
at any time.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, Final

from fastapi import FastAPI
from fastapi.exceptions import RequestValidationError
from fastapi.openapi.utils import get_openapi
from pydantic import BaseModel
from pydantic.json_schema import JsonSchemaMode
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from molecule import __version__
from molecule.api import (
    alerts,
    approvals,
    certificates,
    checkup,
    cluster,
    connections,
    credentials,
    deadletters,
    deploying,
    dry_runs,
    executions,
    generations,
    listening,
    members,
    nodes,
    notice_routes,
    operations,
    probes,
    processes,
    queues,
    retention,
    signals,
    tables,
    triggers,
    upgrades,
)
from molecule.api.alert_shapes import AcknowledgeBody, SilenceBody, TestBody
from molecule.api.documentation import ProblemDocument, answered
from molecule.api.door import DoorClient
from molecule.api.hold import Patience
from molecule.api.knocking import Knocking
from molecule.api.layers import Bounding, Heading, Naming, Shielding
from molecule.api.metrics import Counting, GatewayMetrics
from molecule.api.plain import submissions_of
from molecule.api.problems import answer_http, answer_known, answer_unknown, problem_of, request_id
from molecule.api.requests import (
    AdmitBody,
    ApplyBody,
    BatchBody,
    BulkBody,
    CancelBody,
    DiscardBody,
    DrainBody,
    DryRunBody,
    EmptyBody,
    JoinBody,
    LeaveBody,
    LeverBody,
    LimitBody,
    LogLevelBody,
    MaintenanceBody,
    PauseBody,
    PromoteBody,
    PurgeBody,
    RedriveBody,
    ReleaseBody,
    ResolveBody,
    RetryBody,
    RewindBody,
    RollbackBody,
    SettleKeyBody,
    StopBody,
    SubmitBody,
    TokenBody,
    TransferBody,
    UndrainBody,
)
from molecule.api.surface import Surface
from molecule.api.tracing import Tracing
from molecule.api.upgrade_shapes import FinalizeBody
from molecule.config import Limits
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.telemetry.spans import Spans

_DOORS: Final = (
    *("executions", "processes", "apply", "deadletters", "connections", "tables", "approvals"),
    *("credentials", "queues", "nodes", "cluster", "retention", "certificates", "alerts"),
    *("routes", "checkup"),
    *("livez", "readyz", "startupz", "metrics", "api"),
)
_BODIES: Final = (
    SubmitBody,
    BatchBody,
    CancelBody,
    PurgeBody,
    ResolveBody,
    ReleaseBody,
    RetryBody,
    LeverBody,
    LimitBody,
    PauseBody,
    LogLevelBody,
    StopBody,
    RewindBody,
    MaintenanceBody,
    BulkBody,
    DryRunBody,
    SettleKeyBody,
    RedriveBody,
    DiscardBody,
    PromoteBody,
    RollbackBody,
    ApplyBody,
    DrainBody,
    UndrainBody,
    EmptyBody,
    AdmitBody,
    JoinBody,
    LeaveBody,
    TokenBody,
    TransferBody,
    FinalizeBody,
    AcknowledgeBody,
    SilenceBody,
    TestBody,
    tables.TableRowBody,
    credentials.CredentialBody,
    credentials.WrapBody,
    approvals.DecisionBody,
    generations.LetGoBody,
    ProblemDocument,
)

_MODEL: Final = "#/components/schemas/{model}"


def build(
    door: DoorClient,
    limits: Limits,
    *,
    patience: Patience | None = None,
    expired: Callable[[], str] = str,
    take_certificate: Callable[[], object] = bool,
    spans: Spans | None = None,
) -> FastAPI:
    """Build the REST application, which forwards requests to `node_client`.

    Tests pass their own `retry_timing`. `expired` returns a message if the HTTPS certificate has
    expired, otherwise "". `take_certificate` reloads the certificate from its files. If `spans` is
    None, tracing is disabled.
    """
    surface = Surface(door=door, limits=limits, patience=patience or patient(limits))
    metrics = GatewayMetrics(_DOORS, spans)
    app = FastAPI(
        title="Molecule",
        version=__version__,
        openapi_url="/api/openapi.json",
        docs_url=None,
        redoc_url=None,
        redirect_slashes=False,
    )
    of_executions = executions.router(surface)
    app.include_router(of_executions, prefix="/api/v1")
    of_work = (signals, approvals, processes, dry_runs, deploying, deadletters, connections, tables)
    of_all = (nodes, members, cluster, retention, triggers, operations, upgrades, alerts)
    for part in (*of_work, credentials, queues, notice_routes, *of_all, generations, checkup):
        app.include_router(part.router(surface), prefix="/api/v1")
    app.include_router(certificates.router(surface, take_certificate), prefix="/api/v1")
    app.include_router(listening.router(surface))
    app.include_router(probes.router(surface, metrics, expired))
    app.add_exception_handler(MoleculeError, answer_known)
    app.add_exception_handler(HTTPException, answer_http)
    app.add_exception_handler(RequestValidationError, _answer_invalid)
    # The last middleware added is the outermost, so rejected requests also get an id and metrics.
    app.add_middleware(Heading, but_below=listening.PREFIX)
    app.add_middleware(Knocking, door=door, limits=limits)
    app.add_middleware(Shielding)
    app.add_middleware(Bounding, requests_max=limits.http_requests_max)
    if spans is not None:
        app.add_middleware(Tracing, spans=spans)
    app.add_middleware(Counting, metrics=metrics)
    app.add_middleware(Naming)
    app.router.routes[:0] = submissions_of(of_executions)
    # FastAPI's documented extension point
    app.openapi = _document(app)  # type: ignore[method-assign]
    return app


def patient(limits: Limits) -> Patience:
    """Return retry timing that uses the event loop's real clock."""
    return Patience(
        now_s=lambda: asyncio.get_running_loop().time(),
        pause_s=asyncio.sleep,
        repeat_s=limits.door_repeat_ms / 1000,
    )


async def _answer_invalid(request: Request, error: Exception) -> Response:
    """Handle invalid path parameters. Bodies and query parameters are validated separately."""
    if not isinstance(error, RequestValidationError):
        return await answer_unknown(request, error)
    faults = [f"{'.'.join(map(str, fault['loc']))}: {fault['msg']}" for fault in error.errors()]
    return problem_of(InvalidInput("; ".join(faults))).response(request=request_id(request))


def _document(app: FastAPI) -> Callable[[], dict[str, Any]]:
    def describe() -> dict[str, Any]:
        if app.openapi_schema is None:
            app.openapi_schema = _described(app)
        return app.openapi_schema

    return describe


def _described(app: FastAPI) -> dict[str, Any]:
    """Return FastAPI's OpenAPI document, extended with our models and the security scheme."""
    document = get_openapi(title=app.title, version=app.version, routes=app.routes)
    schemas = document.setdefault("components", {}).setdefault("schemas", {})
    modes: dict[JsonSchemaMode, Sequence[type[BaseModel]]] = {
        "validation": _BODIES,
        "serialization": answered(),
    }
    for mode, models in modes.items():
        for model in models:
            schema = model.model_json_schema(ref_template=_MODEL, mode=mode)
            schemas.update(schema.pop("$defs", {}))
            schemas[model.__name__] = schema
    document["components"]["securitySchemes"] = {"bearer": {"type": "http", "scheme": "bearer"}}
    document["security"] = [{"bearer": []}]
    return document
