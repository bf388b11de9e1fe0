"""The leader's look at who is alive and gets nowhere, in runs that ask for it."""

from types import SimpleNamespace
from typing import Any

from molecule.config import Limits
from molecule.node.leader.service import LeaderService
from molecule.node.monitoring.gray_failure import GrayFailureMonitor, RaftGroup
from molecule.node.replication.proposer import Proposer
from molecule.node.replication.replica import Replica

LIMITS = {"watchdog_stuck_ms": 5_000, "watchdog_stuck_min": 3}
"""Soon, and with the few executions that a run has."""


class _Uncounted:
    """A metric that nobody reads."""

    def labels(self, *_: str) -> "_Uncounted":
        return self

    def inc(self) -> None:
        """Nothing is counted."""


def gray_watch(
    name: str,
    *,
    replica: Replica,
    leader: LeaderService,
    group: RaftGroup,
    proposer: Proposer,
    limits: Limits,
) -> GrayFailureMonitor:
    """As the product's node has it."""
    metrics: Any = SimpleNamespace(alarms=_Uncounted())
    return GrayFailureMonitor(
        me=name,
        state=lambda: replica.state,
        leads=lambda: leader.epoch is not None,
        disks=lambda: leader.disks,
        group=group,
        propose=proposer.propose,
        metrics=metrics,
        limits=limits,
    )
