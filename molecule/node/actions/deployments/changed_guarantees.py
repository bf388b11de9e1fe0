"""Report the guarantees of the processes that a deployment changes."""

from typing import Any, Final

import orjson

from molecule.cluster.handlers.deployments.deployment_commands import lacks_traits
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.versions import guarantee_lines
from molecule.node.clocks.time_slices import in_slices
from molecule.wire.v1 import worker_pb2 as w

_BYTES_MAX: Final = 8 * 1024 * 1024
"""The lines of about 10,000 processes. More could make the response too large to send."""


async def for_build(
    state: ClusterState, environment: str, reply: w.WorkerReply
) -> dict[str, list[dict[str, Any]]]:
    """Return the lines of each process that gets another version or new traits, by its name."""
    changed, size_bytes = {}, 0
    async for built in in_slices(reply.versions):
        process, traits = ProcessName(built.process), tuple(built.options.traits)
        stored = state.versions.get((process, VersionId(built.version)))
        if stored is not None and not lacks_traits(state, stored, traits):
            active = state.deployments.get((environment, process))
            if active is not None and not active.is_deleted and active.version == stored.id:
                continue
            traits = stored.traits
        if (size_bytes := size_bytes + len(built.guarantees)) > _BYTES_MAX:
            return {}
        if built.guarantees:
            changed[built.process] = guarantee_lines.views(orjson.loads(built.guarantees), traits)
    return changed
