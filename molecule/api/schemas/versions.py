"""Define the response models for process versions, apply plans and activation."""

from typing import Any

from pydantic import Field

from molecule.api.schemas.base_models import OpenShape
from molecule.api.schemas.merges import MergeReport
from molecule.api.schemas.responses import Deletion, Drift
from molecule.model.network.placement_advice import PlacementAdvice


class TargetShape(OpenShape):
    """A connection that a process uses, and its address in this environment."""

    connection: str
    connector: str
    address: str


class TouchShape(OpenShape):
    """A step with an external effect, and its target. `effect` is `idempotent` or `once`."""

    step: str
    type: str
    effect: str
    connection: str
    address: str


class PlannedProcess(OpenShape):
    """The change that `apply` would make to one process.

    `change` is `new`, `changed` (a different version), `switched` (only its trigger is turned on or
    off) or `unchanged`. `batching` says whether a message trigger batches, and if not, why.
    """

    process: str
    change: str
    version: str
    active_version: str
    active_number: int = 0
    has_trigger: bool
    trigger_on: bool
    trigger_was_on: bool
    listener: str
    listener_was: str
    batching: str = ""
    connections: list[TargetShape]
    effects: list[TouchShape]
    missing: list[str]


class ChangedSetting(OpenShape):
    """A changed value or address of the environment. Null means absent."""

    name: str
    was: Any
    becomes: Any


class DestinationShape(OpenShape):
    """A `host`, `file` or extension `connector` that a process or notification route would use.

    `setting` is `connections.NAME`, or `routes.NAME` with an empty `process`. `port` is 0 if it is
    unknown. `is_new` means that no active process or route of the environment uses it yet.
    """

    process: str
    setting: str
    kind: str
    name: str
    port: int
    is_new: bool


class PlannedSite(OpenShape):
    """A site to which the environment is attached, and the destinations with its own settings."""

    site: str
    destinations: list[DestinationShape]


class AffectedProcess(OpenShape):
    """A deployed process that uses a changed `schema` or `connection`.

    `outcome` is `redeployed` or `keeps_copy` if the file changes, and `new_settings` or
    `no_settings` if the connection's settings change. `consequence` describes it.
    """

    kind: str
    name: str
    process: str
    outcome: str
    consequence: str


class ApplyPlanShape(MergeReport):
    """The changes that applying these files would make.

    `left_alone` lists the active processes that are not in the files. If the request names a
    `process`, `diff` is the unified diff from its active version.
    """

    environment: str
    is_new: bool
    changes: bool
    needs_approval: bool = False
    processes: list[PlannedProcess]
    destinations: list[DestinationShape] = Field(default=[])
    sites: list[PlannedSite] = Field(default=[])
    settings: list[ChangedSetting]
    affected: list[AffectedProcess] = Field(default=[])
    drift: list[Drift] = Field(default=[])
    left_alone: list[str]
    placement: list[PlacementAdvice] = Field(default=[])
    deleted: list[Deletion] = Field(default=[])
    warnings: list[str]
    diff: str = ""
    version_paths: list[str] = Field(default=[], description="With `process`: its version's files.")
    merged_files: dict[str, str] = Field(
        default={}, description="With a base: the files that gain changes by others."
    )


class EffectShape(OpenShape):
    """A step with an external effect. `digest` is a hash of the step's definition."""

    step: str
    type: str
    effect: str
    connection: str
    digest: str


class VersionSources(OpenShape):
    """A process version with all its source files, as originally written."""

    process: str
    version: str
    put_at_ms: int
    actor: str
    active_in: list[str]
    effects: list[EffectShape]
    files: dict[str, str]


class EnvironmentFiles(OpenShape):
    """The active contents of an environment as repository files, by path."""

    environment: str
    files: dict[str, str]
    tests: dict[str, str] = Field(default={}, description="With `tests`: the saved test files.")
    differing: list[str] = Field(
        default=[], description="With `newest`: the files of which processes have different copies."
    )


class Activated(MergeReport):
    """The version that is now active in an environment, and the version that it replaced."""

    process: str
    environment: str
    version: str
    version_number: int = 0
    replaced: str
    replaced_number: int = 0
    has_trigger: bool
    trigger_on: bool
    index: int
    rolls_out: bool = False
    has_tests: bool = False
    failing_tests: list[str] = Field(default=[])
    warnings: list[str]


class VersionDiff(OpenShape):
    """The unified diff between the files of two versions of a process."""

    process: str
    previous_version: str
    version: str
    diff: str


class UsedConnection(TargetShape):
    """A connection, the steps of one process that use it, and the cluster credentials it needs."""

    steps: list[str]
    credentials: list[str]


class UsedSchema(OpenShape):
    """A named schema in a process version. `version` is a digest of the schema's files."""

    name: str = Field(alias="schema")
    version: str
    kind: str = Field(description="`fields`, or the kind of its source file, such as `xsd`.")


class ProcessDependencies(OpenShape):
    """The connections of an active version, and the paths of its lookup tables."""

    process: str
    version: str
    connections: list[UsedConnection]
    lookup_tables: list[str]
    schemas: list[UsedSchema] = Field(default_factory=list)


class DependencyList(OpenShape):
    """The dependencies of each process that is active in an environment, by process name."""

    items: list[ProcessDependencies]
