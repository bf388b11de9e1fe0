"""The users of a simulated cluster: clients that submit, retry and cancel, and an operator.

A client knows only the responses it received. Invariant: a missing response is never treated as
success or failure. The operator either reports the true state of the target or abandons the effect.
"""

import random
from collections.abc import Callable, Container, Coroutine
from dataclasses import dataclass
from typing import Any

from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.node.submission.results import SubmissionResult
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.simulation.clients import Tally
from tests.simulation.clock import EventQueue
from tests.simulation.host import Host, ProcessState
from tests.simulation.whole import long_loads, processes
from tests.simulation.whole.contract_checker import ContractChecker
from tests.simulation.whole.drains import Drains
from tests.simulation.whole.firings import Switch
from tests.simulation.whole.member import NodeMember
from tests.simulation.whole.node import Node
from tests.simulation.whole.target import Target

_WITHIN_S = 4.0
_WAIT_MS = 1_000
_PATIENCE_S = (1.0, 6.0)
_WAY_S = 0.002
_DUTY_S = 0.7
_TRIES_MAX = 6
_GIVES_UP = 0.4
"""The probability that the operator abandons an effect instead of checking the target."""

OnResult = Callable[[Any, MoleculeError | None], None]


@dataclass(slots=True)
class _Client:
    """A client with one request at a time."""

    number: int
    turn: int = 0
    """A request counter. Responses to earlier requests are stale."""
    submitted: int = 0
    waiting: bool = False
    is_temporary: bool = False


class Users:
    """All clients and the operator. This replaces the `Traffic` of a Raft run."""

    def __init__(
        self,
        queue: EventQueue,
        rng: random.Random,
        hosts: dict[str, Host],
        *,
        promises: ContractChecker,
        target: Target,
        kinds: tuple[str, ...],
        clients: int,
        pause_s: float,
        input_bytes: int,
        scheduled: bool,
        drains: random.Random | None,
    ) -> None:
        """Create the users. `drains` is the RNG for continuous node drains, or None for none."""
        self._queue = queue
        self._rng = rng
        self._hosts = hosts
        self._promises = promises
        self._target = target
        self._kinds = kinds
        self._pause_s = pause_s
        self._input_bytes = input_bytes
        self._clients = [_Client(number) for number in range(clients)]
        self.is_deployed = False
        self._scheduled = scheduled
        self._switch = Switch(promises.firings, self.propose)
        self._released: dict[str, int] = {}
        self._drains = Drains(queue, drains, hosts, self.propose) if drains is not None else None
        self._requests: dict[str, d.SubmitRequest] = {}
        self._former: Container[str] = ()
        self.tally = Tally()
        self.is_stopping = False

    def start(self) -> None:
        """Deploy the processes, then start the clients."""
        self._queue.after(0.5, self._deploy)
        self._queue.after(_DUTY_S, self._on_duty)
        if self._drains is not None:
            self._drains.next()

    def follow_promotion(self, promises: ContractChecker, former: Container[str]) -> None:
        """Submit again what the promoted log lacks, as a source system would."""
        self._promises, self._former = promises, former
        self._switch = Switch(promises.firings, self.propose)
        known = {record.key for record in promises.executions.values()}
        for key, request in self._requests.items():
            if key not in known:
                client = _Client(0, is_temporary=True)
                self._queue.after(self._rng.random() * 3, self._submit, client, key, request, 1)

    # Shared by clients and the operator.

    def ask(
        self, host: Host, ask: Callable[[Node], Coroutine[Any, Any, Any]], on_result: OnResult
    ) -> bool:
        """Send a request to a node. The callback gets the result if the node survives."""
        member = host.member
        if not isinstance(member, NodeMember) or member.node is None:
            return False
        node, loop = member.node, member.loop
        log = None if host.name in self._former else self._promises

        def respond(result: Any, error: MoleculeError | None) -> None:
            # A promotion may lose whatever the former primary has acknowledged.
            if log is self._promises:
                on_result(result, error)

        async def asked() -> None:
            try:
                result, error = await ask(node), None
            except MoleculeError as raised:
                result, error = None, raised
            self._queue.after(self._rng.random() * _WAY_S, respond, result, error)

        self._queue.after(self._rng.random() * _WAY_S, loop.post, lambda: loop.create_task(asked()))
        return True

    def ask_some(
        self, ask: Callable[[Node], Coroutine[Any, Any, Any]], on_result: OnResult
    ) -> None:
        """Send a request to a random running node."""
        host = self._choose()
        if host is not None:
            self.ask(host, ask, on_result)

    def _choose(self) -> Host | None:
        awake = [host for host in self._hosts.values() if host.state is not ProcessState.DOWN]
        return self._rng.choice(awake) if awake else None

    # Deploying.

    def _deploy(self) -> None:
        if self.is_deployed:
            return
        self._queue.after(1.0, self._deploy)
        host = self._choose()
        deployed = processes.deployment(
            scheduled=self._scheduled,
            optional=any(kind in processes.OPTIONAL for kind in self._kinds),
            long=any(kind in processes.LONG for kind in self._kinds),
            load=processes.LOAD in self._kinds,
            long_load=long_loads.NAME in self._kinds,
            pure=processes.PURE in self._kinds,
            reads=processes.READS in self._kinds,
            fast=any(kind in processes.FAST for kind in self._kinds),
        )
        commands = [c.Command.FromString(content) for content in deployed]

        def on_result(result: Any, error: MoleculeError | None) -> None:
            del result
            if error is None and not self.is_deployed:
                self.is_deployed = True
                for client in self._clients:
                    self._queue.after(self._rng.random() * self._pause_s, self._next, client)

        if host is not None:
            self.ask(host, lambda node: node.propose(commands, within_s=_WITHIN_S), on_result)

    # Clients.

    def _next(self, client: _Client) -> None:
        """Send a client's next request."""
        if self.is_stopping or client.is_temporary:
            return
        rng = self._rng
        client.submitted += 1
        process = rng.choice(self._kinds)
        key = f"c{client.number}-{client.submitted}"
        value = {"n": key, "lane": f"lane{rng.randrange(2)}", "pad": "x" * self._input_bytes}
        count = processes.DOCUMENTS.get(process, 1)
        documents = tuple(Document(DocumentId(str(at)), value) for at in range(count))
        request = d.SubmitRequest(
            process=process,
            environment=processes.ENVIRONMENT,
            wait_ms=_WAIT_MS if process in (processes.PURE, processes.READS) else 0,
            submissions=[
                d.Submission(idempotency_key=key, input=payload.encode_documents(documents))
            ],
        )
        client.waiting = True
        self._requests[key] = request
        self._submit(client, key, request, 1)

    def _submit(self, client: _Client, key: str, request: d.SubmitRequest, tries: int) -> None:
        rng = self._rng
        client.turn += 1
        turn = client.turn

        def over() -> None:
            client.waiting = False
            self._queue.after(rng.random() * 2 * self._pause_s, self._next, client)

        def again() -> None:
            if client.turn != turn:
                return
            if tries >= _TRIES_MAX:
                self.tally.unknown += 1
                client.turn += 1
                over()
            else:
                self._submit(client, key, request, tries + 1)

        def on_result(result: SubmissionResult | None, error: MoleculeError | None) -> None:
            refusal = error or (result.refusal if result is not None else None)
            if result is not None and refusal is None:
                # A response counts as an acknowledgement even if the client has stopped waiting.
                self._promises.acknowledged(key, result.execution)
                if result.completed is not None:
                    self._promises.result_returned(result.execution, result.completed.result.inline)
            if client.turn != turn:
                return
            if result is not None and refusal is None:
                self.tally.written += 1
                if rng.random() < 0.12:
                    self._queue.after(rng.random() * 3, self._cancel, result.execution)
                if rng.random() < 0.1:
                    self._submit(client, key, request, _TRIES_MAX)
                    return
                client.turn += 1
                over()
                return
            self.tally.refused += 1
            self._queue.after(0.1 + rng.random() * 0.3, again)

        asked = d.SubmitRequest()
        asked.CopyFrom(request)
        host = self._choose()
        if host is not None:
            self.ask(host, lambda node: node.submit(asked, within_s=_WITHIN_S), on_result)
        self._queue.after(rng.uniform(*_PATIENCE_S), again)

    def _cancel(self, execution: str) -> None:
        host = self._choose()

        def on_result(result: Any, error: MoleculeError | None) -> None:
            del result
            if error is None:
                self._promises.cancelled(execution)

        if host is not None:
            self.ask(host, lambda node: node.cancel(execution, within_s=_WITHIN_S), on_result)

    # The operator on call.

    def _on_duty(self) -> None:
        """Inspect the parked executions on a random node and decide on each."""
        self._queue.after(_DUTY_S * (0.5 + self._rng.random()), self._on_duty)
        if self.is_stopping and self._scheduled:
            self._switch.look()
        host = self._choose()
        if host is None or not isinstance(host.member, NodeMember) or host.member.node is None:
            return
        executions = host.member.node.replica.state.executions
        for name, execution in list(executions.items()):
            if execution.state is ExecutionState.IN_DOUBT:
                answers = [
                    {"effect": intent.effect_key, "answer": self._word(intent.effect_key)}
                    for intent in execution.intents.values()
                    if intent.is_in_doubt
                ]
                self._answer(host, name, answers)
            elif execution.state in PARKED:
                self._decide(host, name)

    def propose(self, command: c.Command, done: Callable[[], None]) -> None:
        """Propose a command on any node, and call `done` once it is known to be applied."""
        host = self._choose()

        def on_result(result: Any, error: MoleculeError | None) -> None:
            del result
            if error is None:
                done()

        if host is not None:
            self.ask(host, lambda node: node.propose([command], within_s=_WITHIN_S), on_result)

    def _answer(self, host: Host, name: str, answers: list[dict[str, str]]) -> None:
        self.ask(host, lambda node: node.resolve(name, answers, within_s=_WITHIN_S), _ignore)

    def _decide(self, host: Host, name: str) -> None:
        """Release a parked execution up to twice, then fail it."""
        self._released[name] = released = self._released.get(name, 0) + 1
        if released > 2:
            self.ask(host, lambda node: node.fail(name, within_s=_WITHIN_S), _ignore)
        else:
            self.ask(host, lambda node: node.release(name, within_s=_WITHIN_S), _ignore)

    def _word(self, key: str) -> str:
        if self._rng.random() < _GIVES_UP:
            return "fail"
        return "done" if self._target.arrived.get(key) else "not_done"

    @property
    def drains(self) -> int:
        """The number of node drains so far."""
        return self._drains.count if self._drains is not None else 0

    # The `Traffic` interface that the world uses.

    def is_drained(self) -> bool:
        """Return whether all requests and executions have finished, and no node is avoided."""
        if self._scheduled and not self._switch.is_off:
            return False
        if any(
            node.is_up and node.unreachable_connections
            for node in self._promises.state.nodes.values()
        ):
            return False
        return not any(client.waiting for client in self._clients) and not self._promises.open()

    def burst(self, host: Host, count: int) -> None:
        """Submit from several new clients at once."""
        del host
        for number in range(min(count, 10)):
            client = _Client(1000 + len(self._clients) + number)
            self._clients.append(client)
            if self.is_deployed:
                self._queue.after(self._rng.random() * 0.05, self._next, client)

    def settled(self, member: str, ticket: int, index: int | None, *, definite: bool) -> None:
        """Do nothing, because all proposals go through the nodes."""

    def read_from(self, member: str, ticket: int, index: int | None) -> None:
        """Do nothing, because all reads go through the nodes."""


def _ignore(result: Any, error: MoleculeError | None) -> None:
    del result, error
