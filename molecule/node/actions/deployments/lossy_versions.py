"""Refuse a new version that replaces a table with each of its trigger's batches."""

from collections.abc import Iterable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.version_traits import KEEPS_LAST_BATCH
from molecule.wire.v1 import worker_pb2 as w


def refuse_new(state: ClusterState, versions: Iterable[w.BuiltVersion]) -> None:
    """Raise `InvalidInput`, but not for a stored version, whose rows may always fit one batch."""
    problems = [
        f"process {built.process}: {trait.removeprefix(KEEPS_LAST_BATCH)}"
        for built in versions
        if (ProcessName(built.process), VersionId(built.version)) not in state.versions
        for trait in built.options.traits
        if trait.startswith(KEEPS_LAST_BATCH)
    ]
    if problems:
        raise InvalidInput("\n".join(problems))
