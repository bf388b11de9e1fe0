"""Compute how much less often an idle node sends heartbeats and polls."""

from typing import Final

LESS_OFTEN: Final = 2
_BEATS_PER_LEASE: Final = 5


def beat_every_s(heartbeat_s: float, *, lease_us: int, is_idle: bool) -> float:
    """Return the heartbeat interval, which is longer when idle if the lease is long enough."""
    if not is_idle:
        return heartbeat_s
    lasting_s = lease_us / 1_000_000 / _BEATS_PER_LEASE
    return max(heartbeat_s, min(heartbeat_s * LESS_OFTEN, lasting_s))
