"""Start and control the cluster under test: its processes, links and API.

The cluster is started by the same code as `molecule up`.

Invariant: `close` leaves no process behind, and only processes of this cluster are signalled.
"""

import asyncio
import enum
import json
import os
import signal
import ssl
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import httpx2
import yaml

from chaos.runner import clocks, last_release, volumes
from chaos.runner.clocks import Clock
from chaos.runner.network_proxy import Links
from chaos.runner.recording_target import RecordingTarget
from chaos.runner.servers import Server
from chaos.runner.socket_owners import SocketOwners
from chaos.runner.volumes import Volume
from molecule.cli.client.polling import poll_until
from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.cluster_folder import Layout
from molecule.cli.local.local_cluster import LocalCluster, LocalClusterError
from molecule.cli.local.node_processes import ProcessIdentity, SessionMember
from molecule.support import tls_client

READY_WITHIN_S: Final = 180.0
GONE_WITHIN_S: Final = 60.0
MODULES: Final[Mapping[str, str]] = {
    "supervisor": "molecule.serve",
    "fork server": "molecule.forkserver",
    "node": "molecule.node",
    "gateway": "molecule.gateway",
    "worker": "molecule.worker",
}


class Requirement(enum.StrEnum):
    """An optional feature of the cluster under test that a fault can require."""

    VOLUMES = "disks of their own"
    CLOCKS = "clocks of their own"
    SERVERS = "a process that uses a real server"
    RELEASE = "nodes that begin with the last release"


@dataclass(slots=True)
class ClusterUnderTest:
    """A running local cluster with controllable links. `open_cluster` creates one."""

    local: LocalCluster
    links: Links
    target: RecordingTarget
    http: httpx2.AsyncClient
    volumes: dict[str, Volume] = field(default_factory=dict)
    """The dedicated disk of each node, if the run requires volumes."""
    clocks: dict[str, Clock] = field(default_factory=dict)
    """The wall clock of each node, if the run requires clocks."""
    servers: Mapping[str, Server] = field(default_factory=dict)
    """The external servers that the workloads use, by connection name."""
    down: set[str] = field(default_factory=set)
    """The nodes that a fault has taken down. Status queries skip them."""
    trust: ssl.SSLContext = field(default_factory=lambda: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    """The CAs that `http` trusts. A fault that creates a CA must add it."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """The IDs of all nodes, in order."""
        return tuple(node.id for node in self.local.files.nodes)

    def url(self, node: str) -> str:
        """Return the HTTPS URL of a node."""
        return self.local.node(node).url

    # --- processes ----------------------------------------------------------------------------

    def mark(self, node: str) -> ProcessIdentity | None:
        """Return the mark of a node's process session, or None if no process is alive."""
        return self.local.running_supervisor(self.local.node(node))

    def processes(self, node: str, role: str = "") -> list[SessionMember]:
        """Return the running processes of a node, optionally only those with one role."""
        mark = self.mark(node)
        running = node_processes.members(mark) if mark is not None else []
        return [one for one in running if not role or MODULES[role] in one.command.split()]

    def signal_one(self, node: str, pid: int, number: signal.Signals) -> bool:
        """Signal one process of a node; return False if it has exited."""
        mark = self.mark(node)
        return mark is not None and node_processes.send_signal(mark, pid, number)

    def signal(self, node: str, number: signal.Signals) -> int:
        """Signal every process of a node and return how many were signalled."""
        mark = self.mark(node)
        return node_processes.signal_all(mark, number) if mark is not None else 0

    def workers(self) -> dict[int, str]:
        """Return the node of each running worker, by PID."""
        return {one.pid: node for node in self.nodes for one in self.processes(node, "worker")}

    async def wait_until_exited(self, node: str) -> None:
        """Wait until all processes of a node have exited."""

        async def poll() -> bool | None:
            return None if self.processes(node) else True

        await poll_until(poll, what=f"{node} to exit", within_s=GONE_WITHIN_S)

    def launch(self, node: str) -> None:
        """Start a node that is not running, without waiting for it."""
        more = self.clocks[node].environ if node in self.clocks else {}
        before = dict(os.environ)
        os.environ.update(more)
        try:
            self.local.start(self.local.node(node))
        finally:
            for name in more.keys() - before.keys():
                del os.environ[name]
            os.environ.update(before)

    async def start(self, *nodes: str) -> None:
        """Start these nodes and wait until each is ready."""
        for node in nodes:
            self.launch(node)
        async with asyncio.TaskGroup() as group:
            for node in nodes:
                place = self.local.node(node)
                group.create_task(self.local.wait_until_ready(place, within_s=READY_WITHIN_S))
        self.down -= set(nodes)

    async def wait_until_ready(self, *nodes: str) -> None:
        """Wait until each of these nodes is ready."""
        async with asyncio.TaskGroup() as group:
            for node in nodes:
                place = self.local.node(node)
                group.create_task(self.local.wait_until_ready(place, within_s=READY_WITHIN_S))

    async def ensure_running(self, node: str) -> None:
        """Restart a node if it has exited or is exiting, and wait until it is ready."""
        self.launch(node)
        place = self.local.node(node)
        try:
            await self.local.wait_until_ready(place, within_s=READY_WITHIN_S)
            self.down.discard(node)
        except LocalClusterError:
            if self.processes(node):
                raise
            await self.start(node)

    async def stop(self, node: str) -> None:
        """Stop a node gracefully."""
        self.down.add(node)
        await self.local.stop(self.local.node(node))

    async def close(self) -> None:
        """Kill all nodes and release all resources, even if a node does not exit in time."""
        async with AsyncExitStack() as rest:
            rest.push_async_callback(volumes.unmount_all, list(self.volumes.values()))
            rest.push_async_callback(self.links.close)
            rest.push_async_callback(self.http.aclose)
            for node in self.nodes:
                self.signal(node, signal.SIGKILL)
            for node in self.nodes:
                await self.wait_until_exited(node)

    # --- API queries --------------------------------------------------------------------------

    async def get(self, node: str, path: str, **query: str) -> Any:
        """Return the JSON body of a successful GET request to a node, or None on failure."""
        try:
            answer = await self.http.get(f"{self.url(node)}{path}", params=query)
        except httpx2.TransportError:
            return None
        return answer.json() if answer.is_success else None

    async def status(self) -> dict[str, Any]:
        """Return the cluster status from the first node that responds; empty if none does."""
        for node in self.nodes:
            if node not in self.down:
                status = await self.get(node, "/api/v1/cluster", fresh="true")
                if isinstance(status, dict):
                    return status
        return {}

    async def leader(self) -> str:
        """Return the leader, waiting until there is one."""

        async def poll() -> str | None:
            return (await self.status()).get("leader") or None

        return await poll_until(poll, what="a leader", within_s=READY_WITHIN_S)

    async def followers_by_load(self) -> list[str]:
        """Return the followers, busiest first, waiting until a node reports them."""

        async def poll() -> dict[str, int] | None:
            statuses = (await self.status()).get("nodes", ())
            return {node["id"]: node["held"] for node in statuses if not node["leader"]} or None

        held = await poll_until(poll, what="the followers", within_s=READY_WITHIN_S)
        return sorted(held, key=lambda node: (-held[node], node))


@asynccontextmanager
async def open_cluster(
    folder: Path, target: RecordingTarget, *, voters: int, needs: Collection[Requirement] = ()
) -> AsyncIterator[ClusterUnderTest]:
    """Start a cluster in an empty directory, with links that can be cut."""
    names = tuple(f"n{number}" for number in range(1, voters + 1))
    links = Links(names)
    try:
        peers = await links.listen()
        place = cluster_folder.create(folder, Layout(nodes=voters, peers=peers))
        links.forward_to({node.id: node.rpc for node in place.nodes})
        if Requirement.RELEASE not in needs:  # The last release may not know the setting.
            for node in place.nodes:
                _use_small_batches(node.config)
        local = (
            last_release.create_cluster(place)
            if Requirement.RELEASE in needs
            else LocalCluster(place)
        )
        trust = tls_client.create_context(place.ca)
        headers = {"authorization": f"Bearer {place.token}"}
        http = httpx2.AsyncClient(verify=trust, timeout=20.0, trust_env=False, headers=headers)
        cluster = ClusterUnderTest(local, links, target, http, trust=trust)
    except BaseException:
        # Otherwise the relay thread would prevent this process from exiting.
        await links.close()
        raise
    target.sender = SocketOwners(cluster.workers).owner_of
    try:
        if Requirement.VOLUMES in needs:
            volumes.sweep()
            for node in place.nodes:
                cluster.volumes[node.id] = volumes.make(node.folder)
        if Requirement.CLOCKS in needs:
            library = clocks.compile_library(folder)
            for node in place.nodes:
                cluster.clocks[node.id] = clocks.make(library, node.folder / "clock")
        await cluster.start(*cluster.nodes)
        yield cluster
    finally:
        await cluster.close()


def _use_small_batches(config: Path) -> None:
    settings = yaml.safe_load(config.read_text(encoding="utf-8"))
    settings.setdefault("limits", {})["batch_rows"] = 2
    config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


async def deploy(cluster: ClusterUnderTest, files: Mapping[str, str], environment: str) -> None:
    """Deploy the files, retrying until a node accepts them."""
    refused: list[str] = []

    async def poll() -> bool | None:
        for node in cluster.nodes:
            try:
                answer = await cluster.http.post(
                    f"{cluster.url(node)}/api/v1/apply",
                    json={"files": dict(files)},
                    params={"environment": environment},
                )
            except httpx2.TransportError:
                continue
            if answer.is_success:
                return True
            refused.append(answer.text)
            if not answer.json().get("retryable"):
                raise RuntimeError(f"the deployment was rejected: {answer.text}")
        return None

    await poll_until(poll, what="a deployment", within_s=READY_WITHIN_S, pause_s=0.2)


def log_lines(path: Path, offset: int) -> tuple[list[dict[str, Any]], int]:
    """Return the complete JSON lines of a log from `offset` on, and the next offset."""
    with path.open("rb") as file:
        file.seek(offset)
        data = file.read()
    end = data.rfind(b"\n") + 1
    entries = []
    for line in data[:end].splitlines():
        try:
            entries.append(json.loads(line))
        except ValueError:
            continue
    return [line for line in entries if isinstance(line, dict)], offset + end
