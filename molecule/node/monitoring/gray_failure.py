"""Detect gray failures on the leader: nodes that are alive but make no progress.

The scheduler's watchdog decides whether to transfer leadership or to drain a node.

Invariant: the evidence is committed to the log before the action is taken (see `cluster changes`).
Only an operator returns a drained node to service (`node undrain`).
"""

import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.disk_usage import DiskReport
from molecule.node.clocks import aligned_timers
from molecule.scheduler.gray_failure_watchdog import (
    DrainStalledNode,
    TransferLeadership,
    VoterStatus,
    Watchdog,
)
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()
_EVERY_S = 1.0


class RaftGroup(Protocol):
    """The part of the Raft driver that this module needs."""

    def voters_alive(self) -> tuple[str, ...]:
        """Return the voters that responded to this leader recently."""
        ...

    def transfer_leadership(self, to: str | None = None) -> None:
        """Start a leadership transfer."""
        ...


class GrayFailureMonitor:
    """Runs the gray-failure watchdog. It exists on every voter but only checks on the leader."""

    def __init__(
        self,
        *,
        me: str,
        state: Callable[[], ClusterState],
        leads: Callable[[], bool],
        disks: Callable[[], Mapping[NodeId, DiskReport]],
        group: RaftGroup,
        propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
        metrics: NodeMetrics,
        limits: Limits,
    ) -> None:
        self._me = me
        self._state = state
        self._leads = leads
        self._disks = disks
        self._group = group
        self._propose = propose
        self._metrics = metrics
        self._limits = limits
        self._watchdog: Watchdog | None = None

    async def run(self) -> None:
        """Check periodically, until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            await self.check(now_ms=time.monotonic_ns() // 1_000_000)

    async def check(self, *, now_ms: int) -> None:
        """Check once. The watchdog's history is reset whenever this node stops leading."""
        if not self._leads():
            self._watchdog = None
            return
        if self._watchdog is None:
            self._watchdog = Watchdog(NodeId(self._me), self._limits)
        voters = VoterStatus(
            frozenset(map(NodeId, self._group.voters_alive())),
            {name: disk.sync_us for name, disk in self._disks().items()},
        )
        remedy = self._watchdog.check(self._state(), voters, now_ms=now_ms)
        if remedy is not None:
            try:
                await self._remediate(remedy)
            except MoleculeError as error:
                _log.warning("watchdog_could_not_act", reason=error.message)

    async def _remediate(self, remedy: TransferLeadership | DrainStalledNode) -> None:
        commands: list[c.Command] = []
        match remedy:
            case TransferLeadership(to, evidence):
                node, description = self._me, f"transfers leadership to {to}"
            case DrainStalledNode(node, evidence):
                description = "is drained until `molecule node undrain`"
                drain = c.DrainNode(
                    node=node,
                    timeout_ms=self._limits.stop_drain_ms_max,
                    actor=c.Actor(kind="watchdog", name=self._me),
                )
                commands.append(c.Command(version=1, drain_node=drain))
        _log.error("node_gets_nowhere", node=node, done=description, evidence=evidence)
        self._metrics.alarms.labels("gray_failure").inc()
        note = c.NoteWatchdog(node=node, text=description, reason=evidence)
        await self._propose([c.Command(version=1, note_watchdog=note), *commands])
        if isinstance(remedy, TransferLeadership):
            self._group.transfer_leadership(remedy.to)
