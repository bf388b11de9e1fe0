"""Certificate renewal under load, CA rotation and recovery after all certificates expire."""

import asyncio
import contextlib
import signal
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from molecule.cli.client.api_client import ApiRequest, ApiResponse
from molecule.cli.client.api_client import ClusterClient as Clients
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import CommonOptions
from molecule.cli.client.polling import poll_until
from molecule.cli.install import ca, certificate_status
from molecule.cli.install.certificate_status import CertificateReports
from molecule.cli.local import ca_files
from molecule.client import context_file
from molecule.rpc.pki import certificates
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")


class Certificates:
    """The files of a cluster, and what people do with them: the commands, in this process."""

    def __init__(self, cluster: Cluster) -> None:
        self.folder = cluster.local.files.folder
        self.key = self.folder / "ca.key"
        self.shared = CommonOptions(context=self.folder / "context.json")
        self._cluster = cluster

    def age(self, days: int) -> None:
        """All nodes have certificates that were made so long ago."""
        authority = ca_files.load_ca(self.folder / "ca.pem", self.key)
        begun, hosts = datetime.now(UTC) - timedelta(days=days), ["127.0.0.1", "localhost"]
        for node in NODES:
            at = self._cluster.place(node).folder
            pair = certificates.issue_node(
                authority, cluster="local", node=node, addresses=hosts, now=begun
            )
            certificates.write(pair, at / "node.pem", at / "node.key")
            pair = certificates.issue_gateway(
                authority, cluster="local", name=node, addresses=hosts, now=begun
            )
            certificates.write(pair, at / "gateway.pem", at / "gateway.key")

    def ends(self) -> list[datetime]:
        """When the certificates in all files end."""
        files = [
            self._cluster.place(node).folder / f"{kind}.pem"
            for node in NODES
            for kind in ("node", "gateway")
        ]
        return [certificates.expires_at(file.read_bytes()) for file in files]

    async def renewed(self) -> None:
        """Wait until every node has certificates of almost ninety days again."""

        async def look() -> bool | None:
            fresh = datetime.now(UTC) + timedelta(days=89)
            return all(end > fresh for end in self.ends()) or None

        await wait_for(look, "new certificates", 120, self.ends)

    async def rotated(self) -> None:
        """Take the next step of a change of authority, as soon as it locks nobody out."""

        async def look() -> bool | None:
            try:
                await asyncio.to_thread(ca.rotate, ca_key=self.key, yes=True, shared=self.shared)
            except Failure as failure:
                if "would lock out some nodes" not in failure.what:
                    raise
                return None
            return True

        await poll_until(look, what="the next step of `ca rotate`", within_s=120)

    async def told(self, *, allow_expired: bool) -> CertificateReports:
        """What nodes answer to `ca status`."""
        known = context_file.load(self.folder / "context.json")
        return await asyncio.to_thread(
            certificate_status.collect, known, allow_expired=allow_expired
        )

    async def issue(self, node: str) -> None:
        """`ca issue --offline` for a node in its place."""
        config = self._cluster.place(node).config
        await asyncio.to_thread(ca.issue, offline=True, config=config, ca_key=self.key)


async def test_certificates_are_renewed_under_load_and_all_expired_ones_brought_back(
    own_cluster: Cluster,
) -> None:
    cluster, held = own_cluster, Certificates(own_cluster)
    executions = await renewed_under_load(cluster, held)
    late = await cluster.accepted("once", "late.1")
    await cluster.all_completed([late])
    await asyncio.gather(*(cluster.stop(node) for node in NODES))
    held.key = held.key.rename(held.folder / "away.key")
    held.age(95)
    await looked_at_in_recovery(cluster, late)

    for node in NODES:
        cluster.local.start(cluster.place(node))

    async def look() -> CertificateReports | None:
        answers = await held.told(allow_expired=True)
        expired = [row for row in certificate_status.rows(answers) if row["state"] == "expired"]
        return answers if len(expired) == 2 * len(NODES) else None

    advice = certificate_status.advice(
        await poll_until(look, what="three nodes that tell it", within_s=120)
    )
    result = {line.partition(";")[0] for line in advice}
    assert {f"{node}: certificates_expired" for node in NODES} <= result, advice
    refused = await held.told(allow_expired=False)
    assert not refused.views
    assert all("--expired-certificate-ok" in why for why in refused.unreachable.values())
    pids = [(await cluster.member(node, "node")).pid for node in NODES]

    for node in NODES:
        await held.issue(node)
    for node in NODES:
        await cluster.local.wait_until_ready(cluster.place(node), within_s=120)
    for node, pid in zip(NODES, pids, strict=True):
        if (await cluster.member(node, "node")).pid != pid:
            # One that was the first to stop may lack what the others have cut from their journals.
            words = [line for line in cluster.log(node).splitlines() if '"info"' not in line]
            assert any("a snapshot of entry" in line for line in words), "\n".join(words[-15:])
    await cluster.all_completed([*executions, late, await cluster.accepted("once", "late.2")])
    assert cluster.recorder.counts("late") == {"late.1": 1, "late.2": 1}
    await cluster.conserved()


async def renewed_under_load(cluster: Cluster, held: Certificates) -> list[str]:
    """New certificates, then a new authority, while work comes in; what was accepted."""
    executions: list[str] = []
    over = asyncio.Event()

    async def load() -> None:
        while not over.is_set():
            number = len(executions)
            executions.append(
                await cluster.accepted("once", f"load.{number}", at=NODES[number % len(NODES)])
            )

    async with contextlib.AsyncExitStack() as clients, asyncio.TaskGroup() as group:
        group.create_task(load())
        held.age(70)
        await held.renewed()
        for _ in ("trust", "sign", "forget"):
            await held.rotated()
            # The next calls trust the authorities of now; those under way end as they began.
            clients.push_async_callback(cluster._client.aclose)
            cluster._client = cluster.local.client(timeout_s=90.0)
        over.set()
    await cluster.all_completed(executions)
    counts = cluster.recorder.counts("load")
    assert set(counts.values()) == {1}
    assert len(counts) == len(executions)
    return executions


async def looked_at_in_recovery(cluster: Cluster, execution: str) -> None:
    """`serve --recovery` of one node shows what its disk knows, and takes nothing."""
    config = str(cluster.place("n1").config)
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", "serve", "--recovery", "--config", config),
        stderr=asyncio.subprocess.PIPE,
    )
    assert process.stderr is not None
    try:
        async with asyncio.timeout(60):
            while b"--context" not in (line := await process.stderr.readline()):
                assert line, "it ended"
        known = context_file.load(Path(line.split()[-1].decode()))

        def ask(call: ApiRequest) -> ApiResponse:
            with Clients(known) as client:
                return client.request(call)

        async def look() -> str | None:
            shown = ApiRequest("show it", "GET", f"/api/v1/executions/{execution}")
            try:
                return str((await asyncio.to_thread(ask, shown)).value["state"])
            except Failure:
                return None

        assert await poll_until(look, what="an answer in recovery", within_s=120) == "COMPLETED"
        body = {"process": "once", "input": {"name": "never"}}
        with pytest.raises(Failure) as refused:
            await asyncio.to_thread(ask, ApiRequest("it", "POST", "/api/v1/executions", body=body))
        assert refused.value.problem == "read_only", refused.value.text()
    finally:
        process.send_signal(signal.SIGTERM)
        await process.communicate()
