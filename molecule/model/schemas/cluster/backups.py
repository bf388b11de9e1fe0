"""Define the REST API's models for backups."""

from typing import Literal

from pydantic import BaseModel, Field

from molecule.model.responses.fanout import UncoveredSites
from molecule.model.responses.sensitivity import (
    Diagnostic,
    Metadata,
)
from molecule.model.schemas.base_models import Body
from molecule.model.schemas.hybrid.recovery import SiteHoldShape


class LetGoBody(Body):
    """A request to release a process that is held after a restore.

    `assume` says how to treat `once` effects that may have happened before the restore.
    """

    assume: Literal["done", "verify", "repeat"]
    triggers: bool = Field(False, description="If true, the process's trigger is resumed too.")
    verify_for_ms: int | None = Field(
        None,
        ge=0,
        le=2**53,
        description=(
            "How long the `once` effects of input of unknown age are verified before they are "
            "sent. Default: the process's `dedup_window`."
        ),
    )
    trust_keys: bool = Field(
        False,
        description=(
            "If true, a missing record key or source version counts as proof again. "
            "A record that was sent in the data-loss window is then sent again."
        ),
    )
    environment: str = ""
    reason: str = ""


class ReconciledShape(BaseModel):
    """The result of loading the keys that a target has."""

    environment: str
    name: str
    keys: int
    resolved: int = Field(description="The effects in doubt that the keys have resolved as done.")
    complete: bool
    sites_not_covered: list[UncoveredSites] | None = None


class BackupShape(BaseModel):
    """The last complete backup. `name` is empty if there is none."""

    name: Metadata[str]
    node: Metadata[str]
    index: Metadata[int]
    size_bytes: Metadata[int]
    made_at_ms: Metadata[int]
    verified_at_ms: Metadata[int]
    key_id: Metadata[str] = Field(
        "", description="ID of the key that encrypts the backup, if known."
    )
    failure: Diagnostic[str] = Field(
        "", description="Why the last attempt has failed. Empty if it has succeeded."
    )
    failed_at_ms: Metadata[int] = 0
    is_missing: Metadata[bool] = Field(
        False, description="Whether the backup is no longer in the backup location."
    )
    log_archived_until_ms: Metadata[int] = Field(
        description=(
            "Latest time that a restore can reach by replaying the archived log "
            "after the backup. 0 means that only the backup itself can be restored."
        )
    )
    ledger_written_at_ms: Metadata[int] = Field(
        0, description="When the responding node last wrote its ledger. 0 if it cannot write it."
    )
    under_way: Metadata[bool] = Field(
        description="Whether the responding node is currently creating a backup."
    )


class HeldExecution(BaseModel):
    """An execution held after a restore. Steps after its last checkpoint may already have run."""

    execution: str
    state: str
    accepted_at_ms: int
    started_at_ms: int
    checkpoint: int
    in_doubt: list[dict[str, str]]


class HeldProcess(BaseModel):
    """A process that is held after a restore, with its held executions."""

    environment: str
    process: str
    from_ms: int
    trigger_on: bool
    trigger_only: bool = Field(
        description=(
            "True if the process's executions were released but its trigger is still held."
        )
    )
    count: int
    executions: list[HeldExecution]
    missed: list[int] = Field(
        description=(
            "Times in the data-loss window at which the process's schedule would have fired."
        )
    )


class HeldShape(BaseModel):
    """The data-loss window of the last restore, and the processes that are still held.

    The numeric fields are 0 if the cluster has never been restored.
    """

    generation: int
    cause: str
    gap_from_ms: int
    gap_to_ms: int
    items: list[HeldProcess]
    verifying: list[dict[str, str]] = Field(
        default_factory=list,
        description="The `environment` and `process` of each release with a verification period.",
    )
    sites: list[SiteHoldShape] = Field(
        default_factory=list, description="On a hub, the sites that know more than it does."
    )


class LetGoShape(BaseModel):
    """The result of releasing a held process. `released` counts the resumed executions."""

    environment: str
    process: str
    assume: str
    triggers: bool
    released: int
    verifies_until_ms: int = Field(
        description="Until when submissions of unknown age are verified; 0 if they are not."
    )
    trigger_period_ms: int = Field(
        0, description="How long the trigger's input is verified, counted from its first input."
    )
    verifies_unknown_keys: bool = Field(
        False,
        description="Whether a record whose key the cluster lacks is verified or left in doubt.",
    )
    stops_at: list[str] = Field(
        default_factory=list,
        description="The steps without `verify`, at which such input becomes IN_DOUBT.",
    )
    sites_not_covered: list[UncoveredSites] | None = None
