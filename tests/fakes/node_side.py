"""An in-memory node that commits a worker's commands for one execution.

Like the cluster, it stores the state that must outlive an owner and rejects stale fencing tokens. A
test can make the owner die at any message.
"""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.encoding import dead_letter_batches
from molecule.model.encoding.dead_letter_origin import decode_origin
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.monitoring.metrics import WorkerMetrics
from molecule.worker.network.connection_monitor import ConnectionMonitor
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.node_client.kernel_lease import Lease
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.steps.step_executor import StepExecutor
from tests.fakes.target import Target
from tests.fakes.write_log import WriteLog

CONFIRMED = {"sent": "done", "verified_done": "done"}


class OwnerDied(BaseException):
    """Raised to simulate a killed worker."""


class HeldLease(Lease):
    """A lease without a kernel timer. Set `is_over` to expire it."""

    is_over = False

    @property
    def is_held(self) -> bool:
        return not self.is_over


class _TargetClient(OpenedProcess):
    """A process whose operations all use one fake target."""

    target: Target

    async def client(self, connection: str | None) -> Target:
        del connection
        return self.target


class OnePackage(ProcessCache):
    """A process cache that returns the same process for every version."""

    def __init__(self, process: RunnableProcess, target: Target) -> None:
        super().__init__(Registry(), Limits())
        self._one = _TargetClient(process)
        self._one.target = target

    def open(self, version: str, environment: str) -> OpenedProcess:
        del version, environment
        return self._one


@dataclass
class NodeSide:
    """The cluster's state of one execution, and the handler of a worker's calls."""

    token: int = 0
    sequence: int = 0
    undo: str = ""
    position: bytes = b""
    intents: dict[str, tuple[c.Intent, str]] = field(default_factory=dict)
    """The intent and its resolution, by effect key."""
    store: dict[str, bytes] = field(default_factory=dict)
    signals: list[w.SignalArrived] = field(default_factory=list)
    approvals: list[c.Awaited] = field(default_factory=list)
    ended: c.EndAttempt | None = None
    words: int = 0
    steps: list[str] = field(default_factory=list)
    timeline: list[c.StepRecord] = field(default_factory=list)
    dead_letters: list[c.DeadLetter] = field(default_factory=list)
    baselines: dict[str, str] = field(default_factory=dict)
    submitted: dict[str, str] = field(default_factory=dict)
    """The baselines that take effect if the execution completes."""
    _compared: dict[str, str] = field(default_factory=dict)
    write_log: WriteLog = field(default_factory=WriteLog)
    answers: list[w.CallAnswer] = field(default_factory=list)
    """Canned answers to return, in order, instead of handling the calls."""
    standby: bool | None = None
    """In protected mode, whether the standby is reachable."""
    hold: asyncio.Event | None = None
    """If given, calls are not answered until this event is set."""
    before: Callable[[w.FromWorker], None] = lambda _message: None
    after: Callable[[w.FromWorker], None] = lambda _message: None

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        await asyncio.sleep(0)
        self.before(message)
        if self.hold is not None:
            await self.hold.wait()
        if self.answers:
            return self.answers.pop(0)
        answer = self._do(message)
        answer.done = True
        self.after(message)
        return answer

    def _do(self, message: w.FromWorker) -> w.CallAnswer:
        match message.WhichOneof("kind"):
            case "document_put":
                return w.CallAnswer(reference=self.keep(message.document_put.content))
            case "document_get":
                return w.CallAnswer(content=self.store[message.document_get.reference.digest])
            case "standby_ask":
                return w.CallAnswer(standby=w.StandbyAnswer(stored=self.standby))
            case "gate_ask" if message.gate_ask.only_status:
                return w.CallAnswer(gate=w.GateAnswer())
            case "word":
                self.words += 1
                return w.CallAnswer(outcomes=[self._apply(one) for one in message.word.commands])
            case kind:
                raise AssertionError(kind)

    def keep(self, content: bytes) -> c.DocumentRef:
        digest = hashlib.sha256(content).hexdigest()
        self.store[digest] = content
        return c.DocumentRef(digest=digest, size_bytes=len(content))

    def _apply(self, command: c.Command) -> w.WordOutcome:
        body = getattr(command, str(command.WhichOneof("kind")))
        if body.token != self.token or self.ended is not None:
            return w.WordOutcome(code="stale_token")
        match command.WhichOneof("kind"):
            case "record_checkpoint":
                self._checkpoint(body)
                return w.WordOutcome(
                    applied=True,
                    value=str(len(self.signals)) if body.counts_signals else "",
                    answer="" if self.standby is None else "standby",
                )
            case "record_intents":
                for intent in body.intents:
                    known = self.intents.get(intent.effect_key)
                    assert known is None or known[1] == "not_done", (
                        "an in-doubt effect was started again"
                    )
                    self.intents[intent.effect_key] = (intent, "")
            case "confirm_effects":
                for one in body.confirmations:
                    if one.effect_key in self._compared:
                        continue
                    intent, _ = self.intents[one.effect_key]
                    self.intents[one.effect_key] = (intent, CONFIRMED.get(one.how, "not_done"))
            case "record_read" | "claim_key_set":  # `LoadHistory` keeps key sets.
                return w.WordOutcome(applied=True, value="{}")
            case "claim_writes":
                return self.write_log.claim(body)
            case "compare_set":
                return self._compare(body)
            case "end_attempt":
                if body.state == "IN_DOUBT" and all(how for _, how in self.intents.values()):
                    return w.WordOutcome(code="nothing_in_doubt")
                if body.state == "COMPENSATION_FAILED" and not self.undo:
                    return w.WordOutcome(code="invalid")
                self._end(body)
        return w.WordOutcome(applied=True)

    def _compare(self, body: c.CompareSet) -> w.WordOutcome:
        assert all(reference.digest in self.store for reference in (body.set, *body.refers_to))
        if body.effect_key not in self._compared:
            self._compared[body.effect_key] = self.baselines.get(body.step, "")
            self.submitted[body.step] = f"{body.set.digest} {body.set.size_bytes}"
        return w.WordOutcome(applied=True, value=self._compared[body.effect_key])

    def _checkpoint(self, body: c.RecordCheckpoint) -> None:
        assert body.sequence == self.sequence + 1
        self.write_log.report(body.writes)
        self.undo = body.undo
        self.approvals = list(body.approvals)
        self.sequence = body.sequence
        inline = body.position.WhichOneof("body") == "inline"
        self.position = body.position.inline if inline else self.store[body.position.stored.digest]
        assert all(reference.digest in self.store for reference in body.position.refers_to)
        self.intents = {key: known for key, known in self.intents.items() if not known[1]}
        self.signals = [one for one in self.signals if one.id not in body.consumed]
        self.steps += [step.step for step in body.steps]
        self.timeline += body.steps
        self.dead_letters += self._separate(body.dead_letters)

    def _end(self, body: c.EndAttempt) -> None:
        assert body.state != "COMPLETED" or all(how for _, how in self.intents.values())
        self.write_log.report(body.writes)
        self.ended = body
        if body.state == "COMPLETED":
            held = body.held_back.steps
            self.baselines.update(
                one for one in self.submitted.items() if one[0].partition("@")[0] not in held
            )
        self.steps += [step.step for step in body.steps]
        self.timeline += body.steps
        self.dead_letters += self._separate(body.dead_letters)

    def _separate(self, dead_letters):
        """Yield the dead letters of a command, with each batch replaced by its members."""
        for one in dead_letters:
            if not one.count:
                yield one
                continue
            members = dead_letter_batches.decode(self.store[one.payload.stored.digest])
            assert len(members) == one.count
            for member in members.values():
                stood_at, step = decode_origin(member.origin)
                yield c.DeadLetter(
                    document=member.document,
                    step=step,
                    stood_at=stood_at,
                    error_class=one.error_class,
                    error_code=member.error_code,
                    error=member.error,
                    payload=c.Payload(inline=member.content.encode()),
                )

    def results(self) -> tuple[Document, ...]:
        """Return the result documents of the finished execution."""
        assert self.ended is not None
        body = self.ended.result
        stored = body.WhichOneof("body") == "stored"
        content = self.store[body.stored.digest] if stored else body.inline
        return payload.decode_documents(content) if content else ()


class Owners:
    """Runs an execution on successive workers, each with a new fencing token."""

    def __init__(
        self,
        process: RunnableProcess,
        given: tuple[Document, ...],
        node: NodeSide,
        *,
        target: Target | None = None,
        limits: Limits | None = None,
    ) -> None:
        self.node = node
        self.target = target or Target()
        self.input = payload.encode_documents(given)
        self.limits = limits or Limits()
        self.packages = OnePackage(process, self.target)
        self.lease = HeldLease()
        self.connections = ConnectionMonitor()
        self.attempts = 0
        self.counting = WorkerMetrics(node="n1")
        self.reported_steps: list[str] = []
        self.attempt_number = 1
        self.is_careful = False
        self.batches = False
        self.execution = "e1"
        self.origin = ""
        """The execution that this one retries."""
        self.trace = b""
        """The packed trace context of the span that caused the execution."""
        self.now_ms = self.submitted_at_ms = 1_700_000_000_000

    async def run(self, *, attempts_max: int = 50) -> c.EndAttempt:
        """Run attempts until the execution is COMPLETED, FAILED or IN_DOUBT."""
        while self.attempts < attempts_max:
            await self.attempt()
            ended = self.node.ended
            if ended is not None and ended.state != "WAITING":
                return ended
        raise AssertionError(f"not finished after {attempts_max} attempts")

    async def attempt(self) -> None:
        """Run one attempt until it finishes or its owner dies."""
        self.attempts += 1
        self.node.token += 1
        self.node.ended = None
        self.node.write_log.start_attempt(self.origin or self.execution)
        processing = StepExecutor()
        services = Services(
            self.node,
            self.lease,
            ClusterClock(),
            self.packages,
            processing,
            self.limits,
            settle_ms=10,
            metrics=self.counting,
            connections=self.connections,
        )
        runner = ExecutionRunner(self.order(), services, self._tell_step)
        self._running = runner, asyncio.ensure_future(runner.run())
        try:
            await self._running[1]
        except OwnerDied:
            pass
        finally:
            self._running[1].cancel()
            processing.close()

    def hand_back(self, *, at_once: bool) -> None:
        """Ask the current owner to hand the execution back, as the worker host does."""
        runner, task = self._running
        runner.hand_back(at_once=at_once)
        if at_once:
            task.cancel()

    def stop(self) -> None:
        """Revoke the current owner's fencing token while its task is still running."""
        self._running[0].stop()

    def _tell_step(self, execution: str, token: int, step: str) -> Awaitable[None]:
        del execution, token
        self.reported_steps.append(step)
        acknowledged = asyncio.get_running_loop().create_future()
        acknowledged.set_result(None)
        return acknowledged

    def order(self) -> w.RunExecution:
        """Return the order that the node would send to a worker now."""
        node = self.node
        return w.RunExecution(
            execution=self.execution,
            origin=self.origin,
            token=node.token,
            attempt=self.attempt_number,
            careful=self.is_careful,
            batches=self.batches,
            rules=RULES_VERSION,
            writes_exclusively=self.attempts == 1 and not self.origin,
            protected=node.standby is not None,
            may_repeat=self.batches and self.attempts > 1,
            version="v1",
            environment="test",
            input=self.input,
            position=node.position,
            sequence=node.sequence,
            open_intents=[
                w.OpenIntent(intent=intent, resolution=how) for intent, how in node.intents.values()
            ],
            submitted_at_ms=self.submitted_at_ms,
            cluster_time_ms=self.now_ms,
            signals=node.signals,
            trace=self.trace,
        )
