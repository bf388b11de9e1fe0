"""Operator actions on connections: set overrides, and test connections and notification routes."""

from collections.abc import Callable
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.alerting.notifications import Notification
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.network import connection_stages
from molecule.model.operations.alerts import TEST_NOTIFICATION_ROUTE
from molecule.model.operations.connections import (
    GET_CONNECTION,
    OVERRIDE_CONNECTION,
    TEST_CONNECTION,
    OverrideArguments,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.node.actions import change_reason
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.leader import connection_tests
from molecule.node.leader.connection_tests import ClusterConnectionTest
from molecule.node.notifications import notifier
from molecule.node.notifications.routes import NotificationRoutes
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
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
        test: ClusterConnectionTest,
        routes: NotificationRoutes,
    ) -> None:
        self._routes = routes
        self._state = state
        self._test = test
        self._forwarder = forwarder
        self._limits = limits

    @handles_action(OVERRIDE_CONNECTION, catch_up=CatchUp.SKIP)
    async def _handle_set_override(self, call: ActionCall[OverrideArguments]) -> View:
        """Set an override on the connection `ENVIRONMENT/NAME`. This is idempotent."""
        fields = call.arguments
        environment, _, connection = call.name.partition("/")
        override = c.SteerConnection(
            environment=environment,
            connection=connection,
            lever=str(fields.get("lever", "")),
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=change_reason.read(fields, self._limits),
            rate_limit=int(fields.get("limit", 0)),
            rate_per_ms=int(fields.get("per_ms", 0)),
        )
        command = c.Command(version=1, steer_connection=override)
        result = await self._forwarder.propose_with_retry([command], within_s=call.within_s)
        rejections.require_applied(result, connection=connection)
        return await call.read_back(GET_CONNECTION, call.name)

    @handles_action(TEST_CONNECTION)
    async def _handle_test(self, call: ActionCall[NoArguments]) -> View:
        """Test the connection `ENVIRONMENT/NAME` from every node, listing unreachable nodes too."""
        environment, _, connection = call.name.partition("/")
        state = self._state()
        reply = await self._test(_test_request(state, environment, connection))
        results = {entry.node: _result_view(entry.node, entry.told) for entry in reply.nodes}
        unreachable = w.ConnectionTested(
            code="unavailable", error="the leader has no contact with this node"
        )
        for node in state.nodes.values():
            if not node.witness:
                results.setdefault(node.id, _result_view(node.id, unreachable))
        return {"items": [_with_advice(results[node]) for node in sorted(results)], "next": None}

    @handles_action(TEST_NOTIFICATION_ROUTE)
    async def _handle_test_route(self, call: ActionCall[NoArguments]) -> View:
        """Send a test notification through `ENVIRONMENT/ROUTE`, and return the results."""
        route = await self._routes.by_key(call.name)
        at_ms = wall_ms()
        notice = Notification(
            id=f"test:{call.name}:{at_ms}",
            kind="alert",
            name="Test",
            severity="info",
            state="firing",
            title=f"This is a test of the route {route.name}",
            text=f"{call.actor.name} sent this notification to test delivery. No action is needed.",
            labels={"by": call.actor.name},
            environment=route.environment,
            runbook="",
            at_ms=at_ms,
        )
        request = notifier.delivery_request(
            self._state(), route, [notice], key=notice.id, part=notice.id, at_ms=at_ms
        )
        reply = await self._test(request)
        return {
            "items": [_result_view(entry.node, entry.told) for entry in reply.nodes],
            "next": None,
        }


def _test_request(state: ClusterState, environment: str, connection: str) -> w.TestConnection:
    """Build the test request from any active version that uses the connection.

    All versions in an environment share its settings, so the choice does not matter.
    """
    if connection.startswith("guard:"):
        raise InvalidInput(
            "a guard has no target system of its own: test the connections used inside it"
        )
    for deployment in state.deployed_in(environment):
        process = deployment.process
        version = state.versions[process, deployment.version]
        if any(gate.connection == connection for gate in version.gates):
            return connection_tests.order_for(state, environment, connection, version)
    raise NotFound(f"no process deployed in this environment uses the connection {connection}")


def _with_advice(result: dict[str, Any]) -> dict[str, Any]:
    """Add the failed stage and the next step, if the error tells them."""
    stage = connection_stages.stage_of(result["error_code"], result["error"])
    if stage is None:
        return result
    next_step = connection_stages.next_step(stage, result["error"])
    return result | {"failed_stage": stage, "next_step": next_step}


def _result_view(node: str, result: w.ConnectionTested) -> dict[str, Any]:
    return {
        "node": node,
        "result": "failed" if result.code else "ok",
        "seen": result.seen,
        "error_code": result.code,
        "error": result.error,
        "duration_us": result.spent_us,
    }
