"""Decide which voters are up, but cannot be relied on to commit.

The leader sends its verdict with every heartbeat reply. The verdict is not in the log, because it
matters most while little can be committed, and during an upgrade. The module is pure.

Invariant: time is counted in the leader's checks, so a pause of the leader blames no follower.
"""

from collections import Counter, deque
from collections.abc import Collection, Mapping
from enum import StrEnum
from typing import Final, NamedTuple

_CHECKS: Final = 5
"""The number of checks for which a voter may be silent, or lack a committed entry."""


class StallCause(StrEnum):
    """The reason why a voter is stalled. Of several, the first one here is reported."""

    SLOW_DISK = "slow_disk"
    LAG = "lag"
    FULL_DISK = "full_disk"


class Stall(NamedTuple):
    """Why a voter is stalled. A newer leader may report a cause that `StallCause` lacks."""

    cause: str
    detail: str


StalledVoters = Mapping[str, Stall]


class VoterEvidence(NamedTuple):
    """The leader's observations of one voter that is up."""

    responds: bool
    stored_index: int
    """The last log entry that the voter has confirmed to be on its disk."""
    slow_sync_ms: int = 0
    full_disk: str = ""


class StallTracker:
    """The stalled voters, as observed during one leadership."""

    def __init__(self) -> None:
        self.verdict: StalledVoters | None = None
        """None until the first check."""
        self._committed: deque[int] = deque(maxlen=_CHECKS + 1)
        self._silent_checks = Counter[str]()
        self._stored: dict[str, int] = {}

    def check(
        self, voters: Mapping[str, VoterEvidence], *, committed: int, previous: StalledVoters
    ) -> None:
        """Update the verdict. The leader calls this about once a second.

        The `previous` verdict holds until this leader has watched the voters for long enough.
        """
        self._committed.append(committed)
        self._silent_checks = Counter(
            {name: self._silent_checks[name] + 1 for name in voters if not voters[name].responds}
        )
        # The leader forgets a voter's progress whenever their link is replaced.
        self._stored = {
            name: max(voter.stored_index, self._stored.get(name, 0))
            for name, voter in voters.items()
        }
        verdict = {}
        for name, evidence in voters.items():
            stall = self._judge(name, evidence)
            if stall is None and not self._has_history():
                stall = previous.get(name)
            if stall is not None:
                verdict[name] = stall
        self.verdict = verdict

    def _has_history(self) -> bool:
        return len(self._committed) > _CHECKS

    def _judge(self, name: str, voter: VoterEvidence) -> Stall | None:
        if voter.slow_sync_ms:
            detail = f"its disk is slow (a sync takes {voter.slow_sync_ms / 1000:,.1f} s)"
            return Stall(StallCause.SLOW_DISK, detail)
        if self._silent_checks[name] >= _CHECKS:
            return Stall(StallCause.LAG, "it does not answer the leader's keep-alives in time")
        if self._has_history() and self._stored[name] < self._committed[0]:
            return Stall(StallCause.LAG, f"its log is more than {_CHECKS} s behind the leader's")
        if voter.full_disk:
            return Stall(StallCause.FULL_DISK, voter.full_disk)
        return None


def unready_reason(
    name: str, stalled: StalledVoters, *, voters: Collection[str], live: Collection[str]
) -> str:
    """Return why a voter with a slow disk should fail its readiness probe, or an empty string.

    Kubernetes then evicts no other voter. If the other voters cannot commit without it, it stays
    ready, because no node would serve requests any faster.
    """
    stall = stalled.get(name)
    if stall is None or stall.cause != StallCause.SLOW_DISK:
        return ""
    able = sum(voter in live and voter not in stalled for voter in voters)
    return stall.detail if 2 * able > len(voters) else ""
