"""Build JSON views of the work held after a restore, for the operator who must release it."""

from typing import Any, Final

from molecule.cluster.execution import Execution
from molecule.cluster.generation import Held
from molecule.cluster.state import ClusterState, Deployment

_NAMED_MAX: Final = 1_000
"""Maximum number of executions listed per process; the rest are only counted."""


def held(state: ClusterState) -> list[dict[str, Any]]:
    """Return each held process with its pre-restore executions and its trigger status."""
    found: dict[tuple[str, str], list[Execution]] = {}
    for execution in state.executions.values():
        found.setdefault((execution.environment, execution.process), []).append(execution)
    return [
        _process(state, deployment, deployment.held, found.get(name, []))
        for name, deployment in sorted(state.deployments.items())
        if deployment.held is not None
    ]


def _process(
    state: ClusterState, deployment: Deployment, held: Held, executions: list[Execution]
) -> dict[str, Any]:
    former = [one for one in executions if one.accepted_serial <= held.serial]
    version = state.versions[deployment.process, deployment.version]
    return {
        "environment": deployment.environment,
        "process": deployment.process,
        "from_ms": held.from_ms,
        "trigger_on": deployment.trigger_on and version.has_trigger,
        "trigger_only": held.trigger_only,
        "count": 0 if held.trigger_only else len(former),
        "executions": [] if held.trigger_only else [_execution(one) for one in former[:_NAMED_MAX]],
    }


def _execution(execution: Execution) -> dict[str, Any]:
    """Return the view of a held execution; any work after its checkpoint may already be done."""
    doubts = [intent for intent in execution.intents.values() if intent.is_in_doubt]
    return {
        "execution": execution.id,
        "state": execution.state.value,
        "accepted_at_ms": execution.accepted_at_ms,
        "started_at_ms": execution.started_at_ms,
        "checkpoint": execution.sequence,
        "in_doubt": [{"step": one.step, "target": one.target} for one in doubts],
    }
