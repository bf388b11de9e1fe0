"""Undeploying, missing extras, copied data directories and a lost majority, on real nodes."""

import asyncio
import json
import os
import shutil
import signal
import sys

import pytest
import yaml

from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.ports import free_ports

HEAD = "molecule: 2\nprocess: "
LOG = "steps: [{id: note, type: log, message: ran}]\n"
HIDE_REDIS = "import sys\nsys.modules['redis'] = None\n"


async def molecule(cluster, *arguments):
    """Run a command, and return its exit code and everything that it printed."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", *map(str, arguments)),
        env={**os.environ, "MOLECULE_CONTEXT": str(cluster.local.files.folder / "context.json")},
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        start_new_session=True,
    )
    try:
        async with asyncio.timeout(120):
            printed, _ = await process.communicate()
    finally:
        if process.returncode is None:
            os.killpg(process.pid, signal.SIGKILL)
    return process.returncode, printed.decode()


def write(folder, files):
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)


async def node_view(cluster, node):
    return next(
        item for item in (await cluster.status(fresh="true"))["nodes"] if item["id"] == node
    )


async def assert_copy_is_shut_out(cluster, node):
    original = cluster.local.node(node)
    before = await node_view(cluster, node)
    copy = original.folder.with_name(f"{node}-copy")
    cluster.freeze(node)
    shutil.copytree(original.folder, copy)
    cluster.thaw(node)
    settings = yaml.safe_load(original.config.read_text())
    rpc, http = (f"127.0.0.1:{port}" for port in free_ports(2))
    settings |= {"rpc_listen": rpc, "http": http}
    write(copy, {"config.yaml": yaml.safe_dump(settings)})

    code, printed = await molecule(cluster, "serve", "--config", copy / "config.yaml")
    assert code == 78, printed
    assert f"another process is already running as node {node}" in printed
    after = await node_view(cluster, node)
    assert (after["up"], after["incarnation"]) == (True, before["incarnation"])
    assert after["duplicate_location"].endswith(str(copy / "data"))


async def test_deleting_and_pruning_processes(cluster: Cluster, tmp_path):
    files = {
        "environments/gone.yaml": "environment: gone\ntriggers: {hook: on}\n",
        "processes/kept.yaml": f"{HEAD}kept\n{LOG}",
        "processes/hook.yaml": f"{HEAD}hook\ntrigger: {{type: http.listen, path: /hook}}\n{LOG}",
        "processes/callee.yaml": f"{HEAD}callee\n{LOG}",
        "processes/caller.yaml": f"{HEAD}caller\n"
        "steps: [{id: start, type: dispatch, process: callee, wait: true}]\n",
    }
    await cluster.deployed(files, "gone")
    await retry_until_success(lambda: cluster.post("/api/v1/processes/caller/pause", {}))
    accepted = await cluster.accepted("caller", "gone-1")

    refused = await cluster.get("/api/v1/processes/callee/delete-plan")
    assert (refused.status_code, refused.json()["caller"]) == (409, "caller")
    code, printed = await molecule(cluster, "process", "delete", "hook", "--yes")
    assert (code, "POST /in/gone/hook stops responding" in printed) == (0, True), printed
    assert (await cluster.post("/in/gone/hook", {})).status_code == 404
    exported = (await cluster.read("environments/gone/files", fresh="true"))["files"]
    plan = await cluster.post("/api/v1/apply/plan", {"files": exported}, environment="gone")
    assert (len(exported), plan.json()["changes"]) == (4, False)

    write(tmp_path, {"environments/gone.yaml": "environment: gone\n"})
    write(tmp_path, {"processes/kept.yaml": files["processes/kept.yaml"]})
    prune = ("apply", "-f", tmp_path, "--environment", "gone", "--prune")
    code, printed = await molecule(cluster, *prune)
    assert (code, "1 unfinished execution will stay paused" in printed) == (2, True), printed
    assert (await molecule(cluster, *prune, "--yes"))[0] == 0
    listed = await cluster.read("processes", environment="gone", fresh="true")
    assert [item["process"] for item in listed["items"]] == ["kept"]
    refused = await cluster.submit("caller", "gone-2")
    assert (refused.status_code, "was deleted" in refused.text) == (404, True)
    assert await cluster.accepted("caller", "gone-1") == accepted

    await retry_until_success(lambda: cluster.post("/api/v1/processes/caller/resume", {}))
    await cluster.all_completed([accepted])
    await cluster.deployed(files, "gone")
    await cluster.all_completed([await cluster.accepted("caller", "gone-2")])


async def test_a_resend_through_another_node_keeps_a_later_deployment(cluster: Cluster):
    def files(message):
        return {
            "environments/resent.yaml": "environment: resent\n",
            "processes/note.yaml": f"{HEAD}note\n{LOG.replace('ran', message)}",
        }

    async def apply(message, node):
        body, headers = {"files": files(message)}, {"molecule-command-id": message}
        response = await retry_until_success(
            lambda: cluster.post(
                "/api/v1/apply", body, at=node, headers=headers, environment="resent"
            )
        )
        return response.json()

    leader, follower = await cluster.leader(), await cluster.follower()
    await apply("mine", leader)
    (theirs,) = (await apply("theirs", leader))["processes"]
    (warning,) = (await apply("mine", follower))["warnings"]
    assert "another change has followed it" in warning
    (active,) = (await cluster.read("processes", environment="resent", fresh="true"))["items"]
    assert active["version"] == theirs["version"]


async def test_a_node_without_a_majority_refuses_only_new_submissions_definitely(cluster: Cluster):
    survivor = await cluster.follower()
    known = cluster.name("known")
    await cluster.ended(await cluster.accepted("nothing", known, at=survivor), at=survivor)
    await cluster.kill(*(node.id for node in cluster.local.files.nodes if node.id != survivor))

    async def is_alone():
        links = (await cluster.read("checkup", at=survivor))["links"]
        return not any(links.values()) or None

    await wait_for(is_alone, "the links to close", 60, lambda: None)
    new = (await cluster.submit("nothing", cluster.name("new"), at=survivor)).json()
    assert (new["status"], new["code"], new["definite"]) == (503, "no_leader", True)
    assert "was not forwarded" in new["detail"]
    repeated = await cluster.submit("nothing", known, at=survivor, wait="1s")
    assert repeated.json()["definite"] is False


async def test_copies_are_shut_out_and_work_goes_to_the_node_with_the_extra(
    tmp_path, monkeypatch: pytest.MonkeyPatch
):
    write(tmp_path, {"plain/sitecustomize.py": HIDE_REDIS})
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "plain"))
    files = {
        "environments/extras.yaml": "environment: extras\n"
        "connections: {cache: {url: 'rediss://127.0.0.1:1'}}\n",
        "connections/cache.yaml": "connection: cache\nconnector: redis\n",
        "processes/cached.yaml": f"{HEAD}cached\n"
        "steps: [{id: send, type: redis.publish, connection: cache, stream: s, when: 'false'}]\n",
    }
    async with Cluster(tmp_path, nodes=1, worker_nodes=1) as cluster:
        voter, worker = (node.id for node in cluster.local.files.nodes)
        refused = await cluster.post("/api/v1/apply", {"files": files}, environment="extras")
        assert "pip install 'PATH[redis]'" in refused.json()["detail"]

        monkeypatch.delenv("PYTHONPATH")
        await cluster.kill(worker)
        await cluster.start(worker)

        async def has_extra():
            return "redis" in (await node_view(cluster, worker))["installed"] or None

        await wait_for(has_extra, "the restarted node to register", 120, lambda: None)
        await cluster.deployed(files, "extras")
        execution = await cluster.accepted("cached", "first")
        await cluster.all_completed([execution])
        assert {row["node"] for row in await cluster.timeline(execution)} - {""} == {worker}

        await assert_copy_is_shut_out(cluster, worker)
        await assert_copy_is_shut_out(cluster, voter)
        _, printed = await molecule(cluster, "doctor", "--no-targets", "-o", "json")
        findings = [item for item in json.loads(printed)["items"] if "shut out" in item["told"]]
        assert sorted(item["about"] for item in findings) == sorted([voter, worker])

        await cluster.stop(worker)
        why = await cluster.read(f"executions/{await cluster.accepted('cached', 'second')}/why")
        assert "no available node has the `redis` extra" in json.dumps(why)
