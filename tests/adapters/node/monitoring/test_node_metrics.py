"""The metrics of a leader and of a voter, moved by what happens to a real state."""

import asyncio
from collections.abc import Mapping
from unittest.mock import Mock

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.state.records.repair import RepairRecord
from molecule.config import Limits
from molecule.model.encoding import trace_context
from molecule.model.errors import DiskFailed, MoleculeError, StorageFull
from molecule.model.naming.ids import ExecutionId, NodeId
from molecule.node.access.payloads.declared_queues import DeclaredNames
from molecule.node.monitoring import recent_failures
from molecule.node.monitoring.cluster_metrics import ClusterMetricsCollector
from molecule.node.monitoring.node_metrics import NodeMetricsCollector, NodeSample
from molecule.raft.model.configuration import Configuration
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, OneNode
from tests.fakes.metric_values import figure

S = 1_000
ANNA = c.Actor(kind="user", name="anna")


class Watched:
    """One node whose measures are taken; of its three voters one is silent."""

    def __init__(self, node: OneNode) -> None:
        self.node = node
        self.leads = True
        self.hears_leader = True
        self.throttled: dict[tuple[str, str], float] = {}
        self.heard = p.TriggersReply()
        self.told: list[w.ToWorker] = []
        self.metrics = NodeMetrics(software="1", limits=Limits())
        self.measures = NodeMetricsCollector(
            replica=node.replica,
            metrics=self.metrics,
            leads=lambda: self.leads,
            slots=4,
            seen=lambda: NodeSample(
                held=1, missing_documents=2, journal_bytes=3, hears_leader=self.hears_leader
            ),
            throttled=lambda: self.throttled,
            send_to_worker=self.told.append,
        )
        self.cluster = ClusterMetricsCollector(
            state=lambda: node.state,
            now_ms=node.now_ms,
            metrics=self.metrics,
            leads=lambda: self.leads,
            group=self,
            dead_letters=node.store,
            triggers=lambda: self.heard,
            declared_queues=self.declared_queues,
        )

    configuration = Configuration.initial(("n1", "n2", "n3"))

    async def declared_queues(self) -> DeclaredNames:
        return DeclaredNames(("parcels",), ("hub",))

    def voters_alive(self) -> tuple[str, ...]:
        return ("n1", "n2")

    def lags(self) -> Mapping[str, int]:
        return {"n2": 4}

    def figure(self, name: str, **labels: str) -> float | None:
        if "process" in labels:
            labels.setdefault("environment", ENVIRONMENT)
        return figure(self.metrics.registry, name, **labels)

    async def dies(self, node: str, *, life: str, silent_ms: int = 0) -> None:
        """A node is lost and comes back as another life."""
        known = self.node.state.nodes[NodeId(node)]
        await self.node.commit_command(
            expire_node=c.ExpireNode(
                epoch=self.node.state.epoch,
                node=node,
                incarnation=known.incarnation,
                silent_for_ms=silent_ms,
            )
        )
        await self.node.commit_command(
            register_node=c.RegisterNode(node=node, life=life, slots=4, voter=True)
        )


@pytest.fixture
def watched(node: OneNode) -> Watched:
    return Watched(node)


async def test_a_bug_in_a_command_is_logged_with_its_traceback(
    watched: Watched, monkeypatch: pytest.MonkeyPatch
) -> None:
    bug, log = KeyError("bug"), Mock()
    monkeypatch.setattr("molecule.cluster.commands.dispatch", Mock(side_effect=bug))
    monkeypatch.setattr("molecule.node.monitoring.node_metrics._log", log)

    await watched.node.commit_command(drain_node=c.DrainNode(node="n1"))

    log.error.assert_called_once_with(
        "apply_failed", exc_info=bug, kind="drain_node", error=repr(bug)
    )


async def test_an_execution_is_counted_from_its_acceptance_to_its_end(watched: Watched) -> None:
    node = watched.node
    await node.submit("e1")
    node.at_ms += 2 * S
    await watched.cluster.update()
    assert watched.figure("executions_active", state="PENDING") == 1
    assert watched.figure("pending_oldest_seconds", process="orders") == 2
    token = await node.start("e2")
    node.at_ms += 3 * S
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e2", token=token, state="COMPLETED")
    )
    orders = {"process": "orders"}
    assert watched.figure("accepted_total", **orders) == 2
    assert watched.figure("execution_queue_seconds_count", **orders) == 1
    assert watched.figure("execution_duration_seconds_sum", **orders) == 3
    assert watched.figure("executions_total", **orders, state="COMPLETED") == 1
    assert watched.figure("assignments_total", outcome="COMPLETED") == 1
    assert watched.figure("reassignments_total", reason="wait") is None


async def test_a_worker_is_notified_when_a_traced_execution_ends_unassigned(
    watched: Watched,
) -> None:
    node, came = watched.node, trace_context.execution_context("caller")
    watched.metrics.trace_of = lambda _execution, came: came[3:35]
    token = await node.start("e1", trace=came.packed)
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="COMPLETED")
    )
    for name, trace in (("e2", came.packed), ("e3", b"")):
        await node.submit(name, trace=trace)
        await node.commit_command(cancel_execution=c.CancelExecution(execution=name, actor=ANNA))
    (result,) = watched.told
    ended = result.ended
    assert (ended.execution, ended.state, ended.trace) == ("e2", "CANCELLED", came.packed)
    assert ended.ended_at_ms == node.state.time_ms


async def test_a_lost_node_tells_how_long_its_work_stood_still(watched: Watched) -> None:
    node = watched.node
    token = await node.start("e1")
    await watched.dies("n1", life="2", silent_ms=3 * S)
    node.at_ms += 1 * S
    again = c.AssignExecution(
        epoch=node.state.epoch,
        execution="e1",
        node="n1",
        incarnation=node.state.nodes[NodeId("n1")].incarnation,
    )
    await node.commit_command(assign_execution=again)
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e1", token=token, state="COMPLETED")
    )
    assert watched.figure("reassignments_total", reason="lease_expired") == 1
    assert watched.figure("assignments_total", outcome="lost") == 1
    assert watched.figure("failover_seconds_sum") == 4
    assert watched.figure("stale_commands_rejected_total") == 1


async def test_reassignment_after_a_later_wait_is_not_counted_as_a_second_failover(
    watched: Watched,
) -> None:
    node = watched.node
    await node.start("e1")
    await watched.dies("n1", life="2", silent_ms=3 * S)
    for _ in range(2):
        again = c.AssignExecution(
            epoch=node.state.epoch,
            execution="e1",
            node="n1",
            incarnation=node.state.nodes[NodeId("n1")].incarnation,
        )
        token = getattr(await node.commit_command(assign_execution=again), "value", 0)
        wait = c.EndAttempt(execution="e1", token=token, state="WAITING", until_released=True)
        await node.commit_command(end_attempt=wait)
        node.at_ms += 60 * S
        progress = node.state.executions[ExecutionId("e1")].progress
        assert progress is not None
        number = progress.wait_number
        release = c.ReleaseExecution(epoch=node.state.epoch, execution="e1", wait_number=number)
        await node.commit_command(release_execution=release)
    assert watched.figure("failover_seconds_count") == 1
    assert watched.figure("failover_seconds_sum") == 3


async def test_waits_doubts_and_queues_are_measured_with_their_age(watched: Watched) -> None:
    node = watched.node
    token = await node.start("e1")
    wait = c.EndAttempt(execution="e1", token=token, state="WAITING", wait_ms=S, reason="timer")
    await node.commit_command(end_attempt=wait)
    token = await node.start("e2")
    intent = c.Intent(effect_key="k", step="tell", effect="once", timeout_ms=S)
    await node.commit_command(
        record_intents=c.RecordIntents(execution="e2", token=token, intents=[intent])
    )
    await node.commit_command(
        end_attempt=c.EndAttempt(execution="e2", token=token, state="IN_DOUBT")
    )
    token = await node.start("e3")
    put = c.PutItem(execution="e3", token=token, effect_key="f", queue="parcels", value="1")
    await node.commit_command(put_item=put)
    for name in ("ann", "bob"):
        put.effect_key = put.queue = name
        await node.commit_command(put_item=put)
    node.at_ms += 5 * S
    await node.submit("e4")
    await watched.cluster.update()
    assert watched.figure("waiting", process="orders", reason="timer") == 1
    assert watched.figure("effects_in_doubt", process="orders") == 1
    assert watched.figure("effects_in_doubt_oldest_seconds", process="orders") == 5
    queue = {"environment": ENVIRONMENT, "queue": "parcels"}
    assert watched.figure("queue_depth", **queue) == 1
    assert watched.figure("queue_depth", environment=ENVIRONMENT, queue="_undeclared") == 2
    assert watched.figure("queue_oldest_seconds", **queue) == 5
    assert watched.figure("raft_voters", state="up") == 2
    assert watched.figure("raft_voters", state="down") == 1
    assert watched.figure("raft_replica_lag_entries", peer="n2") == 4


async def test_an_outbox_shows_its_waiting_and_missing_events(watched: Watched) -> None:
    node, target = watched.node, {"site": "hub", "environment": "prod", "process": "orders"}
    policy = c.AccessChange(
        kind="site_events_policy", name="send", value=b'{"send_to":["*"],"environments":["*"]}'
    )
    await node.commit_command(change_access=c.ChangeAccess(changes=[policy]))
    token = await node.start("e1")
    for effect in "abc":
        send = c.SendSiteEvent(execution="e1", token=token, effect_key=effect, value="1", **target)
        await node.commit_command(send_site_event=send)
    (queue,) = node.state.item_queues.values()
    for missing, item in enumerate(list(queue.items.values())[:2]):
        event = site_event_streams.decode_outgoing(item)
        receipt = {"stream": event.stream, "through": event.number, "missing": missing}
        acknowledge = c.AcknowledgeSiteEvents(sender_environment=ENVIRONMENT, **target, **receipt)
        await node.commit_command(acknowledge_site_events=acknowledge)
    node.at_ms += 5 * S
    await watched.cluster.update()
    labels = {"environment": ENVIRONMENT, "site": "hub"}
    assert watched.figure("site_outbox_events", **labels) == 1
    assert watched.figure("site_outbox_oldest_seconds", **labels) == 5
    assert watched.figure("site_outbox_fill_ratio", **labels) == 0
    assert watched.figure("site_outbox_missing_events", **labels) == 1


async def test_the_keyed_store_shows_how_full_it_is(watched: Watched) -> None:
    keyed = watched.node.state.keyed
    keyed.keys_max = 4
    keyed.put("space", b"key", b"value")
    await watched.cluster.update()
    assert watched.figure("keyed_store_keys") == 1
    assert watched.figure("keyed_store_fill_ratio") == 0.25


async def test_lists_that_a_step_collects_are_one_queue_however_many_keys_there_are(
    watched: Watched,
) -> None:
    """Else they use up the names that queues may have, and carry what documents say."""
    node = watched.node
    for key in ("ann", "bob", "cid"):
        token = await node.start(key)
        result = c.CollectDocument(
            execution=key,
            token=token,
            effect_key="k",
            step="gather",
            key=key,
            document="1",
            timeout_ms=60 * S,
        )
        await node.commit_command(collect_document=result)
    node.at_ms += 5 * S
    await watched.cluster.update()
    queue = {"environment": ENVIRONMENT, "queue": "collect:orders/gather"}
    assert watched.figure("queue_depth", **queue) == 3
    assert watched.figure("queue_oldest_seconds", **queue) == 5


async def test_an_execution_whose_workers_die_is_shown_in_quarantine(watched: Watched) -> None:
    node = watched.node
    await node.deploy("poison", crash_budget=1)
    token = await node.start("e1", process="poison")
    held = c.ReportWorkerDeath.Held(execution="e1", token=token, running_step="eat", alone=True)
    await node.commit_command(
        report_worker_death=c.ReportWorkerDeath(node="n1", worker="w1", held=[held])
    )
    await watched.cluster.update()
    assert watched.figure("quarantined", process="poison") == 1
    assert watched.figure("reassignments_total", reason="worker_died") == 1


@pytest.mark.parametrize("error", [StorageFull, DiskFailed], ids=["full", "files"])
async def test_dead_letters_that_a_disk_lets_nobody_count_now_end_no_node(
    watched: Watched, monkeypatch: pytest.MonkeyPatch, error: type[MoleculeError]
) -> None:
    async def full(_settled: object) -> None:
        raise error("no room to sort in, or too many files are open")

    monkeypatch.setattr(watched.node.store, "unresolved_dead_letters", full)
    await watched.cluster.count_dead_letters()
    await watched.cluster.update()
    assert watched.figure("dead_letters", process="orders", cause="data") is None


async def test_open_dead_letters_are_counted_by_their_cause(watched: Watched) -> None:
    node = watched.node
    token = await node.start("e1")
    letters = [
        c.DeadLetter(document=f"0.{number}", step="tell", error_class=cause)
        for number, cause in enumerate(("data", "data", "limit"))
    ]
    end = c.EndAttempt(execution="e1", token=token, state="COMPLETED", dead_letters=letters)
    await node.commit_command(end_attempt=end)
    settled = c.LetterRef(
        id=f"{node.state.index}.0",
        environment=ENVIRONMENT,
        process="orders",
        execution="e1",
        seen_index=node.state.index,
    )
    await node.commit_command(discard_letter=c.DiscardLetter(letter=settled))
    node.at_ms += 7 * S
    flushed = asyncio.ensure_future(anext(node.replica.flush_loop()))
    await asyncio.sleep(0)
    await node.submit("e2")
    await flushed
    await watched.cluster.count_dead_letters()
    await watched.cluster.update()
    assert watched.figure("dead_letters_stored_total", process="orders") == 3
    assert watched.figure("dead_letters", process="orders", cause="data") == 1
    assert watched.figure("dead_letters", process="orders", cause="limit") == 1
    assert watched.figure("dead_letters_oldest_seconds", process="orders") == 7
    assert watched.figure("raft_snapshot_index") == node.state.index
    assert watched.figure("raft_snapshot_seconds_count") == 1
    for number in (1, 2):
        assert watched.figure("dead_letters_recent", process="orders") == 1
        settled.id = f"{settled.seen_index}.{number}"
        await node.commit_command(discard_letter=c.DiscardLetter(letter=settled))
        await watched.cluster.count_dead_letters()
        await watched.cluster.update()
    assert not watched.figure("dead_letters_recent", process="orders")


async def test_a_leader_that_starts_again_does_not_count_former_waits_anew(node: OneNode) -> None:
    gate = c.GatePolicy(connection="desk", failures=1, within_ms=60 * S, open_ms=60 * S)
    await node.deploy("asking", gates=[gate])
    (known,) = node.state.connections.values()
    known.waited_ms = 90 * S
    again, desk = Watched(node), {"environment": ENVIRONMENT, "connection": "desk"}
    again.measures.update()
    assert again.figure("connection_throttled_seconds_total", **desk) == 0
    known.waited_ms += 2 * S
    again.measures.update()
    assert again.figure("connection_throttled_seconds_total", **desk) == 2


async def test_gates_of_connections_are_measured(watched: Watched) -> None:
    gate = c.GatePolicy(connection="desk", failures=1, within_ms=60 * S, open_ms=60 * S)
    await watched.node.deploy("asking", gates=[gate])
    failed = c.RecordCalls(environment=ENVIRONMENT, connection="desk", failures=1)
    watched.throttled[ENVIRONMENT, "desk"] = 1.5
    watched.measures.update()
    desk = {"environment": ENVIRONMENT, "connection": "desk"}
    assert watched.figure("connection_breaker_state", **desk) == 0
    assert watched.figure("connection_throttled_seconds_total", **desk) == 1.5
    pause = c.SteerConnection(environment=ENVIRONMENT, connection="desk", lever="pause")
    await watched.node.commit_command(steer_connection=pause)
    watched.measures.update()
    assert watched.figure("connection_breaker_state", **desk) == 0, "a pause is no fault"
    pause.lever = "resume"
    await watched.node.commit_command(steer_connection=pause)
    await watched.node.commit_command(record_calls=failed)
    watched.measures.update()
    assert watched.figure("connection_breaker_state", **desk) == 2
    assert watched.figure("connection_failing", **desk) == 1
    watched.leads = False
    watched.measures.update()
    assert watched.figure("connection_breaker_state", **desk) is None


async def test_event_loop_lag_is_measured_continuously(watched: Watched) -> None:
    running = asyncio.create_task(watched.measures.run())

    async def has_looked() -> bool | None:
        return (watched.figure("loop_lag_seconds_count") or 0) > 0 or None

    await poll_until(has_looked, what="a look at the loop", within_s=120)
    running.cancel()
    assert watched.figure("loop_stall_seconds_count") == watched.figure("loop_lag_seconds_count")


async def test_a_voter_whose_leader_fell_silent_says_so_before_another_leads(
    watched: Watched,
) -> None:
    watched.metrics.raft.role_changed(3, "n2")
    watched.measures.update()
    heard = watched.figure("raft_has_leader")
    watched.hears_leader = False
    watched.measures.update()

    assert (heard, watched.figure("raft_has_leader")) == (1, 0)


async def test_a_voter_that_does_not_lead_tells_of_itself_alone(watched: Watched) -> None:
    await watched.node.submit("e1")
    await watched.cluster.update()
    watched.leads = False
    await watched.node.submit("e2")
    await watched.cluster.update()
    await watched.cluster.count_dead_letters()
    watched.measures.update()
    assert watched.figure("accepted_total", process="orders") == 1
    assert watched.figure("executions_active", state="PENDING") is None
    assert watched.figure("raft_voters", state="up") is None
    assert watched.figure("node_slots", state="free") == 3
    assert watched.figure("storage_documents_missing") == 2
    assert watched.figure("raft_journal_bytes") == 3
    assert watched.figure("raft_applied_index") == watched.node.state.index
    assert (watched.figure("raft_lease_margin_seconds") or 0) < 0


async def test_counters_start_at_zero_on_a_follower_and_after_a_restart(watched: Watched) -> None:
    watched.leads = False
    await watched.node.deploy("nightly")
    watched.measures.update()
    for voter in (watched, Watched(watched.node)):
        assert voter.figure("executions_total", process="nightly", state="FAILED") == 0
        assert voter.figure("dead_letters_stored_total", process="nightly") == 0


async def test_the_last_failure_is_reported_by_a_follower_and_after_a_restart(
    watched: Watched,
) -> None:
    node, watched.leads = watched.node, False
    for name, state in (("e1", "FAILED"), ("e2", "FAILED"), ("e3", "COMPLETED")):
        token = await node.start(name)
        node.at_ms += S
        await node.commit_command(
            end_attempt=c.EndAttempt(execution=name, token=token, state=state)
        )
    restarted = Watched(node)
    await recent_failures.load(restarted.metrics, node.store, page_size_max=10)
    for voter in (watched, restarted):
        failed_s = voter.figure("execution_last_failure_timestamp_seconds", process="orders")
        assert failed_s == (node.at_ms - S) / S
    for closed, open_ms in (("e3", node.at_ms - S), ("e2", node.at_ms - 2 * S), ("e1", 0)):
        node.state.repairs[closed] = RepairRecord(ENVIRONMENT, "orders", is_closed=True)
        for voter in (watched, restarted):
            await recent_failures.publish_open(
                voter.metrics, node.store, node.state, page_size_max=10
            )
            assert (
                voter.figure("execution_open_failure_timestamp_seconds", process="orders")
                == open_ms / S
            )
            assert (
                voter.figure("execution_last_failure_timestamp_seconds", process="orders")
                == failed_s
            )


async def test_a_deleted_process_loses_its_series(watched: Watched) -> None:
    await watched.node.deploy("old")
    assert watched.figure("accepted_total", process="old") == 0
    await watched.node.commit_command(
        delete_process=c.DeleteProcess(environment=ENVIRONMENT, process="old")
    )
    for _ in range(120):
        watched.measures.update()
    assert b'process="old"' not in watched.metrics.render()
    assert watched.figure("accepted_total", process="orders") == 0
