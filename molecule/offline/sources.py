"""Locate a backup: either a local file, or a name in the node's configured backup location.

The archived log is stored in the same location as the backup.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from molecule.model.backups import BackupSettings
from molecule.model.errors import NotFound
from molecule.node import backup_places
from molecule.node.backup_places import Folder, Place
from molecule.vault.master_keys import MasterKey


@dataclass(frozen=True, slots=True)
class Source:
    """A local backup file, the location of its archived log, and the keys that decrypt both."""

    path: Path
    place: Place
    keys: Sequence[MasterKey]


async def found(
    file: Path, keys: Sequence[MasterKey], settings: BackupSettings | None, scratch: Path
) -> Source:
    """Return the backup at `file`, or else fetch the one with that name from `settings`.

    A remote backup is downloaded into `scratch`. Raises `NotFound` if neither exists.
    """
    if await asyncio.to_thread(file.is_file):
        return Source(file, Folder(file.parent), keys)
    if settings is None:
        raise NotFound(f"the backup {file} does not exist")
    place = backup_places.place_of(settings)
    if file.name not in await place.names():
        raise NotFound(
            f"the backup {file} does not exist, and {settings.to} has none with that name"
        )
    return Source(await place.fetch(file.name, scratch), place, keys)
