"""Encode and decode the snapshot rows of alerts and silences."""

from collections.abc import Callable, Mapping
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.alert import Acknowledgement, AlertInstance, Silence
from molecule.wire.v1 import state_pb2


def _encode_alert(state: ClusterState, key: str) -> bytes | None:
    fired = state.alerts.fired.get(key)
    if fired is None:
        return None
    acknowledgement = fired.acknowledged
    return state_pb2.AlertRow(
        name=fired.name,
        severity=fired.severity,
        labels=fired.labels,
        text=fired.text,
        since_ms=fired.since_ms,
        resolved_at_ms=fired.resolved_at_ms,
        told=fired.notified_state,
        acknowledged=state_pb2.AlertRow.Acknowledged(**acknowledgement._asdict())
        if acknowledgement is not None
        else None,
    ).SerializeToString(deterministic=True)


def _encode_silence(state: ClusterState, key: str) -> bytes | None:
    silence = state.alerts.silences.get(key)
    if silence is None:
        return None
    return state_pb2.SilenceRow(
        name=silence.name,
        labels=silence.labels,
        at_ms=silence.at_ms,
        until_ms=silence.until_ms,
        actor=silence.actor,
        reason=silence.reason,
    ).SerializeToString(deterministic=True)


def _restore_alert(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.AlertRow.FromString(value)
    acknowledgement = row.acknowledged
    state.alerts.fired[key] = AlertInstance(
        id=key,
        name=row.name,
        severity=row.severity,
        labels=dict(row.labels),
        text=row.text,
        since_ms=row.since_ms,
        resolved_at_ms=row.resolved_at_ms,
        notified_state=row.told,
        acknowledged=(
            Acknowledgement(acknowledgement.at_ms, acknowledgement.actor, acknowledgement.reason)
            if row.HasField("acknowledged")
            else None
        ),
    )


def _restore_silence(state: ClusterState, key: str, value: bytes) -> None:
    row = state_pb2.SilenceRow.FromString(value)
    state.alerts.silences[key] = Silence(
        id=key,
        name=row.name,
        labels=dict(row.labels),
        at_ms=row.at_ms,
        until_ms=row.until_ms,
        actor=row.actor,
        reason=row.reason,
    )


ENCODERS: Final[Mapping[str, Callable[[ClusterState, str], bytes | None]]] = {
    "alerts": _encode_alert,
    "silences": _encode_silence,
}
READERS: Final[Mapping[str, Callable[[ClusterState, str, bytes], None]]] = {
    "alerts": _restore_alert,
    "silences": _restore_silence,
}
