"""Operator actions on one execution: cancel, release, fail and resolve."""

from collections.abc import Callable, Sequence

from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.errors import InvalidInput
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.model.operations.executions import (
    CANCEL_EXECUTION,
    FAIL_EXECUTION,
    GET_EXECUTION,
    RELEASE_EXECUTION,
    RESOLVE_EXECUTION,
    ResolveArguments,
)
from molecule.model.records.record_keys import RESULT_BYTES_MAX
from molecule.node.actions import change_reason
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


class ExecutionActions:
    """Authorizes and proposes operator actions on executions."""

    def __init__(
        self, *, forwarder: Forwarder, state: Callable[[], ClusterState], limits: Limits
    ) -> None:
        self._forwarder = forwarder
        self._state = state
        self._limits = limits

    @handles_action(CANCEL_EXECUTION, catch_up=CatchUp.SKIP)
    async def _handle_cancel(self, call: ActionCall[ReasonArguments]) -> View:
        await self.cancel(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_EXECUTION, call.name)

    async def cancel(
        self, actor: Actor, execution: str, fields: ReasonArguments, *, within_s: float
    ) -> None:
        """Cancel the execution. Raises `WrongState` if it has already finished in another state."""
        command = c.CancelExecution(
            execution=execution,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        envelope = c.Command(version=1, cancel_execution=command)
        await self._propose(envelope, execution, within_s, repeat_unknown=True)

    @handles_action(RELEASE_EXECUTION, catch_up=CatchUp.SKIP)
    async def _handle_release(self, call: ActionCall[ReasonArguments]) -> View:
        await self.release(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_EXECUTION, call.name)

    async def release(
        self, actor: Actor, execution: str, fields: ReasonArguments, *, within_s: float
    ) -> None:
        """Resume a quarantined or held execution and reset its crash count.

        Raises `WrongState` if the execution is in any other state.
        """
        command = c.ReleaseParked(
            execution=execution,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, release_parked=command), execution, within_s)

    @handles_action(FAIL_EXECUTION, catch_up=CatchUp.SKIP)
    async def _handle_fail(self, call: ActionCall[ReasonArguments]) -> View:
        await self.fail(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_EXECUTION, call.name)

    async def fail(
        self, actor: Actor, execution: str, fields: ReasonArguments, *, within_s: float
    ) -> None:
        """Fail a parked execution. Raises `WrongState` if it is not parked."""
        command = c.FailParked(
            execution=execution,
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        await self._propose(c.Command(version=1, fail_parked=command), execution, within_s)

    # `all` refers to the in-doubt effects in this node's replica, so it must be current.
    @handles_action(RESOLVE_EXECUTION)
    async def _handle_resolve(self, call: ActionCall[ResolveArguments]) -> View:
        await self.resolve(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_EXECUTION, call.name)

    async def resolve(
        self, actor: Actor, execution: str, fields: ResolveArguments, *, within_s: float
    ) -> None:
        """Record an operator's answers on whether an execution's in-doubt effects happened.

        Raises `Conflict` if it is too early to declare that an effect did not happen.
        """
        command = c.ResolveEffects(
            execution=execution,
            answers=self._answers(execution, fields),
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        if fields.get("result") is not None and command.answers:
            command.answers[0].result = self._encode_result(command, fields["result"])
        await self._propose(c.Command(version=1, resolve_effects=command), execution, within_s)

    def _encode_result(self, command: c.ResolveEffects, result: object) -> bytes:
        if [answer.answer for answer in command.answers] != ["done"]:
            raise InvalidInput(
                "a result belongs to one effect with the answer `done`: resolve that effect alone"
            )
        encoded = payload.encode_entry({"value": [result], "properties": {}})
        if len(encoded) > RESULT_BYTES_MAX:
            raise InvalidInput(
                f"the result has more than {RESULT_BYTES_MAX} bytes: leave out the fields that no "
                "later step needs"
            )
        return encoded

    def _answers(self, execution: str, fields: ResolveArguments) -> Sequence[c.Answer]:
        answer_for_all = fields.get("all")
        if answer_for_all:
            active = self._state().executions.get(ExecutionId(execution))
            intents = active.intents.values() if active is not None else ()
            return [
                c.Answer(effect_key=intent.effect_key, answer=str(answer_for_all))
                for intent in intents
                if intent.is_in_doubt
            ]
        return [
            c.Answer(
                effect_key=str(answer["effect"]),
                answer=str(answer["answer"]),
                occurrence=answer.get("occurrence", ""),
            )
            for answer in fields.get("answers", ())
        ]

    async def _propose(
        self, command: c.Command, execution: str, within_s: float, *, repeat_unknown: bool = False
    ) -> None:
        """Propose the command and raise an error if it is rejected.

        By default it is not retried after an unknown outcome, because by then the execution may be
        in doubt or parked again for a new reason.
        """
        result = await self._forwarder.propose_with_retry(
            [command], within_s=within_s, repeat_unknown=repeat_unknown
        )
        rejections.require_applied(result, execution=execution)
