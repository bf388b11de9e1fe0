"""Start executions on behalf of other executions, through the normal submission checks.

Invariant: the state machine starts at most one execution per effect key, so a request may be
repeated any number of times, on any node.
"""

import hashlib
from collections.abc import Awaitable, Callable
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.outcome import Applied, Outcome
from molecule.config import Limits
from molecule.model.errors import (
    Draining,
    InvalidInput,
    MoleculeError,
    NotFound,
    Overloaded,
    StorageFull,
    Unavailable,
)
from molecule.node import refusals
from molecule.node.forwarder import Forwarder
from molecule.node.submit import SubmitDoor
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_FOR_THE_HOLDER: Final = frozenset({"stale_token", "unknown_execution", "stale_sequence"})
"""Rejections that concern the requesting execution itself, not the execution that it wants to
start.
"""
_NOT_NOW: Final = (Overloaded, StorageFull, Draining)
"""Conditions that may last. They fail the step, which is then retried according to its `retry`
setting.
"""
_VOLATILE: Final = "volatile"
_UNKNOWN: Final = "unknown_process"


class Dispatching:
    """Handles dispatch requests from this voter's workers and from worker nodes."""

    def __init__(
        self,
        *,
        submit: SubmitDoor,
        forwarder: Forwarder,
        read_behind: Callable[[], Awaitable[None]],
        limits: Limits,
    ) -> None:
        self._submit = submit
        self._forwarder = forwarder
        self._read_behind = read_behind
        # Use the same timeout as for other worker commands.
        self._within_s = limits.worker_word_ms_max / 1000

    async def start(self, asked: w.DispatchAsk) -> w.WordOutcome:
        """Start the requested execution and return the outcome.

        Transient errors are raised instead, and the caller should repeat the request.
        """
        try:
            submission = await self._submission(asked)
        except MoleculeError as error:
            passes = isinstance(error, Unavailable) and not isinstance(error, _NOT_NOW)
            if passes or not error.definite:
                raise
            code = _UNKNOWN if isinstance(error, NotFound) else error.code
            return w.WordOutcome(code=code, message=error.message)
        command = c.DispatchExecution(
            execution=asked.execution,
            token=asked.token,
            sequence=asked.sequence,
            effect_key=asked.effect_key,
            submission=submission,
            wait=asked.wait,
        )
        said = [c.Command(version=1, dispatch_execution=command)]
        result = await self._forwarder.insist(said, within_s=self._within_s)
        return _told(result.outcomes[0], submission)

    async def _submission(self, asked: w.DispatchAsk) -> c.SubmitExecution:
        actor = Actor(ActorKind.EXECUTION, asked.execution)
        key = _key(asked)
        request = d.SubmitRequest(
            environment=asked.environment,
            process=asked.process,
            submissions=[d.Submission(idempotency_key=key, input=asked.input)],
        )
        try:
            _, version = self._submit.deployment(request)
        except NotFound:
            # A deployment just made through another node may not have been replicated here yet.
            await self._read_behind()
            _, version = self._submit.deployment(request)
        if version.durability == _VOLATILE:
            raise InvalidInput(
                f"{asked.process} is volatile: it runs only while a caller waits for its result"
            )
        try:
            submission = await self._submit.command(actor, request)
        except StorageFull:
            # A failed node may already have dispatched this effect, in an entry that is not applied
            # here yet.
            await self._read_behind()
            submission = await self._submit.command(actor, request)
        # Use the key as the digest, so that a retry with a different document maps to the same
        # execution.
        submission.body_digest = key
        submission.trace = asked.trace
        return submission


def _key(asked: w.DispatchAsk) -> str:
    text = f"{asked.environment}\0{asked.process}\0{asked.effect_key}"
    return f"dispatch:{hashlib.sha256(text.encode()).hexdigest()}"


def _told(outcome: Outcome, submission: c.SubmitExecution) -> w.WordOutcome:
    if isinstance(outcome, Applied):
        answer, value = (str(outcome.facts.get(name, "")) for name in ("answer", "value"))
        return w.WordOutcome(applied=True, answer=answer, value=value)
    current = int(outcome.facts.get("current", 0))
    if outcome.reason in _FOR_THE_HOLDER:
        return w.WordOutcome(code=outcome.reason, current=current)
    if outcome.reason == "limit":
        limit = str(outcome.facts["limit"])
        return w.WordOutcome(code=limit, message=f"the limit {limit} has been reached")
    error = refusals.error_of(
        outcome,
        execution=submission.execution,
        process=submission.process,
        environment=submission.environment,
    )
    return w.WordOutcome(code=outcome.reason, message=error.message)
