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
from molecule.cluster import apply_submissions, bulk, maintaining
from molecule.cluster.outcome import Applied
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import Bulk
from molecule.model.errors import MoleculeError, StorageFull
from molecule.model.ids import ExecutionId
from molecule.node import wire
from molecule.node.letter_actions import LetterActions
from molecule.node.proposer import GroupResult
from molecule.node.retries import Retries
from molecule.node.submit import SubmitDoor
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d

_log = structlog.get_logger()

_TOGETHER: Final = 20
_TOGETHER_BYTES: Final = 256 * 1024
"""The size limit of a batch. The first item is always included."""
_IDLE_S: Final = 0.5
_SUBMIT: Final = ("retry", "redrive")
"""The actions that submit executions. They wait while maintenance mode rejects submissions."""
_TRIES: Final = 5
"""The number of attempts before an item with a retryable error is rejected.

A full disk or queue is waited for without limit. Otherwise the items would be rejected one by one,
and later items would overtake them.
"""

Propose = Callable[[Sequence[c.Command]], Awaitable[GroupResult]]


class BulkWork:
    """Processes the items of running bulk actions while this node leads."""

    def __init__(
        self,
        *,
        epoch: Callable[[], int | None],
        state: Callable[[], ClusterState],
        propose: Propose,
        letters: LetterActions,
        retries: Retries,
        submit: SubmitDoor,
    ) -> None:
        self._epoch = epoch
        self._state = state
        self._propose = propose
        self._letters = letters
        self._retries = retries
        self._submit = submit
        self._not_before_s: dict[str, float] = {}
        self._failures: Counter[tuple[str, str]] = Counter()

    async def run(self) -> None:
        """Process bulk actions until cancelled."""
        while True:
            try:
                pause_s = await self.round()
            except MoleculeError as error:
                # Leadership was lost or the error is temporary. Items without an outcome are
                # retried.
                _log.info("bulk_put_off", reason=error.message)
                pause_s = _IDLE_S
            await asyncio.sleep(pause_s)

    async def round(self) -> float:
        """Process a batch of each action that is due, and return the seconds to sleep."""
        epoch = self._epoch()
        running = bulk.running(self._state()) if epoch is not None else []
        self._not_before_s = {
            one.id: self._not_before_s[one.id] for one in running if one.id in self._not_before_s
        }
        if epoch is None or not running:
            self._failures.clear()
            return _IDLE_S
        loop = asyncio.get_running_loop()
        put_off: MoleculeError | None = None
        for one in running:
            if self._not_before_s.get(one.id, 0.0) > loop.time():
                continue
            if one.action in _SUBMIT and maintaining.refusal(self._state()) is not None:
                self._not_before_s[one.id] = loop.time() + _IDLE_S
                continue
            each_s = one.rate_ms / one.rate_count / 1_000 if one.rate_count else 0.0
            # Limit a batch to one second of work, so that stopping a slow action takes effect
            # promptly.
            count = max(1, min(_TOGETHER, int(1 / each_s))) if each_s else _TOGETHER
            try:
                done = await self._work(epoch, one, count)
            except MoleculeError as error:
                put_off = error  # Do not let this action block the others.
                continue
            # If no item was processed, the cluster currently has no capacity for it.
            self._not_before_s[one.id] = loop.time() + (each_s * done if done else _IDLE_S)
        if put_off is not None:
            raise put_off
        next_s = min(self._not_before_s.values(), default=0.0) - loop.time()
        return min(max(next_s, 0.0), _IDLE_S)

    async def _work(self, epoch: int, known: Bulk, count: int) -> int:
        """Process up to `count` items, and return how many got an outcome."""
        steps: list[c.BulkStep] = []
        size_bytes = 0
        for item in bulk.open_items(known, count):
            try:
                step = await self._step(known, item)
            except MoleculeError:
                if not steps:
                    raise
                break  # Commit the earlier items, but let no later item overtake this one.
            if self._waits_for_room(step.command):
                # Proposing it repeatedly while there is no capacity would fill the log.
                break
            size_bytes += step.ByteSize()
            if steps and size_bytes > _TOGETHER_BYTES:
                break
            steps.append(step)
        if not steps:
            return 0
        said = c.WorkBulk(epoch=epoch, bulk=known.id, steps=steps)
        result = await self._propose([c.Command(version=1, work_bulk=said)])
        (outcome,) = result.outcomes
        return outcome.value if isinstance(outcome, Applied) else 0

    def _waits_for_room(self, said: c.Command) -> bool:
        is_new = said.HasField("submit_execution")
        return is_new and apply_submissions.waits_for_room(self._state(), said.submit_execution)

    async def _step(self, known: Bulk, item: str) -> c.BulkStep:
        """Build the step for an item. A permanent error becomes the item's outcome."""
        try:
            command = await self._command(known, item)
        except MoleculeError as error:
            self._failures[known.id, item] += 1
            is_given_up = self._failures[known.id, item] >= _TRIES
            if isinstance(error, StorageFull) or (error.retryable and not is_given_up):
                raise
            return c.BulkStep(item=item, refused=error.code, detail=error.message)
        # boundary: a bug here would crash each leader in turn
        except Exception as error:  # noqa: BLE001
            _log.exception("bulk_item_failed", bulk=known.id, item=item)
            return c.BulkStep(item=item, refused="internal", detail=type(error).__name__)
        command.version = 1
        return c.BulkStep(item=item, command=command)

    async def _command(self, known: Bulk, item: str) -> c.Command:
        actor = Actor(ActorKind(known.actor_kind), known.actor_name)
        options = orjson.loads(known.options or b"{}")
        match known.action:
            case "retry":
                # A fixed idempotency key gives the same execution, whichever leader submits it.
                again = d.Submission(idempotency_key=f"{known.id}/{item}")
                version = str(options.get("version") or "")
                asked = d.SubmitRequest(retry_of=item, submissions=[again], version=version)
                filled = await self._retries.filled(asked)
                return c.Command(submit_execution=await self._submit.command(actor, filled))
            case "discard":
                fields = {"reason": known.reason}
                said = await self._letters.discarding(actor, item, fields)
                return c.Command(discard_letter=said)
            case "redrive":
                fields = {**options, "reason": known.reason}
                begun = await self._letters.redriving(actor, item, fields)
                return c.Command(submit_execution=begun)
            case _:
                answer = str(options.get("answer", ""))
                return self._of_execution(known, item, wire.actor_to_wire(actor), answer)

    def _of_execution(self, known: Bulk, item: str, who: c.Actor, answer: str) -> c.Command:
        why = f"{known.reason} ({known.id})" if known.reason else known.id
        match known.action:
            case "cancel":
                cancel = c.CancelExecution(execution=item, actor=who, reason=why)
                return c.Command(cancel_execution=cancel)
            case "release":
                release = c.ReleaseParked(execution=item, actor=who, reason=why)
                return c.Command(release_parked=release)
            case "fail":
                fail = c.FailParked(execution=item, actor=who, reason=why)
                return c.Command(fail_parked=fail)
            case _:
                answers = self._answers(item, answer)
                resolve = c.ResolveEffects(execution=item, answers=answers, actor=who, reason=why)
                return c.Command(resolve_effects=resolve)

    def _answers(self, execution: str, answer: str) -> list[c.Answer]:
        known = self._state().executions.get(ExecutionId(execution))
        return [
            c.Answer(effect_key=intent.effect_key, answer=answer)
            for intent in (known.intents.values() if known is not None else ())
            if intent.is_in_doubt
        ]
