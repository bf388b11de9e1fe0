"""Encode and decode the snapshot rows of pending notifications."""

from molecule.cluster.rules.reporting.notification_codec import (
    decode_notification,
    encode_notification,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.notification import PendingNotification, RouteDelivery
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a pending notification; return None if it does not exist."""
    pending = state.controls.notices.get(key)
    if pending is None:
        return None
    return state_pb2.NoticeRow(
        notice=encode_notification(pending.notice, route=pending.route),
        since_ms=pending.since_ms,
        told={
            route: state_pb2.NoticeRow.Told(state=delivery.state, at_ms=delivery.at_ms)
            for route, delivery in pending.deliveries.items()
        },
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a pending notification from its row."""
    row = state_pb2.NoticeRow.FromString(value)
    deliveries = {
        route: RouteDelivery(delivery.state, delivery.at_ms)
        for route, delivery in sorted(row.told.items())
    }
    state.controls.notices[key] = PendingNotification(
        decode_notification(row.notice), row.since_ms, row.notice.route, deliveries
    )
