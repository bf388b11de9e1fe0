"""The last release, with which the nodes of a run can begin: what it is, and what it can run.

Its source is taken out of the history, as the tests of upgrades do it. What must stay true: a node
is started again with the version that it had, whichever fault ended it.
"""

import tempfile
from pathlib import Path
from typing import Final

import pytest

from molecule import __version__
from molecule.cli.local_files import ClusterPlace
from tests.cluster.versions import Versions
from tests.upgrade import releases

LAST: Final = list(releases.listed())[-1]
RULES: Final[int] = releases.listed()[LAST]["rules"]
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
)
"""Those that it was seen to run. A new one may ask for what came later: try it, then name it."""


def cluster(place: ClusterPlace) -> Versions:
    """The nodes of this folder, all with the last release until somebody gives them today's."""
    versions = Versions(place, place.folder / "releases")
    versions.runs = {node.id: LAST for node in place.nodes}
    return versions


def why_not() -> str:
    """Why no run can begin with it here; empty: one can."""
    if __version__ == LAST:
        return f"this source calls itself {LAST}, too: no node could tell which one it runs"
    with tempfile.TemporaryDirectory(prefix="molecule-chaos-") as folder:
        try:
            releases.unpacked(LAST, Path(folder))
        except pytest.skip.Exception as missing:
            return str(missing)
    return ""
