"""Define the request and response models for running a draft's steps against real systems."""

from typing import Any

from pydantic import Field

from molecule.api.design.editing_models import EnvironmentName, FilesBody
from molecule.api.design.run_models import RunInput
from molecule.api.schemas.requests import FileInBase64


class LiveBody(FilesBody):
    """A process, and the environment whose credentials and outbound allow list apply."""

    environment: EnvironmentName = Field(min_length=1, description="It need not exist yet.")
    process: str = Field(pattern=r"^[^/]+$", max_length=256)


class StepRunBody(LiveBody, RunInput):
    """A draft run, and the step whose requests go to the real target."""

    step: str = Field(description="The ID or path of a step that uses a connection.")
    pages: int | None = Field(
        None,
        ge=1,
        le=3,
        description="For a step that only reads: return the values of this many pages of its "
        "first call, instead of responses to pin.",
    )


class StepSendBody(StepRunBody):
    """The request that returned `confirmation`, with the `answers` that it returned added."""

    confirmation: str = Field(max_length=128)
    roll_back: bool = Field(False, description="Run a transaction, but do not commit it.")


class SyncPlanBody(LiveBody):
    """A draft with a `sync` step."""

    files: dict[str, str | FileInBase64] = Field(default_factory=dict)  # type: ignore[assignment]
    plan: str = Field("", max_length=64, description="The `plan` of an unfinished response.")


class SyncSideBody(LiveBody):
    """One side of a record type. The process need not exist."""

    connection: str = Field(min_length=1, max_length=256)
    settings: dict[str, Any] = Field(description="The record type's `source` or `target`.")
