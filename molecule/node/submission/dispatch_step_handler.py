"""Start executions on behalf of other executions, through the normal submission checks.

Invariant: the state machine starts at most one execution per effect key, so a request may be
repeated any number of times, on any node.
"""

import hashlib
from collections.abc import Awaitable, Callable
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.command_outcome import Applied, Outcome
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
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import Submitter
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w

_OWNER_REJECTIONS: Final = frozenset({"stale_token", "unknown_execution", "stale_sequence"})
"""Rejections that concern the requesting execution itself, not the execution that it wants to
start.
"""
_LASTING_ERRORS: Final = (Overloaded, StorageFull, Draining)
"""Errors that may persist for a long time. They fail the `dispatch` step, which is then retried
according to its `retry` setting.
"""
_VOLATILE: Final = "volatile"
_UNKNOWN_PROCESS: Final = "unknown_process"


class Dispatcher:
    """Handles dispatch requests from this voter's workers and from worker nodes."""

    def __init__(
        self,
        *,
        submit: Submitter,
        forwarder: Forwarder,
        read_barrier: Callable[[], Awaitable[None]],
        limits: Limits,
    ) -> None:
        self._submit = submit
        self._forwarder = forwarder
        self._read_barrier = read_barrier
        # Use the same timeout as for other worker commands.
        self._within_s = limits.worker_command_ms_max / 1000

    async def start(self, dispatch: w.DispatchAsk) -> w.WordOutcome:
        """Start the requested execution and return the outcome.

        Transient errors are raised instead, and the caller should repeat the request.
        """
        try:
            submission = await self._build_submission(dispatch)
        except MoleculeError as error:
            is_transient = isinstance(error, Unavailable) and not isinstance(error, _LASTING_ERRORS)
            if is_transient or not error.definite:
                raise
            code = _UNKNOWN_PROCESS if isinstance(error, NotFound) else error.code
            return w.WordOutcome(code=code, message=error.message)
        command = c.DispatchExecution(
            execution=dispatch.execution,
            token=dispatch.token,
            sequence=dispatch.sequence,
            effect_key=dispatch.effect_key,
            submission=submission,
            wait=dispatch.wait,
            record=dispatch.record if dispatch.HasField("record") else None,
        )
        commands = [c.Command(version=1, dispatch_execution=command)]
        result = await self._forwarder.propose_with_retry(commands, within_s=self._within_s)
        return _to_worker_outcome(result.outcomes[0], submission)

    async def _build_submission(self, dispatch: w.DispatchAsk) -> c.SubmitExecution:
        actor = Actor(ActorKind.EXECUTION, dispatch.execution)
        key = _idempotency_key(dispatch)
        request = d.SubmitRequest(
            environment=dispatch.environment,
            process=dispatch.process,
            submissions=[d.Submission(idempotency_key=key, input=dispatch.input)],
        )
        try:
            _, version = self._submit.find_deployment(request, or_deleted=True)
        except NotFound:
            # A deployment just made through another node may not have been replicated here yet.
            await self._read_barrier()
            _, version = self._submit.find_deployment(request, or_deleted=True)
        if version.durability == _VOLATILE:
            raise InvalidInput(
                f"{dispatch.process} is volatile: it runs only while a caller waits for its result"
            )
        try:
            submission = await self._submit.prepare_command(actor, request)
        except StorageFull:
            # A failed node may already have dispatched this effect, in an entry that is not applied
            # here yet.
            await self._read_barrier()
            submission = await self._submit.prepare_command(actor, request)
        # Use the key as the digest, so that a retry with a different document maps to the same
        # execution.
        submission.body_digest = key
        submission.trace = dispatch.trace
        return submission


def _idempotency_key(dispatch: w.DispatchAsk) -> str:
    text = f"{dispatch.environment}\0{dispatch.process}\0{dispatch.effect_key}"
    return f"dispatch:{hashlib.sha256(text.encode()).hexdigest()}"


def _to_worker_outcome(outcome: Outcome, submission: c.SubmitExecution) -> w.WordOutcome:
    if isinstance(outcome, Applied):
        answer, value = (str(outcome.facts.get(name, "")) for name in ("answer", "value"))
        return w.WordOutcome(applied=True, answer=answer, value=value)
    current = int(outcome.facts.get("current", 0))
    if outcome.reason in _OWNER_REJECTIONS:
        return w.WordOutcome(code=outcome.reason, current=current)
    if outcome.reason == "limit":
        limit = str(outcome.facts["limit"])
        return w.WordOutcome(code=limit, message=f"the limit {limit} has been reached")
    error = rejections.rejection_error(
        outcome,
        execution=submission.execution,
        process=submission.process,
        environment=submission.environment,
    )
    return w.WordOutcome(code=outcome.reason, message=error.message)
