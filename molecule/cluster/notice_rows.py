"""Encode and decode the snapshot rows of pending notifications."""

from molecule.cluster.notice import Kept, Told
from molecule.cluster.notice_messages import message, notice
from molecule.cluster.state import ClusterState
from molecule.wire.v1 import state_pb2


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode a pending notification; return None if it does not exist."""
    kept = state.steering.notices.get(key)
    if kept is None:
        return None
    return state_pb2.NoticeRow(
        notice=message(kept.notice, route=kept.route),
        since_ms=kept.since_ms,
        told={
            route: state_pb2.NoticeRow.Told(state=told.state, at_ms=told.at_ms)
            for route, told in kept.told.items()
        },
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load a pending notification from its row."""
    row = state_pb2.NoticeRow.FromString(value)
    told = {route: Told(one.state, one.at_ms) for route, one in sorted(row.told.items())}
    state.steering.notices[key] = Kept(notice(row.notice), row.since_ms, row.notice.route, told)
