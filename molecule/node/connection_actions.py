"""Operator actions on connections: set overrides, and test connections and notification routes."""

from collections.abc import Callable, Mapping
from typing import Any

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster.state import ClusterState
from molecule.config import Limits
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.notices import Notice
from molecule.node import given_reasons, notifying, refusals, wire
from molecule.node.clock import wall_ms
from molecule.node.connection_tests import TestEverywhere
from molecule.node.forwarder import Forwarder
from molecule.node.routes import Routes
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w


class ConnectionActions:
    """Authorizes and carries out operator actions on connections."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        limits: Limits,
        state: Callable[[], ClusterState],
        test: TestEverywhere,
        routes: Routes,
    ) -> None:
        self._routes = routes
        self._state = state
        self._test = test
        self._forwarder = forwarder
        self._limits = limits

    async def steer(
        self, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> None:
        """Set an override on the connection `ENVIRONMENT/NAME`. This is idempotent."""
        policy.check(actor, Action.STEER)
        environment, _, connection = name.partition("/")
        said = c.SteerConnection(
            environment=environment,
            connection=connection,
            lever=str(fields.get("lever", "")),
            actor=wire.actor_to_wire(actor),
            reason=given_reasons.read(fields, self._limits),
            rate_limit=int(fields.get("limit", 0)),
            rate_per_ms=int(fields.get("per_ms", 0)),
        )
        command = c.Command(version=1, steer_connection=said)
        result = await self._forwarder.insist([command], within_s=within_s)
        refusals.applied(result, connection=connection)

    async def test(self, actor: Actor, name: str) -> Mapping[str, Any]:
        """Test the connection `ENVIRONMENT/NAME` from every node, listing unreachable nodes too."""
        policy.check(actor, Action.STEER)
        environment, _, connection = name.partition("/")
        state = self._state()
        reply = await self._test(_order(state, environment, connection))
        told = {one.node: _shown(one.node, one.told) for one in reply.nodes}
        away = w.ConnectionTested(
            code="unavailable", error="the leader has no contact with this node"
        )
        for node in state.nodes:
            told.setdefault(node, _shown(node, away))
        return {"items": [told[node] for node in sorted(told)], "next": None}

    async def test_route(self, actor: Actor, name: str) -> Mapping[str, Any]:
        """Send a test notification through `ENVIRONMENT/ROUTE`, and return the results."""
        policy.check(actor, Action.STEER)
        route = await self._routes.named(name)
        at_ms = wall_ms()
        notice = Notice(
            id=f"test:{name}:{at_ms}",
            kind="alert",
            name="Test",
            severity="info",
            state="firing",
            title=f"This is a test of the route {route.name}",
            text=f"{actor.name} sent this notification to test delivery. No action is needed.",
            labels={"by": actor.name},
            environment=route.environment,
            runbook="",
            at_ms=at_ms,
        )
        said = notifying.order(
            self._state(), route, [notice], key=notice.id, part=notice.id, at_ms=at_ms
        )
        reply = await self._test(said)
        return {"items": [_shown(one.node, one.told) for one in reply.nodes], "next": None}


def _order(state: ClusterState, environment: str, connection: str) -> w.TestConnection:
    """Build the test request from any active version that uses the connection.

    All versions in an environment share its settings, so the choice does not matter.
    """
    if connection.startswith("guard:"):
        raise InvalidInput(
            "a guard has no target system of its own: test the connections used inside it"
        )
    for (place, process), deployment in sorted(state.deployments.items()):
        version = state.versions[process, deployment.version]
        if place == environment and any(one.connection == connection for one in version.gates):
            return w.TestConnection(
                process=process,
                version=version.id,
                environment=environment,
                environment_digest=state.environments[environment].digest,
                connection=connection,
                credentials_version=state.credentials_version,
            )
    raise NotFound(f"no process deployed in this environment uses the connection {connection}")


def _shown(node: str, told: w.ConnectionTested) -> dict[str, Any]:
    return {
        "node": node,
        "result": "failed" if told.code else "ok",
        "seen": told.seen,
        "error_code": told.code,
        "error": told.error,
        "duration_us": told.spent_us,
    }
