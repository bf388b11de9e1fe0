"""Built-in alerts, from the metrics of all voters to notifications and acknowledgements."""

import asyncio
import threading
from collections.abc import Callable, Sequence
from typing import Any

import pytest

from molecule.cluster.handlers.administration import alert_commands
from molecule.cluster.handlers.administration.alert_commands import SILENCE_MS_MAX
from molecule.config import Limits
from molecule.model.alerting.notifications import Notification
from molecule.model.errors import InvalidInput, NotFound, OutcomeUnknown, Unavailable, WrongState
from molecule.model.operations.alerts import GET_ALERT, LIST_ALERTS
from molecule.node.monitoring import alert_evaluator
from molecule.node.monitoring.alert_evaluator import AlertEvaluator
from molecule.node.monitoring.node_metrics import NodeMetricsCollector, NodeSample
from molecule.node.replication.proposer import GroupResult
from molecule.scheduler.gate_releases import plan_releases
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.telemetry.metrics.trigger_metrics import TriggerSample
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, WITHIN_S, OneNode


class Voter:
    """What looks at the alerts on one voter; all of them share the state of `node`."""

    def __init__(self, node: OneNode, name: str, *, leads: bool) -> None:
        self.node, self.leads = node, leads
        self.metrics = NodeMetrics(software="0.2.0", limits=Limits())
        self.metrics.raft.role_changed(1, "n1")
        self.told: list[Notification] = []
        self.gateway_ends: dict[str, int] = {}
        self.fails: Callable[[], None] = lambda: None
        self.looks = AlertEvaluator(
            public_url="https://n1:7443",
            node=name,
            registry=self.metrics.registry,
            state=lambda: node.state,
            now_ms=node.now_ms,
            epoch=lambda: node.state.epoch if self.leads else None,
            propose=lambda commands: node.forwarder.propose_with_retry(commands, within_s=WITHIN_S),
            notify=self.tell,
            now_us=lambda: node.at_ms * 1000,
            gateway_restarts=lambda: self.gateway_ends,
        )

    async def tell(self, notice: Notification) -> None:
        self.fails()
        self.told.append(notice)

    async def look(self, *others: Voter, times: int = 1, every_ms: int = 10_000) -> None:
        for _ in range(times):
            self.node.at_ms += every_ms
            for other in others:
                await other.looks.evaluate()
                beat = p.Heartbeat(readings=other.looks.readings())
                self.looks.receive_readings(other.looks._node, beat)
            await self.looks.evaluate()

    def heard(self, name: str) -> list[tuple[str, str]]:
        return [(one.state, one.severity) for one in self.told if one.name == name]


def gap() -> None:
    raise Unavailable("the route is down")


async def test_an_alert_measured_by_another_voter_fires_and_resolves_once(node: OneNode) -> None:
    leader, other = Voter(node, "n1", leads=True), Voter(node, "n2", leads=False)
    other.metrics.conservation_gap.set(2)
    await leader.look(other, times=20)
    assert leader.heard("ConservationGap") == [("firing", "page")]
    (notice,) = [one for one in leader.told if one.name == "ConservationGap"]
    assert notice.runbook == "https://n1:7443/docs/runbooks/ConservationGap.md"
    other.metrics.conservation_gap.set(0)
    await leader.look(other, times=10)
    assert leader.heard("ConservationGap") == [("firing", "page"), ("resolved", "page")]
    first, last = (one for one in leader.told if one.name == "ConservationGap")
    assert first.id == last.id


async def test_gateways_that_died_again_and_again_are_told_of_any_node(node: OneNode) -> None:
    leader, other = Voter(node, "n1", leads=True), Voter(node, "n2", leads=False)
    await leader.look(other, times=10)
    other.gateway_ends = {"SIGKILL": 2}
    await leader.look(other, times=10)
    assert leader.heard("GatewayRestarts") == []
    other.gateway_ends = {"SIGKILL": 2, "exit code 1": 1}
    await leader.look(other)
    assert leader.heard("GatewayRestarts") == [("firing", "ticket")]


async def test_a_voter_that_is_gone_is_not_judged_by_its_last_words(node: OneNode) -> None:
    leader, other = Voter(node, "n1", leads=True), Voter(node, "n2", leads=False)
    other.metrics.conservation_gap.set(2)
    await leader.look(other)
    await leader.look(times=20)
    assert leader.heard("ConservationGap") == []


async def test_a_new_leader_sends_only_alerts_that_were_not_yet_sent(node: OneNode) -> None:
    first, second = Voter(node, "n1", leads=True), Voter(node, "n2", leads=False)
    for voter in (first, second):
        voter.metrics.conservation_gap.set(2)
    await first.look(second, times=20)
    assert first.heard("ConservationGap") == [("firing", "page")]
    first.leads, second.leads = False, True
    await second.look(first, times=20)
    assert second.told == []

    second.fails = gap
    second.metrics.clock_offsets({"n3": 9_000})
    await second.look(first, times=20)
    assert second.told == []
    first.leads, second.leads = True, False
    first.metrics.clock_offsets({"n3": 9_000})
    await first.look(second)
    assert first.heard("ClockOffset") == [("firing", "page")]


async def test_a_node_that_has_just_started_is_not_behind_with_its_snapshot(node: OneNode) -> None:
    leader = Voter(node, "n1", leads=True)
    node.state.index += 1_000_000
    measures = NodeMetricsCollector(
        replica=node.replica,
        metrics=leader.metrics,
        leads=lambda: True,
        slots=1,
        seen=NodeSample,
        throttled=dict,
    )
    measures.update()
    node.state.index -= 1_000_000
    await leader.look(times=90)
    assert leader.heard("SnapshotStale") == []


async def test_an_alert_over_the_firing_limit_writes_nothing_to_the_log(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = Voter(node, "n1", leads=True)
    leader.metrics.conservation_gap.set(2)
    monkeypatch.setattr(alert_commands, "FIRING_MAX", 0)
    index = node.state.index
    await leader.look(times=20)
    assert node.state.index == index
    monkeypatch.undo()
    await leader.look()
    assert leader.heard("ConservationGap") == [("firing", "page")]


async def test_a_silenced_or_acknowledged_alert_is_listed_but_not_sent(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
    leader = Voter(node, "n1", leads=True)
    silence = await gateway.act("alert_silence", "*", for_ms=600_000, reason="we move")
    leader.metrics.conservation_gap.set(2)
    await leader.look(times=20)
    page = await gateway.service._queries.read(LIST_ALERTS, "", {})
    shown = {one["name"]: one for one in page["items"]}
    assert shown["ConservationGap"]["silent_until_ms"] == silence["until_ms"]
    assert [one["reason"] for one in page["silences"]] == ["we move"]
    assert leader.told == []

    await gateway.act("alert_acknowledge", "ConservationGap", reason="mine")
    await gateway.act("alert_unsilence", silence["id"])
    await leader.look()
    assert leader.heard("ConservationGap") == []
    shown_now = await gateway.service._queries.read(GET_ALERT, "ConservationGap", {})
    assert shown_now["acknowledged"]["reason"] == "mine"
    assert shown_now["first"]


async def test_a_test_goes_the_whole_way(gateway: GatewayFixture) -> None:
    leader = Voter(gateway.node, "n1", leads=True)
    tried = await gateway.act("alert_test", "", severity="page", reason="hello")
    await leader.look(times=8)
    assert leader.heard("Test") == [("firing", "page"), ("resolved", "page")]
    assert leader.told[0].title == "hello"
    with pytest.raises(WrongState):
        await gateway.act("alert_acknowledge", tried["id"])


async def test_invalid_silences_and_acknowledgements_are_refused(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound, match="valid names"):
        await gateway.act("alert_silence", "NoLeade", for_ms=1)
    with pytest.raises(NotFound):
        await gateway.act("alert_acknowledge", "NoLeader")
    with pytest.raises(NotFound):
        await gateway.act("alert_unsilence", "x")
    with pytest.raises(InvalidInput, match="30 days"):
        await gateway.act("alert_silence", "NoLeader", for_ms=SILENCE_MS_MAX + 1)


async def test_a_silence_that_was_ended_by_a_try_without_an_answer_is_ended(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    silence = await gateway.act("alert_silence", "*", for_ms=600_000)
    gateway.node.forwarder.leader_changed()
    propose = gateway.node.forwarder.propose
    tries = 0

    async def loses_the_first_answer(commands: Sequence[c.Command]) -> GroupResult:
        nonlocal tries
        tries += 1
        result = await propose(commands)
        if tries == 1:
            raise OutcomeUnknown("the leader changed")
        return result

    monkeypatch.setattr(gateway.node.forwarder, "propose", loses_the_first_answer)
    assert (await gateway.act("alert_unsilence", silence["id"]))["silent"] is False
    assert tries == 2


async def test_alerts_are_evaluated_off_the_event_loop(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Where there are hundreds of processes it takes as long as an election waits."""
    looks, threads = Voter(node, "n1", leads=True).looks, []

    def noted(call: Callable[..., Any]) -> Callable[..., Any]:
        def called(*args: Any, **fields: Any) -> Any:
            threads.append(threading.current_thread())
            return call(*args, **fields)

        return called

    monkeypatch.setattr(looks, "_read_metrics", noted(looks._read_metrics))
    monkeypatch.setattr(looks._alerting, "evaluate", noted(looks._alerting.evaluate))
    await looks.evaluate()
    assert len(threads) == 2
    assert threading.current_thread() not in threads


async def test_an_unknown_label_from_a_newer_voter_does_not_stop_the_evaluator(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It counts voters of a kind that this software does not know."""
    monkeypatch.setattr(alert_evaluator, "_EVERY_S", 0)
    looks, judged = Voter(node, "n1", leads=True).looks, asyncio.Semaphore(0)
    reading = p.Heartbeat.Reading(
        metric="molecule_raft_voters", labels={"state": "watching"}, value=1
    )
    looks.receive_readings("n2", p.Heartbeat(readings=[reading]))
    judge = looks._alerting.evaluate

    def noted(*args: Any, **fields: Any) -> Any:
        loop.call_soon_threadsafe(judged.release)
        return judge(*args, **fields)

    loop = asyncio.get_running_loop()
    monkeypatch.setattr(looks._alerting, "evaluate", noted)
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        running = group.create_task(looks.run())
        for _ in range(2):
            await judged.acquire()
        running.cancel()


async def test_among_many_processes_only_the_failing_one_is_read_and_named(node: OneNode) -> None:
    leader = Voter(node, "n1", leads=True)
    without_processes = len(leader.looks._read_metrics())
    healthy = [TriggerSample("prod", f"p{n}", "running", silent_s=1) for n in range(2_000)]
    leader.metrics.triggers.update([*healthy, TriggerSample("prod", "last", "failing")])
    assert len(leader.looks._read_metrics()) == without_processes + 1
    await leader.look(times=8, every_ms=60_000)
    assert [one.labels["process"] for one in leader.told if "process" in one.labels] == ["last"]


async def test_a_wait_outside_the_breakers_queue_raises_the_same_alert(node: OneNode) -> None:
    leader, awaited = Voter(node, "n1", leads=True), {(ENVIRONMENT, "desk")}
    measures = NodeMetricsCollector(
        replica=node.replica,
        metrics=leader.metrics,
        leads=lambda: True,
        slots=1,
        seen=NodeSample,
        throttled=dict,
        awaited=awaited.copy,
    )
    for expected in (["firing"], ["firing", "resolved"]):
        for _ in range(4 * 6):
            measures.update()
            await leader.look()
        assert [state for state, _ in leader.heard("BreakerOpen")] == expected
        awaited.clear()


async def test_an_outage_raises_an_alert_until_a_probe_succeeds(node: OneNode) -> None:
    leader = Voter(node, "n1", leads=True)
    measures = NodeMetricsCollector(
        replica=node.replica,
        metrics=leader.metrics,
        leads=lambda: True,
        slots=1,
        seen=NodeSample,
        throttled=dict,
    )

    async def alerts_after(minutes: int) -> list[str]:
        for _ in range(minutes * 6):
            await node.commit_command(record_calls=c.RecordCalls(**desk))  # Advances cluster time.
            measures.update()
            await leader.look()
        return [state for state, _ in leader.heard("BreakerOpen")]

    desk: dict[str, Any] = {"environment": ENVIRONMENT, "connection": "desk"}
    token = await node.start("e1")
    await node.commit_command(record_calls=c.RecordCalls(**desk, failures=1, outage=True))
    waiting = c.EndAttempt(
        execution="e1",
        token=token,
        state="WAITING",
        reason="breaker",
        until_released=True,
        gate="desk",
    )
    await node.commit_command(end_attempt=waiting)
    assert await alerts_after(1) == []
    assert await alerts_after(3) == ["firing"]
    (probe,) = plan_releases(node.state, time_ms=node.at_ms, limits=Limits())
    await node.commit_command(release_execution=probe)
    await node.commit_command(record_calls=c.RecordCalls(**desk, succeeded=["e1"]))
    assert await alerts_after(2) == ["firing", "resolved"]
