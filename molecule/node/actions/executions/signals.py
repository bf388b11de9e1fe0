"""Send signals to executions.

Invariant: the response is sent after the signal has committed, so an accepted signal is never lost.
"""

from typing import Any

from molecule.access.policy import Actor
from molecule.config import Limits
from molecule.model.codec import payload
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.model.naming import approval_ids, completion_signals
from molecule.model.naming.signal_names import CORRELATION_LENGTH_MAX, body_digest, is_signal_name
from molecule.model.operations.executions import SEND_SIGNAL, SignalArguments
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


class SignalActions:
    """Authorizes, validates and proposes signals."""

    def __init__(self, *, forwarder: Forwarder, payloads: PayloadStore, limits: Limits) -> None:
        self._forwarder = forwarder
        self._payloads = payloads
        self._limits = limits

    @handles_action(SEND_SIGNAL, catch_up=CatchUp.SKIP)
    async def _handle_send(self, call: ActionCall[SignalArguments]) -> View:
        return await self.send(call.actor, call.name, call.arguments, within_s=call.within_s)

    async def send(
        self, actor: Actor, execution: str, fields: SignalArguments, *, within_s: float
    ) -> dict[str, Any]:
        """Store a signal for an unfinished execution, once per idempotency key."""
        key, name = str(fields["key"]), str(fields["name"])
        correlation = str(fields.get("correlation", ""))
        self._validate(key, name, correlation)
        if approval_ids.step_for_signal(key) or completion_signals.completed_execution(key):
            what = "approvals or execution completions"
            raise InvalidInput(
                f"the key of a signal cannot start with a prefix that is reserved for {what}"
            )
        content = payload.encode_value(fields.get("value"), in_order=True)
        if len(content) > self._limits.signal_body_bytes_max:
            raise LimitExceeded(
                limit="signal_body_bytes_max",
                allowed=self._limits.signal_body_bytes_max,
                asked=len(content),
            )
        command = c.SignalExecution(
            execution=execution,
            signal=key,
            name=name,
            correlation=correlation,
            body_digest=body_digest(name, correlation, payload.encode_value(fields.get("value"))),
            payload=await self._payloads.payload(content),
            actor=protobuf_conversion.actor_to_wire(actor),
        )
        commands = [c.Command(version=1, signal_execution=command)]
        result = await self._forwarder.propose_with_retry(commands, within_s=within_s)
        facts = rejections.require_applied(result, execution=execution, key=key).facts
        return {
            "execution": execution,
            "signal": name,
            "idempotency_key": key,
            "state": facts.get("state", ""),
            "repeated_key": bool(facts.get("repeated", False)),
        }

    def _validate(self, key: str, name: str, correlation: str) -> None:
        if not is_signal_name(name):
            raise InvalidInput(
                f"{name!r} is not a valid signal name: use letters, digits, '-', '_' and "
                "'.' (at most 128 characters)",
                field="name",
            )
        for what, text, allowed in (
            ("idempotency_key_length_max", key, self._limits.idempotency_key_length_max),
            ("correlation", correlation, CORRELATION_LENGTH_MAX),
        ):
            if len(text) > allowed:
                raise LimitExceeded(limit=what, allowed=allowed, asked=len(text))
