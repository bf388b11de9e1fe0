"""Maintain the indexes of triggers, so that no frequent operation reads all deployments.

The order of an index differs between replicas, so a command handler must not depend on it.
"""

from molecule.cluster.state.cluster_state import (
    ClusterState,
    DeploymentName,
    TriggerAssignment,
    TriggerIndex,
)


def build(state: ClusterState) -> TriggerIndex:
    """Compute `state.trigger_index` from the deployments and assignments."""
    index = TriggerIndex()
    index.unassigned = {name: None for name in state.deployments if _is_unassigned(state, name)}
    for trigger in state.triggers.values():
        _add(index, trigger)
    return index


def update(state: ClusterState, name: DeploymentName, trigger: TriggerAssignment | None) -> None:
    """Set or clear a deployment's assignment. Also call this when the deployment is replaced."""
    index = state.trigger_index
    if (former := state.triggers.get(name)) is not None:
        del index.by_token[former.token], index.by_node[former.node][name]
        if not index.by_node[former.node]:
            del index.by_node[former.node]
    if trigger is None:
        state.triggers.pop(name, None)
    else:
        state.triggers[name] = trigger
        _add(index, trigger)
    if _is_unassigned(state, name):
        index.unassigned[name] = None
    else:
        index.unassigned.pop(name, None)


def _add(index: TriggerIndex, trigger: TriggerAssignment) -> None:
    index.by_token[trigger.token] = trigger
    index.by_node.setdefault(trigger.node, {})[trigger.environment, trigger.process] = trigger


def _is_unassigned(state: ClusterState, name: DeploymentName) -> bool:
    deployment = state.deployments[name]
    return (
        deployment.trigger_on
        and name not in state.triggers
        and state.versions[deployment.process, deployment.version].has_trigger
    )
