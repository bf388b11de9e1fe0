"""Define the recovery time goals of the execution contract, by fault kind and victim.

The table is in `docs/internals/execution-contract.md`.

Invariant: a goal applies only to the faults that the contract names for it. With fewer than 100
samples, the maximum substitutes for the 99th percentile.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final

_KILLS: Final = frozenset(("kill", "kill_node_process"))
_FROZEN: Final = frozenset(("freeze", "freeze_node_process", "long_freeze"))
_PARTITIONS: Final = frozenset(("isolate", "deaf", "mute", "halves"))
"""Faults that separate a node from the majority, in one direction or in both."""
_UNRESPONSIVE: Final = _FROZEN | _PARTITIONS
_LEADER: Final = "leader"
_FOLLOWERS: Final = frozenset(("busy follower", "idle follower"))


@dataclass(frozen=True, slots=True)
class Goal:
    """Limits in milliseconds for the maximum and, optionally, the median."""

    longest_ms: int
    median_ms: int | None = None

    def is_met(self, values_ms: Sequence[int]) -> bool:
        """Return whether one or more measurements meet the goal."""
        if self.median_ms is not None and median(values_ms) >= self.median_ms:
            return False
        return max(values_ms) < self.longest_ms

    def __str__(self) -> str:
        longest = f"{self.longest_ms:,} ms"
        return longest if self.median_ms is None else f"{self.median_ms:,} / {longest}"


def outage_goal(kind: str, aim: str) -> Goal | None:
    """Return the goal for the time until a submission is accepted after a leader fault."""
    if aim != _LEADER:
        return None
    if kind in _KILLS:
        return Goal(1_000, 300)
    return Goal(2_000) if kind in _UNRESPONSIVE else None


def failover_goal(kind: str, aim: str) -> Goal | None:
    """Return the goal for the time from a fault until the victim's work runs elsewhere."""
    if kind not in _UNRESPONSIVE:
        return None
    if aim == _LEADER:
        return Goal(5_500)
    return Goal(4_000) if aim in _FOLLOWERS else None


def reassignment_goal(kind: str, aim: str) -> Goal | None:
    """Return the goal for the time from revoking a dead node's work until it runs again."""
    if kind in _KILLS and (aim == _LEADER or aim in _FOLLOWERS):
        return Goal(2_000, 500)
    return None
