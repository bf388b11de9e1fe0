"""Define the node settings for backups: destination, frequency and retention."""

from typing import Annotated, Final, Literal

from pydantic import BaseModel, ConfigDict, Field

RESERVED_FOLDER: Final = "molecule-cluster-backups"
"""Holds the backups that were set up through the API. Workers refuse it by name, wherever it is."""

BackupInterval = Annotated[int, Field(ge=1_000, le=31 * 86_400_000)]
BackupsKept = Annotated[int, Field(ge=1, le=10_000)]


class BackupSettings(BaseModel):
    """Backup settings. Use the same values on every voter, because any voter may run a backup."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    to: str = Field(
        min_length=1,
        description=(
            "Where backups are stored: a directory on the node that runs the backup "
            "(ideally mounted from another machine), s3://BUCKET/PREFIX, "
            "gs://BUCKET/PREFIX or az://ACCOUNT/CONTAINER/PREFIX."
        ),
    )
    every_ms: BackupInterval = 3_600_000
    """Interval between backups."""
    log_every_ms: int = Field(
        60_000,
        ge=0,
        le=3_600_000,
        description=(
            "How often Raft log entries committed after the last backup are archived to "
            "the backup destination. 0 disables archiving."
        ),
    )
    keep: BackupsKept = Field(
        48,
        description=(
            "Number of most recent backups to keep. Older backups are deleted together "
            "with their archived Raft log entries."
        ),
    )
    verify: bool = Field(True, description="Whether to read each backup back and verify it.")
    key: str | None = Field(
        None,
        pattern="^(env|file):.",
        description=(
            "Key that encrypts backups, as env:NAME or file:PATH. Defaults to `master_key`."
        ),
    )
    server: str | None = Field(
        None,
        description=(
            "URL of the object store (https://HOST), if the store is not at the "
            "provider's default endpoint."
        ),
    )
    region: str | None = Field(None, description="Region of the S3 bucket.")
    access_key: str | None = Field(None, description="Access key ID for S3.")
    credential: str | None = Field(
        None,
        pattern="^(env|file):.",
        description=(
            "Secret for the object store, as env:NAME or file:PATH. Defaults to the "
            "machine's identity."
        ),
    )
    tls: Literal["verify", "off"] = Field(
        "verify", description="Set to `off` to allow an http:// URL in `server`."
    )
    ca: str | None = Field(
        None, description="PEM file of CA certificates to trust in addition to the system's."
    )
