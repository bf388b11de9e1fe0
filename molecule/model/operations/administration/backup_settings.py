"""The operations that set up backups without a change to the nodes' configuration."""

from typing import Annotated, Literal, NotRequired, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import JsonBody, Route
from molecule.model.responses.fanout import UncoveredSites
from molecule.model.schemas.base_models import Shape
from molecule.model.settings.backup_settings import RESERVED_FOLDER, BackupInterval, BackupsKept


class BackupSettingsArguments(TypedDict):
    """The location and the schedule of backups."""

    to: Annotated[
        str,
        Field(
            max_length=1024,
            pattern=r"^[^\x00-\x1f]*$",
            description="A folder that every voter can write to, or the URL of a bucket that "
            f"accepts the machines' identity. Backups go to `{RESERVED_FOLDER}` in it.",
        ),
    ]
    every_ms: NotRequired[BackupInterval]
    keep: NotRequired[BackupsKept]
    region: NotRequired[Annotated[str | None, Field(pattern=r"^[a-z0-9-]{1,64}$")]]


class BackupSettingsShape(Shape):
    """The backup settings of the responding node."""

    source: Literal["none", "api", "configuration"]
    to: str
    every_ms: int
    keep: int
    region: str | None
    sites_not_covered: list[UncoveredSites] | None = None


GET_BACKUP_SETTINGS = ReadOperation(
    "backup_settings",
    permission="backup.configure",
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The backup location"),
    route=Route(
        "GET /cluster/backup/settings",
        "Get the location and the schedule of backups.",
        returns=BackupSettingsShape,
    ),
)
SET_BACKUP_SETTINGS = ActionOperation(
    "set_backup_settings",
    BackupSettingsArguments,
    idempotent=True,
    permission="backup.configure",
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The backup location"),
    route=Route(
        "PUT /cluster/backup/settings",
        "Set up backups, and start the first. The `backup` setting of a node takes precedence.",
        body=JsonBody("BackupSettingsBody"),
        returns=BackupSettingsShape,
    ),
)
