"""Apply the pauses that sites have from a hub, and that this hub has lost, to further sites."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, Pause
from molecule.model.hybrid.link_call_types import HUB
from molecule.node.access.records.record_store import RecordKind
from molecule.node.moves.fleet_plan import ClusterChange, listed

UNKNOWN_PAUSES: Final = RecordKind("site_pause_unknown", bool)
"""Under `SITE/ENVIRONMENT/NOUN/NAME`, marks a pause that a site has from a hub, and that this hub
does not remember. It may have been meant for that site alone, so it stops nothing that is running.
"""
_REASON: Final = "paused at another site before this hub was restored"


def pauses(state: ClusterState, environment: str) -> dict[tuple[str, str], Pause]:
    """Return the pauses with which a site gets a new process, by noun and name.

    A needless pause is easy to undo, unlike the work that a lost one would let start.
    """
    found = {}
    for key, record in state.access.kinds.get(UNKNOWN_PAUSES.name, {}).items():
        _, own, noun, name = key.split("/", 3)
        if own == environment:
            found[noun, name] = Pause(record.changed_at_ms, record.actor or HUB, _REASON)
    return found


def warnings(
    state: ClusterState, environment: str, changes: Mapping[str, ClusterChange]
) -> list[str]:
    """Return a warning for each such pause that concerns a process which arrives at a cluster."""
    paused_at = defaultdict[tuple[str, str], list[str]](list)
    for record in state.access.kinds.get(UNKNOWN_PAUSES.name, ()):
        site, own, noun, name = record.split("/", 3)
        if own == environment:
            paused_at[noun, name].append(site)
    found = []
    for (noun, name), sites in sorted(paused_at.items()):
        gaining = [
            cluster
            for cluster, change in changes.items()
            if cluster not in sites and change.gains
            if noun == "connection" or name in change.gains
        ]
        lost = (
            f"{noun} {name} is paused at {listed(sites)}, but this hub has no record of that pause"
        )
        target = f"{name} --environment {environment}"
        if further := [one for one in gaining if one != HUB]:
            found.append(
                f"{lost}, so it will start paused at {listed(further)}; if the pause is not meant "
                f"for there, run `molecule {noun} resume {target} --site SITE` afterwards"
            )
        if HUB in gaining:
            found.append(
                f"{lost}, so it will not be paused at the hub; to pause it everywhere, "
                f"run `molecule {noun} pause {target}`"
            )
    return found
