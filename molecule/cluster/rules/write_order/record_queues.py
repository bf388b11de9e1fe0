"""Queue the executions of one record behind each other, if its key follows from their input.

The write log alone would leave out an overtaken write. With the queue, the target sees every state.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling import list_queues, overlap_policy, run_queues
from molecule.cluster.rules.scheduling.list_queues import KEY_PREFIX, LISTS
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.model.naming.ids import ProcessName
from molecule.model.records import record_labels
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire

OWN_WAITS: Final = (WaitReason.TIMER, WaitReason.SIGNAL, WaitReason.APPROVAL, WaitReason.DISPATCHED)
"""The waits that a process asks for. A later input of the record may be what ends them."""
_KEPT_TURN_RULES: Final = 13


def derive_key(state: ClusterState, version: Version, command: wire.SubmitExecution) -> str:
    """Give a submission without a concurrency key that of its record, and return its label.

    The label is empty unless it covers every record that the execution can write.
    """
    if state.rules_version < replay_table.RECORD_TURNS or command.begins_at:
        return ""
    if (declared := record_labels.key_of(version.traits)) is None:
        return ""
    key, scheme = declared
    digests = record_labels.digests(key, command.input.inline)
    digest = digests[0] if len(digests) == 1 else ""
    # A concurrency key would make `fast_failover` wait for the lease.
    is_free = not (version.keyed or version.fast_failover)
    is_wanted = digest or (
        key.is_required
        and (not command.has_waiting_caller or list_queues.keeps_every_turn(state, version))
    )
    if is_free and is_wanted and not overlap_policy.effective_key(state, version, command):
        command.concurrency_key = _queue(state, version, key, command, digest)
    return scheme + digest if digest and key.is_exact else ""


def _queue(
    state: ClusterState,
    version: Version,
    key: record_labels.InputKey,
    command: wire.SubmitExecution,
    digest: str,
) -> str:
    def queue(name: str) -> KeyName:
        return KeyName(command.environment, ProcessName(command.process), name)

    def exists(name: str) -> bool:
        return queue(name) in state.key_queues

    def waits_outside(lists: str) -> bool:
        is_kept = bool(digest) and list_queues.keeps_every_turn(state, version)
        return is_kept and list_queues.blocking_list(state, queue(lists)) is not None

    destination = ""
    if key.destination:
        named = record_labels.digests(key._replace(paths=key.destination), command.input.inline)
        destination = named[0] if len(named) == 1 else ""
    lists, record = LISTS + destination, KEY_PREFIX + digest
    if not command.has_waiting_caller:
        # An unfinished list may hold an older state of this record.
        for name in (LISTS, lists):
            if exists(name) and not waits_outside(name):
                return name
    if not digest:
        return lists
    # A queue from before the upgrade has no destination in its name.
    if destination and list_queues.follows_records(state, version) and not exists(record):
        return list_queues.record_key(digest, destination)
    return record


def on_waiting(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Release the key of an execution that has started its own wait, unless its writes need it."""
    version = run_queues.version_of(state, execution)
    is_kept = list_queues.keeps_every_turn(state, version) or (
        state.rules_version >= _KEPT_TURN_RULES
        and version_traits.KEEPS_RECORD_TURN in version.traits
        # A list would hold up every record, and a dispatched execution may need the same key.
        and not execution.concurrency_key.startswith(LISTS)
        and execution.reason != WaitReason.DISPATCHED
    )
    if not is_kept:
        _release_key(state, execution, changes)


def on_blocked(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Release the key of an execution that waits for an operator, unless its writes need it."""
    traits = run_queues.version_of(state, execution).traits
    if state.rules_version < _KEPT_TURN_RULES or version_traits.KEEPS_BLOCKED_TURN not in traits:
        _release_key(state, execution, changes)


def _release_key(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Let later executions pass one that waits. The write log orders its remaining writes."""
    is_active = state.rules_version >= replay_table.RECORD_TURNS
    if is_active and execution.concurrency_key.startswith(KEY_PREFIX):
        run_queues.leave_key(state, execution, changes)
        execution.concurrency_key = ""
