"""The test harness: starts real nodes, calls their HTTPS API and injects faults.

Nodes are started by the same code as in `molecule up`. Invariant: every wait has a timeout and
names what it waits for, and `close` leaves no process running.
"""

import asyncio
import contextlib
import itertools
import os
import signal
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, Self

import httpx2

from chaos.runner.network_proxy import Links
from molecule.cli.client.polling import poll_until
from molecule.cli.local import cluster_folder, node_processes
from molecule.cli.local.cluster_folder import ClusterFolder, Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from molecule.cli.local.node_processes import ProcessIdentity, SessionMember
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from tests.cluster import processes
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.recorder import Recorder
from tests.fakes import accepted_repeats

LEASE_S: Final = 11.0
"""Lease duration plus safety margin in the `relaxed` timing profile."""

MOVED_WITHIN_S: Final = 120.0
_STARTED_WITHIN_S: Final = 180.0
NODES: Final = ("n1", "n2", "n3")
LABELS: Final = {"n3": {"near": "databases"}}
_MODULES: Final = {
    "supervisor": "molecule.serve",
    "node": "molecule.node",
    "gateway": "molecule.gateway",
    "worker": "molecule.worker",
}


class Cluster:
    """An async context manager that runs local nodes and a recording HTTP target."""

    def __init__(
        self, folder: Path, *, with_links: bool = False, nodes: int = 3, worker_nodes: int = 0
    ) -> None:
        self._folder = folder
        self._layout = Layout(nodes, worker_nodes, timing_profile="relaxed", labels=LABELS)
        self._links = Links(NODES) if with_links else None
        self._names = itertools.count(1)
        self.recorder = Recorder()
        self.fragile = Recorder()  # the target of connections that have a gate
        self.inbox = folder / "inbox"

    async def __aenter__(self) -> Self:
        await self.recorder.start()
        await self.fragile.start()
        self.inbox.mkdir(parents=True)
        layout = self._layout
        if self._links is not None:
            layout = replace(layout, peers=await self._links.listen())
        place = cluster_folder.create((self._folder / "cluster").resolve(), layout)
        if self._links is not None:
            self._links.forward_to({node.id: node.rpc for node in place.nodes})
        self.local = self.opened(place)
        self._client = self.local.client(timeout_s=90.0)
        try:
            await self.start_all()
            await self.apply()
        except BaseException:
            await self.close()
            raise
        return self

    def opened(self, place: ClusterFolder) -> LocalCluster:
        """Return the object that starts the nodes. Subclasses override this."""
        return LocalCluster(place)

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Kill all remaining processes and close the client, proxies and targets."""
        for node in self.local.files.nodes:
            mark = self.local.running_supervisor(node)
            if mark is not None:
                node_processes.signal_all(mark, signal.SIGKILL)
                await node_processes.wait_until_exited(mark, within_s=60)
        await self._client.aclose()
        if self._links is not None:
            await self._links.close()
        await self.recorder.stop()
        await self.fragile.stop()

    # --- API calls ----------------------------------------------------------------------------

    def name(self, of: str) -> str:
        """Return a name that no other test uses. The target counts calls by name."""
        return f"{of}{next(self._names)}"

    async def get(self, path: str, *, at: str = "", **query: str) -> httpx2.Response:
        """Send a GET request to node `at`, or to the first available node."""
        return await self._at(at, lambda url: self._client.get(_with_query(url + path, query)))

    async def post(
        self,
        path: str,
        body: object,
        *,
        at: str = "",
        key: str = "",
        headers: Mapping[str, str] | None = None,
        **query: str,
    ) -> httpx2.Response:
        """Send JSON or raw bytes in a POST to node `at`, or to the first available node."""
        headers = {**(headers or {}), **({"idempotency-key": key} if key else {})}
        sent: dict[str, Any] = {"content" if isinstance(body, bytes) else "json": body}
        return await self._at(
            at,
            lambda url: self._client.post(_with_query(url + path, query), headers=headers, **sent),
        )

    async def put(self, path: str, body: object, *, at: str = "") -> httpx2.Response:
        """Send a PUT request to node `at`, or to the first available node."""
        return await self._at(at, lambda url: self._client.put(f"{url}{path}", json=body))

    async def submit(
        self, process: str, name: str, *, at: str = "", wait: str = "", **fields: Any
    ) -> httpx2.Response:
        """Submit one execution. `name` is both a field of its document and its idempotency key."""
        body = {"process": process, "input": {"name": name, **fields}}
        query = {"wait": wait} if wait else {}
        return await self.post("/api/v1/executions", body, at=at, key=name, **query)

    async def accepted(self, process: str, name: str, *, at: str = "", **fields: Any) -> str:
        """Submit an execution, retrying until it is accepted, and return its ID."""
        answer = await retry_until_success(lambda: self.submit(process, name, at=at, **fields))
        return str(answer.json()["execution"])

    async def deployed(self, files: Mapping[str, str], environment: str) -> None:
        """Deploy the files, retrying until that succeeds, and accept their writes without a key."""

        async def apply(files: Mapping[str, str]) -> httpx2.Response:
            body = {"files": dict(files)}
            answer = await self.post("/api/v1/apply", body, environment=environment)
            accepting = None if answer.is_success else accepted_repeats.after(answer.text, files)
            return await apply(accepting) if accepting else answer

        await retry_until_success(lambda: apply(files))

    async def accepted_many(self, process: str, names: Sequence[str], *, at: str = "") -> list[str]:
        """Submit a batch, retrying until all of it is accepted, and return the execution IDs."""
        items = [{"idempotency_key": name, "input": {"name": name}} for name in names]
        body = {"process": process, "submissions": items}
        answer = await retry_until_success(
            lambda: self.post("/api/v1/executions:batch", body, at=at)
        )
        return [each["execution"] for each in answer.json()["results"]]

    async def read(self, path: str, *, at: str = "", **query: str) -> Any:
        """Return the JSON body of a GET request, retrying after retryable errors."""
        return (
            await retry_until_success(lambda: self.get(f"/api/v1/{path}", at=at, **query))
        ).json()

    async def show(self, execution: str, *, at: str = "", polls: bool = False) -> dict[str, Any]:
        """Return an execution. With `at` or `polls`, the node's local state may be stale."""
        fresh = "false" if at or polls else "true"
        return dict(await self.read(f"executions/{execution}", at=at, fresh=fresh))

    async def timeline(self, execution: str, *, at: str = "") -> list[dict[str, Any]]:
        """Return the timeline of an execution."""
        fresh = "false" if at else "true"
        path = f"executions/{execution}/timeline"
        return list((await self.read(path, at=at, limit="500", fresh=fresh))["items"])

    async def refused(self, execution: str) -> list[dict[str, Any]]:
        """Wait until the timeline shows rejected worker commands, and return their facts."""
        rows: list[dict[str, Any]] = []

        async def look() -> list[dict[str, Any]] | None:
            nonlocal rows
            rows = await self.timeline(execution)
            return [row["facts"] for row in rows if row["kind"] == "refused"] or None

        return await wait_for(look, "a rejected worker command", MOVED_WITHIN_S, lambda: rows)

    async def ended(
        self, execution: str, *, within_s: float = MOVED_WITHIN_S, at: str = ""
    ) -> dict[str, Any]:
        """Wait until an execution is terminal or parked."""
        shown: dict[str, Any] = {}

        async def look() -> dict[str, Any] | None:
            nonlocal shown
            shown = await self.show(execution, at=at, polls=True)
            return shown if shown["state"] in TERMINAL | PARKED else None

        return await wait_for(look, f"{execution} to finish", within_s, lambda: shown)

    async def all_completed(
        self, executions: Sequence[str], *, within_s: float = MOVED_WITHIN_S, at: str = ""
    ) -> None:
        """Wait until every one of them is COMPLETED."""
        for execution in executions:
            ended = await self.ended(execution, within_s=within_s, at=at)
            assert ended["state"] == "COMPLETED", ended

    async def becomes(
        self,
        execution: str,
        claim: Callable[[dict[str, Any]], bool],
        *,
        what: str,
        at: str = "",
    ) -> dict[str, Any]:
        """Wait until `claim` is true for an execution, and return the execution."""
        shown: dict[str, Any] = {}

        async def look() -> dict[str, Any] | None:
            nonlocal shown
            shown = await self.show(execution, at=at, polls=True)
            return shown if claim(shown) else None

        return await wait_for(look, f"{execution} {what}", MOVED_WITHIN_S, lambda: shown)

    async def quiet(self, process: str) -> None:
        """Wait until no execution of a process is active."""
        items: list[dict[str, Any]] = []

        async def look() -> bool | None:
            nonlocal items
            found = await self.read("executions", process=process, limit="500", fresh="true")
            items = [each for each in found["items"] if each["state"] not in TERMINAL]
            return None if items else True

        await wait_for(
            look, f"all executions of {process} to finish", MOVED_WITHIN_S, lambda: items
        )

    async def leaves(self, execution: str, node: str, *, at: str = "") -> dict[str, Any]:
        """Wait until an execution is no longer assigned to a node."""
        return await self.becomes(
            execution,
            lambda shown: shown["node"] != node or shown["state"] != "ASSIGNED",
            what=f"leaves {node}",
            at=at,
        )

    async def status(self, *, at: str = "", **query: str) -> dict[str, Any]:
        """Return the cluster status."""
        return dict(await self.read("cluster", at=at, **query))

    async def leader(self, *, other_than: str = "", at: str = "") -> str:
        """Wait for a running leader other than `other_than`, and return its ID."""
        status: dict[str, Any] = {}

        async def look() -> str | None:
            nonlocal status
            status = await self.status(at=at)
            leads = status["leader"]
            return leads if leads and leads != other_than and self._runs(leads) else None

        return await wait_for(look, "a leader", MOVED_WITHIN_S, lambda: status)

    async def follower(self) -> str:
        """Return the ID of a node that is not the leader."""
        leader = await self.leader()
        return next(node for node in NODES if node != leader)

    async def conserved(self) -> None:
        """Assert that every accepted execution is accounted for."""
        law = (await self.status())["conservation"]
        others = ("completed", "failed", "cancelled", "active", "parked")
        assert law["accepted"] == sum(law[each] for each in others), law

    async def _at(
        self, node: str, ask: Callable[[str], Awaitable[httpx2.Response]]
    ) -> httpx2.Response:
        if node:
            return await ask(self.local.node(node).url)
        answer: httpx2.Response | None = None
        voters = [place for place in self.local.files.nodes if place.role == "voter"]
        for place in filter(lambda place: self._runs(place.id), voters):
            with contextlib.suppress(httpx2.TransportError):
                answer = await ask(place.url)
                if answer.status_code != httpx2.codes.SERVICE_UNAVAILABLE:
                    break
        assert answer is not None, "no node is reachable"
        return answer

    # --- fault injection ----------------------------------------------------------------------

    async def start_all(self) -> None:
        """Heal the network, resume or start every node, and wait until all are ready."""
        if self._links is not None:
            self._links.heal()
        for place in self.local.files.nodes:
            mark = self.local.running_supervisor(place)
            if mark is not None:
                node_processes.signal_all(mark, signal.SIGCONT)
            self.local.start(place)
        async with asyncio.TaskGroup() as group:
            for place in self.local.files.nodes:
                group.create_task(self.local.wait_until_ready(place, within_s=_STARTED_WITHIN_S))

    async def start(self, node: str) -> None:
        """Start one node and wait until it is ready."""
        self.local.start(self.local.node(node))
        await self.local.wait_until_ready(self.local.node(node), within_s=_STARTED_WITHIN_S)

    async def stop(self, node: str) -> None:
        """Stop one node gracefully."""
        await self.local.stop(self.local.node(node))

    async def kill(self, *nodes: str) -> None:
        """Kill all processes of these nodes with SIGKILL."""
        marks = [self._mark(node) for node in nodes]
        for mark in marks:
            node_processes.signal_all(mark, signal.SIGKILL)
        for mark in marks:
            await node_processes.wait_until_exited(mark, within_s=60)

    def freeze(self, node: str, *roles: str) -> None:
        """SIGSTOP a whole node, or only its processes of these roles."""
        self._signal(node, roles, signal.SIGSTOP)

    def thaw(self, node: str, *roles: str) -> None:
        """Resume a frozen node, or only its processes of these roles."""
        self._signal(node, roles, signal.SIGCONT)

    async def kill_role(self, node: str, role: str) -> int:
        """Kill one of a node's processes of this role with SIGKILL, and return its PID."""
        victim = await self.member(node, role)
        os.kill(victim.pid, signal.SIGKILL)
        return victim.pid

    async def member(self, node: str, role: str, *, other_than: int = 0) -> SessionMember:
        """Wait until a node has a process of this role, and return it."""

        async def look() -> SessionMember | None:
            found = [each for each in self.members(node, role) if each.pid != other_than]
            return found[0] if found else None

        return await poll_until(look, what=f"the {role} of {node}", within_s=60)

    def members(self, node: str, role: str) -> list[SessionMember]:
        """Return all processes of a node that have this role."""
        return [
            member
            for member in node_processes.members(self._mark(node))
            if _MODULES[role] in member.command.split()
        ]

    def cut(self, one: str, other: str) -> None:
        """Partition two nodes from each other."""
        assert self._links is not None
        self._links.cut(one, other)

    def isolate(self, node: str) -> None:
        """Partition a node from all others."""
        assert self._links is not None
        self._links.isolate(node)

    def deafen(self, node: str) -> None:
        """Drop all traffic to a node, while its own messages still arrive."""
        assert self._links is not None
        for other in NODES:
            if other != node:
                self._links.cut_direction(other, node)

    def heal(self) -> None:
        """Heal all partitions."""
        assert self._links is not None
        self._links.heal()

    def passed(self, one: str, other: str) -> int:
        """Return the number of bytes sent between two nodes so far."""
        assert self._links is not None
        return self._links.passed(one, other)

    async def apply(self) -> None:
        """Deploy the test processes."""
        files = processes.repository(
            target=self.recorder.url, fragile=self.fragile.url, inbox=self.inbox
        )
        await self.deployed(files, processes.ENVIRONMENT)

    def place(self, node: str) -> LocalNode:
        """Return a node's paths and addresses."""
        return self.local.node(node)

    def log(self, node: str) -> str:
        """Return a node's log."""
        return self.place(node).log.read_text(encoding="utf-8", errors="replace")

    def _runs(self, node: str) -> bool:
        """Return whether the node process is running and not frozen."""
        mark = self.local.running_supervisor(self.local.node(node))
        return mark is not None and any(
            member.state != "T" and _MODULES["node"] in member.command.split()
            for member in node_processes.members(mark)
        )

    def _mark(self, node: str) -> ProcessIdentity:
        mark = self.local.running_supervisor(self.local.node(node))
        assert mark is not None, f"{node} is not running"
        return mark

    def _signal(self, node: str, roles: Sequence[str], number: signal.Signals) -> None:
        if not roles:
            node_processes.signal_all(self._mark(node), number)
        for role in roles:
            for member in self.members(node, role):
                os.kill(member.pid, number)


def _with_query(url: str, query: Mapping[str, str]) -> httpx2.URL:
    """Add to the URL's own query, which the client's `params` would replace."""
    return httpx2.URL(url).copy_merge_params(query)
