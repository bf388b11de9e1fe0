"""A failed file runs again after its process is fixed, and `why` explains a failing request."""

import json
from pathlib import Path

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.ports import free_port

pytestmark = pytest.mark.asyncio(loop_scope="session")

ENVIRONMENT = "rerun"
LOAD = """molecule: 2
process: reload
owner: tests@example.com
trigger:
  type: file.watch
  connection: drop
  pattern: "*.csv"
  stable_for: 100ms
  every: 100ms
  after: {completed: {move: done/}, failed: {move: failed/}}
steps: [{id: convert, type: map, to: {n: EXPRESSION}, on_error: fail_document}]
"""
CALL = """molecule: 2
process: unreachable
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: get, type: http.request, connection: crm, path: /, retry: {max: 99, first: 200ms, cap: 1s}}
"""


async def deploy(cluster: Cluster, folder: Path, expression: str, *, trigger: str = "on") -> None:
    closed_port = free_port()
    environment = {
        "environment": ENVIRONMENT,
        "connections": {
            "drop": {"root": str(folder)},
            "crm": {"base_url": f"http://127.0.0.1:{closed_port}"},
        },
        "triggers": {"reload": trigger},
    }
    files = {
        "processes/reload.yaml": LOAD.replace("EXPRESSION", expression),
        "processes/unreachable.yaml": CALL,
        "connections/drop.yaml": "connection: drop\nconnector: file\n",
        "connections/crm.yaml": "connection: crm\nconnector: http\n",
        f"environments/{ENVIRONMENT}.yaml": json.dumps(environment),
    }
    await cluster.deployed(files, ENVIRONMENT)


async def test_a_failed_file_is_rerun_once_on_the_fixed_version(
    cluster: Cluster, tmp_path: Path
) -> None:
    file = tmp_path / "a.csv"

    async def deliver(*, into: str) -> list[dict]:
        (tmp_path / into / file.name).unlink(missing_ok=True)
        # The stored input exceeds the limit on request bodies.
        file.with_suffix(".part").write_text("name,pad\nx,\n" + f"1,{'p' * 9000}\n" * 1000)
        file.with_suffix(".part").rename(file)

        async def is_moved() -> bool | None:
            return (tmp_path / into / file.name).exists() or None

        await poll_until(is_moved, what=f"the file in {into}", within_s=120)
        return (await cluster.read("executions", process="reload", fresh="true"))["items"]

    await deploy(cluster, tmp_path, "$number(name)")
    (failed,) = await deliver(into="failed")
    assert "1 document failed in step convert: to.n: $number" in failed["error"]

    await deploy(cluster, tmp_path, "name")
    rerun, _ = await deliver(into="done")
    assert (rerun["state"], rerun["origin"]) == ("COMPLETED", failed["id"])
    assert len(await deliver(into="done")) == 2

    retry = await cluster.post(f"/api/v1/executions/{failed['id']}/retry", {})
    assert (await cluster.ended(retry.json()["execution"]))["state"] == "COMPLETED"

    # The last records of the file are a batch.
    assert (await cluster.read(f"executions/{failed['id']}/documents"))["total"] == 1001
    edit = {"documents": {"1000": {"name": "last"}}, "repeat": True}
    edited = await cluster.post(
        f"/api/v1/executions/{retry.json()['execution']}/retry-edited", edit
    )
    await cluster.ended(execution := edited.json()["execution"])
    documents = (await cluster.read(f"executions/{execution}/result"))["documents"]
    assert [one["value"]["n"] for one in documents] == ["x", *["1"] * 999, "last"]
    await deploy(cluster, tmp_path, "name", trigger="off")


async def test_why_names_the_request_that_keeps_failing(cluster: Cluster, tmp_path: Path) -> None:
    await deploy(cluster, tmp_path, "name", trigger="off")
    body = {"process": "unreachable", "environment": ENVIRONMENT, "input": {}}
    execution = (await cluster.post("/api/v1/executions", body)).json()["execution"]

    async def failing_request() -> dict | None:
        answers = (await cluster.read(f"executions/{execution}/why", fresh="true"))["answers"]
        return next((answer for answer in answers if answer["question"] == "request"), None)

    answer = await poll_until(failing_request, what="an answer about the request", within_s=120)
    await cluster.post(f"/api/v1/executions/{execution}/cancel", {})
    assert answer["text"].startswith("step get on connection crm failed")
    assert "(connection_failed); next retry at 2" in answer["text"]
