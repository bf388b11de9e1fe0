"""Handle requests from workers: log commands, documents, gates and trigger progress.

A request about an assignment is rejected unless this node owns it with the given fencing token. For
commands, the state machine checks this when it applies them.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.policy import Action, Actor, ActorKind
from molecule.cluster import apply_submissions, items, table_views, tokens, views
from molecule.cluster.item import QueueName
from molecule.cluster.key_rows import TableName
from molecule.cluster.outcome import Applied, Outcome
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import Order
from molecule.config import Limits
from molecule.model import queues
from molecule.model.disk import Level
from molecule.model.errors import (
    Forbidden,
    InvalidInput,
    LimitExceeded,
    MoleculeError,
    Overloaded,
    StaleToken,
    StorageFull,
)
from molecule.model.ids import Digest, GroupId, ProcessName
from molecule.node import wire
from molecule.node.agent import Agent
from molecule.node.clock import boottime_us, wall_ms
from molecule.node.forwarder import Forwarder
from molecule.node.gate_reports import RemoteGates
from molecule.node.gates import Gates
from molecule.node.payloads import Payloads
from molecule.node.submit import accepted, new_execution_id
from molecule.scheduler import headroom
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

WORDS = frozenset(
    {
        "record_checkpoint",
        "record_intents",
        "confirm_effects",
        "end_attempt",
        "settle_group",
        "use_table",
        "claim_key",
        "put_item",
        "take_items",
        "send_notice",
        "set_item_aside",
        "collect_document",
        "compare_set",
        "begin_part",
        "take_place",
        "give_place",
    }
)
"""The kinds of command that a worker may send."""


_ITEMS_TOLD: Final = 100
_BYTES_TOLD: Final = 1024 * 1024
"""The most bytes of queue items in one response. The first item is always included."""

ActiveVersion = Callable[[str, str], str | None]
"""Returns the active version for (environment, process), or None if it is not deployed."""

Dispatch = Callable[[w.DispatchAsk], Awaitable[w.WordOutcome]]
"""Starts an execution on behalf of another. Transient errors are raised."""

ReadGroup = Callable[[str, int], Awaitable[w.GroupState]]

CheckQueue = Callable[[Sequence[c.SubmitExecution]], None]
"""Raises `Overloaded` if all of the submissions would be rejected as overloaded."""

ReadRow = Callable[[w.RowGet], Awaitable[Mapping[str, Any] | None]]


class AskedState:
    """Answers the state queries of workers, on a node that has a replica."""

    def __init__(
        self, state: Callable[[], ClusterState], read_behind: Callable[[], Awaitable[None]]
    ) -> None:
        self._state = state
        self._read_behind = read_behind

    def active_version(self, environment: str, process: str) -> str | None:
        """Return the active version of a process, or None if it is not deployed."""
        known = self._state().deployments.get((environment, ProcessName(process)))
        return known.version if known is not None else None

    def check_queue(self, said: Sequence[c.SubmitExecution]) -> None:
        """Raise `Overloaded` if all of a trigger's submissions would be rejected as such.

        A trigger retries until there is capacity, so sending these through the log would fill every
        disk.
        """
        state = self._state()
        for one in said:
            name = (one.environment, ProcessName(one.process))
            may_fire = tokens.may_fire(state, name, one.trigger_token)
            if not (may_fire and apply_submissions.waits_for_room(state, one)):
                return
        if said:
            raise Overloaded(f"too many executions of {said[0].process} are open")

    async def group(self, name: str, token: int = 0) -> w.GroupState:
        """Return a group's progress or a queue's waiting items, as a linearizable read.

        `token` is the fencing token of the trigger that asks. Raises `StaleToken` if that trigger
        has moved.
        """
        await self._read_behind()
        if token and not tokens.may_act(self._state(), token):
            raise StaleToken("the trigger was moved to another node", held=token)
        queue = queues.asked_for(name)
        if queue is not None:
            return self._queue(QueueName(*queue))
        group = self._state().groups.get(GroupId(name))
        if group is None:
            return w.GroupState(known=False)
        view = views.group(group)
        numbers = ("through", "closed", "open", "failed", "rejected", "done", "accepted")
        told = {number: view[number] for number in numbers}
        order = self._state().steering.orders.get(group.id, Order())
        return w.GroupState(known=True, name=group.name, fire=order.fire, round=order.round, **told)

    def _queue(self, name: QueueName) -> w.GroupState:
        found = items.can_be_had(self._state(), name, count=_ITEMS_TOLD, bytes_max=_BYTES_TOLD)
        told = [
            w.WaitingItem(serial=one.serial, value=one.value, key=one.key, put_at_ms=one.put_at_ms)
            for one in found
        ]
        return w.GroupState(items=told)

    async def row(self, get: w.RowGet) -> Mapping[str, Any] | None:
        """Return a key table row with its keys, or None, as a linearizable read."""
        await self._read_behind()
        table = self._state().key_tables.get(TableName(get.environment, get.table))
        if table is None:
            return None
        key = table.found_by.get((get.by, get.key), "") if get.by else get.key
        row = table.rows.get(key)
        return None if row is None else table_views.row(key, row)


class Desk:
    """Implements the `RequestHandler` protocol for the workers of this node."""

    def __init__(
        self,
        *,
        agent: Agent,
        versions: ActiveVersion,
        groups: ReadGroup,
        forwarder: Forwarder,
        payloads: Payloads,
        limits: Limits,
        gates: Gates | RemoteGates,
        dispatch: Dispatch,
        rows: ReadRow | None = None,
        check_queue: CheckQueue = lambda _: None,
    ) -> None:
        self._check_queue = check_queue
        self._rows = rows
        self._agent = agent
        self._versions = versions
        self._groups = groups
        self._forwarder = forwarder
        self._payloads = payloads
        self._limits = limits
        self._gates = gates
        self._dispatch = dispatch
        # This is longer than any lease, so a worker's lease timer fires before the timeout does.
        self._within_s = limits.worker_word_ms_max / 1000

    def worker_ready(self, worker: str) -> None:
        """Notify the agent that a worker has opened its stream."""
        self._agent.worker_ready(worker)

    def worker_status(self, worker: str, status: w.WorkerStatus) -> None:
        """Pass a worker's status report to the agent."""
        agent = self._agent
        agent.obey(agent.rounds.worker_status(worker, status, now_us=boottime_us()))

    def takes_requests(self, worker: str) -> bool:
        """Return whether a worker accepts requests, which a dedicated worker does not."""
        return self._agent.rounds.seats.has_shared(worker)

    def undelivered(self, order: w.ToWorker) -> None:
        """Drop an undelivered assignment, so that the leader sends it again."""
        agent = self._agent
        agent.obey(agent.rounds.undelivered(order, now_us=boottime_us()))

    async def word(self, word: w.Word) -> w.CallAnswer:
        """Commit a worker's commands in one log entry.

        Ownership is left to the state machine to check, so that a stale command is recorded as
        rejected.
        """
        for command in word.commands:
            kind = command.WhichOneof("kind")
            if kind not in WORDS:
                raise Forbidden(f"a worker may not send the command {kind}")
        result = await self._forwarder.insist(list(word.commands), within_s=self._within_s)
        for command, outcome in zip(word.commands, result.outcomes, strict=True):
            end = command.end_attempt
            if end.execution and _is_over(outcome):
                self._agent.ended(end.execution, end.token)
        return w.CallAnswer(outcomes=[_outcome(outcome) for outcome in result.outcomes])

    async def dispatch(self, asked: w.DispatchAsk) -> w.CallAnswer:
        """Start an execution on behalf of one that runs on this node."""
        if not self._agent.rounds.holds(asked.execution, asked.token):
            raise _not_held(asked.execution, asked.token)
        return w.CallAnswer(outcomes=[await self._dispatch(asked)])

    async def gate_ask(self, ask: w.GateAsk) -> w.CallAnswer:
        """Ask the connection gate whether an execution on this node may make a call now."""
        if not self._agent.rounds.holds(ask.execution, ask.token):
            raise _not_held(ask.execution, ask.token)
        return w.CallAnswer(gate=await self._gates.ask(ask))

    async def gate_told(self, told: w.GateTold) -> w.CallAnswer:
        """Record the result of a call through a connection gate.

        Raises `StaleToken` if recording fails and this node no longer owns the execution.
        """
        try:
            await self._gates.told(told)
        except MoleculeError:
            if not self._agent.rounds.holds(told.execution, told.token):
                raise _not_held(told.execution, told.token) from None
            raise
        return w.CallAnswer()

    async def document_put(self, put: w.DocumentPut) -> w.CallAnswer:
        """Store a large payload on a majority of voters."""
        if put.execution and not self._agent.rounds.holds(put.execution, put.token):
            raise _not_held(put.execution, put.token)
        if not put.execution:
            self._check_room(brings_documents=True)
        reference = await self._payloads.put(put.content, execution=put.execution, token=put.token)
        return w.CallAnswer(
            reference=c.DocumentRef(digest=reference.digest, size_bytes=reference.size_bytes)
        )

    async def document_get(self, get: w.DocumentGet) -> w.CallAnswer:
        """Return a document by digest, from this node or another voter."""
        return w.CallAnswer(content=await self._payloads.get(Digest(get.reference.digest)))

    async def trigger_submit(self, submit: w.TriggerSubmit) -> w.CallAnswer:
        """Commit a trigger's submissions and its progress atomically, in one entry."""
        actor = Actor(ActorKind.TRIGGER, f"{submit.environment}/{submit.process}")
        policy.check(actor, Action.SUBMIT)
        limit = self._limits.submissions_per_batch_max
        if len(submit.submissions) > limit:
            raise LimitExceeded(
                limit="submissions_per_batch_max",
                allowed=limit,
                asked=len(submit.submissions),
            )
        if submit.submissions:
            brings = any(one.input.HasField("stored") for one in submit.submissions)
            self._check_room(brings_documents=brings)
        version = None
        if not all(one.version for one in submit.submissions):
            version = self._versions(submit.environment, submit.process)
            if version is None:
                raise InvalidInput(f"{submit.process} is not deployed in {submit.environment}")
        commands = []
        for submission in submit.submissions:
            submission.execution = new_execution_id(wall_ms())
            submission.environment = submit.environment
            submission.process = submit.process
            submission.version = submission.version or version or ""
            submission.trigger_token = submit.token
            submission.actor.CopyFrom(wire.actor_to_wire(actor))
            commands.append(c.Command(version=1, submit_execution=submission))
        self._check_queue(submit.submissions)
        if submit.HasField("group"):
            submit.group.environment = submit.environment
            submit.group.process = submit.process
            submit.group.trigger_token = submit.token
            commands.append(c.Command(version=1, record_group=submit.group))
        result = await self._forwarder.insist(commands, within_s=self._within_s)
        answer = w.CallAnswer()
        for command, outcome in zip(commands, result.outcomes, strict=True):
            if command.WhichOneof("kind") == "submit_execution":
                taken = accepted(command.submit_execution, outcome)
                refused_by = taken.refusal
                answer.outcomes.append(
                    w.WordOutcome(
                        applied=refused_by is None,
                        code=refused_by.code if refused_by else "",
                        message=refused_by.message if refused_by else "",
                        execution=taken.execution,
                        answer=str(outcome.facts.get("state", "")) if taken.repeated_key else "",
                    )
                )
            else:
                answer.outcomes.append(_outcome(outcome))
        return answer

    def _check_room(self, *, brings_documents: bool) -> None:
        """Reject new work if the leader's last report shows a voter's disk as too full."""
        told, node = self._agent.rounds.headroom_heard
        if told >= (Level.NO_DOCUMENTS if brings_documents else Level.NO_SUBMISSIONS):
            limit = headroom.LIMITS[Level(min(told, max(Level)))]
            raise StorageFull(f"the disk of node {node} exceeds {limit}", limit=limit, node=node)

    async def group_get(self, get: w.GroupGet) -> w.CallAnswer:
        """Return a group's progress as a linearizable read."""
        return w.CallAnswer(group=await self._groups(get.group, get.token))

    async def row_get(self, get: w.RowGet) -> w.CallAnswer:
        """Return a key table row for a dry run, which never modifies rows."""
        if self._rows is None:
            raise Forbidden("dry runs are not supported on a node without a replica of the state")
        row = await self._rows(get)
        return w.CallAnswer(content=orjson.dumps(row) if row is not None else b"")


def _is_over(outcome: Outcome) -> bool:
    """Return whether the attempt's end was committed, or the node no longer owns it."""
    return isinstance(outcome, Applied) or outcome.reason in ("stale_token", "unknown_execution")


def _outcome(outcome: Outcome) -> w.WordOutcome:
    if isinstance(outcome, Applied):
        answer, value = (str(outcome.facts.get(name, "")) for name in ("answer", "value"))
        return w.WordOutcome(applied=True, answer=answer, value=value)
    current = int(outcome.facts.get("current", 0))
    facts = ", ".join(f"{name}={value}" for name, value in sorted(outcome.facts.items()))
    return w.WordOutcome(applied=False, code=outcome.reason, message=facts, current=current)


def _not_held(execution: str, token: int) -> StaleToken:
    return StaleToken(f"this node does not own {execution} with fencing token {token}", held=token)
