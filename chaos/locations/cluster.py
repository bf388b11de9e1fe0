"""Run real nodes in two locations, and delay, cut or destroy the path between them.

The nodes run on the hosts of a `Network` if one is given, and otherwise on loopback behind relays.
Only relays can add a delay, because many kernels lack the `netem` queueing discipline.
"""

import asyncio
import itertools
import os
import socket
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, Self

import httpx2
import yaml

from chaos.namespaces import Network
from chaos.runner.network_proxy import Links
from chaos.runner.socket_owners import SocketOwners
from molecule.cli.client.polling import poll_until
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local import ca_files, cluster_folder, local_cluster, node_processes
from molecule.cli.local.ca_files import CertificateSubject
from molecule.cli.local.cluster_folder import HOST, ClusterFolder, Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.client import context_file
from molecule.rpc.pki.certificates import KeyPair
from tests.cluster.members import ResizableCluster

PRIMARY: Final = "primary"
STANDBY: Final = "dc2"
_TARGET: Final = "target"
_WITHIN_S: Final = 180.0
_MOLECULE: Final = (sys.executable, "-m", "molecule")


class TwoLocations(ResizableCluster):
    """An async context manager that runs voters `n1`, `n2`, ... and standby nodes `s1`, `s2`, ...

    With a `network`, the caller must have entered its router before starting the event loop.
    """

    def __init__(
        self,
        folder: Path,
        *,
        primary: int = 3,
        standby: int = 1,
        timing_profile: str = "relaxed",
        settings: Mapping[str, Any] | None = None,
        network: Network | None = None,
    ) -> None:
        super().__init__(folder)
        self.nodes = {
            PRIMARY: tuple(f"n{number + 1}" for number in range(primary)),
            STANDBY: tuple(f"s{number + 1}" for number in range(standby)),
        }
        self._layout = Layout(primary, timing_profile=timing_profile)
        self._settings = dict(settings or {})
        self._hosts = (*self.nodes[PRIMARY], *self.nodes[STANDBY], _TARGET)
        self._links = None if network else Links(self._hosts)
        self._paths: Network | Links = network or self._relays

    async def __aenter__(self) -> Self:
        if isinstance(self._paths, Network):
            for host in self._hosts:
                self._paths.add(host)
        files = cluster_folder.create(self._folder.resolve() / "cluster", self._layout)
        self.local = self.opened(files)
        self._client = self.local.client(timeout_s=90.0)
        try:
            if self._links is not None:
                await self._links.listen()
                owners = SocketOwners(self._pids, rescan_s=0.0)
                # A command such as `standby rejoin` reaches the nodes as the target does.
                self._links.identify_callers_with(lambda *ends: owners.owner_of(*ends) or _TARGET)
            voters = self.local.files.nodes
            ca = KeyPair(files.ca.read_bytes(), (files.folder / "ca.key").read_bytes())
            for node in voters:
                subject = CertificateSubject(self._layout.cluster, node.id, (self._host(node.id),))
                ca_files.issue_new(ca, subject, node.folder)
                self._configure(node, peers=[{"id": n.id, "rpc": self._rpc(n)} for n in voters])
            await self.start_all()
            for name in self.nodes[STANDBY]:
                await self._enroll_standby(name)
            self.launch(STANDBY)
            await self.wait_until_standby(STANDBY)
        except BaseException:
            await self.close()
            raise
        return self

    def opened(self, place: ClusterFolder) -> LocalCluster:
        """Return the object that starts each node on its host."""
        if isinstance(self._paths, Network):
            return _HostedCluster(place, self._paths)
        return LocalCluster(place)

    def target_socket(self) -> tuple[socket.socket, str]:
        """Return a listening socket for a target, and the address at which nodes reach it."""
        if isinstance(self._paths, Network):
            with self._paths.entered(_TARGET):
                listener = socket.create_server((self._host(_TARGET), 0))
            return listener, "{}:{}".format(*listener.getsockname())
        listener = socket.create_server((HOST, 0))
        self._paths.forward_to({_TARGET: "{}:{}".format(*listener.getsockname())})
        return listener, self._paths.address(_TARGET)

    async def molecule(self, *arguments: str, at: str) -> subprocess.CompletedProcess[str]:
        """Run a `molecule` command as the administrator against one node."""
        environ = os.environ | {
            context_file.URL_VARIABLE: self.place(at).url,
            context_file.CA_VARIABLE: str(self.local.files.ca),
            context_file.TOKEN_VARIABLE: self.local.files.token,
        }
        environ.pop(context_file.CONTEXT_VARIABLE, None)
        return await asyncio.to_thread(
            lambda: subprocess.run(
                [*_MOLECULE, *arguments],
                env=environ,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=_WITHIN_S,
                check=False,
            )
        )

    def delay(self, round_trip_ms: float) -> None:
        """Add this much time to every round trip between the locations."""
        one_way_s = round_trip_ms / 2000
        for pair in itertools.product(*self.nodes.values()):
            self._relays.slow(*pair, delay_s=(one_way_s, one_way_s))

    def cut(self, one: str, other: str) -> None:
        """Partition two nodes from each other."""
        self._paths.cut(one, other)

    def cut_locations(self) -> None:
        """Partition the locations. Clients and the target still reach both."""
        for pair in itertools.product(*self.nodes.values()):
            self.cut(*pair)

    def cut_from_target(self, node: str) -> None:
        """Partition one node from the target that listens on `target_socket`."""
        self.cut(node, _TARGET)

    def heal(self) -> None:
        """Undo every cut. The delay remains."""
        self._paths.heal()

    async def kill_location(self, location: str) -> None:
        """Kill every process in a location at once, keeping the disks."""
        await self.kill(*self.nodes[location])

    def launch(self, location: str) -> None:
        """Start the nodes of a location that are not running, without waiting for them."""
        for node in self.nodes[location]:
            self.local.start(self.place(node))

    async def wait_until_standby(self, location: str) -> None:
        """Wait until every node of a location reports that it is a standby node."""

        async def poll() -> bool | None:
            try:
                answers = [await self.get("/readyz", at=node) for node in self.nodes[location]]
            except httpx2.TransportError:
                return None
            return all(answer.json().get("role") == "standby" for answer in answers) or None

        await poll_until(poll, what=f"{location} to follow", within_s=_WITHIN_S, pause_s=0.3)

    @property
    def _relays(self) -> Links:
        if self._links is None:
            raise ValueError("only relays can add a delay; create the cluster without a network")
        return self._links

    async def _enroll_standby(self, name: str) -> None:
        folder = self.local.files.folder
        token = JoinToken.parse(await self.token())
        node = cluster_folder.next_node(folder, node=name, host=self._host(name), first_port=None)
        at = self.place(self.nodes[PRIMARY][0]).http
        await asyncio.to_thread(node_enrollment.enroll_node, at, token, node=node, folder=folder)
        self._configure(node, location=STANDBY)
        self.local = self.opened(cluster_folder.load(folder))

    def _configure(self, node: LocalNode, **more: Any) -> None:
        settings = yaml.safe_load(node.config.read_text(encoding="utf-8"))
        settings |= {"http": node.http, "rpc": self._rpc(node), "rpc_listen": node.rpc}
        settings |= self._settings | more
        node.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")
        if self._links is not None:
            self._links.forward_to({node.id: node.rpc})

    def _host(self, name: str) -> str:
        return self._paths.address(name) if isinstance(self._paths, Network) else HOST

    def _rpc(self, node: LocalNode) -> str:
        return node.rpc if self._links is None else self._links.address(node.id)

    def _pids(self) -> dict[int, str]:
        return {
            member.pid: node.id
            for node in self.local.files.nodes
            if (supervisor := self.local.running_supervisor(node)) is not None
            for member in node_processes.members(supervisor)
        }


class _HostedCluster(LocalCluster):
    """Starts each node on the host that has its name."""

    def __init__(self, files: ClusterFolder, network: Network) -> None:
        def on_host(node: LocalNode) -> LocalNode:
            http, rpc = (
                end.replace(HOST, network.address(node.id)) for end in (node.http, node.rpc)
            )
            return replace(node, http=http, rpc=rpc)

        super().__init__(replace(files, nodes=tuple(map(on_host, files.nodes))))
        self._network = network

    def _start(self, node: LocalNode) -> ProcessIdentity:
        command = [*self._network.prefix(node.id), *_MOLECULE, "serve", f"--config={node.config}"]
        identity = node_processes.start(command, log=node.log, environ=os.environ)
        local_cluster.write_pid_file(node, identity)
        return identity
