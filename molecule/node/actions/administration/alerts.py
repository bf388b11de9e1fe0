"""Acknowledge, silence and test alerts.

Invariant: these actions never affect executions, and a silenced alert is still listed.
"""

import secrets
from collections.abc import Callable

from molecule.cluster.handlers.administration.alert_commands import SILENCE_MS_MAX
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.alert import ALL, TEST
from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.operations.alerts import (
    ACKNOWLEDGE_ALERT,
    END_SILENCE,
    SILENCE_ALERTS,
    TEST_ALERT,
    AlertTestArguments,
    SilenceArguments,
)
from molecule.model.operations.declaration.base import NoArguments, ReasonArguments
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.alerts import resolve_alert_id
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


class AlertActions:
    """Authorizes and proposes actions on alerts."""

    def __init__(self, *, forwarder: Forwarder, state: Callable[[], ClusterState]) -> None:
        self._forwarder = forwarder
        self._state = state

    @handles_action(ACKNOWLEDGE_ALERT)
    async def _handle_acknowledge(self, call: ActionCall[ReasonArguments]) -> View:
        id_ = resolve_alert_id(self._state(), call.name)
        acknowledge = c.AcknowledgeAlert(
            id=id_,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=str(call.arguments.get("reason", "")),
        )
        await self._propose(
            c.Command(version=1, acknowledge_alert=acknowledge), call.within_s, call.name
        )
        return {"id": id_, "acknowledged": True}

    @handles_action(END_SILENCE)
    async def _handle_end_silence(self, call: ActionCall[NoArguments]) -> View:
        existed = call.name in self._state().alerts.silences
        end_silence = c.EndSilence(
            id=call.name, actor=protobuf_conversion.actor_to_wire(call.actor)
        )
        try:
            await self._propose(
                c.Command(version=1, end_silence=end_silence), call.within_s, call.name
            )
        except NotFound:
            # If it existed, an earlier attempt ended it and that reply was lost.
            if not existed:
                raise
        return {"id": call.name, "silent": False}

    @handles_action(TEST_ALERT)
    async def _handle_test(self, call: ActionCall[AlertTestArguments]) -> View:
        severity = str(call.arguments.get("severity", "ticket"))
        command = c.TestAlert(
            id=_new_id(),
            severity=severity,
            actor=protobuf_conversion.actor_to_wire(call.actor),
            reason=str(call.arguments.get("reason", "")),
        )
        await self._propose(c.Command(version=1, test_alert=command), call.within_s, TEST)
        return {"id": command.id, "name": TEST, "severity": severity}

    @handles_action(SILENCE_ALERTS)
    async def _handle_silence(self, call: ActionCall[SilenceArguments]) -> View:
        by = protobuf_conversion.actor_to_wire(call.actor)
        return await self._silence(call.name, call.arguments, by, within_s=call.within_s)

    async def _silence(
        self, name: str, fields: SilenceArguments, by: c.Actor, *, within_s: float
    ) -> View:
        if name not in (ALL, TEST, *ALERTS):
            raise NotFound(f"there is no alert {name}; valid names: {', '.join(sorted(ALERTS))}")
        for_ms = int(fields["for_ms"])
        if not 0 < for_ms <= SILENCE_MS_MAX:
            raise InvalidInput(
                f"a silence must last longer than 0 and at most {SILENCE_MS_MAX // 86_400_000} days"
            )
        command = c.SilenceAlerts(
            id=_new_id(),
            name=name,
            labels=fields.get("labels") or {},
            for_ms=for_ms,
            actor=by,
            reason=str(fields.get("reason", "")),
        )
        until_ms = await self._propose(c.Command(version=1, silence_alerts=command), within_s, name)
        return {"id": command.id, "name": name, "silent": True, "until_ms": until_ms}

    async def _propose(self, command: c.Command, within_s: float, name: str) -> int:
        result = await self._forwarder.propose_with_retry([command], within_s=within_s)
        return rejections.require_applied(result, alert=name, silence=name).value


def _new_id() -> str:
    return secrets.token_hex(5)
