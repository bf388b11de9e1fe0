"""Explain reason codes: why a node was not chosen, or why work moved, waits or was rejected.

The log stores the codes, and the CLI (including `molecule why`) shows these explanations.

Invariant: each code has one meaning, and an unknown code is shown unchanged.
"""

from collections.abc import Mapping
from typing import Final

STOPPED: Final = "stopped"
"""A worker's report, on stopping an execution, that all of its in-flight work has ended."""

IN_DOUBT: Final = "in_doubt"
"""A worker's report, on stopping an execution, that nothing is running but an unconfirmed `once`
request may still reach its target.
"""

UNREACHABLE: Final = "unreachable"
"""The node's links are lost, but its lease may still be valid."""

LOCATION_LOST: Final = "location_lost"
DOCUMENTS_MISSING: Final = "documents_missing"
REROUTED: Final = "rerouted"
"""The node cannot reach a connection that another node reaches."""
POOL_BUSY: Final = "pool_busy"
"""Too many executions on the node wait for a connection's pool."""

RUNS_ALONE: Final = "runs_alone"
GROUP_ABANDONED: Final = "group_abandoned"
LEFT_GROUP: Final = (RUNS_ALONE, GROUP_ABANDONED)
"""The reasons of a request that a shared attempt has not finished."""

OWNER_LOST: Final = frozenset(
    {"lease_expired", "node_dead", "higher_incarnation", "worker_died", UNREACHABLE, LOCATION_LOST}
)
"""The reasons for taking an execution away from an owner that was lost."""

EXPLANATIONS: Final[Mapping[str, str]] = {
    # Why a node was not chosen
    "full": "all of the node's worker slots are in use",
    "slow_start": (
        "the node lost its lease several times in a row, so it receives little work at first"
    ),
    "lost": "the node was declared lost",
    "draining": "the node is draining",
    "unhealthy": "the node is out of service as unhealthy: see `molecule node list`",
    "cannot_reach": "the node cannot reach a connection that another node reaches",
    "witness": "the node is a witness, which runs no work",
    "standby_node": "the node is in the standby location, which runs no work",
    "silent": "the node has sent no heartbeat for half a lease period",
    "less_preferred": "the node has fewer of the preferred labels",
    "more_of_the_process": (
        "the node already runs more executions of this process, which is spread across nodes"
    ),
    "more_loaded": "the node has a higher load",
    "zone": "the node is outside the zone that the process requires",
    "label": "the node lacks a label that the process requires",
    "labels": "the node lacks a label that the process requires",
    "software": "the node lacks an extra or extension that the process needs",
    "held_for": "the execution is waiting for a different node (failover `hold`)",
    # What became of the placement hint at acceptance
    "no_hint": "the receiving node did not request an immediate start",
    "valid": "the receiving node's placement hint was valid",
    "in_group": "the request arrived with others, and starts with them if it can",
    "stale_incarnation": "the specified node had restarted or was unknown",
    "not_schedulable": "the node was lost, unreachable, unhealthy or draining",
    "no_slot": "the node had no free worker slot",
    "key_held": "earlier executions hold the concurrency key",
    "key_held_for_dead_letters": (
        "the concurrency key is held until dead letters are redriven or discarded"
    ),
    "key_held_by_straggler": (
        "the concurrency key is held by a finished execution whose worker may still be running"
    ),
    "paused": "an operator paused the process",
    "quota": "the environment is at its quota of running executions",
    "others_wait": "other executions that this node could run are already waiting",
    # Why a node was assigned
    "hint": ("started immediately on the accepting node, because no other execution was ahead"),
    "least_loaded": ("chosen among the eligible nodes by preferred labels, then by lowest load"),
    "returned": (
        "the execution had already started, so it has priority; the node was chosen "
        "by preferred labels, then by lowest load"
    ),
    # Why an execution changed state or node
    "lease_expired": (
        "the leader received no heartbeat from the node within the lease period plus margin"
    ),
    "unreachable": (
        "the cluster lost its links to the node; until they are stable again, the node receives "
        "no work, and executions with `fast_failover` leave it without waiting for its lease"
    ),
    "node_dead": "the node's supervisor reported that the node process exited",
    "higher_incarnation": "the node restarted and lost its previous assignments",
    "worker_died": "the worker running the execution died",
    "drained": "the node was draining or unhealthy, or the execution's process was frozen",
    "rerouted": (
        "the node could not reach a connection that another node reaches: see "
        "`molecule connection list`"
    ),
    POOL_BUSY: (
        "many executions of the process already wait for a connection's `pool`, so the node's "
        "other worker slots are kept for other processes"
    ),
    "handed_back": "the node returned the execution for reassignment",
    RUNS_ALONE: "the request did not finish together with the others, so it runs alone",
    GROUP_ABANDONED: "the requests could not run together, so each runs alone",
    "in_doubt": ("an effect that must not happen twice was started but never confirmed"),
    "wait": "a step requested a wait",
    "timer": "a step requested a wait",
    "retry": "a request failed and will be retried later",
    "breaker": ("the circuit breaker of the next step's connection is open or half-open"),
    "rate": "a connection's rate limit is exhausted",
    "standby": (
        "protected mode holds the next effect until the standby is reachable; see "
        "`molecule standby status`"
    ),
    "record": "another request or approval for the same record has no outcome yet",
    "connection_paused": "an operator paused the next step's connection",
    "at_once": "the next step's connection is at its concurrency limit",
    "signal": "the awaited signal arrived",
    "approval": "an approval is pending: see `molecule approval list`",
    "dispatched": "a dispatched execution has not finished yet",
    "dispatched_ended": "a dispatched execution finished",
    "whole_ended": "the parent execution finished",
    "decided": "a user made the approval decision",
    "wait_over": "the wait time elapsed",
    "node_returned": "the node that the execution was waiting for is back",
    "hold_over": "the time limit for waiting for the execution's node elapsed",
    "resolved": "an operator resolved the in-doubt effects",
    "released": "an operator released the execution",
    LOCATION_LOST: "the node's location was lost, and the standby was promoted",
    DOCUMENTS_MISSING: (
        "one of its documents never reached the standby; release it after `molecule standby "
        "rejoin` has returned the document, or fail it"
    ),
    "restored": ("the cluster was restored; release the process with `molecule cluster release`"),
    "replaced": "a later submission replaced the execution (overlap `replace`)",
    "cancelled": "cancellation was requested",
    "given_up": "an operator marked the execution as failed",
    "timeout": "the execution's timeout elapsed",
    "stale_token": "the command carried a stale fencing token",
}


_WAIT_EXPLANATIONS: Final = {"signal": "the awaited signal has not arrived yet"}
"""Explanations for an execution that is still waiting, for codes whose usual explanation says that
the wait is over.
"""


def explain_wait(code: str) -> str:
    """Return the explanation of `code` as the reason for an ongoing wait."""
    return _WAIT_EXPLANATIONS.get(code) or explain(code)


def explain_end(code: str, error_code: str | None) -> str:
    """Return the explanation of `code` as the reason why an execution has ended."""
    # A step's error has the same code as the loss of a node's links.
    return (
        "a step could not reach its target" if code == error_code == UNREACHABLE else explain(code)
    )


def explain(code: str) -> str:
    """Return the explanation of `code`, or `code` itself if it is unknown.

    The code may be followed by a space and a value, which is appended in parentheses.
    """
    name, _, value = code.partition(" ")
    explanation = EXPLANATIONS.get(name)
    if explanation is None:
        return code
    return f"{explanation} ({value})" if value else explanation
