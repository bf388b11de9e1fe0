"""In a real Prometheus, each alert is quiet, fires during its real fault, and then resolves."""

import asyncio
import json
from pathlib import Path
from typing import Any, Final

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from tests.cluster.cluster import NODES
from tests.cluster.members import ResizableCluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.prometheus import Prometheus, firing, prometheus_for, write_targets

pytestmark = pytest.mark.asyncio(loop_scope="session")

FASTER: Final = 120
"""An hour takes 30 seconds."""
STANDBY_ALERTS: Final = ("StandbyLagging", "EffectsWaitingForStandby", "StandbyProtectionSuspended")
MAP: Final = {"id": "read", "type": "map", "to": {"n": "$number(n)"}}
WATCH: Final = {"type": "odata.watch", "connection": "erp", "every": "500ms"}
TRIGGERS: Final = {
    "denied": {**WATCH, "entity_set": "Denied"},
    "stuck": {**WATCH, "entity_set": "Stuck"},
    "hourly": {**WATCH, "entity_set": "Stuck", "every": "1h"},
    "partner": {"type": "manual"},
    "ticks": {"type": "schedule", "every": "2s", "missed": "skip", "late_after": "5s"},
}


class Source:
    """An OData service without changes. While broken, it denies one set and hangs on the other."""

    def __init__(self) -> None:
        self.works = asyncio.Event()
        self.works.set()

    async def respond(self, request: web.BaseRequest) -> web.Response:
        if request.path == "/Denied" and not self.works.is_set():
            return web.Response(status=404)
        if request.path == "/Stuck":
            await self.works.wait()
        link = str(request.url.with_query(delta="1"))
        return web.json_response({"value": [], "@odata.deltaLink": link})


async def deploy(
    cluster: ResizableCluster, environment: str, url: str, triggers: dict[str, Any]
) -> None:
    files: dict[str, Any] = {
        "connections/erp": {"connection": "erp", "connector": "odata"},
        f"environments/{environment}": {
            "environment": environment,
            "connections": {"erp": {"base_url": url}},
            "triggers": dict.fromkeys(triggers.keys() - {"partner"}, "on"),
        },
    }
    for name, trigger in {"orders": {"type": "manual"}, **triggers}.items():
        head = {"molecule": 2, "process": name, "owner": "team@example.com"}
        files[f"processes/{name}"] = {**head, "trigger": trigger, "steps": [MAP]}
    if "partner" in triggers:
        files["processes/partner"]["options"] = {"deadline": {"every": "5s"}}
    await cluster.deployed(
        {f"{path}.yaml": json.dumps(body) for path, body in files.items()}, environment
    )


async def post(cluster: ResizableCluster, path: str, **body: Any) -> Any:
    key = cluster.name("key")
    return (
        await retry_until_success(lambda: cluster.post(f"/api/v1/{path}", body, key=key))
    ).json()


async def fail_an_order(cluster: ResizableCluster, environment: str) -> str:
    order = {"process": "orders", "environment": environment, "input": {"n": "one"}}
    return str((await post(cluster, "executions", **order))["execution"])


async def fail_executions(cluster: ResizableCluster, prometheus: Prometheus) -> None:
    failures = 'molecule_executions_total{environment="live", process="orders", state="FAILED"}'
    await prometheus.until(f"count({failures} == 0) == 4")
    assert not await prometheus.query(firing("ExecutionFailed", "ManyExecutionsFailed"))
    await fail_an_order(cluster, "live")
    await prometheus.until(firing("ExecutionFailed", environment="live", process="orders"))
    await prometheus.until(f"increase({failures}[5m]) > 0")
    assert not await prometheus.query(firing("ManyExecutionsFailed"))

    async def fail_more() -> object:
        await asyncio.gather(*(fail_an_order(cluster, "live") for _ in range(4)))
        return await prometheus.query(firing("ManyExecutionsFailed", environment="live")) or None

    await wait_for(fail_more, "ManyExecutionsFailed", 120, lambda: "no alert")


async def break_the_source(source: Source, prometheus: Prometheus) -> None:
    succeeded = 'molecule_trigger_last_success_timestamp_seconds{process=~"denied|stuck|hourly"}'
    await prometheus.until(f"count({succeeded}) == 3")
    await prometheus.until_quiet("TriggerFailing", "TriggerSilent")
    source.works.clear()
    try:
        await prometheus.until(firing("TriggerSilent", environment="live", process="stuck"))
        await prometheus.until(firing("TriggerFailing", environment="live", process="denied"))
        assert not await prometheus.query(firing("Trigger.*", process="hourly"))
    finally:
        source.works.set()
    await prometheus.until_quiet("TriggerFailing", "TriggerSilent")


async def pause_the_schedule(cluster: ResizableCluster, prometheus: Prometheus) -> None:
    await prometheus.until('molecule_accepted_total{process="ticks"} > 0')
    await prometheus.until_quiet("ScheduleOverdue", "ScheduleMissed")
    await post(cluster, "triggers/live/ticks/pause")
    await prometheus.until(firing("ScheduleOverdue", environment="live", process="ticks"))
    await post(cluster, "triggers/live/ticks/resume")
    await prometheus.until(firing("ScheduleMissed", environment="live", process="ticks"))
    await prometheus.until_quiet("ScheduleOverdue")
    await post(cluster, "triggers/live/ticks/pause")  # A later failover must not skip more runs.


async def send_input(cluster: ResizableCluster, is_sending: asyncio.Event) -> None:
    while await is_sending.wait():
        # The other faults may interrupt a request, and the next one replaces it.
        body = {"process": "partner", "environment": "live", "input": {}}
        await cluster.post("/api/v1/executions", body)
        await asyncio.sleep(1)


async def stop_the_input(is_sending: asyncio.Event, prometheus: Prometheus) -> None:
    await prometheus.until_quiet("ProcessNeverRan")
    is_sending.clear()
    await prometheus.until(firing("ProcessNeverRan", environment="live", process="partner"))
    is_sending.set()


async def protect(cluster: ResizableCluster) -> None:
    async def attempt() -> bool | None:
        return (await cluster.post("/api/v1/standby/protection", {"mode": "on"})).is_success or None

    await wait_for(attempt, "protected mode", 120, lambda: "a refusal")


async def lose_the_standby(cluster: ResizableCluster, prometheus: Prometheus) -> None:
    await protect(cluster)
    await prometheus.until_quiet(*STANDBY_ALERTS)
    await cluster.kill("s1")
    payment = await post(
        cluster, "executions", process="once", environment="test", input={"name": "pay"}
    )
    await prometheus.until(firing("EffectsWaitingForStandby"))
    await prometheus.until(firing("StandbyLagging", replica="s1"))
    await prometheus.until_quiet("QuorumAtRisk")
    assert cluster.recorder.count("pay") == 0
    await post(cluster, "standby/protection", mode="off", force=True)
    await prometheus.until(firing("StandbyProtectionSuspended"))
    await cluster.start("s1")
    await protect(cluster)
    await prometheus.until_quiet(*STANDBY_ALERTS)
    await cluster.all_completed([payment["execution"]])


async def lose_the_leader(cluster: ResizableCluster, prometheus: Prometheus) -> None:
    """The leader dies right after a first failure, which must outlive its metrics."""
    assert not await prometheus.query(firing("ExecutionFailed", environment="staging"))
    await prometheus.until_quiet("QuorumAtRisk")
    leader = await cluster.leader()
    await cluster.ended(await fail_an_order(cluster, "staging"))
    await cluster.kill(leader)
    await prometheus.until(f"up == 0 and on () {firing('ExecutionFailed', environment='staging')}")
    await prometheus.until(firing("QuorumAtRisk"))
    await cluster.becomes_lost(leader)
    assert (await cluster.leave(leader, dead=True)).is_success
    none_down = 'max(max_over_time(molecule_raft_voters{state="down"}[4s])) == 0'
    await prometheus.until(f"{firing('QuorumAtRisk')} and on () {none_down}")
    await cluster.join("n4", at=next(node for node in NODES if node != leader))
    write_targets(cluster)
    await prometheus.until_quiet("QuorumAtRisk")


async def test_alerts_fire_during_their_faults_and_resolve_afterwards(tmp_path: Path) -> None:
    source, is_sending = Source(), asyncio.Event()
    is_sending.set()
    async with RawTestServer(source.respond) as server, ResizableCluster(tmp_path) as cluster:
        await cluster.join("s1", at="n1", location="dc2")
        async with (
            prometheus_for(cluster, faster=FASTER) as prometheus,
            asyncio.TaskGroup() as tasks,
        ):
            await deploy(cluster, "staging", str(server.make_url("")), {})
            await deploy(cluster, "live", str(server.make_url("")), TRIGGERS)
            sender = tasks.create_task(send_input(cluster, is_sending))
            await fail_executions(cluster, prometheus)
            async with asyncio.TaskGroup() as faults:
                faults.create_task(break_the_source(source, prometheus))
                faults.create_task(pause_the_schedule(cluster, prometheus))
                faults.create_task(stop_the_input(is_sending, prometheus))
                faults.create_task(lose_the_standby(cluster, prometheus))
            await lose_the_leader(cluster, prometheus)
            await prometheus.until_quiet(
                "ExecutionFailed", "ManyExecutionsFailed", "ScheduleMissed"
            )
            await prometheus.until_quiet("ProcessNeverRan")
            sender.cancel()
