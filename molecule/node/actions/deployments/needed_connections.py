"""Refuse settings that remove a connection from executions that have not finished.

An execution keeps its version but uses the environment's current settings, so it would fail.
"""

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict
from molecule.node.queries.deployed.source_files import short_version


def check_kept(state: ClusterState, environment: str, current: bytes, new: bytes) -> None:
    """Raise `Conflict` if the `new` settings lack a connection that unfinished work needs."""
    if not current:
        return
    removed = orjson.loads(current)["connections"].keys() - orjson.loads(new)["connections"].keys()
    if not removed:
        return
    running = {
        (execution.process, execution.version)
        for execution in state.executions.values()
        if execution.environment == environment
    }
    running |= {
        (collection.process, collection.version)
        for name, collection in state.collections.items()
        if name.environment == environment
    }
    for process, version in sorted(running):
        for gate in state.versions[process, version].gates:
            if gate.connection in removed:
                raise Conflict(
                    f"version {short_version(version)} of {process} has unfinished executions "
                    f"that need the connection {gate.connection}: keep it in "
                    f"environments/{environment}.yaml until they have finished, or cancel them",
                    process=process,
                )
