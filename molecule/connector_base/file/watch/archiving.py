"""Move a processed file out of a watched folder, and check that it was the file that was read.

No storage can rename a file only if it is unchanged. The moved file is therefore checked, and moved
back if it was overwritten at the last moment. A marker records each move beforehand. A trigger that
takes over uses it to finish the check, and to delete the file's progress record in the cluster.
"""

import hashlib
import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from molecule.connector_base.file.watch.folder_scanner import (
    FileChanged,
    FileVersion,
    StableFile,
    WatchedFolder,
    digest_at,
)
from molecule.connector_base.file.watch.markers import Markers
from molecule.connector_base.file.watch.moved_files import MovedFile, MovedFiles
from molecule.model.errors import StepError, Unavailable

_DIGEST_PREFIX_LENGTH: Final = 8
_COMPARED_BYTES_MAX: Final = 16 * 1024 * 1024
"""A larger file is not downloaded again if its size and time are unchanged."""


class MoveResult(Enum):
    """The outcome of moving a processed file."""

    MOVED = auto()
    TOUCHED = auto()
    """Only the file's metadata changed, so it must be scanned again before it is moved."""
    REPLACED = auto()
    """The file is gone, or its name now has other content."""


@dataclass(frozen=True, slots=True)
class Archiver:
    """Moves the files of one watched folder."""

    folder: WatchedFolder
    markers: Markers
    moved: MovedFiles
    failed_folder: str
    report_unread: Callable[[StableFile, str], Awaitable[None]]
    """Records a dead letter for a file that will not be read, with the reason."""

    async def move(self, file: StableFile, into: str, facts: MovedFile) -> MoveResult:
        """Move a file without overwriting a different one.

        After `MOVED`, the caller deletes the progress record, saves `moved`, and then deletes the
        marker `file.digest`.
        """
        to = await self._free_name(file, into)
        marker = {"name": file.name, "folder": into, "to": to, "size": file.version.size}
        facts = facts._replace(to=to)
        await self.markers.write(file.digest, json.dumps(marker | {"facts": facts}).encode())
        try:
            await self.folder.move(file.name, to, file.version)
        except FileChanged:
            is_same = await digest_at(self.folder, file.name) == file.digest
            result = MoveResult.TOUCHED if is_same else MoveResult.REPLACED
        else:
            if not await self._move_back_if_unread(file, to):
                self.moved.add(facts)
                return MoveResult.MOVED
            result = MoveResult.REPLACED
        await self.markers.remove(file.digest)
        return result

    async def finish_interrupted(self, digest: str) -> bool:
        """Check a move that an earlier run left a marker for; return True if the file was moved."""
        try:
            marker = json.loads(await self.markers.read(digest))
            name = str(marker["name"]).rpartition("/")[2]
        except ValueError, LookupError, TypeError:
            # A server that lost power may keep the marker's name but not its content, so check
            # every file. Settling too early could run a file twice, and never settling would hide
            # all later files with the same content.
            names = await self.folder.files()
            return digest not in [await digest_at(self.folder, name) for name in names]
        if "to" in marker:
            file = StableFile(name, FileVersion(marker["size"], modified_ns=-1), digest)
            if await self.folder.stat(marker["to"]) is None:
                return False
            is_returned = await self._move_back_if_unread(file, marker["to"])
            is_moved = not is_returned and await digest_at(self.folder, name) != digest
            if "facts" in marker and (is_returned or is_moved):
                self.moved.add(MovedFile(*marker["facts"])._replace(is_returned=is_returned))
                await self.moved.save()
            return is_moved
        return await digest_at(self.folder, name) != digest

    async def _free_name(self, file: StableFile, into: str) -> str:
        into = into.rstrip("/")
        to = f"{into}/{file.name}"
        if await self.folder.stat(to) is None or await digest_at(self.folder, to) == file.digest:
            return to
        return f"{into}/{file.digest[:_DIGEST_PREFIX_LENGTH]}-{file.name}"

    async def _move_back_if_unread(self, file: StableFile, to: str) -> bool:
        """Return True, and undo the move, if the content at `to` is not that of `file`."""
        try:
            moved = await self.folder.stat(to)
            if moved is None or not await self._differs(file, to, moved):
                return False
            await self._move_back(file.name, to, moved)
        except (OSError, StepError) as error:
            # This restarts the trigger, which finds the marker and checks again.
            raise Unavailable(
                f"cannot check that {to} is the file that was read, or move it back: {error}"
            ) from None
        return True

    async def _differs(self, file: StableFile, to: str, moved: FileVersion) -> bool:
        if moved.size != file.version.size:
            return True
        if moved == file.version and (moved.mark or moved.size > _COMPARED_BYTES_MAX):
            return False
        if moved.mark and moved.mark == file.version.mark and not moved.arrived_ns:
            return False  # A copied object has a new time, but the same ETag.
        return await digest_at(self.folder, to) not in ("", file.digest)

    async def _move_back(self, name: str, to: str, moved: FileVersion) -> None:
        if await self.folder.stat(name) is None:
            await self.folder.move(to, name, None)
            return
        digest = await digest_at(self.folder, to)
        if digest and digest == await digest_at(self.folder, name):
            await self.folder.delete(to)  # An object was copied, but the original not deleted.
            return
        unread = StableFile(name, moved, hashlib.sha256(f"unread {digest}".encode()).hexdigest())
        kept_at = await self._free_name(unread, self.failed_folder)
        await self.report_unread(
            unread,
            "the file was overwritten twice while it was being moved, and one version was not "
            f"read; move {kept_at} into the watched folder to process it",
        )
        await self.folder.move(to, kept_at, None)
