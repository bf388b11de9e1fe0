"""Serve what an editor needs to check and try undeployed text."""

import base64
from typing import Final

from fastapi import APIRouter, Request
from pydantic import BaseModel
from starlette.responses import Response

from molecule.api.design.boomi_models import BoomiExportBody, BoomiImport
from molecule.api.design.connector_models import (
    AddApplicationBody,
    AddedApplication,
    ImportBody,
    ImportedConnector,
    ImportedOperations,
)
from molecule.api.design.editing_models import (
    EvaluateBody,
    Evaluations,
    FilePreview,
    FilesBody,
    LintResult,
    PreviewBody,
)
from molecule.api.design.live_models import (
    LiveBody,
    StepRunBody,
    StepSendBody,
    SyncPlanBody,
    SyncSideBody,
)
from molecule.api.design.run_models import DraftRun, DraftRunBody, DraftTests
from molecule.api.design.schedule_models import ScheduleBody, SchedulePreview
from molecule.api.design.schema_models import (
    ImportedSchema,
    SchemaDetails,
    SchemaImportBody,
    SchemasBody,
)
from molecule.api.design.step_shape_models import StepShapesBody, StepShapesResult
from molecule.api.http import bodies, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.disconnect import cancel_on_disconnect
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.routes import repository_files
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.model.operations import design
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.design import INFER_SHAPES_ROUTE, TaskArguments
from molecule.model.schemas.design.live_results import (
    StepRun,
    SyncDraftPlan,
    SyncSideSample,
    TriggerSample,
)
from molecule.model.schemas.design.templates import RenderedTemplate, TemplateBody

_BODY_LIMIT: Final = "submission_body_bytes_max"


async def read_body[BodyT: BaseModel](
    api: ApiContext, request: Request, model: type[BodyT]
) -> BodyT:
    """Read a body that may contain files and sample data."""
    query_parameters.validate(request, (), limits=api.limits)
    return await bodies.read(request, model, limits=api.limits, limit=_BODY_LIMIT)


def _decode(text: str) -> bytes:
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        raise InvalidInput("base64: must be the file in Base64", field="base64") from None


async def send_task(
    api: ApiContext, request: Request, operation: ActionOperation[TaskArguments], body: FilesBody
) -> Response:
    """Have a worker run a task on the files in `body`."""
    files = _files_of(api, body)
    options = body.model_dump(exclude={"files", "environment"})
    arguments = TaskArguments(environment=body.environment or "", options=options)
    name = f"{body.environment}/{body.process}" if isinstance(body, LiveBody) else ""
    return await api.act(request, operation, name, arguments, files=files)


def _files_of(api: ApiContext, body: FilesBody) -> dict[str, bytes]:
    files = repository_files.decode(body.files, limits=api.limits)
    size, allowed = sum(map(len, files.values())), api.limits.yaml_bytes_max
    if size > allowed:  # Parsing cannot be interrupted, so its input is limited.
        raise LimitExceeded(limit="yaml_bytes_max", allowed=allowed, asked=size)
    return files


def router(api: ApiContext) -> APIRouter:
    """Build the router for lint, expressions, file previews and draft runs."""
    routes = APIRouter(tags=["design"])

    async def run_task(
        request: Request, operation: ActionOperation[TaskArguments], body: FilesBody
    ) -> Response:
        # An editor abandons a request when the user types on.
        return await cancel_on_disconnect(request, send_task(api, request, operation, body))

    @serves(
        routes,
        design.LIST_IMPORTED,
        **response_docs(ImportedOperations),
        openapi_extra=request_body_docs(FilesBody),
    )
    async def list_imported_operations(request: Request) -> Response:
        """List the operations of the connector files in the request and in its environment."""
        body = await read_body(api, request, FilesBody)
        return await run_task(request, design.LIST_IMPORTED, body)

    @serves(
        routes,
        design.IMPORT_CONNECTOR,
        **response_docs(ImportedConnector),
        openapi_extra=request_body_docs(ImportBody),
    )
    async def import_connector(request: Request) -> Response:
        """Turn an API description into a connector file. Nothing is fetched or stored."""
        body = await read_body(api, request, ImportBody)
        processes = {path: x for path, x in body.processes.items() if path.startswith("processes/")}
        files = {path: text.encode() for path, text in processes.items()}
        files["description"] = _decode(body.base64)
        if body.previous:
            files[f"connectors/{body.name}.yaml"] = body.previous.encode()
        options = body.model_dump(exclude={"base64", "previous", "processes"})
        arguments = TaskArguments(environment="", options=options)
        return await api.act(request, design.IMPORT_CONNECTOR, "", arguments, files=files)

    @serves(
        routes,
        design.ADD_APPLICATION,
        **response_docs(AddedApplication),
        openapi_extra=request_body_docs(AddApplicationBody),
    )
    async def add_application(request: Request) -> Response:
        """Return a profile, and a connection to its application. Nothing is stored."""
        body = await read_body(api, request, AddApplicationBody)
        arguments = TaskArguments(environment="", options=body.model_dump(exclude={"profile"}))
        files = {"profile": body.profile.encode()} if body.profile else {}
        return await api.act(request, design.ADD_APPLICATION, "", arguments, files=files)

    @serves(
        routes,
        design.RENDER_TEMPLATE,
        **response_docs(RenderedTemplate),
        openapi_extra=request_body_docs(TemplateBody),
    )
    async def render_template(request: Request) -> Response:
        """Return the template's files, without profiles and connections. Nothing is stored."""
        body = await read_body(api, request, TemplateBody)
        arguments = TaskArguments(environment="", options=body.model_dump(mode="json"))
        return await api.act(request, design.RENDER_TEMPLATE, "", arguments)

    @serves(
        routes,
        design.DESCRIBE_SCHEMAS,
        **response_docs(SchemaDetails),
        openapi_extra=request_body_docs(SchemasBody),
    )
    async def describe_schemas(request: Request) -> Response:
        """List the schemas of the request and its environment, and return the shape of one."""
        body = await read_body(api, request, SchemasBody)
        return await run_task(request, design.DESCRIBE_SCHEMAS, body)

    @serves(
        routes,
        design.IMPORT_SCHEMA,
        **response_docs(ImportedSchema),
        openapi_extra=request_body_docs(SchemaImportBody),
    )
    async def import_schema(request: Request) -> Response:
        """Turn uploads or a table's columns into schema files. Nothing is fetched or stored."""
        body = await read_body(api, request, SchemaImportBody)
        names = repository_files.decode(body.uploads, limits=api.limits)
        files = {f"schemas/{name}": _decode(body.uploads[name]) for name in names}
        arguments = TaskArguments(environment="", options=body.model_dump(exclude={"uploads"}))
        return await api.act(request, design.IMPORT_SCHEMA, "", arguments, files=files)

    @serves(
        routes,
        design.IMPORT_BOOMI,
        **response_docs(BoomiImport),
        openapi_extra=request_body_docs(BoomiExportBody),
    )
    async def import_boomi(request: Request) -> Response:
        """Translate and assess exported Boomi components. Nothing is run or stored."""
        body = await read_body(api, request, BoomiExportBody)
        arguments = TaskArguments(environment="", options={"name": body.name})
        files = {"export": _decode(body.base64)}
        return await api.act(request, design.IMPORT_BOOMI, "", arguments, files=files)

    @serves(
        routes, design.LINT, **response_docs(LintResult), openapi_extra=request_body_docs(FilesBody)
    )
    async def lint(request: Request) -> Response:
        """Report the errors and likely mistakes in files that are not deployed."""
        return await run_task(request, design.LINT, await read_body(api, request, FilesBody))

    @serves(
        routes,
        INFER_SHAPES_ROUTE,
        **response_docs(StepShapesResult),
        openapi_extra=request_body_docs(StepShapesBody),
    )
    async def infer_shapes(request: Request) -> Response:
        """Return the shapes that lint infers for the input and output of one step."""
        return await run_task(request, design.LINT, await read_body(api, request, StepShapesBody))

    @serves(
        routes,
        design.EVALUATE,
        **response_docs(Evaluations),
        openapi_extra=request_body_docs(EvaluateBody),
    )
    async def evaluate(request: Request) -> Response:
        """Evaluate expressions, templates or a `map` step against a sample document."""
        return await run_task(request, design.EVALUATE, await read_body(api, request, EvaluateBody))

    @serves(
        routes,
        design.PREVIEW_FILE,
        **response_docs(FilePreview),
        openapi_extra=request_body_docs(PreviewBody),
    )
    async def preview_file(request: Request) -> Response:
        """Read the first records of a file as a process would. The file is not stored."""
        body = await read_body(api, request, PreviewBody)
        content = _decode(body.base64)
        options = body.model_dump(exclude={"base64", "files", "environment"}, exclude_none=True)
        arguments = TaskArguments(environment=body.environment or "", options=options)
        files = _files_of(api, body) | {"file": content}
        return await api.act(request, design.PREVIEW_FILE, "", arguments, files=files)

    @serves(
        routes,
        design.PREVIEW_SCHEDULE,
        **response_docs(SchedulePreview),
        openapi_extra=request_body_docs(ScheduleBody),
    )
    async def preview_schedule(request: Request) -> Response:
        """List the next run times of a schedule that is not deployed."""
        body = await read_body(api, request, ScheduleBody)
        return await run_task(request, design.PREVIEW_SCHEDULE, body)

    @serves(
        routes,
        design.RUN_DRAFT,
        **response_docs(DraftRun),
        openapi_extra=request_body_docs(DraftRunBody),
    )
    async def run_draft(request: Request) -> Response:
        """Run undeployed text with pinned responses. Nothing is read, sent or stored."""
        body = await read_body(api, request, DraftRunBody)
        return await run_task(request, design.RUN_DRAFT, body)

    @serves(
        routes,
        design.TEST_DRAFT,
        **response_docs(DraftTests),
        openapi_extra=request_body_docs(FilesBody),
    )
    async def test_draft(request: Request) -> Response:
        """Run the test cases in the files under `tests/`."""
        return await run_task(request, design.TEST_DRAFT, await read_body(api, request, FilesBody))

    @serves(
        routes,
        design.RUN_STEP,
        **response_docs(StepRun),
        openapi_extra=request_body_docs(StepRunBody),
    )
    async def run_step(request: Request) -> Response:
        """Perform a step's reads for real, or return the write that it would send."""
        return await run_task(request, design.RUN_STEP, await read_body(api, request, StepRunBody))

    @serves(
        routes,
        design.SEND_STEP,
        **response_docs(StepRun),
        openapi_extra=request_body_docs(StepSendBody),
    )
    async def send_step(request: Request) -> Response:
        """Send a confirmed write once, if the environment allows writes from drafts."""
        body = await read_body(api, request, StepSendBody)
        return await send_task(api, request, design.SEND_STEP, body)

    @serves(
        routes,
        design.READ_TRIGGER,
        **response_docs(TriggerSample),
        openapi_extra=request_body_docs(LiveBody),
    )
    async def read_trigger(request: Request) -> Response:
        """Read a sample from a file or table trigger, without consuming anything."""
        return await run_task(request, design.READ_TRIGGER, await read_body(api, request, LiveBody))

    @serves(
        routes,
        design.PLAN_SYNC_DRAFT,
        **response_docs(SyncDraftPlan),
        openapi_extra=request_body_docs(SyncPlanBody),
    )
    async def plan_sync_draft(request: Request) -> Response:
        """Count what an undeployed sync would write, given both sides and the existing links."""
        body = await read_body(api, request, SyncPlanBody)
        return await run_task(request, design.PLAN_SYNC_DRAFT, body)

    @serves(
        routes,
        design.READ_SYNC_SIDE,
        **response_docs(SyncSideSample),
        openapi_extra=request_body_docs(SyncSideBody),
    )
    async def read_sync_side(request: Request) -> Response:
        """Read the field names and the first records of one side of a sync."""
        body = await read_body(api, request, SyncSideBody)
        return await run_task(request, design.READ_SYNC_SIDE, body)

    return routes
