"""A process that only reads commits once, and no read is repeated if it needs more commits."""

import asyncio
import contextlib
import functools
import itertools
from types import SimpleNamespace

import pytest

from molecule.cluster.rules.executions import record_journals
from molecule.cluster.state.records.quota import QUOTA_KIND
from molecule.component.contract import Reply
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.connectors.http.request import HttpRequest
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.node.agent.worker_pool import WorkerPool
from molecule.node.submission import submitter
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import speculative_reads
from molecule.worker.execution_host import WorkerHost
from tests.adapters.node.one_node import one_node
from tests.adapters.node.submission.test_speculator import Node
from tests.simulation.whole import processes

GET = "type: http.request, connection: api, path: /, output: replace, method: GET"
READ = f"steps: [{{id: a, {GET}, retry: {{max: 1, first: 1ms}}}}]"
TWO_READS = f"steps: [{{id: a, {GET}}}, {{id: b, {GET}}}]"
SETTINGS = "connections: {api: {base_url: 'http://127.0.0.1:1'}}\n"
PAUSE = c.PauseProcess(environment="test", process="p", paused=True)
BUSY = StepError("busy", error_class=ErrorClass.TRANSIENT_DEFINITE)
GONE = StepError("gone", error_class=ErrorClass.PERMANENT)
SLOW = object()
"""A response that arrives only after the submission is committed."""


class ReadingNode(Node):
    """A node with a real worker host, whose HTTP requests get scripted responses in memory."""

    def __init__(self, node, group, responses, *, speculates):
        super().__init__(node, group, speculates=speculates)
        self.responses, self.reads, self._numbers = responses, 0, itertools.count(1)
        self.agent.core.pool = new_pool()
        self._replies, self._accepted = asyncio.Queue(), asyncio.Event()
        stream = SimpleNamespace(send=self._replies.put_nowait)
        self.host = WorkerHost(stream, self.services, processes.registry())
        self.host._group = self.host._shared._task_group = group
        node.replica.add_listener(lambda _: node.state.executions and self._accepted.set())

    async def perform(self, _client, _request, call):
        call.before_send()
        response = self.responses[min(self.reads, len(self.responses) - 1)]
        self.reads += 1
        if isinstance(response, StepError):
            raise response
        if response is SLOW:
            for read, _ in self.host._unassigned.values():
                if not read._has_replied:
                    read._timer._run()
            await self._accepted.wait()
            response = "late"
        return Reply(({"text": response},))

    async def speculate(self, request):
        request.number = next(self._numbers)
        self.host.handle(w.ToWorker(request=request))
        return (await self._replies.get()).reply

    async def attempt(self, order):
        self.host.handle(w.ToWorker(run=order))

    async def submit_without_result(self):
        self.service._pipeline._completions._limits = Limits(wait_ms_max=1)
        return await self.submit()


def new_pool():
    return WorkerPool(shared_max=2, starting_max=1, lease_us=1, limits=Limits())


@functools.cache
def registry():
    modules = ("molecule.steps", "molecule.triggers", "molecule.connectors.http")
    return discover(modules, extensions=False)


@pytest.fixture
def started(tmp_path, monkeypatch):
    monkeypatch.setattr(processes, "registry", registry)
    monkeypatch.setattr(submitter, "new_execution_id", lambda _: "e1")

    @contextlib.asynccontextmanager
    async def start(text=READ, responses=("ok",), *, gate="", speculates=True):
        folder = tmp_path / str(speculates)
        folder.mkdir()
        limits = Limits(speculative_run_ms_max=30_000, speculative_read_ms_max=20_000)
        async with one_node(folder, limits) as cluster, asyncio.TaskGroup() as group:
            node = ReadingNode(cluster, group, responses, speculates=speculates)
            monkeypatch.setattr(HttpRequest, "perform", node.perform)
            node.files["connections/api.yaml"] = (
                f"connection: api\nconnector: http\n{gate}".encode()
            )
            await node.deploy(text, SETTINGS)
            yield node
        await node.services.packages.close()
        node.services.step_executor.close()

    return start


@pytest.mark.parametrize(
    ("text", "responses", "state", "outcome"),
    [
        (TWO_READS, ["x", "y"], "COMPLETED", "completed"),
        (TWO_READS, [SLOW, "y"], "COMPLETED", "continued"),
        (READ, [BUSY, "x"], "COMPLETED", "completed"),
        (READ, [GONE], "FAILED", "continued"),
        (READ, ["x" * 20_000], "COMPLETED", "continued"),
    ],
    ids=["quick", "slow", "retried", "failing", "large"],
)
async def test_both_paths_send_the_same_reads_and_leave_the_same_execution(
    started, text, responses, state, outcome
):
    seen = []
    for speculates in (False, True):
        async with started(text, responses, speculates=speculates) as node:
            first, repeated = await node.submit(), await node.submit()
            seen.append({"replies": (first, repeated), **await node.observe("e1")})
        assert (first.state, node.reads) == (state, len(responses))

    assert seen[0] == seen[1]
    assert seen[1]["views"][0]["sent_to"][0]["requests"] == len(responses)
    assert node.runs == [outcome]
    assert node.is_live == (outcome == "continued")
    assert not node.host._unassigned


async def test_a_run_that_is_not_assigned_sends_no_further_read(started, monkeypatch):
    monkeypatch.setattr(speculative_reads, "_ASSIGNMENT_WAIT_S", 0.1)
    async with started(TWO_READS, [SLOW]) as node:
        node.during_run = lambda: node.node.commit_command(pause_process=PAUSE)
        assert (await node.submit_without_result()).state == "PENDING"
    assert (node.reads, node.host._unassigned) == (1, {})


async def test_a_run_with_outdated_settings_starts_again(started):
    async with started(READ, [GONE, "new"]) as node:
        change = c.PutEnvironment(environment="test", digest="new")
        node.during_run = lambda: node.node.commit_command(put_environment=change)
        assert b"new" in (await node.submit()).result


async def test_a_paused_connection_gets_no_read(started):
    async with started() as node:
        node.services.overrides["test/api"], call = True, node.call

        async def hold(message):
            if not message.HasField("gate_ask"):
                return await call(message)
            assert message.gate_ask.token == node.node.state.executions["e1"].token
            return w.CallAnswer(done=True, gate=w.GateAnswer(held="connection_paused"))

        node.call = hold
        await node.submit_without_result()
    assert (node.reads, node.node.state.executions["e1"].state) == (0, "WAITING")


def quota(value):
    change = c.AccessChange(kind=QUOTA_KIND, name="test", value=value)
    return {"change_access": c.ChangeAccess(changes=[change])}


@pytest.mark.parametrize(
    ("text", "gate", "change"),
    [
        (READ.replace("GET", "PUT"), "", None),
        (READ.replace("GET", "POST, effect: pure"), "", None),
        (READ, "rate: {limit: 20, per: 1s}", None),
        (READ, "", quota(b'{"running":1}')),
        (READ, "", {"pause_process": PAUSE}),
    ],
    ids=["write", "declared pure", "rate limit", "quota", "pause"],
)
async def test_writes_and_limited_reads_never_run_first(started, text, gate, change):
    async with started(text, gate=gate) as node:
        node.node.replica._listeners.remove(node._start_assigned)
        if change:
            await node.node.commit_command(**change)
        assert (await node.submit_without_result()).execution
    assert (node.runs, node.reads) == ([], 0)


def test_an_execution_goes_to_the_worker_that_already_runs_it():
    pool = new_pool()
    for worker in ("w1", "w2"):
        pool.mark_ready(worker, now_us=0)
    pool.reserve("e1", "w2")
    assert [pool.choose(("e1", token), alone=False).worker for token in (1, 2)] == ["w2", "w1"]


@pytest.mark.parametrize("text", [READ, "steps: [{id: a, type: map, to: {n: n}}]"])
async def test_both_paths_store_a_record_journal(started, monkeypatch, text):
    journals, store = [], record_journals.store

    def record(state, execution, parts, changes):
        journals.append(len(parts))
        store(state, execution, parts, changes)

    monkeypatch.setattr(record_journals, "store", record)
    for speculates in (False, True):
        async with started(f"options: {{track: {{n: n}}}}\n{text}", speculates=speculates) as node:
            node.node.replies.append(w.WorkerReply(stamps=[w.DoorStamp(track={"n": "1"})]))
            await node.submit()
    assert node.runs == ["completed"]
    assert journals[0] == journals[1] > 0
