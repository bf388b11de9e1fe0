"""Generate purge commands by class, process and age, some of them stale."""

from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire


def purge(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """A purge of one class, perhaps of a process, too, that may come from a former leader."""
    horizon = wire.Horizon(
        retention_class=sorted(RetentionClass)[a % len(RetentionClass)],
        before_ms=state.time_ms - (0, 1, 1_000, 60_000)[c % 4],
    )
    word = wire.PurgeEnded(
        epoch=state.epoch - (d % 8 == 7), slice_max=1 + b % 3, horizons=[horizon]
    )
    if state.deployments and b % 2:
        environment, process = sorted(state.deployments)[a % len(state.deployments)]
        word.processes.add(environment=environment, process=process, before_ms=horizon.before_ms)
    return {"purge_ended": word}
