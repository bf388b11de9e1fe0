"""Compute the retention cutoff of each process that sets the `retain` option.

Invariant: an execution is never purged while its idempotency key can still return it, while it is
within the minimum retention that even an early purge respects, or while an unfinished execution may
still read its result.
"""

from molecule.cluster import dedup
from molecule.cluster.execution import Execution
from molecule.cluster.state import ClusterState, DeploymentName
from molecule.model import dispatches


def horizons(state: ClusterState, *, now_ms: int, floor_ms: int) -> dict[DeploymentName, int]:
    """Return the time before which finished executions may be purged, by deployment.

    Only active processes that set `retain` are included.
    """
    found: dict[DeploymentName, int] = {}
    for name, deployment in state.deployments.items():
        version = state.versions[deployment.process, deployment.version]
        if version.retain_ms:
            window_ms = dedup.window_ms(state, version)
            found[name] = now_ms - max(version.retain_ms, window_ms, floor_ms)
    if not found:
        return found
    needed = _needed_from_ms(state)
    for name, before_ms in found.items():
        # An awaited execution may have finished before its waiter was accepted, within the
        # deduplication window.
        window_ms = dedup.window_ms(state, state.versions[name[1], state.deployments[name].version])
        found[name] = min(before_ms, needed.get(name[0], now_ms) - window_ms)
    return found


def _needed_from_ms(state: ClusterState) -> dict[str, int]:
    """Return each environment's oldest acceptance time of executions that await others."""
    needed: dict[str, int] = {}
    for execution in state.executions.values():
        if _reads_others(execution):
            at_ms = needed.get(execution.environment, execution.accepted_at_ms)
            needed[execution.environment] = min(at_ms, execution.accepted_at_ms)
    return needed


def _reads_others(execution: Execution) -> bool:
    progress = execution.progress
    if progress is None or not (progress.parts_begun or progress.signals):
        return False  # fast path for nearly all of up to a million executions
    told = (dispatches.execution_of(signal.awaited.name) for signal in progress.signals.values())
    return bool(progress.parts_begun) or any(told)
