"""Define the response models for process versions, apply plans and activation."""

from typing import Any

from pydantic import Field

from molecule.api.schemas.merges import MergeReport
from molecule.api.schemas.responses import Deletion, Drift
from molecule.model.network.placement_advice import PlacementAdvice
from molecule.model.schemas.access.outbound import NewGrant
from molecule.model.schemas.base_models import OpenShape, RolledOut
from molecule.model.schemas.versions import (
    GuaranteeShape,
    TargetShape,
)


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
    guarantees: list[GuaranteeShape] = Field(default=[], description="Empty if they stay the same.")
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
    granted: list[NewGrant] = Field(default=[])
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


class Activated(MergeReport, RolledOut):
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
    granted: list[NewGrant] = Field(default=[])
    has_tests: bool = False
    failing_tests: list[str] = Field(default=[])
    warnings: list[str]
