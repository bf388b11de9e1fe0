"""Diagnostics on real nodes: `doctor`, support bundles and a leader with a slow disk."""

import asyncio
import json
import os
import sys
import tarfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from chaos.faults import fsync_faults
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import poll_until
from molecule.model.runtime.execution_states import TERMINAL
from tests.cluster.cluster import Cluster
from tests.cluster.polling import wait_for

pytestmark = pytest.mark.asyncio(loop_scope="session")

CANARY = "canary-7f3a"
QUOTES = """molecule: 2
process: quotes
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: said, type: log, message: "got ${name}"}
  - {id: bad, type: raise, code: BAD, message: "wrong: ${name}"}
"""
LOST = """molecule: 2
process: lost
owner: tests@example.com
trigger:
  type: file.watch
  connection: nowhere
  pattern: "*.csv"
  after: {completed: {move: a/}, failed: {move: b/}}
steps: [{id: note, type: log, message: ran}]
"""
NOWHERE = "connection: nowhere\nconnector: file\n"
SETTINGS = """environment: answers
connections: {nowhere: {root: /nowhere/at/all}}
triggers: {lost: on}
"""


async def told(cluster: Cluster, *tokens: str) -> tuple[int, str]:
    """What a command says and ends with, as a person would run it."""
    context = cluster.local.files.folder / "context.json"
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", *tokens),
        env={**os.environ, "MOLECULE_CONTEXT": str(context)},
        stdout=asyncio.subprocess.PIPE,
    )
    out, _ = await process.communicate()
    return process.returncode or 0, out.decode()


async def examined(cluster: Cluster) -> tuple[int, dict[str, dict[str, Any]]]:
    """The doctor's exit code, and its findings by what they are about."""
    code, out = await told(cluster, "doctor", "-o", "json")
    return code, {one["about"]: one for one in json.loads(out)["items"]}


async def test_the_doctor_finds_what_is_wrong_with_and_without_a_leader(cluster: Cluster) -> None:
    files = {
        "processes/quotes.yaml": QUOTES,
        "processes/lost.yaml": LOST,
        "connections/nowhere.yaml": NOWHERE,
        "environments/answers.yaml": SETTINGS,
    }
    await cluster.deployed(files, "answers")

    wanted = {"trigger answers/lost": "fault", "connection answers/nowhere": "fault"}
    wanted |= {"links": "ok", "leader": "ok"}
    found: dict[str, dict[str, Any]] = {}

    async def is_seen() -> bool | None:
        """On a busy machine nodes may not tell everything within the time of the doctor."""
        nonlocal found
        code, found = await examined(cluster)
        levels = {about: one["level"] for about, one in found.items()}
        return (code == 1 and wanted.items() <= levels.items()) or None

    await wait_for(is_seen, "the doctor to see the trigger fail", 120, lambda: found)
    assert "/nowhere/at/all" in found["trigger answers/lost"]["told"]

    leader = await cluster.leader()
    others = [node.id for node in cluster.local.files.nodes if node.id != leader]
    await cluster.kill(*others)

    async def nobody_leads() -> bool | None:
        answer = await cluster.get("/readyz", at=leader)
        return True if not answer.json()["leader"] else None

    await poll_until(nobody_leads, what="the last voter to lead no more", within_s=120)
    code, alone = await examined(cluster)
    assert code == 1
    assert "no leader" in alone["leader"]["told"]
    assert "1 of 3 voters are reachable" in alone["leader"]["told"]
    await cluster.start_all()


async def test_a_support_bundle_holds_no_payload_and_no_secret(
    cluster: Cluster, tmp_path: Path
) -> None:
    await cluster.deployed(
        {"processes/quotes.yaml": QUOTES, "environments/bundle.yaml": "environment: bundle\n"},
        "bundle",
    )
    body = {
        "process": "quotes",
        "environment": "bundle",
        "input": {"name": CANARY, "password": CANARY},
    }
    answer = await cluster.post("/api/v1/executions", body, key=f"key-{CANARY}", wait="60s")
    ended = answer.json()
    assert ended["state"] in TERMINAL
    assert CANARY in answer.text, "the error quotes it, so it could leak"

    code, out = await told(cluster, "support", "bundle", "--file", str(tmp_path / "b.tar.gz"))
    assert code == 0, out
    with tarfile.open(tmp_path / "b.tar.gz") as packed:
        texts = {
            member.name.removeprefix("molecule-support/"): file.read().decode()
            for member in packed.getmembers()
            if (file := packed.extractfile(member)) is not None
        }
    token = cluster.local.files.token
    assert token
    for name, text in texts.items():
        for secret in (CANARY, token, "PRIVATE KEY"):
            assert secret not in text, f"{secret} is in {name}"
    execution = ended.get("execution") or ended["id"]
    assert f"timelines/{execution}.json" in texts
    assert {"doctor.txt", "cluster/cluster.json", "cluster/cluster-changes.json"} <= texts.keys()
    assert {"logs/n1.jsonl", "nodes/n1/metrics.txt", "nodes/n3/told.json"} <= texts.keys()


async def test_a_leader_whose_disk_is_slow_hands_over_and_says_why(cluster: Cluster) -> None:
    if because := fsync_faults.unavailable_reason():
        pytest.skip(because)
    leader = await cluster.leader()
    change, mark = "delay_enter=300000", "(DELAYED)"
    slow = fsync_faults.SyncFault(
        "sync_slow", (leader,), unseats=True, change=change, mark=mark, seconds=0
    )
    # The fault only needs to list the processes of a node.
    await slow.begin(cast("ClusterUnderTest", SimpleNamespace(processes=cluster.members)))
    name = cluster.name("slow")
    # On a busy machine its disk may have been slow before, or it was emptied.
    since = str((await cluster.status(fresh="true"))["time_ms"])
    told: dict[str, Any] = {}

    async def hands_over() -> bool | None:
        nonlocal told
        # A disk that nothing is written to is not slow.
        await cluster.accepted("nothing", cluster.name(f"{name}."))
        asked = {"kind": "watchdog", "subject": leader, "since": since, "fresh": "true"}
        page = await cluster.read("cluster/changes", **asked)
        told = next((one for one in page["items"] if "leadership" in one["text"]), {})
        leads_still = await cluster.leader() == leader
        if not told and not leads_still:
            # Another election came first.
            await cluster.post("/api/v1/cluster/transfer", {"to": leader})
        return (bool(told) and not leads_still) or None

    try:
        await poll_until(hands_over, what=f"{leader} to say so and to hand over", within_s=240)
    finally:
        await slow.detach()
    assert "its disk syncs averaged" in told["reason"]


async def test_any_voter_returns_the_log_and_diagnostics_of_each_voter(cluster):
    voters = set((await cluster.status())["voters"])
    logs = []
    for voter in voters:
        diagnostics = await cluster.read(f"nodes/{voter}/diagnostics", at="n1")
        assert diagnostics["checkup"]["links"].keys() == voters - {voter}
        log = (await cluster.read(f"nodes/{voter}/log", at="n1", limit="2"))["items"]
        assert len(log) == 2
        assert log not in logs
        logs.append(log)
