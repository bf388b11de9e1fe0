"""Build JSON views of alerts and silences from the state and the alert catalogue."""

from collections.abc import Mapping
from typing import Any

from molecule.cluster.alert import Fired, Silence
from molecule.cluster.state import ClusterState
from molecule.model.alerts import ALERTS, text

View = Mapping[str, Any]


def alerts(state: ClusterState, *, also_over: bool) -> list[View]:
    """Return firing alerts, pages first and then newest first, and optionally resolved ones."""
    known = [one for one in state.alerts.fired.values() if one.is_firing or also_over]
    known.sort(key=lambda one: (not one.is_firing, one.severity != "page", -one.since_ms, one.id))
    return [alert(state, one) for one in known]


def alert(state: ClusterState, fired: Fired) -> View:
    """Return the view of one alert."""
    known, by = ALERTS.get(fired.name), fired.acknowledged
    covering = [
        one.until_ms
        for one in state.alerts.silences.values()
        if one.covers(fired, time_ms=state.time_ms)
    ]
    return {
        "id": fired.id,
        "name": fired.name,
        "severity": fired.severity,
        "state": fired.state,
        "labels": dict(fired.labels),
        "text": fired.text,
        "first": text(known.first, fired.labels) if known is not None else "",
        "runbook": known.runbook if known is not None else "",
        "owner": known.owner if known is not None else "",
        "began_at_ms": fired.since_ms,
        "resolved_at_ms": fired.resolved_at_ms,
        "told": fired.told,
        "acknowledged": by._asdict() if by is not None else None,
        "silent_until_ms": max(covering, default=0),
    }


def silences(state: ClusterState) -> list[View]:
    """Return the active silences, ordered by end time."""
    known = [one for one in state.alerts.silences.values() if state.time_ms < one.until_ms]
    return [silence(one) for one in sorted(known, key=lambda one: (one.until_ms, one.id))]


def silence(known: Silence) -> View:
    """Return the view of one silence."""
    return {
        "id": known.id,
        "name": known.name,
        "labels": dict(known.labels),
        "at_ms": known.at_ms,
        "until_ms": known.until_ms,
        "actor": known.actor,
        "reason": known.reason,
    }
