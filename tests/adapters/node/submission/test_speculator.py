"""A pure process that runs before its commit is indistinguishable from one that runs after it."""

import asyncio
import contextlib
import hashlib
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import orjson
import pytest

from molecule.api.http.submissions import result_to_json
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.records.quota import QUOTA_KIND
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import MoleculeError, Unavailable
from molecule.model.naming.ids import DocumentId, ExecutionId
from molecule.model.operations.executions import EXPLAIN_EXECUTION, GET_EXECUTION, GET_TIMELINE
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.leader import assignment_messages
from molecule.node.monitoring.node_metrics import NodeMetricsCollector, NodeSample
from molecule.node.submission import submitter
from molecule.node.submission.speculator import Speculator
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import speculative_runs
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests
from molecule.worker.steps.step_executor import StepExecutor
from tests.adapters.node.gateway_fixture import ADMIN, GatewayFixture, query_dispatcher
from tests.adapters.node.one_node import ENVIRONMENT, OneNode, one_node
from tests.fakes.metric_values import figure
from tests.fakes.node_side import HeldLease
from tests.simulation.whole import processes
from tests.unit.node.agent.test_core import an_agent

MAP = "steps: [{id: a, type: map, to: {n: n + 1, id: $execution.id, at: $execution.started}}]"
FAILS_ON_ZERO = "steps: [{id: a, type: decision, if: n = 0, then: [{id: b, type: raise, code: X}]}]"
LISTENER = "trigger: {type: http.listen, method: POST, path: /p, auth: none}\n"
SUBSCRIBER = f"molecule: 2\nprocess: next\ntrigger: {{type: process, process: p}}\n{MAP}"
TIMINGS = re.compile(rb'"(duration_us|started_at_ms|index|number|log_index)":\d+')


class Node:
    """A one-node cluster whose worker runs the real engine in this process."""

    def __init__(self, node: OneNode, group: asyncio.TaskGroup, *, speculates: bool) -> None:
        self.node, self._group = node, group
        self.worker = "w1"
        self.files: dict[str, bytes] = {}
        self.runs: list[str] = []
        self.during_run: Callable[[], Awaitable[object]] | None = None
        self.is_live = False
        """Whether any execution has entered the live state."""
        lease = HeldLease()
        lease.until_us = 1
        cache = ProcessCache(processes.registry(), node.limits)
        self.services = Services(
            self, lease, ClusterClock(), cache, StepExecutor(), node.limits, settle_ms=10
        )
        self.agent: Any = SimpleNamespace(
            core=SimpleNamespace(
                pool=an_agent().pool,
                lease_until_us=2**62,
                incarnation=1,
                draining=SimpleNamespace(is_on=False),
            )
        )
        speculator = Speculator(
            node="n1",
            state=lambda: node.state,
            agent=self.agent,
            least_busy=lambda: self,
            limits=node.limits,
            on_run=self._record_run,
        )
        self.service = GatewayFixture(node, speculator.run if speculates else None).service
        self.metrics = NodeMetrics(software="1", limits=node.limits)
        NodeMetricsCollector(
            replica=node.replica,
            metrics=self.metrics,
            leads=lambda: True,
            slots=4,
            seen=NodeSample,
            throttled=dict,
        )
        node.replica.add_listener(self._start_assigned)

    def _record_run(self, outcome: str) -> None:
        self.runs.append(outcome)
        self.metrics.volatile.speculated(outcome)

    async def deploy(self, text: str, settings: str = "") -> None:
        trigger = "" if "trigger:" in text else "trigger: {type: manual}\n"
        files = {
            **self.files,
            "processes/p.yaml": f"molecule: 2\nprocess: p\n{trigger}{text}".encode(),
            "processes/next.yaml": SUBSCRIBER.encode(),
            "environments/test.yaml": f"environment: test\n{settings}".encode(),
        }
        result = packages.build(files, ENVIRONMENT, processes.registry(), self.node.limits)
        assert not result.findings
        built, commit = node_requests._build_reply(result), self.node.commit_command
        content = built.environment_settings
        self.services.packages.put(f"environment:{ENVIRONMENT}", content)
        await commit(
            put_environment=c.PutEnvironment(
                environment=ENVIRONMENT,
                settings=c.Payload(inline=content),
                digest=hashlib.sha256(content).hexdigest(),
            )
        )
        for one in built.versions:
            self.services.packages.put(one.version, one.package)
            name, package = {"process": one.process, "version": one.version}, one.package
            await commit(
                put_version=c.PutVersion(
                    **name, options=one.options, package=c.Payload(inline=package)
                )
            )
            await commit(
                activate_version=c.ActivateVersion(**name, environment=ENVIRONMENT, trigger_on=True)
            )

    async def submit(self, n: int = 1, *, key: str = "k", **fields: Any) -> d.SubmitResult:
        content = payload.encode_documents([Document(DocumentId("0"), {"n": n})])
        request = d.SubmitRequest(
            credentials=ADMIN,
            environment=ENVIRONMENT,
            process="p",
            submissions=[d.Submission(idempotency_key=key, input=content)],
            **{"wait_ms": 30_000, **fields},
        )
        return (await self.service.submit(request, 60.0)).results[0]

    async def speculate(self, request: w.WorkerRequest) -> w.WorkerReply:
        return await speculative_runs.run(request.speculate, self.services)

    async def request(self, request: w.WorkerRequest) -> w.WorkerReply:
        reply = await self.speculate(request)
        action, self.during_run = self.during_run, None
        if action is not None:
            await action()
        return reply

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        if message.HasField("document_put"):
            stored = await self.node.payloads.payload(message.document_put.content)
            return w.CallAnswer(done=True, reference=stored.stored)
        await self.node.forwarder.propose(message.word.commands)
        return w.CallAnswer(done=True)

    def _start_assigned(self, result: EntryResult) -> None:
        for transition in result.changes.transitions:
            self.is_live |= transition.execution in self.node.state.executions
            if transition.target is ExecutionState.ASSIGNED:
                self._group.create_task(self._run(transition.execution))

    async def _run(self, name: ExecutionId) -> None:
        state = self.node.state
        rows: Any = {(name, "input"): await self.node.store.payload(name, "input")}
        await self.attempt(assignment_messages.run_message(state, rows, state.executions[name]))

    async def attempt(self, order: w.RunExecution) -> None:
        await ExecutionRunner(order, self.services).run()

    async def observe(self, name: str) -> dict[str, Any]:
        """Return everything that the execution has left behind, except for durations."""
        state, queries = self.node.state, query_dispatcher(self.node)
        reads = (GET_EXECUTION, GET_TIMELINE, EXPLAIN_EXECUTION)
        views = [await queries.read(operation, name, {}) for operation in reads]
        lines = self.metrics.render(MetricsFormat("text")).decode().splitlines()
        counts = self.services.metrics.tally.take() or w.Measured()
        return {
            "views": orjson.loads(TIMINGS.sub(rb'"\1":0', orjson.dumps(views))),
            "payloads": [
                await self.node.store.payload(name, slot) for slot in ("input", "result", "answer")
            ],
            "ended": [ended._replace(serial=0) for ended in state.ended.values()],
            "counters": (state.keys, state.totals, state.counts, state.shares, state.usage),
            "tokens": (state.token_last, state.turn),
            "events": [
                item.value for queue in state.item_queues.values() for item in queue.items.values()
            ],
            "violations": state_checks.violations(state),
            "metrics": [line for line in lines if re.match("molecule_(exec|assign|queue)", line)],
            "worker_metrics": {(one.metric, *one.labels) for one in counts.series},
        }


@contextlib.asynccontextmanager
async def started(
    folder: Path, text: str, settings: str = "", *, speculates: bool = True, **limits: int
) -> AsyncIterator[Node]:
    folder = folder / str(speculates)
    folder.mkdir()
    limits.setdefault("speculative_run_ms_max", 30_000)
    async with one_node(folder, Limits(**limits)) as cluster, asyncio.TaskGroup() as group:
        node = Node(cluster, group, speculates=speculates)
        await node.deploy(text, settings)
        yield node
    node.services.step_executor.close()


@pytest.mark.parametrize(
    ("text", "settings", "outcome"),
    [
        (MAP, "", "completed"),
        (
            "steps: [{id: a, type: log, message: hi}, {id: b, type: filter, if: n > 5}]",
            "",
            "completed",
        ),
        (LISTENER + "steps: [{id: a, type: respond, status: 201}]", "", "completed"),
        ("steps: [{id: a, type: raise, code: X}]", "", "abandoned"),
        (
            "steps: [{id: a, type: map, to: {n: $error('x')}, on_error: dead_letter}]",
            "",
            "abandoned",
        ),
        ("steps: [{id: a, type: map, to: {n: \"$pad('', 17000)\"}}]", "", "abandoned"),
        (MAP, "record_documents: true", "abandoned"),
    ],
    ids=["map", "no output", "listener", "failure", "dead letter", "large output", "recording"],
)
async def test_both_paths_leave_the_same_execution(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, settings: str, outcome: str
) -> None:
    monkeypatch.setattr(submitter, "new_execution_id", lambda _: "e1")
    fields = {"listener": "POST /p"} if LISTENER in text else {}
    seen = []
    for speculates in (False, True):
        async with started(tmp_path, text, settings, speculates=speculates) as node:
            first, repeated = await node.submit(**fields), await node.submit(**fields)
            seen.append({"replies": (first, repeated), **await node.observe("e1")})

    assert seen[0] == seen[1]
    assert seen[1]["events"]
    assert seen[1]["metrics"]
    assert not seen[1]["violations"]
    assert node.runs == [outcome]
    assert figure(node.metrics.registry, "speculative_runs_total", outcome=outcome) == 1
    assert node.is_live == (outcome == "abandoned")


@pytest.mark.parametrize(
    "text",
    [
        "steps: [{id: a, type: wait, for: 1ms}]",
        "steps: [{id: a, type: foreach, steps: [{id: b, type: queue.put, queue: q}]}]",
        (
            "steps: [{id: a, type: foreach, concurrency: 2, spread: true, "
            "steps: [{id: b, type: stop}]}]"
        ),
        f"options: {{timeout: 1m}}\n{MAP}",
        f"options: {{isolation: process}}\n{MAP}",
        f"options: {{overlap: queue}}\n{MAP}",
    ],
)
async def test_other_processes_never_run_first(tmp_path: Path, text: str) -> None:
    async with started(tmp_path, text) as node:
        node.node.replica._listeners.remove(node._start_assigned)
        assert (await node.submit(wait_ms=1)).state == "ASSIGNED"
        assert not node.runs


async def test_nothing_runs_first_without_a_waiting_caller_or_a_lease(tmp_path: Path) -> None:
    async with started(tmp_path, MAP) as node:
        await node.submit(key="a", wait_ms=0)
        node.agent.core.lease_until_us = 0
        assert (await node.submit(key="b")).state == "COMPLETED"
        assert not node.runs


_QUOTA = c.AccessChange(kind=QUOTA_KIND, name=ENVIRONMENT, value=b'{"rate":1,"rate_per_ms":9000}')


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (
            {"pause_process": c.PauseProcess(environment="test", process="p", paused=True)},
            "PENDING",
        ),
        ({"register_node": c.RegisterNode(node="n1", life="2", slots=4)}, "PENDING"),
        (
            {
                "submit_execution": c.SubmitExecution(
                    execution="queued",
                    idempotency_key="queued",
                    environment="test",
                    process="orders",
                )
            },
            "PENDING",
        ),
        ({"put_environment": c.PutEnvironment(environment="test", digest="new")}, "ASSIGNED"),
        ({"set_maintenance": c.SetMaintenance(mode="refuse")}, "maintenance"),
        ({"delete_process": c.DeleteProcess(environment="test", process="p")}, "not_found"),
    ],
    ids=["pause", "restart", "queued work", "settings", "maintenance", "deletion"],
)
async def test_a_change_during_the_run_discards_the_result(
    tmp_path: Path, change: dict[str, Any], expected: str
) -> None:
    async with started(tmp_path, MAP) as node:
        node.during_run = lambda: node.node.commit_command(**change)
        node.node.replica._listeners.remove(node._start_assigned)
        node.service._pipeline._completions._limits = Limits(wait_ms_max=1)
        try:
            result = await node.submit()
        except MoleculeError as error:
            result = d.SubmitResult(refused_code=error.code)

        assert (result.state or result.refused_code, result.result) == (expected, b"")
        assert node.runs == ["completed"]
        assert not node.node.state.ended


async def test_a_result_counts_against_the_rate_quota(tmp_path: Path) -> None:
    async with started(tmp_path, MAP) as node:
        await node.node.commit_command(change_access=c.ChangeAccess(changes=[_QUOTA]))
        assert (await node.submit(key="a")).state == "COMPLETED"
        assert (await node.submit(key="b")).refused_code == "overloaded"
        assert len(node.node.state.ended) == 1


async def test_a_concurrent_repeat_gets_the_first_result(tmp_path: Path) -> None:
    async with started(tmp_path, MAP) as node:
        winner = []

        async def overtake() -> None:
            winner.append(await node.submit())

        node.during_run = overtake
        loser = await node.submit()

        assert node.runs == ["completed", "completed"]
        assert (loser.execution, loser.result) == (winner[0].execution, winner[0].result)
        assert loser.repeated_key
        assert node.node.state.totals["accepted"] == 1


@pytest.mark.parametrize("is_crash", [True, False])
async def test_a_crashed_or_stuck_worker_leads_to_the_ordinary_path(
    tmp_path: Path, *, is_crash: bool
) -> None:
    async def fail() -> None:
        if is_crash:
            raise Unavailable("the worker exited")
        await asyncio.Event().wait()

    async with started(tmp_path, MAP, speculative_run_ms_max=1) as node:
        node.during_run = fail
        assert (await node.submit()).state == "COMPLETED"
        assert node.runs == ["abandoned"]
        assert node.is_live


async def test_abandoned_runs_back_off_and_recover(tmp_path: Path) -> None:
    async with started(tmp_path, FAILS_ON_ZERO) as node:
        for number in range(19):
            assert (await node.submit(0, key=f"bad{number}")).state == "FAILED"
        assert node.runs == ["abandoned"] * 4  # Each one skips 1, 2, 4 and then 8 submissions.

        assert (await node.submit(1)).state == "COMPLETED"
        assert node.runs[4:] == ["completed"]


async def test_runs_that_are_abandoned_together_count_once(tmp_path: Path) -> None:
    async with started(tmp_path, MAP) as node:
        together, run = asyncio.Barrier(3), node.request

        async def crash(_request: w.WorkerRequest) -> w.WorkerReply:
            await together.wait()
            raise Unavailable("the worker exited")

        node.request = crash
        await asyncio.gather(*(node.submit(key=key) for key in "abc"))
        node.request = run
        for key in "de":
            await node.submit(key=key)

        assert node.runs == ["abandoned"] * 3 + ["completed"]


@pytest.mark.parametrize("speculates", [True, False])
async def test_a_waiting_caller_learns_of_caught_errors(tmp_path, speculates):
    text = "steps: [{id: a, type: raise, code: X, on_error: continue}]"
    async with started(tmp_path, text, speculates=speculates) as node:
        result = await node.submit()
    assert (result.state, result.caught_errors) == ("COMPLETED", 1)
    assert result_to_json(result)["caught_errors"] == 1


@pytest.mark.parametrize("speculates", [True, False])
async def test_a_waiting_caller_learns_of_dead_letters(tmp_path, speculates):
    text = "steps: [{id: a, type: raise, code: X, on_error: dead_letter}]"
    async with started(tmp_path, text, speculates=speculates) as node:
        result = result_to_json(await node.submit())
    assert (result["state"], result["has_dead_letters"]) == ("COMPLETED", True)
