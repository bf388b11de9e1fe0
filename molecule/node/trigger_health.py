"""Report trigger health by combining the nodes' heartbeats with the replicated state.

Health is not written to the log, so a trigger that keeps failing adds no entries.

Invariant: a report whose fencing token differs from the one in the state belongs to an earlier
assignment and is ignored.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import Any

from molecule.cluster.state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.model.ids import NodeId
from molecule.telemetry.trigger_metrics import TriggerSeen
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

Deployment = Mapping[str, Any]
"""The JSON view of a deployment."""


class TriggerHealths:
    """Fetches trigger health from the current leader for the gateway service."""

    def __init__(
        self,
        *,
        me: str,
        here: Callable[[], p.TriggersReply],
        ask: Callable[[str], Awaitable[p.TriggersReply]],
    ) -> None:
        self._me = me
        self._here = here
        self._ask = ask

    async def add_to(
        self, deployments: Sequence[Deployment], leader: str | None
    ) -> list[Deployment]:
        """Return the deployments with the health of their triggers added."""
        heard: p.TriggersReply | None = None
        if leader is not None and any(one["trigger_node"] for one in deployments):
            heard = await self._heard(leader)
        return [{**one, **shown(one, heard)} for one in deployments]

    async def _heard(self, leader: str) -> p.TriggersReply | None:
        try:
            return self._here() if leader == self._me else await self._ask(leader)
        except MoleculeError:
            # The node is no longer the leader or is too old for this call. The rest of the response
            # is still valid.
            return None


def told(triggers: Mapping[NodeId, Sequence[p.Heartbeat.HeldTrigger]]) -> p.TriggersReply:
    """Return the trigger health from each node's latest heartbeat as a reply message."""
    reply = p.TriggersReply()
    for node, held in triggers.items():
        for one in held:
            if one.HasField("health"):
                status = w.TriggerStatus(
                    environment=one.environment,
                    process=one.process,
                    token=one.token,
                    health=one.health,
                )
                reply.triggers.add(node=node, status=status)
    return reply


def shown(deployment: Deployment, heard: p.TriggersReply | None) -> dict[str, Any]:
    """Return a deployment's trigger health fields. `reports` is None without a leader."""
    found = _found(deployment, heard)
    health = found if found is not None else w.TriggerHealth()
    return {
        "trigger_state": _state(deployment, found, is_heard=heard is not None),
        "trigger_failures": health.failures,
        "trigger_last_success_at_ms": health.succeeded_at_ms,
        "trigger_last_error": health.error,
        "trigger_last_error_at_ms": health.failed_at_ms,
        "trigger_lag": health.lag if health.HasField("lag") else None,
    }


def seen(state: ClusterState, heard: p.TriggersReply, *, now_ms: int) -> Iterator[TriggerSeen]:
    """Yield the metrics of every trigger, given the health that the nodes reported."""
    told = {
        (one.node, one.status.environment, one.status.process, one.status.token): one.status.health
        for one in heard.triggers
    }
    for name, deployment in state.deployments.items():
        version = state.versions[deployment.process, deployment.version]
        trigger = state.triggers.get(name)
        known = told.get((trigger.node, *name, trigger.token)) if trigger is not None else None
        facts = {
            "has_trigger": version.has_trigger or version.listener is not None,
            "trigger_on": deployment.trigger_on,
            "trigger_paused": name in state.steering.triggers,
            "trigger_held": deployment.held is not None,
            "listener": version.listener is not None,
            "trigger_node": trigger.node if trigger is not None else "",
        }
        shown_as = _state(facts, known, is_heard=True)
        if not shown_as:
            continue
        health = known if known is not None else w.TriggerHealth()
        since_ms = health.lags_since_ms
        yield TriggerSeen(
            process=deployment.process,
            state=shown_as,
            failures=health.failures,
            lag=health.lag if health.HasField("lag") else None,
            lags_for_s=max(0, now_ms - since_ms) / 1000 if since_ms else 0.0,
            succeeded_s=health.succeeded_at_ms / 1000,
        )


def with_held(state: ClusterState, deployments: Sequence[Deployment]) -> list[Deployment]:
    """Return the deployments with `trigger_held` added: whether a restore holds the trigger."""
    held = {name for name, one in state.deployments.items() if one.held is not None}
    return [
        {**one, "trigger_held": (one["environment"], one["process"]) in held} for one in deployments
    ]


def _found(deployment: Deployment, heard: p.TriggersReply | None) -> w.TriggerHealth | None:
    wanted = tuple(
        deployment[name] for name in ("trigger_node", "environment", "process", "trigger_token")
    )
    for one in heard.triggers if heard is not None else ():
        status = one.status
        if (one.node, status.environment, status.process, status.token) == wanted:
            return status.health
    return None


def _state(deployment: Deployment, health: w.TriggerHealth | None, *, is_heard: bool) -> str:
    if not deployment["has_trigger"]:
        return ""
    if not deployment["trigger_on"]:
        return "off"
    if deployment.get("trigger_paused"):
        return "paused"
    if deployment["listener"]:
        return "listening"
    if not deployment["trigger_node"]:
        return "held" if deployment.get("trigger_held") else "waiting"
    if not is_heard:
        return "unknown"
    if health is None:
        return "starting"
    return "failing" if health.failures else "running"
