"""Start and stop a multi-node cluster on this machine, for `molecule up` and `down`.

Each node has its own process session and data directory. Nodes start from the same configuration
file as `molecule serve` on a server. The file is parsed here, because running that command would
cost a third of a CPU second per node. `down` keeps all data, and `up` in the same folder resumes
with it.
"""

import asyncio
import contextlib
import fcntl
import json
import os
import signal
import ssl
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import Final

import httpx2

from molecule import serve as supervisor
from molecule.cli import ca_files, local_files, local_log, local_process, serve
from molecule.cli.local_files import ClusterPlace, Layout, NodePlace
from molecule.cli.local_process import ProcessMark
from molecule.cli.waiting import NotInTime, until
from molecule.model.errors import InvalidConfig

READY_WITHIN_S: Final = 120.0
"""Generous, to suit a busy machine. A node that cannot run at all is detected immediately."""
STOP_WITHIN_S: Final = 25.0
_OF_SESSIONS: Final = "/run/user/"
"""Folders under this path are removed at logout, along with the sockets of running nodes."""
_MISSED_WITHIN_S: Final = 20.0


class LocalError(Exception):
    """Raised when a local cluster cannot be started or stopped. The message suggests a fix."""


def _silent(_line: str) -> None: ...


class LocalCluster:
    """Starts, stops and locates the nodes of a cluster folder. All state is stored in files."""

    def __init__(self, place: ClusterPlace) -> None:
        self.place = place
        self._log_begins: dict[str, int] = {}
        """The log offset of each node at the time this object started it."""

    @classmethod
    def at(cls, folder: Path, layout: Layout | None = None) -> "LocalCluster":
        """Open the cluster in `folder`, creating it from `layout` if it does not exist."""
        folder = folder.resolve()
        if local_files.exists(folder):
            return cls(local_files.load(folder))
        if layout is None:
            raise LocalError(f"there is no local cluster in {folder}; start one with: molecule up")
        return cls(local_files.make(folder, layout))

    def node(self, node_id: str) -> NodePlace:
        """Return the node with this ID, or raise `LocalClusterError`."""
        for node in self.place.nodes:
            if node.id == node_id:
                return node
        raise LocalError(f"there is no node {node_id} in {self.place.folder}")

    def mark(self, node: NodePlace) -> ProcessMark | None:
        """Return the identity of a node's supervisor if any of the node's processes is running."""
        try:
            kept = json.loads(_mark_file(node).read_text(encoding="utf-8"))
        except (OSError, ValueError):
            return None
        mark = ProcessMark(kept["pid"], kept["started_ticks"])
        return mark if local_process.members(mark) else None

    def start(self, node: NodePlace) -> ProcessMark:
        """Start a node unless it is already running, without waiting for it to be ready.

        Raises `Failure` if the node's configuration is invalid.
        """
        with _alone(node):
            return self.mark(node) or self._start(node)

    def _start(self, node: NodePlace) -> ProcessMark:
        config = serve.read(node.config, dict(os.environ))
        # The node reports the problem at startup.
        with contextlib.suppress(OSError, InvalidConfig):
            ca_files.mend_expired(config, self.place.folder / "ca.key")
        command, environ = supervisor.program(config.model_dump_json())
        environ[serve.FILE_VARIABLE] = str(node.config)
        if environ.get("XDG_RUNTIME_DIR", "").startswith(_OF_SESSIONS):
            del environ["XDG_RUNTIME_DIR"]
        self._log_begins[node.id] = local_log.size(node.log)
        mark = local_process.start(command, log=node.log, environ=environ)
        try:
            remember(node, mark)
        except OSError:
            # The disk may be full. Without the PID file, the node could never be found and stopped.
            local_process.signal_all(mark, signal.SIGKILL)
            raise
        return mark

    async def stop(self, node: NodePlace) -> bool:
        """Stop a node, gracefully if possible, and return whether it was running."""
        mark = self.mark(node)
        if mark is None:
            return False
        await local_process.stop(mark, grace_s=STOP_WITHIN_S)
        if self.mark(node) is None:  # Otherwise another command has already restarted it.
            _mark_file(node).unlink(missing_ok=True)
        return True

    async def ready(self, node: NodePlace, *, within_s: float = READY_WITHIN_S) -> None:
        """Wait until a node accepts work, or raise `LocalClusterError` with a log excerpt."""
        if node.role == "worker":
            await self._registered(node, within_s=within_s)
            return
        begun = local_log.size(node.log)
        async with self.client() as client:
            reasons = "the node does not respond"

            async def look() -> bool | None:
                nonlocal reasons
                if self.mark(node) is None:
                    raise LocalError(f"node {node.id} exited during startup.\n{self._told(node)}")
                if local_log.ends_again(node.log, since=begun):
                    raise LocalError(f"node {node.id} keeps crashing.\n{self._told(node)}")
                try:
                    answer = await client.get(f"{node.url}/readyz")
                except httpx2.TransportError as error:
                    reasons = str(error) or type(error).__name__
                    return None
                if answer.status_code == httpx2.codes.OK:
                    return True
                if answer.json().get("draining"):
                    # The node is healthy, and stays drained until an operator undrains it.
                    return True
                reasons = ", ".join(answer.json().get("reasons", ())) or answer.text
                return None

            try:
                await until(look, what=f"node {node.id} to be ready", within_s=within_s)
            except NotInTime as error:
                raise LocalError(f"{error}: {reasons}\n{self._told(node)}") from None

    async def _registered(self, node: NodePlace, *, within_s: float) -> None:
        """Wait until a voter reports the worker node as up. Worker nodes have no API to ask."""
        voters = [each for each in self.place.nodes if each.role == "voter"]
        async with self.client() as client:

            async def look() -> bool | None:
                if self.mark(node) is None:
                    raise LocalError(f"node {node.id} exited during startup.\n{self._told(node)}")
                for voter in voters:
                    try:
                        answer = await client.get(f"{voter.url}/api/v1/nodes/{node.id}")
                    except httpx2.TransportError:
                        continue
                    if answer.is_success:
                        return bool(answer.json()["up"]) or None
                return None

            try:
                await until(look, what=f"worker node {node.id} to register", within_s=within_s)
            except NotInTime as error:
                raise LocalError(f"{error}\n{self._told(node)}") from None

    async def missed(self, node: NodePlace, *, by: NodePlace) -> None:
        """Wait briefly for a voter to declare a node lost, which `leave --dead` requires."""
        async with self.client() as client:

            async def look() -> bool | None:
                with contextlib.suppress(httpx2.TransportError):
                    answer = await client.get(f"{by.url}/api/v1/nodes/{node.id}")
                    return None if answer.is_success and answer.json()["up"] else True
                return None

            with contextlib.suppress(NotInTime):
                await until(look, what=f"{node.id} to be declared lost", within_s=_MISSED_WITHIN_S)

    def _told(self, node: NodePlace) -> str:
        return local_log.told(node.log, since=self._log_begins.get(node.id, 0))

    def client(self, *, timeout_s: float = 5.0) -> httpx2.AsyncClient:
        """Return an HTTP client that trusts this cluster's CA and sends the admin token."""
        context = ssl.create_default_context(cafile=str(self.place.ca))
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # See `Context.ssl_context`.
        return httpx2.AsyncClient(
            verify=context,
            timeout=timeout_s,
            trust_env=False,
            headers={"authorization": f"Bearer {self.place.token}"} if self.place.token else {},
        )


@contextlib.contextmanager
def _alone(node: NodePlace) -> Iterator[None]:
    """Lock a node against concurrent starts, which would orphan the first supervisor."""
    with (node.folder / "starting").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def remember(node: NodePlace, mark: ProcessMark) -> None:
    """Write the supervisor's identity to the node's PID file, so later commands can find it."""
    kept = {"pid": mark.pid, "started_ticks": mark.started_ticks}
    _mark_file(node).write_text(json.dumps(kept), encoding="utf-8")


async def up(
    folder: Path,
    *,
    nodes: int = 3,
    worker_nodes: int = 0,
    first_port: int | None = None,
    timing_profile: str = "normal",
    without: Collection[str] = (),
    say: Callable[[str], None] = _silent,
) -> LocalCluster:
    """Start the cluster in `folder`, creating it if needed, and wait until it accepts work.

    `without` lists nodes to leave stopped. The remaining voters must form a majority.
    """
    layout = Layout(
        nodes=nodes,
        worker_nodes=worker_nodes,
        first_port=first_port,
        timing_profile=timing_profile,
    )
    is_new = not local_files.exists(folder)
    cluster = LocalCluster.at(folder, layout)
    count = len(cluster.place.nodes)
    say(f"{'creating' if is_new else 'starting'} a {count}-node cluster in {folder}")
    left_out = [cluster.node(node_id) for node_id in without]
    wanted = [node for node in cluster.place.nodes if node not in left_out]
    voters = [node for node in cluster.place.nodes if node.role == "voter"]
    if 2 * sum(node in wanted for node in voters) <= len(voters):
        raise LocalError(
            f"without {', '.join(without)}, the remaining voters do not form a majority"
        )
    for node in wanted:
        cluster.start(node)
    late = ""
    try:
        async with asyncio.TaskGroup() as group:
            for node in wanted:
                group.create_task(cluster.ready(node))
    except* LocalError as errors:
        # Raise it below, because an exception raised here would be wrapped in a group.
        late = str(errors.exceptions[0])
    if late:
        await down(folder)
        raise LocalError(late)
    for node in left_out:
        await cluster.missed(node, by=next(voter for voter in voters if voter in wanted))
    for node in wanted:
        where = f"ready at {node.url}" if node.role == "voter" else "a worker node"
        say(f"{node.id} is {where}, log {node.log}")
    return cluster


async def started(
    folder: Path, node_id: str, *, say: Callable[[str], None] = _silent
) -> LocalCluster:
    """Start a node that has been admitted, and wait until it is a voter and accepts work."""
    cluster = LocalCluster.at(folder)
    node = cluster.node(node_id)
    cluster.start(node)
    await cluster.ready(node)
    say(f"{node_id} is receiving the log and the documents")
    async with cluster.client() as client:

        async def look() -> bool | None:
            try:
                answer = await client.get(f"{node.url}/readyz")
                return answer.json().get("role") == "voter" or None
            except (httpx2.TransportError, ValueError):
                return None

        try:
            await until(look, what=f"{node_id} to become a voter", within_s=READY_WITHIN_S)
        except NotInTime as error:
            raise LocalError(f"{error}\n{local_log.told(node.log)}") from None
    say(f"{node_id} is a voter at {node.url}, log {node.log}")
    return cluster


async def left(folder: Path, node_id: str) -> bool:
    """Stop a former member and remove it from the folder's node list, if it is listed."""
    if not local_files.exists(folder):
        return False
    cluster = LocalCluster.at(folder)
    known = [node for node in cluster.place.nodes if node.id == node_id]
    for node in known:
        await cluster.stop(node)
        local_files.forget(folder, node_id)
    return bool(known)


async def down(folder: Path, *, say: Callable[[str], None] = _silent) -> int:
    """Stop all nodes in `folder`, keeping their data, and return how many were running."""
    cluster = LocalCluster.at(folder)
    say("stopping; nodes hand over their work first, which may take a few seconds")
    async with asyncio.TaskGroup() as group:
        stopping = [group.create_task(cluster.stop(node)) for node in cluster.place.nodes]
    stopped = sum(task.result() for task in stopping)
    say(f"stopped {stopped} of {len(stopping)} nodes; data is kept in {folder}")
    return stopped


def _mark_file(node: NodePlace) -> Path:
    return node.folder / "supervisor.json"
