"""Compute how much less often an idle node sends heartbeats and polls."""

from typing import Final

IDLE_BACKOFF_FACTOR: Final = 2
_HEARTBEATS_PER_LEASE: Final = 5


def heartbeat_interval_s(heartbeat_s: float, *, lease_us: int, is_idle: bool) -> float:
    """Return the heartbeat interval, which is longer when idle if the lease is long enough."""
    if not is_idle:
        return heartbeat_s
    longest_s = lease_us / 1_000_000 / _HEARTBEATS_PER_LEASE
    return max(heartbeat_s, min(heartbeat_s * IDLE_BACKOFF_FACTOR, longest_s))
