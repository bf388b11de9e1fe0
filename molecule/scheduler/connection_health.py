"""Decide which nodes cannot reach a connection that other nodes reach, and move their triggers.

A node reports the connections that it suspects. The leader then tests each from the other nodes.
The module is pure, and all times are on the leader's monotonic clock.

Invariant: a node is avoided only if it failed both before and after a successful test from another
node. A target that stops or starts for all nodes at once therefore changes no placement.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from molecule.cluster.commands import VERSION
from molecule.cluster.rules.scheduling import placement, run_queues
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Node, Version
from molecule.model.naming.ids import NodeId, ProcessName
from molecule.model.runtime import scheduling_reasons
from molecule.scheduler import trigger_placement
from molecule.scheduler.planner import PlannedCommand
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

_TEST_INTERVAL_MS: Final = 3_000
_SUSPICION_MS: Final = 12_000
"""How long a report counts. This spans the longest default delay between retries."""
_SUCCESSES_TO_RETURN: Final = 2
"""The consecutive successful tests that end a first avoidance. Each relapse doubles the number."""
_DOUBLINGS_MAX: Final = 3
_RELAPSE_MS: Final = 60_000
_DEPLOYMENTS_PER_REUSED_S: Final = 500
TESTS_PER_NODE_MAX: Final = 24


class DueTest(NamedTuple):
    """A test of a connection (ENVIRONMENT/NAME) from a node, through a version that uses it."""

    connection: str
    node: NodeId
    version: Version
    started_ms: int


@dataclass(slots=True)
class _Evidence:
    """The evidence about one connection from one incarnation of a node."""

    incarnation: int
    suspected_until_ms: int = 0
    failing_since_ms: int | None = None
    reached_elsewhere_ms: int | None = None
    """When another node passed a test that started while this node was failing."""
    is_settled: bool = False
    """Whether tests showed that the node's failures are not its own."""
    error: str = ""
    """If set, the node must be avoided."""
    is_testing: bool = False
    tested_ms: int | None = None
    successes: int = 0
    relapses: int = 0
    returned_ms: int | None = None

    def has_just_returned(self, now_ms: int) -> bool:
        return self.returned_ms is not None and now_ms - self.returned_ms < _RELAPSE_MS


class ConnectionHealth:
    """The reachability of connections from each node, as observed during one leadership."""

    def __init__(self, *, is_enabled: bool = True) -> None:
        self._is_enabled = is_enabled
        self._evidence: dict[str, dict[NodeId, _Evidence]] = {}
        self._running = Counter[NodeId]()
        self._displaced: dict[DeploymentName, NodeId] = {}
        """The node to which each moved trigger returns."""
        self._versions: dict[str, tuple[int, list[Version]]] = {}

    def record_suspicion(self, node: Node, connection: str, *, now_ms: int) -> None:
        """Record that a node currently fails to reach a connection."""
        evidence = self._evidence_of(node, connection)
        if now_ms >= evidence.suspected_until_ms:
            evidence.is_settled, evidence.failing_since_ms = False, now_ms
            for each in self._evidence[connection].values():
                each.tested_ms = None
        elif evidence.failing_since_ms is None:
            evidence.failing_since_ms = now_ms
        evidence.suspected_until_ms = now_ms + _SUSPICION_MS

    def _evidence_of(self, node: Node, connection: str) -> _Evidence:
        by_node = self._evidence.setdefault(connection, {})
        evidence = by_node.get(node.id)
        if evidence is None or evidence.incarnation != node.incarnation:
            # The previous leader's verdict holds until the node passes this leader's tests.
            error = node.unreachable_connections.get(connection, "")
            evidence = by_node[node.id] = _Evidence(node.incarnation, error=error)
        return evidence

    def has_work(self, state: ClusterState) -> bool:
        """Return whether any connection is suspected, avoided or has just recovered."""
        nodes = state.nodes.values()
        return bool(self._evidence) or any(node.unreachable_connections for node in nodes)

    def due_tests(self, state: ClusterState, *, now_ms: int) -> list[DueTest]:
        """Return the tests to start now. Each must be followed by one `record_test`."""
        for node in state.nodes.values():
            for connection in node.unreachable_connections:
                self._evidence_of(node, connection)
        due = [
            test for name in sorted(self._evidence) for test in self._review(state, name, now_ms)
        ]
        due.sort(key=lambda test: self._evidence[test.connection][test.node].tested_ms or 0)
        started = []
        for test in due:
            if self._running[test.node] < TESTS_PER_NODE_MAX:
                self._running[test.node] += 1
                self._evidence[test.connection][test.node].is_testing = True
                started.append(test)
        return started

    def _review(self, state: ClusterState, connection: str, now_ms: int) -> Iterator[DueTest]:
        """Settle or forget the suspicions about a connection, and yield its due tests."""
        versions = self._recent_versions(state, connection, now_ms)
        users = _users(state, connection, versions) if self._is_enabled else {}
        tested = {name: self._evidence_of(state.nodes[name], connection) for name in users}
        by_node = self._evidence[connection]
        for name in by_node.keys() - users.keys():
            by_node[name].error, by_node[name].is_settled = "", True
        suspects = {
            name
            for name, each in tested.items()
            if now_ms < each.suspected_until_ms
            and each.failing_since_ms is not None
            and not each.error
        }
        # These nodes may yet show that the target is up.
        hopeful = {
            name for name, each in tested.items() if each.tested_ms is None or each.successes
        }
        is_blocked = bool(users) and state.connections[_key(connection)].is_blocked
        for name, each in tested.items():
            must_confirm = each.reached_elsewhere_ms is not None
            if name in suspects and (is_blocked or not (must_confirm or hopeful - {name})):
                each.is_settled = True
            is_rested = each.tested_ms is None or now_ms - each.tested_ms >= _TEST_INTERVAL_MS
            is_due = must_confirm or (is_rested and (each.error or suspects - {name}))
            if is_due and not each.is_testing and not is_blocked:
                yield DueTest(connection, name, users[name], now_ms)
        is_needed = any(
            each.error
            or each.is_testing
            or each.reached_elsewhere_ms is not None
            or each.has_just_returned(now_ms)
            for each in tested.values()
        )
        if not is_needed and all(now_ms >= each.suspected_until_ms for each in by_node.values()):
            del self._evidence[connection], self._versions[connection]

    def _recent_versions(self, state: ClusterState, connection: str, now_ms: int) -> list[Version]:
        """Return the users of a connection. The longer a search takes, the longer it is reused."""
        expires_ms, versions = self._versions.get(connection, (now_ms, []))
        if now_ms >= expires_ms:
            versions = _versions(state, connection)
            reused_ms = len(state.deployments) // _DEPLOYMENTS_PER_REUSED_S * 1000
            self._versions[connection] = (now_ms + reused_ms, versions)
        return versions

    def record_test(self, test: DueTest, result: w.ConnectionTested, *, now_ms: int) -> None:
        """Record the result of a test. A node that could not run it proves nothing."""
        self._running -= Counter((test.node,))
        by_node = self._evidence.get(test.connection, {})
        evidence = by_node.get(test.node)
        if evidence is None or not evidence.is_testing:
            return
        evidence.is_testing, evidence.tested_ms = False, now_ms
        evidence.successes = evidence.successes + 1 if result.reached else 0
        if result.HasField("reached") and not result.reached:
            _record_failure(evidence, test, result.error or "unreachable", now_ms)
            return
        evidence.failing_since_ms = evidence.reached_elsewhere_ms = None
        evidence.is_settled = True
        if not result.reached:
            return
        if evidence.error and evidence.successes >= _SUCCESSES_TO_RETURN << evidence.relapses:
            evidence.error, evidence.returned_ms, evidence.suspected_until_ms = "", now_ms, 0
        # The verdict needs only to reach the waiting calls. A later failure is judged again.
        evidence.suspected_until_ms = min(evidence.suspected_until_ms, now_ms + _TEST_INTERVAL_MS)
        for other in by_node.values():
            since_ms = other.failing_since_ms
            was_failing = since_ms is not None and since_ms <= test.started_ms
            if was_failing and not other.error and other.reached_elsewhere_ms is None:
                other.reached_elsewhere_ms, other.is_settled = now_ms, False

    def routes(self, state: ClusterState, node: Node, *, now_ms: int) -> w.ConnectionRoutes | None:
        """Return the verdicts for a node's workers, or None if their work cannot move."""
        has_peer = any(each.is_schedulable and each is not node for each in state.nodes.values())
        if not self._is_enabled or not has_peer:
            return None
        routes = w.ConnectionRoutes()
        for connection in sorted(node.unreachable_connections):
            environment, _ = _key(connection)
            moving = [
                version.id
                for version in self._recent_versions(state, connection, now_ms)
                if placement.avoided_connection(state, environment, version, node)
            ]
            routes.verdicts.add(connection=connection, moving_versions=moving)
        for connection, by_node in self._evidence.items():
            evidence = by_node.get(node.id)
            if evidence is None or evidence.error or connection in node.unreachable_connections:
                continue
            if evidence.is_settled and now_ms < evidence.suspected_until_ms:
                routes.verdicts.add(connection=connection)
        return routes

    def plan(
        self, state: ClusterState, triggers: Mapping[NodeId, Iterable[p.Heartbeat.HeldTrigger]]
    ) -> list[PlannedCommand]:
        """Return the commands that record verdicts or move triggers. Call `due_tests` first.

        `triggers` lists those in each node's latest heartbeat.
        """
        return list(self._verdicts(state)) or list(self._trigger_moves(state, triggers))

    def _verdicts(self, state: ClusterState) -> Iterator[PlannedCommand]:
        for name, node in sorted(state.nodes.items()):
            for connection in sorted({*self._evidence, *node.unreachable_connections}):
                evidence = self._evidence.get(connection, {}).get(name)
                error = evidence.error if evidence is not None else ""
                if node.is_up and bool(error) != (connection in node.unreachable_connections):
                    verdict = c.SetConnectionReach(
                        epoch=state.epoch,
                        node=name,
                        incarnation=node.incarnation,
                        connection=connection,
                        error=error,
                    )
                    command = c.Command(version=VERSION, set_connection_reach=verdict)
                    yield PlannedCommand(command, "connection_reach")

    def _trigger_moves(
        self, state: ClusterState, triggers: Mapping[NodeId, Iterable[p.Heartbeat.HeldTrigger]]
    ) -> Iterator[PlannedCommand]:
        if not self._evidence:
            self._displaced.clear()
            return
        avoided = {name for node in state.nodes.values() for name in node.unreachable_connections}
        if not avoided and not self._displaced:
            return
        running = trigger_placement.count_by_node(state)
        for held in (each for node in sorted(triggers) for each in triggers[node]):
            name = (held.environment, ProcessName(held.process))
            trigger = state.triggers.get(name)
            if trigger is None or trigger.token != held.token or not held.health.connection:
                continue
            source = f"{held.environment}/{held.health.connection}"
            if source not in avoided and name not in self._displaced:
                continue
            usable = [
                node
                for node in state.nodes.values()
                if node.is_schedulable and source not in node.unreachable_connections
            ]
            if is_leaving := source in state.nodes[trigger.node].unreachable_connections:
                self._displaced.setdefault(name, trigger.node)
            elif self._displaced.get(name, trigger.node) != trigger.node:
                usable = [node for node in usable if node.id == self._displaced[name]]
            else:
                self._displaced.pop(name, None)
                continue
            by_node = self._evidence.get(source, {})
            proven = [node for node in usable if node.id in by_node and by_node[node.id].successes]
            version = state.versions[trigger.process, trigger.version]
            chosen = trigger_placement.choose(state, held.environment, version, proven, running)
            if chosen is None and is_leaving:
                chosen = trigger_placement.choose(state, held.environment, version, usable, running)
            if chosen is not None:
                running[chosen.id] += 1
                move = c.AssignTrigger(
                    epoch=state.epoch,
                    environment=held.environment,
                    process=held.process,
                    node=chosen.id,
                    incarnation=chosen.incarnation,
                    reason=scheduling_reasons.REROUTED if is_leaving else "node_returned",
                )
                yield PlannedCommand(c.Command(version=VERSION, assign_trigger=move), move.reason)


def _record_failure(evidence: _Evidence, test: DueTest, error: str, now_ms: int) -> None:
    if evidence.failing_since_ms is None:
        evidence.failing_since_ms = test.started_ms
    reached_ms = evidence.reached_elsewhere_ms
    if reached_ms is not None and reached_ms <= test.started_ms:
        is_relapse = evidence.has_just_returned(now_ms)
        evidence.relapses = min(evidence.relapses + 1, _DOUBLINGS_MAX) if is_relapse else 0
        evidence.error, evidence.reached_elsewhere_ms = error, None


def _key(connection: str) -> tuple[str, str]:
    environment, _, name = connection.partition("/")
    return environment, name


def _versions(state: ClusterState, connection: str) -> list[Version]:
    """Return the deployed and the running versions that use a connection."""
    environment, name = _key(connection)
    versions = {
        each.version: state.versions[each.process, each.version]
        for each in state.deployed_in(environment)
    }
    for node in state.nodes.values():
        for execution in map(state.executions.__getitem__, node.held):
            if execution.environment == environment and execution.version not in versions:
                versions[execution.version] = run_queues.version_of(state, execution)
    return [
        each for each in versions.values() if any(gate.connection == name for gate in each.gates)
    ]


def _users(
    state: ClusterState, connection: str, versions: Sequence[Version]
) -> dict[NodeId, Version]:
    """Return the nodes that may use a connection, each with a version that it may run.

    No other node is tested, because a test gives it the connection's credentials.
    """
    if (key := _key(connection)) not in state.connections:
        return {}
    users = {}
    for name, node in sorted(state.nodes.items()):
        if node.is_schedulable or connection in node.unreachable_connections:
            fitting = (each for each in versions if placement.fits(state, key[0], each, node))
            if (version := next(fitting, None)) is not None:
                users[name] = version
    return users
