"""Operations for designing processes.

The responses of `DESIGN` operations are not redacted, because their data comes from the request.
Those that call real systems are refused to a caller without `payload.read` instead.
"""

from typing import Any, Final, TypedDict

from molecule.model.operations.declaration.base import (
    SIGNED_IN,
    ActionOperation,
    Audited,
    ReadOperation,
)
from molecule.model.operations.declaration.coverage import Covered
from molecule.model.operations.declaration.parameters import (
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import DRAFT_AT_SITE, Local
from molecule.model.operations.declaration.routes import BaseRoute, CustomRoute, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.declaration.tools import Tool, ToolResult
from molecule.model.responses.sensitivity import Metadata
from molecule.model.schemas.design.applications import Applications
from molecule.model.schemas.design.component_models import ComponentCatalog
from molecule.model.schemas.design.drafts import DraftPage, DraftShape
from molecule.model.schemas.design.live_results import (
    StepRun,
    SyncDraftPlan,
    SyncSideSample,
    TriggerSample,
)
from molecule.model.schemas.design.run_models import ExecutionTestCase
from molecule.model.schemas.design.templates import TemplateChoices

DESIGN: Final = "process.design"
"""The permission to lint, evaluate and run text that is not deployed."""
_EDITOR_DATA: Final = ("sample_data", "base_files")
"""The parts of a draft that only the console edits. A save that omits them keeps them."""


class TaskArguments(TypedDict):
    """The environment over which the request's files are laid, and the options of the task."""

    environment: Metadata[str]
    options: Metadata[dict[str, Any]]


def _task(
    name: str,
    *,
    route: BaseRoute,
    other_routes: tuple[BaseRoute, ...] = (),
    tool: Tool | None = None,
) -> ActionOperation[TaskArguments]:
    return ActionOperation(
        name,
        TaskArguments,
        idempotent=True,
        needs_worker=True,
        permission=DESIGN,
        scope=Scope.FILTERED,
        redact=False,
        runs=Local.EDITING,
        route=route,
        other_routes=other_routes,
        tool=tool,
        audited=Audited.AS_READ,
    )


def _live_task(
    name: str, response: type, *, route: BaseRoute, audit_as: str = ""
) -> ActionOperation[TaskArguments]:
    return ActionOperation(
        name,
        TaskArguments,
        idempotent=False,
        needs_worker=True,
        permission=DESIGN,
        scope=Scope.DEPLOYMENT,
        response=response,
        runs=DRAFT_AT_SITE,
        route=route,
        audit_as=audit_as,
    )


LIST_COMPONENTS = ReadOperation(
    "components",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    route=Route(
        "GET /components",
        "List the steps, operations, triggers and connectors, with the schemas of their fields.",
        name="list_components",
        tag="design",
        returns=ComponentCatalog,
    ),
)
LIST_APPLICATIONS = ReadOperation(
    "applications",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    route=Route(
        "GET /applications",
        "List the shipped profiles, with their questions, steps, record types and webhooks.",
        name="list_applications",
        tag="design",
        returns=Applications,
    ),
)
DESCRIBE_TEMPLATE = ReadOperation(
    "describe_template",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.EDITING,
    route=Route(
        "GET /templates/order-to-cash",
        "List the template's shops and ERPs, with their questions and their table columns.",
        name="describe_template",
        tag="design",
        returns=TemplateChoices,
    ),
)
INFER_SHAPES_ROUTE = CustomRoute("POST /lint/shapes")
LINT = _task(
    "lint",
    route=CustomRoute("POST /lint"),
    other_routes=(INFER_SHAPES_ROUTE,),
    tool=Tool("lint", "Only errors prevent a deployment.", takes_draft=True),
)
EVALUATE = _task("evaluate", route=CustomRoute("POST /expressions/evaluate"))
PREVIEW_FILE = _task("preview_file", route=CustomRoute("POST /files/preview"))
PREVIEW_SCHEDULE = _task("preview_schedule", route=CustomRoute("POST /schedules/preview"))
LIST_IMPORTED = _task("list_imported", route=CustomRoute("POST /connectors/operations"))
IMPORT_CONNECTOR = _task("import_connector", route=CustomRoute("POST /connectors/import"))
ADD_APPLICATION = _task("add_application", route=CustomRoute("POST /connectors/add"))
RENDER_TEMPLATE = _task("render_template", route=CustomRoute("POST /templates/order-to-cash"))
IMPORT_BOOMI = _task("import_boomi", route=CustomRoute("POST /boomi/import"))
DESCRIBE_SCHEMAS = _task("describe_schemas", route=CustomRoute("POST /schemas/describe"))
IMPORT_SCHEMA = _task("import_schema", route=CustomRoute("POST /schemas/import"))
RUN_DRAFT = _task(
    "run_draft",
    route=CustomRoute("POST /draft-runs"),
    tool=Tool("run-draft", "It shows each step's documents and each write.", takes_draft=True),
)
TEST_DRAFT = _task(
    "test_draft",
    route=CustomRoute("POST /draft-runs/tests"),
    tool=Tool(
        "test",
        "Other systems are mocked. If `cases` is empty, nothing was tested. The guide "
        "`how-to/test-a-process.md` shows the format.",
        takes_draft=True,
    ),
)
# The handler also requires `payload.read`, and every permission that deploying the files needs.
RUN_STEP = _live_task(
    "run_step",
    StepRun,
    route=CustomRoute("POST /draft-runs/step", client_name="RUN_DRAFT_STEP"),
    audit_as="draft.run_step",
)
SEND_STEP = _live_task(
    "send_step",
    StepRun,
    route=CustomRoute("POST /draft-runs/step/send"),
    audit_as="draft.send_step",
)
READ_TRIGGER = _live_task(
    "read_trigger",
    TriggerSample,
    route=CustomRoute("POST /draft-runs/trigger"),
    audit_as="draft.read_trigger",
)
PLAN_SYNC_DRAFT = _live_task(
    "plan_sync_draft",
    SyncDraftPlan,
    route=CustomRoute("POST /draft-runs/sync-plan", repeatable=True),
    audit_as="draft.plan_sync",
)
READ_SYNC_SIDE = _live_task(
    "read_sync_side",
    SyncSideSample,
    route=CustomRoute("POST /draft-runs/sync-side"),
    audit_as="draft.read_sync_side",
)
# The handler also requires `payload.read`, because a test case consists of payloads.
GET_TEST_CASE = ReadOperation(
    "test_case",
    needs_worker=True,
    permission=DESIGN,
    scope=Scope.EXECUTION,
    redact=False,
    runs=Local.NOT_RELAYED,
    at_sites=Covered.NOT_FOUND,
    route=Route(
        "GET /executions/{execution}/test-case",
        "Build a test case from a finished execution's input and its failure, if it failed.",
        name="get_test_case",
        tag="design",
        returns=ExecutionTestCase,
        segments=(Segment("execution", 256),),
    ),
)


class DraftArguments(TypedDict, total=False):
    """The fields of a draft to set. Its files are sent as the action's files."""

    environment: str
    process: str
    base_version: str
    base_files: dict[str, str]
    sample_data: dict[str, Any]
    revision: int
    keep_files: bool
    remove_files: list[str]


def _draft_action(
    verb: str,
    *,
    idempotent: bool,
    route: BaseRoute,
    audited: Audited = Audited.AS_CHANGE,
    tool: Tool | None = None,
) -> ActionOperation[DraftArguments]:
    return ActionOperation(
        f"{verb}_draft",
        DraftArguments,
        idempotent=idempotent,
        permission=f"draft.{verb}",
        scope=Scope.FILTERED,
        redact=False,
        runs=Local.EDITING,
        route=route,
        audited=audited,
        tool=tool,
    )


def _without_editor_data(draft: ToolResult) -> ToolResult:
    return {name: value for name, value in draft.items() if name not in _EDITOR_DATA}


LIST_DRAFTS = ReadOperation(
    "drafts",
    whole_list=True,
    permission="draft.list",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.EDITING,
    query=(
        Parameter("environment", "Only the drafts for this environment."),
        Parameter("process", "Only the drafts of this process."),
        *PAGE,
    ),
    route=Route(
        "GET /drafts",
        "List the drafts that the caller may see.",
        name="list_drafts",
        tag="design",
        returns=DraftPage,
    ),
    tool=Tool("list-drafts", without=("fresh",), defaults={"limit": 20}),
)
# The handler withholds test cases and sample data from a caller without `payload.read`.
GET_DRAFT = ReadOperation(
    "draft",
    permission="draft.read",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.EDITING,
    query=(FRESH,),
    route=Route(
        "GET /drafts/{draft}",
        "Get a draft. Reading its test cases or sample data is audited.",
        name="get_draft",
        tag="design",
        returns=DraftShape,
    ),
    tool=Tool(
        "get-draft", without=("fresh",), defaults={"fresh": True}, shorten=_without_editor_data
    ),
)
CREATE_DRAFT = _draft_action(
    "create",
    idempotent=False,
    route=CustomRoute("POST /drafts"),
    tool=Tool(
        "create-draft",
        "Its files are `processes/PROCESS.yaml` and `tests/PROCESS.yaml`. To change a deployed "
        "process, set `base_version` to its version. A person deploys the draft in the console, "
        "at `/drafts/ID`.",
        without=_EDITOR_DATA,
        read_only=False,
    ),
)
# Auditing autosave would flood the log. A draft records who saved it last.
SAVE_DRAFT = _draft_action(
    "save",
    idempotent=True,
    route=CustomRoute("PUT /drafts/{draft}"),
    audited=Audited.AS_READ,
    tool=Tool(
        "save-draft",
        "Send the whole text of each file that changes. The draft keeps its other files.",
        without=(*_EDITOR_DATA, "keep_files"),
        defaults={"keep_files": True},
        read_only=False,
    ),
)
DELETE_DRAFT = _draft_action("delete", idempotent=True, route=CustomRoute("DELETE /drafts/{draft}"))
