"""A single node that really runs its executions, in this process.

They run one at a time, unless the test calls `interleave`.
"""

import asyncio
import contextlib
from functools import partial
from itertools import count
from types import SimpleNamespace

from molecule.cluster.rules.write_order import writers
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.design import tasks
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import Overlap
from molecule.model.records.write_claims import BUSY
from molecule.node.documents.package_cache import PackageCache, StoredPackages
from molecule.node.leader import assignment_messages
from molecule.node.workers.connection_gates import ConnectionGates
from molecule.node.workers.request_handler import WorkerRequestHandler, WorkerStateReader
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.monitoring.metrics import WorkerMetrics
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.runtime.memory_cache import Caches
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security.credential_store import Credentials
from molecule.worker.services import node_requests
from molecule.worker.services.trigger_runner import TriggerRunner
from molecule.worker.steps.step_executor import StepExecutor
from tests.adapters.node.actions.executions.test_bulk_runner import work
from tests.adapters.node.deployment_site import REGISTRY, Site
from tests.adapters.node.gateway_fixture import ADMIN, GatewayFixture
from tests.adapters.node.one_node import make_dispatcher, one_node
from tests.fakes.executions import documents
from tests.fakes.interleaving import Interleaving
from tests.fakes.node_side import HeldLease, OwnerDied

_AGENT = SimpleNamespace(
    assignment_ended=lambda *_: None,
    core=SimpleNamespace(holds=lambda *_: True, cluster_disk_level=(0, "")),
)
_HANDLERS = {"word": "commit_commands", "gate_ask": "acquire_gate", "gate_told": "report_gate_call"}


class _FewPolls(TriggerRunner):
    polls_left = 2

    async def wait(self, seconds):
        self.polls_left -= 1
        if not self.polls_left:
            raise OwnerDied


class WorkingNode:
    """The real state machine, store, actions and runner. The test plays the scheduler."""

    def __init__(self, node):
        self.node, self._keys = node, count()
        node.ask_worker = self._ask_worker
        self.gateway, self._bulks = GatewayFixture(node), work(node)
        self.act, self.read = self.gateway.act, self.gateway.read
        stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
        self._packages = PackageCache.for_voter(stored, node.limits)
        credentials = Credentials(self.gateway.vault)
        self._processes, self._opened = ProcessCache(REGISTRY, node.limits, credentials), {}
        self._executor, self._sent = StepExecutor(), {}
        reader = WorkerStateReader(lambda: node.state, _acknowledged)
        self._handler = WorkerRequestHandler(
            agent=_AGENT,
            forwarder=node.forwarder,
            payloads=node.payloads,
            limits=node.limits,
            groups=reader.group,
            links=reader.links,
            rows=reader.row,
            versions=reader.active_version,
            gates=ConnectionGates(node.replica, node.forwarder, node.limits),
            dispatch=make_dispatcher(node).start,
        )
        self._metrics, self.interleaving = WorkerMetrics(), None
        self.before_commit = None
        """Awaited with each command of a worker. It may raise `OwnerDied`."""
        self.after_execution = None
        """Awaited with the last order of each execution that has finished."""
        self.was_performed = None
        """Answers, by its key, whether an effect in doubt has reached its target."""
        self.skips_locks = True
        """Whether a refused claim moves the clock past the timeouts of interrupted requests."""
        self.started = []
        """The orders of all attempts."""
        self.checkpointed = set()
        """The executions that have committed a checkpoint."""

    def interleave(self, seed):
        """Run attempts concurrently from now on, and return their `Interleaving`."""
        self.interleaving = Interleaving(self, seed)
        return self.interleaving

    def unfinished(self):
        return [(one.state, one.reason) for one in self.node.state.executions.values()]

    async def apply(self, files):
        await Site(self.node).apply_files(files)

    async def submit(self, *values, process="job"):
        content = payload.encode_documents(documents(*values))
        return await self._submit(d.SubmitRequest(process=process), content)

    async def post(self, value, **more_facts):
        """Submit a request as the gateway does for the listener `POST /job`."""
        facts = {"name": "job", "method": "POST", "path": {}, "query": {}, "headers": {}}
        document = Document("0", value, properties={TRIGGER_PROPERTY: facts | more_facts})
        request = d.SubmitRequest(environment="dev", process="job", listener="POST /job")
        return await self._submit(request, payload.encode_documents([document]))

    async def poll(self):
        """Let the trigger take what its source has, and stop it."""
        with contextlib.suppress(OwnerDied):
            await (await self.trigger(_FewPolls))._run_once()

    async def trigger(self, runner):
        """Assign the trigger, and return an instance of this `TriggerRunner` class for it."""
        node, state = self.node, self.node.state
        owner = {"node": "n1", "incarnation": state.nodes["n1"].incarnation}
        assignment = c.AssignTrigger(epoch=state.epoch, environment="dev", process="job", **owner)
        await node.commit_command(assign_trigger=assignment)
        order = assignment_messages.trigger_message(state, state.triggers["dev", "job"])
        await self._send_packages(w.ToWorker(run_trigger=order))
        return runner(order, self._services(order))

    async def retry(self, execution):
        return await self._submit(d.SubmitRequest(retry_of=execution))

    async def bulk(self, action, selection=None, **options):
        """Run a bulk action and the executions that it starts. Return its items."""
        name = await self.begin_bulk(action, selection, **options)
        for _ in range(1_000):
            await self.tick_bulks()
            await self.settle()
            if self.node.state.controls.bulks[name].is_finished:
                return (await self.read("bulk_items", name))["items"]
        raise AssertionError(f"stuck: the bulk {action} does not end")

    async def begin_bulk(self, action, selection=None, **options):
        fields = {"action": action, "filter": selection or {"process": "job"}, "options": options}
        return (await self.act("begin_bulk", "", **fields))["id"]

    async def tick_bulks(self):
        self._bulks._not_before_s.clear()
        await self._bulks.tick()

    async def close_covered_failures(self):
        await self._bulks.covered.tick()

    async def settle(self):
        """Run all executions. The newest goes first, unless a concurrency key orders them.

        After `interleave`, the seed chooses the order, and executions that cannot move remain.
        """
        if self.interleaving:
            await self.interleaving.settle()
            return
        state = self.node.state
        while ready := [
            one for one in state.executions.values() if one.ready_serial or one.state == "ASSIGNED"
        ]:
            # The writes of the others would wait for an exclusive attempt that has not started.
            ready.sort(key=partial(writers.is_exclusive, state))
            await self._run(ready[-1])
        assert not state.executions, [one.state for one in state.executions.values()]

    async def call(self, message):
        kind = message.WhichOneof("kind")
        if kind == "word" and self.before_commit:
            await self.before_commit(message.word.commands)
        handle = getattr(self._handler, _HANDLERS.get(kind, kind))
        answer = await handle(getattr(message, kind))
        answer.done = True
        if self.skips_locks and any(one.answer == BUSY for one in answer.outcomes):
            logs = self.node.state.write_logs.values()
            ends = [one.until_ms for log in logs for one in log.interrupted]
            self.node.at_ms = max([self.node.at_ms, *ends])
        self.checkpointed.update(one.record_checkpoint.execution for one in message.word.commands)
        return answer

    async def close(self):
        if self.interleaving:
            await self.interleaving.close()
        self._executor.close()
        for opened in self._opened.values():
            await opened.clients.close()

    async def _submit(self, request, content=b""):
        request.credentials.CopyFrom(ADMIN)
        request.submissions.add(idempotency_key=f"key {next(self._keys)}", input=content)
        (result,) = (await self.gateway.service.submit(request, 60.0)).results
        if result.refused_code == Overlap.code:
            raise Overlap(result.refused_message)
        assert not result.refused_code, result.refused_message
        return result.execution

    async def run_attempt(self, execution, attempt=None):
        """Run one attempt to its end, and return its order."""
        node, state = self.node, self.node.state
        if execution.state == "PENDING":
            owner = {"node": "n1", "incarnation": state.nodes["n1"].incarnation}
            assignment = c.AssignExecution(epoch=state.epoch, execution=execution.id, **owner)
            await node.commit_command(assign_execution=assignment)
        rows = await node.store.payloads(
            assignment_messages.required_payloads(node.state, execution)
        )
        counted = await assignment_messages.counted_before(node.store, execution)
        order = assignment_messages.run_message(state, rows, execution, counted)
        await self._send_packages(w.ToWorker(run=order))
        self.started.append(order)
        services, hook = self._services(order, attempt), attempt and attempt.wait_for_turn
        runner = ExecutionRunner(order, services, _acknowledged, before_request=hook)
        if attempt:
            attempt.runner = runner
        try:
            await runner.run()
        except OwnerDied:
            await self.report_stopped(execution.id, order.token)
        else:
            assert execution.state != "ASSIGNED", "the attempt has not ended"
        return order

    async def _run(self, execution):
        node, state = self.node, self.node.state
        order = await self.run_attempt(execution)
        if execution.state == "IN_DOUBT" and self.was_performed:
            await self.resolve(execution.id)
        if execution.state == "WAITING":
            node.at_ms = max(node.at_ms, execution.wait_until_ms)
            wait = {"execution": execution.id, "wait_number": execution.progress.wait_number}
            await node.commit_command(
                release_execution=c.ReleaseExecution(epoch=state.epoch, **wait)
            )
        await self.report_if_finished(order)

    async def report_stopped(self, execution, token):
        lost = c.EndAttempt(execution=execution, token=token, state="PENDING")
        await self.node.commit_command(end_attempt=lost)

    async def report_if_finished(self, order):
        if self.after_execution and order.execution not in self.node.state.executions:
            await self.after_execution(order)

    async def resolve(self, name):
        doubts = (await self.read("execution", name))["doubts"]
        self.node.at_ms = max(self.node.at_ms, *(one["answer_not_before_ms"] for one in doubts))
        answers = [
            {"effect": key, "answer": "done" if self.was_performed(key) else "not_done"}
            for key in (one["effect_key"] for one in doubts)
        ]
        await self.act("resolve", name, answers=answers, reason="checked")

    def _services(self, order=None, calls=None):
        if order:
            self._opened[order.version] = self._processes.open(order.version, order.environment)
        clock = ClusterClock(lambda: 0)
        clock.update(self.node.at_ms)
        parts = (HeldLease(), clock, self._processes, self._executor, self.node.limits)
        caches = Caches(self.node.limits)
        return Services(calls or self, *parts, settle_ms=10, caches=caches, metrics=self._metrics)

    async def _ask_worker(self, request):
        await self._send_packages(w.ToWorker(request=request))
        limits, design = self.node.limits, partial(tasks.run_in_worker, self._services())
        return await node_requests.handle_request(
            request, self._processes, REGISTRY, limits, design=design
        )

    async def _send_packages(self, message):
        for package in await self._packages.needed_by(message):
            if self._sent.get(package.version) != package.content:
                self._sent[package.version] = package.content
                self._processes.put(package.version, package.content)


def _acknowledged(*_):
    done = asyncio.get_running_loop().create_future()
    done.set_result(None)
    return done


@contextlib.asynccontextmanager
async def working_node(folder, limits=None):
    async with one_node(folder, limits) as node:
        working = WorkingNode(node)
        try:
            yield working
        finally:
            await working.close()
