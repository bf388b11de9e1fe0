"""Molecule as one of the compared systems."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from tests.bench import processes, servers
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.peer.client import Call
from tests.bench.peer.system import INPUT, RESULTS, Document, Process

_FAST_FAILOVER: Final = "options: {fast_failover: true}\n"
_INTERRUPTED: Final = """steps:
  - id: hold
    type: http.request
    connection: target
    method: PUT
    path: "/held/${name}"
    timeout: 120s
"""


class MoleculeSystem:
    """Adapts a running benchmark cluster to `System`."""

    def __init__(self, site: BenchCluster) -> None:
        self._site = site

    def call(self, process: Process, document: Document = INPUT) -> Call:
        """Return the submission that waits for the result."""
        files = self._site.local.files
        voters = [node for node in files.nodes if node.role == "voter"]
        return Call(
            urls=[f"{node.url}/api/v1/executions?wait=30s" for node in voters],
            body={"process": process, "input": document},
            expected=['"COMPLETED"', RESULTS[process]],
            headers={"authorization": f"Bearer {files.token}"},
            ca=str(files.ca),
        )

    async def listener_call(self) -> Call:
        """Deploy `mapped` behind a listener, and return its request."""
        trigger = "trigger: {type: http.listen, path: /mapped}\n"
        header = "molecule: 2\nprocess: listens\nowner: bench@example.com\n"
        await servers.apply(self._site, {"listens": header + trigger + processes.MAPPED}, {}, {})
        call = self.call("mapped")
        urls = [f"{url.partition('/api/')[0]}/in/{servers.ENVIRONMENT}/mapped" for url in call.urls]
        return replace(call, urls=urls, body=INPUT, expected=[RESULTS["mapped"]])

    async def roles(self) -> dict[int, str]:
        """Return the roles, with the node processes split into the leader and the others."""
        leader = await self._site.leader()
        roles = {}
        for node in self._site.nodes.values():
            others = "followers" if node.role == "voter" else "worker nodes"
            names = {"node": "leader" if node.id == leader else others, "supervisor": "other"}
            roles |= {pid: names.get(role, role) for pid, role in self._site.pids(node.id).items()}
        return roles

    async def killer(self) -> Callable[[], object]:
        """Choose the leader's node."""
        return partial(self._site.kill, await self._site.leader())

    async def deploy_failover_process(self) -> bool:
        """Deploy `interrupted`. Return False if this version of Molecule lacks `fast_failover`."""
        try:
            await self._site.apply({"interrupted": _FAST_FAILOVER + _INTERRUPTED})
        except Disturbed as refusal:
            if "fast_failover" not in str(refusal):
                raise
            await self._site.apply({"interrupted": _INTERRUPTED})
            return False
        return True
