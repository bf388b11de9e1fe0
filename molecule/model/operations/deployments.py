"""Operations on deployments and versions."""

from typing import Final, Literal, NotRequired, TypedDict

from molecule.model.operations.declaration.base import (
    SIGNED_IN,
    ActionOperation,
    Audited,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import (
    FRESH,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import CustomRoute, Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.declaration.tools import Tool, ToolResult
from molecule.model.responses.sensitivity import Metadata
from molecule.model.schemas.triggers import OpenApiShape
from molecule.model.schemas.versions import EnvironmentFiles, VersionSources

Side = Literal["mine", "theirs"]
SAVED_TESTS_BYTES_MAX: Final = 1024 * 1024
_SHOWN_FILE_LENGTH_MAX: Final = 16_000


class MergeArguments(TypedDict, total=False):
    """What a deployment started from, and how it treats the changes that others made since."""

    base_version: str
    base_files: dict[str, str]
    choices: dict[str, Side]
    on_conflict: Side
    overwrite: Metadata[bool]
    refuse_drift: bool
    remove_needed: bool
    accept_replay: str


class ApplyArguments(MergeArguments, total=False):
    """The options for applying files to an environment."""

    settings_only: bool
    prune: bool
    process: str
    instead_of: str
    trigger_on: bool
    folders: list[dict[str, str]]
    """For a deployment from a hub: the version of each process to build from each folder."""


class ActivationArguments(ReasonArguments, total=False):
    """The version to activate, and the version that the caller expects it to replace."""

    version: str
    instead_of: str


class PromoteArguments(ActivationArguments, MergeArguments):
    """The source and target environments of a promotion."""

    from_environment: str
    environment: str
    trigger_on: NotRequired[bool]
    plan: NotRequired[bool]
    saved_tests: NotRequired[bool]


class RollbackArguments(ActivationArguments, total=False):
    """The environment in which to roll back."""

    environment: str
    accept_replay: str


def _editable_files(version: ToolResult) -> ToolResult:
    """Only name the large files, and the connections, whose settings may contain a secret."""
    files = {
        path: text
        for path, text in version["files"].items()
        if path.startswith("processes/")
        or (not path.startswith("connections/") and len(text) <= _SHOWN_FILE_LENGTH_MAX)
    }
    return {**version, "files": files, "other_files": sorted(version["files"].keys() - files)}


GET_VERSION = ReadOperation(
    "version",
    permission="version.read",
    scope=Scope.ANY_DEPLOYMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(FRESH,),
    route=Route(
        "GET /processes/{process}/versions/{version}",
        "Get the source files of a version. A prefix of the version's hash is sufficient.",
        returns=VersionSources,
    ),
    tool=Tool(
        "get-version",
        "A draft needs the process's file, and only those other files that it changes.",
        without=("fresh",),
        shorten=_editable_files,
    ),
)
EXPORT_FILES = ReadOperation(
    "sources",
    needs_worker=True,
    permission="process.export",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(
        FRESH,
        Parameter("tests", "If `true`, add the saved tests, which need `payload.read`.", "flag"),
        Parameter(
            "newest",
            "If `true` and processes have different copies of a file, export the newest instead of "
            "failing. Applying the files then updates the other processes.",
            "flag",
        ),
    ),
    route=Route(
        "GET /environments/{environment}/files",
        "Export the active files of an environment. Applying them again changes nothing.",
        name="files",
        tag="processes",
        returns=EnvironmentFiles,
        client_name="EXPORT_ENVIRONMENT",
    ),
)
# The handler requires `execution.submit` or `version.read` for each listener.
GET_OPENAPI = ReadOperation(
    "openapi",
    needs_worker=True,
    permission=SIGNED_IN,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(Parameter("via_site", "Describe the listeners that a hub relays to this site."), FRESH),
    route=Route(
        "GET /environments/{environment}/openapi",
        "Get the OpenAPI description of the listeners that you may call or read.",
        name="listener_openapi",
        tag="triggers",
        returns=OpenApiShape,
    ),
)
# Versions are identified by content, so applying is idempotent.
APPLY = ActionOperation(
    "apply",
    ApplyArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.apply",
    scope=Scope.PART_OF_ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=CustomRoute("POST /apply"),
    other_routes=(CustomRoute("POST /processes"),),
)
PLAN_APPLY = ActionOperation(
    "plan_apply",
    ApplyArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.plan",
    scope=Scope.PART_OF_ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=CustomRoute("POST /apply/plan"),
    audited=Audited.AS_READ,
)
PROMOTE = ActionOperation(
    "promote",
    PromoteArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.promote",
    scope=Scope.PROMOTION,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=CustomRoute("POST /processes/{process}/promote"),
    audited=Audited.UNLESS_PLAN,
)
ROLL_BACK = ActionOperation(
    "rollback",
    RollbackArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.rollback",
    scope=Scope.PROCESS,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=CustomRoute("POST /processes/{process}/rollback"),
)
