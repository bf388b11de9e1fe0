"""Dry runs on a real node list their effects and leave no trace."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import orjson
import pytest

from molecule.access.grants import Right
from molecule.access.policy import ADMIN
from molecule.config import Limits
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.effect import ErrorClass
from molecule.model.errors import Forbidden, InvalidInput, StepError, Unavailable
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.node.submission.submitter import Submitter
from molecule.node.volatile.dry_runs import DryRuns
from molecule.node.volatile.history_recorder import VolatileRecorder
from molecule.node.volatile.local_runner import VolatileHost
from molecule.node.workers.request_handler import WorkerStateReader
from molecule.rehearsal import dry_run
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.services import node_requests
from molecule.worker.steps.step_executor import StepExecutor
from tests.adapters.node.access.callers import user
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import PACKAGE, OneNode, one_node
from tests.fakes import target as fake_target
from tests.fakes.executions import a_process
from tests.fakes.node_side import HeldLease, OnePackage, _TargetClient
from tests.fakes.target import Target

READS_AND_TELLS = """
steps:
  - {id: read, type: target.read}
  - {id: tell, type: target.tell}
  - {id: put, type: target.put, output: {into: stored}}
"""


class Node:
    """A real node, and a worker that runs its dry runs in this process."""

    def __init__(self, node: OneNode) -> None:
        self.node = node
        self.gateway = GatewayFixture(node)
        self.target = Target()
        self.process: RunnableProcess = a_process(READS_AND_TELLS)
        self.processing = StepExecutor()
        self.lease = HeldLease()
        self.steered: dict[str, bool] = {}
        self.asked = WorkerStateReader(lambda: node.state, self._nothing_is_behind)
        metrics = NodeMetrics(software="1", limits=node.limits).volatile
        self.records = VolatileRecorder(
            node="n1", forwarder=node.forwarder, metrics=metrics, limits=node.limits
        )
        submits = Submitter(
            node="n1",
            state=lambda: node.state,
            forwarder=node.forwarder,
            payloads=node.payloads,
            ask_worker=node.ask_worker,
            limits=node.limits,
        )
        host = VolatileHost(
            node="n1",
            links=self,
            lease_until_us=lambda: boottime_us() + 3_600_000_000,
            is_draining=lambda: False,
            want_worker=lambda: None,
            limits=node.limits,
        )
        self.dry_runs = DryRuns(
            node="n1",
            state=lambda: node.state,
            submitter=submits,
            host=host,
            records=self.records,
            cluster_time_ms=node.now_ms,
        )

    async def run(self, *documents: Any, **fields: Any) -> dict[str, Any]:
        given = {"documents": list(documents), **fields}
        return dict(await self.dry_runs.run(ADMIN, "orders", given, wait_ms=30_000))

    # ---- the links to workers, and the worker

    def least_busy(self) -> Node:
        return self

    async def wait_for_worker(self) -> Node:
        return self

    async def request(self, request: w.WorkerRequest, _on_more: object) -> w.WorkerReply:
        packages = OnePackage(self.process, self.target)
        limits, registry = Limits(), fake_target.registry()
        services = Services(
            self,
            self.lease,
            ClusterClock(),
            packages,
            self.processing,
            limits,
            settle_ms=10,
            overrides=self.steered,
        )
        return await node_requests.handle_request(
            request,
            packages,
            registry,
            limits,
            dry_run=lambda order: dry_run.run(order, services, registry),
        )

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """What the worker says to its node; a word for the log would fail the test."""
        assert message.WhichOneof("kind") == "row_get", message
        row = await self.asked.row(message.row_get)
        return w.CallAnswer(done=True, content=b"" if row is None else orjson.dumps(row))

    async def _nothing_is_behind(self) -> None:
        return


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    async with one_node(tmp_path) as real:
        made = Node(real)
        yield made
        made.processing.close()


async def test_a_dry_run_performs_reads_and_only_lists_effects(node: Node) -> None:
    result = await node.run({"n": 1})
    assert (node.target.reads, node.target.received) == (1, [])
    assert result["state"] == "COMPLETED"
    assert [(one["step"], one["effect"], one["sent"]) for one in result["effects"]] == [
        ("tell", "once", {"n": 1, "seen": 1}),
        ("put", "idempotent", {"n": 1, "seen": 1}),
    ]
    assert result["documents"] == [{"n": 1, "seen": 1, "stored": {}}]
    assert result["assumed"] == ["put"]


async def test_the_log_has_a_record_of_it_and_nothing_else(node: Node) -> None:
    before = node.node.state.index
    result = await node.run({"n": 1})
    assert node.node.state.index == before
    await node.records.flush()
    assert node.node.state.index == before + 1
    assert not node.node.state.executions

    (row,) = (await node.gateway.read("executions"))["items"]
    assert (row["id"], row["durability"]) == (result["execution"], "dry run")
    lines = (await node.gateway.read("timeline", result["execution"]))["items"]
    assert [line["facts"].get("step") for line in lines] == ["read", "tell", "put", None]
    assert lines[-1]["facts"]["dry_run"] is True
    assert lines[-1]["facts"]["effects_not_sent"] == 2
    why = await node.gateway.read("why", result["execution"])
    assert "this execution was a dry run" in why["answers"][0]["text"]


async def test_a_dry_run_works_on_copies_of_the_real_tables(node: Node) -> None:
    await node.gateway.act("table_put", "test/stock/A1", value={"left": 5}, unique={"ean": "9"})
    node.process = a_process("""
steps:
  - {id: had, type: table.get, table: stock, key: ean, by: ean, output: {into: had}}
  - {id: take, type: table.put, table: stock, key: '"A1"', value: {left: 4}, unique: {ean: ean}}
  - {id: has, type: table.get, table: stock, key: '"A1"', output: {into: has}}
  - {id: double, type: table.put, table: stock, key: '"B1"', value: {}, unique: {ean: ean}}
""")
    result = await node.run({"ean": "9"})
    assert result["error"]["code"] == "table_taken"
    assert [one["step"] for one in result["effects"]] == ["take"]
    row = await node.gateway.read("row", "test/stock/A1")
    assert (row["value"], row["unique"]) == ({"left": 5}, {"ean": "9"})


async def test_nothing_is_claimed_started_or_asked_of_people(node: Node) -> None:
    node.process = a_process("""
steps:
  - {id: new, type: dedup, key: n}
  - {id: sure, type: approval, show: {n: n}, on_reject: stop}
  - {id: more, type: dispatch, process: orders, wait: true, output: {into: more}}
  - {id: rest, type: wait, for: 2d}
""")
    for _ in range(2):
        result = await node.run({"n": 1})
        assert (result["state"], result["error"]) == ("COMPLETED", None)
        assert result["documents"][0]["decision"]["choice"] == "approve"
        assert [one["step"] for one in result["effects"]] == ["new", "more"]
        assert result["assumed"] == ["more", "sure"]
    state = node.node.state
    assert (state.executions, state.claims, state.key_tables) == ({}, {}, {})


async def test_answers_are_given_as_in_cases(node: Node) -> None:
    node.process = a_process("""
steps:
  - {id: tell, type: target.tell, output: {into: told}, retry: {max: 1, first: 1h}}
""")
    result = await node.run(
        {"n": 1}, answers={"tell": [{"error": "transient.definite"}, {"id": 7}]}
    )
    assert result["documents"] == [{"n": 1, "told": {"id": 7}}]
    assert (result["assumed"], len(result["effects"])) == ([], 1)
    with pytest.raises(InvalidInput, match="has no step tel"):
        await node.run({"n": 1}, answers={"tel": []})
    assert node.target.received == []


async def test_an_effect_in_doubt_is_asked_about_and_never_sent(node: Node) -> None:
    node.process = a_process("""
steps:
  - id: tell
    type: target.tell
    verify:
      steps: [{id: ask, type: target.ask, of: tell}]
      done_if: count > 0
      not_done_if: count = 0
""")
    answers = {"tell": [{"error": "transient.unknown"}, {}]}
    result = await node.run({"n": 1}, answers=answers)
    assert (result["state"], node.target.received) == ("COMPLETED", [])


async def test_a_step_in_a_guard_is_not_called(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(StepNode, "guard", GatePolicy("guard:g", rate_limit=1, rate_per_ms=1_000))
    with pytest.raises(
        InvalidInput, match="its guard has a circuit breaker, rate limit or `concurrency`"
    ):
        await node.run({"n": 1})
    assert node.target.reads == 0


async def test_a_connection_with_a_rate_is_not_called(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    gate = GatePolicy("shop", rate_limit=1, rate_per_ms=1_000)
    monkeypatch.setattr(OpenedProcess, "gate", lambda *_: gate)
    with pytest.raises(InvalidInput, match="has a circuit breaker, rate limit or `concurrency`"):
        await node.run({"n": 1})
    assert node.target.reads == 0
    result = await node.run({"n": 1}, answers={"read": {"n": 2}})
    assert result["effects"][0]["sent"] == {"n": 2}


async def test_a_connection_whose_calls_a_person_holds_back_is_not_called(node: Node) -> None:
    environment = node.process.environment.name
    node.steered[f"{environment}/None"] = True  # the fake target is called without a connection
    with pytest.raises(InvalidInput, match="an operator has paused all calls"):
        await node.run({"n": 1})
    assert node.target.reads == 0


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (OSError("postgresql://ann:hunter2-and-more@db refused"), "open"),
        (StepError("hunter2-and-more", error_class=ErrorClass.DATA, error_code="odd"), "odd"),
    ],
)
async def test_a_connection_that_cannot_be_opened_fails_as_in_an_execution_and_tells_no_secret(
    node: Node, monkeypatch: pytest.MonkeyPatch, error: Exception, code: str
) -> None:
    async def refuse(opened: OpenedProcess, _connection: str | None) -> None:
        opened.credentials.redactor.learn("db", "hunter2-and-more")
        raise error

    monkeypatch.setattr(_TargetClient, "client", refuse)
    retry = "retry: {max: 0}, on_error: dead_letter"
    for more in ("retry: {max: 0}", retry):
        node.process = a_process(f"steps: [{{id: read, type: target.read, {more}}}]")
        result = await node.run({"n": "hunter2-and-more"})
        assert "hunter2" not in str(result)
        found = result["error"] or result["dead_letters"][0]
        assert found["code"] == code


async def test_a_dry_run_without_a_lease_is_refused_before_any_request(node: Node) -> None:
    node.lease.is_over = True
    with pytest.raises(Unavailable, match="lease"):
        await node.run({"n": 1})
    assert node.target.reads == 0


async def test_rows_that_are_given_stand_for_the_real_ones(node: Node) -> None:
    await node.gateway.act("table_put", "test/stock/A1", value={"left": 5})
    node.process = a_process("steps: [{id: had, type: table.get, table: stock, key: n}]")
    assert (await node.run({"n": "A1"}))["documents"] == [{"left": 5}]
    given = {"stock": {"A1": {"left": 0}}}
    assert (await node.run({"n": "A1"}, tables=given))["documents"] == [{"left": 0}]


async def test_a_dry_run_of_a_version_that_the_environment_never_had_needs_apply(node: Node):
    stored = c.PutVersion(process="orders", version="abcdef", package=c.Payload(inline=PACKAGE))
    await node.node.commit_command(put_version=stored)
    tester = user("viewer", "*", "*", Right(("process.dry_run",)))
    fields = {"documents": [{}], "version": "abcdef"}
    with pytest.raises(Forbidden, match=r"process\.apply for process orders"):
        await node.dry_runs.run(tester, "orders", fields, wait_ms=30_000)
    report = await node.dry_runs.run(user("designer"), "orders", fields, wait_ms=30_000)
    assert report["version"] == "abcdef"
