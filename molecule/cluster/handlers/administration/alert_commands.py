"""Handle commands that record, test, acknowledge and silence alerts.

The scheduler on the leader evaluates alert conditions. The state stores what was notified,
acknowledged and silenced, so that a new leader can continue from there.

Invariant: the numbers of stored alerts and silences are limited, and a firing alert is never
dropped in favour of a resolved one.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules.executions import step_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.alert import (
    FIRING,
    PAGE,
    RESOLVED,
    TEST,
    Acknowledgement,
    AlertInstance,
    Silence,
)
from molecule.wire.v1 import commands_pb2 as wire

FIRING_MAX: Final = 500
"""The maximum number of firing alerts. Alerts of severity `page` are counted separately from all
others, so that a flood of less urgent alerts cannot block them.
"""
RESOLVED_MAX: Final = 200
SILENCES_MAX: Final = 200
SILENCE_MS_MAX: Final = 30 * 24 * 3_600_000
_LABELS_MAX: Final = 16


def record_alerts(state: ClusterState, command: wire.RecordAlerts, changes: Changes) -> Outcome:
    """Record fired, resolved and notified alerts; the outcome value is the number of changes."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    fired = state.alerts.fired
    changed = 0
    capacity = {
        is_page: remaining_capacity(state, PAGE if is_page else "") for is_page in (True, False)
    }
    for began in command.began:
        alert = fired.get(began.id)
        is_already_firing = alert is not None and alert.is_firing
        is_page = began.severity == PAGE
        if not began.id or is_already_firing or not capacity[is_page]:
            continue
        capacity[is_page] -= 1
        _store(state, _new_alert(state, began), changes)
        changed += 1
    for id_ in command.over:
        alert = fired.get(id_)
        if alert is not None and alert.is_firing:
            _store(state, replace(alert, resolved_at_ms=max(1, state.time_ms)), changes)
            changed += 1
    for notified in command.told:
        alert = fired.get(notified.id)
        if (
            alert is not None
            and alert.since_ms == notified.since_ms
            and notified.state in _NOTIFIABLE_STATES
        ):
            _store(state, replace(alert, notified_state=notified.state), changes)
            changed += 1
    _prune(state, changes)
    return Applied(changed)


_NOTIFIABLE_STATES: Final = (FIRING, RESOLVED)


def test_alert(state: ClusterState, command: wire.TestAlert, changes: Changes) -> Outcome:
    """Fire a test alert, which resolves soon after it has been notified."""
    if not command.id:
        return Rejected("invalid", {"field": "id"})
    if command.id in state.alerts.fired:
        return Applied(0, {"repeated": True})
    if not remaining_capacity(state, command.severity):
        return Rejected("limit", {"limit": "alerts"})
    by, reason = actor_text(command.actor), step_records.truncate(state, command.reason)
    began = wire.RecordAlerts.Began(
        id=command.id,
        name=TEST,
        severity=command.severity,
        labels={"by": by},
        text=reason or f"{by} wants to see whether this arrives.",
    )
    _store(state, _new_alert(state, began), changes)
    return Applied(1)


def acknowledge_alert(
    state: ClusterState, command: wire.AcknowledgeAlert, changes: Changes
) -> Outcome:
    """Acknowledge an alert, which suppresses further notifications while it fires."""
    alert = state.alerts.fired.get(command.id)
    if alert is None:
        return Rejected("unknown_alert", {"alert": command.id})
    if not alert.is_firing:
        return Rejected("alert_over", {"alert": command.id})
    if alert.acknowledged is not None:
        return Applied(0, {"repeated": True, "by": alert.acknowledged.actor})
    by, reason = actor_text(command.actor), step_records.truncate(state, command.reason)
    _store(state, replace(alert, acknowledged=Acknowledgement(state.time_ms, by, reason)), changes)
    return Applied(1)


def silence_alerts(state: ClusterState, command: wire.SilenceAlerts, changes: Changes) -> Outcome:
    """Silence matching alerts; the outcome value is the cluster time at which the silence ends."""
    silences = state.alerts.silences
    if not command.id or not command.name or not 0 < command.for_ms <= SILENCE_MS_MAX:
        return Rejected("invalid", {"field": "for_ms" if command.id and command.name else "name"})
    if command.id in silences:
        return Applied(silences[command.id].until_ms, {"repeated": True})
    _prune(state, changes)
    if len(silences) >= SILENCES_MAX:
        return Rejected("limit", {"limit": "silences"})
    changes.dirty.mark("silences", command.id)
    silences[command.id] = Silence(
        id=command.id,
        name=step_records.truncate(state, command.name),
        labels=_truncate_labels(state, command.labels),
        at_ms=state.time_ms,
        until_ms=state.time_ms + command.for_ms,
        actor=actor_text(command.actor),
        reason=step_records.truncate(state, command.reason),
    )
    return Applied(silences[command.id].until_ms)


def end_silence(state: ClusterState, command: wire.EndSilence, changes: Changes) -> Outcome:
    """Remove a silence, so that alerts that are still firing are notified."""
    if command.id not in state.alerts.silences:
        return Rejected("unknown_silence", {"silence": command.id})
    changes.dirty.mark("silences", command.id)
    del state.alerts.silences[command.id]
    return Applied(1)


def _new_alert(state: ClusterState, began: wire.RecordAlerts.Began) -> AlertInstance:
    return AlertInstance(
        id=began.id,
        name=step_records.truncate(state, began.name),
        severity=step_records.truncate(state, began.severity),
        labels=_truncate_labels(state, began.labels),
        text=step_records.truncate(state, began.text),
        since_ms=state.time_ms,
    )


def _truncate_labels(state: ClusterState, labels: Mapping[str, str]) -> dict[str, str]:
    return {
        name: step_records.truncate(state, labels[name]) for name in sorted(labels)[:_LABELS_MAX]
    }


def _store(state: ClusterState, fired: AlertInstance, changes: Changes) -> None:
    changes.dirty.mark("alerts", fired.id)
    state.alerts.fired[fired.id] = fired


def remaining_capacity(state: ClusterState, severity: str) -> int:
    """Return how many more alerts of this severity may fire."""
    is_page = severity == PAGE
    firing = (alert for alert in state.alerts.fired.values() if alert.is_firing)
    return max(0, FIRING_MAX - sum((alert.severity == PAGE) == is_page for alert in firing))


def _prune(state: ClusterState, changes: Changes) -> None:
    """Remove expired silences, and the oldest resolved alerts beyond the limit."""
    fired, silences = state.alerts.fired, state.alerts.silences
    resolved = sorted(
        (entry.resolved_at_ms, entry.id) for entry in fired.values() if not entry.is_firing
    )
    for _, id_ in resolved[: max(0, len(resolved) - RESOLVED_MAX)]:
        changes.dirty.mark("alerts", id_)
        del fired[id_]
    for id_ in [entry.id for entry in silences.values() if entry.until_ms <= state.time_ms]:
        changes.dirty.mark("silences", id_)
        del silences[id_]
