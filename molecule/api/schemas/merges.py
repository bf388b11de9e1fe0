"""Define the fields with which a deployment names its base, and reports and settles conflicts."""

from typing import Literal

from pydantic import Field

from molecule.model.schemas.base_models import Body, OpenShape


class ChoicesBody(Body):
    """How to treat the changes that others have deployed since the request's base."""

    choices: dict[str, Literal["mine", "theirs"]] | None = Field(
        None, description="The side that wins each conflict, by the conflict's `id`."
    )
    on_conflict: Literal["mine", "theirs"] | None = Field(
        None, description="The side that wins the other conflicts. By default, they give a 409."
    )
    overwrite: bool | None = Field(
        None,
        description="Discard the others' changes instead of keeping them.",
    )


class EditBody(ChoicesBody):
    """A change to files that the caller has read before."""

    base_files: dict[str, str] | None = Field(
        None,
        description="The files as they were read. Only the differences from them are deployed.",
    )


class DraftBaseBody(EditBody):
    """A change that may have started from a version of one process."""

    base_version: str | None = Field(
        None,
        pattern=r"^([0-9a-f]{64})?$",
        description="The version that is the base of files not in `base_files`.",
    )


class MergeDifference(OpenShape):
    """A setting, row or range of lines, in the request and in the environment. Null is absent."""

    id: str
    name: str
    mine: str | None
    theirs: str | None


class MergeReport(OpenShape):
    """The first 200 changes by others that a deployment keeps, and that it conflicts with."""

    kept: list[MergeDifference] = Field(default=[])
    conflicts: list[MergeDifference] = Field(default=[])
