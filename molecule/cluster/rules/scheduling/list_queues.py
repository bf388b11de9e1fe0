"""Keep an input with several records behind the earlier inputs that may hold the same records.

A list for several destinations waits for the lists of single destinations. If a process publishes
messages, a list also waits for single records, because no write log can leave out a late message.

If a list keeps its turn during a wait, later single records wait for it in their own queues. In the
list's queue, each of them would hold up all others for the length of its own wait.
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
_KEPT_TURN_RULES: Final = 13


def record_key(digest: str, destination: str) -> str:
    """Return the key of a single record that is published to a computed destination."""
    return f"{KEY_PREFIX}{digest}{_AT}{destination}"


def follows_records(state: ClusterState, version: Version) -> bool:
    """Return whether the version's lists wait for earlier single records."""
    is_active = state.rules_version >= replay_table.PASSED_TURNS
    orders_messages = is_active and version_traits.ORDERS_MESSAGES in version.traits
    return orders_messages or keeps_every_turn(state, version)


def keeps_every_turn(state: ClusterState, version: Version) -> bool:
    """Return whether the version's executions keep their turn during any wait, even its lists."""
    is_active = state.rules_version >= _KEPT_TURN_RULES
    return is_active and version_traits.KEEPS_EVERY_TURN in version.traits


def holds_up_records(state: ClusterState, execution: Execution) -> bool:
    """Return whether an execution is a list for which later single records wait."""
    version = state.versions[execution.process, execution.version]
    return execution.concurrency_key.startswith(LISTS) and keeps_every_turn(state, version)


def blocking_list(state: ClusterState, lists: KeyName) -> ExecutionId | None:
    """Return the first execution of a queue of lists, if later single records wait for it."""
    first = next(iter(state.key_queues.get(lists, ())), None)
    return first if first and holds_up_records(state, state.executions[first]) else None


def records_behind(state: ClusterState, lists: KeyName) -> list[KeyName]:
    """Return the queues that may wait for a queue of lists."""
    own = (one for one in state.key_queues if one[:2] == lists[:2])
    return sorted(one for one in own if lists.key in followers(one.key))


def followers(key: str) -> tuple[str, ...]:
    """Return the keys of the lists that may wait for the executions with this key."""
    if key == LISTS or not key.startswith(KEY_PREFIX):
        return ()
    destination = key.partition(_AT)[2]
    return (LISTS + destination, LISTS) if destination else (LISTS,)


def has_rivals(state: ClusterState, version: Version, name: KeyName) -> bool:
    """Return whether a new execution with this concurrency key may have to wait for others."""
    if not name.key.startswith(LISTS):
        return version_traits.KEEPS_EVERY_TURN in version.traits and any(_list_heads(state, name))
    return _spans_destinations(version, name.key) or any(_rival_heads(state, version, name))


def must_wait(state: ClusterState, first: Execution) -> bool:
    """Return whether the first execution of a queue must wait for another queue."""
    traits = state.versions[first.process, first.version].traits
    may_wait = version_traits.KEEPS_EVERY_TURN in traits or first.concurrency_key.startswith(LISTS)
    return may_wait and any(earlier_heads(state, first))


def earlier_heads(state: ClusterState, first: Execution) -> Iterator[ExecutionId]:
    """Yield the executions in other queues for which the first execution of a queue must wait."""
    if first.state is not ExecutionState.PENDING or first.ready_serial:
        return
    name = KeyName(first.environment, first.process, first.concurrency_key)
    version = state.versions[first.process, first.version]
    if name.key.startswith(LISTS):
        heads = _rival_heads(state, version, name)
    elif keeps_every_turn(state, version):
        heads = _list_heads(state, name)
    else:
        return
    yield from (one for one in heads if state.executions[one].key_serial < first.key_serial)


def _list_heads(state: ClusterState, record: KeyName) -> Iterator[ExecutionId]:
    lists = (record._replace(key=key) for key in followers(record.key))
    return filter(None, (blocking_list(state, one) for one in lists))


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
