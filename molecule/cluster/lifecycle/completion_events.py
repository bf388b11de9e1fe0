"""Deliver completion events to processes that subscribe with the `process` trigger.

The log entry that finishes an execution adds an item to each subscriber's own queue. The entry that
accepts the resulting execution removes the item.

Invariant: no event is lost or delivered twice across leader changes, and processes that trigger
each other eventually stop.
"""

from collections.abc import Mapping
from typing import Final

import orjson

from molecule.cluster.rules.data import item_queues
from molecule.cluster.rules.executions import data_loss_window, step_records
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Subscription
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.queue_item import QueueName
from molecule.model.naming import part_ids, queue_names
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.execution_states import TERMINAL
from molecule.wire.v1 import commands_pb2 as wire

_STATES: Final = frozenset(state.value for state in TERMINAL)


def decode(message: wire.Hearing) -> Subscription | None:
    """Decode a subscription; return None if it is empty or the rules version ignores it."""
    if not message.process:
        return None
    return Subscription(ProcessName(message.process), tuple(sorted(_STATES & set(message.states))))


def encode(subscription: Subscription | None) -> wire.Hearing | None:
    """Encode a subscription for a row."""
    return (
        None
        if subscription is None
        else wire.Hearing(process=subscription.process, states=subscription.states)
    )


def build_index(state: ClusterState) -> dict[DeploymentName, tuple[DeploymentName, ...]]:
    """Return the sorted subscribers of each process that has any."""
    subscribers: dict[DeploymentName, tuple[DeploymentName, ...]] = {}
    for name in sorted(state.deployments):
        deployment = state.deployments[name]
        subscription = state.versions[deployment.process, deployment.version].hearing
        if subscription is not None and deployment.trigger_on:
            watched = (deployment.environment, subscription.process)
            subscribers[watched] = (*subscribers.get(watched, ()), name)
    return subscribers


def publish_completion(
    state: ClusterState, execution: Execution, changes: Changes, *, outcome: Mapping[str, str]
) -> None:
    """Queue a completion event for each subscriber; the execution must be in its final state."""
    if part_ids.parent_of(execution.id) is not None:
        return  # only the parent execution is visible to subscribers
    for name in state.subscribers.get((execution.environment, execution.process), ()):
        subscription = state.versions[name[1], state.deployments[name].version].hearing
        if subscription is None or execution.state.value not in subscription.states:
            continue
        value = _event_json(state, execution, outcome)
        queue = QueueName(execution.environment, queue_names.completion_queue(name[1]))
        limit = item_queues.limit_reached(state, queue, len(value.encode()))
        if execution.depth >= state.bounds.dispatch_depth_max:
            limit = "dispatch_depth_max"
        if limit:
            changes.add_event(state, execution, "not_heard", {"process": name[1], "limit": limit})
            continue
        item_queues.add(
            state,
            queue,
            changes,
            value=value,
            depth=execution.depth + 1,
            put_at_ms=data_loss_window.put_at_ms(state, execution),
        )


def _event_json(state: ClusterState, execution: Execution, outcome: Mapping[str, str]) -> str:
    error = {
        "code": step_records.truncate(state, outcome["error_code"]),
        "message": step_records.truncate(state, outcome["error"]),
        "step": step_records.truncate(state, outcome["step"]),
    }
    event = {
        "process": execution.process,
        "execution": execution.id,
        "version": execution.version,
        "state": execution.state.value,
        "reason": execution.reason,
        "error": error if error["code"] or error["message"] else None,
        "track": {name: step_records.truncate(state, text) for name, text in execution.track},
        "accepted_at_ms": execution.accepted_at_ms,
        "ended_at_ms": state.time_ms,
    }
    return orjson.dumps(event, option=orjson.OPT_SORT_KEYS).decode()
