"""Handle commands that record, test, acknowledge and silence alerts.

The scheduler on the leader evaluates alert conditions. The state stores what was notified,
acknowledged and silenced, so that a new leader can continue from there.

Invariant: both tables are limited in size, and a firing alert is never dropped in favour of a
resolved one.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.cluster import records
from molecule.cluster.alert import FIRING, PAGE, RESOLVED, TEST, Acknowledged, Fired, Silence
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.wire.v1 import commands_pb2 as wire

FIRING_MAX: Final = 500
"""The limit applies separately to pages and other alerts, so a flood of tickets cannot block a
page.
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
    left = {is_page: room(state, PAGE if is_page else "") for is_page in (True, False)}
    for began in command.began:
        known = fired.get(began.id)
        is_known = known is not None and known.is_firing
        is_page = began.severity == PAGE
        if not began.id or is_known or not left[is_page]:
            continue
        left[is_page] -= 1
        _keep(state, _fired(state, began), changes)
        changed += 1
    for id_ in command.over:
        known = fired.get(id_)
        if known is not None and known.is_firing:
            _keep(state, replace(known, resolved_at_ms=max(1, state.time_ms)), changes)
            changed += 1
    for told in command.told:
        known = fired.get(told.id)
        if known is not None and known.since_ms == told.since_ms and told.state in _TOLD:
            _keep(state, replace(known, told=told.state), changes)
            changed += 1
    _forget(state, changes)
    return Applied(changed)


_TOLD: Final = (FIRING, RESOLVED)


def test_alert(state: ClusterState, command: wire.TestAlert, changes: Changes) -> Outcome:
    """Fire a test alert, which resolves soon after it has been notified."""
    if not command.id:
        return Rejected("invalid", {"field": "id"})
    if command.id in state.alerts.fired:
        return Applied(0, {"repeated": True})
    if not room(state, command.severity):
        return Rejected("limit", {"limit": "alerts"})
    by, reason = actor_text(command.actor), records.text(state, command.reason)
    began = wire.RecordAlerts.Began(
        id=command.id,
        name=TEST,
        severity=command.severity,
        labels={"by": by},
        text=reason or f"{by} wants to see whether this arrives.",
    )
    _keep(state, _fired(state, began), changes)
    return Applied(1)


def acknowledge_alert(
    state: ClusterState, command: wire.AcknowledgeAlert, changes: Changes
) -> Outcome:
    """Acknowledge an alert, which suppresses further notifications while it fires."""
    known = state.alerts.fired.get(command.id)
    if known is None:
        return Rejected("unknown_alert", {"alert": command.id})
    if not known.is_firing:
        return Rejected("alert_over", {"alert": command.id})
    if known.acknowledged is not None:
        return Applied(0, {"repeated": True, "by": known.acknowledged.actor})
    by, reason = actor_text(command.actor), records.text(state, command.reason)
    _keep(state, replace(known, acknowledged=Acknowledged(state.time_ms, by, reason)), changes)
    return Applied(1)


def silence_alerts(state: ClusterState, command: wire.SilenceAlerts, changes: Changes) -> Outcome:
    """Silence matching alerts; the outcome value is the cluster time at which the silence ends."""
    silences = state.alerts.silences
    if not command.id or not command.name or not 0 < command.for_ms <= SILENCE_MS_MAX:
        return Rejected("invalid", {"field": "for_ms" if command.id and command.name else "name"})
    if command.id in silences:
        return Applied(silences[command.id].until_ms, {"repeated": True})
    _forget(state, changes)
    if len(silences) >= SILENCES_MAX:
        return Rejected("limit", {"limit": "silences"})
    changes.dirty.mark("silences", command.id)
    silences[command.id] = Silence(
        id=command.id,
        name=records.text(state, command.name),
        labels=_labels(state, command.labels),
        at_ms=state.time_ms,
        until_ms=state.time_ms + command.for_ms,
        actor=actor_text(command.actor),
        reason=records.text(state, command.reason),
    )
    return Applied(silences[command.id].until_ms)


def end_silence(state: ClusterState, command: wire.EndSilence, changes: Changes) -> Outcome:
    """Remove a silence, so that alerts that are still firing are notified."""
    if command.id not in state.alerts.silences:
        return Rejected("unknown_silence", {"silence": command.id})
    changes.dirty.mark("silences", command.id)
    del state.alerts.silences[command.id]
    return Applied(1)


def _fired(state: ClusterState, began: wire.RecordAlerts.Began) -> Fired:
    return Fired(
        id=began.id,
        name=records.text(state, began.name),
        severity=records.text(state, began.severity),
        labels=_labels(state, began.labels),
        text=records.text(state, began.text),
        since_ms=state.time_ms,
    )


def _labels(state: ClusterState, told: Mapping[str, str]) -> dict[str, str]:
    return {name: records.text(state, told[name]) for name in sorted(told)[:_LABELS_MAX]}


def _keep(state: ClusterState, fired: Fired, changes: Changes) -> None:
    changes.dirty.mark("alerts", fired.id)
    state.alerts.fired[fired.id] = fired


def room(state: ClusterState, severity: str) -> int:
    """Return how many more alerts of this severity may fire."""
    is_page = severity == PAGE
    firing = (one for one in state.alerts.fired.values() if one.is_firing)
    return max(0, FIRING_MAX - sum((one.severity == PAGE) == is_page for one in firing))


def _forget(state: ClusterState, changes: Changes) -> None:
    """Remove expired silences, and the oldest resolved alerts beyond the limit."""
    fired, silences = state.alerts.fired, state.alerts.silences
    over = sorted((one.resolved_at_ms, one.id) for one in fired.values() if not one.is_firing)
    for _, id_ in over[: max(0, len(over) - RESOLVED_MAX)]:
        changes.dirty.mark("alerts", id_)
        del fired[id_]
    for id_ in [one.id for one in silences.values() if one.until_ms <= state.time_ms]:
        changes.dirty.mark("silences", id_)
        del silences[id_]
