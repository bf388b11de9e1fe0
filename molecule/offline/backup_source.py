"""Locate a backup: either a local file, or a name in the node's configured backup location.

The archived log is stored in the same location as the backup.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from molecule.model.errors import NotFound
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import destinations
from molecule.node.backup.destinations import Destination, DirectoryDestination
from molecule.vault.master_keys import MasterKey


@dataclass(frozen=True, slots=True)
class BackupSource:
    """A local backup file, the location of its archived log, and the keys that decrypt both."""

    path: Path
    location: Destination
    keys: Sequence[MasterKey]


async def locate(
    file: Path, keys: Sequence[MasterKey], settings: BackupSettings | None, scratch: Path
) -> BackupSource:
    """Return the backup at `file`, or else fetch the one with that name from `settings`.

    A remote backup is downloaded into `scratch`. Raises `NotFound` if neither exists.
    """
    if await asyncio.to_thread(file.is_file):
        return BackupSource(file, DirectoryDestination(file.parent), keys)
    if settings is None:
        raise NotFound(f"the backup {file} does not exist")
    location = destinations.open_destination(settings)
    if file.name not in await location.list_names():
        raise NotFound(
            f"the backup {file} does not exist, and {settings.to} has none with that name"
        )
    return BackupSource(await location.fetch(file.name, scratch), location, keys)
