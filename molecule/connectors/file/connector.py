"""The `file` connector: a folder on the node's file system."""

import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.file.connector import SIZE_LIMIT_FIELDS, RootFolder, not_a_file_error
from molecule.connector_base.file.directories import (
    PinnedFolder,
    open_no_follow,
)
from molecule.connector_base.file.leftovers import SweepSchedule
from molecule.model.errors import InvalidConfig
from molecule.model.settings.outbound_list import Destination


@connector(
    "file",
    ConnectorSpec(
        title="Folder",
        category="files",
        icon="file-text",
        search_terms=("disk", "directory", "local"),
        summary="A local or mounted folder on the node.",
        fields={
            "root": Field.text("Absolute path of the folder, which must exist."),
            **SIZE_LIMIT_FIELDS,
        },
        addresses=("root",),
        is_shared=True,
        network=Network(find=lambda settings: [Destination("file", settings.text("root"))]),
        maturity="local",
        example=Example(config="{root: /srv/inbox}"),
    ),
)
class File(RootFolder):
    """The client of a `file` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:  # noqa: ARG002
        super().__init__(Path(settings.text("root")))
        self.file_bytes_max = settings.integer("file_bytes_max")
        self.record_bytes_max = settings.integer("record_bytes_max")
        self.sweeps = SweepSchedule()
        # The path is a node's, even when a client on Windows checks it.
        if not settings.text("root").startswith("/"):
            raise InvalidConfig("root: must be an absolute path")

    async def open(self) -> None:
        """Do nothing, because the folder may be created later."""

    async def close(self) -> None:
        """Do nothing, because the client holds no resources."""


def stat_regular_file(path: Path, name: str) -> os.stat_result | None:
    """Return the status of a regular file, or None if the path does not exist.

    Raises `StepError` if the path is not a regular file.
    """
    try:
        status = path.lstat()
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(status.st_mode):
        raise not_a_file_error(name)
    return status


def open_regular_file(path: Path, name: str) -> BinaryIO:
    """Open a regular file for reading, given its real path.

    Raises `StepError` for anything else, such as a folder or a pipe that could block forever.
    """
    folder = PinnedFolder(path.parent)
    handle = open_no_follow(folder.path / path.name, os.O_RDONLY | os.O_NONBLOCK)
    if not stat.S_ISREG(os.fstat(handle).st_mode):
        os.close(handle)
        raise not_a_file_error(name)
    return os.fdopen(handle, "rb")
