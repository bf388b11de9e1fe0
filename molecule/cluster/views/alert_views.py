"""Build JSON views of alerts and silences from the state and the alert catalogue."""

from collections.abc import Mapping
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.alert import AlertInstance, Silence
from molecule.model.alerting.alert_catalog import ALERTS, render_text

View = Mapping[str, Any]


def list_alerts(state: ClusterState, *, include_resolved: bool) -> list[View]:
    """Return the firing alerts, optionally followed by the resolved ones.

    Within each of the two, alerts of severity `page` come first, and then the newest.
    """
    selected = [
        instance
        for instance in state.alerts.fired.values()
        if instance.is_firing or include_resolved
    ]
    selected.sort(
        key=lambda instance: (
            not instance.is_firing,
            instance.severity != "page",
            -instance.since_ms,
            instance.id,
        )
    )
    return [alert_view(state, instance) for instance in selected]


def alert_view(state: ClusterState, fired: AlertInstance) -> View:
    """Return the view of one alert."""
    definition, acknowledgement = ALERTS.get(fired.name), fired.acknowledged
    covering = [
        rule.until_ms
        for rule in state.alerts.silences.values()
        if rule.covers(fired, time_ms=state.time_ms)
    ]
    return {
        "id": fired.id,
        "name": fired.name,
        "severity": fired.severity,
        "state": fired.state,
        "labels": dict(fired.labels),
        "text": fired.text,
        "first": render_text(definition.first_action, fired.labels)
        if definition is not None
        else "",
        "runbook": definition.runbook_url() if definition is not None else "",
        "owner": definition.owner if definition is not None else "",
        "began_at_ms": fired.since_ms,
        "resolved_at_ms": fired.resolved_at_ms,
        "told": fired.notified_state,
        "acknowledged": acknowledgement._asdict() if acknowledgement is not None else None,
        "silent_until_ms": max(covering, default=0),
    }


def list_silences(state: ClusterState) -> list[View]:
    """Return the active silences, ordered by end time."""
    active = [rule for rule in state.alerts.silences.values() if state.time_ms < rule.until_ms]
    return [
        silence_view(rule) for rule in sorted(active, key=lambda rule: (rule.until_ms, rule.id))
    ]


def silence_view(rule: Silence) -> View:
    """Return the view of one silence."""
    return {
        "id": rule.id,
        "name": rule.name,
        "labels": dict(rule.labels),
        "at_ms": rule.at_ms,
        "until_ms": rule.until_ms,
        "actor": rule.actor,
        "reason": rule.reason,
    }
