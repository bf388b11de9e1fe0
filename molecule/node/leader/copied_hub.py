"""Hold the triggers of a hub that starts from a copy of its data directory.

The copy may be older than a move of a trigger to a site, and both would then process new input.
Each voter of a hub stores when the lock file of its directory was created. A restart keeps that
time, as does a new device number, owner or path, but a copy of the file has its own.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Final, Self

import structlog

from molecule.cluster.rules import trigger_starts
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.raft.runtime.data_directory import LOCK, DataDirectory
from molecule.support import kernel_calls
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_RECORD_KIND: Final = "data_directory"
_RETRY_S: Final = 0.2


@dataclass(frozen=True, slots=True)
class DirectoryStamp:
    """Tells a voter's data directory from its copies."""

    name: str
    """The data directory ID, so that a restored or rejoined voter does not count as a copy."""
    created: bytes

    @classmethod
    def of(cls, folder: DataDirectory) -> Self | None:
        """Return the stamp of a directory, or None if its file system keeps no creation times."""
        created_ns = kernel_calls.creation_time_ns(folder.path / LOCK)
        return cls(folder.identity.birth, str(created_ns).encode()) if created_ns else None

    def hold_commands(self, state: ClusterState) -> list[c.Command]:
        """Return the commands that follow this voter's leadership claim in the same log entry."""
        if self._stored(state) in (None, self.created) or not state.access.kinds.get("site"):
            return []
        held = sorted(
            "/".join(name)
            for name, each in state.deployments.items()
            if each.trigger_on
            and each.held is None
            and not each.is_deleted
            and state.versions[each.process, each.version].has_trigger
            and state.runs_here(*name)
        )
        if not held:
            return []
        _log.warning("copied_hub_held", triggers=held)
        kind, value = trigger_starts.RECORD_KIND, trigger_starts.UNDECIDED.encode()
        return [_command([c.AccessChange(kind=kind, name=name, value=value) for name in held])]

    async def store(
        self,
        state: Callable[[], ClusterState],
        has_leader: Callable[[], bool],
        propose: Callable[[Sequence[c.Command]], Awaitable[object]],
    ) -> None:
        """Make this directory the original, once a leader has had the chance to hold triggers.

        One voter's directory can thus move to another disk while the other voters run.
        """
        change = c.AccessChange(kind=_RECORD_KIND, name=self.name, value=self.created)
        while self._stored(state()) != self.created:
            if has_leader():
                with contextlib.suppress(MoleculeError):
                    await propose([_command([change])])
                    return
            await asyncio.sleep(_RETRY_S)

    def _stored(self, state: ClusterState) -> bytes | None:
        record = state.access.get(_RECORD_KIND, self.name)
        return record.value if record is not None else None


def _command(changes: Sequence[c.AccessChange]) -> c.Command:
    return c.Command(version=1, change_access=c.ChangeAccess(changes=changes))
