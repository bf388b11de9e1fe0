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
from molecule.cluster.state.cluster_state import ClusterState, Version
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


def may_carry(state: ClusterState, execution: Execution) -> bool:
    """Return whether other requests may join the attempt that has just been assigned."""
    quota = quotas.quota_of(state, execution.environment)
    # A row takes no slot, so a quota of running executions would not count it.
    return not (quota and quota.running) and may_share(state, execution)


def open_carrier(
    state: ClusterState, environment: str, version: Version, changes: Changes
) -> Execution | None:
    """Return the carrier that this entry has assigned for a version, if its group has room."""
    carrier = changes.carrier
    is_open = (
        carrier is not None
        and carrier.state is ExecutionState.ASSIGNED
        and (carrier.environment, carrier.process, carrier.version)
        == (environment, version.process, version.id)
        and len(state.shared_attempts.get(carrier.id, ())) + 1 < GROUP_SIZE_MAX
    )
    return carrier if is_open else None


def may_join(state: ClusterState, request: Execution, carrier: Execution) -> bool:
    """Return whether a new request could start now, and needs nothing that the attempt lacks."""
    is_ready = request.ready_serial > 0 and may_share(state, request)
    return is_ready and writers.covers(state, carrier, request)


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
