"""Build JSON views of the work held after a restore, for the operator who must release it."""

from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState, Deployment, DeploymentName
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.restore import RestoreHold
from molecule.model.runtime.versions.version_traits import LACKS_VERIFY

_LISTED_MAX: Final = 1_000
"""Maximum number of executions listed per process; the rest are only counted."""


def list_held_processes(state: ClusterState) -> list[dict[str, Any]]:
    """Return each held process with its pre-restore executions and its trigger status."""
    by_process: dict[tuple[str, str], list[Execution]] = {}
    for execution in state.executions.values():
        by_process.setdefault((execution.environment, execution.process), []).append(execution)
    return [
        _process_view(state, deployment, deployment.held, by_process.get(name, []))
        for name, deployment in sorted(state.deployments.items())
        if deployment.held is not None
    ]


def list_verifying(state: ClusterState) -> list[dict[str, Any]]:
    """Return the released processes that verify new input, or records without a key."""
    return [
        {"environment": environment, "process": process}
        for (environment, process), deployment in sorted(state.deployments.items())
        if deployment.held is None
        and (
            deployment.keys_lost_at_ms
            or deployment.versions_lost_at_ms
            or _has_period(state, deployment)
        )
    ]


def _has_period(state: ClusterState, deployment: Deployment) -> bool:
    may_repeat = deployment.repeats == state.generation.restored_at_ms
    return deployment.verify_period is not None and not may_repeat


def verifies_until_ms(state: ClusterState, name: DeploymentName) -> int:
    """Return until when callers' submissions of unknown age are verified; 0 if they are not."""
    deployment = state.deployments[name]
    period = deployment.verify_period
    if period is None or deployment.repeats == state.generation.restored_at_ms:
        return 0
    return period.callers_until_ms if period.callers_until_ms > state.time_ms else 0


def verification_view(state: ClusterState, name: DeploymentName) -> dict[str, Any]:
    """Return how long a released process verifies new input, and the steps that cannot do so."""
    deployment = state.deployments[name]
    version = state.versions[deployment.process, deployment.version]
    until_ms, period = verifies_until_ms(state, name), deployment.verify_period
    has_trigger = version.has_trigger and version.listener is None
    steps = [
        trait.removeprefix(LACKS_VERIFY)
        for trait in version.traits
        if trait.startswith(LACKS_VERIFY)
    ]
    return {
        "verifies_until_ms": until_ms,
        "trigger_period_ms": period.duration_ms if until_ms and period and has_trigger else 0,
        "stops_at": steps if until_ms else [],
        "verifies_unknown_keys": bool(deployment.keys_lost_at_ms),
    }


def _process_view(
    state: ClusterState, deployment: Deployment, held: RestoreHold, executions: list[Execution]
) -> dict[str, Any]:
    former = [execution for execution in executions if execution.accepted_serial <= held.serial]
    version = state.versions[deployment.process, deployment.version]
    return {
        "environment": deployment.environment,
        "process": deployment.process,
        "from_ms": held.from_ms,
        "trigger_on": deployment.trigger_on and version.has_trigger,
        "trigger_only": held.trigger_only,
        "count": 0 if held.trigger_only else len(former),
        "executions": []
        if held.trigger_only
        else [_execution_view(execution) for execution in former[:_LISTED_MAX]],
    }


def _execution_view(execution: Execution) -> dict[str, Any]:
    """Return the view of a held execution; any work after its checkpoint may already be done."""
    doubts = [intent for intent in execution.intents.values() if intent.is_in_doubt]
    return {
        "execution": execution.id,
        "state": execution.state.value,
        "accepted_at_ms": execution.accepted_at_ms,
        "started_at_ms": execution.started_at_ms,
        "checkpoint": execution.sequence,
        "in_doubt": [{"step": doubt.step, "target": doubt.target} for doubt in doubts],
    }
