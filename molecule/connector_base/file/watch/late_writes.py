"""Move a file back into the watched folder if its writer has added to it after it was moved."""

import asyncio
from dataclasses import dataclass, field
from typing import Final

from molecule.component.triggering import TriggerContext
from molecule.connector_base.file.watch.concurrent_files import FILES_MAX, ConcurrentFiles
from molecule.connector_base.file.watch.folder_scanner import (
    FileChanged,
    FileTooLarge,
    FileVersion,
    FolderScanner,
    OpenFile,
    StableFile,
)
from molecule.connector_base.file.watch.moved_files import MovedFile, MovedFiles
from molecule.connector_base.support.lenient_utf8 import escape_invalid_bytes

_CHANGED: Final = (
    "has changed since it was loaded, and its new content was not read; to process it, move it "
    "into the watched folder"
)


@dataclass(slots=True)
class LateWrites:
    """Checks the sizes of the moved files of one watched folder."""

    context: TriggerContext
    scanner: FolderScanner
    moved: MovedFiles
    concurrent: ConcurrentFiles
    reported: set[str] = field(default_factory=set)

    async def check(self) -> None:
        """Check the next few files that are due."""
        folder, now_ms = self.scanner.folder, self.context.now_ms()
        if not (due := self.moved.take_due(now_ms, FILES_MAX)):
            return
        paths = [StableFile(file.to, FileVersion(0, 0)) for file in due.values()]
        found = await self.concurrent.run(folder, paths, lambda one: folder.stat(one.name), now_ms)
        for serial, file in due.items():
            try:
                version = found[file.to] if file.to in found else await folder.stat(file.to)
                if isinstance(version, Exception):
                    raise version
                if version is not None and version.size == file.size:
                    self.moved.check_again(serial, now_ms)
                elif version is not None and not await self._take_back(serial, file, version):
                    self.moved.check_again(serial, now_ms, is_urgent=True)
            except (OSError, FileChanged) as error:
                self.moved.check_again(serial, now_ms)
                if isinstance(error, OSError):
                    self._report(file, f"may have grown, and cannot be read again: {error}")

    async def _take_back(self, serial: int, file: MovedFile, version: FileVersion) -> bool:
        """Deal with a file that has another size; return False if a newer one has its name now."""
        folder = self.scanner.folder
        if await folder.stat(file.name) is not None:
            return False
        if not await self._has_grown(file, version):
            if file.is_completed:  # Users correct a failed file in place.
                self._report(file, _CHANGED)
            return True
        self.moved.mark_returned(serial)
        await self.moved.save()
        await folder.move(file.to, file.name, None)
        self.scanner.growing.add(file.name)
        return True

    async def _has_grown(self, file: MovedFile, version: FileVersion) -> bool:
        try:
            with await self.scanner.folder.open(file.to) as opened:
                content = OpenFile(opened, StableFile(file.to, version), (0, 0), version.size)
                return await asyncio.to_thread(content.digest_of_first, file.size) == file.digest
        except FileTooLarge:
            return file.is_completed  # The watcher then rejects it with a dead letter.

    def _report(self, file: MovedFile, problem: str) -> None:
        if file.to not in self.reported:
            self.reported.add(file.to)
            self.context.report_refusal(escape_invalid_bytes(f"{file.to}: {problem}"))
