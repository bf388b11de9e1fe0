"""Purged data leaves every voter's files, and existing data is encrypted and re-encrypted."""

import asyncio
import json

import pytest

from molecule.cli.main import main
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.test_credentials import holding

pytestmark = pytest.mark.asyncio(loop_scope="session")

PURGED, KEPT = "purged-61c07ae84f35", "kept-5e0a7c31f6b9"
PROCESS = """molecule: 2
process: enrol
trigger: {type: manual}
options: {track: {mail: mail}}
steps:
  - {id: keep, type: map, to: {mail: mail, scan: scan}}
"""


class EnrolCluster(Cluster):
    async def apply(self):
        files = {"processes/enrol.yaml": PROCESS, "environments/prod.yaml": "environment: prod\n"}
        await self.deployed(files, "prod")

    async def enrol(self, mail, copies):
        document, key = {"mail": mail, "scan": mail * copies}, self.name("enrol")
        body = {"process": "enrol", "environment": "prod", "input": document}
        response = await retry_until_success(lambda: self.post("/api/v1/executions", body, key=key))
        execution = response.json()["execution"]
        await self.ended(execution)
        return execution


async def test_purge_encryption_and_rotation_reach_every_voter(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("MOLECULE_BACKUP__TO", str(tmp_path / "backups"))
    monkeypatch.setenv("MOLECULE_LIMITS__DOCUMENT_SCRUB_GRACE_MS", "1000")
    async with EnrolCluster(tmp_path) as cluster:

        async def cli(command, code=0):
            words = [
                *command.split(),
                "--context",
                str(cluster.local.files.folder / "context.json"),
            ]
            assert await asyncio.to_thread(main, words) == code
            return capsys.readouterr()

        def files_with(text, *nodes):
            return [name for n in nodes for name in holding(cluster.place(n).data, text.encode())]

        for copies in (1, 500, 20_000):
            await cluster.enrol(PURGED, copies)
        assert "is off" in (await cli("environment encryption rotate-key", code=1)).err
        offline = max(set(NODES) - {await cluster.leader()})
        await cluster.stop(offline)
        printed = await cli("retention purge --older-than 1ms --yes --wait")
        assert f"{offline}: offline; it scrubs when it returns" in printed.err
        assert files_with(PURGED, *set(NODES) - {offline}) == []
        assert files_with(PURGED, offline)
        await cluster.start(offline)

        async def is_scrubbed():
            status = await cluster.read("retention/scrub")
            lowest = min(voter["scrubbed_index"] for voter in status["voters"])
            return lowest >= status["requested_index"] or None

        await wait_for(is_scrubbed, "the last voter's scrub", 120, lambda: cluster.log(offline))
        assert files_with(PURGED, offline) == []
        assert (cluster.place(offline).data / "CURRENT").read_text() == "1\n"

        kept = [await cluster.enrol(KEPT, copies) for copies in (1, 500, 20_000)]
        await cli("environment encryption enable prod --yes --wait")
        assert files_with(KEPT, *NODES) == []
        status = json.loads((await cli("environment encryption rotate-key --wait -o json")).out)
        rotations = {(each["key_rotation"], each["fully_encrypted"]) for each in status["voters"]}
        assert rotations == {(status["key_rotation"], True)}
        assert (await cli("retention scrub-status")).out.count("done") == len(NODES)
        await cluster.kill(offline)
        await cluster.start(offline)
        for execution in kept:
            assert KEPT in str(await cluster.read(f"executions/{execution}/result", at=offline))
        logs = "".join(map(cluster.log, NODES))
        assert "log_archived" in logs
        assert "log_archive_gap" not in logs
        assert "document_damaged" not in logs
