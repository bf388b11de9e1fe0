"""Decide whether a node is ready for work, and explain why not. This module does no I/O."""

from collections.abc import Mapping
from typing import Any


def readiness_report(
    node: str,
    *,
    leader: str | None,
    is_formed: bool,
    is_registered: bool,
    is_draining: bool,
    role: str,
    waits_because: str,
    is_empty: bool,
    is_current: bool,
    is_handed_over: bool = False,
    closed: str = "",
    certificates: str = "",
    unhealthy: str = "",
) -> Mapping[str, Any]:
    """Return the `/readyz` response.

    A node is only ready while its replica is current and this incarnation is registered. It stays
    ready during a short election, because a load balancer would otherwise drop every node at once.

    `certificates` is a message about expired certificates. Open connections survive expiry, so it
    does not make a node unready. It is only listed as a possible cause of the other reasons.
    """
    reasons = []
    if role == "newcomer":
        reasons.append(
            "this node is waiting to join the cluster: "
            f"{waits_because or 'no member has responded yet'}"
        )
    elif not is_formed:
        reasons.append("not all voters have connected yet: a new cluster needs all of them to form")
    elif leader is None and not is_current:
        reasons.append("the cluster currently has no leader")
    elif not is_current:
        reasons.append("this node has not caught up with the cluster's log yet")
    if not is_registered:
        reasons.append("this node has not registered yet")
    if closed:
        # A load balancer that uses this response then sends no callers who would be rejected.
        reasons.append(closed)
    if certificates and reasons:
        reasons.insert(0, certificates)
    is_only_draining = is_draining and not reasons
    if unhealthy:
        reasons.append(f"this node is out of service until it is healthy: {unhealthy}")
    if is_draining:
        reasons.append("this node is draining: it accepts no work until it is undrained")
    return {
        "ready": not reasons,
        "started": True,
        "draining": is_only_draining,
        "empty": is_empty,
        "handed_over": is_handed_over,
        "formed": is_formed,
        "current": is_current,
        "reasons": reasons,
        "node": node,
        "role": role,
        "leader": leader or "",
    }
