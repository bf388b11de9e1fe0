"""Build JSON views of connections: circuit breaker, limits, overrides and waiting executions."""

from typing import Any, Final

from molecule.cluster import gates, rates
from molecule.cluster.connection import Connection
from molecule.cluster.state import ClusterState

_NEXT_TOLD: Final = 100
"""Number of waiting executions to list, in the order they will be admitted."""


def connections(state: ClusterState) -> list[dict[str, Any]]:
    """Return every connection that a deployed process uses, by environment and name."""
    return [connection(state, state.connections[key]) for key in sorted(state.connections)]


def connection(state: ClusterState, known: Connection) -> dict[str, Any]:
    """Return the view of one connection; a breaker or limit that it lacks is None."""
    waiting = [state.executions[execution_id] for _, execution_id in known.waiting]
    return {
        "environment": known.environment,
        "connection": known.policy.connection,
        "breaker_state": gates.breaker(known, time_ms=state.time_ms),
        "steered": ", ".join(known.levers),
        "levers": [
            {"lever": name, "at_ms": one.at_ms, "actor": one.actor, "reason": one.reason}
            for name, one in known.levers.items()
        ],
        "breaker": _breaker(state, known) if known.policy.has_breaker else None,
        "rate": _rate(state, known) if known.policy.has_rate else None,
        "at_once": _at_once(state, known) if known.policy.at_once else None,
        "waiting": len(waiting),
        "waiting_first": waiting[0].id if waiting else "",
        "waiting_next": [execution.id for execution in waiting[:_NEXT_TOLD]],
        "let_through": len(known.passes),
        "waited_ms": known.waited_ms,
    }


def _breaker(state: ClusterState, known: Connection) -> dict[str, Any]:
    policy = known.policy
    since_ms = state.time_ms - policy.within_ms
    recent = sum(count for at_ms, count in known.failures if at_ms > since_ms)
    return {
        "failures": policy.failures,
        "within_ms": policy.within_ms,
        "open_ms": policy.open_ms,
        "failures_now": recent,
        "opened_at_ms": known.opened_at_ms,
        "open_until_ms": known.open_until_ms,
        "tried_with_success": known.successes,
        "opened_times": known.trips,
    }


def _at_once(state: ClusterState, known: Connection) -> dict[str, Any]:
    return {
        "limit": known.policy.at_once,
        "under_way": gates.under_way(state, known, time_ms=state.time_ms),
    }


def _rate(state: ClusterState, known: Connection) -> dict[str, Any]:
    policy = known.policy
    now_us = state.time_ms * 1_000
    return {
        "limit": policy.rate_limit,
        "per_ms": policy.rate_per_ms,
        "burst": policy.rate_burst,
        "permit_ms": rates.permit_us(policy) // 1_000,
        "booked_ms": max(0, known.next_permit_us - now_us) // 1_000,
    }
