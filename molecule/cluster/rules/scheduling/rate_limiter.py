"""Compute when calls on a rate-limited connection may be sent, in cluster time.

The only state is one number: the time at which the next call is due if calls are evenly spaced.

Permits are evenly spaced because a token bucket or a fixed window can allow twice the limit.

Invariant: calls sent within `permit_us` of their permitted times never exceed `rate_limit +
rate_burst` in any `rate_per_ms`, across all nodes and leader changes.
"""

from typing import Final

from molecule.model.settings.connection_gate_policy import GatePolicy

LOOKAHEAD_US: Final = 2_000_000
"""How far ahead permits are granted. An execution that must wait longer releases its worker
slot.
"""


def permit_us(policy: GatePolicy) -> int:
    """Return how many microseconds after its scheduled time a call may still be sent."""
    return min(max(policy.rate_per_ms // 10, 10), 1_000) * 1_000


def interval_us(policy: GatePolicy) -> int:
    """Return the interval between evenly spaced calls, in microseconds.

    A call may be sent up to `permit_us` late, so calls scheduled over one period plus `permit_us`
    can all fall into one period. The interval is widened so that even those calls stay within the
    rate limit.
    """
    return (policy.rate_per_ms * 1_000 + permit_us(policy)) // policy.rate_limit + 1


def grant(
    policy: GatePolicy, *, next_us: int, now_us: int, earliest_us: int, count: int
) -> tuple[list[int], int]:
    """Schedule up to `count` calls, none more than `LOOKAHEAD_US` from now.

    Return their send times and the new `next_us`, the time at which the next evenly spaced call is
    due. A burst lets calls go earlier than even spacing would, and delays later calls to
    compensate.
    """
    interval = interval_us(policy)
    instants: list[int] = []
    for _ in range(count):
        instant = max(earliest_us, next_us - policy.rate_burst * interval)
        if instant > now_us + LOOKAHEAD_US:
            break
        instants.append(instant)
        next_us = max(next_us, instant) + interval
    return instants, next_us


def available_permits(policy: GatePolicy, *, next_us: int, now_us: int) -> int:
    """Return how many permits `grant` could issue now."""
    interval = interval_us(policy)
    left = now_us + LOOKAHEAD_US + policy.rate_burst * interval - max(next_us, now_us)
    return left // interval + 1 if left >= 0 else 0


def estimated_turn_us(policy: GatePolicy, *, next_us: int, now_us: int, before: int) -> int:
    """Estimate when a call may be sent, given that `before` calls are queued ahead of it."""
    interval = interval_us(policy)
    booked_us = max(next_us, now_us) + before * interval
    return max(now_us, booked_us - policy.rate_burst * interval)
