"""Limit the work that is wasted on a process whose early or shared runs are often abandoned."""

from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import Version
from molecule.wire.v1 import worker_pb2 as w

_SKIPS_MAX: Final = 256


@dataclass(slots=True)
class _Backoff:
    version: str
    penalty: int = 0
    """The number of submissions to skip after the latest abandoned run."""
    skips_left: int = 0


class Backoffs:
    """The back-off of each deployment."""

    def __init__(self) -> None:
        self._backoffs: dict[tuple[str, str], _Backoff] = {}

    def should_skip(self, name: tuple[str, str], version: Version) -> bool:
        """Return whether the next run must be skipped, and count it if so."""
        backoff = self._backoffs.get(name)
        if backoff is None or backoff.version != version.id or not backoff.skips_left:
            return False
        backoff.skips_left -= 1
        return True

    def record(self, name: tuple[str, str], version: Version, *, is_completed: bool) -> None:
        """Lower the penalty by one after a completed run, and double it after any other."""
        backoff = self._backoffs.get(name)
        if is_completed:
            if backoff is not None:
                backoff.penalty -= 1
                if backoff.penalty <= 0:
                    del self._backoffs[name]
            return
        if backoff is None or backoff.version != version.id:
            backoff = self._backoffs[name] = _Backoff(version.id)
        # One stalled or crashed worker abandons many runs at once, and they count as one.
        if not backoff.skips_left:
            backoff.penalty = backoff.skips_left = min(2 * backoff.penalty or 1, _SKIPS_MAX)

    def record_group(self, name: tuple[str, str], version: Version, reply: w.WorkerReply) -> None:
        """Record a shared run. It was worth its work if it has finished half of its requests."""
        finished = sum([result.HasField("end") for result in reply.shared])
        self.record(name, version, is_completed=0 < len(reply.shared) <= 2 * finished)
