"""Compute the retention cutoff of each process that sets the `retain` option.

Invariant: an execution is never purged while its idempotency key can still return it, while it is
within the minimum retention that even an early purge respects, or while an unfinished execution may
still read its result.
"""

from molecule.cluster.lifecycle import dedup_window
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.execution import Execution
from molecule.model.naming import completion_signals


def process_cutoffs(
    state: ClusterState, *, now_ms: int, floor_ms: int
) -> dict[DeploymentName, int]:
    """Return the time before which finished executions may be purged, by deployment.

    Only active processes that set `retain` are included.
    """
    cutoffs: dict[DeploymentName, int] = {}
    for name, deployment in state.deployments.items():
        version = state.versions[deployment.process, deployment.version]
        if version.retain_ms:
            window_ms = dedup_window.window_ms(state, version)
            cutoffs[name] = now_ms - max(version.retain_ms, window_ms, floor_ms)
    if not cutoffs:
        return cutoffs
    needed = _needed_from_ms(state)
    for name, before_ms in cutoffs.items():
        # An awaited execution may have finished before its waiter was accepted, within the
        # deduplication window.
        window_ms = dedup_window.window_ms(
            state, state.versions[name[1], state.deployments[name].version]
        )
        cutoffs[name] = min(before_ms, needed.get(name[0], now_ms) - window_ms)
    return cutoffs


def _needed_from_ms(state: ClusterState) -> dict[str, int]:
    """Return, by environment, the acceptance time of the oldest execution that awaits another.

    Such an execution may still read the results of the executions that it started or awaits.
    """
    needed: dict[str, int] = {}
    for execution in state.executions.values():
        if _reads_other_results(execution):
            at_ms = needed.get(execution.environment, execution.accepted_at_ms)
            needed[execution.environment] = min(at_ms, execution.accepted_at_ms)
    return needed


def _reads_other_results(execution: Execution) -> bool:
    progress = execution.progress
    if progress is None or not (progress.parts_started or progress.signals):
        return False  # fast path for nearly all of up to a million executions
    awaited_ids = (
        completion_signals.completed_execution(signal.awaited.name)
        for signal in progress.signals.values()
    )
    return bool(progress.parts_started) or any(awaited_ids)
