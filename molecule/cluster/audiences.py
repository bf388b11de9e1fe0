"""Deliver completion events to processes that subscribe with the `process` trigger.

The log entry that finishes an execution adds an item to each subscriber's own queue. The entry that
accepts the resulting execution removes the item.

Invariant: no event is lost or delivered twice across leader changes, and processes that trigger
each other eventually stop.
"""

from collections.abc import Mapping
from typing import Final

import orjson

from molecule.cluster import forgotten_time, items, records
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution
from molecule.cluster.item import QueueName
from molecule.cluster.state import ClusterState, DeploymentName, Hearing
from molecule.model import part_ids, queues
from molecule.model.execution import TERMINAL
from molecule.model.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 4
"""First rules version in which a version can have a subscription."""
_STATES: Final = frozenset(state.value for state in TERMINAL)


def hearing(told: wire.Hearing, *, rules_version: int = RULES) -> Hearing | None:
    """Decode a subscription; return None if it is empty or the rules version ignores it."""
    if not told.process or rules_version < RULES:
        return None
    return Hearing(ProcessName(told.process), tuple(sorted(_STATES & set(told.states))))


def hearing_row(kept: Hearing | None) -> wire.Hearing | None:
    """Encode a subscription for a row."""
    return None if kept is None else wire.Hearing(process=kept.process, states=kept.states)


def of_all(state: ClusterState) -> dict[DeploymentName, tuple[DeploymentName, ...]]:
    """Return the sorted subscribers of each process that has any."""
    found: dict[DeploymentName, tuple[DeploymentName, ...]] = {}
    for name in sorted(state.deployments):
        deployment = state.deployments[name]
        heard = state.versions[deployment.process, deployment.version].hearing
        if heard is not None and deployment.trigger_on:
            place = (deployment.environment, heard.process)
            found[place] = (*found.get(place, ()), name)
    return found


def tell_end(
    state: ClusterState, execution: Execution, changes: Changes, *, outcome: Mapping[str, str]
) -> None:
    """Queue a completion event for each subscriber; the execution must be in its final state."""
    if part_ids.whole_of(execution.id) is not None:
        return  # only the parent execution is visible to subscribers
    for name in state.audiences.get((execution.environment, execution.process), ()):
        heard = state.versions[name[1], state.deployments[name].version].hearing
        if heard is None or execution.state.value not in heard.states:
            continue
        value = _value(state, execution, outcome)
        queue = QueueName(execution.environment, queues.ends_for(name[1]))
        limit = items.limit_reached(state, queue, len(value.encode()))
        if execution.depth >= state.bounds.dispatch_depth_max:
            limit = "dispatch_depth_max"
        if limit:
            changes.tell(state, execution, "not_heard", {"process": name[1], "limit": limit})
            continue
        items.add(
            state,
            queue,
            changes,
            value=value,
            depth=execution.depth + 1,
            put_at_ms=forgotten_time.put_at_ms(state, execution),
        )


def _value(state: ClusterState, execution: Execution, outcome: Mapping[str, str]) -> str:
    error = {
        "code": records.text(state, outcome["error_code"]),
        "message": records.text(state, outcome["error"]),
        "step": records.text(state, outcome["step"]),
    }
    told = {
        "process": execution.process,
        "execution": execution.id,
        "version": execution.version,
        "state": execution.state.value,
        "reason": execution.reason,
        "error": error if error["code"] or error["message"] else None,
        "track": {name: records.text(state, text) for name, text in execution.track},
        "accepted_at_ms": execution.accepted_at_ms,
        "ended_at_ms": state.time_ms,
    }
    return orjson.dumps(told, option=orjson.OPT_SORT_KEYS).decode()
