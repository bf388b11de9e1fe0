"""Construct and run a voter's monitors: metrics, alerts, watchdogs and consistency checks.

This module only does wiring. The monitors do not schedule work; they only act on an unhealthy node.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from molecule.config import NodeConfig
from molecule.node.agent import Agent
from molecule.node.alert_looks import AlertLooks
from molecule.node.clock import ClusterClock
from molecule.node.clock_watch import ClockWatch
from molecule.node.cluster_measures import ClusterMeasures, Letters
from molecule.node.conservation import Conservation
from molecule.node.gray_watch import GrayWatch
from molecule.node.leader import Leader
from molecule.node.loop_watch import LoopWatch
from molecule.node.measures import Measures, Seen
from molecule.node.payloads import Payloads
from molecule.node.proposer import Proposer
from molecule.node.replica import Replica
from molecule.raft.driver import RaftDriver
from molecule.telemetry.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w


class Watching:
    """All monitors of one voter."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        replica: Replica,
        metrics: NodeMetrics,
        parts: tuple[Leader, Agent, Payloads, Proposer],
        voter: tuple[ClusterClock, RaftDriver, Letters],
        throttled: Callable[[], Mapping[tuple[str, str], float]],
        propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
        tell_worker: Callable[[w.ToWorker], None],
    ) -> None:
        leader, agent, payloads, _ = parts
        clock, driver, letters = voter
        agent.keep_time(clock)
        self._measures = Measures(
            replica=replica,
            metrics=metrics,
            leads=lambda: leader.epoch is not None,
            slots=config.slots,
            seen=lambda: Seen(
                held=len(agent.rounds.held),
                missing_documents=payloads.missing,
                lease_until_us=agent.rounds.lease_until_us,
                journal_bytes=driver.journal_bytes,
                hears_leader=driver.hears_leader(),
            ),
            throttled=throttled,
            tell_worker=tell_worker,
        )
        metrics.processes.pids = agent.pids
        self._cluster = ClusterMeasures(
            state=lambda: replica.state,
            now_ms=clock.now_ms,
            metrics=metrics,
            leads=lambda: leader.epoch is not None,
            group=driver,
            letters=letters,
            triggers=leader.triggers,
        )
        self._clock_watch = ClockWatch(
            me=config.id,
            clock=clock,
            leads=lambda: leader.epoch is not None,
            transfer=driver.transfer,
            metrics=metrics,
            limits=config.limits,
        )
        self._gray_watch = _gray_watch(config, replica, (leader, driver), metrics, propose)
        self._loop_watch = LoopWatch(limit_ms=config.limits.watchdog_loop_ms)
        self._conservation = Conservation(replica=replica, metrics=metrics)
        self.alerts = _alerts(config.id, replica, metrics, clock, parts)

    async def run(self) -> None:
        """Run all monitors until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._measures.run())
            group.create_task(self._cluster.run())
            group.create_task(self._clock_watch.run())
            group.create_task(self._gray_watch.run())
            group.create_task(self._loop_watch.run())
            group.create_task(self._conservation.run())
            group.create_task(self.alerts.run())


def _alerts(
    node: str,
    replica: Replica,
    metrics: NodeMetrics,
    clock: ClusterClock,
    parts: tuple[Leader, Agent, Payloads, Proposer],
) -> AlertLooks:
    leader, agent, _, proposer = parts
    looks = AlertLooks(
        node=node,
        registry=metrics.registry,
        state=lambda: replica.state,
        now_ms=clock.now_ms,
        epoch=lambda: leader.epoch,
        propose=proposer.propose,
        gateway_ends=agent.gateway_ends,
    )
    agent.readings = looks.readings
    leader.hears = looks.heard
    return looks


def _gray_watch(
    config: NodeConfig,
    replica: Replica,
    leading: tuple[Leader, RaftDriver],
    metrics: NodeMetrics,
    propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
) -> GrayWatch:
    leader, driver = leading
    return GrayWatch(
        me=config.id,
        state=lambda: replica.state,
        leads=lambda: leader.epoch is not None,
        disks=lambda: leader.disks,
        group=driver,
        propose=propose,
        metrics=metrics,
        limits=config.limits,
    )
