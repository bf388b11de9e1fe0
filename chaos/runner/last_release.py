"""Start the nodes of a run on the last release, and list the workloads that it supports.

The release's source is extracted from git history, as in the upgrade tests.

Invariant: after any fault, a node restarts with the version that it was running.
"""

from typing import Final

import pytest

from molecule import __version__
from molecule.cli.local.cluster_folder import ClusterFolder
from tests.cluster.versions import VersionedLocalCluster
from tests.upgrade import releases

NAME: Final = releases.latest()
LAST: Final[str] = releases.listed()[NAME]["reported_version"]
RULES: Final[int] = releases.listed()[NAME]["rules"]
OPTION: Final = "--begin-with-last-release"
WORKLOADS: Final = (
    "orders",
    "lanes",
    "turns",
    "forks",
    "journeys",
    "callers",
    "probes",
    "registers",
    "ticks",
    "bookings",
    "messages",
    "deploys",
    "loads",
    "payments",
)
"""The workloads that are known to run on the last release. A new workload may need newer features,
so test it before adding it.
"""


def create_cluster(place: ClusterFolder) -> VersionedLocalCluster:
    """Return a cluster whose nodes all run the last release until they are upgraded."""
    versions = VersionedLocalCluster(place)
    versions.runs = {node.id: NAME for node in place.nodes}
    return versions


def unavailable_reason() -> str:
    """Return why a run cannot start on the last release, or an empty string if it can."""
    if __version__ == LAST:
        return (
            f"the current source also has version {LAST}, so the two versions cannot be "
            "distinguished"
        )
    try:
        releases.shared_source(NAME)
    except pytest.skip.Exception as missing:
        return str(missing)
    return ""
