"""List, acknowledge, silence and test alerts.

Invariant: these actions never affect executions, and a silenced alert is still listed.
"""

import secrets
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from molecule.access import policy
from molecule.access.policy import Action, Actor
from molecule.cluster.handlers.alert_commands import SILENCE_MS_MAX
from molecule.cluster.state.alert import ALL, TEST
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import alert_views
from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.errors import InvalidInput, NotFound
from molecule.node.replication import rejections, wire_conversion
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c

View = Mapping[str, Any]

VERBS: Final = frozenset({"alert_acknowledge", "alert_silence", "alert_unsilence", "alert_test"})


class AlertQueries:
    """Reads alerts and silences."""

    def __init__(self, state: Callable[[], ClusterState]) -> None:
        self._state = state
        self.resources = {"alerts": self.alerts, "alert": self.alert}

    async def alerts(self, _name: str, query: Mapping[str, str]) -> View:
        """Return the firing alerts and the silences. With `all`, include resolved alerts."""
        state = self._state()
        return {
            "items": alert_views.list_alerts(state, include_resolved=query.get("all") == "true"),
            "silences": alert_views.list_silences(state),
            "next": None,
        }

    async def alert(self, name: str, _query: Mapping[str, str]) -> View:
        """Return one alert by id, or by name if only one alert with that name is firing."""
        state = self._state()
        return alert_views.alert_view(state, state.alerts.fired[_resolve_alert_id(state, name)])


class AlertActions:
    """Authorizes and proposes actions on alerts. The caller should catch up the replica first."""

    def __init__(self, *, forwarder: Forwarder, state: Callable[[], ClusterState]) -> None:
        self._forwarder = forwarder
        self._state = state

    async def act(
        self, verb: str, actor: Actor, name: str, fields: Mapping[str, Any], *, within_s: float
    ) -> View:
        """Carry out an action and return the affected alert or silence.

        `name` is the name or id of an alert, or the id of a silence.
        """
        policy.check(actor, Action.HANDLE_ALERT)
        reason, by = str(fields.get("reason", "")), wire_conversion.actor_to_wire(actor)
        match verb:
            case "alert_acknowledge":
                id_ = _resolve_alert_id(self._state(), name)
                acknowledge = c.AcknowledgeAlert(id=id_, actor=by, reason=reason)
                await self._propose(
                    c.Command(version=1, acknowledge_alert=acknowledge), within_s, name
                )
                return {"id": id_, "acknowledged": True}
            case "alert_silence":
                return await self._silence(name, fields, by, within_s=within_s)
            case "alert_unsilence":
                existed = name in self._state().alerts.silences
                end_silence = c.EndSilence(id=name, actor=by)
                try:
                    await self._propose(
                        c.Command(version=1, end_silence=end_silence), within_s, name
                    )
                except NotFound:
                    if not existed:
                        # If it existed, an earlier attempt ended it and that reply was lost.
                        raise
                return {"id": name, "silent": False}
            case _:
                severity = str(fields.get("severity", "ticket"))
                command = c.TestAlert(id=_new_id(), severity=severity, actor=by, reason=reason)
                await self._propose(c.Command(version=1, test_alert=command), within_s, TEST)
                return {"id": command.id, "name": TEST, "severity": severity}

    async def _silence(
        self, name: str, fields: Mapping[str, Any], by: c.Actor, *, within_s: float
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


def _resolve_alert_id(state: ClusterState, name: str) -> str:
    """Return the id of the alert with this id or name."""
    fired = state.alerts.fired
    if name in fired:
        return name
    matching_ids: Sequence[str] = [
        alert.id for alert in fired.values() if alert.name == name and alert.is_firing
    ]
    if len(matching_ids) > 1:
        raise InvalidInput(
            f"{len(matching_ids)} alerts named {name} are firing: specify one by its id"
        )
    if not matching_ids:
        raise NotFound(f"no alert named {name} is firing, and no alert has this id")
    return matching_ids[0]


def _new_id() -> str:
    return secrets.token_hex(5)
