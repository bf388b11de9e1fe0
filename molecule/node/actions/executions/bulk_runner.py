"""Carry out bulk actions on the leader, in small batches and within each action's rate.

The leader builds a command for each item. The state machine applies it and records the item's
outcome atomically.

Invariant: losing the leader leaves no item half done. The next leader continues with the items that
have no outcome.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import orjson
import structlog

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.handlers.administration import bulk_commands
from molecule.cluster.handlers.executions import submission_commands
from molecule.cluster.rules.scheduling import maintenance_mode
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied
from molecule.cluster.state.records.operator_controls import BulkAction
from molecule.model.errors import MoleculeError, StorageFull, WitnessNode
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.model.runtime.bulk_actions import DONE
from molecule.node.actions.executions.dead_letters import DeadLetterActions
from molecule.node.actions.repair.bulk_items import WAYS, BulkItems, is_moving
from molecule.node.actions.repair.covered_failures import CoveredFailures
from molecule.node.actions.repair.planning import Planning, Repairs
from molecule.node.clocks import aligned_timers
from molecule.node.replication import protobuf_conversion
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_BATCH_SIZE: Final = 20
_BATCH_BYTES: Final = 256 * 1024
"""The size limit of a batch. The first item is always included."""
_UNFINISHED_MAX: Final = 200
"""An action waits while this many of its latest executions run or are about to.

Each plan examines the unfinished executions, and new work of the process queues behind them.
"""
_IDLE_S: Final = 0.5
_FIRST_PAUSE_S: Final = 0.02
_ATTEMPTS_MAX: Final = 5
"""The number of attempts before an item with a retryable error is rejected.

A full disk or queue is waited for without limit. Otherwise the items would be rejected one by one,
and later items would overtake them.
"""

Propose = Callable[[Sequence[c.Command]], Awaitable[GroupResult]]


class BulkRunner:
    """Processes the items of running bulk actions while this node leads."""

    def __init__(
        self,
        *,
        epoch: Callable[[], int | None],
        state: Callable[[], ClusterState],
        propose: Propose,
        dead_letters: DeadLetterActions,
        repairs: Repairs,
    ) -> None:
        self._epoch = epoch
        self._state = state
        self._propose = propose
        self._dead_letters = dead_letters
        self._repairs = repairs
        self.covered = CoveredFailures(epoch, propose, repairs)
        self._not_before_s: dict[str, float] = {}
        self._pause_s = 0.0
        self._failures: Counter[tuple[str, str]] = Counter()

    async def run(self) -> None:
        """Process bulk actions until cancelled."""
        while True:
            try:
                pause_s = await self.tick()
            except MoleculeError as error:
                # Leadership was lost or the error is temporary. Items without an outcome are
                # retried.
                _log.info("bulk_put_off", reason=error.message)
                pause_s = _IDLE_S
            await (aligned_timers.sleep if pause_s == _IDLE_S else asyncio.sleep)(pause_s)

    async def tick(self) -> float:
        """Process a batch of each action that is due, and return the seconds to sleep."""
        epoch = self._epoch()
        running = bulk_commands.running(self._state()) if epoch is not None else []
        self._not_before_s = {
            bulk_action.id: self._not_before_s[bulk_action.id]
            for bulk_action in running
            if bulk_action.id in self._not_before_s
        }
        if epoch is None or not running:
            self._failures.clear()
            return _IDLE_S
        loop = asyncio.get_running_loop()
        deferred_error: MoleculeError | None = None
        for bulk_action in running:
            if self._not_before_s.get(bulk_action.id, 0.0) > loop.time():
                continue
            if bulk_action.action in WAYS and maintenance_mode.rejection(self._state()) is not None:
                self._not_before_s[bulk_action.id] = loop.time() + _IDLE_S
                continue
            item_interval_s = (
                bulk_action.rate_ms / bulk_action.rate_count / 1_000
                if bulk_action.rate_count
                else 0.0
            )
            # Limit a batch to one second of work, so that stopping a slow action takes effect
            # promptly.
            count = (
                max(1, min(_BATCH_SIZE, int(1 / item_interval_s)))
                if item_interval_s
                else _BATCH_SIZE
            )
            try:
                done = await self._process_batch(epoch, bulk_action, count)
            except MoleculeError as error:
                deferred_error = error  # Do not let this action block the others.
                continue
            # An item that waits for the one before it can usually start very soon.
            pause_s = 0.0 if done else min(2 * self._pause_s or _FIRST_PAUSE_S, _IDLE_S)
            self._not_before_s[bulk_action.id] = loop.time() + item_interval_s * done + pause_s
            self._pause_s = pause_s
        if deferred_error is not None:
            raise deferred_error
        next_s = min(self._not_before_s.values(), default=0.0) - loop.time()
        return min(max(next_s, 0.0), _IDLE_S)

    async def _process_batch(self, epoch: int, bulk_action: BulkAction, count: int) -> int:
        """Process up to `count` items, and return how many got an outcome."""
        if bulk_action.action in WAYS and self._count_unfinished(bulk_action) >= _UNFINISHED_MAX:
            return 0
        steps: list[c.BulkStep] = []
        size_bytes, planning = 0, self._repairs.start(bulk_action.id)
        for item in bulk_commands.open_items(bulk_action, count):
            try:
                step = await self._build_step(bulk_action, item, planning)
            except MoleculeError:
                if not steps:
                    raise
                break  # Commit the earlier items, but let no later item overtake this one.
            if step is None or self._waits_for_capacity(step.command):
                # Proposing it repeatedly while there is no capacity would fill the log.
                break
            size_bytes += step.ByteSize()
            if steps and size_bytes > _BATCH_BYTES:
                break
            steps.append(step)
        if not steps:
            return 0
        command = c.WorkBulk(epoch=epoch, bulk=bulk_action.id, steps=steps)
        result = await self._propose([c.Command(version=1, work_bulk=command)])
        (outcome,) = result.outcomes
        return outcome.value if isinstance(outcome, Applied) else 0

    def _count_unfinished(self, bulk_action: BulkAction) -> int:
        state, end = self._state(), bulk_action.next_index
        outcomes = bulk_action.outcomes[max(end - 2 * _UNFINISHED_MAX, 0) : end]
        names = {ExecutionId(one.removeprefix(f"{DONE}: ")) for one in outcomes}
        return sum(is_moving(state, state.executions[x]) for x in names & state.executions.keys())

    def _waits_for_capacity(self, command: c.Command) -> bool:
        is_new = command.HasField("submit_execution")
        return is_new and submission_commands.is_overloaded(self._state(), command.submit_execution)

    async def _build_step(
        self, bulk_action: BulkAction, item: str, planning: Planning
    ) -> c.BulkStep | None:
        """Build the `BulkStep` that holds the command for one item of a bulk action.

        After a permanent error, the `BulkStep` records the item as rejected instead. None means
        that the item waits for another execution.
        """
        try:
            command = await self._build_command(bulk_action, item, planning)
        except MoleculeError as error:
            self._failures[bulk_action.id, item] += 1
            is_given_up = self._failures[bulk_action.id, item] >= _ATTEMPTS_MAX
            if isinstance(error, StorageFull | WitnessNode) or (
                error.retryable and not is_given_up
            ):
                raise
            return c.BulkStep(item=item, refused=error.code, detail=error.message)
        # boundary: a bug here would crash each leader in turn
        except Exception as error:  # noqa: BLE001
            _log.exception("bulk_item_failed", bulk=bulk_action.id, item=item)
            return c.BulkStep(item=item, refused="internal", detail=type(error).__name__)
        if command is None:
            return None
        command.version = 1
        return c.BulkStep(item=item, command=command)

    async def _build_command(
        self, bulk_action: BulkAction, item: str, planning: Planning
    ) -> c.Command | None:
        actor = Actor(ActorKind(bulk_action.actor_kind), bulk_action.actor_name)
        options = orjson.loads(bulk_action.options or b"{}")
        match bulk_action.action:
            case action if action in WAYS:
                # A fixed idempotency key gives the same execution, whichever leader submits it.
                return await BulkItems(planning, action, options).command(
                    actor, item, key=f"{bulk_action.id}/{item}", reason=bulk_action.reason
                )
            case "discard":
                reason = ReasonArguments(reason=bulk_action.reason)
                discard = await self._dead_letters.discard_command(actor, item, reason)
                return c.Command(discard_letter=discard)
            case _:
                answer = str(options.get("answer", ""))
                return self._execution_command(
                    bulk_action, item, protobuf_conversion.actor_to_wire(actor), answer
                )

    def _execution_command(
        self, bulk_action: BulkAction, item: str, actor: c.Actor, answer: str
    ) -> c.Command:
        reason = (
            f"{bulk_action.reason} ({bulk_action.id})" if bulk_action.reason else bulk_action.id
        )
        match bulk_action.action:
            case "cancel":
                cancel = c.CancelExecution(execution=item, actor=actor, reason=reason)
                return c.Command(cancel_execution=cancel)
            case "release":
                release = c.ReleaseParked(execution=item, actor=actor, reason=reason)
                return c.Command(release_parked=release)
            case "fail":
                fail = c.FailParked(execution=item, actor=actor, reason=reason)
                return c.Command(fail_parked=fail)
            case _:
                answers = self._answers(item, answer)
                resolve = c.ResolveEffects(
                    execution=item, answers=answers, actor=actor, reason=reason
                )
                return c.Command(resolve_effects=resolve)

    def _answers(self, execution: str, answer: str) -> list[c.Answer]:
        active = self._state().executions.get(ExecutionId(execution))
        return [
            c.Answer(effect_key=intent.effect_key, answer=answer)
            for intent in (active.intents.values() if active is not None else ())
            if intent.is_in_doubt
        ]
