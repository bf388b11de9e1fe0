"""Derive one cluster-wide disk pressure level from the voters' disk reports.

Every voter stores all data, so their disks fill at the same rate and a majority offers no
protection. The fullest voter therefore sets the level.

Invariant: a live voter with an implausible disk report is treated as nearly full.
"""

from collections.abc import Mapping
from typing import NamedTuple

from molecule.cluster.state import ClusterState
from molecule.model.disk import DiskReport, Level
from molecule.model.ids import NodeId
from molecule.model.keeping import Headroom


class Admission(NamedTuple):
    """The disk pressure level that governs admission, and the node that causes it."""

    level: Level
    node: NodeId


def level(disk: DiskReport, settings: Headroom) -> Level:
    """Return the pressure level of one disk."""
    if not disk.is_sensible:
        return Level.NO_DOCUMENTS
    used = disk.used_percent
    # On a small volume, the reserve is larger than the last few percent of the disk.
    if used >= settings.submissions_refused_percent or disk.available_bytes < disk.reserve_bytes:
        return Level.NO_SUBMISSIONS
    if used >= settings.documents_refused_percent:
        return Level.NO_DOCUMENTS
    if used >= settings.purge_early_percent:
        return Level.PURGE_EARLY
    return Level.ROOMY


def admission(
    state: ClusterState, disks: Mapping[NodeId, DiskReport], settings: Headroom
) -> Admission:
    """Return the level of the fullest live voter. A voter that is down counts once it returns.

    A voter that has not reported to this leader yet is skipped. Its first heartbeat carries its
    report, and until then every node keeps the level from the previous leader.
    """
    worst = Admission(Level.ROOMY, NodeId(""))
    for node in state.nodes.values():
        disk = disks.get(node.id)
        if not node.voter or not node.is_up or disk is None:
            continue
        found = level(disk, settings)
        if found > worst.level:
            worst = Admission(found, node.id)
    return worst


LIMITS: Mapping[Level, str] = {
    Level.NO_DOCUMENTS: "documents_refused_percent",
    Level.NO_SUBMISSIONS: "submissions_refused_percent",
}
"""The name of the setting that causes rejections at each level."""
