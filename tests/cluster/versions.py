"""A test cluster whose nodes run different releases of Molecule."""

import sys
from pathlib import Path

from molecule.cli.local import local_cluster, node_processes
from molecule.cli.local.cluster_folder import ClusterFolder, LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from molecule.cli.local.node_processes import ProcessIdentity
from tests.cluster.cluster import Cluster
from tests.tidy.source import ROOT
from tests.upgrade import releases


class VersionedLocalCluster(LocalCluster):
    """Starts each node with the release named in `runs`, or with the current source by default."""

    def __init__(self, place: ClusterFolder) -> None:
        super().__init__(place)
        self.runs: dict[str, str] = {}
        """An empty name starts the current source in the same way as a release."""

    def start(self, node: LocalNode) -> ProcessIdentity:
        """Start a node. A release is started through its own CLI, which reads the configuration."""
        running = self.running_supervisor(node)
        if node.id not in self.runs:
            return super().start(node)
        if running is not None:
            return running
        source = ROOT
        if release := self.runs[node.id]:
            source = releases.shared_source(release)
        command = [sys.executable, "-m", "molecule", "serve", "--config", str(node.config)]
        mark = node_processes.start(command, log=node.log, environ=releases.environ(source))
        local_cluster.write_pid_file(node, mark)
        return mark


class MixedVersionCluster(Cluster):
    """Three voters, and optionally worker nodes, that initially run a release."""

    def __init__(self, folder: Path, release: str, *, worker_nodes: int = 0) -> None:
        super().__init__(folder, worker_nodes=worker_nodes)
        self._release = release

    def opened(self, place: ClusterFolder) -> LocalCluster:
        """Return a local cluster that starts all nodes with the release."""
        self.versions = VersionedLocalCluster(place)
        self.versions.runs = {node.id: self._release for node in place.nodes}
        return self.versions

    async def change(self, node: str, release: str = "") -> None:
        """Restart a node with another release, or with the current source."""
        await self.stop(node)
        self.versions.runs.pop(node, None)
        if release:
            self.versions.runs[node] = release
        await self.start(node)
