"""Build JSON views of executions, nodes and deployments for the API and CLI.

Callers add information that is not in the state, such as the current Raft leader and the age of the
data. `lifecycle/execution_json.py` builds the view of a live execution.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import asdict
from operator import attrgetter
from typing import Any

from molecule.cluster.rules import feature_gates, listener_routes
from molecule.cluster.rules.data import version_numbers
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Group, Node
from molecule.cluster.state.records.failover_report import FailoverReport
from molecule.cluster.views import override_views
from molecule.model.runtime.execution_states import ACTIVE, PARKED, ExecutionState
from molecule.model.runtime.versions import version_traits


def is_drained(state: ClusterState, node: Node) -> bool:
    """Return whether a draining node has no executions or triggers left."""
    has_trigger = node.id in state.trigger_index.by_node
    return node.is_draining and not node.held and not has_trigger


def node_view(state: ClusterState, node: Node) -> dict[str, Any]:
    """Return the registration and current load of a node."""
    return {
        "id": node.id,
        "incarnation": node.incarnation,
        "up": node.is_up,
        "draining": node.is_draining,
        "drained": is_drained(state, node),
        "unhealthy": node.health_detail,
        "cannot_reach": sorted(node.unreachable_connections),
        "drain_at_ms": node.drain_at_ms,
        "drain_until_ms": node.drain_until_ms,
        "drain_actor": node.drain_actor,
        "leader": node.id == state.leader,
        "voter": node.voter,
        "witness": node.witness,
        "location": node.location,
        "standby": node.standby,
        "signs": node.signs,
        "labels": dict(node.labels),
        "zone": node.zone,
        "slots": node.slots,
        "held": len(node.held),
        "triggers": len(state.trigger_index.by_node.get(node.id, ())),
        "rpc_address": node.rpc_address,
        "http_address": node.http_address,
        "software": feature_gates.version_of(node.software),
        "registered_at_ms": node.registered_at_ms,
        "lost_at_ms": node.lost_at_ms,
        "lost_reason": node.lost_reason,
        "installed": list(node.installed),
        "duplicate_at_ms": node.duplicate_at_ms,
        "duplicate_location": node.duplicate_location,
        "damaged": node.is_damaged,
    }


def list_nodes(state: ClusterState) -> list[dict[str, Any]]:
    """Return all nodes, sorted by name."""
    return [node_view(state, state.nodes[name]) for name in sorted(state.nodes)]


def status(state: ClusterState) -> dict[str, Any]:
    """Return summary counts for the cluster."""
    return {
        "index": state.index,
        "time_ms": state.time_ms,
        "epoch": state.epoch,
        "leader": state.leader,
        "rules_version": state.rules_version,
        "nodes": len(state.nodes),
        "nodes_up": sum(node.is_up for node in state.nodes.values()),
        "executions": {name.value: count for name, count in state.counts.items()},
        "conservation": conservation(state),
        "totals": dict(state.totals),
        "documents": len(state.documents),
        "groups": len(state.groups),
    }


def conservation(state: ClusterState, *, reads_states: bool = True) -> dict[str, int]:
    """Return both sides of `accepted = completed + failed + cancelled + active + parked`.

    The totals are maintained by state transitions; active and parked are recounted from the table.
    Without `reads_states`, only their sum comes from the table, so a backlog costs no time.
    """
    if reads_states:
        # Count in one pass of C code, because this runs on the event loop.
        states = Counter(map(attrgetter("state"), state.executions.values()))
        active, parked = (sum(states[name] for name in group) for group in (ACTIVE, PARKED))
    else:
        parked = sum(state.counts[name] for name in PARKED)
        active = len(state.executions) - parked
    return {
        "accepted": state.totals["accepted"],
        "completed": state.counts[ExecutionState.COMPLETED],
        "failed": state.counts[ExecutionState.FAILED],
        "cancelled": state.counts[ExecutionState.CANCELLED],
        "active": active,
        "parked": parked,
    }


def conservation_gap(sides: Mapping[str, int]) -> int:
    """Return the number of executions that are unaccounted for; 0 in a consistent state."""
    return sides["accepted"] - sum(count for name, count in sides.items() if name != "accepted")


def list_deployments(state: ClusterState, *, process: str = "") -> list[dict[str, Any]]:
    """Return each deployment with its active version and the node that runs its trigger.

    With `process`, return only the deployments of that process, including deleted ones.
    """
    names = (
        name
        for name, deployment in state.deployments.items()
        if (deployment.process == process if process else not deployment.is_deleted)
    )
    return [deployment_view(state, state.deployments[name]) for name in sorted(names)]


def deployment_view(state: ClusterState, deployment: Deployment) -> dict[str, Any]:
    """Return one deployment with its active version and the node that runs its trigger."""
    version = state.versions[deployment.process, deployment.version]
    trigger = state.triggers.get((deployment.environment, deployment.process))
    return {
        "environment": deployment.environment,
        "process": deployment.process,
        "version": deployment.version,
        "version_number": version_numbers.find(state, version.process, version.id),
        "activated_at_ms": deployment.activated_at_ms,
        "actor": deployment.actor,
        "replaced": deployment.replaced,
        "deleted_at_ms": deployment.deleted_at_ms,
        "former": [asdict(entry) for entry in deployment.former],
        "has_trigger": version.has_trigger or version.listener is not None,
        **({"replicates": True} if version_traits.REPLICATES in version.traits else {}),
        "trigger_on": deployment.trigger_on,
        "listener": listener_routes.address(deployment.environment, version.listener),
        "trigger_node": trigger.node if trigger else "",
        "trigger_token": trigger.token if trigger else 0,
        **override_views.trigger_pause_view(state, deployment.environment, deployment.process),
        **override_views.log_level_view(state, deployment.environment, deployment.process),
        "failover": version.failover,
        "timeout_ms": version.timeout_ms,
        "priority": version.priority,
        "share": version.share,
        "overlap": version.overlap,
        "durability": version.durability,
        "deadline_breaches": [entry._asdict() for entry in deployment.breaches],
        **_pause_view(deployment),
    }


def _pause_view(deployment: Deployment) -> dict[str, Any]:
    pause = deployment.pause
    return {
        "paused": pause is not None,
        "paused_at_ms": pause.at_ms if pause else 0,
        "pause_mode": (pause.mode or "pause") if pause else "",
        "paused_by": pause.actor if pause else "",
        "pause_reason": pause.reason if pause else "",
    }


def list_held_keys(state: ClusterState) -> list[dict[str, Any]]:
    """Return the concurrency keys blocked by dead letters, and how many executions await each."""
    return [
        {
            "environment": key.environment,
            "process": key.process,
            "concurrency_key": key.key,
            "execution": hold.execution,
            "dead_letters": hold.dead_letters,
            "held_at_ms": hold.held_at_ms,
            "waiting": len(state.key_queues.get(key, ())),
        }
        for key, hold in sorted(state.key_holds.items())
    ]


def group_view(group: Group) -> dict[str, Any]:
    """Return the progress of the executions created by one trigger event, such as a file."""
    return {
        "id": group.id,
        "environment": group.environment,
        "process": group.process,
        "name": group.name,
        "through": group.through,
        "closed": group.closed,
        "rejected": group.rejected,
        "accepted": group.accepted,
        "open": group.open,
        "completed": group.completed,
        "failed": group.failed,
        "cancelled": group.cancelled,
        "dead_letters": group.dead_letters,
        "done": group.is_done,
    }


def failover_report_view(loss: FailoverReport) -> dict[str, Any]:
    """Return a failover report: how a node loss was detected and what it affected."""
    return {
        "id": loss.id,
        "node": loss.node,
        "incarnation": loss.incarnation,
        "reason": loss.reason,
        "evidence": loss.evidence,
        "silent_for_ms": loss.silent_for_ms,
        "index": loss.index,
        "at_ms": loss.at_ms,
        "registered_at_ms": loss.registered_at_ms,
        "epoch": loss.epoch,
        "led": loss.led,
        "without_leader_ms": loss.without_leader_ms,
        "moved": loss.moved,
        "effects_in_doubt": loss.doubts,
        "steps_repeated": loss.repeated,
        "late_words_refused": loss.late_words,
        "executions": [
            {
                "execution": name,
                "token": entry.token,
                "became": entry.became,
                "doubts": entry.doubts,
            }
            for name, entry in loss.executions.items()
        ],
    }


def list_failover_reports(state: ClusterState) -> list[dict[str, Any]]:
    """Return all stored failover reports, newest first."""
    return [failover_report_view(loss) for loss in reversed(state.losses.values())]
