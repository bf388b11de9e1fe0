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

from chaos.runner import clocks, release, volumes
from chaos.runner.clocks import Clock
from chaos.runner.links import Links
from chaos.runner.senders import Senders
from chaos.runner.servers import Server
from chaos.runner.target import Target
from chaos.runner.volumes import Volume
from molecule.cli import local_files, local_process
from molecule.cli.local import LocalCluster, LocalError
from molecule.cli.local_files import Layout
from molecule.cli.local_process import Member, ProcessMark
from molecule.cli.waiting import until

READY_WITHIN_S: Final = 180.0
GONE_WITHIN_S: Final = 60.0
MODULES: Final[Mapping[str, str]] = {
    "supervisor": "molecule.serve",
    "fork server": "molecule.forkserver",
    "node": "molecule.node",
    "gateway": "molecule.gateway",
    "worker": "molecule.worker",
}


class Need(enum.StrEnum):
    """An optional feature of the cluster under test that a fault can require."""

    VOLUMES = "disks of their own"
    CLOCKS = "clocks of their own"
    SERVERS = "a process that uses a real server"
    RELEASE = "nodes that begin with the last release"


@dataclass(slots=True)
class Site:
    """A running local cluster with controllable links. `open_cluster` creates one."""

    local: LocalCluster
    links: Links
    target: Target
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
        return tuple(node.id for node in self.local.place.nodes)

    def url(self, node: str) -> str:
        """Return the HTTPS URL of a node."""
        return self.local.node(node).url

    # --- processes ----------------------------------------------------------------------------

    def mark(self, node: str) -> ProcessMark | None:
        """Return the mark of a node's process session, or None if no process is alive."""
        return self.local.mark(self.local.node(node))

    def members(self, node: str, role: str = "") -> list[Member]:
        """Return the running processes of a node, optionally only those with one role."""
        mark = self.mark(node)
        found = local_process.members(mark) if mark is not None else []
        return [one for one in found if not role or MODULES[role] in one.command.split()]

    def signal_one(self, node: str, pid: int, number: signal.Signals) -> bool:
        """Signal one process of a node; return False if it has exited."""
        mark = self.mark(node)
        return mark is not None and local_process.send(mark, pid, number)

    def signal(self, node: str, number: signal.Signals) -> int:
        """Signal every process of a node and return how many were signalled."""
        mark = self.mark(node)
        return local_process.signal_all(mark, number) if mark is not None else 0

    def workers(self) -> dict[int, str]:
        """Return the node of each running worker, by PID."""
        return {one.pid: node for node in self.nodes for one in self.members(node, "worker")}

    async def gone(self, node: str) -> None:
        """Wait until all processes of a node have exited."""

        async def look() -> bool | None:
            return None if self.members(node) else True

        await until(look, what=f"{node} to exit", within_s=GONE_WITHIN_S)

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
                group.create_task(self.local.ready(place, within_s=READY_WITHIN_S))
        self.down -= set(nodes)

    async def ready(self, *nodes: str) -> None:
        """Wait until each of these nodes is ready."""
        async with asyncio.TaskGroup() as group:
            for node in nodes:
                place = self.local.node(node)
                group.create_task(self.local.ready(place, within_s=READY_WITHIN_S))

    async def back(self, node: str) -> None:
        """Restart a node if it has exited or is exiting, and wait until it is ready."""
        self.launch(node)
        place = self.local.node(node)
        try:
            await self.local.ready(place, within_s=READY_WITHIN_S)
            self.down.discard(node)
        except LocalError:
            if self.members(node):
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
                await self.gone(node)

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
                told = await self.get(node, "/api/v1/cluster", fresh="true")
                if isinstance(told, dict):
                    return told
        return {}

    async def leader(self) -> str:
        """Return the leader, waiting until there is one."""

        async def look() -> str | None:
            return (await self.status()).get("leader") or None

        return await until(look, what="a leader", within_s=READY_WITHIN_S)

    async def busiest(self) -> list[str]:
        """Return the followers, busiest first, waiting until a node reports them."""

        async def look() -> dict[str, int] | None:
            told = (await self.status()).get("nodes", ())
            return {node["id"]: node["held"] for node in told if not node["leader"]} or None

        held = await until(look, what="the followers", within_s=READY_WITHIN_S)
        return sorted(held, key=lambda node: (-held[node], node))


@asynccontextmanager
async def open_site(
    folder: Path, target: Target, *, voters: int, needs: Collection[Need] = ()
) -> AsyncIterator[Site]:
    """Start a cluster in an empty directory, with links that can be cut."""
    names = tuple(f"n{number}" for number in range(1, voters + 1))
    links = Links(names)
    try:
        peers = await links.listen()
        place = local_files.make(folder, Layout(nodes=voters, peers=peers))
        links.lead_to({node.id: node.rpc for node in place.nodes})
        local = release.cluster(place) if Need.RELEASE in needs else LocalCluster(place)
        trust = ssl.create_default_context(cafile=place.ca)
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT  # as in `LocalCluster.client`
        headers = {"authorization": f"Bearer {place.token}"}
        http = httpx2.AsyncClient(verify=trust, timeout=20.0, trust_env=False, headers=headers)
        site = Site(local, links, target, http, trust=trust)
    except BaseException:
        # Otherwise the relay thread would prevent this process from exiting.
        await links.close()
        raise
    target.sender = Senders(site.workers).name
    try:
        if Need.VOLUMES in needs:
            volumes.sweep()
            for node in place.nodes:
                site.volumes[node.id] = volumes.make(node.folder)
        if Need.CLOCKS in needs:
            library = clocks.compiled(folder)
            for node in place.nodes:
                site.clocks[node.id] = clocks.make(library, node.folder / "clock")
        await site.start(*site.nodes)
        yield site
    finally:
        await site.close()


async def deploy(site: Site, files: Mapping[str, str], environment: str) -> None:
    """Deploy the files, retrying until a node accepts them."""
    refused: list[str] = []

    async def look() -> bool | None:
        for node in site.nodes:
            try:
                answer = await site.http.post(
                    f"{site.url(node)}/api/v1/apply",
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

    await until(look, what="a deployment", within_s=READY_WITHIN_S, pause_s=0.2)


def log_lines(path: Path, offset: int) -> tuple[list[dict[str, Any]], int]:
    """Return the complete JSON lines of a log from `offset` on, and the next offset."""
    with path.open("rb") as file:
        file.seek(offset)
        data = file.read()
    end = data.rfind(b"\n") + 1
    found = []
    for line in data[:end].splitlines():
        try:
            found.append(json.loads(line))
        except ValueError:
            continue
    return [line for line in found if isinstance(line, dict)], offset + end
