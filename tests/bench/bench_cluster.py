"""The cluster being measured: three real nodes, started in the same way as by `molecule up`.

Invariant: an unexpected leader change or process exit fails the run, because the results would then
measure a failover.
"""

import asyncio
import contextlib
import json
import os
import signal
import sys
from collections import Counter
from collections.abc import AsyncIterator, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Self

import httpx2

from molecule.cli.client.polling import poll_until
from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.cluster_folder import ClusterFolder, Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from tests.bench import machine, processes
from tests.bench.load import Job, LoadResult
from tests.bench.process_exits import ExitLog
from tests.bench.target import Target
from tests.fakes import accepted_repeats
from tests.tidy.source import ROOT

_THREE_VOTERS = Layout(nodes=3)
_EXTENSION = "[molecule.components]\nbench = tests.bench.touch\n"


class Disturbed(Exception):
    """The run is invalid, for example because a process died or the leader changed unexpectedly."""


@dataclass(frozen=True, slots=True)
class LoadUsage:
    """The result of a load job, with the CPU seconds by role, including the client's."""

    found: LoadResult
    cpu_s: Mapping[str, float]

    @property
    def rate(self) -> float:
        """Executions per second."""
        return self.found.done / self.found.seconds

    @property
    def client_share(self) -> float:
        """The client's share of the total CPU time."""
        return self.cpu_s["client"] / sum(self.cpu_s.values())

    def us_each(self) -> dict[str, int]:
        """Return CPU microseconds per execution by role."""
        return {
            role: round(seconds * 1e6 / self.found.done)
            for role, seconds in sorted(self.cpu_s.items())
            if self.found.done
        }


class BenchCluster:
    """An async context manager that runs the cluster. Its folder cannot be reused."""

    request_timeout_s = 90.0

    def __init__(
        self, folder: Path, layout: Layout = _THREE_VOTERS, *, installs_extension: bool = True
    ) -> None:
        self._installs_extension = installs_extension
        self.folder = folder
        self.extension_folder = folder / "extension"
        self._layout = layout
        self.target = Target()

    async def __aenter__(self) -> Self:
        if self._installs_extension:
            install_extension(self.extension_folder)
        await self.target.start()
        place = cluster_folder.create((self.folder / "cluster").resolve(), self._layout)
        self.local = self.opened(place)
        self._client = self.local.client(timeout_s=self.request_timeout_s)
        self.nodes = {node.id: node for node in place.nodes}
        try:
            await self.start_all()
            await self.prepare()
        except BaseException:
            await self._close()
            raise
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._close()

    async def prepare(self) -> None:
        """Deploy what the workload needs to the new cluster."""
        await self.apply()

    async def _close(self) -> None:
        for node in self.nodes.values():
            mark = self.local.running_supervisor(node)
            if mark is not None:
                node_processes.signal_all(mark, signal.SIGKILL)
                await node_processes.wait_until_exited(mark, within_s=20)
        await self._client.aclose()
        await self.target.stop()

    # ---- nodes

    def opened(self, place: ClusterFolder) -> LocalCluster:
        """Return the object that starts the nodes."""
        return LocalCluster(place)

    async def start_all(self) -> None:
        """Start all stopped nodes and wait until every node is ready."""
        for node in self.nodes.values():
            self.local.start(node)
        async with asyncio.TaskGroup() as group:
            for node in self.nodes.values():
                group.create_task(self.local.wait_until_ready(node, within_s=60))

    async def start(self, node: str) -> None:
        """Start one node and wait until it is ready."""
        self.local.start(self.nodes[node])
        await self.local.wait_until_ready(self.nodes[node], within_s=60)

    def kill(self, node: str) -> None:
        """Kill a whole node with SIGKILL, supervisor first so that it cannot report the death."""
        mark = self.local.running_supervisor(self.nodes[node])
        if mark is None:
            raise Disturbed(f"{node} is not running")
        node_processes.signal_all(mark, signal.SIGKILL)

    async def until_gone(self, node: str) -> None:
        """Wait until all processes of a killed node have exited."""
        mark = self.local.running_supervisor(self.nodes[node])
        if mark is not None:
            await node_processes.wait_until_exited(mark, within_s=20)

    async def until_calm(self) -> None:
        """Restart killed nodes, and wait until all are up and no execution is assigned."""
        await self.start_all()

        async def look() -> bool | None:
            status = await self.status(self.nodes[await self.leader()])
            if any(not node["up"] for node in status.get("nodes", [{"up": False}])):
                return None
            counts = status["counts"]
            return True if counts["ASSIGNED"] == 0 else None

        await poll_until(look, what="the cluster to become idle", within_s=60)

    def kill_role(self, node: str, role: str) -> None:
        """Kill a node's processes of one role with SIGKILL."""
        for pid, found in self.pids(node).items():
            if found == role:
                os.kill(pid, signal.SIGKILL)

    def pids(self, *nodes: str) -> dict[int, str]:
        """Return the role of each process of these nodes (default: all), by process ID."""
        found = {}
        for node in nodes or tuple(self.nodes):
            mark = self.local.running_supervisor(self.nodes[node])
            members = node_processes.members(mark) if mark is not None else []
            found.update({each.pid: machine.role_of(each.command) for each in members})
        return found

    def exit_log(self) -> ExitLog:
        """Return a reader that starts at the beginning of the nodes' logs."""
        return ExitLog(node.log for node in self.nodes.values())

    async def leader(self) -> str:
        """Wait for a leader and return its ID."""

        async def look() -> str | None:
            for node in self.nodes.values():
                if node.role != "voter":
                    continue
                try:
                    status = await self.status(node)
                except httpx2.TransportError:
                    continue
                if status["leader"]:
                    return str(status["leader"])
            return None

        return await poll_until(look, what="a leader", within_s=60)

    async def followers(self) -> list[str]:
        """Return the IDs of all nodes except the leader."""
        leader = await self.leader()
        return [node for node in self.nodes if node != leader]

    # ---- API calls

    async def status(self, node: LocalNode) -> dict[str, Any]:
        """Return the cluster status as reported by a node."""
        answer = await self._client.get(f"{node.url}/api/v1/cluster")
        if not answer.is_success:
            return {"leader": ""}
        shown: dict[str, Any] = answer.json()
        return shown

    async def counts(self) -> dict[str, int]:
        """Return the number of executions in each state."""
        status = await self.status(self.nodes[await self.leader()])
        return dict(status["counts"])

    async def open_executions(self) -> int:
        """Return the number of executions that will finish without an operator."""
        counts = await self.counts()
        return sum(counts[state] for state in ("PENDING", "ASSIGNED", "WAITING"))

    async def post(self, node: str, path: str, body: object, **query: str) -> Any:
        """Send a POST request and return its JSON body. Raise `Disturbed` if it fails."""
        return await self.send("POST", node, path, body, **query)

    async def send(
        self, method: str, node: str, path: str, body: object = None, **query: str
    ) -> Any:
        """Send an API request and return its JSON body. Raise `Disturbed` if it fails."""
        answer = await self._client.request(
            method, f"{self.nodes[node].url}/api/v1{path}", json=body, params=query
        )
        if not answer.is_success:
            # A job measures the same writes on each release, with or without keys.
            sent = body["files"] if path == "/apply" and isinstance(body, dict) else {}
            if files := accepted_repeats.after(answer.text, sent):
                return await self.send(method, node, path, {"files": files}, **query)
            raise Disturbed(f"{path}: {answer.status_code} {answer.text[:500]}")
        return answer.json()

    async def get(self, node: str, path: str, **query: str) -> httpx2.Response:
        """Send a GET request to a node."""
        return await self._client.get(f"{self.nodes[node].url}{path}", params=query)

    async def apply(self, extra: Mapping[str, str] | None = None) -> None:
        """Deploy the benchmark's processes, and the `extra` definitions by name."""
        files = processes.repository(target=self.target.url, extra=extra)
        node = next(iter(self.nodes))
        await self.post(node, "/apply", {"files": files}, environment=processes.ENVIRONMENT)

    # ---- measuring

    async def load(self, kind: str, *, at: list[str] | None = None, **settings: Any) -> LoadUsage:
        """Run a job in the load generator, and return its result and the CPU time used."""
        place = self.local.files
        job = Job(
            kind=kind,
            ca=str(place.ca),
            token=settings.pop("token", place.token),
            addresses=[self.nodes[node].http for node in at or list(self.nodes)],
            **settings,
        )
        roles = self.pids()
        before = machine.cpu_seconds(roles)
        found = await run_job(job)
        after = machine.cpu_seconds(roles)
        spent = Counter({role: after[role] - before[role] for role in after})
        spent["client"] = found.cpu_seconds  # type: ignore[assignment]  # seconds, not counts
        return LoadUsage(found, spent)

    @contextlib.asynccontextmanager
    async def undisturbed(
        self, *, keeps_processes: bool = True, keeps_leader: bool = True
    ) -> AsyncIterator[None]:
        """Raise `Disturbed` if a process exits or the leader changes during the block."""
        epoch, before = await self.epoch(), self.pids()
        yield
        if keeps_processes:
            self.check_alive(before)
        if keeps_leader and await self.epoch() != epoch:
            raise Disturbed("the leader changed although no fault was injected")

    def check_alive(self, before: Mapping[int, str]) -> None:
        """Raise `Disturbed` if a process in `before` has exited, except an idle worker."""
        after = self.pids().keys() | self.exit_log().stopped_workers()
        gone = sorted(role for pid, role in before.items() if pid not in after and role != "other")
        if gone:
            raise Disturbed(f"processes exited although no fault was injected: {', '.join(gone)}")

    async def epoch(self) -> int:
        """Return the cluster's epoch, which increases with every new leader."""
        return int((await self.status(self.nodes[await self.leader()]))["epoch"])


async def run_job(job: Job) -> LoadResult:
    """Run a job in the load generator."""
    client = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tests.bench.load"),
        cwd=ROOT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    output, errors = await client.communicate(json.dumps(asdict(job)).encode())
    if client.returncode:
        raise Disturbed(f"the load generator failed: {errors.decode().strip()[-2000:]}")
    return LoadResult(**json.loads(output))


def install_extension(folder: Path) -> None:
    """Install the benchmark connector as an extension for all processes started later."""
    named = folder / "molecule_bench-0.0.dist-info"
    named.mkdir(parents=True)
    (named / "METADATA").write_text("Metadata-Version: 2.1\nName: molecule-bench\nVersion: 0.0\n")
    (named / "entry_points.txt").write_text(_EXTENSION)
    before = os.environ.get("PYTHONPATH", "")
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(folder), str(ROOT), before]))
