"""Start and stop a multi-node cluster on this machine, for `molecule up` and `down`.

Each node has its own process session and data directory. Nodes start from the same configuration
file as `molecule serve` on a server. The file is parsed here, because running that command would
cost a third of a CPU second per node. `down` keeps all data, and `up` in the same folder resumes
with it.
"""

import asyncio
import contextlib
import json
import os
import signal
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import httpx2

from molecule.cli.client.failures import Failure
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cli.local import ca_files, cluster_folder, node_log, node_processes, serve
from molecule.cli.local.cluster_folder import ClusterFolder, Layout, LocalNode
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.client import routes
from molecule.model import error_text
from molecule.model.errors import InvalidConfig
from molecule.supervisor import node_supervisor as supervisor
from molecule.supervisor import runtime_folder
from molecule.support import tls_client

READY_WITHIN_S: Final = 120.0
"""How long to wait for a node to become ready. The limit is generous, to suit a busy machine. A
node that cannot run at all is detected immediately.
"""
STOP_WITHIN_S: Final = 25.0
_LOGIN_RUNTIME_PREFIX: Final = "/run/user/"
"""Folders under this path are removed at logout, along with the sockets of running nodes."""
_LOST_WITHIN_S: Final = 20.0


class LocalClusterError(Exception):
    """Raised when a local cluster cannot be started or stopped. The message suggests a fix."""


class NodeCannotRun(LocalClusterError):
    """Raised when a node exits or keeps crashing during startup."""


class NodesNotStarted(LocalClusterError):
    """Raised by `up` when some nodes did not start. The other nodes are left running."""

    def __init__(
        self, errors: Mapping[str, str], running: Sequence[str], *, accepts_work: bool
    ) -> None:
        super().__init__("\n".join(errors.values()))
        self.failed, self.running, self.accepts_work = tuple(errors), running, accepts_work


def _silent(_line: str) -> None: ...


class LocalCluster:
    """Starts, stops and locates the nodes of a cluster folder. All state is stored in files."""

    def __init__(self, files: ClusterFolder) -> None:
        self.files = files
        self._log_offsets: dict[str, int] = {}
        """The log offset of each node at the time this object started it."""

    @classmethod
    def at(cls, folder: Path, layout: Layout | None = None) -> LocalCluster:
        """Open the cluster in `folder`, creating it from `layout` if it does not exist."""
        folder = folder.resolve()
        if cluster_folder.exists(folder):
            return cls(cluster_folder.load(folder))
        if layout is None:
            raise LocalClusterError(
                f"there is no local cluster in {folder}; start one with: molecule up"
            )
        return cls(cluster_folder.create(folder, layout))

    def node(self, node_id: str) -> LocalNode:
        """Return the node with this ID, or raise `LocalClusterError`."""
        for node in self.files.nodes:
            if node.id == node_id:
                return node
        raise LocalClusterError(f"there is no node {node_id} in {self.files.folder}")

    def running_supervisor(self, node: LocalNode) -> ProcessIdentity | None:
        """Return the identity of a node's supervisor if any of the node's processes is running."""
        try:
            record = json.loads(_pid_file(node).read_text(encoding="utf-8"))
        except OSError, ValueError:
            return None
        identity = ProcessIdentity(record["pid"], record["started_ticks"])
        return identity if node_processes.members(identity) else None

    def start(self, node: LocalNode) -> ProcessIdentity:
        """Start a node unless it is already running, without waiting for it to be ready.

        Raises `Failure` if the node's configuration is invalid.
        """
        with _start_lock(node):
            return self.running_supervisor(node) or self._start(node)

    def _start(self, node: LocalNode) -> ProcessIdentity:
        config = serve.load_config(node.config, dict(os.environ))
        # The node reports the problem at startup.
        with contextlib.suppress(OSError, InvalidConfig):
            ca_files.reissue_expired(config, self.files.folder / "ca.key")
        command, environ = supervisor.supervisor_command(config.model_dump_json())
        environ = _without_login_folder(environ)
        environ[serve.FILE_VARIABLE] = str(node.config)
        self._log_offsets[node.id] = node_log.size(node.log)
        identity = node_processes.start(command, log=node.log, environ=environ)
        try:
            write_pid_file(node, identity)
        except OSError:
            # The disk may be full. Without the PID file, the node could never be found and stopped.
            node_processes.signal_all(identity, signal.SIGKILL)
            raise
        return identity

    async def stop(self, node: LocalNode) -> bool:
        """Stop a node, gracefully if possible, and return whether it was running."""
        identity = self.running_supervisor(node)
        if identity is None:
            return False
        await node_processes.stop(identity, grace_s=STOP_WITHIN_S)
        if (
            self.running_supervisor(node) is None
        ):  # Otherwise another command has already restarted it.
            _pid_file(node).unlink(missing_ok=True)
        return True

    async def wait_until_ready(self, node: LocalNode, *, within_s: float = READY_WITHIN_S) -> None:
        """Wait until a node accepts work, or raise `LocalClusterError` with a log excerpt."""
        if node.role == "worker":
            await self._wait_until_registered(node, within_s=within_s)
            return
        log_offset = node_log.size(node.log)
        async with self.client() as client:
            reasons = "the node does not respond"

            async def check() -> bool | None:
                nonlocal reasons
                if self.running_supervisor(node) is None:
                    raise NodeCannotRun(
                        f"node {node.id} exited during startup.\n{self._log_excerpt(node)}"
                    )
                if node_log.is_crash_looping(node.log, since=log_offset):
                    raise NodeCannotRun(
                        f"node {node.id} keeps crashing.\n{self._log_excerpt(node)}"
                    )
                try:
                    response = await client.get(node.url + routes.READINESS_PATH)
                except httpx2.TransportError as error:
                    reasons = error_text.describe(error)
                    return None
                if response.status_code == httpx2.codes.OK:
                    return True
                if response.json().get("draining"):
                    # The node is healthy, and stays drained until an operator undrains it.
                    return True
                reasons = ", ".join(response.json().get("reasons", ())) or response.text
                return None

            try:
                await poll_until(check, what=f"node {node.id} to be ready", within_s=within_s)
            except PollTimeout as error:
                raise LocalClusterError(f"{error}: {reasons}\n{self._log_excerpt(node)}") from None

    async def _wait_until_registered(self, node: LocalNode, *, within_s: float) -> None:
        """Wait until a voter reports the worker node as up. Worker nodes have no API to ask."""
        voters = [each for each in self.files.nodes if each.role == "voter"]
        async with self.client() as client:

            async def check() -> bool | None:
                if self.running_supervisor(node) is None:
                    raise NodeCannotRun(
                        f"node {node.id} exited during startup.\n{self._log_excerpt(node)}"
                    )
                for voter in voters:
                    try:
                        response = await client.get(voter.url + routes.GET_NODE.path(node.id))
                    except httpx2.TransportError:
                        continue
                    if response.is_success:
                        return bool(response.json()["up"]) or None
                return None

            try:
                await poll_until(
                    check, what=f"worker node {node.id} to register", within_s=within_s
                )
            except PollTimeout as error:
                raise LocalClusterError(f"{error}\n{self._log_excerpt(node)}") from None

    async def is_formed(self, voter: LocalNode) -> bool:
        """Return False if the voter reports that its new cluster still needs all its voters."""
        async with self.client() as client:

            async def check() -> bool | None:
                if self.running_supervisor(voter) is None:
                    return True
                try:
                    formed: bool | None = (
                        (await client.get(voter.url + routes.READINESS_PATH)).json().get("formed")
                    )
                except httpx2.TransportError, ValueError:
                    return None
                return formed

            with contextlib.suppress(PollTimeout):
                return await poll_until(check, what="a response", within_s=_LOST_WITHIN_S)
        return True

    async def wait_until_lost(self, node: LocalNode, *, by: LocalNode) -> None:
        """Wait briefly for a voter to declare a node lost, which `leave --dead` requires."""
        async with self.client() as client:

            async def check() -> bool | None:
                with contextlib.suppress(httpx2.TransportError):
                    response = await client.get(by.url + routes.GET_NODE.path(node.id))
                    return None if response.is_success and response.json()["up"] else True
                return None

            with contextlib.suppress(PollTimeout):
                await poll_until(
                    check, what=f"{node.id} to be declared lost", within_s=_LOST_WITHIN_S
                )

    def _log_excerpt(self, node: LocalNode) -> str:
        return node_log.excerpt(node.log, since=self._log_offsets.get(node.id, 0))

    def client(self, *, timeout_s: float = 5.0) -> httpx2.AsyncClient:
        """Return an HTTP client that trusts this cluster's CA and sends the admin token."""
        context = tls_client.create_context(self.files.ca)
        return httpx2.AsyncClient(
            verify=context,
            timeout=timeout_s,
            trust_env=False,
            headers={"authorization": f"Bearer {self.files.token}"} if self.files.token else {},
        )


def _without_login_folder(environ: Mapping[str, str]) -> dict[str, str]:
    node_environ = dict(environ)
    if node_environ.get("XDG_RUNTIME_DIR", "").startswith(_LOGIN_RUNTIME_PREFIX):
        del node_environ["XDG_RUNTIME_DIR"]
    return node_environ


@contextlib.contextmanager
def _start_lock(node: LocalNode) -> Iterator[None]:
    """Lock a node against concurrent starts, which would orphan the first supervisor."""
    import fcntl  # Clients import this module, also on Windows.

    with (node.folder / "starting").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def write_pid_file(node: LocalNode, identity: ProcessIdentity) -> None:
    """Write the supervisor's identity to the node's PID file, so later commands can find it."""
    record = {"pid": identity.pid, "started_ticks": identity.started_ticks}
    _pid_file(node).write_text(json.dumps(record), encoding="utf-8")


async def up(
    folder: Path,
    *,
    nodes: int = 3,
    worker_nodes: int = 0,
    witness: bool = False,
    hub: bool = False,
    name: str = "local",
    first_port: int | None = None,
    timing_profile: str = "normal",
    without: Collection[str] = (),
    report: Callable[[str], None] = _silent,
) -> LocalCluster:
    """Start the cluster in `folder`, creating it if needed, and wait until it accepts work.

    `without` lists nodes to leave stopped. The remaining voters must form a majority. Raises
    `NodesNotStarted` if any other node does not start.
    """
    layout = Layout(
        nodes=nodes,
        worker_nodes=worker_nodes,
        witness=witness,
        hub=hub,
        cluster=name,
        first_port=first_port,
        timing_profile=timing_profile,
    )
    is_new = not cluster_folder.exists(folder)
    cluster = LocalCluster.at(folder, layout)
    count = len(cluster.files.nodes)
    report(f"{'creating' if is_new else 'starting'} a {count}-node cluster in {folder}")
    left_out = [cluster.node(node_id) for node_id in without]
    to_start = [node for node in cluster.files.nodes if node not in left_out]
    if not _is_majority(cluster, to_start):
        raise LocalClusterError(
            f"without {', '.join(without)}, the remaining voters do not form a majority"
        )
    if hub and (changed := list(filter(cluster_folder.make_hub, cluster.files.nodes))):
        report("making the cluster a hub, which restarts its voters")
        await asyncio.gather(*(cluster.stop(node) for node in changed if node in to_start))
    errors, accepts_work = await _start_nodes(cluster, to_start)
    healthy = [node for node in to_start if node.id not in errors]
    if accepts_work:
        voter = next(node for node in healthy if node.role == "voter")
        for node in cluster.files.nodes:
            if node not in healthy:
                await cluster.wait_until_lost(node, by=voter)
        for node in healthy:
            where = f"ready at {node.url}" if node.role == "voter" else "a worker node"
            report(f"{node.id} is {'a witness, ' if node.witness else ''}{where}, log {node.log}")
    if errors:
        running = [node.id for node in to_start if cluster.running_supervisor(node)]
        raise NodesNotStarted(errors, running, accepts_work=accepts_work)
    return cluster


async def _start_nodes(
    cluster: LocalCluster, nodes: Sequence[LocalNode]
) -> tuple[dict[str, str], bool]:
    """Start the nodes. Return the errors of those that failed, and whether the others are ready.

    The wait ends early once the failed voters keep the others from becoming ready.
    """
    errors: dict[str, str] = {}
    for node in nodes:
        try:
            cluster.start(node)
        except Failure as failure:
            errors[node.id] = f"node {node.id} has an invalid configuration.\n{failure.why}"
        except OSError as error:
            errors[node.id] = f"node {node.id} could not be launched: {error}"

    broken: list[LocalNode] = []

    async def can_become_ready() -> bool:
        remaining = [node for node in nodes if node.id not in errors]
        if not _is_majority(cluster, remaining):
            return False
        if not any(node.role == "voter" for node in nodes if node.id in errors):
            return True
        return await cluster.is_formed(next(node for node in remaining if node.role == "voter"))

    async def wait_for(node: LocalNode) -> None:
        try:
            await cluster.wait_until_ready(node)
        except LocalClusterError as error:
            errors[node.id] = str(error)
            if isinstance(error, NodeCannotRun):
                broken.append(node)
            for other in () if await can_become_ready() else waits:
                other.cancel()

    if await can_become_ready():
        async with asyncio.TaskGroup() as group:
            waits = [group.create_task(wait_for(node)) for node in nodes if node.id not in errors]
    # A supervisor that keeps restarting its node would not read a corrected configuration.
    for node in broken:
        await cluster.stop(node)
    return errors, await can_become_ready()


def _is_majority(cluster: LocalCluster, nodes: Collection[LocalNode]) -> bool:
    voters = [node for node in cluster.files.nodes if node.role == "voter"]
    return 2 * sum(node in nodes for node in voters) > len(voters)


async def start_joined_node(
    folder: Path,
    node_id: str,
    *,
    within_s: float = READY_WITHIN_S,
    report: Callable[[str], None] = _silent,
) -> LocalCluster:
    """Start a node that has been admitted, and wait until it is a voter or a standby replica."""
    cluster = LocalCluster.at(folder)
    node = cluster.node(node_id)
    cluster.start(node)
    await cluster.wait_until_ready(node, within_s=within_s)
    report(f"{node_id} is receiving the log and the documents")
    async with cluster.client() as client:

        async def check() -> str | None:
            try:
                response = await client.get(node.url + routes.READINESS_PATH)
                role: str = response.json().get("role", "")
            except httpx2.TransportError, ValueError:
                return None
            return role if role in ("voter", "standby") else None

        try:
            role = await poll_until(check, what=f"{node_id} to catch up", within_s=within_s)
        except PollTimeout as error:
            raise LocalClusterError(f"{error}\n{node_log.excerpt(node.log)}") from None
    report(f"{node_id} is a {role} at {node.url}, log {node.log}")
    return cluster


async def remove_node(folder: Path, node_id: str) -> bool:
    """Stop a former member and remove it from the folder's node list, if it is listed."""
    if not cluster_folder.exists(folder):
        return False
    cluster = LocalCluster.at(folder)
    matching = [node for node in cluster.files.nodes if node.id == node_id]
    for node in matching:
        await cluster.stop(node)
        cluster_folder.remove_from_node_list(folder, node_id)
    return bool(matching)


async def down(folder: Path, *, report: Callable[[str], None] = _silent) -> int:
    """Stop all nodes in `folder`, keeping their data, and return how many were running."""
    cluster = LocalCluster.at(folder)
    report("stopping; nodes hand over their work first, which may take a few seconds")
    async with asyncio.TaskGroup() as group:
        stopping = [group.create_task(cluster.stop(node)) for node in cluster.files.nodes]
    runtime_folder.remove_abandoned(_without_login_folder(os.environ))
    stopped = sum(task.result() for task in stopping)
    report(f"stopped {stopped} of {len(stopping)} nodes; data is kept in {folder}")
    return stopped


def _pid_file(node: LocalNode) -> Path:
    return node.folder / "supervisor.json"
