"""Nodes without a vote: they work like every node, and their work moves when they die."""

import json
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from tests.adapters.gateway.collector import Collector, Taken
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.processes import ENVIRONMENT
from tests.cluster.recorder import Hold
from tests.fakes.metric_values import promtool_findings

pytestmark = pytest.mark.asyncio(loop_scope="session")

WORK = 24


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def collector() -> AsyncIterator[Collector]:
    """Where all nodes send their spans."""
    with pytest.MonkeyPatch.context() as environ:
        async with Collector() as made:
            environ.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", made.url)
            yield made


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def mixed(
    collector: Collector, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[Cluster]:
    """One voter and two worker nodes."""
    assert collector.url
    folder: Path = tmp_path_factory.mktemp("mixed")
    async with Cluster(folder, nodes=1, worker_nodes=2) as made:
        yield made


async def held_by_both(mixed: Cluster, prefix: str, hold: Hold) -> dict[str, str]:
    """Work that stands at the target, some of it on each worker node; the node of each execution.

    One that was silent for a moment gets nothing new, so more is submitted then.
    """
    nodes: dict[str, str] = {}
    while not {"n2", "n3"} <= set(nodes.values()):
        names = [f"{prefix}.{len(nodes) + number}" for number in range(WORK)]
        executions = [*nodes, *await mixed.accepted_many("once", names)]
        await hold.reached(len(executions))
        nodes = {each: (await mixed.show(each))["node"] for each in executions}
    return nodes


async def test_worker_nodes_take_work_and_have_no_vote(mixed: Cluster) -> None:
    status = await mixed.status()
    assert status["voters"] == ["n1"]
    assert {node["id"]: node["voter"] for node in status["nodes"]} == {
        "n1": True,
        "n2": False,
        "n3": False,
    }
    name = mixed.name("shared")
    with mixed.recorder.hold(f"{name}.") as hold:
        executions = await held_by_both(mixed, name, hold)
    await mixed.all_completed(list(executions))
    assert set(mixed.recorder.counts(name).values()) == {1}
    assert not (mixed.place("n2").data / "generations").exists()


async def test_the_metrics_of_the_leader_have_what_was_done_on_nodes_without_a_port(
    mixed: Cluster,
) -> None:
    name = mixed.name("measured")
    names = [f"{name}.{number}" for number in range(WORK)]
    await mixed.all_completed(await mixed.accepted_many("nothing", names))
    told: dict[tuple[str, ...], float] = {}
    documents = ("molecule_documents_total", *sorted(("completed", "nothing", ENVIRONMENT)))

    async def look() -> str | None:
        nonlocal told
        text = (await mixed.get("/metrics", at="n1")).text
        told = {(one.name, *sorted(one.labels.values())): one.value for one in _samples(text)}
        return text if told.get(documents) == WORK else None

    text = await wait_for(look, "all documents", 120, lambda: told.get(documents))
    assert told["molecule_raft_is_leader",] == 1
    assert told["molecule_raft_voters", "up"] == 1
    assert told["molecule_node_resident_memory_bytes", "worker"] > 0
    assert promtool_findings(text.encode()) == ""


def _samples(text: str) -> Iterator[Sample]:
    for family in text_string_to_metric_families(text):
        yield from family.samples


async def test_an_execution_is_followed_from_its_call_to_the_logs_of_its_worker(
    mixed: Cluster, collector: Collector
) -> None:
    """By one id: spans, and the steps that a person asked to see."""
    path = "/api/v1/processes/once/log-level"
    await retry_until_success(
        lambda: mixed.post(path, {"level": "debug", "for_ms": 600_000, "reason": "slow"})
    )
    lines: list[dict[str, Any]] = []

    async def look() -> dict[str, Any] | None:
        """Workers hear of the level with a heartbeat."""
        nonlocal lines
        execution = await mixed.accepted("once", mixed.name("seen"))
        assert (await mixed.ended(execution))["state"] == "COMPLETED"
        lines = [
            json.loads(line)
            for node in NODES
            for line in mixed.log(node).splitlines()
            if execution in line
        ]
        return next((line for line in lines if line["msg"] == "step_ran"), None)

    result = await wait_for(look, "a line of a step", 120, lambda: lines)
    assert (result["level"], result["process"], result["step"]) == ("debug", "once", "tell")

    def spans() -> dict[str, Taken]:
        return {span.name: span for span in collector.spans if span.trace == result["trace_id"]}

    async def all_are_there() -> dict[str, Taken] | None:
        names = {"POST /api/v1/executions", "once", "tell", "http.request"}
        return spans() if names <= set(spans()) else None

    found = await wait_for(all_are_there, "the spans of its trace", 120, spans)
    assert found["once"].parent == found["POST /api/v1/executions"].span
    assert found["once"].span == found["tell"].parent == found["http.request"].parent
    assert found["once"].told["molecule.execution"] == result["execution"]
    assert found["tell"].told["molecule.node"] == result["node"]


async def test_an_execution_that_no_worker_had_is_in_the_traces_too(
    mixed: Cluster, collector: Collector
) -> None:
    await mixed.post("/api/v1/processes/nothing/pause", {})
    idle = await mixed.accepted("nothing", mixed.name("idle"))
    await mixed.post(f"/api/v1/executions/{idle}/cancel", {"reason": "enough"})
    await mixed.post("/api/v1/processes/nothing/resume", {})

    async def its_end() -> bool | None:
        ends = {one.told["molecule.execution"]: one for one in collector.named("nothing")}
        return (idle in ends and ends[idle].told["molecule.state"] == "CANCELLED") or None

    await wait_for(its_end, "the span of what no worker had", 120, lambda: collector.spans)


async def test_metrics_name_traces_that_the_collector_has(
    mixed: Cluster, collector: Collector
) -> None:
    async with mixed.local.client() as client:
        accepted = {"accept": "application/openmetrics-text"}
        metrics = (await client.get(f"{mixed.place('n1').url}/metrics", headers=accepted)).text
    named: set[str] = set()
    for name in ("execution", "step", "http_request"):
        found_there = re.findall(rf'molecule_{name}_duration_.* # {{trace_id="(.*?)"}}', metrics)
        assert found_there, name
        named.update(found_there)

    async def all_are_recorded() -> bool | None:
        """Spans take half a second."""
        return named <= {span.trace for span in collector.spans} or None

    await wait_for(all_are_recorded, "the traces that metrics name", 120, lambda: named)


async def test_large_documents_go_through_the_voters(mixed: Cluster) -> None:
    name = mixed.name("large")
    executions = [
        await mixed.accepted("nothing", f"{name}.{number}", text="x" * 60_000)
        for number in range(9)
    ]
    await mixed.all_completed(executions)


async def test_a_worker_node_dies_and_its_work_goes_on_elsewhere(mixed: Cluster) -> None:
    name = mixed.name("dies")
    with mixed.recorder.hold(f"{name}.") as hold:
        executions = await held_by_both(mixed, name, hold)
        await mixed.kill("n2")
        for execution, node in executions.items():
            if node == "n2":
                await mixed.leaves(execution, "n2")
    await mixed.all_completed(list(executions))
    assert set(mixed.recorder.counts(name).values()) == {1}
    await mixed.start("n2")
    await mixed.conserved()


HEAD = "molecule: 2\nowner: tests@example.com\ntrigger: {type: manual}\n"
STARTING = {
    "processes/starts.yaml": f"{HEAD}process: starts\n"
    "steps: [{id: start, type: dispatch, process: started, wait: true}]\n",
    "processes/started.yaml": f"{HEAD}process: started\n"
    "options: {track: {name: name}}\nsteps: [{id: note, type: log, message: ran}]\n",
    "environments/starting.yaml": "environment: starting\n",
}


async def test_an_execution_on_a_worker_node_can_start_other_executions(mixed: Cluster) -> None:
    await mixed.deployed(STARTING, "starting")
    name = mixed.name("starts")
    names = [f"{name}.{number}" for number in range(WORK)]
    executions = await mixed.accepted_many("starts", names)
    await mixed.all_completed(executions)
    lines = [line for execution in executions for line in await mixed.timeline(execution)]
    asked = {line["node"] for line in lines if line["kind"] == "waiting"}
    assert asked & {"n2", "n3"}, "one of them asked a voter"
    for each in names:
        found = await mixed.get("/api/v1/executions", process="started", **{"track.name": each})
        assert [one["state"] for one in found.json()["items"]] == ["COMPLETED"]
