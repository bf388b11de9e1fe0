"""Track where the triggers start at a site that has taken another cluster's place.

The site stores a record for each inherited process before the hub deploys it. Until the record has
a position, the deployment has the same hold as a trigger after a restore.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName

RECORD_KIND: Final = "trigger_start"
UNDECIDED: Final = "undecided"
POSITIONS: Final = {"done": "now", "repeat": "beginning"}
"""The position that follows from a release's assumption about the earlier work."""


def position(state: ClusterState, name: DeploymentName) -> str:
    """Return `now`, `beginning` or `UNDECIDED`, or "" for a process that was not inherited."""
    record = state.access.get(RECORD_KIND, "/".join(name))
    return (
        record.value.decode()
        if record is not None and state.rules_version >= replay_table.TRIGGER_POSITIONS
        else ""
    )


def is_undecided(state: ClusterState, name: DeploymentName) -> bool:
    """Return whether an operator has yet to choose where the trigger starts."""
    return position(state, name) == UNDECIDED
