"""A worker node that speaks the real protocol, but completes each execution without running it."""

import asyncio
import itertools
import secrets
from pathlib import Path
from typing import Final

from molecule.cluster.state.command_outcome import Rejected
from molecule.config import NodeConfig
from molecule.node.agent.registration import register
from molecule.node.agent.service import LeaderSession
from molecule.node.certificates import node_certificate
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.services.peer_service import PeerClients
from molecule.node.wiring.startup import LaunchParameters, registration_command
from molecule.rpc.peer_channels import PeerChannels
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.bench.bench_cluster import Disturbed

_COMMIT_WITHIN_S: Final = 30.0


class SimulatedNode:
    """Has its own certificate, connection, lease and heartbeats. It does not follow elections."""

    def __init__(self, config: NodeConfig, leader: str) -> None:
        self.completed: set[str] = set()
        self.has_lease = asyncio.Event()
        self._config = config
        self._leader = leader
        self._held: dict[str, int] = {}
        self._last_reply = 0
        launch = LaunchParameters(secrets.token_hex(8), Path(), secret="", control_fd=-1)
        self._registration = registration_command(config, launch)
        self._channels = PeerChannels(node_certificate.load(config), limits=config.limits)
        self._clients = PeerClients(MemberAddresses(config), self._channels, config.limits)
        self._forwarder = Forwarder(
            me=config.id,
            leader=lambda: leader,
            proposer=None,
            send=self._clients.propose,
            limits=config.limits,
        )

    async def run(self) -> None:
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._forwarder.run())
                group.create_task(self._clients.run())
                outcome = await register(
                    self._forwarder, self._registration, within_s=_COMMIT_WITHIN_S
                )
                if isinstance(outcome, Rejected):
                    raise Disturbed(f"{self._config.id} could not register: {outcome}")
                session = self._clients.session(self._leader)
                group.create_task(self._send_heartbeats(session, outcome.value))
                async for message in session.incoming():
                    self._handle(message, group)
        finally:
            await self._channels.close()

    def _handle(self, message: p.ToAgent, group: asyncio.TaskGroup) -> None:
        if message.HasField("heartbeat"):
            self._last_reply = message.heartbeat.number
            if message.heartbeat.lease_ms:
                self.has_lease.set()
        elif message.HasField("run"):
            run = message.run
            # The leader repeats an assignment that a heartbeat did not list.
            if run.execution not in self._held and run.execution not in self.completed:
                self._held[run.execution] = run.token
                group.create_task(self._complete(run))

    async def _send_heartbeats(self, session: LeaderSession, incarnation: int) -> None:
        for number in itertools.count(1):
            heartbeat = p.Heartbeat(
                number=number,
                heard=self._last_reply,
                life=self._registration.life,
                incarnation=incarnation,
                slots_free=self._registration.slots - len(self._held),
                held=[p.Heartbeat.Held(execution=id_, token=n) for id_, n in self._held.items()],
                wall_clock_ms=wall_ms(),
            )
            await session.send(p.FromAgent(heartbeat=heartbeat))
            await asyncio.sleep(self._config.effective_timing.heartbeat_ms / 1_000)

    async def _complete(self, run: w.RunExecution) -> None:
        """Report what a worker would for a process with one `log` step."""
        record = c.StepRecord(
            step="nothing", type="log", started_at_ms=wall_ms(), documents_in=1, documents_out=1
        )
        end = c.EndAttempt(
            execution=run.execution,
            token=run.token,
            state="COMPLETED",
            result=c.Payload(inline=run.input),
            documents=1,
            steps=[record],
        )
        result = await self._forwarder.propose_with_retry(
            [c.Command(version=1, end_attempt=end)], within_s=_COMMIT_WITHIN_S
        )
        if isinstance(outcome := result.outcomes[0], Rejected):
            raise Disturbed(f"the leader rejected a result of {self._config.id}: {outcome}")
        self.completed.add(run.execution)
        del self._held[run.execution]
