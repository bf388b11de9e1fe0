"""Keep release bundles in a node's data directory, and receive them in resumable parts.

Invariant: a file has its final name only if its content has that digest.
"""

import asyncio
import contextlib
import os
import shutil
import threading
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from molecule.model.errors import Conflict, InvalidInput
from molecule.model.hybrid.link_call_types import BinaryMessage
from molecule.model.hybrid.upgrades import BundleSignature, PartRequest
from molecule.support import bundle_signatures, release_folder

PART_BYTES: Final = 128 * 1024
"""One part is in flight at a time. At 4 Mbit/s, it delays other calls by a quarter of a second."""
PART_WITHIN_S: Final = 60.0

Fetch = Callable[[PartRequest], Awaitable[BinaryMessage]]


class BundleStore:
    """The complete and partial bundles of one node, named by digest."""

    def __init__(self, data: Path) -> None:
        self._folder = data / release_folder.BUNDLES
        self._lock = threading.Lock()

    def has(self, sha256: str) -> bool:
        """Return whether the whole bundle is stored."""
        return (self._folder / sha256).exists()

    def received_bytes(self, sha256: str) -> int:
        """Return the offset of the next part."""
        for path in self._paths(sha256):
            with contextlib.suppress(FileNotFoundError):
                return path.stat().st_size
        return 0

    def read(self, request: PartRequest) -> BinaryMessage:
        """Return one part, also of a bundle that is still arriving."""
        for path in self._paths(request.sha256):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                file.seek(request.offset)
                return BinaryMessage(body=file.read(PART_BYTES))
        return BinaryMessage()

    def append(self, sha256: str, size_bytes: int, offset: int, content: bytes) -> int:
        """Store a part if it is the next one, and return the offset at which to continue."""
        partial, complete = self._paths(sha256)
        with self._lock:
            if complete.exists():
                return complete.stat().st_size
            self._folder.mkdir(exist_ok=True)
            # The journal shares this disk, so a bundle must never fill it.
            if shutil.disk_usage(self._folder).free < 2 * size_bytes:
                raise Conflict(
                    f"the data directory needs {2 * size_bytes} free bytes for the bundle"
                )
            with partial.open("ab") as file:
                if file.tell() == offset:
                    file.write(content)
                if file.tell() < size_bytes:
                    return file.tell()
                file.flush()
                os.fsync(file.fileno())
            if bundle_signatures.file_sha256(partial) != sha256:
                partial.unlink()
                raise InvalidInput("the received bundle does not have the digest in its signature")
            return partial.rename(complete).stat().st_size

    async def fetch_part(self, bundle: BundleSignature, fetch: Fetch) -> bool:
        """Fetch and store the next part, and return whether there was one."""
        if self.has(bundle.sha256):
            return False
        offset = self.received_bytes(bundle.sha256)
        part = await fetch(PartRequest(sha256=bundle.sha256, offset=offset))
        await asyncio.to_thread(self.append, bundle.sha256, bundle.size_bytes, offset, part.body)
        return bool(part.body)

    def keep_only(self, *digests: str) -> None:
        """Delete all other bundles."""
        with self._lock:
            for path in self._folder.glob("*"):
                if path.stem not in digests:
                    path.unlink()

    def _paths(self, sha256: str) -> tuple[Path, Path]:
        return self._folder / f"{sha256}.part", self._folder / sha256
