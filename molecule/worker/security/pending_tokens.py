"""Keep rotated OAuth2 tokens on the node's disk until the cluster has committed them.

A commit waits while there is no leader, and a worker that loses its lease meanwhile is killed. Each
file holds one `StoreTokens` command, whose tokens are encrypted. All methods block.

Invariant: any worker may send any file's command again, because it is a compare-and-swap.
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from google.protobuf.message import DecodeError

from molecule.wire.v1 import commands_pb2 as c

_SUFFIX: Final = ".pending-tokens"


@dataclass(frozen=True, slots=True)
class PendingTokens:
    """The uncommitted tokens of all workers of a node."""

    folder: Path

    def save(self, store: c.StoreTokens) -> None:
        """Write the command atomically and durably. Raises `OSError`."""
        path = self._path(store)
        unfinished = path.with_name(f"{path.name}.new")
        try:
            unfinished.touch(0o600)
            unfinished.write_bytes(store.SerializeToString())
            _sync(unfinished)
            unfinished.rename(path)
        finally:
            unfinished.unlink(missing_ok=True)
        _sync(self.folder)

    def load(self) -> list[c.StoreTokens]:
        """Return the saved commands, skipping damaged files and those that were just removed."""
        commands = []
        for path in self.folder.glob(f"*{_SUFFIX}"):
            with suppress(OSError, DecodeError):
                commands.append(c.StoreTokens.FromString(path.read_bytes()))
        return commands

    def discard(self, store: c.StoreTokens) -> None:
        """Remove a command that the cluster has decided."""
        with suppress(OSError):
            self._path(store).unlink()

    def _path(self, store: c.StoreTokens) -> Path:
        return self.folder / f"{store.holder}-{store.version}-{store.serial}{_SUFFIX}"


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
