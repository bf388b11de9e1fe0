"""The base class of the operations that delete a file on a node, a file server or a bucket."""

from collections.abc import Mapping
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Reply, Request, StepContext
from molecule.component.purposes import Purpose
from molecule.component.spec import Field
from molecule.component.writes import Writes, named_by
from molecule.connector_base.file.connector import FileInfo, check_name
from molecule.connector_base.file.path_style import PathStyle
from molecule.expression.places import within
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind

FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "stamp": Field.template(
        "Delete the file only if it still has this version marker, which the connector's "
        "`list` step outputs as `stamp`.",
        required=False,
    ),
}


class BaseDelete(CoreCapabilities):
    """Base class of the local and remote delete operations. A missing file is a success."""

    purpose = Purpose.HOUSEKEEPING
    handles_files = True
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    paths = PathStyle()

    def __init__(self, config: Config) -> None:
        self._path = within(config.template("path"), self.paths.place)
        self._stamp = config.optional_template("stamp")
        self.writes = Writes(
            WriteKind.DELETE,
            records=named_by("path"),
            consumes=True,
            key_sources=self._path.interpolated,
        )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the file's path and its expected version marker (`stamp`)."""
        name = self.paths.normalize(self._path.text(document, context.names))
        check_name(name)
        stamp = self._stamp.text(document, context.names) if self._stamp else ""
        return Request(f"delete {name}", {"path": name, "stamp": stamp})


def deletion_reply(name: str, file: FileInfo | None, stamp: str) -> Reply:
    """Return a reply whose `deleted` is true if the file exists in the expected version.

    `stamp` is the expected version marker. An empty one matches any version.
    """
    should_delete = file is not None and stamp in ("", file.stamp)
    outcome = (
        "deleted" if should_delete else "not deleted, stamp differs" if file else "did not exist"
    )
    return Reply(({"deleted": should_delete},), f"{name}: {outcome}")
