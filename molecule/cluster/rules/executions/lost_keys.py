"""Track, for each process, that a restore has left its record keys and positions incomplete.

A missing key then does not prove that a request was never sent. A cursor, a bookmark or a `diff`
baseline is too old, so even a new run reads records that a lost run has sent.

Invariant: keys count as incomplete until an operator reconciles or trusts them, and a position
until a run has delivered everything after it.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, Deployment, DeploymentName, Version
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.replicated_limits import INSTANT_MS_MAX
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire

_RECONCILED_KEYS_RULES: Final = 13
"""Only an operator ends the doubt about lost keys, and may load those that a target has."""
_RECONCILED: Final = "once-reconciled"
"""Holds the time at which an operator has completed the keys of each `once_per` name."""
_RECONCILED_MAX: Final = 1_000


def marked(state: ClusterState, deployment: Deployment, at_ms: int) -> Deployment:
    """Return the deployment after a data-loss window that has ended at this time."""
    if state.rules_version < replay_table.LOST_KEYS:
        return deployment
    return replace(deployment, keys_lost_at_ms=at_ms, first_run_until_ms=INSTANT_MS_MAX)


def released(
    state: ClusterState, deployment: Deployment, command: wire.ReleaseProcess
) -> Deployment:
    """Return the deployment with the operator's decisions in a release."""
    if _awaits_release(deployment):
        deployment = marked(state, deployment, state.generation.restored_at_ms)
    may_repeat = command.assume == "repeat"
    if may_repeat or command.trusts_keys:
        deployment = replace(deployment, keys_lost_at_ms=0, versions_lost_at_ms=0)
    if may_repeat or (command.HasField("verify_for_ms") and not command.verify_for_ms):
        deployment = replace(deployment, first_run_until_ms=0)
    return deployment


def can_reconcile(state: ClusterState) -> bool:
    """Return whether every node would record a reconciliation."""
    return state.rules_version >= _RECONCILED_KEYS_RULES


def on_reconciled(state: ClusterState, environment: str, name: str) -> None:
    """Note that the cluster has every key of a `once_per` name that its target has."""
    state.keyed.put(_RECONCILED, f"{environment}/{name}".encode(), b"%d" % state.time_ms)


def reconciled_names(state: ClusterState, environment: str, lost_at_ms: int) -> list[str]:
    """Return the `once_per` names that were reconciled after the latest loss of keys."""
    prefix, since_ms = f"{environment}/", max(lost_at_ms, state.generation.restored_at_ms)
    entries = state.keyed.scan(_RECONCILED, prefix=prefix.encode(), limit=_RECONCILED_MAX)
    return [key.decode().removeprefix(prefix) for key, one in entries if int(one.value) >= since_ms]


def may_lack_listener_key(
    state: ClusterState, deployment: Deployment, command: wire.SubmitExecution
) -> bool:
    """Return whether a lost key would still have identified this request as a resend."""
    period, lost_at_ms = deployment.verify_period, deployment.keys_lost_at_ms
    # With `--verify-for 0s`, an operator has declared that no sender can still retry.
    is_doubted = can_reconcile(state) and (period is None or period.duration_ms > 0)
    return is_doubted and lost_at_ms > 0 and state.time_ms < lost_at_ms + command.key_kept_ms


def lost_at_activation(state: ClusterState, environment: str, current: Deployment | None) -> int:
    """Return `keys_lost_at_ms` for an activation. A new process shares its environment's keys."""
    if current is not None and not current.is_deleted:
        return current.keys_lost_at_ms
    if state.rules_version < replay_table.LOST_KEYS or not state.generation.number:
        return 0
    deployed = [one for one in state.deployments.values() if not one.is_deleted]
    peers = [one for one in deployed if one.environment == environment] or deployed
    restored_at_ms = state.generation.restored_at_ms
    return max(
        (restored_at_ms if _awaits_release(one) else one.keys_lost_at_ms for one in peers),
        default=0,
    )


def on_protected_promotion(state: ClusterState, changes: Changes) -> None:
    """Distrust the source versions, because a write never waits until the standby has its own."""
    if can_reconcile(state):
        for deployment in list(state.deployments.values()):
            _store(state, replace(deployment, versions_lost_at_ms=state.generation.number), changes)


def versions_at_activation(
    state: ClusterState, environment: str, current: Deployment | None
) -> int:
    """Return `versions_lost_at_ms` for an activation. Processes share a record's version."""
    if current is not None and not current.is_deleted:
        return current.versions_lost_at_ms
    deployed = state.deployments.values() if state.generation.number else ()
    peers = (one for one in deployed if one.environment == environment and not one.is_deleted)
    return max((one.versions_lost_at_ms for one in peers), default=0)


def _awaits_release(deployment: Deployment) -> bool:
    return deployment.held is not None and not deployment.held.trigger_only


def keeps_position(state: ClusterState, version: Version) -> bool:
    """Return whether a position in the cluster selects the records that a run sends."""
    traits = version.traits
    if state.rules_version < replay_table.LOST_KEYS:
        return False
    if version_traits.KEEPS_POSITION in traits:
        return True
    # A stored version may have one trait for all kinds of progress, which every listener has too.
    is_unclassified = version_traits.KEEPS_PROGRESS in traits and not any(
        one == version_traits.HAS_ONCE_PER or one.startswith(version_traits.SYNCS) for one in traits
    )
    is_scheduled = any(one.startswith(version_traits.SCHEDULED) for one in traits)
    return is_unclassified and (is_scheduled or not version.has_trigger)


def flag_first_run(state: ClusterState, execution: Execution) -> bool:
    """Require verification of `once` effects if the run starts from an outdated position.

    Return whether the execution was flagged.
    """
    if not state.generation.number:
        return False
    deployment = state.deployments.get((execution.environment, execution.process))
    if deployment is None:
        return False
    is_outdated = _awaits_release(deployment) or deployment.first_run_until_ms == INSTANT_MS_MAX
    if not (
        is_outdated and keeps_position(state, state.versions[execution.process, execution.version])
    ):
        return False
    ensure_progress(execution).assume = "verify"
    return True


def on_finished(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Note the first new run that has delivered all of its records."""
    if not state.generation.number:
        return
    deployment = state.deployments.get((execution.environment, execution.process))
    if deployment is None or deployment.first_run_until_ms != INSTANT_MS_MAX:
        return
    has_dead_letters = execution.progress is not None and execution.progress.dead_letters > 0
    is_delivered = execution.state is ExecutionState.COMPLETED and not has_dead_letters
    is_whole_run = not (execution.origin or execution.begins_at or part_ids.parent_of(execution.id))
    if is_delivered and is_whole_run and execution.accepted_at_ms >= state.generation.number:
        _store(state, replace(deployment, first_run_until_ms=state.time_ms), changes)


def on_effects_imported(state: ClusterState, name: DeploymentName, changes: Changes) -> None:
    """Distrust a process's keys if its lost primary has sent requests despite protected mode.

    An import lacks the keys from `diff`. Any other promotion has marked the process already.
    """
    promotion = state.generation.promotion
    if promotion is not None and promotion.is_protected:
        _store(state, marked(state, state.deployments[name], state.generation.number), changes)


def _store(state: ClusterState, deployment: Deployment, changes: Changes) -> None:
    name = (deployment.environment, deployment.process)
    changes.dirty.mark("deployments", "/".join(name))
    state.deployments[name] = deployment
