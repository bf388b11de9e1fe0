"""Report how many voters the cluster can lose, and whether a node is safe to restart.

Only voters that can commit count. The module is pure. It does not consider documents that only one
node has; `node drain --plan` asks the voters about those.
"""

from collections.abc import Sequence
from typing import NamedTuple

from molecule.cluster.rules import standby_protection
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import NodeId
from molecule.scheduler.node_health import Cause
from molecule.scheduler.stalled_voters import StalledVoters


class RestartSafety(NamedTuple):
    """Whether a restart is safe, with an explanation."""

    safe: bool
    because: str


def failure_tolerance(
    state: ClusterState, voters: Sequence[str], stalled: StalledVoters
) -> tuple[int, str]:
    """Return how many more voters can be lost without losing quorum, with an explanation."""
    down = [name for name in voters if not _is_up(state, name)]
    unreliable = unreliable_voters(state, voters, stalled)
    healthy, needed = len(voters) - len(down) - len(unreliable), len(voters) // 2 + 1
    spare = max(0, healthy - needed)
    if unreliable:
        causes = "; ".join([*unreliable.values(), *(f"{name} is down" for name in down)])
        return spare, (
            f"{causes}; {healthy} of {len(voters)} voters are healthy and {needed} are needed"
        )
    if down:
        lost = f"{_join_names(down)} {'is' if len(down) == 1 else 'are'} down"
        return spare, f"{lost}, and {needed} of {len(voters)} voters are needed"
    if spare:
        return spare, f"all {len(voters)} voters are up, and {needed} are needed"
    few = "there is only one voter" if len(voters) == 1 else f"there are only {len(voters)} voters"
    return spare, f"{few}; three voters are needed to tolerate the loss of one"


def check_restart(
    state: ClusterState, voters: Sequence[str], name: str, stalled: StalledVoters
) -> RestartSafety:
    """Return whether the node can be restarted now. Accepted work is never lost either way."""
    node = state.nodes[NodeId(name)]
    if node.standby and node.voter and name not in voters and not node.held:
        return _check_standby_restart(state, name)
    others = [voter for voter in voters if voter != name and _is_up(state, voter)]
    needed = len(voters) // 2 + 1
    if name in voters and len(others) < needed:
        down = [voter for voter in voters if voter != name and voter not in others]
        why = f"{_join_names(down)} down, " if down else ""
        return RestartSafety(
            False,
            f"{why}only {len(others)} of {len(voters)} voters would be up and {needed} "
            "are needed, so nothing would be accepted until this node is back",
        )
    unreliable = unreliable_voters(state, others, stalled)
    healthy = len(others) - len(unreliable)
    if name in voters and node.is_up and healthy < needed:
        return RestartSafety(
            False,
            f"{'; '.join(unreliable.values())}; fewer than {needed} healthy voters would remain, "
            "so submissions could be delayed or refused until this node is back",
        )
    if not any(other.is_schedulable and other.id != node.id for other in state.nodes.values()):
        return RestartSafety(
            False, "no other node can run work now, so all work would wait for this node"
        )
    notes = [f"{healthy} of {len(voters)} voters stay up and {needed} are needed"]
    if state.leader == name:
        notes.append("it is the leader, so callers wait briefly while the others elect a new one")
    if node.held:
        notes.append(f"drain it first to move its {len(node.held)} executions to other nodes")
    return RestartSafety(True, "; ".join(notes))


def _check_standby_restart(state: ClusterState, name: str) -> RestartSafety:
    replicas = [node for node in state.nodes.values() if node.standby and node.voter]
    staying = sum(node.is_up and node.id != name for node in replicas)
    summary = f"{staying} of {len(replicas)} standby replicas stay up"
    if 2 * staying <= len(replicas) and standby_protection.is_protected(state):
        return RestartSafety(False, f"{summary}, so protected effects would wait for this node")
    return RestartSafety(True, f"it neither votes nor runs work, and {summary}")


def full_voters(state: ClusterState) -> list[NodeId]:
    """Return the live voters that are out of service because of their disks."""
    voters = (node for node in state.nodes.values() if node.voter and not node.standby)
    return sorted(node.id for node in voters if node.is_up and node.health_cause == Cause.DISK)


def unreliable_voters(
    state: ClusterState, voters: Sequence[str], stalled: StalledVoters
) -> dict[str, str]:
    """Describe each voter that is up, but does not count towards a majority."""
    # With a full disk, the cluster accepts work only while its healthy voters are a majority.
    has_full_disk = not set(full_voters(state)).isdisjoint(voters)
    reasons = {}
    for name in voters:
        if not _is_up(state, name):
            continue
        node = state.nodes[NodeId(name)]
        if has_full_disk and node.health_cause:
            reasons[name] = f"{name} is unhealthy: {node.health_detail}"
        elif name in stalled:
            reasons[name] = f"{name} is stalled: {stalled[name].detail}"
        elif node.is_unreachable:
            reasons[name] = f"{name} is unreachable"
        elif node.drain_life:
            reasons[name] = f"{name} is shutting down"
    return reasons


def _is_up(state: ClusterState, name: str) -> bool:
    node = state.nodes.get(NodeId(name))
    return node is not None and node.is_up


def _join_names(names: Sequence[str]) -> str:
    *first, last = names
    return f"{', '.join(first)} and {last}" if first else last
