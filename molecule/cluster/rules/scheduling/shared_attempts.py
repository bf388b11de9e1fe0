"""Let the requests that one log entry accepts for a listener share one attempt.

The first request is assigned as usual, and is the *carrier*. Each other request is a row in its
attempt: it has the carrier's node and fencing token, but no slot, order or claim of its own. A row
stays in the table of executions, so its key, its place in its record's queue, lookups, erasure and
restores need no second rule.

Invariant: a request has a carrier only while both are ASSIGNED with the same fencing token.
"""

from typing import Final

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import NO_CARRIER, Execution
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.shared_requests import GROUP_SIZE_MAX
from molecule.model.runtime.versions import version_traits

_SHARING_RULES: Final = 13


def may_share(state: ClusterState, execution: Execution) -> bool:
    """Return whether an execution's first attempt may run together with others."""
    version = state.versions[execution.process, execution.version]
    return (
        version_traits.SHARES_REQUESTS in version.traits
        and state.rules_version >= _SHARING_RULES
        and execution.attempts <= 1
        and not (execution.origin or execution.begins_at or execution.input.digests)
        and execution.progress is None
        and execution.data_age is None
        and not any(gate.is_gated for gate in version.gates)
        and not standby_protection.is_protected(state)
    )


def offer(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Let the entry's later requests join the attempt that has just been assigned."""
    quota = quotas.quota_of(state, execution.environment)
    # A row takes no slot, so a quota of running executions would not count it.
    is_counted = quota is not None and quota.running
    if not is_counted and may_share(state, execution) and not _open_to(state, execution, changes):
        changes.carrier = execution


def carrier_for(state: ClusterState, request: Execution, changes: Changes) -> Execution | None:
    """Return the execution whose attempt a new request can join, if it could start now."""
    carrier = _open_to(state, request, changes)
    if carrier is None or not request.ready_serial or not may_share(state, request):
        return None
    return carrier if writers.covers(state, carrier, request) else None


def _open_to(state: ClusterState, request: Execution, changes: Changes) -> Execution | None:
    carrier = changes.carrier
    is_open = (
        carrier is not None
        and carrier.state is ExecutionState.ASSIGNED
        and (carrier.environment, carrier.process, carrier.version)
        == (request.environment, request.process, request.version)
        and len(state.shared_attempts.get(carrier.id, ())) + 1 < GROUP_SIZE_MAX
    )
    return carrier if is_open else None


def add(state: ClusterState, request: Execution) -> None:
    """Index a request under its carrier."""
    state.shared_attempts.setdefault(request.carrier, {})[request.id] = request


def remove(state: ClusterState, request: Execution) -> None:
    """Take a request out of its carrier's attempt."""
    requests = state.shared_attempts[request.carrier]
    del requests[request.id]
    if not requests:
        del state.shared_attempts[request.carrier]
    request.carrier = NO_CARRIER


def requests_of(state: ClusterState, carrier: Execution) -> list[Execution]:
    """Return the other requests of an attempt, in the order of their acceptance."""
    requests = state.shared_attempts.get(carrier.id)
    return list(requests.values()) if requests else []
