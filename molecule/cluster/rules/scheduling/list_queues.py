"""Keep an input with several records behind the earlier inputs that may hold the same records.

A list for several destinations waits for the lists of single destinations. If a process publishes
messages, a list also waits for single records, because no write log can leave out a late message.
"""

from collections.abc import Iterator
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.naming.ids import ExecutionId
from molecule.model.records import record_labels
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits

KEY_PREFIX: Final = "~record:"
LISTS: Final = KEY_PREFIX + "*"
"""The key of inputs with several records. If they have one destination, its digest follows."""
_AT: Final = "@"


def record_key(digest: str, destination: str) -> str:
    """Return the key of a single record that is published to a computed destination."""
    return f"{KEY_PREFIX}{digest}{_AT}{destination}"


def follows_records(state: ClusterState, version: Version) -> bool:
    """Return whether the version's lists wait for earlier single records."""
    is_active = state.rules_version >= replay_table.PASSED_TURNS
    return is_active and version_traits.ORDERS_MESSAGES in version.traits


def followers(key: str) -> tuple[str, ...]:
    """Return the keys of the lists that may wait for the executions with this key."""
    if key == LISTS or not key.startswith(KEY_PREFIX):
        return ()
    destination = key.partition(_AT)[2]
    return (LISTS + destination, LISTS) if destination else (LISTS,)


def has_rivals(state: ClusterState, version: Version, name: KeyName) -> bool:
    """Return whether a new execution with this concurrency key may have to wait for others."""
    if not name.key.startswith(LISTS):
        return False
    return _spans_destinations(version, name.key) or any(_rival_heads(state, version, name))


def must_wait(state: ClusterState, first: Execution) -> bool:
    """Return whether the first execution of a queue must wait for another queue."""
    return first.concurrency_key.startswith(LISTS) and any(earlier_heads(state, first))


def earlier_heads(state: ClusterState, first: Execution) -> Iterator[ExecutionId]:
    """Yield the executions in other queues for which the first execution of a queue must wait."""
    is_waiting = first.state is ExecutionState.PENDING and not first.ready_serial
    if is_waiting and first.concurrency_key.startswith(LISTS):
        name = KeyName(first.environment, first.process, first.concurrency_key)
        heads = _rival_heads(state, state.versions[first.process, first.version], name)
        yield from (one for one in heads if state.executions[one].key_serial < first.key_serial)


def _rival_heads(state: ClusterState, version: Version, lists: KeyName) -> Iterator[ExecutionId]:
    spans, follows = _spans_destinations(version, lists.key), follows_records(state, version)
    if not (spans or follows):
        return
    for (environment, process, key), queue in state.key_queues.items():
        if process != lists.process or environment != lists.environment:
            continue
        if lists.key in followers(key) and (spans if key.startswith(LISTS) else follows):
            yield next(iter(queue))


def _spans_destinations(version: Version, key: str) -> bool:
    declared = record_labels.key_of(version.traits) if key == LISTS else None
    return declared is not None and bool(declared[0].destination)
