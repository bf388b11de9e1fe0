"""Define the REST API's models for the files of connections."""

from pydantic import Field

from molecule.model.schemas.access.outbound import NewGrant
from molecule.model.schemas.base_models import OpenShape, RolledOut


class ConnectionFiles(OpenShape):
    """The connection files of an environment, and an environment file with only their addresses."""

    environment: str
    files: dict[str, str]


class ChangedConnection(OpenShape, RolledOut):
    """A connection that was deployed or deleted."""

    environment: str
    connection: str
    granted: list[NewGrant] = Field(default=[])
    warnings: list[str]
